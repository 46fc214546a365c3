# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash disable=SC2154 # scripts/deploy sets the options
# The address of each host of scripts/deploy. A subnet is the leading bits of its addresses, after the IP version.

PORT_AGENT=7116
PRIVATE=(10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 198.18.0.0/15 fc00::/7)
declare -A address=()

# to_bits ADDRESS[/LENGTH]: fails if it is malformed.
to_bits() {
	local text=${1%/*} length='' bits=4 width=8 count=4 base=10 zeros=: groups group i
	[[ $1 != */* ]] || length=${1##*/}
	if [[ $text =~ ^[0-9a-fA-F]*:[0-9a-fA-F:]+$ ]]; then
		bits=6 width=16 count=8 base=16 group=${text//[^:]/}
		for ((i = ${#group}; i < 8; i++)); do zeros+=0:; done
		text=${text/#::/0::} text=${text/%::/::0} text=${text/::/$zeros}
	elif [[ ! $text =~ ^[0-9.]+$ ]]; then
		return 1
	fi
	IFS=.: read -ra groups <<<"$text"
	[[ ${#groups[@]} = "$count" && $length =~ ^(0|[1-9][0-9]{0,2})?$ && ${length:-0} -le $((width * count)) ]] || return 1
	for group in "${groups[@]}"; do
		[[ $group =~ ^.{1,4}$ ]] && (($base#$group >> width == 0)) || return 1
		for ((i = width - 1; i >= 0; i--)); do bits+=$(($base#$group >> i & 1)); done
	done
	echo "${bits:0:${length:-128}+1}"
}

# name_subnet ADDRESS/LENGTH
name_subnet() {
	local bits text='' i
	bits=$(to_bits "$1")$(printf %0128d 0)
	if [[ $1 = *:* ]]; then
		for ((i = 0; i < ${1#*/}; i += 16)); do text+=$(printf %x: $((2#${bits:i+1:16}))); done
		if ((i < 128)); then text+=:; else text=${text%:}; fi
	else
		for i in 1 9 17 25; do text+=${text:+.}$((2#${bits:i:8})); done
	fi
	echo "$text/${1#*/}"
}

# is_within ADDRESS SUBNET...
is_within() {
	local bits subnet
	bits=$(to_bits "$1") || return 1
	for subnet in "${@:2}"; do
		[[ $bits != "$(to_bits "$subnet")"* ]] || return 0
	done
	return 1
}

# list_addresses HOST SUBNET...: the lines "ADDRESS/LENGTH INTERFACE MTU" of those that it has there.
list_addresses() {
	local line
	while read -r line; do
		! is_within "${line%%/*}" "${@:2}" || echo "$line"
	done < <(fact "$1" address)
}

# find_address HOST ADDRESS: its line, if the host has it.
find_address() {
	fact "$1" address | awk -F / -v own="$2" '$1 == own && !found++'
}

# Nothing for a connection by loopback, as when this machine is one of the hosts.
find_reached() {
	find_address "$1" "$(fact "$1" reached)"
}

# find_twin HOST ADDRESS: another host that has it too, as VMs have behind their NATs.
find_twin() {
	local other
	for other in "${hosts[@]}"; do
		[[ $other = "$1" || -z $(find_address "$other" "$2") ]] || { echo "$other" && return; }
	done
}

# The subnets in which each host has an address of its own.
list_shared() {
	local line host own
	while read -r line; do
		for host in "${hosts[@]}"; do
			own=$(list_addresses "$host" "${line%% *}" | sed -n '1s|/.*||p')
			[[ -n $own && -z $(find_twin "$host" "$own") ]] || continue 2
		done
		name_subnet "${line%% *}"
	done < <(fact "$first" address) | sort -u
}

# Sets $subnets and $reason.
choose_subnets() {
	local host line=''
	subnets=("${networks[@]}") reason='as --network says'
	[ ${#subnets[@]} = 0 ] || return 0
	if is_member "$first"; then
		line=$(find_address "$first" "$(fact "$first" listen)") host=$first reason='which the cluster uses'
	else
		reason='by which SSH reaches the hosts'
		for host in "$first" "${hosts[@]}"; do
			line=$(find_reached "$host")
			[ -z "$line" ] || break
		done
		[[ -z $line ]] || is_within "${line%%/*}" "${PRIVATE[@]}" ||
			unfit "$host" "SSH reaches it at ${line%%/*}, which is no private address"
	fi
	if [ -n "$line" ]; then
		subnets=("$(name_subnet "${line%% *}")")
	else
		unfit "$first" "its connection does not show which network to use"
	fi
}

# Without --network, a host outside the subnet is behind a router, and keeps the address by which it was reached.
choose_address() {
	local own reached
	own=$(list_addresses "$1" "${subnets[@]}") reached=$(find_reached "$1") reached=${reached%%/*}
	if [ -n "$reached" ] && is_within "$reached" "${subnets[@]}"; then
		address[$1]=$reached
	elif [[ -z $own && -n $reached && ${#networks[@]} = 0 ]] && is_within "$reached" "${PRIVATE[@]}"; then
		address[$1]=$reached
	elif [ -z "$own" ]; then
		unfit "$1" "it has no address in ${subnets[*]}"
	elif [[ -n $reached && ${#networks[@]} = 0 ]] && ! is_member "$first"; then
		unfit "$1" "SSH reaches it at $reached, but other hosts in ${subnets[*]}"
	elif [ "$(cut -d ' ' -f 2 <<<"$own" | sort -u | wc -l)" -gt 1 ]; then
		unfit "$1" "it has several interfaces in ${subnets[*]}"
	else
		address[$1]=${own%%/*}
	fi
}

check_member_address() {
	address[$1]=$(fact "$1" listen)
	if [ -z "${address[$1]}" ]; then
		unfit "$1" "it no longer has its address in the cluster: see \"xbd cluster readdress\""
	elif [ ${#networks[@]} != 0 ] && ! is_within "${address[$1]}" "${networks[@]}"; then
		unfit "$1" "its cluster does not use ${networks[*]}: see \"xbd cluster readdress\", or omit --network"
	fi
}

# Equal subnets may be separate networks. A refusal is a reply too: before the installation, nothing listens.
check_route() {
	local said own theirs
	said=$(on "$1" timeout 8 bash -c ": </dev/tcp/${address[$first]}/$PORT_AGENT" 2>&1 </dev/null) ||
		[[ $said = *'Connection refused'* ]] ||
		unfit "$1" "it cannot reach TCP port $PORT_AGENT of $first at ${address[$first]}: check the network and the firewalls"
	own=$(find_address "$1" "${address[$1]}") theirs=$(find_address "$first" "${address[$first]}")
	[ "${own##* }" = "${theirs##* }" ] ||
		unfit "$1" "its MTU is ${own##* }, and that of $first ${theirs##* }: make them equal"
}

# Sets address[] and $network_plan.
choose_addresses() {
	local host newcomers=() subnets reason twin shared
	for host in "${hosts[@]}"; do
		if is_member "$host"; then check_member_address "$host"; else newcomers+=("$host"); fi
	done
	stop_if_unfit
	[ ${#newcomers[@]} != 0 ] || return 0
	choose_subnets
	for host in "${newcomers[@]}"; do
		[ ${#subnets[@]} = 0 ] || choose_address "$host"
		twin=$(find_twin "$host" "${address[$host]:-}")
		[ -z "$twin" ] || unfit "$host" "$twin also has its address ${address[$host]}"
	done
	for host in "${newcomers[@]}"; do
		[[ $problems != 0 || $host = "$first" ]] || check_route "$host"
	done
	shared=$(list_shared | { grep -vxF "${subnets[0]:-}" || true; } | xargs)
	[ "$problems" = 0 ] || say "name the subnet for the cluster's traffic with --network${shared:+; the hosts also share $shared}"
	stop_if_unfit
	network_plan="network: ${subnets[*]}, $reason"
	[[ -z $shared || ${#networks[@]} != 0 ]] || is_member "$first" || network_plan+="; --network can choose $shared"
}
