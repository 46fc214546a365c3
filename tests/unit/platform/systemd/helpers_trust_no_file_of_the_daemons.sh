#!/bin/bash
# SPDX-License-Identifier: BSD-2-Clause
# Usage: helpers_trust_no_file_of_the_daemons.sh SOURCE-DIR
# The units' root helpers, with mocks of xbd and systemd, in a mount namespace with its own /run and users.
set -eu
if [ $# = 1 ]; then
	if [ "$(id -u)" != 0 ] || ! unshare --mount true; then
		echo "SKIP: needs root"
		exit 77
	fi
	exec unshare --mount "$0" "$1" inside
fi
fail() {
	echo "FAIL: $*"
	exit 1
}
mount -t tmpfs -o mode=755 tmpfs /run
mount -t tmpfs -o mode=755 tmpfs /var/lib
mkdir /run/{bin,disks,udev,xbd}
for file in passwd group; do grep '^root:' /etc/$file >/run/$file; done
echo xbd:x:999:999::/:/bin/false >>/run/passwd
echo xbd:x:999: >>/run/group
for file in passwd group; do mount --bind /run/$file /etc/$file; done
chown xbd: /run/xbd
for helper in prepare wait-online; do sed 's,@bindir@,/run/bin,' "$1/$helper.in" >/run/bin/$helper; done
printf '#!/bin/sh\ncat /run/settings\n' >/run/bin/xbd
printf '#!/bin/sh\ncat /run/store\n' >/run/bin/xbdd
printf '#!/bin/sh\ncat /run/systemd-says\n' >/run/bin/systemctl
printf '#!/bin/sh\n' | tee /run/bin/udevadm >/run/bin/sleep
chmod +x /run/bin/*
PATH=/run/bin:$PATH
echo 1 >/run/systemd-says
echo intact >/run/disks/canary

start_node() {
	echo 'key_file = "/run/none";' >/run/settings
	echo "$1" >/run/store
	timeout 20 prepare xbdd@a.service a 2>&1 || fail "prepare fails with the store $1"
}

ln -s /run/disks/canary /run/xbd/xbdd@a.service.pause
ln -s /run/disks/canary /run/xbd/link
ln -s /run/disks /run/xbd/dir
ln /run/disks/canary /run/xbd/hard
ln -s xbd/link /run/own-link
for store in /run/xbd/{link,dir/canary,hard} /run/own-link; do
	start_node "$store" | grep -q 'is not given' || fail "$store is not reported"
	[ "$(stat -c %U /run/disks/canary) $(cat /run/disks/canary)" = "root intact" ] || fail "root has followed $store"
done

mkdir /run/disks/by-id
touch /run/disks/a /run/xbd/b
ln -s ../a /run/disks/by-id/a
for store in /run/disks/by-id/a /run/xbd/b; do
	start_node "$store"
	[ "$(stat -L -c %U:%G "$store")" = xbd:xbd ] || fail "the daemon does not get $store"
done

# The daemon writes the UUID that the udev rule looks for: here that of any empty disk.
{ printf XBS1crc. && head -c 4096 /dev/zero; } >/run/disks/store
head -c 4096 /dev/zero >/run/disks/empty
eval "$(sed -n '/^follow_disk()/,/^}/p' /run/bin/prepare)"
follow_disk a /run/disks/store
rule_matches() {
	local rule=/run/udev/rules.d/90-xbdd-a.rules program pattern
	program=$(sed 's/.*PROGRAM="\(.*\) %N".*/\1/' $rule)
	pattern=$(sed 's/.*RESULT=="\([^"]*\)".*/\1/' $rule)
	# shellcheck disable=SC2053 # udev matches a pattern too
	[[ $($program "$1") == $pattern ]]
}
printf XBS1next | dd of=/run/disks/store conv=notrunc status=none
rule_matches /run/disks/store || fail "the rule misses the store"
! rule_matches /run/disks/empty || fail "the rule gives away a disk without a store"

# access_after UNIT GROUP MODE: of a metadata directory that had this group and mode.
access_after() {
	install -d -g "$2" -m "$3" /var/lib/xbd/meta
	prepare "$1" >/dev/null
	rm "/run/xbd-root/$1.pause"
	stat -L -c %g:%a /var/lib/xbd/meta
}
for unit in xbd-volumes.service xbd-export@v.service; do
	[ "$(access_after $unit 0 755)" = 999:750 ] || fail "$unit leaves the metadata open to all users"
done
[ "$(access_after xbd-volumes.service 5 775)" = 5:775 ] || fail "the operator's choice of access is undone"
rmdir /var/lib/xbd/meta
ln -s /run/disks /var/lib/xbd/meta
[ "$(access_after xbd-volumes.service 0 755)" = 0:755 ] || fail "root has followed a link to the metadata"

# pauses UNIT COMMAND: of five restarts, each of which COMMAND follows.
pauses() {
	for _ in 1 2 3 4 5; do
		prepare "$1" >/dev/null
		cut -d ' ' -f 1 "/run/xbd-root/$1.pause"
		sh -c "$2"
	done | xargs
	rm -f "/run/xbd-root/$1.pause"
}
when_ready=$(sed -n 's/%n/xbd-volumes.service/; s/^ExecStartPost=-+//p' "$1/xbd-volumes.service.in")
[ "$(pauses xbd-volumes.service "($when_ready) >/dev/null")" = '0 0 0 0 0' ] || fail "crashes delay the export service"
[ "$(pauses xbd-volumes.service true)" = '0 1 3 3 3' ] || fail "the backoff of the export service"
[ "$(pauses xbd-manager.service true)" = '0 1 3 7 15' ] || fail "the backoff of other daemons"

echo '7 xbd-export@v.service start running' >/run/systemd-says
mkfifo /run/xbd/export-v.wait
echo '3 100' >/run/xbd-root/xbd-export@v.service.pause
timeout 20 wait-online || fail "a FIFO delays the boot"
rm /run/xbd/export-v.wait /run/xbd-root/*.pause
echo 'standby: another host' >/run/xbd/export-v.wait
timeout 20 wait-online || fail "a standby delays the boot"
