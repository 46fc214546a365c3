# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# A Linux guest that verifies its writes to /dev/vda (vhost_guest.c). A test sources lib.bash first, then this.

# Sets kernel, the directory of vmlinuz, and writes $tmp/initrd.
build_linux_guest() {
	local program module n=0
	for program in qemu-system-x86_64 busybox modprobe; do
		command -v $program >/dev/null || skip "no $program: run scripts/deps"
	done
	kernel=$("$tree/tests/vm/get" 6.12)
	mkdir -p "$tmp/root/dev"
	mknod "$tmp/root/dev/console" c 5 1
	cc -O2 -static -pthread -D_GNU_SOURCE -o "$tmp/root/init" "$tree/tests/system/vhost_guest.c"
	for module in $(modprobe -d "$kernel" -S "$(ls "$kernel/lib/modules")" --show-depends -a virtio_pci virtio_blk |
		awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
		xz -dcf "$module" >"$tmp/root/$n.ko"
		n=$((n + 1))
	done
	(cd "$tmp/root" && find . | busybox cpio -o -H newc 2>/dev/null) >"$tmp/initrd"
}
