# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# A libvirtd on each exporting host of a lab, with its own users, /run and state. Nothing of the machine's libvirt is
# used or changed. A test sources lib.bash and standby.bash first, then this.

qemu_id=64055 # of libvirt-qemu, as on Debian
xbd_gid=64056

for program in libvirtd virsh; do
	command -v $program >/dev/null || skip "no $program: run scripts/deps"
done

# Runs in new mount, UTS and PID namespaces, so that QEMU ends with libvirtd: libvirt_host DIRECTORY STATE SOCKETS
libvirt_host() {
	local dir
	set -e
	hostname "${1##*/}"
	mount --bind "$2" "$1/lab"
	mount --bind "$1/../cache" /var/cache
	for dir in /run /var/lib /var/log; do
		mount -t tmpfs -o mode=755 none $dir
	done
	mkdir /run/xbd /run/libvirt
	mount --bind "$1/run" /run/libvirt
	ln -s "$1/lab/$3"/vol0.{nbd,vhost} /run/xbd
	mount --bind "$1/etc" /etc/libvirt
	mount --bind "$1/../passwd" /etc/passwd
	mount --bind "$1/../group" /etc/group
	# Only the QEMU driver, and only the test's emulator: probing one takes seconds.
	ln -s /usr/lib/*/libvirt/connection-driver/libvirt_driver_qemu.so "$1"
	LIBVIRT_DRIVER_DIR=$1 PATH=$1/../bin /usr/sbin/libvirtd &
	wait
}

# libvirt_start HOST: it finds QEMU in $tmp/bin
libvirt_start() {
	local dir=$tmp/$1
	chmod 755 "$tmp"
	printf '%s\n' root:x:0:0::/root:/bin/sh "libvirt-qemu:x:$qemu_id:$qemu_id::/var/lib/libvirt:/bin/false" >"$tmp/passwd"
	printf '%s\n' root:x:0: "libvirt-qemu:x:$qemu_id:" >"$tmp/group"
	mkdir -p "$dir"/{etc,run,lab} "$tmp/cache"
	cat >"$dir/etc/libvirtd.conf" <<-END
		host_uuid = "$(</proc/sys/kernel/random/uuid)"
		auth_unix_rw = "none"
	END
	cat >"$dir/etc/qemu.conf" <<-END
		security_driver = "none"
		cgroup_controllers = []
		namespaces = []
		stdio_handler = "file"
		remember_owner = 0
		max_core = 0
	END
	setpriv --pdeathsig KILL nsenter --net="/run/netns/xbdlab-$lab_name-$1" unshare --mount --uts --pid --mount-proc --kill-child \
		bash -c "$(declare -f libvirt_host); libvirt_host \"\$@\"" - "$dir" "$state" "run${1#export}" \
		>"$state/log/libvirt-$1" 2>&1 &
	disown # "lab down" ends it
}

libvirt_uri() {
	printf 'qemu+unix:///system?socket=%s\n' "$tmp/$1/run/libvirt-sock"
}

# virsh_at HOST ARGS...
virsh_at() {
	virsh --quiet --connect "$(libvirt_uri "$1")" "${@:2}"
}
