# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash disable=SC2154,SC2016 # scripts/deploy sets the options; the hosts expand the quoted variables
# How scripts/deploy runs commands on its hosts.

LOCK=/run/xbd-deploy.lock # held by each step that changes a host, as it may outlive this script
BOOT_S=30
MARK=xbd-deploy-output # what a login prints comes before it
# These override settings that are meant for interactive logins.
SSH_OPTIONS=(-T -x -o RemoteCommand=none -o SessionType=default -o StdinNull=no -o ForkAfterAuthentication=no
	-o ClearAllForwardings=yes -o PermitLocalCommand=no -o ConnectTimeout=10 -o ServerAliveInterval=15
	-o ControlMaster=auto -o ControlPersist=600)
AS_ROOT='echo '$MARK'; set -- env LC_ALL=C.UTF-8 PATH=/usr/sbin:/usr/bin:/sbin:/bin SSH_CONNECTION="$SSH_CONNECTION" "$@";'
AS_ROOT+=' [ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"'
declare -A destination=() port=() socket=()

# set_destination HOST [USER@]NAME PORT
set_destination() {
	destination[$1]=$2 port[$1]=$3 socket[$1]=${#destination[@]}
}

# on HOST COMMAND...: as root. One connection serves all commands, so a password is asked for once.
# The login shell may be csh or fish, so a word must have no newline, "!" or backslash.
on() {
	local words=(sh -c "$AS_ROOT" sh "${@:2}")
	"${ssh[@]}" "${SSH_OPTIONS[@]}" -o ControlPath="$work/ssh-${socket[$1]}" ${port[$1]:+-p "${port[$1]}"} \
		-- "${destination[$1]}" "$(printf "'%s' " "${words[@]//\'/\'\\\'\'}")" | sed -u "0,/$MARK\$/d"
}

# change HOST COMMAND...: the input is read first, so that a dead connection cannot keep the lock.
change() {
	on "$1" sh -c 'input=$(cat); echo "$input" | flock --close "$@"' sh $LOCK "${@:2}"
}

disconnect() {
	local path
	for path in "$work"/ssh-*; do
		[ ! -S "$path" ] || "${ssh[@]}" -o ControlPath="$path" -O exit any 2>/dev/null || true
	done
}

# ssh's User counts, and the default is root. ssh reports the local name also if no User is set, so that one is tried.
choose_user() {
	local user
	[[ ${destination[$1]} != *@* ]] || return 0
	user=$("${ssh[@]}" ${port[$1]:+-p "${port[$1]}"} -G -- "${destination[$1]}" 2>/dev/null </dev/null |
		sed -n 's/^user //p') || true
	[[ -z $user || $user = "$(id -un)" ]] || return 0
	if [[ ${user:-root} != root ]]; then
		local SSH_OPTIONS=(-o BatchMode=yes "${SSH_OPTIONS[@]}")
		! on "$1" true </dev/null 2>/dev/null || return 0
		socket[$1]+=-root
	fi
	destination[$1]=root@${destination[$1]}
}

# Waits for a machine that is up before its sshd.
connect() {
	local end=$((SECONDS + BOOT_S)) named=${destination[$1]} is_waiting=''
	until choose_user "$1" && on "$1" true </dev/null 2>"$work/login"; do
		if ((SECONDS >= end)) || ! grep -q 'Connection refused\|Connection reset\|booting up' "$work/login"; then
			cat "$work/login" >&2
			return 1
		fi
		[ -n "$is_waiting" ] || echo "$1 does not accept SSH yet: waiting up to $BOOT_S s"
		is_waiting=1 destination[$1]=$named
		sleep 1
	done
}
