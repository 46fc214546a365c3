# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Snapshots in a lab. A test sources lib.bash first, then this.

# shellcheck source=tests/system/commands.bash
. "$tree/tests/system/commands.bash"

declare -A sums=()

# sum_of VOLUME[@NAME]: the SHA-256 of its content, through an export of its own.
sum_of() {
	local pid status=0
	: >"$tmp/sum.log"
	nsenter --net="/run/netns/xbdlab-$lab_name-export" -- "$build/user/cmd/xbd" --config "$state/xbd.conf" \
		export "$1" --name sum --unix "$tmp/sum.sock" --transport udp >"$tmp/sum.log" 2>&1 &
	pid=$!
	wait_until 60 grep -q ^ready "$tmp/sum.log" || fail "no export of $1: $(cat "$tmp/sum.log")" >&2
	nbdcopy "nbd+unix:///sum?socket=$tmp/sum.sock" - | sha256sum || status=1
	kill "$pid"
	wait "$pid" && return $status
}

# take_snapshot NAME: of vol0, which is exported and idle. check_snapshots expects what vol0 holds now.
take_snapshot() {
	sums[$1]=$(nbdcopy "$uri" - | sha256sum)
	xbd snapshot create "vol0@$1"
}

delete_snapshot() {
	xbd snapshot delete "vol0@$1"
	unset "sums[$1]"
}

# check_snapshots WHEN [VOLUME]
check_snapshots() {
	local name
	for name in "${!sums[@]}"; do
		[ "$(sum_of "${2:-vol0}@$name")" = "${sums[$name]}" ] || fail "$1: snapshot $name has changed"
	done
}

# snapshots_are FILTER: a jq condition on the list of all snapshots.
snapshots_are() {
	xbd snapshot list --json | jq -e ".snapshots | $1" >/dev/null
}

all_are_complete() {
	snapshots_are 'length > 0 and all(.state == "complete")'
}

has_finding() {
	xbd status --json | jq -e --arg code "$1" 'any(.warnings[]; .code == $code)' >/dev/null
}

# The stores hold nothing but live data, and the two copies of their list of cuts, which go with a checkpoint.
space_is_back() {
	xbd df --json | jq -e '([.volumes[].used] | add // 0) as $live | all(.nodes[]; .used != null and .used <= $live + 8192)' >/dev/null
}

# corrupt NODE BYTE|REGEX: changes the blocks that are filled with this byte, or whose start matches.
corrupt() {
	python3 - "$(store_of "$1")" "$2" <<-'END'
		import mmap, os, re, sys
		what = sys.argv[2]
		pattern = re.compile(re.escape(bytes([int(what)]) * 500) if what.isdigit() else what.encode(), re.S)
		with open(sys.argv[1], "r+b") as f:
		    store = mmap.mmap(f.fileno(), 0)
		    at = hits = 0
		    while at < len(store):
		        try:
		            at = os.lseek(f.fileno(), at, os.SEEK_DATA)
		        except OSError:
		            break
		        if pattern.match(store, at):
		            store[at + 2000:at + 2016] = os.urandom(16)
		            hits += 1
		        at += 4096
		    assert hits
	END
}

# lost_ranges_are JSON: [["VOLUME[@SNAPSHOT]", offset, length...]...], as status reports them
lost_ranges_are() {
	xbd status --json | jq -e --argjson want "$1" '[.warnings[] | select(.code == "DATA_LOST") |
		[([.name, .snapshot // empty] | join("@")), (.ranges[] | .offset, .length)]] | sort == $want' >/dev/null
}
