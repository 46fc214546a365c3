#!/bin/sh
# SPDX-License-Identifier: BSD-2-Clause
# `xbd store check` finds damage, changes nothing unless told to, corrects what has a second copy, and
# exits like fsck. Usage: stores_are_checked.sh XBD
set -u
xbd=$1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
store=$dir/store
bad=0

# check STATUS TEXT OPTION...
check() {
	want_status=$1
	want=$2
	shift 2
	"$xbd" store check "$store" "$@" >"$dir/out" 2>&1
	status=$?
	if [ $status != "$want_status" ] || ! grep -qF -- "$want" "$dir/out"; then
		echo "FAIL: store check $*: status $status, wanted $want_status and \"$want\":"
		cat "$dir/out"
		bad=1
	fi
}

# damage OFFSET
damage() {
	printf 'rot' | dd of="$store" bs=1 seek="$1" conv=notrunc status=none
}

is_written() {
	python3 -c 'import os, sys; sys.exit(os.lseek(os.open(sys.argv[1], os.O_RDONLY), 0, os.SEEK_HOLE) < 64 << 20)' "$1"
}

"$xbd" store format "$store" --size 64M >/dev/null || exit 1
"$xbd" store format "$dir/quick" --size 64M --quick >/dev/null || exit 1
case $(stat -f -c %T "$dir") in
ext2/ext3 | xfs)
	if ! is_written "$store" || is_written "$dir/quick"; then
		echo "FAIL: a new file must be written in full, except with --quick"
		bad=1
	fi
	;;
esac
check 0 'clean'

# udevd locks a disk for reading while it looks at it: every command waits for that.
looked_at() {
	rm -f "$dir/held"
	(flock -s 9 && : >"$dir/held" && sleep 0.5) 9<"$store" &
	while [ ! -e "$dir/held" ]; do sleep 0.02; done
}
for command in check info 'format --force'; do
	looked_at
	# shellcheck disable=SC2086
	"$xbd" store $command "$store" >"$dir/out" 2>&1 || {
		echo "FAIL: store $command does not wait: $(cat "$dir/out")"
		bad=1
	}
done
damage $((256 * 1024 + 50)) # second copy of the superblock
damage $((1024 * 1024 + 80)) # first copy of the first shard page
cp "$store" "$dir/before"
check 4 '101 superblock: this copy is damaged: copy 1'
check 4 '201 shard page: one of two copies is damaged: page 0' --json
cmp "$store" "$dir/before" || {
	echo "FAIL: looking changed the store"
	bad=1
}
check 1 'corrected' --repair
check 0 'clean'
for copy in 0 1 2; do
	damage $((copy * 256 * 1024 + 50))
done
check 8 'no two of the four superblocks agree'

# LeakSanitizer does not work under strace.
if ASAN_OPTIONS=detect_leaks=0 strace -o /dev/null -e inject=io_uring_setup:error=EPERM \
	"$xbd" store format "$dir/new" --size 64M 2>"$dir/out" || ! grep -q kernel.io_uring_disabled "$dir/out" ||
	[ -e "$dir/new" ]; then
	echo "FAIL: without io_uring, store format must name the remedy and leave no file: $(cat "$dir/out")"
	bad=1
fi
exit $bad
