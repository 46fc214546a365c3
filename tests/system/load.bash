# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Loads that last as long as a test needs them, and waits that count requests. A test sources lib.bash first, then this.

# counter_exceeds HOST JQ-PATH NUMBER
counter_exceeds() {
	local value
	value=$(counter "$1" "$2" 2>/dev/null) && [ "$value" -gt "$3" ]
}

# await_count HOST JQ-PATH N: wait until a daemon's counter has grown by N.
await_count() {
	local from
	from=$(wait_until 60 counter "$1" "$2" 2>/dev/null) || fail "$1 does not report $2"
	wait_until 60 counter_exceeds "$1" "$2" $((from + $3 - 1)) || fail "$2 of $1 does not grow by $3"
}

# await_writes [N [HOST]]: wait until the export has completed N more writes (default: 100).
# shellcheck disable=SC2120 # not every test passes arguments
await_writes() {
	await_count "${2:-export}" .co.writes "${1:-100}"
}

# Options for fio: bursts of 32 requests, or full speed under --full. A rate limit would leave one request in flight.
fio_pace=(--thinktime="$(by_length 100ms 0)" --thinktime_blocks=32 --thinktime_blocks_type=issue)

# fio_begin [OPTION...]: verified random reads and writes on $uri until fio_end.
# shellcheck disable=SC2120 # not every test passes arguments
fio_begin() {
	fio --name=verify --ioengine=nbd --uri="$uri" --rw=randrw --bsrange=512-128k --blockalign=512 \
		--iodepth=32 --verify=crc32c --verify_fatal=1 --verify_backlog=64 --verify_state_save=0 --size=64M \
		--randrepeat=0 --time_based --runtime=1h "${fio_pace[@]}" --output-format=json --output="$tmp/fio.json" \
		--aux-path="$tmp" --trigger-file="$tmp/fio.stop" "$@" &
	fio_pid=$!
	await_writes
}

fio_end() {
	await_writes
	kill -0 "$fio_pid" 2>/dev/null || fail "fio ended early: $(tail -n 30 "$tmp/fio.json")"
	touch "$tmp/fio.stop"
	wait "$fio_pid" || fail "fio: an I/O error or wrong data: $(tail -n 30 "$tmp/fio.json")"
	note "$(jq -r '.jobs[0] | "fio: \(.read.total_ios) reads, \(.write.total_ios) writes"' "$tmp/fio.json")"
}

# The export has marked all replicas of a node down.
is_down() {
	[ "$(replica_states "$1" | sort -u)" = down ]
}

# None of these processes runs any more.
all_gone() {
	local pid
	for pid; do
		# By its state, as the lab decides: a process loses its executable before it has ended.
		! grep -qs '^State:[[:space:]]*[^Z[:space:]]' "/proc/$pid/status" || return 1
	done
}
