# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# What is going on in a lab: state of its hosts and the answers of their daemons.

host_state() {
	local pid
	if ! pid=$(proc_pid "$1"); then
		printf dead
	elif grep -q '^State:.T' "/proc/$pid/status"; then
		printf paused
	else
		printf running
	fi
}

# An exporting host that can be asked.
answers() {
	[ "$(host_state "$1")" = running ]
}

port_is_cut() {
	bridge -n "$(ns_of switch)" -j link show dev "port-${1%-*}" | grep '"state":"disabled"' >/dev/null
}

status_text() {
	local h
	printf 'lab %s: %s nodes%s, %s replicas, mtu %s, disks in %s\n\n' "$lab" "$nodes" \
		"$([ "$stores" = 1 ] || printf ' of %s stores' "$stores")" "$replicas" "$mtu" "$disks"
	for h in $(daemons); do
		printf '%-8s %-16s %-8s %s%s\n' "$h" "$(net_endpoint "$h")" \
			"$(proc_pid "$h" || printf -- -)" "$(host_state "$h")" \
			"$(! port_is_cut "$h" || printf ', cut off')"
	done
	for h in export export2; do
		answers "$h" || continue
		printf '\n%s:\n' "$h"
		xbd_at "$h" status || true
	done
}

status_json() {
	local h sep='' s
	printf '{"lab":"%s","nodes":%s,"replicas":%s,"mtu":%s,"size":%s,"transport":"%s",' \
		"$lab" "$nodes" "$replicas" "$mtu" "$size" "$transport"
	printf '"disks":"%s","hosts":[' "$disks"
	for h in $(daemons); do
		printf '%s{"name":"%s","address":"%s","pid":%s,"state":"%s","cut":%s}' "$sep" "$h" \
			"$(net_endpoint "$h")" "$(proc_pid "$h" || printf null)" "$(host_state "$h")" \
			"$(port_is_cut "$h" && printf true || printf false)"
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
	[[ $1 != etcd* ]] || usage_error "$1 is no daemon of xbd"
	local host=$1
	shift
	xbd_at "$host" stats "$(name_of "$host")" "$@"
}
