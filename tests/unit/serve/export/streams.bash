# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash disable=SC2154
# Two clusters for xbd send and receive: `cli` is the source with nodes n1 to n3, `far` has n4 to n6.
# A test sources lib.bash first.

far_xbd=("$xbd" --meta "$dir/far-meta" --run-dir "$dir/far-run")
far() {
	"${far_xbd[@]}" "$@"
}

start_clusters() {
	local i side
	for i in 1 2 3 4 5 6; do
		((i <= 3)) && side=cli || side=far
		cli store format "$dir/s$i" --size 512M --quick >/dev/null
		node $i
		$side node add "n$i" "127.0.0.1:$((port + i))" --host "n$i" >/dev/null
	done
}

# far_export NAME VOLUME OPTION...: for `io NAME`
far_export() {
	start "$1" "${far_xbd[@]}" export "$2" --name "$1" --transport udp --unix "$dir/$1.nbd" "${@:3}"
}

# snap VOLUME NAME: takes a snapshot of an exported volume, and keeps an image of it.
snap() {
	cli snapshot create "$1@$2" >/dev/null
	qemu-img convert -f raw -O raw "$(uri "$1")" "$dir/$2.img"
}

# matches VOLUME[@NAME] IMAGE OPTION...: in the far cluster
matches() {
	far_export seen "$1" "${@:3}"
	[ "$(nbdinfo --size "$(uri seen)")" = "$(stat -c %s "$dir/$2.img")" ] || fail "$1 has another size than $2"
	qemu-img compare -q -f raw -F raw "$(uri seen)" "$dir/$2.img" || fail "$1 differs from $2"
	stop seen
}

# refused TEXT COMMAND...
refused() {
	! "${@:2}" >"$dir/out" 2>"$dir/err" || fail "line ${BASH_LINENO[0]}: it succeeded"
	grep -qF -- "$1" "$dir/err" || fail "line ${BASH_LINENO[0]}: no \"$1\" in: $(cat "$dir/err")"
}

# snapshots_of cli|far VOLUME: name, ID and time of each
snapshots_of() {
	"$1" snapshot list "$2" --json | jq -c '.snapshots | map([.name, .id, .created])'
}
