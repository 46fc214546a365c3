# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Shared by the system tests. Each test is a script named by the sentence it proves; it makes a lab
# of its own and exits 0 (holds), 1 (does not) or 77 (cannot be tried here; the reason is printed).
# Whatever happens, its lab, its processes and its files are gone afterwards.
#
# A test sets `limit` to its seconds if 240 do not suit and then sources this file.

set -euo pipefail

tree=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=${XBD_BUILD:-$tree/build}
test_name=$(basename "$0")
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
export LC_ALL=C.UTF-8 # numbers with a point and messages in English

# The whole test runs under a time limit, in a process group of its own.
# exec keeps the process id, so the mark is that of our parent, `timeout`.
if [ "${XBD_TEST_LIMITED:-}" != "$PPID" ]; then
	XBD_TEST_LIMITED=$$ exec timeout --kill-after=20 "${limit:-240}" "$0" "$@"
fi

# shellcheck source=tests/system/manual.bash
. "$tree/tests/system/manual.bash"

lab_name=${XBD_TEST_TAG:-t${RANDOM}x}$$ # unique among tests that run side by side
tmp=
uri=
failed_at=

note() {
	printf '%s: %s\n' "$test_name" "$*"
}

fail() {
	note "FAIL: $*"
	failed_at=
	exit 1
}

skip() {
	note "SKIP: $*"
	exit 77
}

lab() {
	"$tree/scripts/lab" --name "$lab_name" "$@"
}

# Start a lab with the given options of `lab up`; sets uri. Its idle guest keeps the volume open between a test's
# clients, with its counters and resyncs.
lab_up() {
	local out dir=/run/xbd-lab/$lab_name
	out=$(lab up --guest on "$@") || {
		note "lab up $* failed"
		return 1
	}
	uri=$(uri_of "$out")
	# The programs that a test starts itself get the packaged settings too.
	[ ! -e "$dir/packaged.conf" ] || cp "$dir/packaged.conf" "$dir/xbd.conf"
}

# For tests of XDP, and of faults on that datapath: the packaged settings select it on a physical NIC, but not on a veth.
lab_up_xdp() {
	lab_up --prefer-xdp "$@"
}

# stop_guest HOST: a service that stops with a client leaves the volume open, for its next start.
stop_guest() {
	local name=$1-guest guest_pid
	[ -e "/run/xbd-lab/$lab_name/pid/$name" ] || return 0
	read -r guest_pid _ <"/run/xbd-lab/$lab_name/pid/$name"
	grep -qs guest.py "/proc/$guest_pid/cmdline" || return 0
	kill "$guest_pid"
	wait_until 30 test ! -e "/proc/$guest_pid/exe" || fail "the guest does not exit"
}

# declare_lost NODE,...: on `export`, as the manual does it.
declare_lost() {
	local command dir=/run/xbd-lab/$lab_name
	stop_guest export
	nsenter --net="/run/netns/xbdlab-$lab_name-export" -- "$build/user/cmd/xbd" --config "$dir/export.conf" \
		export vol0 --lost "$1" >"$tmp/lost" 2>&1 &
	command=$!
	wait_until 60 grep -q ^ready "$tmp/lost" || fail "vol0 does not open without $1: $(cat "$tmp/lost")"
	kill $command
	wait $command || fail "$(cat "$tmp/lost")"
}

# The process that has vol0 open: in the service, a worker.
serving_pid() {
	lab xbd export status vol0 --json | jq -e .pid
}

uri_of() {
	printf '%s\n' "$1" | sed -n 's/^uri: //p' | tail -n 1
}

show_logs() {
	local log
	for log in /run/xbd-lab/"$lab_name"/log/*; do
		[ -s "$log" ] || continue
		printf -- '---- end of %s\n' "${log##*/}"
		tail -n 12 "$log"
	done
}

cleanup() {
	local status=$?
	trap - EXIT INT TERM ERR
	trap '' PIPE # whoever read our output may be gone
	set +e
	if [ $status != 0 ] && [ $status != 77 ]; then
		[ $status != 143 ] || note "FAIL: ran into the time limit"
		[ -z "$failed_at" ] || note "FAIL: $failed_at"
		lab status 2>/dev/null
		show_logs
	fi
	# shellcheck disable=SC2046
	kill $(jobs -p) 2>/dev/null
	lab down
	[ -z "$tmp" ] || rm -rf "$tmp"
	exit $status
}
trap cleanup EXIT
# A command that ends the test by `set -e` may print nothing.
set -E
trap '[[ $- != *e* ]] || failed_at="line $LINENO of ${BASH_SOURCE[0]##*/}, called from lines ${BASH_LINENO[*]}"' ERR
trap 'exit 143' TERM
trap 'exit 130' INT

[ "$EUID" = 0 ] || skip "needs root"
[ -x "$build/user/cmd/xbdd" ] || fail "no daemons in $build: run scripts/build"
ip netns add "probe$lab_name" 2>/dev/null || skip "cannot make network namespaces here"
ip netns del "probe$lab_name"

for program in jq fio qemu-io qemu-img nbdcopy nbdinfo mke2fs e2fsck python3; do
	command -v "$program" >/dev/null || skip "no $program: run scripts/deps"
done

# Files in memory if there is room, so that the disk does not set the pace.
if [ "$(df --output=avail -k /dev/shm 2>/dev/null | tail -n 1)" -gt $((2 << 20)) ]; then
	tmp=$(mktemp -d /dev/shm/xbdtest.XXXXXX)
else
	tmp=$(mktemp -d /var/tmp/xbdtest.XXXXXX)
fi

# by_length SHORT LONG: print LONG under `scripts/test --full`, else SHORT.
by_length() {
	if [ "${XBD_TEST_FULL:-}" = 1 ]; then
		printf '%s\n' "$2"
	else
		printf '%s\n' "$1"
	fi
}

# Whether this machine runs XDP and TC programs, found out without xbd; if not, $no_bpf says why.
has_bpf() {
	no_bpf=$("$tree/scripts/lab.d/probe-bpf") && return 0
	[ $? = 77 ] || fail "the probe for BPF is broken"
	return 1
}

need_bpf() {
	has_bpf || skip "$no_bpf"
}

# One number of a daemon's counters: counter NODE JQ-PATH.
counter() {
	lab stats "$1" --json | jq -e "$2 | numbers"
}

# wait_until SECONDS COMMAND...: poll until it succeeds.
wait_until() {
	local end=$((SECONDS + $1)) backoff=0.05
	shift
	until "$@"; do
		[ $SECONDS -lt $end ] || return 1
		sleep $backoff
		backoff=0.2
	done
}

# State of every replica that belongs to a node, as the exporting host sees it, once per shard.
replica_states() {
	lab status --json |
		jq -r --arg node "node$1" '."'"${2:-export}"'".shards[].replicas[] | select(.node == $node) | .state'
}

node_is_synced() {
	local states
	states=$(replica_states "$@" | sort -u) && [ "$states" = synced ]
}

all_are_synced() {
	lab status --json | jq -e '.export | .serving and all(.shards[].replicas[]; .state == "synced")' >/dev/null
}

# ... and every replica, not only a majority, has acknowledged all writes.
all_are_settled() {
	lab status --json | jq -e '.export | .serving and
		all(.shards[].replicas[]; .state == "synced" and .inflight_bytes == 0 and .lag_regions == 0)' >/dev/null
}

# After need_bpf: fail unless these nodes receive through AF_XDP.
expect_xdp() {
	local node
	for node; do
		[[ $(lab stats "$node" --json | jq -r .net.mode) = xdp* ]] || fail "node $node does not use XDP"
	done
}

# The checker as a load in the background, until load_end: load_begin SEED SOCKET...
# It runs at full speed only under --full or with CHECKER_RATE=0.
load_begin() {
	rm -f "$tmp/state.writes"
	CHECKER_RATE=${CHECKER_RATE:-$(by_length 500 0)} \
		python3 "$tree/tests/system/checker.py" 100000 "$1" "$tmp/state" "${@:2}" >"$tmp/checker" 2>&1 &
	checker=$!
	wait_until 60 test -s "$tmp/state.writes" || fail "the load does not start: $(cat "$tmp/checker")"
}

# load_has_written WHEN WRITES
load_has_written() {
	kill -0 "$checker" 2>/dev/null || fail "$1: $(cat "$tmp/checker")"
	(($(<"$tmp/state.writes") >= $2))
}

# load_goes_on [WHEN [WRITES]]: the load has found nothing wrong and gets WRITES more acknowledged. The
# default is more than can be in flight, so some of them are new.
load_goes_on() {
	wait_until 60 load_has_written "${1:-}" $(($(<"$tmp/state.writes") + ${2:-40})) || fail "${1:-}: the load is stuck"
}

load_end() {
	kill "$checker" 2>/dev/null || true
	wait "$checker" || fail "$(cat "$tmp/checker")"
	cat "$tmp/checker"
}

# As load_end, but the load must not have seen an error or lost its connection.
load_end_without_errors() {
	load_end
	grep -q ' 0 errors, 1 connections' "$tmp/checker" || fail "the load saw errors"
}

# expect_breaks COUNT SECONDS: the load lost its connection COUNT times or more. The median time to the next reply
# is below SECONDS, and the longest at most a second more. For tests that run alone.
expect_breaks() {
	note "from the death to the first reply: $(jq -r '.breaks | sort | map(. * 100 | round / 100) |
		"\(length) times, median \(.[(length - 1) / 2 | floor]) s, longest \(.[-1]) s"' "$tmp/state")"
	jq -e ".breaks | sort | length >= $1 and .[(length - 1) / 2 | floor] < $2 and max < $2 + 1" "$tmp/state" >/dev/null ||
		fail "expected $1 takeovers within $2 s"
}

# Every block the load wrote holds what it may hold: check_blocks WHEN SOCKET...
check_blocks() {
	python3 "$tree/tests/system/checker.py" 0 0 "$tmp/state" "${@:2}" || fail "$1"
}

# The exporting host starts again with other settings, as in xbd.conf: export_with 'fan_out = false;'
export_with() {
	sed -i "s/^export = .*/export = { $1 };/" "/run/xbd-lab/$lab_name/xbd.conf"
	lab kill export
	lab start export
}

# A file system image with real files in it: make_fs FILE SIZE.
make_fs() {
	local from=/usr/share/doc
	[ -d "$from/gcc" ] || from=/usr/lib/python3
	mkdir -p "$tmp/files"
	find "$from" -type f -size -256k | awk 'NR <= 3000' | tar -cf - --no-recursion -T - 2>/dev/null |
		tar -xf - -C "$tmp/files"
	truncate -s "$2" "$1"
	mke2fs -q -t ext4 -F -d "$tmp/files" "$1"
	rm -rf "$tmp/files"
}

# Compare the volume with a file and check the file system on the copy: check_fs FILE URI.
check_fs() {
	qemu-img convert -f raw -O raw "$2" "$tmp/back"
	truncate -s "$(stat -c %s "$1")" "$tmp/back"
	cmp "$1" "$tmp/back" || fail "what came back differs"
	e2fsck -fn "$tmp/back" >"$tmp/fsck" 2>&1 || {
		cat "$tmp/fsck"
		fail "e2fsck finds damage"
	}
	rm -f "$tmp/back"
}

# qemu-io on the volume: io URI COMMAND...
io() {
	local at=$1 c args=()
	shift
	for c in "$@"; do
		args+=(-c "$c")
	done
	qemu-io -f raw "${args[@]}" "$at"
}

# Random writes and reads with every block verified: fio_verify SECONDS|SIZE [OPTION...]
# A SIZE such as 16M is that much I/O, however long it takes. Each run writes other data, so what an
# earlier run left cannot hide a lost write.
fio_verify() {
	local fio_length=(--time_based --runtime="$1")
	[[ $1 != *M ]] || fio_length=(--io_size="$1")
	shift
	fio --name=verify --ioengine=nbd --uri="$uri" --rw=randrw --bsrange=512-128k --blockalign=512 \
		--iodepth=32 --verify=crc32c --verify_fatal=1 --verify_backlog="$(by_length 64 512)" --verify_state_save=0 \
		--size=64M --randseed=$((RANDOM + 1)) "${fio_length[@]}" --output-format=json --output="$tmp/fio.json" "$@" || {
		tail -n 30 "$tmp/fio.json"
		fail "fio: an error or data that is not what was written"
	}
	note "$(jq -r '.jobs[0] | "read \(.read.total_ios) operations, \(.read.io_bytes / 1048576 | floor) MiB, wrote \(.write.total_ios), \(.write.io_bytes / 1048576 | floor) MiB"' "$tmp/fio.json")"
	[ "$(jq '.jobs[0].write.total_ios' "$tmp/fio.json")" -gt 0 ] || fail "fio wrote nothing"
}

# delete_undo_snapshots VOLUME: those that its rollbacks have left.
delete_undo_snapshots() {
	local name
	for name in $(xbd snapshot list "$1" --json | jq -r '.snapshots[].name | select(startswith("xbd-undo-"))'); do
		xbd snapshot delete "$1@$name"
	done
}
