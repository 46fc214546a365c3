# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash disable=SC2154 # after lib.bash
# Members of etcd on the machines of a lab's nodes, with TLS and client certificates. Member mN runs on host N.

for program in etcd etcdctl openssl; do
	command -v $program >/dev/null || skip "no $program: run scripts/deps"
done
conf=/run/xbd-lab/$lab_name/xbd.conf
members=()

# on HOST COMMAND...
on() {
	nsenter --net="/run/netns/xbdlab-$lab_name-$1" -- "${@:2}"
}

# A new CA and a certificate for all hosts replace the old files.
make_certificates() {
	local new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90)
	"${new[@]}" -subj "/CN=ca$RANDOM" -keyout "$tmp/ca.key" -out "$tmp/ca.new" 2>"$tmp/said" || fail "$(cat "$tmp/said")"
	"${new[@]}" -subj /O=xbd -keyout "$tmp/host.key" -out "$tmp/host.new" -CA "$tmp/ca.new" -CAkey "$tmp/ca.key" \
		-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:198.18.0.1,IP:198.18.0.2,IP:198.18.0.3 \
		2>"$tmp/said" || fail "$(cat "$tmp/said")"
	chmod 600 "$tmp/host.new"
	cat "$tmp/host.key" >>"$tmp/host.new"
	mv "$tmp/host.new" "$tmp/host.pem"
	mv "$tmp/ca.new" "$tmp/ca.pem"
}

# join_numbers FORMAT N...: each @ of the format stands for the number.
join_numbers() {
	local n list=''
	for n in "${@:2}"; do
		list+=,${1//@/$n}
	done
	printf '%s' "${list#,}"
}

location() {
	join_numbers https://198.18.0.@:2379 "$@" | sed 's/^/etcd:/'
}

# start_member N new|existing MEMBER...
start_member() {
	local client=https://198.18.0.$1:2379 peer=http://198.18.0.$1:2380
	nsenter --net="/run/netns/xbdlab-$lab_name-$1" -- etcd --name "m$1" --data-dir "$tmp/m$1" --initial-cluster-state "$2" \
		--initial-cluster "$(join_numbers m@=http://198.18.0.@:2380 "${@:3}")" \
		--listen-client-urls "$client" --advertise-client-urls "$client" \
		--listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --client-cert-auth \
		--cert-file "$tmp/host.pem" --key-file "$tmp/host.pem" --trusted-ca-file "$tmp/ca.pem" >>"$tmp/m$1.log" 2>&1 &
	members[$1]=$!
}

kill_member() {
	kill -KILL "${members[$1]}" 2>/dev/null || true
	wait "${members[$1]}" 2>/dev/null || true
}

# ctl N ARGUMENT...
ctl() {
	on export etcdctl --endpoints "https://198.18.0.$1:2379" --cacert "$tmp/ca.pem" --cert "$tmp/host.pem" \
		--key "$tmp/host.pem" "${@:2}" 2>>"$tmp/etcdctl.log"
}

add_etcd_settings() {
	sed -i '/^etcd = /d' "$conf"
	printf 'etcd = { ca_file = "%s"; cert_file = "%s"; copy_dir = "%s"; };\n' "$tmp/ca.pem" "$tmp/host.pem" "$tmp/copies" >>"$conf"
}

set_members() {
	sed -i "s|^meta = .*|meta = \"$(location "$@")\";|" "$conf"
}

status_has() {
	lab xbd export status --json >"$tmp/status" && jq -e "$1" "$tmp/status" >/dev/null
}

# expect_status JQ-CONDITION
expect_status() {
	wait_until 60 status_has "$1" || fail "not $1: $(jq '{health, warnings, notes, etcd}' "$tmp/status")"
}
