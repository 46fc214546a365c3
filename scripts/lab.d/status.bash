# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# What is going on in a lab: state of its hosts and the answers of their daemons.

# Set $condition to dead, paused or running, and $pid to the process id or nothing.
inspect() {
	if ! proc_lives "$1"; then
		condition=dead pid=''
	elif [ "$run_state" = T ]; then
		condition=paused
	else
		condition=running
	fi
}

# An exporting host that can be asked.
answers() {
	inspect "$1"
	[ "$condition" = running ]
}

# port_is_cut HOST PORTS, with PORTS from net_ports
port_is_cut() {
	[ "$beside" = 0 ] || set -- "$(net_machine "$1")" "$2"
	local pattern="port-${1%-*}[@:][^"$'\n'"]* state disabled"
	[[ $2 =~ $pattern ]]
}

status_text() {
	local h ports
	ports=$(net_ports)
	printf 'lab %s: %s nodes%s, %s replicas, mtu %s, disks in %s\n\n' "$lab" "$nodes" \
		"$([ "$stores" = 1 ] || printf ' of %s stores' "$stores")" "$replicas" "$mtu" "$disks"
	for h in $(daemons); do
		inspect "$h"
		printf '%-8s %-16s %-8s %s%s\n' "$h" "$(net_endpoint "$h")" "${pid:--}" "$condition" \
			"$(! port_is_cut "$h" "$ports" || printf ', cut off')$(disk_describe "$h")"
	done
	[ ! -f "$state/cuts" ] || sed 's/\(.*\) /cut: from \1 to /' "$state/cuts"
	for h in export export2; do
		answers "$h" || continue
		printf '\n%s:\n' "$h"
		xbd_at "$h" status || true
	done
}

status_json() {
	local h sep='' s ports cut
	ports=$(net_ports)
	printf '{"lab":"%s","nodes":%s,"replicas":%s,"mtu":%s,"size":%s,"transport":"%s",' \
		"$lab" "$nodes" "$replicas" "$mtu" "$size" "$transport"
	printf '"disks":"%s","hosts":[' "$disks"
	for h in $(daemons); do
		inspect "$h"
		port_is_cut "$h" "$ports" && cut=true || cut=false
		printf '%s{"name":"%s","address":"' "$sep" "$h"
		net_endpoint "$h"
		printf '","pid":%s,"state":"%s","cut":%s}' "${pid:-null}" "$condition" "$cut"
		sep=,
	done
	printf ']'
	for h in export export2; do
		answers "$h" || continue
		! s=$(xbd_at "$h" status vol0 --json) || printf ',"%s":%s' "$h" "$s"
	done
	printf '}\n'
}

cmd_status() {
	case ${1:-} in
	'') status_text ;;
	--json) status_json ;;
	*) usage_error "unknown option: $1" ;;
	esac
}

cmd_stats() {
	check_daemon "${1:-}"
	[[ $1 != etcd* ]] || usage_error "$1 is not an xbd daemon"
	local host=$1
	shift
	xbd_at "$host" stats "$(name_of "$host")" "$@"
}
