#!/bin/sh
# SPDX-License-Identifier: BSD-2-Clause
# What xbd says when it cannot do what was asked: the exit status, and one clear line on standard
# error. Usage: errors_are_clear.sh XBD
set -u
xbd=$1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
bad=0
conf=$dir/xbd.conf
: >"$conf"

# refused STATUS TEXT ARGUMENT...
refused() {
	want_status=$1
	want=$2
	shift 2
	"$xbd" --config "$conf" --meta "$dir/meta" --run-dir "$dir/run" "$@" >"$dir/out" 2>"$dir/err" </dev/null
	status=$?
	lines=$(grep -acv '^{' "$dir/err")
	if [ $status != "$want_status" ] || [ "$lines" -gt 2 ] || { [ -n "$want" ] && ! head -n 1 "$dir/err" | grep -qF -- "$want"; }; then
		echo "FAIL: xbd $*: status $status, wanted $want_status and \"$want\":"
		cat "$dir/err"
		bad=1
	fi
}

# ok TEXT ARGUMENT...
ok() {
	want=$1
	shift
	if ! "$xbd" --config "$conf" --meta "$dir/meta" --run-dir "$dir/run" "$@" >"$dir/out" 2>&1 </dev/null ||
		! grep -qF -- "$want" "$dir/out"; then
		echo "FAIL: xbd $*: wanted \"$want\":"
		cat "$dir/out"
		bad=1
	fi
}

# coded STATUS CODE ARGUMENT...
coded() {
	code_status=$1
	code=$2
	shift 2
	refused "$code_status" '' --json "$@"
	[ "$(cat "$dir/out"; tail -n 1 "$dir/err" | jq -r .error.code)" = "$code" ] || {
		echo "FAIL: xbd --json $*: wanted $code: $(cat "$dir/err")"
		bad=1
	}
}

coded 2 USAGE volume create v
coded 2 USAGE volume create "$(printf '\377')" --size 1G
coded 1 NO_METADATA volume info v
coded 1 NO_METADATA snapshot delete v@s
coded 1 NOT_EXPORTED map v
coded 1 NOT_FOUND stats none --run-dir "$dir"
coded 1 NO_SUCH_FILE store info "$dir/none"
# ELOOP of a local path is not CHAIN_TOO_LONG.
mkdir "$dir/loops"
for name in store volume lock; do ln -s $name "$dir/loops/$name"; done
coded 1 FILE_ERROR store info "$dir/loops/store"
coded 1 FILE_ERROR volume list --meta "$dir/loops"
coded 1 FILE_ERROR rebalance --meta "$dir/loops"
coded 1 FILE_ERROR stats --run-dir "$dir/loops/store"
coded 1 FAILED map v --run-dir "$dir/loops/store"
refused 2 'a command is missing'
refused 2 'did you mean "volume"' volum list
refused 2 '--size SIZE is missing' volume create v
refused 2 'volume name "no/slash" is not valid' volume create no/slash --size 1G
refused 2 'multiple of 4 KiB' volume create v --size 1000
refused 2 'multiple of 128M' volume create v --size 1G --shard-size 1M
refused 2 'must be majority or in-sync' volume create v --size 1G --mode sync
refused 2 'in-sync needs more than one' volume create v --size 1G --mode in-sync --replicas 1
refused 2 'every write needs both replicas' volume create v --size 1G --mode in-sync --replicas 2
refused 2 'always use in-sync mode' volume create v --size 1G --mode majority --replicas 2 --witness w
refused 2 'requires --mode in-sync' volume create v --size 1G --min-copies 2
refused 2 'the volume has only 3' volume create v --size 1G --mode in-sync --min-copies 4
refused 2 '3 replicas need at least 2' volume create v --size 1G --mode in-sync --min-copies 1
refused 2 '5 replicas need at least 3' volume create v --size 1G --mode in-sync --replicas 5 --min-copies 2
refused 1 'the cluster has 0' volume create v --size 1G
refused 1 'no volume "v"' volume info v
refused 2 '--only must be read or write' trace --only writes
refused 1 "$([ "$(id -u)" = 0 ] && echo 'no xbd daemon has' || echo 'needs root')" trace
refused 1 'no volume "v"' volume delete v
refused 1 'no volume "v"' export v
refused 1 'not exported on this host: run "xbd export v"' map v
refused 1 'volume name "../v" is not valid' map ../v
refused 1 'volume v is not mapped on this host' unmap v
refused 1 'volume name "../v" is not valid' unmap ../v
refused 1 'no volume "v"' volume move v a b
refused 2 'TO-NODE is missing' volume move v a
refused 2 'unexpected argument "c"' volume move v a b c
refused 1 'no node "n"' node info n
refused 1 'no node "n"' node remove n
refused 1 'no node "n"' volume create v --size 1G --nodes n
refused 2 'not a numeric IPv4 or IPv6 address' node add n localhost
refused 1 '(127.0.0.1:1) is unreachable: no xbdd is listening' node add n 127.0.0.1:1
refused 1 'etcd://h:1' volume list --meta etcd://h:1
refused 1 'does not exist; use --size' store format "$dir/store"
refused 1 'No such file or directory' store format "$dir/none/store" --size 64M
printf 'hello' >"$dir/data"
refused 1 'already contains data; use --force' store format "$dir/data"
truncate -s 64M "$dir/ext4"
mkfs.ext4 -q "$dir/ext4"
refused 1 'already contains ext4; use --force' store format "$dir/ext4"
truncate -s 64M "$dir/gpt"
printf 'EFI PART' | dd of="$dir/gpt" bs=512 seek=1 conv=notrunc status=none
refused 1 'use --force to overwrite it' store format "$dir/gpt"
refused 1 'not an xbd store' store info "$dir/ext4"
refused 8 'not an xbd store' store check "$dir/ext4"
refused 8 'No such file' store check "$dir/none"
refused 16 'PATH is missing' store check
ok 'formatted' store format "$dir/a" --size 64M --quick
refused 1 'an xbd store: "xbd node join" uses it with its data; or use --force' store format "$dir/a"
ok 'clean' store check "$dir/a"
ok 'free: ' store info "$dir/a"
truncate -s 32M "$dir/a"
refused 1 'the device shrank' store info "$dir/a"
truncate -s 64M "$dir/a"
refused 1 'neither a block device nor a file' store format "$dir"
refused 1 'too small' store format "$dir/small" --size 64K
[ ! -e "$dir/small" ] || {
	echo "FAIL: a store that could not be made was left behind"
	bad=1
}
refused 1 'no node or export "x"' stats x
refused 2 'an address is required: use --listen' witness run
refused 1 'cannot read the keys' node add n 127.0.0.1:1 --key-file "$dir/key"
refused 1 'cannot write' key new --key-file "$dir/none/key"
ok 'key 1, fingerprint' key new --key-file "$dir/key"
refused 1 'is not overwritten' key new --key-file "$dir/key"
ok 'key 1, level mac, fingerprint' key status --key-file "$dir/key"
refused 2 'must be mac or aead' key new --key-file "$dir/key5" --level none
ok 'key 5, fingerprint' key new --key-file "$dir/key5" --level aead
ok 'key 5, level aead, fingerprint' key status --key-file "$dir/key5"
ok 'key 6 was created' key rotate --key-file "$dir/key5"
refused 1 'key 6 already exists with level aead' key rotate --key-file "$dir/key5" --level mac
chmod 640 "$dir/key"
refused 1 'by other users (mode 0640)' key status --key-file "$dir/key"
refused 1 'by other users (mode 0640)' key rotate --key-file "$dir/key"
chmod 600 "$dir/key"
ok 'key 2 was created' key rotate --key-file "$dir/key"
ok 'key 2 is in use' key rotate --key-file "$dir/key"
ok 'key 1 is rejected' key rotate --key-file "$dir/key"
mkdir "$dir/run"
python3 -c 'import socket, sys; socket.socket(socket.AF_UNIX).bind(sys.argv[1])' "$dir/run/node-gone.sock"
ok 'stale socket: the daemon is not running' status
refused 1 '' status --check
grep -q 'gone *no answer' "$dir/out" || {
	echo "FAIL: status does not show the daemon that is gone"
	bad=1
}
refused 1 '' stats gone

printf '\nnode = { transport = "pigeon"; };\n' >"$conf"
refused 1 'xbd.conf:2: node.transport: "pigeon" is not one of auto|xdp|udp' status
refused 1 'xbd.conf:2: ' config check
printf 'this is not a configuration\n' >"$conf"
refused 1 'xbd.conf:1: ' status
: >"$conf"
ok 'ok' config check
ok '0.1' --version
ok 'run_dir = "' config show
ok '"lease_ms": 600' config show --json
ok 'no nodes' node list
ok '"volumes": []' volume list --json
ok 'usage: xbd volume create' help volume create
ok 'volume resize NAME' volume --help
ok 'store format' help --all
ok 'volume create' help
awk 'NR > 23 || length > 80 { exit 1 }' "$dir/out" || {
	echo "FAIL: xbd help does not fit on a screen"
	bad=1
}

# "config check FILE" refuses what commands and daemons refuse.
# checked STATUS TEXT SETTINGS
checked() {
	printf '%s\n' "$3" >"$dir/typed.conf"
	"$xbd" config check "$dir/typed.conf" --run-dir "$dir/run" >"$dir/out" 2>&1
	status=$?
	if [ $status != "$1" ] || ! grep -qF -- "$2" "$dir/out"; then
		echo "FAIL: config check of $3: status $status, wanted $1 and \"$2\":"
		cat "$dir/out"
		bad=1
	fi
}
checked 0 'typed.conf: ok' "meta = $dir/meta"
checked 1 'use etcd:http://HOST:2379' 'meta = "etcd://h:1"'
checked 1 'cannot read the keys' "meta = $dir/meta; key_file = $dir/none"
checked 1 'no network interface "nix0"' "meta = $dir/meta; node { interface = nix0 }"
checked 1 'no interface of this host has the address 203.0.113.9' "meta = $dir/meta; node { listen = 203.0.113.9 }"
checked 1 'open to other machines' "meta = $dir/meta; export { tcp = 0.0.0.0 }"
checked 1 'mutually exclusive' "meta = $dir/meta; export { tls_psk = /a; tls_certificates = /b }"
refused 2 'not both' config check "$dir/typed.conf"

# Damage of the metadata is named, by file.
printf 'xbd-meta 1 version=1 crc32c=00000000 len=2\n{}' >"$dir/meta/node/broken"
refused 1 'meta/node/broken is corrupt' node list
refused 1 'meta/node/broken is corrupt' volume create v --size 1G

# Output that cannot be written is a failure.
if [ -e /dev/full ]; then
	"$xbd" --help >/dev/full 2>"$dir/err" && {
		echo "FAIL: a full disk went unnoticed"
		bad=1
	}
fi
exit $bad
