# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# A VM with a Debian kernel and systemd, on the switch of machines.bash. It is host $vm_host, and is reached by SSH from
# host $vm_via.

command -v qemu-system-x86_64 >/dev/null || skip "no QEMU: run scripts/deps"
declare -i vm_host=${vm_host:-1} vm_via=${vm_via:-2}
qemu='' qemu_options=() emulator=(qemu-system-x86_64) modules=()
nics=(-netdev "tap,id=net,ifname=port-$vm_host,script=no,downscript=no" -device 'virtio-net-pci,netdev=net,romfile=')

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

# vm_prepare KERNEL MODULE...: its system is a layer above $base, at $root.
vm_prepare() {
	local file
	kernel=$("$tree/tests/vm/get" "$1") || exit $?
	machine_add_root $vm_host
	root=$(root_of $vm_host)
	for file in "$kernel"/lib/modules/*/modules.* $(module_files virtio_net "${@:2}" "${modules[@]}"); do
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
	printf 'auto eth0\niface eth0 inet static\n\taddress 10.0.0.%s/24\n' $vm_host >"$root/etc/network/interfaces"
	ssh-keygen -q -t ed25519 -N '' -f "$tmp/ssh"
	install -D -m 600 "$tmp/ssh.pub" "$root/root/.ssh/authorized_keys"
	net_batch switch <<-END
		tuntap add port-$vm_host mode tap vnet_hdr
		link set port-$vm_host master br0 up
	END
}

# vm_run COMMANDS: runs them as root, within $seconds.
vm_run() {
	net_enter $vm_via timeout "${seconds:-300}" ssh -F none -i "$tmp/ssh" -o LogLevel=error -o BatchMode=yes \
		-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o KexAlgorithms=curve25519-sha256 \
		-o ControlPath="$tmp/ssh$qemu" "${@:2}" root@10.0.0.$vm_host "set -eo pipefail; $1" </dev/null
}

describe_crash() {
	is_powered_on || echo "the VM has stopped"
	grep -a -m 6 -E 'Oops|BUG|RIP:|panic|WATCHDOG' "$machines/console" || true
}

is_powered_on() {
	[ -n "$qemu" ] && kill -0 "$qemu" 2>/dev/null
}

has_booted() {
	is_powered_on || fail "the VM crashed"
	grep -qa 'Started.*ssh.service' "$machines/console"
}

# tests/vm/run explains the kernel's options.
vm_boot() {
	local disk drives=()
	if [ ! -e "$machines/vda" ]; then
		make_initrd
		mkfs.ext4 -q -E lazy_itable_init=0 -d "$root" "$machines/vda" 3G >/dev/null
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
	vm_run true -M -o ControlPersist=60 -o ServerAliveInterval=30 >/dev/null 2>&1 || fail "no login"
	note "${SECONDS}s booted"
}

# vm_shut_down [SECONDS]: sets shutdown_seconds, by the VM's clock.
# shellcheck disable=SC2120
vm_shut_down() {
	seconds=60 vm_run 'echo "<2>reboot: Requested" >/dev/kmsg; systemctl --no-block reboot' || true
	wait_until "${1:-180}" eval '! is_powered_on' || fail "the shutdown hangs"
	vm_run true -O exit 2>/dev/null || true
	grep -qa 'reboot: Restarting' "$machines/console" || fail "the VM crashed"
	! grep -ai 'ordering cycle' "$machines/console" || fail "the units have an ordering cycle"
	shutdown_seconds=$(grep -aoE '[0-9.]+\] reboot: Re(quested|starting)' "$machines/console" |
		awk 'NR == 1 { began = $1 } NR == 2 { printf "%.0f", $1 - began }')
	[ -n "$shutdown_seconds" ] || fail "the console lacks the start of the shutdown"
	note "${SECONDS}s shut down in $shutdown_seconds s"
}
