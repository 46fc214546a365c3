# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Storage nodes n1, n2... and exports on loopback over UDP, for tests that take XBD and XBDD as their
# arguments. All of it is gone afterwards.
set -euo pipefail
xbd=$1 xbdd=$2
command -v qemu-io >/dev/null || { echo "no qemu-io"; exit 77; }

dir=$(mktemp -d "${TMPDIR:-/var/tmp}/xbd-loopback.XXXXXX")
declare -A pid=()
port=$((20000 + $$ % 750 * 16)) # tests that run side by side have neighbouring process ids

cleanup() {
	local status=$?
	trap - EXIT
	[ $status = 0 ] || tail -v -n 20 "$dir"/*.log || true
	[ ${#pid[@]} = 0 ] || kill -KILL "${pid[@]}" 2>/dev/null || true
	rm -rf "$dir"
	exit $status
}
trap cleanup EXIT
trap 'exit 143' TERM INT

fail() {
	echo "FAIL: $*"
	exit 1
}

cli() {
	"$xbd" --meta "$dir/meta" --run-dir "$dir/run" "$@"
}

# spawn NAME COMMAND...: a background job opens its files at some later time, so the output of a
# predecessor is removed here.
spawn() {
	: >"$dir/$1.out"
	"${@:2}" >"$dir/$1.out" 2>>"$dir/$1.log" </dev/null &
	pid[$1]=$!
}

# await_line FILE TEXT
await_line() {
	local i
	for ((i = 0; i < 300; i++)); do
		! grep -qs "$2" "$dir/$1" || return 0
		sleep 0.1
	done
	fail "no \"$2\" in $1"
}

# Start a daemon: start NAME COMMAND..., and wait for its line.
start() {
	local name=$1 i
	spawn "$@"
	for ((i = 0; i < 400; i++)); do
		! grep -q '^ready ' "$dir/$name.out" || return 0
		kill -0 "${pid[$name]}" 2>/dev/null || fail "$name ended during start"
		sleep 0.05
	done
	fail "$name is not ready"
}

node() {
	start "n$1" "$xbdd" --name "n$1" --store "$dir/s$1" --listen "127.0.0.1:$((port + $1))" \
		--transport udp --run-dir "$dir/run"
}

stop() {
	local id=${pid[$1]}
	unset "pid[$1]"
	kill "$id"
	wait "$id" || fail "$1 did not end cleanly: $?"
}

# export_volume VOLUME
export_volume() {
	start "$1" "$xbd" --meta "$dir/meta" --run-dir "$dir/run" export "$1" --transport udp --unix "$dir/$1.nbd"
}

uri() {
	printf 'nbd+unix:///%s?socket=%s' "$1" "$dir/$1.nbd"
}

# qemu-io on a volume: io VOLUME COMMAND...
io() {
	local args=() c
	for c in "${@:2}"; do args+=(-c "$c"); done
	timeout 60 qemu-io -f raw "${args[@]}" "$(uri "$1")" >"$dir/io.out" 2>&1 || {
		cat "$dir/io.out"
		fail "qemu-io $*"
	}
	! grep -i 'failed' "$dir/io.out" || fail "qemu-io $*"
}
