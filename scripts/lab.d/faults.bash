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
	for host in $(linked_hosts); do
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
	[ $# -gt 0 ] || set -- $(linked_hosts)
	for host in "$@"; do
		check_host "$host"
		changes+="link set port-$(net_machine "$host") mtu $bytes"$'\n'
	done
	for host in $(linked_hosts); do # the switch shall see real packets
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
	[ "$*" != 'start manager' ] || manager=1
	check_host "${2:-}"
	lock
	case $1 in
	kill)
		signal_host "$2" KILL
		for d in $(daemons_of "$2"); do
			proc_wait_gone "$d" 30
		done
		# shellcheck disable=SC2046
		! proc_has_children "$2" || proc_wait_killed $(pgrep --session "$pid")
		;;
	start)
		[ "$2" != manager ] || printf 'manager=1\n' >>"$state/lab.conf"
		for d in $(daemons_of "$2"); do
			start_host "$d" "${@:3}"
		done
		;;
	pause) signal_host "$2" STOP ;;
	resume) signal_host "$2" CONT ;;
	heal)
		net_set_port "$2" 3
		[ ! -s "$state/cuts" ] || set_cuts "$(grep -vwF "$(net_machine "$2")" "$state/cuts")"
		;;
	esac
}

# Replace the one-way and partial cuts: lines of `SENDER RECEIVER`, where either may be `any`.
# The filter is in the switch, because XDP bypasses that of a host. It passes ARP and neighbor discovery:
# otherwise a one-way cut would become a full one when the neighbor entries expire.
set_cuts() {
	local from to rules=''
	command -v nft >/dev/null || die "nft is not installed: run scripts/deps"
	while read -r from to; do
		case $from,$to in
		,) ;;
		any,*) rules+="oifname port-$to drop;" ;;
		*,any) rules+="iifname port-$from drop;" ;;
		# By address: the port of a host with a delay is on another bridge.
		*) rules+="oifname port-$to ether saddr $(net_enter "$from" ip -br link show xbd0 | awk '{ print $3 }') drop;" ;;
		esac
	done <<<"$1"
	net_enter switch nft -f - <<-END || die "one-way and partial cuts need the kernel's bridge filter (CONFIG_NF_TABLES_BRIDGE)"
		add table bridge cuts
		delete table bridge cuts
		table bridge cuts { chain cuts { type filter hook forward priority 0;
			ether type arp accept; icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept; $rules }; }
	END
	printf '%s' "${1:+$1$'\n'}" >"$state/cuts"
}

cmd_cut() {
	local host=${1:-} peer=any way=''
	check_host "$host"
	host=$(net_machine "$host")
	shift
	while [ $# -gt 0 ]; do
		case $1 in
		--in | --out)
			[ -z "$way" ] || usage_error "specify only one of --in and --out"
			way=$1
			;;
		--peer)
			check_host "${2:-}"
			peer=$(net_machine "$2")
			[ "$peer" != "$host" ] || usage_error "--peer must be another host"
			shift
			;;
		*) usage_error "unknown option: $1" ;;
		esac
		shift
	done
	lock
	if [ "$way$peer" = any ]; then
		net_set_port "$host" 0
		return
	fi
	set_cuts "$({
		[ ! -f "$state/cuts" ] || cat "$state/cuts"
		[ "$way" = --in ] || printf '%s %s\n' "$host" "$peer"
		[ "$way" = --out ] || printf '%s %s\n' "$peer" "$host"
	} | sort -u)"
}

cmd_wipe() {
	check_daemon "${1:-}"
	[[ $1 != export* ]] || usage_error "an exporting host has no disk"
	lock
	! proc_lives "$1" || die "its daemon is running: \`kill $1\` first"
	[[ $1 != etcd* ]] || usage_error "an etcd member cannot rejoin after losing its disk"
	! disk_is_faulty "$1" || disk_detach "$1"
	loop_detach "$disks/$(name_of "$1").image"
	rm -f "$disks/$(name_of "$1")".{store,image}
	[ "$1" = witness ] || disk_create "$1"
}

# The second exporting host needs no word from the first: it may be dead, cut off or paused.
cmd_takeover() {
	lock
	[ -e "/run/netns/$(ns_of export2)" ] || add_host export2
	start_export export2 "$@"
	print_uri export2
}
