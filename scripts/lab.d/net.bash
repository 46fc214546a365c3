# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The lab's network: a bridge in a network namespace of its own, and one namespace per host joined
# to it by a veth pair. The namespaces of the machine itself are not touched.
#
# A host is `1`..`N`, `witness`, `etcd1`..`etcd3`, `export` or `export2`. In its namespace the
# interface is xbd0; the other end, in the switch's namespace, is port-HOST.
# Faults are put on the port, as a switch would have them.
# HOST-2 is the second store of a host: it has the host's network, and a UDP port of its own.
# With --beside, the namespaces of `export` and `export2` are second names for those of hosts 1 and 2.

net_prefix4=198.18.0 # RFC 2544: for benchmarks, never routed
: "${layout:=switch}" "${beside:=0}"
net_second4=198.18.1
net_prefix6=fd00:0:0:1
steer=$build/tests/bpf/steer.bpf.o

ns_of() {
	[ "$1" != manager ] || set -- export
	printf 'xbdlab-%s-%s' "$lab" "${1%-*}"
}

# The host whose link a daemon uses.
net_machine() {
	case $beside$1 in
	1export | 1manager) printf 1 ;;
	1export2) printf 2 ;;
	*) printf '%s' "${1%-*}" ;;
	esac
}

# Last part of a host's address.
net_number() {
	[ "$beside" = 0 ] || set -- "$(net_machine "$1")"
	case $1 in
	witness) printf 100 ;;
	export | manager) printf 101 ;;
	export2) printf 102 ;;
	etcd*) printf '11%s' "${1#etcd}" ;;
	*) printf '%s' "${1%-*}" ;;
	esac
}

net_address() {
	if [ "$ipv6" = 1 ]; then
		printf '%s::' "$net_prefix6"
	else
		printf '%s.' "$net_prefix4"
	fi
	net_number "$1"
}

# Where a daemon listens: the first one of a host at the usual port, 7117.
net_endpoint() {
	if [ "$layout" = two-switches ]; then
		printf '%s,%s.%s' "$(net_address "$1")" "$net_second4" "$(net_number "$1")"
	elif [[ $1 != *-[2-9] ]]; then
		net_address "$1"
	elif [ "$ipv6" = 1 ]; then
		printf '[%s]:%s' "$(net_address "$1")" $((7116 + ${1#*-}))
	else
		printf '%s:%s' "$(net_address "$1")" $((7116 + ${1#*-}))
	fi
}

# Run a command inside a host's network. `ip netns exec` would remount /sys and hide bpffs.
net_enter() {
	nsenter --net="/run/netns/xbdlab-$lab-${1%-*}" -- "${@:2}"
}

# Run the `ip` commands on standard input in a host's network. `ip -n` would copy the mount table each time.
net_batch() {
	net_enter "$1" ip -batch -
}

# IPv6 addresses are there at once and nothing is asked of routers that do not exist.
net_add_namespace() {
	ip netns add "$1"
	# shellcheck disable=SC2016
	nsenter --net="/run/netns/$1" -- sh -c 'cd /proc/sys/net/ipv6/conf 2>/dev/null || exit 0
		for c in all default; do
			echo 0 >$c/accept_dad; echo 0 >$c/accept_ra; echo 0 >$c/router_solicitations
		done'
}

net_add_switch() {
	local switch
	switch=$(ns_of switch)
	net_add_namespace "$switch"
	net_batch switch <<-END
		link set lo up
		link add br0 mtu $mtu type bridge mcast_snooping 0 forward_delay 0 stp_state 0
		link set br0 up
	END
	[ "$layout" != two-switches ] || net_batch switch <<-END
		link add br1 mtu $mtu type bridge mcast_snooping 0 forward_delay 0 stp_state 0
		link set br1 up
	END
	# Where br_netfilter is loaded, as Docker does it, a bridge shows each packet to the firewall. A switch does not.
	nsenter --net="/run/netns/$switch" -- sh -c 'cd /proc/sys/net/bridge 2>/dev/null || exit 0
		echo 0 >bridge-nf-call-iptables; echo 0 >bridge-nf-call-ip6tables'
}

# How many queues a host's link has: AF_XDP sockets are bound per queue, one for each store is enough.
net_queues() {
	if [[ $1 =~ ^[0-9]$ ]]; then
		printf '%s' "$stores"
	else
		printf 1
	fi
}

# In place of a network card's flow rules: packets for store i of a host arrive on its queue i - 1.
net_steer() {
	[ "$(net_queues "$1")" -gt 1 ] || return 0
	[ -f "$steer" ] || {
		say "no $steer (build with -Dtests=true): packets for a store arrive on any queue"
		return 0
	}
	net_enter switch tc qdisc replace dev "port-$1" clsact
	net_enter switch tc filter replace dev "port-$1" egress pref 2 handle 1 \
		bpf direct-action object-file "$steer" section tc
}

net_add_second_port() {
	net_batch switch <<-END
		link add second-$1 mtu $mtu type veth peer name xbd1 netns $(ns_of "$1") mtu $mtu
		link set second-$1 master br1 up
	END
	net_enter switch ethtool -K "second-$1" gro on
	net_batch "$1" <<-END
		addr add $net_second4.$(net_number "$1")/24 dev xbd1
		link set xbd1 up
	END
}

# One end of a link of the mesh: net_add_mesh_port HOST PEER
net_add_mesh_port() {
	local on=to-$2
	[ "$layout" = mesh ] || on=lo
	net_enter "$1" ethtool -K "to-$2" gro on
	net_batch "$1" <<-END
		addr replace $(net_address "$1")/32 dev $on
		link set to-$2 up
		route add $(net_address "$2")/32 dev to-$2 src $(net_address "$1")
	END
}

net_join_mesh() {
	local others peer
	others=$(net_namespaces)
	net_add_namespace "$(ns_of "$1")"
	net_enter "$1" ip link set lo up
	for peer in $others; do
		peer=${peer##*-}
		[ "$peer" != switch ] || continue
		net_enter "$1" ip link add "to-$peer" mtu "$mtu" type veth peer name "to-$1" netns "$(ns_of "$peer")" mtu "$mtu"
		net_add_mesh_port "$1" "$peer"
		net_add_mesh_port "$peer" "$1"
	done
}

cmd_switch() {
	[[ $# = 2 && $2 =~ ^(off|on)$ ]] || usage_error "switch needs a number, and off or on"
	[[ $1$layout =~ ^(1switch|[12]two-switches)$ ]] || usage_error "this lab has no switch $1"
	net_enter switch ip link set "br$(($1 - 1))" "$([ "$2" = on ] && echo up || echo down)"
}

# With GRO on, the port takes what an XDP program sends back, as every real device does: answers to
# PINGs.
net_add_host() {
	local host=$1 ns link number
	ns=$(ns_of "$host")
	number=$(net_number "$host")
	link=$(net_queues "$host")
	link="mtu $mtu numtxqueues $link numrxqueues $link"
	[[ $layout != *mesh ]] || {
		net_join_mesh "$host"
		return
	}
	net_add_namespace "$ns"
	[ "$layout" != two-switches ] || net_add_second_port "$host"
	net_batch switch <<-END
		link add port-$host $link type veth peer name xbd0 netns $ns $link
		link set port-$host master br0 up
	END
	net_enter switch ethtool -K "port-$host" gro on
	net_steer "$host"
	net_batch "$host" <<-END
		link set lo up
		addr add $net_prefix4.$number/24 dev xbd0
		addr add $net_prefix6::$number/64 dev xbd0 nodad
		link set xbd0 up
	END
}

net_share_host() {
	local name
	name=/run/netns/$(ns_of "$1")
	: >"$name"
	mount --bind "/run/netns/$(ns_of "$(net_machine "$1")")" "$name"
}

# Port state 0 drops everything in both directions while the link stays up: a cable cut beyond the
# next switch, which the host cannot see. 3 is forwarding.
net_set_port() {
	net_enter switch bridge link set dev "port-$(net_machine "$1")" state "$2"
}

net_ports() {
	net_enter switch bridge link show
}

# All namespaces of this lab, whether or not the lab is whole.
net_namespaces() {
	local f
	for f in /run/netns/xbdlab-"$lab"-*; do
		[ -e "$f" ] || continue
		case ${f##*/xbdlab-"$lab"-} in
		switch | witness | export | export2 | etcd[1-3] | [1-9] | [1-9][0-9]) printf '%s\n' "${f##*/}" ;;
		esac
	done
}

net_down() {
	local ns pids i
	for ns in $(net_namespaces); do
		# Programs that were started by `enter` and still run would keep the namespace.
		for ((i = 0; i < 100; i++)); do
			pids=$(ip netns pids "$ns" 2>/dev/null) || break
			[ -n "$pids" ] || break
			# shellcheck disable=SC2086
			kill -KILL $pids 2>/dev/null || true
			sleep 0.05
		done
		rm -f "/sys/fs/bpf/xbd-links/$(stat -c %i "/run/netns/$ns")"-*
		ip netns del "$ns"
	done
}

# As systemd does. Without it, the XDP program would end with its daemons.
net_mount_bpffs() {
	[ "$(stat -f -c %T /sys/fs/bpf 2>/dev/null)" = bpf_fs ] || mount -t bpf -o mode=700 bpf /sys/fs/bpf 2>/dev/null || true
}
