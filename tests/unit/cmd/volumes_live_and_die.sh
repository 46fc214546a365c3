#!/bin/bash
# SPDX-License-Identifier: BSD-2-Clause
# Nodes and volumes through the command line, against three storage daemons on loopback: what works,
# what is refused and that a refusal leaves nothing behind. Usage: volumes_live_and_die.sh XBD XBDD
set -u
xbd=$1
xbdd=$2
dir=$(mktemp -d)
base=$((20000 + RANDOM % 10000))
declare -A pid
# Names as clouds and Kubernetes give them; the others are short.
names=('' n1 n2 ip-10-0-12-34.eu-west-1.compute.example-3 n4)
n3=${names[3]}
claim=pvc-01234567-89ab-cdef-0123-456789abcdef
bad=0

# shellcheck disable=SC2317 # the trap runs it
cleanup() {
	for n in "${!pid[@]}"; do
		kill -KILL "${pid[$n]}"
		wait "${pid[$n]}"
	done 2>/dev/null
	rm -rf "$dir"
}
trap cleanup EXIT

fail() {
	echo "FAIL: $*"
	cat "$dir/out" 2>/dev/null
	bad=1
}

run() {
	"$xbd" --meta "$dir/meta" --run-dir "$dir/run" --key-file "$dir/key" "$@" >"$dir/out" 2>&1 </dev/null
}

# ok TEXT ARGUMENT...; refused TEXT ARGUMENT...
ok() {
	local want=$1
	shift
	if ! run "$@" || ! grep -qF -- "$want" "$dir/out"; then
		fail "xbd $*: wanted \"$want\""
	fi
}

refused() {
	local want=$1
	shift
	if run "$@" || ! grep -qF -- "$want" "$dir/out"; then
		fail "xbd $*: wanted a refusal \"$want\""
	fi
}

at() {
	echo "127.0.0.1:$((base + $1))"
}

# start NUMBER [COMMAND...]: the daemon with this number, by xbdd unless another command is given
start() {
	local command=("${@:2}")
	"${command[@]:-$xbdd}" --run-dir "$dir/run" --key-file "$dir/key" --name "${names[$1]}" --store "$dir/n$1" \
		--listen "$(at "$1")" --transport udp >>"$dir/log$1" 2>&1 &
	pid[$1]=$!
	for _ in $(seq 100); do
		run status "${names[$1]}" --check && return
		sleep 0.1
	done
	cat "$dir/log$1"
	echo "n$1 does not start"
	exit 1
}

stop() {
	kill "${pid[$1]}"
	wait "${pid[$1]}" 2>/dev/null
	unset "pid[$1]"
}

shards_of() {
	"$xbd" --meta "$dir/meta" node list --json |
		python3 -c 'import json, sys; print(sum(n["shards"] for n in json.load(sys.stdin)["nodes"]))'
}

ok 'key 1, fingerprint' key new
refused 'already exists and is not overwritten' key new
for i in 1 2 3; do
	many=4096
	[ $i != 3 ] || many=2 # n3 is soon full
	ok 'store UUID' store format "$dir/n$i" --size 256M --quick --shards-max $many
	start $i
	refused 'is named' node add other "$(at $i)"
	refused 'must be majority or in-sync' volume create v --size 1M --mode sync --nodes "$(at $i)"
	[ ! -e "$dir/meta/node/${names[$i]}" ] || fail 'a usage error has registered a node'
	ok "node ${names[$i]}" node add "${names[$i]}" "$(at $i)"
done
ok 'running' node info n1
ok 'running' node info "$n3"
refused 'is named "ip-10-0-12-34.eu-west-1.compute...."' node add "${n3%3}4" "$(at 3)"
ok 'node n1' node add n1 "$(at 1)" # again: no harm

ok 'nothing to move' node drain n1
refused 'node n1 is drained' volume create v1 --size 100M
run node undrain n1 || fail 'a drain cannot be cancelled'

ok '3 replicas, 1 shard' volume create v1 --size 100M
refused 'volume v1 already exists' volume create v1 --size 100M
refused 'holds 1 shard,' node remove n1
refused '1 replica cannot be moved' node drain n1 --dry-run
refused 'node n1 still holds 1 replica that no other node can take' node drain n1
ok '3 replicas' volume create v7 --size 10M # the refused drain has changed nothing
ok 'deleted' volume delete v7
run rebalance cancel || fail 'rebalance cancel fails without moves'
ok 'is paused' manager pause
ok '"paused": true' manager status --json
ok 'continues' manager resume
ok '"paused": false' manager status --json
ok 'cannot be spared' node maintenance n1 --force --dry-run
refused '--burst needs a limit' volume set v1 --replicas 2 --burst 5
ok '"replicas": 3' volume info v1 --json
ok 'run "xbd node end-maintenance n1"' node maintenance n1 --force
ok "nodes $n3, n1, n2 (shown for $n3): in maintenance" status
[ -z "$(sed -n '/^notes:/,$s/.*\[\(.*\)\]$/\1/p' "$dir/out" | sort | uniq -d)" ] || fail 'status repeats a note'
ok 'end-maintenance n2' status --json
ok 'maintenance has ended' node end-maintenance n1
refused 'cannot shrink' volume resize v1 --size 50M
ok '120 MiB, was 100 MiB' volume resize v1 --size 120M
ok '120 MiB' volume info v1
refused 'not enough space' volume create v2 --size 1T
refused '4 replicas need 4 nodes' volume create v2 --size 1G --replicas 4

# How writes are acknowledged is kept with the volume.
ok 'majority, a write needs at least 2 copies' volume info v1
ok '3 replicas' volume create v6 --size 10M --mode in-sync --min-copies 3
ok 'in-sync, a write needs at least 3 copies' volume info v6
ok '"mode": "in-sync"' volume list --json
ok '"name": "v6"' volume list --brief --json
run volume list --brief
[ "$(cat "$dir/out")" = $'v1\nv6' ] || fail 'volume list --brief prints more than the names'
ok 'deleted' volume delete v6

# A store that is full takes back what the others made.
refused 'has no room for more shards' volume create v2 --size 200M --shard-size 128M --thin
refused 'no volume "v2"' volume info v2
[ "$(shards_of)" = 3 ] || fail "shards of a volume that was not made are counted"

# Without a majority nothing is created, and the node that is down is named.
stop 2
refused 'node n2' volume create v2 --size 100M --replicas 2 --nodes n1,n2 --thin
ok '120 MiB' volume info v1
refused 'node n2' node info n2
run status
grep -q 'n1 *running' "$dir/out" || fail 'status does not show n1'
start 2
ok 'deleted' volume delete v1
ok 'no volumes' volume list
[ "$(shards_of)" = 0 ] || fail "shards of a deleted volume are counted"

# An export on another host, with a run directory of its own: its leases keep the volume alive.
ok '2 replicas' volume create $claim --size 10M --replicas 2 --nodes n1,n2
mkdir "$dir/run2"
cp -p "$dir/key" "$dir/key2" # a file of its own, which misses the steps of a rotation
: >"$dir/ready"
"$xbd" --meta "$dir/meta" --run-dir "$dir/run2" --key-file "$dir/key2" export $claim --transport udp >"$dir/ready" 2>"$dir/log" &
pid[export]=$!
for _ in $(seq 100); do
	! grep -q '^ready nbd+unix:' "$dir/ready" || break
	sleep 0.1
done
refused "volume $claim is in use" volume delete $claim
ok $claim volume info $claim
if "$xbd" --meta "$dir/meta" --run-dir "$dir/$(printf '%070d' 0)" --key-file "$dir/key" export $claim --take-over >"$dir/out" 2>&1 ||
	! grep -qF 'set a shorter run_dir' "$dir/out"; then
	fail 'the path of a control socket may be too long'
fi
kill -0 "${pid[export]}" || fail 'the export ended'

# New keys: who just changed to them is waited for, who did not is named.
ok 'key 2 was created' key rotate
ok 'key 2 is in use here' key rotate
refused 'a daemon on this machine (127.0.0.1) still uses it' key rotate
cp -p "$dir/key" "$dir/key2"
ok 'reloaded the keys' key load --run-dir "$dir/run2"
ok 'key 1 is rejected here' key rotate
grep -q 'waiting up to' "$dir/out" || fail 'the wait is not explained'
stop export
ok 'deleted' volume delete $claim

# A witness makes its store itself and helps a pair; it and a storage node cannot be mixed up.
start 4 "$xbd" witness run
ok ', witness' node add n4 "$(at 4)"
refused 'is a witness' volume create v5 --size 10M --replicas 1 --nodes n4
refused 'is not a witness' volume create v5 --size 10M --replicas 2 --witness "$n3"
ok '3 replicas' volume create v6 --size 10M
refused 'is not a witness' volume set v6 --replicas 2 --witness n1
ok '"replicas": 3,' --json volume info v6
ok 'deleted' volume delete v6
ok '2 replicas' volume create v5 --size 10M --replicas 2 --nodes n1,n2 --witness n4
stop 4
stop 1
refused 'is a witness store' node run --name n4 --store "$dir/n4" --listen "$(at 4)"
refused 'holds volume data' witness run --name n1 --store "$dir/n1" --listen "$(at 1)"
start 1
start 4 "$xbd" witness run
ok 'deleted' volume delete v5

# Another store under an old address: it is not touched until somebody says that it is meant.
ok '1 replica, 1 shard' volume create v3 --size 10M --replicas 1 --nodes n1
stop 1
rm "$dir/n1"
ok 'store UUID' store format "$dir/n1" --size 256M --quick --shards-max 2
start 1
refused 'either its disk was replaced' volume delete v3
refused 'registered with a different store' node add n1 "$(at 1)"
ok 'its store differs from the metadata' node info n1
# The same name on another machine, as clones have it, is no new disk of the node that is known.
ok 'store UUID' store format "$dir/clone" --size 256M --quick --shards-max 2
"$xbdd" --run-dir "$dir/run2" --key-file "$dir/key" --name n1 --store "$dir/clone" --listen "$(at 5)" \
	--transport udp >>"$dir/log5" 2>&1 &
pid[5]=$!
for _ in $(seq 100); do
	! run status n1 --check --run-dir "$dir/run2" || break
	sleep 0.1
done
refused 'two machines have a node named n1' node add n1 "$(at 5)"
refused 'two machines have a node named n1' volume create v8 --size 10M --replicas 1 --nodes "$(at 5)"
! grep -q -- --replace "$dir/out" || fail 'a clone is taken for a replaced disk'
stop 5
ok 'node n1' node add n1 "$(at 1)" --replace
ok 'running' node info n1
ok 'deleted' volume delete v3

# It has room for two shards: deleted ones make room for others, those of volumes that are there do not.
for _ in 1 2 3 4 5; do
	ok '1 replica, 1 shard' volume create v6 --size 10M --replicas 1 --nodes n1
	ok 'deleted' volume delete v6
done
ok '1 replica, 1 shard' volume create v6 --size 10M --replicas 1 --nodes n1
ok '1 replica, 1 shard' volume create v7 --size 10M --replicas 1 --nodes n1
refused 'has no room for more shards' volume create v8 --size 10M --replicas 1 --nodes n1
ok 'deleted' volume delete v6

# All 65,535 numbers were given out: those of deleted volumes serve again, if all nodes agree to it.
python3 - "$dir/meta/cluster" <<'END'
import re, sys
def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff
with open(sys.argv[1], "rb") as f:
    head, body = f.read().split(b"\n", 1)
version = int(re.search(rb"version=(\d+)", head)[1])
body = re.sub(rb'("next_shard": )\d+', rb"\g<1>65536", body)
head = b"xbd-meta 1 version=%d crc32c=%08x len=%d\n"
head %= version, crc32c(head % (version, 0, len(body)) + body), len(body)
with open(sys.argv[1], "wb") as f:
    f.write(head + body)
END
for _ in 1 2 3; do
	ok '3 replicas, 1 shard' volume create v8 --size 10M --replicas 3
	: >"$dir/ready"
	"$xbd" --meta "$dir/meta" --run-dir "$dir/run2" --key-file "$dir/key" export v8 --transport udp \
		--unix "$dir/v8.nbd" >"$dir/ready" 2>"$dir/log" &
	pid[export]=$!
	for _ in $(seq 200); do
		grep -q ready "$dir/ready" && break
		sleep 0.1
	done
	grep -q ready "$dir/ready" || fail "a volume with a number used before does not open: $(cat "$dir/log")"
	stop export
	ok 'deleted' volume delete v8
done
ok 'deleted' volume delete v7
stop 2
refused 'requires all nodes' volume create v9 --size 10M --replicas 1 --nodes n1
exit $bad
