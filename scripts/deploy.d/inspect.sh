# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh
# Usage: sh inspect.sh NETWORK FILE-BYTES FORCE DISK...
# Runs on a host of scripts/deploy, which may lack xbd, and changes nothing. Prints KEY=VALUE lines.
network=$1 bytes=$2 force=$3 address=''
shift 3

problem() { echo "problem=$*"; }

check_system() {
	[ "$(id -u)" = 0 ] || problem "the login is not root"
	command -v apt-get >/dev/null || problem "it is no Debian system"
	[ -d /run/systemd/system ] || problem "systemd is not running"
	dpkg --compare-versions "$(uname -r | sed 's/[^0-9.].*//')" ge 6.1 || problem "Linux $(uname -r) is older than 6.1"
	[ "$(cat /proc/sys/kernel/io_uring_disabled 2>/dev/null || echo 0)" = 0 ] ||
		problem "io_uring is restricted: set the sysctl kernel.io_uring_disabled to 0"
	[ "$name" != localhost ] || problem "it is named localhost: give it a unique name"
	[ -n "$network" ] || return 0
	address=$(ip -o address show to "$network" | sed -n '1s/.* inet6\{0,1\} \([^/ ]*\).*/\1/p')
	[ -n "$address" ] || problem "it has no address in $network"
	echo "address=$address"
}

# An interrupted join is repeated. It enables the agent before its nodes, and the manager after them.
check_membership() {
	if systemctl --quiet is-enabled xbd-agent 2>/dev/null; then
		roster=$(xbd cluster list --json 2>/dev/null </dev/null)
		cluster=$(echo "$roster" | sed -n 's/^  "uuid": "\([^"]*\)".*/\1/p')
		[ -n "$cluster" ] || problem "its cluster does not respond: run \"xbd cluster list\" there"
		echo "cluster=$cluster"
		echo "$roster" | sed -n 's/^      "name": "\([^"]*\)".*/member=\1/p'
		[ -z "$cluster" ] || [ -z "$address" ] || echo "$roster" | grep -qF "\"$address\"" ||
			problem "its cluster does not use $network: see \"xbd cluster readdress\", or omit --network"
		systemctl --quiet is-enabled xbd-manager 2>/dev/null || echo unfinished=1
	elif [ -d /etc/xbd/cluster ]; then
		echo unfinished=1
	elif [ -e /etc/xbd/key ]; then
		problem "its cluster was set up by hand: convert it with \"xbd cluster init\", or delete /etc/xbd/key"
	fi
}

check_new_file() {
	case $1 in
	/dev/*) problem "there is no $1; \"lsblk\" lists the disks" ;;
	*) if [ -z "$bytes" ]; then
		problem "$1 does not exist; --size creates a file"
	elif ! free=$(df --output=avail -B1 "$(dirname "$1")" 2>/dev/null) || [ "${free##*[!0-9]}" -lt "$bytes" ]; then
		problem "the directory of $1 is missing, or has too little space"
	fi ;;
	esac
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
	elif [ "$(head -c 4 "$1" | tr -d '\0')" = XBS1 ]; then
		echo "store=$1"
	elif is_in_use "$1"; then
		problem "$1 is mounted or in use"
	elif [ "$(measure "$1")" -lt $((128 << 20)) ] && { [ -b "$1" ] || [ -z "$bytes" ]; }; then
		problem "$1 is too small: a store needs at least 128MiB"
	else
		check_content "$1"
	fi
}

name=$(uname -n | cut -d . -f 1)
check_system
check_membership
for disk; do
	check_disk "$disk"
done
[ -z "$(for disk; do realpath -m "$disk"; done | sort | uniq -d)" ] || problem "a disk is named twice"
dpkg-query -W -f '${db:Status-Status} ${Package}\n' 'xbd*' 'libxbd*' 2>/dev/null | sed -n 's/^installed /package=/p'
dpkg-query -W -f '${db:Status-Status} ${Version}\n' xbd 2>/dev/null | sed -n 's/^installed /version=/p'
# shellcheck source=/dev/null
echo "system=$(. /etc/os-release && echo "${ID:-} ${VERSION_ID:-}")"
echo "architecture=$(dpkg --print-architecture)"
echo "name=$name"
echo "time=$(date +%s)"
