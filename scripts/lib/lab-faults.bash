# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# What a lab breaks, mends and replaces: daemons, disks, links, the exporting host.

cmd_loss() {
	local loss=${1:-} reorder=0 dup=0 host
	[[ $loss =~ ^[0-9]+(\.[0-9]+)?$ ]] || usage_error "loss needs a percentage"
	shift
	while [ $# -gt 0 ]; do
		[[ ${2:-} =~ ^[0-9]+(\.[0-9]+)?$ ]] || usage_error "$1 needs a percentage"
		case $1 in
		--reorder) reorder=$2 ;;
		--dup) dup=$2 ;;
		*) usage_error "unknown option: $1" ;;
		esac
		shift 2
	done
	[ -x "$lossy" ] || die "no $lossy: build with -Dtests=true"
	for host in $(hosts); do
		if [[ $loss$reorder$dup =~ [1-9] ]]; then
			# Packets, not what segmentation offload has put together, are to be lost.
			net_enter "$host" ethtool -K xbd0 tx-udp-segmentation off
			net_enter switch "$lossy" attach "port-$host" \
				--loss "$loss" --reorder "$reorder" --dup "$dup"
		else
			net_enter switch "$lossy" detach "port-$host"
			net_steer "$host" # it went with the same queueing discipline
			net_enter "$host" ethtool -K xbd0 tx-udp-segmentation on
		fi
	done >"$state/log/loss"
}

cmd_path_mtu() {
	local bytes=${1:-} host changes=''
	[[ $bytes =~ ^[0-9]{3,4}$ ]] || usage_error "path-mtu needs a number of bytes"
	shift
	# shellcheck disable=SC2046
	[ $# -gt 0 ] || set -- $(hosts)
	for host in "$@"; do
		check_host "$host"
		changes+="link set port-${host%-*} mtu $bytes"$'\n'
	done
	for host in $(hosts); do # the switch shall see real packets
		net_enter "$host" ethtool -K xbd0 tx-udp-segmentation off
	done
	net_batch switch <<<"$changes"
}

# Those of a host's daemons that live; of a single one it is an error if it does not.
signal_host() {
	local d
	for d in $(daemons_of "$1"); do
		[ "$d" = "$1" ] || proc_lives "$d" || continue
		proc_signal "$d" "$2"
	done
}

on_host() {
	local d
	check_host "${2:-}"
	lock
	case $1 in
	kill)
		signal_host "$2" KILL
		for d in $(daemons_of "$2"); do
			proc_wait_gone "$d" 30
		done
		;;
	start)
		for d in $(daemons_of "$2"); do
			start_host "$d" "${@:3}"
		done
		;;
	pause) signal_host "$2" STOP ;;
	resume) signal_host "$2" CONT ;;
	cut) net_set_port "$2" 0 ;;
	heal) net_set_port "$2" 3 ;;
	esac
}

cmd_wipe() {
	local store
	check_daemon "${1:-}"
	[[ $1 != export* ]] || usage_error "an exporting host has no disk"
	lock
	! proc_lives "$1" || die "its daemon is running: \`kill $1\` first"
	[[ $1 != etcd* ]] || usage_error "an etcd member cannot rejoin after losing its disk"
	store=$disks/$(name_of "$1").store
	rm -f "$store"
	[ "$1" = witness ] || setup node init "$store" --size "$(store_bytes)"
}

# The second exporting host needs no word from the first: it may be dead, cut off or paused.
cmd_takeover() {
	lock
	if [ ! -e "/run/netns/$(ns_of export2)" ]; then
		net_add_host export2
		[ "$single_frames" = 0 ] || shape_link export2
	fi
	start_export export2 "$@"
	print_uri export2
}
