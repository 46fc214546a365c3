# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# For tests of the manager and of commands that change volumes.

state=/run/xbd-lab/$lab_name

x() {
	lab xbd export "$@"
}

# Runs xbd in the background on the exporting host, and sets $spawned to its process.
spawn_xbd() {
	nsenter --net="/run/netns/xbdlab-$lab_name-export" "$build/user/cmd/xbd" --config "$state/xbd.conf" "$@" \
		>>"$state/log/spawned" 2>&1 &
	spawned=$!
}

volume_uri() {
	printf 'nbd+unix:///%s?socket=%s/%s.sock' "$1" "$state" "$1"
}

export_volume() {
	rm -f "$state/$1.sock"
	spawn_xbd export "$1" --unix "$state/$1.sock" --transport udp
	wait_until 30 test -S "$state/$1.sock" || fail "volume $1 is not exported"
}

# with_export VOLUME COMMAND...: qemu-io commands on a volume that is not exported otherwise.
with_export() {
	export_volume "$1"
	io "$(volume_uri "$1")" "${@:2}" >/dev/null || fail "volume $1: ${*:2}"
	kill "$spawned"
	wait "$spawned" || true
}

placement() {
	x volume list --json | jq -c '[.volumes[] | [.name, [.shards[].members[] | .node + (.move // "")]]]'
}

# All volumes have their number of replicas, in sync and on none of these nodes.
# shellcheck disable=SC2120 # the list may be empty
healed_without() {
	x volume list --json | jq -e --args 'all(.volumes[]; .replicas as $n | all(.shards[].members;
		length == $n and all(.[]; .node | IN($ARGS.positional[]) | not)))' "$@" >/dev/null &&
		x status --json | jq -e 'all(.cluster.volumes[]; .copies == .replicas)' >/dev/null
}

# has_note CODE: in the warnings or the notes of status
has_note() {
	x status --json | jq -e --arg code "$1" 'any(.warnings[], .notes[]; .code == $code)' >/dev/null
}

is_empty() {
	x df --json | jq -e --arg node "$1" 'any(.nodes[]; .name == $node and .used != null and .used < 1048576)' >/dev/null
}
