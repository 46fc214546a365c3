# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Refilling a new disk with $mib MiB of one pattern. A test sources lib.bash first, then this.

mib=32

write_pattern() {
	io "$uri" "write -P 0x5a 0 ${mib}M" flush >/dev/null
	wait_until 60 all_are_settled || fail "the writes have not reached all nodes"
}

check_pattern() {
	io "$uri" "read -P 0x5a 0 ${mib}M" >"$tmp/out" || fail "from the new disks: $(cat "$tmp/out")"
}

direct_blocks() {
	counter export .co.direct_repairs
}

# Were so many blocks repaired since begin_refill?
has_repaired() {
	[ "$(counter export .co.repairs)" -ge $((repairs_before + $1)) ]
}

# begin_refill NODE
begin_refill() {
	repairs_before=$(counter export .co.repairs)
	lab kill "$1"
	lab wipe "$1"
	lab start "$1"
	lab xbd export status >/dev/null || true # wakes an idle volume
}

refill() {
	begin_refill "$1"
	wait_until 60 has_repaired $((mib * 256)) || fail "node $1 is not filled"
	wait_until 60 all_are_synced || fail "node $1 is not synced"
}

unreachable_nodes() {
	lab xbd export doctor | grep -o 'node. cannot reach node node.' | sort | paste -sd, || true
}
