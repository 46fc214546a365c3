# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The product as shipped: host1 is a VM with a Debian kernel, systemd, udev and the packages, and is set up with
# the manual's commands. It has a store and exports volumes. The other two nodes run outside, so a write needs the VM's
# network. A test sources lib.bash first, then this.

# shellcheck source=machines.bash
. "$tree/tests/system/machines.bash"
# shellcheck source=vm.bash
. "$tree/tests/system/vm.bash"
declare -A node_pids=()

server_end() {
	set +e
	if [ "$1" != 0 ] && [ "$1" != 77 ]; then
		tr -d '\r' <"$machines/console" | sed '$!{/\[[ *]*\]/d}' | tail -n 40
		! is_powered_on || seconds=30 server 'xbd status; systemctl list-jobs; journalctl -b -n 40 -u "xbd*"'
	fi
	# shellcheck disable=SC2046
	kill -KILL $(jobs -p) 2>/dev/null
	wait 2>/dev/null
	machines_end "$1"
}
trap 'server_end $?' EXIT

# server_prepare KERNEL: afterwards the test can add files to $root. /dev/vdb is the store's disk, and /dev/vdc is free.
server_prepare() {
	machines_prepare "${server_system:-server}"
	net_add_switch
	vm_prepare "$1" sch_ingress cls_bpf ublk_drv nbd loop dm-mod raid1 nvmet-tcp nvme-tcp overlay
	echo 'KERNEL=="vdb", SYMLINK+="nvme0n1p4"' >"$root/etc/udev/rules.d/disk.rules"
	truncate -s 200G "$machines"/vd{b,c}
	net_add_host 2
	net_add_host 3
}

# server_add_program NAME [FILE...]: from this machine, with its libraries. The VM has the same Debian.
server_add_program() {
	local program file target
	program=$(command -v "$1")
	for file in "$program" "${@:2}" $(ldd "$program" | grep -o '/[^ :]*\.so[^ :]*'); do
		# A library outside the default paths, such as a compiler's libstdc++, would not be found there.
		target=$file
		[[ $file = /usr/* || $file = /lib* ]] || target=/usr/lib/${file##*/}
		[[ -e $root$target || ! -e $file ]] || install -D "$file" "$root$target"
	done
}

server() {
	vm_run "$@"
}

server_boot() {
	vm_boot
}

# shellcheck disable=SC2120
server_shut_down() {
	vm_shut_down "$@"
}

# As server, but a failure ends the test.
type_line() {
	note "${SECONDS}s host1# $1"
	server "$1" >"$tmp/said" 2>&1 || fail "exit status $?: $(describe_crash; tail -n 8 "$tmp/said" | sed 's/.*\r\(.\)/\1/')"
}

# outside HOST PROGRAM ARGUMENT...: becomes xbd or xbdd on host 2 or 3.
outside() {
	printf '%032d\n' "$1" >"$tmp/id$1"
	exec nsenter --net="/run/netns/$(ns_of "$1")" unshare --uts --mount sh -ec \
		"hostname host$1; [ ! -e /etc/machine-id ] || mount --bind $tmp/id$1 /etc/machine-id"'; exec "$@"' sh \
		"$build/user/cmd/$2" --config "$tmp/xbd.conf" --run-dir "$tmp/run$1" "${@:3}"
}

nodes_start() {
	local n
	for n in 2 3; do
		outside $n xbdd --name "host$n-0" --store "$machines/store$n" --listen "10.0.0.$n" >"$tmp/node$n" 2>&1 &
		node_pids[$n]=$!
		wait_until 60 grep -q '^ready' "$tmp/node$n" || fail "node $n does not start: $(cat "$tmp/node$n")"
	done
}

# nodes_kill [PID...]: those processes die at the same moment.
# shellcheck disable=SC2120
nodes_kill() {
	kill -KILL "$@" "${node_pids[@]}"
	wait "$@" "${node_pids[@]}" 2>/dev/null || true
}

# type_from GUIDE TEXT
type_from() {
	local line
	line=$(manual_line "$@") || fail "$1.md has no command \"$2\""
	type_line "$line"
}

# Ends with the device /dev/xbd/vol0.
server_install() {
	local n
	type_from by-hand 'apt install ./xbd_'
	type_from by-hand 'xbd key new'
	type_from by-hand 'xbd node join'
	(umask 077 && server 'cat /etc/xbd/key' >"$tmp/key")
	echo "key_file = \"$tmp/key\"; meta = \"$tmp/meta\";" | cat "$tree/user/platform/systemd/xbd.conf" - >"$tmp/xbd.conf"
	for n in 2 3; do
		truncate -s 200G "$machines/store$n"
		(outside $n xbd store format "$machines/store$n" >/dev/null)
	done
	nodes_start
	type_from exports 'xbd volume create .* --export'
	type_from getting-started 'systemctl enable --now xbd-map'
}

# use_standby VOLUME...: in place of their exports.
use_standby() {
	type_line "systemctl disable --now ${*/#/xbd-export@}; systemctl enable --now ${*/#/xbd-standby@}"
}
