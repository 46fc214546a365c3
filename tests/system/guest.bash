# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The checker as the guest of a virtual machine: QEMU stands between it and the export, and connects again when the
# export restarts. So every error that the checker counts is one that a user would see. A test sources lib.bash
# first, then this, and gives $guest_socket to load_begin.

guest_socket=$tmp/guest.sock

declare -A other_guests=() # by volume: its checker

# guest_connect SOCKET-OF-THE-EXPORT [VOLUME SOCKET-OF-THE-GUEST]
guest_connect() {
	local volume=${2:-vol0} socket=${3:-$guest_socket}
	# It would not end on SIGTERM while it waits for an export that is gone.
	setpriv --pdeathsig KILL qemu-nbd --persistent --shared=2 --export-name="$volume" --socket="$socket" --image-opts \
		"driver=nbd,server.type=unix,server.path=$1,export=$volume,reconnect-delay=120" >>"$tmp/qemu" 2>&1 &
	wait_until 60 test -S "$socket" || fail "QEMU does not open $volume: $(cat "$tmp/qemu")"
}

# As load_end, but no request may have failed: guest_end WHAT. Adds its longest wait to $tmp/pauses.
guest_end() {
	local said
	load_end >"$tmp/guest"
	said=$(cat "$tmp/guest")
	[[ $said = *' 0 errors, 1 connections,'* ]] || fail "$1: the client saw errors: $said"
	note "$1: ${said#*: *: }"
	awk '{print $(NF - 1)}' "$tmp/guest" >>"$tmp/pauses"
}

# A guest for each further volume of `lab up --volumes`, with a lighter load: other_guests_begin SEED DIRECTORY-OF-SOCKETS
other_guests_begin() {
	local n volumes
	volumes=$(sed -n 's/^volumes=//p' "/run/xbd-lab/$lab_name/lab.conf")
	for ((n = 1; n < volumes; n++)); do
		guest_connect "$2/vol$n.nbd" vol$n "$tmp/vol$n.guest"
		# Their numbers differ, so that a block of another volume is never taken for the right one.
		CHECKER_FIRST=${n}000000000 CHECKER_RATE=50 CHECKER_DEPTH=4 CHECKER_VOLUME=vol$n python3 "$tree/tests/system/checker.py" \
			100000 $(($1 + n)) "$tmp/vol$n" "$tmp/vol$n.guest" >"$tmp/vol$n.checker" 2>&1 &
		other_guests[vol$n]=$!
	done
	for n in "${!other_guests[@]}"; do
		wait_until 60 test -s "$tmp/$n.writes" || fail "the load of $n does not start: $(cat "$tmp/$n.checker")"
	done
}

# other_guest_has_written WHEN VOLUME WRITES
other_guest_has_written() {
	kill -0 "${other_guests[$2]}" 2>/dev/null || fail "$1: $2: $(cat "$tmp/$2.checker")"
	(($(<"$tmp/$2.writes") >= $3))
}

# As load_goes_on, for all volumes: guests_go_on WHEN
guests_go_on() {
	local volume
	local -A goal
	for volume in "${!other_guests[@]}"; do
		goal[$volume]=$(($(<"$tmp/$volume.writes") + 10))
	done
	load_goes_on "$1"
	for volume in "${!other_guests[@]}"; do
		wait_until 60 other_guest_has_written "$1" "$volume" "${goal[$volume]}" || fail "$1: the load of $volume is stuck"
	done
}

# As guest_end and check_blocks: other_guests_end DIRECTORY-OF-SOCKETS
other_guests_end() {
	local volume
	for volume in "${!other_guests[@]}"; do
		kill "${other_guests[$volume]}" 2>/dev/null || true
		wait "${other_guests[$volume]}" || fail "$volume: $(cat "$tmp/$volume.checker")"
		grep -q ' 0 errors, 1 connections,' "$tmp/$volume.checker" ||
			fail "the client of $volume saw errors: $(cat "$tmp/$volume.checker")"
		CHECKER_VOLUME=$volume python3 "$tree/tests/system/checker.py" 0 0 "$tmp/$volume" "$1/$volume.nbd" >"$tmp/said" ||
			fail "$volume at the end: $(cat "$tmp/said")"
	done
	[ ${#other_guests[@]} = 0 ] || note "${#other_guests[@]} further volumes are verified, without an error"
}

# Nodes of a release (`lab up --node-build`) may be reported for their version, and for nothing else.
cluster_is_healthy() {
	lab xbd export status --health >"$tmp/health" 2>&1 && return 0
	grep -q '^node_build=/' "/run/xbd-lab/$lab_name/lab.conf" && { lab xbd export status --json || true; } |
		jq -en '[input.warnings[] | select(.level != "note").code] | unique == ["VERSION_MISMATCH"]' >/dev/null
}
