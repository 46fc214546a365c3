# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# `xbd host serve` on host 1 of a lab, and its node with the capabilities of its unit. A test sources lib.bash first.

lab_dir=/run/xbd-lab/$lab_name
owner='' node=''

host() {
	lab xbd 1 host "$@"
}

# Gives node 1 a file of settings, as `xbd node join` does.
configure_node() {
	mkdir "$lab_dir/node"
	printf 'node = { store = "%s"; listen = "198.18.0.1"; prefer_xdp = true; };\n' \
		"$(lab status --json | jq -r .disks)/node1.store" >"$lab_dir/node/node1.conf"
}

# start_on_host LOG COMMAND...
start_on_host() {
	: >"$lab_dir/log/$1"
	nsenter --net="/run/netns/xbdlab-$lab_name-1" -- "${@:2}" >>"$lab_dir/log/$1" 2>&1 &
	wait_until 60 grep -q ^ready "$lab_dir/log/$1" || fail "$1 does not start"
}

start_owner() {
	start_on_host owner "$build/user/cmd/xbd" --config "$lab_dir/xbd.conf" host serve
	owner=$!
}

# start_node [VARIABLE=VALUE...]
# shellcheck disable=SC2120
start_node() {
	start_on_host 1 setpriv --bounding-set=-sys_admin env "$@" "$build/user/cmd/xbdd" --config "$lab_dir/xbd.conf" --name node1
	node=$!
}

# stop SIGNAL PID
stop() {
	kill "-$1" "$2"
	wait "$2" 2>/dev/null || [ "$1" = KILL ]
}

program() {
	lab enter 1 ip -j link show xbd0 | jq -r '.[0].xdp.prog.id // "none"'
}

# node_has JQ-CONDITION, about its datapath
node_has() {
	lab xbd 1 status node1 --json | jq -e ".net | $1" >/dev/null
}

expect_node() {
	wait_until 30 node_has "$2" || fail "$1: $(lab xbd 1 doctor node1)"
}

has_more_by_xdp() {
	io "$uri" 'write 0 256k' >/dev/null && (($(counter 1 .net.rx_xsk) > $1 + 20))
}

expect_af_xdp() {
	wait_until 30 has_more_by_xdp "$(counter 1 .net.rx_xsk)" || fail "$1: no data by AF_XDP: $(lab xbd 1 doctor node1)"
}
