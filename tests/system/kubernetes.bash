# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# A real Kubernetes control plane, with its default timeouts, and kubelets in machines. A test sources lib.bash first.
# The stand-ins, for the sidecars and for the block device, are in kubernetes/. Images hold next to nothing: each
# container gets its machine's /usr and /test.

for program in etcd openssl; do
	command -v $program >/dev/null || skip "no $program: run scripts/deps"
done
[ -c /dev/fuse ] || skip "no FUSE"
[ -e "$build/tests/unit/platform/csi/csi_pb2.py" ] || skip "the CSI driver is not built"
"$tree/tests/vm/get" kube >/dev/null || exit $?
system=kube
# shellcheck source=managed.bash
. "$tree/tests/system/managed.bash"
trap 'kubernetes_end $?' EXIT

parts=$tree/tests/system/kubernetes
plane='export' # the lab's host of the control plane
api_address=10.96.0.1
plane_pids=()

kubectl() {
	net_enter $plane "$base/usr/local/bin/kubectl" --kubeconfig "$tmp/admin" --cache-dir "$tmp/cache" "$@"
}

kubernetes_end() {
	local m
	set +e
	if [ "$1" != 0 ] && [ "$1" != 77 ]; then
		kubectl get nodes,pods,pdb,volumeattachments -A -o wide
		kubectl events -A | tail -n 30
		tail -n 4 "$machines"/*/root/var/log/pods/*/*/*.log
		for m in 1 2; do
			machine_run $m systemctl status --no-pager --full --lines 30 kubelet containerd
		done
	fi
	kill -KILL "${plane_pids[@]}"
	machines_end "$1"
}

# expect WHAT COMMAND...: it succeeds before long.
expect() {
	local end=$((SECONDS + 240))
	until "${@:2}" >"$tmp/seen" 2>&1; do
		[ $SECONDS -lt $end ] || fail "expected: $1: $(tail -n 5 "$tmp/seen")"
		sleep 2
	done
	note "[$SECONDS s] $1"
}

# holds JQ-CONDITION ARGUMENT-OF-KUBECTL-GET...
holds() {
	kubectl get -o json "${@:2}" | jq -e "$1"
}

# A user's token is its name.
print_kubeconfig() {
	cat <<-END
		clusters: [{name: c, cluster: {server: "https://$api_address", certificate-authority-data: $(base64 -w0 "$tmp/api.crt")}}]
		users: [{name: u, user: {token: $1}}]
		contexts: [{name: c, context: {cluster: c, user: u}}]
		current-context: c
	END
}

run_in_plane() {
	PATH=$base/usr/local/bin:$PATH nsenter --net="/run/netns/$(ns_of $plane)" "$@" >"$tmp/$1.log" 2>&1 &
	plane_pids+=($!)
	disown
}

start_control_plane() {
	local common=(--kubeconfig "$tmp/admin" --leader-elect=false --secure-port 0)
	net_add_host $plane
	net_enter $plane ip address add $api_address/32 dev lo
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=api \
		-addext subjectAltName=IP:$api_address -keyout "$tmp/api.key" -out "$tmp/api.crt" 2>/dev/null
	printf '%s\n' admin,admin,0,system:masters host1,system:node:host1,1,system:nodes \
		host2,system:node:host2,2,system:nodes >"$tmp/tokens"
	print_kubeconfig admin >"$tmp/admin"
	run_in_plane etcd --data-dir "$tmp/etcd"
	run_in_plane kube-apiserver --etcd-servers http://127.0.0.1:2379 --secure-port 443 --allow-privileged \
		--advertise-address "$(net_address $plane)" --service-cluster-ip-range ${api_address%.1}.0/24 \
		--tls-cert-file "$tmp/api.crt" --tls-private-key-file "$tmp/api.key" --token-auth-file "$tmp/tokens" \
		--authorization-mode Node,RBAC --enable-admission-plugins NodeRestriction --service-account-issuer api \
		--service-account-key-file "$tmp/api.crt" --service-account-signing-key-file "$tmp/api.key"
	expect "the API server is ready" kubectl get --raw /readyz
	run_in_plane kube-controller-manager "${common[@]}" --root-ca-file "$tmp/api.crt" --flex-volume-plugin-dir "$tmp/flex"
	run_in_plane kube-scheduler "${common[@]}"
}

# add_image MACHINE NAME
add_image() {
	local dir=$tmp/image short=${2##*/} entry
	short=${short%:*}
	case $short in
	pause | csi-resizer | csi-snapshotter) entry='["/busybox", "sh", "-c", "trap exit TERM; /busybox sleep 1d & wait"]' ;;
	csi-*) entry='["python3", "-B", "/test/sidecar.py", "'$short'"]' ;;
	kubectl) entry='["kubectl"]' ;;
	writer) entry='["python3", "/test/writer.py"]' ;;
	*) fail "no stand-in for the image $2" ;;
	esac
	mkdir -p "$dir"
	tar -cf "$dir/layer" -C "$base" bin lib lib64 -C "$base/bin" busybox
	cat >"$dir/config" <<-END
		{"architecture": "amd64", "os": "linux",
		 "config": {"Entrypoint": $entry, "Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin"]},
		 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <"$dir/layer" | cut -c -64)"]}}
	END
	echo '[{"Config": "config", "RepoTags": ["'"$2"'"], "Layers": ["layer"]}]' >"$dir/manifest.json"
	tar -c -C "$dir" config layer manifest.json | machine_run "$1" ctr -n k8s.io images import --snapshotter native - >/dev/null
}

# add_images MACHINE MANIFEST...
add_images() {
	local image
	for image in test.invalid/{pause,writer}:1 $(sed -n 's/^[ -]*image: //p' "${@:2}" | sort -u); do
		add_image "$1" "$image"
	done
}

add_kubelet() {
	local root
	root=$(root_of "$1")
	net_enter "$1" ip route add default via "$(net_address $plane)"
	cp -rT "$parts" "$root/test"
	cp "$tree/tests/unit/platform/csi/client.py" "$build/tests/unit/platform/csi/csi_pb2.py" "$root/test"
	cp "$parts/xbd" "$root/usr/local/bin"
	cp "$parts/containerd.toml" "$root/etc/containerd/config.toml"
	touch "$root"/{test/acknowledged,etc/hosts,etc/resolv.conf}
	print_kubeconfig "host$1" >"$root/test/kubeconfig"
	printf '#!/bin/sh\nexec runc --rootless true "$@"\n' | install /dev/stdin "$root/test/runc"
	install -D /dev/stdin "$root/etc/cni/net.d/lo.conf" <<<'{"cniVersion": "0.3.1", "name": "lo", "type": "loopback"}'
	machine_run "$1" ctr oci spec | jq 'del(.process.rlimits, .linux.cgroupsPath) |
		.mounts += [("/usr", "/test") | {source: ., destination: ., type: "bind", options: ["bind"]}]' >"$root/test/spec.json"
	cat >"$root/etc/systemd/system/kubelet.service" <<-END
		[Unit]
		After=containerd.service
		[Service]
		ExecStart=/test/start-kubelet
		[Install]
		WantedBy=multi-user.target
	END
	on "$1" 'systemctl restart containerd; systemctl enable --now kubelet'
	add_images "$1" "$tree/scripts/kubernetes/xbd.yaml"
	expect "host$1 is a node" node_is "$1" True
}

# After its installation, the driver is made to look for the devices of kubernetes/xbd.
redirect_driver() {
	on "$1" 'LC_ALL=C sed -i s,/sys/block,/run/block, /usr/bin/xbd-csi; systemctl try-restart "xbd-cs[i].service"'
}

apply_manifest() {
	kubectl apply --warnings-as-errors -f "$(root_of 1)/usr/share/xbd-csi/namespace.yaml"
	kubectl apply --warnings-as-errors -f "$(root_of 1)/usr/share/xbd-csi/xbd.yaml"
}

node_is() {
	holds '.status.conditions[] | select(.type == "Ready") | .status == "'"$2"'"' node "host$1"
}

# are_ready APP COUNT
are_ready() {
	holds '[.items[].status.conditions[]? | select(.type == "Ready" and .status == "True")] | length == '"$2" \
		-n xbd-csi pods -l "app=xbd-csi-$1"
}

writer_identity() {
	kubectl get pod writer-0 -o jsonpath='{.metadata.uid} {.metadata.deletionTimestamp} {..restartCount}'
}

count_writes() {
	wc -l <"$(root_of "$1")/test/acknowledged"
}

has_written() {
	[ "$(count_writes "$1")" -gt "$2" ]
}

# The writer makes progress on this machine, and its volume has all that any machine has acknowledged.
expect_writes() {
	expect "the pod writes on host$1" has_written "$1" $(($(count_writes "$1") + 1))
	sort "$machines"/*/root/test/acknowledged >"$tmp/acknowledged"
	machine_run "$1" bash -c 'dd status=none iflag=direct bs=1M </var/lib/kubelet/plugins/*/csi/csi.xbd/*/globalmount/log' |
		sort >"$tmp/stored"
	! comm -23 "$tmp/acknowledged" "$tmp/stored" | grep . || fail "these acknowledged writes are lost"
}

delete_writer() {
	kubectl delete --timeout 240s statefulset/writer pvc/data-writer-0
	expect "the volume is deleted" holds '.items == []' pv
	machine_run 1 xbd volume list --json | jq -e '.volumes == []' >/dev/null || fail "xbd still has a volume"
}
