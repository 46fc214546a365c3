# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Three nodes, and the export services of the hosts h1, h2..., on loopback.
tests=$(dirname "${BASH_SOURCE[0]}")/../../..
# shellcheck source=tests/unit/serve/export/lib.bash
. "$tests/unit/serve/export/lib.bash"
meta=$dir/meta
export PYTHONPATH=$tests/system

# on HOST ARGUMENT...
on() {
	"$xbd" --config "$dir/$1.conf" "${@:2}"
}

cli() {
	on h1 "$@"
}

# The host of io().
host=h1
uri() {
	printf 'nbd+unix:///%s?socket=%s' "$1" "$dir/$host/${1%@*}.nbd"
}

# await WHAT COMMAND...
await() {
	local end=$((SECONDS + 40))
	until "${@:2}" >"$dir/said" 2>&1; do
		((SECONDS < end)) || fail "not $1: $(cat "$dir/said")"
		sleep 0.05
	done
}

# refused TEXT COMMAND...
refused() {
	! "${@:2}" >"$dir/said" 2>&1 || fail "accepted: ${*:2}"
	grep -q -e "$1" "$dir/said" || fail "${*:2}: $(cat "$dir/said")"
}

# Before make_cluster, to keep the metadata in an etcd at $url.
start_etcd() {
	local program peer=http://127.0.0.1:$((port + 11))
	for program in etcd curl; do
		command -v $program >/dev/null || { echo "no $program"; exit 77; }
	done
	url=http://127.0.0.1:$((port + 10))
	meta=etcd:$url
	spawn etcd etcd --data-dir "$dir/etcd" --listen-client-urls "$url" --advertise-client-urls "$url" \
		--listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer"
	await "etcd" curl -sf --noproxy '*' "$url/health"
}

make_cluster() {
	local h i
	mkdir -m 700 "$dir/keys"
	for h in h1 h2; do
		cat >"$dir/$h.conf" <<EOF
meta = "$meta";
run_dir = "$dir/$h";
export = { transport = "udp"; host = "$h"; volume_key = "$dir/keys/"; };
etcd = { copy_dir = "$dir/$h.cache"; };
EOF
	done
	for i in 1 2 3; do
		cli store format "$dir/s$i" --size 256M --quick >/dev/null
		node "$i"
		cli node add "n$i" "127.0.0.1:$((port + i))" --host "n$i" >/dev/null 2>&1
	done
}

create() {
	cli volume create "$1" --size 8M --thin "${@:2}" >"$dir/said" 2>&1 || fail "$(cat "$dir/said")"
}

start_service() {
	start "$1" python3 "$tests/unit/serve/service/unit.py" "$xbd" --config "$dir/$1.conf" service run
}

stop_service() {
	stop "$1"
	! grep -E 'worker .* (was ended by signal|has exited)' "$dir/$1.log" || fail "a worker has crashed"
}

count_starts() {
	grep -c '^ready [0-9]' "$dir/$1.out"
}

has_started_after() {
	(($(count_starts "$1") > $2))
}

# worker_of HOST VOLUME: its process ID. Fails while the volume is closed.
worker_of() {
	on "$1" worker list | awk -v v="$2" '$3 == v && $4 != "starting" { print $2; found = 1 } END { exit !found }'
}

is_closed() {
	! worker_of "$@"
}
