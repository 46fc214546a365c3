# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The lab's processes. Each is known by a file pid/HOST that holds its process id and start time;
# the second guards against a reused id, so that the lab ends only what it started.

# Set $started to a process's start time in clock ticks since boot, and $run_state to its state letter.
# Fails if the process has ended. These helpers set variables because tests poll them: no forks.
proc_stat() {
	local line fields
	{ read -r line <"/proc/$1/stat"; } 2>/dev/null || return 1
	# The name, in parentheses, may hold spaces: skip past it.
	read -ra fields <<<"${line##*) }"
	run_state=${fields[0]} started=${fields[19]}
	[ "$run_state" != Z ]
}

# Succeed if a host's daemon lives, and set $pid and $run_state.
proc_lives() {
	local recorded started
	[ -f "$state/pid/$1" ] && read -r pid recorded <"$state/pid/$1" && proc_stat "$pid" &&
		[ "$started" = "$recorded" ]
}

# An export service has several processes. They are in the session that proc_spawn has created.
proc_has_children() {
	[[ $serve = service && $1 = export* ]]
}

proc_signal() {
	proc_lives "$1" || die "$1 is not running"
	if proc_has_children "$1"; then
		pkill --signal "$2" --session "$pid"
	else
		kill -s "$2" "$pid"
	fi
}

# proc_wait_killed PID...
proc_wait_killed() {
	local killed started end=$((SECONDS + 30))
	for killed; do
		while proc_stat "$killed"; do
			[ $SECONDS -le $end ] || die "process $killed is still running"
			sleep 0.02
		done
	done
}

# proc_wait_gone HOST SECONDS
proc_wait_gone() {
	local end=$((SECONDS + $2))
	while proc_lives "$1"; do
		[ $SECONDS -le $end ] || return 1
		sleep 0.02
	done
}

# Ask the daemons of these hosts to end, all at once, then insist.
proc_stop() {
	local host
	for host; do
		proc_lives "$host" || continue
		(proc_signal "$host" CONT) 2>/dev/null || true
		kill -s TERM "$pid" 2>/dev/null || true
	done
	for host; do
		! proc_wait_gone "$host" 5 || continue
		say "$host did not exit: killed"
		(proc_signal "$host" KILL) 2>/dev/null || true
		proc_wait_gone "$host" 30 || say "$host (process $pid) is still running"
	done
}

# Show why a daemon is not up: $1 = host, then words.
proc_failed() {
	local host=$1
	shift
	say "$host: $*; the end of its log $state/log/$host:"
	tail -n 15 "$state/log/$host" >&2 || true
	return 1
}

# Start a program in a host's network.
proc_spawn() {
	local host=$1 started=''
	shift
	setsid nsenter --net="/run/netns/$(ns_of "$host")" -- "$@" </dev/null >>"$state/log/$host" 2>&1 8<&- 9>&- &
	disown # no word from the shell about its end
	proc_stat $! || true
	printf '%s %s\n' $! "$started" >"$state/pid/$host"
}

# Start a daemon and wait for its line `ready ...`, or for $ready_lines of them, at most 20 seconds.
proc_start() {
	local host=$1 news=$'\n' more end=$((SECONDS + 20)) ready=$'\n'ready rest=''
	! proc_lives "$host" || return 0
	: >>"$state/log/$host"
	{
		mapfile -u 8 # skip what earlier runs wrote
		proc_spawn "$@"
		until ((${#news} - ${#rest} >= ${#ready} * ${ready_lines:-1})); do
			proc_lives "$host" || proc_failed "$host" "ended during start" || return 1
			[ $SECONDS -le $end ] || proc_failed "$host" "not ready after 20 seconds" || return 1
			sleep 0.03
			IFS= read -rd '' -u 8 more || true
			news+=$more
			rest=${news//"$ready"/}
		done
	} 8<"$state/log/$host"
}
