#!/bin/bash
# SPDX-License-Identifier: BSD-2-Clause
# A driver that has refused XDP is not asked again until its NIC changes. veth refuses while its peer has more queues.
# Usage: refused_xdp_is_tried_once.sh XBD
set -u
if [ -z "${XBD_ALONE:-}" ]; then
	[ "$(id -u)" = 0 ] || { echo "SKIP: needs root"; exit 77; }
	XBD_ALONE=yes exec unshare --mount --net "$0" "$@"
fi
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
xbd=("$1" --config "$dir/conf")

fail() {
	echo "FAIL: $1"
	cat "$dir/out"
	exit 1
}

# attempts COMMAND: how often it attaches XDP
attempts() {
	"${xbd[@]}" host "$1" >"$dir/out" 2>&1 && grep -c 'attaching XDP' "$dir/out"
}

mount -t bpf none /sys/fs/bpf || { echo "SKIP: no BPF file system"; exit 77; }
mount -t tmpfs none /sys/class/block
ip link add card0 numrxqueues 1 type veth peer name far0 numtxqueues 2
ip address add 10.0.0.1/24 dev card0
ethtool -L far0 tx 2
ip link set card0 up
ip link set far0 up
mkdir "$dir/node"
printf 'run_dir = "%s/run"; meta = "%s/meta";\n' "$dir" "$dir" >"$dir/conf"
printf 'node = { store = "%s/store"; listen = "10.0.0.1"; prefer_xdp = true; };\n' "$dir" >"$dir/node/n1.conf"
"${xbd[@]}" store format "$dir/store" --size 64M --quick >"$dir/out" 2>&1 || fail "no store"

[ "$(attempts apply)" = 1 ] || fail "no attempt"
grep -q 'native XDP on card0' "$dir/out" || fail "no refusal"
ethtool -L far0 tx 1
[ "$(attempts apply)$(attempts resume)" = 00 ] || fail "the driver is asked again"
ip link set card0 mtu 1400
[ "$(attempts apply)" = 1 ] || fail "no attempt after a change of the MTU"
ip link show card0 | grep -q xdp || fail "no XDP"
