# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The product as shipped: host1 is a VM with a Debian kernel, systemd, udev and the packages, and is set up with
# the manual's commands. It has a store and exports volumes. The other two nodes run outside, so a write needs the VM's
# network. A test sources lib.bash first, then this.

command -v qemu-system-x86_64 >/dev/null || skip "no QEMU: run scripts/deps"
# shellcheck source=machines.bash
. "$tree/tests/system/machines.bash"
declare -A node_pids=()
qemu='' qemu_options=() emulator=(qemu-system-x86_64) modules=()
nics=(-netdev 'tap,id=net,ifname=port-1,script=no,downscript=no' -device 'virtio-net-pci,netdev=net,romfile=')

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

# It loads the drivers of the root file system.
make_initrd() {
	local dir=$machines/initrd n=10 module
	mkdir -p "$dir"/{dev,new}
	for module in $(module_files virtio_pci virtio_blk crc32c_generic ext4); do
		n=$((n + 1))
		xz -dcf "$module" >"$dir/$n.ko"
	done
	cp "$(type -P busybox)" "$dir"
	install /dev/stdin "$dir/init" <<-'END'
		#!/busybox sh
		for module in /*.ko; do /busybox insmod $module; done
		/busybox mount -t devtmpfs dev /dev
		/busybox mount -t ext4 /dev/vda /new
		exec /busybox switch_root /new /sbin/init
	END
	(cd "$dir" && find . | busybox cpio -o -H newc 2>/dev/null) >"$dir.img"
}

module_files() {
	{ modprobe -d "$kernel" -S "$(ls "$kernel/lib/modules")" --show-depends -qa "$@" || true; } |
		awk '$1 == "insmod" && !seen[$2]++ { print $2 }'
}

# server_prepare KERNEL: afterwards the test can add files to $root.
server_prepare() {
	local file
	kernel=$("$tree/tests/vm/get" "$1") || exit $?
	machines_prepare server
	machine_add_root 1
	root=$(root_of 1)
	for file in "$kernel"/lib/modules/*/modules.* $(module_files virtio_net sch_ingress cls_bpf ublk_drv nbd loop \
		dm-mod raid1 nvmet-tcp nvme-tcp overlay "${modules[@]}"); do
		install -D -m 644 "$file" "$root/usr/lib/modules/${file#*/lib/modules/}"
	done
	# These only cost time in an emulator.
	rm -rf "$root"/var/{lib/apt/lists,cache/apt}/* "$root"/usr/share/{doc,locale}/*
	for file in getty.target timers.target {ldconfig,e2scrub_reap,systemd-hwdb-update}.service \
		modprobe@{drm,efi_pstore,fuse}.service {dev-hugepages,dev-mqueue,sys-kernel-debug}.mount; do
		ln -s /dev/null "$root/etc/systemd/system/$file"
	done
	: >"$root/etc/fstab"
	echo '127.0.0.1 localhost' >"$root/etc/hosts"
	: >"$root/etc/resolv.conf"
	printf 'auto eth0\niface eth0 inet static\n\taddress 10.0.0.1/24\n' >"$root/etc/network/interfaces"
	echo 'KERNEL=="vdb", SYMLINK+="nvme0n1p4"' >"$root/etc/udev/rules.d/disk.rules"
	ssh-keygen -q -t ed25519 -N '' -f "$tmp/ssh"
	install -D -m 600 "$tmp/ssh.pub" "$root/root/.ssh/authorized_keys"
	net_add_switch
	net_add_host 2
	net_add_host 3
	net_batch switch <<-END
		tuntap add port-1 mode tap vnet_hdr
		link set port-1 master br0 up
	END
}

# server COMMANDS: runs them as root, within $seconds.
server() {
	net_enter 2 timeout "${seconds:-300}" ssh -F none -i "$tmp/ssh" -o LogLevel=error -o BatchMode=yes \
		-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o KexAlgorithms=curve25519-sha256 \
		-o ControlPath="$tmp/ssh$qemu" "${@:2}" root@10.0.0.1 "set -eo pipefail; $1" </dev/null
}

describe_crash() {
	is_powered_on || echo "the VM has stopped"
	grep -a -m 6 -E 'Oops|BUG|RIP:|panic|WATCHDOG' "$machines/console" || true
}

# The same, but a failure ends the test.
type_line() {
	note "${SECONDS}s host1# $1"
	server "$1" >"$tmp/said" 2>&1 || fail "exit status $?: $(describe_crash; tail -n 8 "$tmp/said" | sed 's/.*\r\(.\)/\1/')"
}

is_powered_on() {
	[ -n "$qemu" ] && kill -0 "$qemu" 2>/dev/null
}

has_booted() {
	is_powered_on || fail "the VM crashed"
	grep -qa 'Started.*ssh.service' "$machines/console"
}

# /dev/vdb is the store's disk, and /dev/vdc is free. tests/vm/run explains the kernel's options.
server_boot() {
	local disk drives=()
	if [ ! -e "$machines/vda" ]; then
		make_initrd
		mkfs.ext4 -q -E lazy_itable_init=0 -d "$root" "$machines/vda" 3G >/dev/null
		truncate -s 105G "$machines"/vd{b,c}
	fi
	for disk in "$machines"/vd?; do
		drives+=(-drive "file=$disk,format=raw,if=virtio,cache=unsafe,discard=unmap")
	done
	: >"$machines/console"
	nsenter --net="/run/netns/$(ns_of switch)" "${emulator[@]}" -accel tcg -cpu Westmere -m 2000 -nodefaults \
		-display none -no-reboot -serial "file:$machines/console" "${drives[@]}" "${qemu_options[@]}" \
		"${nics[@]}" -kernel "$kernel/vmlinuz" -initrd "$machines/initrd.img" -append "console=ttyS0 loglevel=4 \
		panic=-1 TERM=dumb mitigations=off tsc=unstable no_timer_check cryptomgr.notests net.ifnames=0 norandmaps" </dev/null &
	qemu=$!
	wait_until 300 has_booted || fail "the VM does not boot"
	server true -M -o ControlPersist=60 -o ServerAliveInterval=30 >/dev/null 2>&1 || fail "no login"
	note "${SECONDS}s booted"
}

# server_shut_down [SECONDS]: sets shutdown_seconds, by the VM's clock.
# shellcheck disable=SC2120
server_shut_down() {
	seconds=60 server 'echo "<2>reboot: Requested" >/dev/kmsg; systemctl --no-block reboot' || true
	wait_until "${1:-180}" eval '! is_powered_on' || fail "the shutdown hangs"
	server true -O exit 2>/dev/null || true
	grep -qa 'reboot: Restarting' "$machines/console" || fail "the VM crashed"
	! grep -ai 'ordering cycle' "$machines/console" || fail "the units have an ordering cycle"
	shutdown_seconds=$(grep -aoE '[0-9.]+\] reboot: Re(quested|starting)' "$machines/console" |
		awk 'NR == 1 { began = $1 } NR == 2 { printf "%.0f", $1 - began }')
	[ -n "$shutdown_seconds" ] || fail "the console lacks the start of the shutdown"
	note "${SECONDS}s shut down in $shutdown_seconds s"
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
		truncate -s 105G "$machines/store$n"
		(outside $n xbd store format "$machines/store$n" >/dev/null)
	done
	nodes_start
	type_from by-hand 'xbd volume create .* --export'
	type_from getting-started 'systemctl enable --now xbd-map'
}

# use_standby VOLUME...: in place of their exports.
use_standby() {
	type_line "systemctl disable --now ${*/#/xbd-export@}; systemctl enable --now ${*/#/xbd-standby@}"
}
