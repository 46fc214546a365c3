# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh
# Usage: sh inspect.sh LOCK FILE-BYTES FORCE DISK...
# Runs on a host of scripts/deploy, which may lack xbd, and changes nothing. Prints KEY=VALUE lines.
lock=$1 bytes=$2 force=$3 cluster='' new_files=''
shift 3

problem() { echo "problem=$*"; }

# The facts must not change after they are read.
await_earlier_work() {
	if [ -e "$lock" ] && ! flock --nonblock "$lock" true; then
		echo "$name is still busy with a step of an earlier run: waiting" >&2
		flock "$lock" true
	fi
	timeout 60 systemctl is-system-running --wait >/dev/null 2>&1
}

check_system() {
	[ "$(id -u)" = 0 ] || problem "the login is not root"
	command -v apt-get >/dev/null || problem "it is no Debian system"
	[ -d /run/systemd/system ] || problem "systemd is not running"
	dpkg --compare-versions "$(uname -r | sed 's/[^0-9.].*//')" ge 6.1 || problem "Linux $(uname -r) is older than 6.1"
	[ "$(cat /proc/sys/kernel/io_uring_disabled 2>/dev/null || echo 0)" = 0 ] ||
		problem "io_uring is restricted: set the sysctl kernel.io_uring_disabled to 0"
	[ "$name" != localhost ] || problem "it is named localhost: give it a unique name"
	echo "$name" | grep -qx '[A-Za-z0-9][A-Za-z0-9_-]\{0,62\}' ||
		problem "its host name \"$name\" is not valid: use up to 63 letters, digits, dashes and underscores"
}

list_addresses() {
	ip -o address show scope global -tentative -temporary | while read -r _ device _ address _; do
		mtu=$(ip -o link show dev "$device" up | sed -n 's/.* mtu \([0-9]*\) .*/\1/p')
		case $address in
		*/*) ;;
		*:*) address=$address/128 ;; # it has a peer
		*) address=$address/32 ;;
		esac
		[ -z "$mtu" ] || echo "address=$address $device $mtu"
	done
	echo "$SSH_CONNECTION" | awk '{ sub(/^::ffff:/, "", $3); print "reached=" $3 }'
}

# tabulate KEY...: of JSON on standard input, a line for each entry of its list.
tabulate() {
	awk -F '"' -v keys="$*" '/^      "/ { value[$2] = $4 }
		/^    }/ { n = split(keys, key, " "); for (i = 1; i <= n; i++) printf "%s%s", value[key[i]], i < n ? " " : "\n" }'
}

# A join enables the agent before its nodes, and starts the manager last.
has_joined() {
	case $(systemctl is-enabled xbd-manager 2>/dev/null) in
	masked*) ;;
	enabled) [ "$(systemctl show --value --property=InactiveExitTimestampMonotonic xbd-manager)" != 0 ] ;;
	*) false ;;
	esac
}

check_membership() {
	if systemctl --quiet is-enabled xbd-agent 2>/dev/null; then
		roster=$(xbd cluster list --json 2>/dev/null </dev/null)
		cluster=$(echo "$roster" | sed -n 's/^  "uuid": "\([^"]*\)".*/\1/p')
		[ -n "$cluster" ] || problem "its cluster does not respond: run \"xbd cluster list\" there"
		echo "cluster=$cluster"
		echo "$roster" | tabulate name address role | while read -r member address role; do
			echo "member=$member"
			[ -z "$(ip -o address show to "$address")" ] || printf 'listen=%s\nrole=%s\n' "$address" "$role"
		done
		has_joined || echo unfinished=1
	elif [ -d /etc/xbd/cluster ]; then
		echo unfinished=1
		[ ! -e /etc/xbd/cluster/roster.json ] || command -v xbd >/dev/null || echo purged=1
		[ ! -e /etc/xbd/cluster/purged ] || echo purged=1
	elif [ -e /etc/xbd/key ]; then
		problem "its cluster was set up by hand: convert it with \"xbd cluster init\", or delete /etc/xbd/key"
	fi
}

# check_space FILE: with the other new files of its file system.
check_space() {
	if ! space=$(df --output=avail,target -B1 "$(dirname "$1")" 2>/dev/null); then
		problem "the directory of $1 does not exist"
		return
	fi
	[ -w "$(dirname "$1")" ] || problem "the directory of $1 is read-only"
	read -r free mount <<-END
		$(echo "$space" | tail -n 1)
	END
	new_files=$(printf '%s\n' "$new_files" "$mount")
	[ $((free / bytes)) -ge "$(echo "$new_files" | grep -cxF "$mount")" ] || problem "$mount has too little space for $1"
}

check_new_file() {
	case $1 in
	/dev/*) problem "there is no $1; \"lsblk\" lists the disks" ;;
	*) if [ -z "$bytes" ]; then problem "$1 does not exist; --size creates a file"; else check_space "$1"; fi ;;
	esac
}

# A store is set up when its node is registered. Bytes 8 to 15 of the superblock are the start of its UUID.
check_store() {
	echo "store=$1"
	[ -n "$cluster" ] || return 0
	if [ -z "${nodes+set}" ]; then
		nodes=$(xbd node list --json 2>/dev/null </dev/null) ||
			problem "it cannot read the cluster's metadata: see \"xbd status\" there"
		nodes=$(echo "$nodes" | tabulate store name | sed 's/-//; s/-//')
	fi
	node=$(echo "$nodes" | sed -n "s/^$(od -An -tx1 -j8 -N8 "$1" | tr -d ' ')[^ ]* //p")
	[ ! -e "/etc/xbd/node/$node.conf" ] || echo "node=$1"
}

# It or one of its partitions is mounted, or is part of another device.
is_in_use() {
	[ -b "$1" ] && { lsblk -nro MOUNTPOINT "$1" && lsblk -nro TYPE "$1" | sed '1d; /^part$/d'; } 2>/dev/null | grep -q .
}

measure() {
	if [ -b "$1" ]; then blockdev --getsize64 "$1"; else stat -L -c %s "$1"; fi
}

check_content() {
	found=$(wipefs --no-act --noheadings --output TYPE "$1" 2>/dev/null | head -n 1)
	[ -n "$found" ] || [ -z "$(head -c 1M "$1" | tr -d '\0' | head -c 1 | od -An)" ] || found=data
	if [ -n "$found" ] && [ -z "$force" ]; then
		problem "$1 contains $found; --force overwrites it"
	elif [ -n "$found" ]; then
		echo "overwrites=$1 ($found)"
	fi
}

check_disk() {
	if [ ! -e "$1" ]; then
		check_new_file "$1"
	elif [ ! -b "$1" ] && [ ! -f "$1" ]; then
		problem "$1 is neither a block device nor a file"
	elif [ ! -w "$1" ] || [ "$(blockdev --getro "$1" 2>/dev/null)" = 1 ]; then
		problem "$1 is read-only"
	elif [ "$(head -c 4 "$1" | tr -d '\0')" = XBS1 ]; then
		check_store "$1"
	elif is_in_use "$1"; then
		problem "$1 is mounted or in use"
	elif [ "$(measure "$1")" -lt $((128 << 20)) ] && { [ -b "$1" ] || [ -z "$bytes" ]; }; then
		problem "$1 is too small: a store needs at least 128MiB"
	else
		check_content "$1"
		[ -z "$found" ] || [ "$(measure "$1")" -ge $((128 << 20)) ] ||
			problem "$1 is too small: a store needs at least 128MiB"
	fi
}

name=$(uname -n | cut -d . -f 1)
await_earlier_work
check_system
list_addresses
check_membership
for disk; do
	check_disk "$disk"
done
[ -z "$(for disk; do realpath -m "$disk"; done | sort | uniq -d)" ] || problem "a disk is named twice"
dpkg-query -W -f '${db:Status-Abbrev}${Package}\n' 'xbd*' 'libxbd*' 2>/dev/null | sed -n 's/^.[^nc]./package=/p'
dpkg-query -W -f '${db:Status-Abbrev}${Version}\n' xbd 2>/dev/null | sed -n 's/^.[^nc]./version=/p'
[ -z "$(ls /var/lib/dpkg/updates)$(dpkg-query -W -f '${db:Status-Abbrev}\n' | grep -v '^.[inc] $')" ] || echo interrupted=1
# shellcheck source=/dev/null
echo "system=$(. /etc/os-release && echo "${ID:-} ${VERSION_ID:-}")"
echo "architecture=$(dpkg --print-architecture)"
echo "name=$name"
echo "time=$(date +%s)"
