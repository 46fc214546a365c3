# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Shared by the scripts of this directory; see README.md. Their argument is the sample's version.
# A site is the directory of one cluster. Its nodes are the files NAME.store, and run on loopback.

# Samples contain addresses, paths and the host's identity, so these are always the same.
if [ "${XBD_SAMPLE_HOST:-}" != 1 ] && unshare --net --mount --uts true 2>/dev/null; then
	XBD_SAMPLE_HOST=1 exec unshare --net --mount --uts "$0" "$@"
fi
limit=${limit:-600}
# shellcheck source=tests/system/lib.bash
. "$(dirname "$0")/../system/lib.bash"
# shellcheck source=tests/system/clones.bash
. "$tree/tests/system/clones.bash"
[ "${XBD_SAMPLE_HOST:-}" = 1 ] || skip "cannot make mount namespaces here"

version=${1:?name the version of a sample}
samples=$tree/tests/samples
part=$samples/$version/${test_name#old_}
sites=/run/sample
output=${XBD_SAMPLE_OUTPUT:-} # set by make-sample
disk=
declare -A pids=()
etcd=etcd:http://127.0.0.1:2379

# since VERSION: the sample is of that release or a later one.
since() {
	printf '%s\n' "$1" "$version" | sort -CV
}

end_host() {
	local status=$?
	set +e
	# shellcheck disable=SC2046
	{ kill -KILL $(jobs -p) && wait; } 2>/dev/null
	[ -z "$disk" ] || rm -rf "$disk"
	return $status
}
trap 'end_host; cleanup' EXIT

set_up_host() {
	local dir
	ip link set lo up
	hostname sample
	mount -n -t tmpfs -o mode=755 tmpfs /run
	for dir in /etc /var/lib /var/cache; do
		mkdir -p "/run/overlay$dir"/{upper,work}
		mount -n -t overlay -o "lowerdir=$dir,upperdir=/run/overlay$dir/upper,workdir=/run/overlay$dir/work" overlay "$dir" ||
			skip "needs overlayfs"
	done
	rm -rf /etc/xbd /var/lib/xbd /var/lib/xbd-etcd /var/cache/xbd # only hides them
	echo 5a3b1e005a3b1e005a3b1e005a3b1e00 >/run/machine-id
	touch /etc/machine-id
	mount -n --bind /run/machine-id /etc/machine-id
	dir=$tmp
	dd if=/dev/zero of="$tmp/probe" bs=4096 count=1 oflag=direct status=none 2>/dev/null || dir=/var/tmp
	disk=$(mktemp -d "$dir/xbdsample.XXXXXX")
	mkdir -p $sites "$state/log" /run/bin
	mount -n --bind "$disk" $sites
	PATH=/run/bin:$PATH
}

# ---- sites ---------------------------------------------------------------------------------------

# use_site NAME [SETTING...]: all helpers now act on it.
use_site() {
	site=$sites/$1
	mkdir -p "$site" "/run/$1"
	cat >"$site.conf" <<-END
		run_dir = "/run/$1";
		meta = "$site/meta";
		key_file = "$site/key";
		node = { transport = "udp"; ${node_settings:-} };
		export = { transport = "udp"; ${export_settings:-} };
		${*:2}
	END
}

# unpack DIRECTORY...: of the sample, in place of those that exist.
unpack() {
	rm -rf "${@/#/$sites/}" "$tmp"/*.img
	tar -xf "$part.tar.xz" -C $sites "$@"
}

# save_site [NAME]: add the files of the site to the sample, and the checksums of the models in `volumes`.
# shellcheck disable=SC2120
save_site() {
	local name=${1:-${site##*/}} volume
	cp -a --sparse=always "$site" "$output/$name"
	for volume in ${volumes:-}; do
		printf '%s %s/%s\n' "$(checksum "$tmp/$volume.img")" "$name" "$volume"
	done >>"$output.sums"
}

xbd() {
	timeout 150 "$build/user/cmd/xbd" --config "$site.conf" "$@"
}

spawn_xbd() {
	"$build/user/cmd/xbd" --config "$site.conf" "$@" &
}

# ---- daemons -------------------------------------------------------------------------------------

# spawn NAME COMMAND...
spawn() {
	: >"$state/log/$1"
	"${@:2}" >>"$state/log/$1" 2>&1 </dev/null &
	pids[$1]=$!
}

is_ready() {
	kill -0 "${pids[$1]}" 2>/dev/null || fail "$1 has ended: $(cat "$state/log/$1")"
	grep -q ^ready "$state/log/$1"
}

await_ready() {
	wait_until 120 is_ready "$1" || fail "$1 is not ready"
}

stop() {
	local name
	for name; do
		kill "${pids[$name]}"
		wait "${pids[$name]}" || fail "$name does not end cleanly"
	done
}

crash() {
	local name killed=()
	for name; do
		killed+=("${pids[$name]}")
	done
	kill -KILL "${killed[@]}"
	wait "${killed[@]}" 2>/dev/null || true
}

list_nodes() {
	basename -s .store "$site"/*.store
}

# on_nodes COMMAND: with the names of the site's nodes as its arguments.
on_nodes() {
	# shellcheck disable=SC2046
	"$1" $(list_nodes)
}

start_nodes() {
	local node
	for node; do
		spawn "$node" "$build/user/cmd/xbdd" --config "$site.conf" --name "$node" --store "$site/$node.store" \
			--listen "127.0.0.1:$((7200 + ${node#n}))"
	done
	for node; do
		await_ready "$node"
	done
}

check_stores() {
	local node
	for node; do
		xbd store check "$site/$node.store" >"$tmp/out" 2>&1 || fail "$site, $node: $(cat "$tmp/out")"
	done
}

# add_node NAME SIZE
add_node() {
	local format=(node init) host=()
	! since 0.1.1 || format=(store format) host=(--host "$1")
	(umask 077 && truncate -s "$2" "$site/$1.store")
	xbd "${format[@]}" "$site/$1.store"
	start_nodes "$1"
	xbd node add "$1" "127.0.0.1:$((7200 + ${1#n}))" "${host[@]}"
}

# create_cluster STORE-SIZE NODE...
create_cluster() {
	local node
	mkdir -p "$site/meta"
	xbd key new
	for node in "${@:2}"; do
		add_node "$node" "$1"
	done
}

start_manager() {
	spawn "$1" "$build/user/cmd/xbd" --config "$site.conf" manager
	await_ready "$1"
}

etcdctl() {
	command etcdctl --endpoints "${etcd#*:}" --dial-timeout 60s --command-timeout 60s "$@"
}

start_etcd() {
	command -v etcd >/dev/null || skip "no etcd: run scripts/deps"
	spawn etcd etcd --data-dir "$tmp/etcd" --heartbeat-interval 20 --election-timeout 200 \
		--listen-client-urls "${etcd#*:}" --advertise-client-urls "${etcd#*:}"
	wait_until 60 etcdctl endpoint health >/dev/null 2>&1 || fail "etcd does not start"
}

# ---- data ----------------------------------------------------------------------------------------

checksum() {
	python3 -B "$samples/checksum.py" "$1"
}

# create_volume NAME SIZE [OPTION...]: open, and with a model.
create_volume() {
	xbd volume create "$1" --size "${@:2}"
	truncate -s "$2" "$tmp/$1.img"
	open_volume "$1"
}

# fill VOLUME TAG LENGTH OFFSET...: every block differs from all others, but they compress well.
fill() {
	local offset commands=()
	for offset in "${@:4}"; do
		seq -f "$1 $2 $offset %.0f" $(($(numfmt --from=iec "$3") / 4096)) | dd conv=block cbs=4096 status=none >"$tmp/fill$offset"
		commands+=("write -q -s $tmp/fill$offset $offset $3")
	done
	change "$1" "${commands[@]}"
	rm "$tmp"/fill*
}

# Unlike that of clones.bash, it reads the holes only of small volumes.
matches() {
	qemu-img compare -q -f raw -F raw "$tmp/$1.img" "$(uri_for "$1")" || fail "$2: volume $1 differs"
	(($(stat -L -c %s "$tmp/$1.img") > 256 << 20)) ||
		cmp "$tmp/$1.img" <(nbdcopy --no-extents "$(uri_for "$1")" -) || fail "$2: the holes of $1 differ"
}

list_sums() {
	sed -n "s| ${site##*/}/| |p" "$part.sums"
}

# expect_sum VOLUME: the content of the open volume becomes its model.
expect_sum() {
	rm -f "$tmp/$1.img"
	nbdcopy "$(uri_for "$1")" "$tmp/$1.img"
	list_sums | grep -xF "$(checksum "$tmp/$1.img") $1" || fail "$1 of ${site##*/} has another checksum"
	matches "$1" "${site##*/}"
}

# For each volume and snapshot of the site that has a checksum.
expect_sums() {
	local volume sums
	mapfile -t sums < <(list_sums)
	((${#sums[@]})) || fail "$part.sums lacks ${site##*/}"
	for volume in "${sums[@]#* }"; do
		open_volume "$volume"
		expect_sum "$volume"
		close_volume "$volume"
	done
}

# ---- the output of commands ----------------------------------------------------------------------

# still_there WHAT OLD NEW: every line of the file OLD, which is not empty, is in NEW. Values that daemons and
# runs report may differ.
still_there() {
	local gone reported='state|why|health|reachable|copies|free|used|owner|owner_host|newest|scrubbed|portals\.[0-9]+'
	[ -s "$2" ] || fail "the sample has no $1"
	gone=$(comm -23 <(grep -vE "[ .]($reported)=" "$2" | sort -u) <(sort -u "$3"))
	[ -z "$gone" ] || fail "released $1 that are gone: $gone"
	note "$(sort -u "$2" | wc -l) $1 are still there"
}

# The path and type of each value in a JSON text. Warnings come and go with resyncs.
list_keys() {
	jq -r 'del(.warnings?) | [paths as $p | ($p | map(if type == "number" then "0" else . end) | join(".")) +
		":" + (getpath($p) | type)] | unique[]'
}

# describe COMMAND...: their JSON keys and values.
describe() {
	local command
	for command; do
		# shellcheck disable=SC2086
		xbd $command --json >"$tmp/json" || fail "xbd $command fails"
		{
			list_keys <"$tmp/json"
			jq -r 'del(.warnings?) | paths(type != "object" and type != "array") as $p | "\($p | join("."))=\(getpath($p))"' "$tmp/json"
		} | sed "s|^|$command: |"
	done
}

# expect_description COMMAND...: as the release has given it.
expect_description() {
	describe "$@" >"$tmp/description"
	still_there "keys and values" "$site/description" "$tmp/description"
}

# Makes this script's part of the sample, or tests it. $first is the first release that has one.
run() {
	since "${first:-0.1.0}" || exit 0
	set_up_host
	if [ -n "$output" ]; then
		make_sample
	else
		test_sample
	fi
}
