# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh disable=SC2154 # the variables precede this text
# Usage: sh SCRIPT [install|connect|remove]. A timer runs "connect", which adds missing paths.
set -eu
base=/etc/nvme/xbd/$cluster
unit=xbd-nvme-$cluster
units=/etc/systemd/system
prefix=nqn.2014-08.org.nvmexpress:uuid:
# Linux 6.1 takes two keep-alive timeouts to give up a silent path.
keep_alive=$(uname -r | awk -F . '{ print ($1 * 100 + $2 < 612 ? 2 : 3) }')
options=,keep_alive_tmo=$keep_alive,reconnect_delay=2,ctrl_loss_tmo=-1,hdr_digest,data_digest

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
	grep -qs Y /sys/module/nvme_core/parameters/multipath ||
		fail "NVMe multipath is off: boot with nvme_core.multipath=Y"
	[ -z "$secret" ] || grep -qw nvme_auth_negotiate /proc/kallsyms ||
		fail "this kernel has no NVMe authentication: upgrade it, or run" \
			"\"xbd client rekey $client --no-secret --address ADDRESS\""
	[ -z "$keys" ] || command -v tlshd >/dev/null || fail "tlshd is missing: install the package ktls-utils"
}

# Prints the directories in sysfs of the controllers of subsystem $1.
list_controllers() {
	grep -lsx "$1" /sys/class/nvme/nvme*/subsysnqn | sed 's|/subsysnqn$||'
}

address_of() { sed 's/^traddr=\([^,]*\).*/\1/' "$1/address"; }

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

read_discovery_log() {
	name=$(add_controller nqn.2014-08.org.nvmexpress.discovery "$1" 8009) || return
	timeout 10 nvme discover --device="$name" --transport=tcp --traddr="$1" --trsvcid=8009 </dev/null || :
	delete_controller "/sys/class/nvme/$name"
}

# Prints "SUBSYSTEM ADDRESS" for each path. Each request fills the kernel's log, so only the
# installation asks all hosts: they may not know of each other yet.
discover() {
	{ printf %s "$portals"; cat "$base.known" 2>/dev/null; } | shuf | while read -r addresses; do
		for address in $addresses; do
			read_discovery_log "$address" || continue
			[ "$action" = install ] || exit 0
			break
		done
	done | awk '$1 == "subnqn:" { nqn = $2 } $1 == "traddr:" && !seen[nqn, $2]++ { print nqn, $2 }'
}

has_path() {
	for controller in $(list_controllers "$1"); do
		[ "$(address_of "$controller")" != "$2" ] || return 0
	done
	return 1
}

# A host that is no standby any more is tried forever. The last path of a disk always stays.
prune_paths() {
	controllers=$(list_controllers "$1")
	for controller in $controllers; do
		cat "$controller/state"
	done | grep -qx live || return 0
	for controller in $controllers; do
		grep -qx live "$controller/state" || echo "$paths" | grep -qxF "$1 $(address_of "$controller")" ||
			delete_controller "$controller"
	done
}

connect() {
	modprobe nvme-tcp
	if [ -n "$keys" ] && [ ! -e "/run/$unit.keys" ]; then
		printf %s "$keys" | nvme tls-key --import --keyfile=/dev/stdin >/dev/null
		touch "/run/$unit.keys"
	fi
	paths=$(discover)
	[ -n "$paths" ] || return 0
	echo "$paths" | while read -r subsystem address; do
		case " ${dead-} " in *" $address "*) continue ;; esac
		has_path "$subsystem" "$address" ||
			add_controller "$subsystem" "$address" 4420 "$options${keys:+,tls}" >/dev/null ||
			[ $? != 124 ] || dead="${dead-} $address"
	done
	for subsystem in $(echo "$paths" | cut -d ' ' -f 1 | sort -u); do
		prune_paths "$subsystem"
	done
	known=$(echo "$paths" | cut -d ' ' -f 2 | sort -u)
	[ "$known" = "$(cat "$base.known" 2>/dev/null)" ] || echo "$known" >"$base.known"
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
	chmod 644 "$units/$unit.service" "$units/$unit.timer"
	systemctl daemon-reload
	systemctl --quiet enable --now "$unit.timer"
}

# Controllers keep the secret with which they were made.
renew_secrets() {
	for controller in $(list_controllers "$prefix$1"); do
		[ -z "$secret" ] || [ ! -e "$controller/dhchap_secret" ] ||
			[ "$(cat "$controller/dhchap_secret")" = "$secret" ] ||
			printf %s "$secret" >"$controller/dhchap_secret" || :
	done
}

await_disk() {
	disk=/dev/disk/by-id/nvme-uuid.$2
	for _ in $(seq 30); do
		[ -e "$disk" ] && timeout 20 dd if="$disk" of=/dev/null bs=4096 count=1 iflag=direct 2>/dev/null && break
		sleep 1
	done
	[ -e "$disk" ] || fail "volume $1 has not appeared: see \"dmesg\" here, and \"xbd status\" on a server"
	echo "volume $1 is $disk; for /etc/fstab:"
	echo "$disk /srv/$1 auto _netdev,nofail,x-systemd.device-timeout=infinity 0 0"
}

install() {
	check_machine
	[ -s /etc/nvme/hostid ] || cat /proc/sys/kernel/random/uuid >/etc/nvme/hostid
	[ "$0" = "$base.sh" ] || cp "$0" "$base.sh"
	rm -f "/run/$unit.keys" "$base.known"
	[ -z "$keys" ] || ! has_systemd || systemctl --quiet enable --now tlshd
	printf %s "$volumes" | while read -r _ uuid; do renew_secrets "$uuid"; done
	connect
	if has_systemd; then
		write_units
	else
		echo "xbd: without systemd, run \"sh $base.sh connect\" at boot and every minute" >&2
	fi
	printf %s "$volumes" | while read -r name uuid; do await_disk "$name" "$uuid"; done
}

remove() {
	! has_systemd || systemctl --quiet disable --now "$unit.timer" || :
	for subsystem in $({ printf %s "$volumes" | sed "s/.* /$prefix/"; discover 2>/dev/null; } | cut -d ' ' -f 1); do
		nvme disconnect --nqn="$subsystem" >/dev/null || :
	done
	rm -f "$base".* "$units/$unit".* "/run/$unit.keys"
}

[ "$0" != "$base.new" ] || trap 'rm -f "$base.new"' EXIT
exec 9>"/run/$unit.lock"
flock 9
action=${1-}
case $action in
install | connect | remove) "$action" ;;
*) fail "usage: sh SCRIPT [install|connect|remove]" ;;
esac
