# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The disks of a lab's nodes. A store is a file, or with --write-cache a link to a loop device. With --faulty-disks
# that device is on a FUSE file, disk/NODE.fuse, which faulty_disk.py serves with the delays in disk/NODE.delay.

faulty_disks='' write_cache=''

# A node's disk holds the volumes, its tables and journal, and some air.
store_bytes() {
	local bytes=$((size + (${volumes:-1} - 1) * (16 << 20)))
	printf '%s' $(((bytes + bytes * 3 / 10 + (256 << 20)) / 4096 * 4096))
}

takes_direct_io() {
	local probe ok=1
	probe=$(mktemp "$1/xbdlab-probe.XXXXXX") || return 1
	dd if=/dev/zero of="$probe" bs=4096 count=1 oflag=direct status=none 2>/dev/null || ok=0
	rm -f "$probe"
	[ $ok = 1 ]
}

# Memory is the best disk for a lab if it can be had: three nodes on one disk share its speed. A
# store takes all its space at once.
choose_backing() {
	local need_kb free_kb ram_kb
	need_kb=$(($(store_bytes) * nodes * stores / 1024))
	free_kb=$(df --output=avail -k /dev/shm 2>/dev/null | tail -n 1)
	ram_kb=$(awk '/^MemAvailable/ { print $2 }' /proc/meminfo)
	if [ "${free_kb:-0}" -gt "$need_kb" ] && [ "$ram_kb" -gt $((need_kb * 3 / 2)) ] &&
		takes_direct_io /dev/shm; then
		printf /dev/shm
	else
		printf /var/tmp
	fi
}

check_write_cache() {
	[ -n "$write_cache" ] || return 0
	[[ $write_cache =~ ^(on|off)$ ]] || usage_error "--write-cache must be on or off"
	[ -c /dev/loop-control ] || die "--write-cache needs loop devices (CONFIG_BLK_DEV_LOOP)"
}

check_faulty_disks() {
	[ -n "$faulty_disks" ] || return 0
	[[ $faulty_disks =~ ^[1-$nodes](,[1-$nodes])*$ ]] || usage_error "--faulty-disks must list nodes of 1..$nodes, such as 1,3"
	[[ -c /dev/fuse && -c /dev/loop-control ]] ||
		die "--faulty-disks needs FUSE and loop devices (CONFIG_FUSE_FS, CONFIG_BLK_DEV_LOOP)"
	hash python3 losetup 2>/dev/null || die "--faulty-disks needs python3 and losetup: run scripts/deps"
}

disk_is_faulty() {
	[[ ,$faulty_disks, = *,${1%-*},* ]]
}

# The name of the process that serves a faulty disk. It runs in the switch's namespace.
disk_server() {
	printf 'switch-disk%s' "${1/-/.}"
}

# loop_attach FILE LINK
loop_attach() {
	local device mode=back
	device=$(losetup --find --show --direct-io=on "$1") || die "cannot set up a loop device with direct I/O"
	ln -s "$device" "$2"
	[ "$write_cache" != off ] || mode=through
	[ -z "$write_cache" ] || printf 'write %s\n' $mode >"/sys/block/${device#/dev/}/queue/write_cache"
}

# Detach the loop devices of a file. A device would keep a disabled cache for its next user.
loop_detach() {
	local device
	while read -r device; do
		device=${device%/loop/backing_file}
		printf 'write back\n' >"$device/queue/write_cache" || true
		losetup --detach "/dev/${device##*/}" || true
	done < <(grep -lsxF "$(realpath -m "${1%/*}")/${1##*/}" /sys/block/loop*/loop/backing_file)
}

# Give a daemon an empty store.
disk_create() {
	local base=$disks/node$1 fuse=$state/disk/$1.fuse options=()
	if [ "${XBD_LAB_SPARSE:-}" = 1 ]; then
		(umask 077 && truncate -s "$(store_bytes)" "$base.store")
	else
		(umask 077 && fallocate -l "$(store_bytes)" "$base.store") || die "cannot create $base.store"
	fi
	# An older node cannot open the format of this build.
	xbd=${node_build:-$build}/user/cmd/xbd setup store format "$base.store"
	[ -n "$write_cache" ] || disk_is_faulty "$1" || return 0
	mv "$base.store" "$base.image"
	disk_is_faulty "$1" || {
		loop_attach "$base.image" "$base.store"
		return
	}
	[ "$write_cache" != on ] || options=(--flushes)
	mkdir -p "$state/disk"
	: >"$fuse"
	proc_start "$(disk_server "$1")" python3 "$tree/scripts/lab.d/faulty_disk.py" "$base.image" "$fuse" \
		"$state/disk/$1.delay" "${options[@]}"
	loop_attach "$fuse" "$base.store"
}

# Without its server, a faulty disk fails all requests, also those that hang.
disk_detach() {
	local fuse=$state/disk/$1.fuse
	proc_stop "$(disk_server "$1")"
	loop_detach "$fuse"
	umount --lazy "$fuse" 2>/dev/null || true
	rm -f "$fuse" "$state/disk/$1.delay"{,.fail}
}

# After the daemons have stopped.
disks_remove() {
	local fuse image
	for fuse in "$state"/disk/[1-9]*; do
		[[ $fuse != *.fuse ]] || disk_detach "$(basename "$fuse" .fuse)"
	done
	for disks in "$disks" "/dev/shm/xbdlab-$lab" "/var/tmp/xbdlab-$lab"; do
		[ -d "$disks" ] || continue
		for image in "$disks"/node[1-9]*.image; do
			[ ! -e "$image" ] || loop_detach "$image"
		done
		rm -f "$disks"/node[1-9].{store,image} "$disks"/node[1-9]-[1-4].{store,image} "$disks"/witness.store
		rm -rf "$disks"/etcd[1-3]
		rmdir "$disks" || say "$disks contains files that do not belong to the lab: not removed"
	done
}

# Set $delays from pairs of a kind of request and milliseconds.
parse_delays() {
	local -A ms=([reads]=0 [writes]=0 [flushes]=0)
	while [ $# -gt 0 ]; do
		[[ "$1 ${2:-}" =~ ^(reads|writes|flushes)\ ([0-9]{1,5}(\.[0-9]{1,3})?)(ms)?$ ]] ||
			usage_error "slow needs MS (0..99999), or any of: reads MS, writes MS, flushes MS"
		ms[$1]=${BASH_REMATCH[2]}
		shift 2
	done
	[[ ${ms[flushes]} = 0 || $write_cache = on ]] || die "a delay for flushes needs \`up --write-cache on\`"
	delays="${ms[reads]} ${ms[writes]} 0 ${ms[flushes]}"
}

# Takes no lock, so that it can end a fault for which `start` waits.
cmd_disk() {
	local d delays fails=
	check_host "${1:-}"
	case ${*:2} in
	ok) delays='0 0' ;;
	hang) delays='inf inf' ;;
	'iops '[1-9]*)
		[[ ${*:3} =~ ^[0-9]{1,6}$ ]] || usage_error "iops must be 1..999999"
		delays="0 0 $3"
		;;
	'fail '*)
		[[ ${*:3} =~ ^(all|reads|writes|once|bytes\ [0-9]+\ [0-9]+)$ ]] ||
			usage_error "fail needs one of: all, reads, writes, once, bytes FROM TO"
		delays='0 0' fails=${*:3}
		;;
	'slow '[a-z]*) parse_delays "${@:3}" ;;
	'hang reads') delays='inf 0' ;;
	'hang writes') delays='0 inf' ;;
	*)
		[[ ${*:2} =~ ^slow\ ([0-9]{1,5}(\.[0-9]{1,3})?)(ms)?$ ]] ||
			usage_error "disk needs a node and one of: slow MS (0..99999), iops N, hang [reads|writes], fail WHAT, ok"
		delays="${BASH_REMATCH[1]} ${BASH_REMATCH[1]}"
		;;
	esac
	disk_is_faulty "$1" || die "$1 has no disk that supports faults: list its node in \`up --faulty-disks\`"
	for d in $(daemons_of "$1"); do
		proc_lives "$(disk_server "$d")" || die "the disk server of $d has ended: see $state/log/$(disk_server "$d")"
		printf '%s\n' "$delays" >"$state/disk/new$$"
		mv "$state/disk/new$$" "$state/disk/$d.delay"
		if [ -n "$fails" ]; then
			printf '%s\n' "$fails" >"$state/disk/new$$"
			mv "$state/disk/new$$" "$state/disk/$d.delay.fail"
		else
			rm -f "$state/disk/$d.delay.fail"
		fi
	done
}

# For the status: prints nothing if the disk has no fault.
disk_describe() {
	local reads=0 writes=0 iops='' flushes=''
	[ ! -f "$state/disk/$1.delay" ] || read -r reads writes iops flushes <"$state/disk/$1.delay"
	[ ! -f "$state/disk/$1.delay.fail" ] || printf ', disk fails'
	case $reads,$writes${flushes:+,$flushes} in
	0,0,0) ;;
	*,*,*) printf ', disk slow (reads %s ms, writes %s ms, flushes %s ms)' "$reads" "$writes" "$flushes" ;;
	0,0) printf '%s' "${iops:+, disk limited to $iops requests a second}" ;;
	inf,inf) printf ', disk hangs' ;;
	inf,0) printf ', disk reads hang' ;;
	0,inf) printf ', disk writes hang' ;;
	*) printf ', disk slow (%s ms)' "$reads" ;;
	esac
}
