# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Compares the output of a release with today's. It needs fail and note.

# still_there WHAT OLD NEW: every line of the file OLD, which is not empty, is in NEW.
still_there() {
	local gone
	[ -s "$2" ] || fail "found no $1 in the release"
	gone=$(comm -23 <(sort -u "$2") <(sort -u "$3"))
	[ -z "$gone" ] || fail "released $1 that are gone: $(tr '\n' ' ' <<<"$gone")"
	note "$(sort -u "$2" | wc -l) $1 are still there"
}

# The path and type of each value in a JSON text, with all array indexes as 0.
json_keys() {
	jq -r '[paths as $p | ($p | map(if type == "number" then "0" else . end) | join(".")) +
		":" + (getpath($p) | type)] | unique[]'
}
