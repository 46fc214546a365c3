# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The export service of an exporting host. Its process in pid/HOST is unit.py, the parent of the supervisor.

uses_service() {
	[ "$serve" = service ]
}

# The hosts of a lab share one machine, but each service needs its own host name and cache.
write_service_config() {
	local config text
	add_packaged_settings
	text=$(<"$config")
	text=${text/"$(etcd_settings)"/}
	[[ $text = *$'\n''etcd = '* ]] || text+=$'\n'$(etcd_settings "${1#export}") # unless a test has its own
	printf '%s\n' "${text/export = \{/"export = { host = \"$1\";"}" >"$state/$1.conf"
}

start_service() {
	[ $# = 1 ] || usage_error "the export service takes no options; they need \`up --serve export\`"
	write_service_config "$1"
	link_sockets "$1"
	proc_start "$1" python3 -B "$tree/scripts/lab.d/unit.py" "$xbd" --config "$state/$1.conf" \
		--run-dir "$(run_dir_of "$1")" --key-file "$(key_of "$1")" service run
	[ "$guest" = off ] || start_guest "$1"
}

start_guest() {
	local volume sockets=() end=$((SECONDS + 20))
	for volume in vol0 $(other_volumes); do
		sockets+=("$(run_dir_of "$1")/$volume.nbd")
	done
	add_packaged_settings
	proc_stop "$1-guest"
	proc_start "$1-guest" python3 -B "$tree/scripts/lab.d/guest.py" "${sockets[@]}"
	# Of two hosts, either may be the owner: only a request moves the volume.
	! is_up || [ ! -e "/run/netns/$(ns_of export2)" ] || return 0
	[ "$1" = export ] || return 0
	for volume in vol0 $(other_volumes); do
		until [[ $(xbd_at "$1" status "$volume" --json 2>&1) =~ \"serving\":\ ?true ]]; do
			[ $SECONDS -le $end ] || proc_failed "$1" "$volume is not served after 20 seconds" || return 1
			sleep 0.03
		done
	done
}

count_service_starts() {
	grep -c '^ready [0-9]' "$state/log/$1"
}

cmd_service() {
	local supervisor workers starts end=$((SECONDS + 100)) # a stop may take 80 s
	[[ $# = 2 && $1 = export* && $2 =~ ^(restart|kill-supervisor|kill-workers)$ ]] ||
		usage_error "service needs an exporting host, and restart, kill-supervisor or kill-workers"
	check_host "$1"
	lock
	{ uses_service && proc_lives "$1" && supervisor=$(pgrep --parent "$pid"); } || die "no export service runs on $1"
	starts=$(count_service_starts "$1")
	case $2 in
	restart) kill -s HUP "$pid" ;;
	kill-supervisor) kill -s KILL "$supervisor" ;;
	kill-workers)
		mapfile -t workers < <(pgrep --parent "$supervisor")
		[ ${#workers[@]} -gt 0 ] || die "the export service on $1 has no worker"
		kill -s KILL "${workers[@]}"
		proc_wait_killed "${workers[@]}"
		return
		;;
	esac
	until [ "$(count_service_starts "$1")" -gt "$starts" ]; do
		[ $SECONDS -le $end ] || proc_failed "$1" "the export service has not restarted"
		sleep 0.03
	done
}
