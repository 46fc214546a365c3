# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# A managed cluster of three containers, and the client web1: a VM with stock Debian and no package of xbd, at 10.0.0.9.
# A test sources lib.bash first, then this.

# shellcheck source=managed.bash
. "$tree/tests/system/managed.bash"
vm_host=9 vm_via=8
# shellcheck source=vm.bash
. "$tree/tests/system/vm.bash"

client_end() {
	set +e
	[[ $1 = 0 || $1 = 77 ]] || ! is_powered_on ||
		seconds=30 vm_run 'nvme list-subsys; dmesg | tail -n 30; journalctl -n 15 -u tlshd -u "xbd*"'
	[[ $1 = 0 || $1 = 77 ]] || machine_run "${owner:-1}" sh -c 'xbd client list; xbd status'
	# shellcheck disable=SC2086
	kill -KILL $qemu ${relay:-} 2>/dev/null
	machines_end "$1"
}
trap 'client_end $?' EXIT

# web_quietly LINE: it must succeed; the output is in $tmp/said.
web_quietly() {
	vm_run "$1" >"$tmp/said" 2>&1 || fail "it failed on web1: $(describe_crash; tail -n 20 "$tmp/said")"
}

web() {
	note "[$SECONDS s] web1# $1"
	web_quietly "$1"
	tail -n 8 "$tmp/said"
}

# set_up KERNEL
set_up() {
	net_add_host 8
	base=$("$tree/tests/vm/get" "client-$1") || exit $?
	vm_prepare "$1" nvme-tcp dm_mod loop xfs tls hmac sha256 gcm ctr ghash drbg jitterentropy_rng
	rm "$root"/root/*.deb "$root/etc/systemd/system/timers.target"
	rm -f "$root"/etc/systemd/system/timers.target.wants/*
	echo web1 >"$root/etc/hostname"
	# Else the worker of Linux 6.12 spins while a preempted sender has the socket: on one emulated CPU, for up to a minute.
	[ "$1" != 6.12 ] || install -D -m 644 <(echo 'options nvme_tcp wq_unbound=1') "$root/etc/modprobe.d/emulated.conf"
	base=$("$tree/tests/vm/get" root)
	add_servers 1 2 3
	create_line='xbd volume create vol0 --size 64M'
	follow_readme
	vm_boot
	web "$(manual_line clients 'cat /etc/nvme')"
	nqn=$(cat "$tmp/said")
}

# run_script COMMAND: the client runs what that command prints on a server.
run_script() {
	on 1 "$1"
	web_quietly "cat >connect.sh <<'EOF'"$'\n'"$(cat "$(root_of 1)/root/connect.sh")"$'\nEOF'
	web "$(manual_line clients 'sh connect')"
}

# describe HOST VOLUME JQ-FILTER
describe() {
	machine_run "$1" xbd client list --json 2>/dev/null | jq -e -r ".clients[0].volumes[] | select(.name == \"$2\") | $3"
}

has_paths() {
	describe 1 "$1" "(.active | length) == 1 and (.standby | length) == $2 - 1" >/dev/null
}

# await_paths COUNT VOLUME...: sets owner to the host of the first one's active path.
await_paths() {
	local volume
	for volume in "${@:2}"; do
		wait_until 120 has_paths "$volume" "$1" || fail "$volume lacks paths: $(machine_run 1 xbd client list)"
	done
	owner=$(describe 1 "$2" '.active[0][4:]')
}

disk_of() {
	printf '/dev/disk/by-id/nvme-uuid.%s' "$(describe 1 "$1" .uuid)"
}

# Each run writes other data, and reads each block again soon after its write.
start_fio() {
	web_quietly "rm -f fio.json; systemd-run --quiet --collect --unit=load -p KillSignal=INT -p KillMode=mixed -p WorkingDirectory=/root \\
		fio --size=8M --rw=randwrite --bsrange=4k-256k --direct=1 --ioengine=libaio --iodepth=4 --thinktime=100ms --thinktime_blocks=4 --thread \\
		--verify=crc32c --verify_backlog=8 --verify_fatal=1 --verify_state_save=0 --time_based --runtime=1h \\
		--randseed=$((RANDOM + 1)) --group_reporting --output-format=json --output=fio.json \\
		$(for volume in "${mounted[@]}"; do printf -- '--name=%s --directory=/srv/%s ' "$volume" "$volume"; done)"
	fio_goes_on
}

# Each file system takes a write, and fio writes more than it has in flight.
fio_goes_on() {
	# shellcheck disable=SC2016
	web_quietly 'for dir in /srv/*; do dd if=/dev/zero of=$dir/probe bs=4k count=1 oflag=direct status=none; done
		io=/proc/$(systemctl show --property=MainPID --value load)/io
		first=$(sed -n "s/^write_bytes: //p" $io)
		while now=$(sed -n "s/^write_bytes: //p" $io); ((now < first + (4 << 20))); do sleep 0.5; done'
}

# stop_fio FAULT: sets pause_ms.
stop_fio() {
	fio_goes_on
	web_quietly 'systemctl stop load; grep -v ^fio: fio.json'
	jq -e '.jobs[0] | .error == 0 and .read.total_ios > 0' "$tmp/said" >/dev/null || fail "$1: $(head -n 40 "$tmp/said")"
	pause_ms=$(jq '.jobs[0] | [.read, .write | .lat_ns.max] | max / 1e6 | floor' "$tmp/said")
	note "[$SECONDS s] $1: no error, longest request $pause_ms ms"
}
