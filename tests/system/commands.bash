# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Commands on the exporting host of a lab. A test sources lib.bash first, then this.

state=/run/xbd-lab/$lab_name

xbd() {
	timeout 60 nsenter --net="/run/netns/xbdlab-$lab_name-export" -- "${programs:-$build}/user/cmd/xbd" \
		--config "$state/xbd.conf" "$@"
}

# refused REGEX WORDS...
refused() {
	! xbd "${@:2}" >"$tmp/out" 2>&1 || fail "xbd ${*:2} succeeds"
	grep -E -- "$1" "$tmp/out" || fail "xbd ${*:2} does not report '$1': $(cat "$tmp/out")"
}

has_exited() {
	lab status --json | jq -e --arg host "$1" '.hosts[] | select(.name == $host) | .pid | not' >/dev/null
}

# A clean shutdown, unlike `lab kill`.
stop_daemon() {
	stop_guest "$1"
	kill "$(cut -d ' ' -f 1 "$state/pid/$1")"
	wait_until 60 has_exited "$1" || fail "$1 does not exit"
}

store_of() {
	printf '%s/node%s.store\n' "$(sed -n 's/^disks=//p' "$state/lab.conf")" "$1"
}
