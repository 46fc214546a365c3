# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# For tests that open a damaged last copy.
. "$(dirname "$0")/manager.bash"

# remedy CODE NAME: the first command in that finding.
remedy() {
	jq -er --arg code "$1" --arg name "$2" \
		'.warnings[] | select(.code == $code and .name == $name) | .remedy | capture("\"xbd (?<c>[^\"]*)").c' "$tmp/status"
}

# run_until TEXT COMMAND...
run_until() {
	: >"$state/log/spawned"
	spawn_xbd "${@:2}" --unix "$state/$3.sock" --transport udp
	wait_until 60 grep -q -- "$1" "$state/log/spawned" || fail "xbd ${*:2}: $(cat "$state/log/spawned")"
}

stop_spawned() {
	kill "$spawned"
	wait "$spawned" || true
}
