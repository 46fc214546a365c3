#!/bin/bash
# SPDX-License-Identifier: BSD-2-Clause
# --force takes a used disk whole, but not while a partition is open. A node finds that store when its link leads to
# another disk, also as a user who may open only its own. With two loop devices, in namespaces that hide all other disks.
# Usage: disks_are_taken_and_found.sh XBD XBDD
set -u
if [ -z "${XBD_ALONE:-}" ]; then
	[[ $(id -u) = 0 && -c /dev/loop-control ]] || { echo "SKIP: needs root and loop devices"; exit 77; }
	XBD_ALONE=yes exec unshare --mount --net --uts "$0" "$@"
fi
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
xbd=("$1" --config "$dir/conf")
xbdd=("$dir/xbdd" --config "$dir/conf" --name host-0)
cp "$2" "$dir/xbdd"

fail() {
	echo "FAIL: $1"
	cat "$dir/out"
	exit 1
}

# Sets `device`, which ends with this process.
attach() {
	local fd
	truncate -s 300M "$1"
	device=$(losetup --find --show "$1") || exit 1
	exec {fd}<"$device"
	losetup -d "/proc/$$/fd/$fd"
	cp -a "$device" "$dir/dev"
	ln -s "/sys/block/${device#/dev/}" "$dir/block"
}

has_partition() {
	[ -e "/sys/block/${ours#/dev/}/${ours#/dev/}p$1" ]
}

starts() {
	local pid
	: >"$dir/out"
	"$@" "${xbdd[@]}" >"$dir/out" 2>&1 &
	pid=$!
	for _ in {1..300}; do
		grep -q ^ready "$dir/out" && break
		kill -0 $pid 2>/dev/null || break
		sleep 0.1
	done
	kill $pid 2>/dev/null
	wait $pid
	grep -q ^ready "$dir/out"
}

mkdir -p "$dir"/{dev/disk/by-id,block,run}
attach "$dir/other"
other=$device
attach "$dir/ours"
ours=$device
cp -a /dev/{null,zero,urandom} "$dir/dev"
mount -t tmpfs none /run && mount --bind "$dir/block" /sys/class/block && mount --bind "$dir/dev" /dev || exit 1
hostname host
ip link set lo up
printf 'run_dir = "%s/run"; meta = "%s/meta"; key_file = "%s/key"; node = { transport = "udp"; };\n' "$dir"{,,} >"$dir/conf"
"${xbd[@]}" key new >"$dir/out" 2>&1 || fail "no key"

printf 'label: gpt\n2048,2048\n4096,2048\n' |
	sfdisk --quiet --no-reread --no-tell-kernel "$ours" >"$dir/out" 2>&1 || fail "sfdisk"
dd if="$ours" of="$dir/table" bs=1M count=1 status=none
dd if=/dev/zero of="$ours" bs=1M count=1 conv=fsync status=none
! "${xbd[@]}" store format "$ours" >"$dir/out" 2>&1 || fail "the backup of a GPT is not seen"
dd if="$dir/table" of="$ours" conv=fsync status=none
partx --add "$ours" >"$dir/out" 2>&1 || fail "partx"
dd if=/dev/zero of="$ours" bs=1M count=1 conv=fsync status=none
IFS=: read -r major minor <"/sys/block/${ours#/dev/}/${ours#/dev/}p2/dev"
mknod /dev/part b "$major" "$minor"
sum=$(tail -c 1M "$ours" | cksum)
! "${xbd[@]}" store format "$ours" --force >"$dir/out" 2>&1 </dev/part || fail "a disk with an open partition is taken"
grep -q 'in use' "$dir/out" || fail "the cause is not named"
! "${xbd[@]}" store format "$ours" --force --journal 1G >"$dir/out" 2>&1 || fail "a journal larger than the disk"
has_partition 1 || fail "a refused command has removed a partition"
[ "$(tail -c 1M "$ours" | cksum)" = "$sum" ] || fail "a refused command has changed the disk"

link=/dev/disk/by-id/nvme-MODEL_SERIAL
ln -s "../../${ours#/dev/}" $link
"${xbd[@]}" node join "$ours" --force --listen 127.0.0.1 >"$dir/out" 2>&1 # it finds no systemd
grep -q $link "$dir/node/host-0.conf" || fail "the node is not set up"
[ "$(wipefs --no-act --force --noheadings -O LABEL "$ours")" = xbd-store ] || fail "it has other signatures than the store's"
! has_partition 1 || fail "a partition is left"

ln -sfn "../../${other#/dev/}" $link
[ "$("${xbdd[@]}" --find-store 2>"$dir/out")" = "$ours" ] || fail "--find-store names another disk"
"${xbd[@]}" host apply --cards >"$dir/out" 2>&1 || fail "the NICs are not set up at boot"
chmod 755 "$dir"
chmod 600 "$ours" "$other"
chown 977 "$ours" "$dir/key" "$dir/run"
starts setpriv --reuid 977 --regid 977 --clear-groups || fail "the node does not find its store"

rm "$ours"
! "${xbdd[@]}" --find-store >"$dir/out" 2>&1 || fail "another disk would be given to the daemon"
! starts || fail "the node starts without its store"
grep -q 'no other disk has the store' "$dir/out" || fail "the cause is not named"
! grep -q 'store format' "$dir/out" || fail "wrong advice"
