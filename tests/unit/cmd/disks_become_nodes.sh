#!/bin/bash
# SPDX-License-Identifier: BSD-2-Clause
# `xbd node join` starts the daemon of a disk, tells what it waits for, and does not take the daemon of the
# disk before it for that of a new one. With a systemctl that only starts xbdd, in namespaces of its own.
# Usage: disks_become_nodes.sh XBD XBDD
set -u
if [ -z "${XBD_ALONE:-}" ]; then
	[ "$(id -u)" = 0 ] || { echo "SKIP: needs root"; exit 77; }
	XBD_ALONE=yes exec unshare --mount --net --pid --fork --kill-child --mount-proc "$0" "$@"
fi
xbd=$1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
bad=0

mount -t tmpfs none /run
mount -t tmpfs none /etc/systemd
mkdir -p /run/systemd/system "$dir/bin"
ip link set lo up
ip link add cluster type veth peer name other
ip address add 10.0.0.1/24 dev cluster
ip link set other up
ip link set cluster up

# It starts xbdd as the unit does, after three seconds in which it waits for something.
cat >"$dir/bin/systemctl" <<END
#!/bin/bash
echo "\$*" >>$dir/calls
case "\$*" in
show*) echo "a disk is slow" ;;
*'is-enabled xbdd@'*) [[ \$* = *@n1.service && ! -e $dir/disabled ]] ;;
*'start xbdd@n1.service')
	[[ \$* != *restart* ]] || kill \$(cat $dir/pid)
	while [[ \$* = *restart* ]] && kill -0 \$(cat $dir/pid); do sleep 0.1; done
	[ -e $dir/pid ] && kill -0 \$(cat $dir/pid) && exit
	sleep 3
	: >$dir/ready
	$2 --config $dir/conf --name n1 --transport udp >$dir/ready 2>>$dir/log &
	echo \$! >$dir/pid
	until grep -q ready $dir/ready; do sleep 0.1; done
	;;
esac
END
chmod +x "$dir/bin/systemctl"
PATH=$dir/bin:$PATH
# The packages make this user, as which the daemons run.
{ grep -v '^xbd:' /etc/passwd; echo 'xbd:x:977:977::/:/usr/sbin/nologin'; } >"$dir/passwd"
mount --bind "$dir/passwd" /etc/passwd
printf 'run_dir = "%s/run";\nkey_file = "%s/key";\n' "$dir" "$dir" >"$dir/conf"

# says TEXT ARGUMENT...: in what the command prints
says() {
	timeout 60 "$xbd" --config "$dir/conf" "${@:2}" >"$dir/out" 2>&1 </dev/null
	grep -qF -- "$1" "$dir/out" || {
		echo "FAIL: xbd ${*:2}: wanted \"$1\""
		cat "$dir/out" "$dir/log"
		bad=1
	}
}

uuid() {
	"$xbd" --config "$dir/conf" status n1 --json | sed -n 's/^ *"uuid": "\(.*\)".*/\1/p'
}

belongs_to_daemons() {
	[ "$(stat -c %u:%a "$dir/key")" = 977:600 ] || { echo "FAIL: daemons cannot read a key file $1"; bad=1; }
}

says 'key 1' key new
belongs_to_daemons 'that is new'
says 'node n1 serves' node join "$dir/store" --size 256M --quick --name n1
grep -q 'waiting for xbdd@n1.service to start: a disk is slow' "$dir/out" || { echo "FAIL: a silent wait"; bad=1; }
before=$(uuid)
says 'node n1 serves' node join "$dir/store"
says 'size has no effect' node join "$dir/store" --size 300M
[ "$(uuid)" = "$before" ] || { echo "FAIL: the same command again changed the store"; bad=1; }
! grep -q restart "$dir/calls" || { echo "FAIL: a daemon that was right has been restarted"; bad=1; }

timeout 60 "$xbd" --config "$dir/conf" node join "$dir/store" --json 2>"$dir/out" |
	python3 -c 'import json, sys; sys.exit(json.load(sys.stdin)["store"] != sys.argv[1])' "$before" ||
	{ echo "FAIL: --json prints something else than the node as JSON"; bad=1; }

# The disk is replaced, and the daemon has the old one open still.
rm "$dir/store"
says 'node n1 serves' node join "$dir/store" --size 256M
after=$(uuid)
if [ -z "$after" ] || [ "$after" = "$before" ]; then
	echo "FAIL: the old store is served"
	bad=1
fi

says 'another store on this machine is node n1' node join "$dir/second" --size 256M --quick --name n1
[ ! -e "$dir/second" ] || { echo "FAIL: a disk was formatted although its name is taken"; bad=1; }

says 'does not have the address' node join "$dir/store" --listen 10.0.0.2
says 'at 10.0.0.1:7200' node join "$dir/store" --listen 10.0.0.1:7200
says '"listen": "10.0.0.1:7200"' status n1 --json

# A further address of the same card, which "host apply" leaves as it is.
ip address add 10.0.0.3/24 dev cluster
says 'at 10.0.0.3:7200' node join "$dir/store" --listen 10.0.0.3
timeout 60 "$xbd" --config "$dir/conf" host apply --cards >"$dir/out" 2>&1 || { cat "$dir/out"; bad=1; }
timeout 60 "$xbd" --config "$dir/conf" host apply >"$dir/out" 2>&1 || { cat "$dir/out"; bad=1; }
grep -q '10.0.0.3:7200' "$dir/node/n1.conf" || { echo "FAIL: another address than the chosen one"; bad=1; }

mkdir "$dir/blocked"
cp "$dir/conf" "$dir/blocked/conf"
: >"$dir/blocked/node"
! "$xbd" --config "$dir/blocked/conf" host apply --dry-run >"$dir/out" 2>&1 ||
	{ echo "FAIL: a dry run succeeds although no settings can be written"; bad=1; }

# No route to a node is not METADATA_UNREACHABLE.
ip route add unreachable 10.0.1.1
says '"FAILED", "message": "node n2 (10.0.1.1:7200) No route' node add n2 10.0.1.1:7200 --meta "$dir/meta" --json

chown 0:0 "$dir/key"
says 'reloaded the keys' key load
belongs_to_daemons 'that was copied'

kill "$(cat "$dir/pid")"
echo data >"$dir/data"
while [ -S "$dir/run/node-n1.sock" ]; do sleep 0.1; done
says 'already contains data' node join "$dir/data" --replaces n1
! grep -q 'stop xbdd' "$dir/calls" || { echo "FAIL: a refused replacement has stopped the node"; bad=1; }

says 'node n1 could not start without its settings' host undo
[ -s "$dir/node/n1.conf" ] || { echo "FAIL: an enabled node has lost its settings"; bad=1; }
touch "$dir/disabled"
says "rm $dir/node/n1.conf" host undo
exit $bad
