# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh disable=SC2154 # the variables precede this text
# Usage: sh SCRIPT [install|connect|watch|stop|remove [UUID]]. A timer runs "connect", which adds
# missing paths, and the shutdown runs "watch" and "stop".
set -eu
base=/etc/nvme/xbd/$cluster
unit=xbd-nvme-$cluster
units=/etc/systemd/system
state=/run/$unit
prefix=nqn.2014-08.org.nvmexpress:uuid:
# Linux 6.1 takes two keep-alive timeouts to give up a silent path.
keep_alive=$(uname -r | awk -F . '{ print ($1 * 100 + $2 < 612 ? 2 : 3) }')
options=,keep_alive_tmo=$keep_alive,reconnect_delay=2,ctrl_loss_tmo=-1,hdr_digest
# TLS checks the data itself, and unlike a digest it tolerates a buffer that changes in flight.
if [ -n "$keys" ]; then options=$options,tls; else options=$options,data_digest; fi

fail() {
	echo "xbd: $*" >&2
	exit 1
}

has_systemd() { [ -d /run/systemd/system ]; }

check_machine() {
	command -v nvme >/dev/null || fail "nvme is missing: install the package nvme-cli"
	[ "$(cat /etc/nvme/hostnqn 2>/dev/null)" = "$nqn" ] ||
		fail "this is not client $client: /etc/nvme/hostnqn must be $nqn"
	modprobe nvme-tcp || fail "this kernel has no module nvme-tcp"
	# A kernel that always has multipath, as that of RHEL 10, lacks the switch.
	[ -e /sys/module/nvme_core/parameters/iopolicy ] ||
		fail "this kernel has no NVMe multipath: use one with CONFIG_NVME_MULTIPATH"
	! grep -qs N /sys/module/nvme_core/parameters/multipath ||
		fail "NVMe multipath is off: boot with nvme_core.multipath=Y"
	[ -z "$secret" ] || grep -qw nvme_auth_negotiate /proc/kallsyms ||
		fail "this kernel has no NVMe authentication: upgrade it, or run" \
			"\"xbd client rekey $client --no-secret --address ADDRESS\""
	[ -z "$keys" ] || command -v tlshd >/dev/null || fail "tlshd is missing: install the package ktls-utils"
	[ -z "$keys" ] || nvme version | awk -F '[ .]' 'NR == 1 { exit $3 * 100 + $4 < 209 }' ||
		fail "this nvme-cli cannot import keys for TLS: install version 2.9 or newer"
}

# Prints the directories in sysfs of the controllers of the volume with UUID $1.
list_controllers() {
	grep -ls "^$prefix$1" /sys/class/nvme/nvme*/subsysnqn | sed 's|/subsysnqn$||'
}

address_of() { sed 's/^traddr=\([^,]*\).*/\1/' "$1/address"; }

# These take a subsystem: PREFIX UUID [:gGENERATION] [:mNUMBER-BOOT]. See proto/clients.md.
generation_of() { echo "$1" | sed 's/.*:g\([0-9]*\).*/\1/; t; s/.*/0/'; }
machine_of() { echo "$1" | sed -n 's/.*:m/:m/p'; }
number_of() { echo "$1" | sed 's/.*:m\([0-9]*\).*/\1/; t; s/.*/0/'; }

# The kernel may have removed it already.
delete_controller() { (echo 1 >"$1/delete_controller") 2>/dev/null || :; }

# add_controller SUBSYSTEM ADDRESS PORT [,OPTION...]: prints its name. nvme-cli would show the
# secret to all users, in its command line.
add_controller() {
	reply=$(printf %s "transport=tcp,nqn=$1,traddr=$2,trsvcid=$3,hostnqn=$nqn,hostid=$(cat /etc/nvme/hostid)\
${secret:+,dhchap_secret=$secret}${4-}" | timeout 10 sh -c 'exec 3<>/dev/nvme-fabrics; cat >&3 && cat <&3' 2>&1) || {
		status=$?
		reply=${reply##*: }
		[ "$reply" != "Input/output error" ] || reply='refused; see "xbd client list" on a server'
		echo "xbd: cannot connect to port $3 of $2: ${reply:-no reply}" >&2
		return $status
	}
	echo "$reply" | sed 's/^instance=\([0-9]*\).*/nvme\1/'
}

# get_log CONTROLLER FIRST COUNT: entries of 1 KiB. The first one is the header.
get_log() {
	timeout 10 nvme get-log "/dev/$1" --log-id=0x70 --lpo=$(($2 * 1024)) --log-len=$(($3 * 1024)) --raw-binary </dev/null
}

# Prints "SUBSYSTEM ADDRESS" for all entries, or for none. "nvme discover" sends a command to every
# disk, and on Linux 6.1 one that waits on a silent path delays the failover by 30 s.
list_entries() {
	count=$(($(get_log "$1" 0 1 | od -A n -j 8 -N 4 -t u4 --endian=little) + 0))
	for first in $(seq 1 16 $count); do get_log "$1" "$first" 16 || break; done |
		LC_ALL=C tr -c '!-~' ' ' | fold -w 1024 | cut -c 257-768 |
		awk -v count=$count 'NF == 2 { all = all $1 " " $2 "\n"; n++ } END { if (n == count) printf "%s", all }'
}

read_discovery_log() {
	name=$(add_controller nqn.2014-08.org.nvmexpress.discovery "$1" 8009) || return
	list_entries "$name" || :
	delete_controller "/sys/class/nvme/$name"
}

# list_portals direct|routed: prints "SOURCE-ADDRESS HOST-NUMBER ADDRESS".
list_portals() {
	{ printf %s "$portals"; cat "$base.known" 2>/dev/null; } | shuf | cat -n | while read -r host addresses; do
		for address in $addresses; do
			route=$(ip route get "$address" 2>/dev/null | head -n 1)
			case $route in *' via '* | local* | '') reach=routed ;; *) reach=direct ;; esac
			source=${route#* src }
			[ $reach != "$1" ] || echo "from-${source%% *} $host $address"
		done
	done
}

# A portal lists the paths in its own network, so one is asked in each. Each request fills the
# kernel's log, so only the installation asks all hosts: they may not know of each other yet.
ask_portals() {
	list_portals "$1" | while read -r source host address; do
		[ "$action" = install ] || host=any
		case "${asked-} " in *" $source/$host "*) continue ;; esac
		! read_discovery_log "$address" || asked="${asked-} $source/$host"
	done
}

# Prints "UUID SUBSYSTEM ADDRESS" for each path. Routers are used only for lack of a second path.
discover() {
	direct=$(ask_portals direct)
	{
		echo "$direct"
		[ "$(echo "$direct" | cut -d ' ' -f 2 | sort -u | wc -l)" -gt 1 ] || ask_portals routed
	} | awk -v at=$((${#prefix} + 1)) 'NF && !seen[$0]++ { print substr($1, at, 36), $0 }'
}

# A clone of this machine has its NQN and its secret. So each boot takes the next number, and the
# portals admit only the highest. Sets machine, which stays once it has got a path.
choose_machine() {
	own=$(cat "$state.machine" 2>/dev/null) || own=none
	if [ "$own" != none ] && [ "$action" != install ]; then
		machine=$own
		return
	fi
	for controller in $(for uuid in $uuids; do list_controllers "$uuid"; done); do
		own=$(machine_of "$(cat "$controller/subsysnqn")")
	done
	machine=$(machine_of "$(echo "$paths" | cut -d ' ' -f 2)" | sort -k 1.3n | tail -n 1)
	boot=$(cut -c 1-8 /proc/sys/kernel/random/boot_id)
	if [ "$own" = "$machine" ] || [ "$(number_of "$own")" -gt "$(number_of "$machine")" ]; then
		machine=$own
		echo "$machine" >"$state.machine"
	elif [ "${machine##*-}" != "$boot" ]; then
		machine=:m$(($(number_of "$machine") + 1))-$boot
	fi
}

import_keys() {
	[ -n "$keys" ] && [ "$(cat "$state.keys" 2>/dev/null)" != "for$machine" ] || return 0
	printf %s "$keys" | awk -v machine="$machine" '{ $3 = $3 machine; print }' |
		nvme tls-key --import --keyfile=/dev/stdin >/dev/null
	echo "for$machine" >"$state.keys"
}

# The writes that wait in the controllers of an earlier grant or machine must fail, and the kernel
# would not create the disk a second time. Fails if the portal's answer is the older one.
remove_predecessors() {
	for controller in $(list_controllers "$1"); do
		[ "$(generation_of "$(cat "$controller/subsysnqn")")" -le "$(generation_of "$2")" ] || return
	done
	for controller in $(list_controllers "$1"); do
		grep -qsxF "$2" "$controller/subsysnqn" || delete_controller "$controller"
	done
}

has_path() {
	for controller in $(list_controllers "$1"); do
		[ "$(address_of "$controller")" != "$2" ] || return 0
	done
	return 1
}

add_paths() {
	for address in $(echo "$paths" | awk -v uuid="$1" '$1 == uuid { print $3 }'); do
		case "${dead-} " in *" $address "*) continue ;; esac
		has_path "$1" "$address" && continue
		if add_controller "$2" "$address" 4420 "$options" >/dev/null; then
			echo "$machine" >"$state.machine"
		elif [ $? = 124 ]; then
			dead="${dead-} $address"
		fi
	done
}

# A host that is no standby any more is tried forever. The last path of a disk always stays.
prune_paths() {
	controllers=$(list_controllers "$1")
	for controller in $controllers; do
		! ls -d "$controller"/nvme*n1 >/dev/null 2>&1 || cat "$controller/state"
	done | grep -x live >/dev/null || return 0
	for controller in $controllers; do
		grep -qx live "$controller/state" || echo "$paths" | grep -qx "$1 .* $(address_of "$controller")" ||
			delete_controller "$controller"
	done
}

# The kernel uses only the paths that had the disk's size at their last scan.
rescan_paths() {
	sizes=$(for controller in $(list_controllers "$1"); do cat "$controller"/nvme*n1/size 2>/dev/null || :; done | sort -u | xargs)
	before=$(cat "$state.$1" 2>/dev/null) || before=$sizes
	echo "$sizes" >"$state.$1"
	[ -z "$sizes" ] || [ "$sizes" != "${before%% *}" ] || [ "$sizes" != "$before" ] || return 0
	for controller in $(list_controllers "$1"); do
		grep -qsx inaccessible "$controller"/nvme*n1/ana_state ||
			(echo 1 >"$controller/rescan_controller") 2>/dev/null || :
	done
}

# The boot may have given up the mounts of a disk that was late.
mount_late_disks() {
	late=$(cat "$state.late" 2>/dev/null) || return 0
	for uuid in $late; do
		[ -e "/dev/disk/by-id/nvme-uuid.$uuid" ] || continue
		sed -i "/$uuid/d" "$state.late"
		systemctl --no-block start remote-fs.target || :
	done
}

connect() {
	mount_late_disks
	modprobe nvme-tcp
	# The kernel lets all users read a controller's dhchap_secret, from before it is connected.
	[ -z "$secret" ] || chmod go= /sys/class/nvme-fabrics/ctl/ || :
	paths=$(discover)
	[ -n "$paths" ] || return 0
	uuids=$(echo "$paths" | cut -d ' ' -f 1 | sort -u)
	[ -e "$state.machine" ] && is_first='' || is_first=yes
	choose_machine
	import_keys
	for uuid in $uuids; do
		subsystem=$(echo "$paths" | awk -v uuid="$uuid" '$1 == uuid { print $2 }' | sed 's/:m.*//' | sort -V | tail -n 1)$machine
		remove_predecessors "$uuid" "$subsystem" || continue
		add_paths "$uuid" "$subsystem"
		prune_paths "$uuid"
		rescan_paths "$uuid"
	done
	known=$(echo "$paths" | cut -d ' ' -f 3 | sort -u)
	[ "$known" = "$(cat "$base.known" 2>/dev/null)" ] || echo "$known" >"$base.known"
	[ "$action$is_first" != connectyes ] || ! has_systemd || echo "$uuids" >"$state.late"
}

# Prints the directories in sysfs with this pattern whose device, or they themselves, are xbd's.
list_xbd() { grep -ls '^xbd ' "$@" | sed 's|\(/device\)\?/model$||'; }

# No order can name all users of a disk. A mount that hangs is no reason to wait.
await_other_units() {
	idle=0
	while [ $idle -lt 3 ]; do
		idle=$((idle + 1))
		systemctl list-jobs --no-legend --full --plain | awk '$3 == "stop" && $4 == "running" &&
			$2 !~ /^xbd-(nvme-.*-stop|shutdown)\.service$|\.(device|mount|swap)$/ { exit 1 }' || idle=0
		sleep 0.2
	done
}

# Prints the processes that still use the file system at $1.
list_users() {
	timeout 10 find -L /proc/[0-9]*/cwd /proc/[0-9]*/exe /proc/[0-9]*/fd/* -maxdepth 0 -printf '%D %p\n' 2>/dev/null |
		sed -n "s|^$(stat -c %d "$1") /proc/\([0-9]*\)/.*|\1|p" | sort -u
}

# Prints the processes that have the device $1 mounted.
list_mounters() { grep -ls " - [^ ]* $1 " /proc/[0-9]*/mountinfo | cut -d / -f 3; }

# end_processes COMMAND...: those that it prints, until there are none.
end_processes() {
	for signal in TERM $(seq 30 | sed 's/.*/0/') KILL 0; do
		users=$("$@")
		[ -n "$users" ] || return 0
		echo "$users" | xargs kill -s "$signal" 2>/dev/null || :
		sleep 1
	done
}

release_loop_devices() {
	losetup -nO NAME,BACK-MAJ:MIN | awk -v id="$(mountpoint -d "$1")" '$2 == id { print $1 }' |
		while read -r loop; do
			release_disk "$loop"
			losetup -d "$loop" 2>/dev/null || :
		done
}

unmount() {
	if target=$(findmnt -nf -o TARGET -S "$1") && ! umount -AR "$1" 2>/dev/null; then
		end_processes list_users "$target"
		release_loop_devices "$target"
		umount -AR "$1" || mount -o remount,ro "$target" || sync -f "$target"
	fi
	# A container that no unit stops has a mount of its own.
	findmnt -S "$1" >/dev/null || end_processes list_mounters "$1"
}

# From the top of its stack.
release_disk() {
	lsblk -nrpo NAME,TYPE "$1" | tac | while read -r device type; do
		swapoff "$device" 2>/dev/null || :
		unmount "$device" || :
		sync "$device" || :
		case $type in
		lvm | crypt | dm) dmsetup remove "$device" || : ;;
		raid*) mdadm --stop "$device" || : ;;
		esac
	done
}

count_requests() { cat /sys/block/nvme*c*n1/stat 2>/dev/null | awk '{ n += $1 + $5 } END { print n }'; }

list_disks() { list_xbd /sys/block/nvme*/device/model | grep -v 'c[0-9]*n1$' || :; }

# The services and mounts of a disk that hangs would each take their own timeouts before "stop" runs.
watch() {
	for disk in $(list_disks); do
		subsystem=$(cat "$disk/device/subsysnqn")
		while [ -e "$disk" ]; do
			{
				sleep 60
				echo "xbd: ${disk##*/} has not responded for a minute; its unwritten data is lost" >&2
				disconnect "${subsystem#"$prefix"}"
			} &
			dd if="/dev/${disk##*/}" of=/dev/null bs=4096 count=1 iflag=direct 2>/dev/null || :
			[ -e "$disk" ] || break
			kill $!
			sleep 5
		done &
	done
	wait
}

# A disk that is still connected when the network stops would block the shutdown forever. This takes
# the disks of all xbd clusters, because their portals may be unreachable.
stop() {
	[ "$(systemctl is-system-running)" = stopping ] || return 0
	await_other_units
	rm -f "$state.released"
	{
		for disk in $(list_disks); do
			release_disk "/dev/${disk##*/}" &
		done
		wait
		touch "$state.released"
	} &
	stalled=0
	until [ -e "$state.released" ] || [ $stalled = 300 ]; do
		requests=$(count_requests)
		sleep 0.2
		[ "$requests" = "$(count_requests)" ] && stalled=$((stalled + 1)) || stalled=0
	done
	[ $stalled != 300 ] || echo "xbd: a disk has not responded for a minute; its unwritten data is lost" >&2
	for controller in $(list_xbd /sys/class/nvme/nvme*/model); do
		delete_controller "$controller"
	done
}

write_units() {
	cat >"$units/$unit.service" <<-END
		[Unit]
		Description=Connect the volumes of xbd cluster $cluster
		Wants=network-online.target
		After=network-online.target tlshd.service

		[Service]
		Type=oneshot
		ExecStart=/bin/sh $base.sh connect
		LogLevelMax=notice
		SyslogLevel=warning
	END
	cat >"$units/$unit.timer" <<-END
		[Unit]
		Description=Add missing paths to the volumes of xbd cluster $cluster

		[Timer]
		OnActiveSec=1
		OnUnitInactiveSec=40
		AccuracySec=1

		[Install]
		WantedBy=timers.target
	END
	cat >"$units/$unit-stop.service" <<-END
		[Unit]
		Description=Disconnect the volumes of xbd cluster $cluster at shutdown
		Wants=remote-fs-pre.target
		After=network.target network-online.target tlshd.service
		Before=remote-fs-pre.target remote-fs.target

		[Service]
		Type=oneshot
		RemainAfterExit=yes
		ExecStop=/bin/sh $base.sh stop
		TimeoutStopSec=30min

		[Install]
		WantedBy=multi-user.target
	END
	cat >"$units/$unit-watch.service" <<-END
		[Unit]
		Description=Give up unreachable volumes of xbd cluster $cluster at shutdown
		DefaultDependencies=no

		[Service]
		ExecStart=/bin/sh $base.sh watch

		[Install]
		WantedBy=shutdown.target
	END
	chmod 644 "$units/$unit"[.-]*
	systemctl --quiet enable "$unit.timer" "$unit-stop.service" "$unit-watch.service"
	systemctl --no-block start "$unit.timer" "$unit-stop.service"
}

# Controllers keep the secret with which they were made.
renew_secrets() {
	for controller in $(list_controllers "$1"); do
		[ -z "$secret" ] || [ ! -e "$controller/dhchap_secret" ] ||
			[ "$(cat "$controller/dhchap_secret")" = "$secret" ] ||
			printf %s "$secret" >"$controller/dhchap_secret" || :
	done
}

await_disk() {
	disk=/dev/disk/by-id/nvme-uuid.$2
	for second in $(seq 30); do
		[ $((second % 10)) != 5 ] || [ -e "$disk" ] || (connect)
		[ -e "$disk" ] && timeout 20 dd if="$disk" of=/dev/null bs=4096 count=1 iflag=direct 2>/dev/null && break
		sleep 1
	done
	[ -e "$disk" ] || fail "volume $1 has not appeared: see \"dmesg\" here, and \"xbd status\" on a server"
	echo "volume $1 is $disk; for /etc/fstab:"
	echo "$disk /srv/$1 auto _netdev,nofail,x-systemd.before=remote-fs.target,x-systemd.device-timeout=120 0 0"
}

install() {
	check_machine
	[ -s /etc/nvme/hostid ] || cat /proc/sys/kernel/random/uuid >/etc/nvme/hostid
	[ "$0" = "$base.sh" ] || cp "$0" "$base.sh"
	rm -f "$state.keys" "$base.known"
	[ -z "$keys" ] || ! has_systemd || systemctl --quiet enable --now tlshd
	printf %s "$volumes" | while read -r _ uuid; do renew_secrets "$uuid"; done
	connect
	if has_systemd; then
		write_units
	else
		echo "xbd: without systemd, run \"sh $base.sh connect\" at boot and every minute" >&2
	fi
	printf %s "$volumes" | while read -r name uuid; do await_disk "$name" "$uuid" </dev/null; done
}

disconnect() {
	for controller in $(list_controllers "$1"); do
		delete_controller "$controller"
	done
}

remove() {
	if [ $# -gt 0 ]; then
		[ ${#1} = 36 ] || fail "\"$1\" is not the UUID of a disk"
		disconnect "$1"
		return
	fi
	! has_systemd || systemctl --quiet disable --now "$unit.timer" "$unit-stop.service" "$unit-watch.service" || :
	for uuid in $(printf %s "$volumes" | cut -d ' ' -f 2) $(discover 2>/dev/null | cut -d ' ' -f 1); do
		disconnect "$uuid"
	done
	find /run -maxdepth 1 -name "$unit.*" ! -name '*.lock' -delete
	rm -f "$base".* "$units/$unit"[.-]*
}

[ "$0" != "$base.new" ] || trap 'rm -f "$base.new"' EXIT
action=${1-}
case $action in
install | connect | remove)
	exec 9>"$state.lock"
	flock 9
	;;
watch | stop) ;;
*) fail "usage: sh SCRIPT [install|connect|remove [UUID]]" ;;
esac
shift
"$action" "$@"
