# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The properties of a lab's links: rate, buffer, single frames, delay.

link_rate='' link_buffer='' single_frames=0 link_delays=()
host_queue=$((1500 << 10)) # bytes that a host queues for its NIC: about 1,000 frames

# Take one option of `up` and `links` that has a value. Fails if it is another one.
parse_link_option() {
	case $1 in
	--link-rate)
		[[ ${2,,} =~ ^([0-9]{1,6}(\.[0-9]+)?)([mg])(bit|bit/s)?$ ]] ||
			usage_error "--link-rate must be in bits per second, such as 100mbit or 1gbit, not \"$2\""
		link_rate=$(numfmt --from=si "${BASH_REMATCH[1]}${BASH_REMATCH[3]^^}")
		((link_rate >= 10 ** 6 && link_rate <= 10 ** 11)) || usage_error "--link-rate must be 1mbit..100gbit"
		;;
	--link-buffer)
		[[ ${2^^} =~ ^([0-9]{1,9}[KM]?)(B|IB)?$ ]] || usage_error "--link-buffer must be in bytes, such as 48K, not \"$2\""
		link_buffer=$(to_bytes "${BASH_REMATCH[1]}")
		((link_buffer >= 10 << 10 && link_buffer <= 1 << 30)) || usage_error "--link-buffer must be 10K..1024M"
		;;
	*) return 1 ;;
	esac
}

check_link_options() {
	[[ -z $link_buffer || -n $link_rate ]] || usage_error "--link-buffer needs --link-rate"
	[ -z "$link_rate" ] || single_frames=1
}

# limit_device HOST DEVICE QUEUE-BYTES
limit_device() {
	local burst=$((${link_rate:-0} / 8 / 4000)) # 250 us of it
	if [ -z "$link_rate" ]; then
		net_enter "$1" tc qdisc del dev "$2" root 2>/dev/null || true
		return
	fi
	net_enter "$1" tc qdisc replace dev "$2" root tbf rate "${link_rate}bit" \
		burst $((burst > 32768 ? burst : 32768)) limit "$3" || die "a link rate needs the kernel's tbf (CONFIG_NET_SCH_TBF)"
}

# A port without segmentation offloads has large sends cut into frames. The host merges them again, as a NIC does.
shape_link() {
	local offload=on gro=off
	[ "$single_frames" = 0 ] || offload=off gro=on
	{
		net_enter switch ethtool -K "port-$1" tso $offload tx-udp-segmentation $offload tx-gso-list $offload || true
		net_enter "$1" ethtool -K xbd0 gro $gro || true
	} >>"$state/log/setup" 2>&1 # a veth keeps some of these settings while an XDP program is attached
	limit_device switch "port-$1" "${link_buffer:-$((512 << 10))}"
	limit_device "$1" xbd0 $host_queue
	[ "${layout:-}" = two-switches ] || return 0
	limit_device switch "second-$1" "${link_buffer:-$((512 << 10))}"
	limit_device "$1" xbd1 $host_queue
}

cmd_links() {
	local host
	link_rate='' link_buffer='' single_frames=0
	while [ $# -gt 0 ]; do
		if [ "$1" = --single-frames ]; then
			single_frames=1
		else
			parse_link_option "$1" "${2:-}" || usage_error "unknown option: $1"
			shift
		fi
		shift
	done
	check_link_options
	lock
	for host in $(linked_hosts); do
		shape_link "$host"
	done
	printf 'link_rate=%q link_buffer=%q single_frames=%q\n' "$link_rate" "$link_buffer" "$single_frames" >>"$state/lab.conf"
}

# check_delay HOST MS
check_delay() {
	check_host "${1:-}"
	[[ ${2:-} =~ ^[0-9]{1,4}(\.[0-9]{1,3})?(ms)?$ ]] || usage_error "a delay must be 0..9999 milliseconds, not \"${2:-}\""
}

# The port moves to a bridge of its own, which xbd-delay joins to the switch. Its rate and its faults stay with it.
delay_link() {
	local host program=$build/tests/bpf/xbd-delay each_way_us ports
	host=$(net_machine "$1")
	each_way_us=$(awk -v ms="${2%ms}" 'BEGIN { printf "%d", ms * 500 }')
	[[ $each_way_us = 0 || -x $program ]] || die "no $program: build with -Dtests=true"
	ports=$(net_ports)
	proc_stop "switch-$host"
	net_enter switch ip link set "port-$host" master br0
	net_enter switch ip link del "bridge-$host" 2>/dev/null || true
	if [ "$each_way_us" != 0 ]; then
		proc_start "switch-$host" "$program" "near-$host" "far-$host" "$each_way_us"
		net_batch switch <<-END
			link add bridge-$host mtu $mtu type bridge mcast_snooping 0 forward_delay 0 stp_state 0
			link set near-$host mtu $mtu txqueuelen 10000 master br0 up
			link set far-$host mtu $mtu txqueuelen 10000 master bridge-$host up
			link set bridge-$host up
			link set port-$host master bridge-$host
		END
	fi
	! port_is_cut "$host" "$ports" || net_set_port "$host" 0
}

cmd_delay() {
	[ $# = 2 ] || usage_error "delay needs a node and milliseconds"
	check_delay "$@"
	lock
	delay_link "$@"
}
