#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# The decisions of scripts/deploy: options, logins, addresses and command lines. A mock ssh serves each host's facts.
set -euo pipefail
tree=$(cd "$(dirname "$0")/../../.." && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"

fail() {
	echo "FAIL: $*"
	cat out
	exit 1
}

mkdir -p package/DEBIAN packages
printf '%s\n' 'Package: xbd' 'Version: 1' 'Architecture: amd64' 'Maintainer: x' 'Description: x' >package/DEBIAN/control
chmod 755 package/DEBIAN
dpkg-deb --build package packages/xbd_1_amd64.deb >/dev/null 2>&1
cat >ssh <<'END'
#!/usr/bin/env bash
[[ $* != *' -G '* && $1 != -G ]] || exec echo "user $(cat user 2>/dev/null || id -un)"
host=${*: -2:1} command=${*: -1}
echo "${*:1:$#-1}" >>logins
[[ $host = *@* || -e user ]] || exit 255
echo 'text from .bashrc'
echo xbd-deploy-output
case $command in
*"'-s'"*) cat "${host#*@}.facts" && echo "time=$EPOCHSECONDS" ;;
*/dev/tcp/*) [ ! -e isolated ] ;;
esac
END
chmod +x ssh

# host NAME REACHED [ADDRESS/LENGTH | FACT]...
host() {
	local word n=0
	{
		printf '%s\n' "name=$1" "reached=$2" architecture=amd64
		for word in "${@:3}"; do
			if [[ $word = *=* ]]; then echo "$word"; else echo "address=$word eth$((n++)) 1500"; fi
		done
	} >"$1.facts"
}

# member NAME ADDRESS ARGUMENT...: those of host.
member() {
	host "$1" "${@:3}" cluster=1 "listen=$2" version=1
}

# expect STATUS 'ARGUMENTS' TEXT...: a text that begins with "!" must be absent.
expect() {
	local status=0 text
	: >logins
	# shellcheck disable=SC2086
	"$tree/scripts/deploy" --dry-run --packages packages --ssh "./ssh -o 'A b'" $2 >out 2>&1 || status=$?
	[ $status = "$1" ] || fail "$2: exit status $status"
	for text in "${@:3}"; do
		if [[ $text = !* ]]; then ! grep -qe "${text:1}" out; else grep -qe "$text" out; fi || fail "$2: $text"
	done
}

host a 10.1.0.1 10.0.2.15/24 10.1.0.1/24 10.2.0.1/24
host b 10.1.0.2 10.0.2.15/24 10.1.0.2/24 10.2.0.2/24
host c 10.1.0.3 10.1.0.3/24
host d 10.1.0.4 10.1.0.4/24

# Options and command lines
expect 0 'a:/f b:/dev/x,/g c:witness d --size=1GiB --class nvme' \
	'init --listen 10.1.0.1 /f --size 1073741824 --class nvme$' 'join - --listen 10.1.0.2 /dev/x /g --size' \
	'join - --vote-only --listen 10.1.0.3$' 'join - --listen 10.1.0.4$'
expect 0 'a:/f b --size 0.3g' 'size 322125824$'
for words in '--size 1X' '--size 1M' '--size=' '--size --force' '--class a/b' '--network 10.0.0.0' '--network 10.0.0.256/24' \
	'--network 10.0.0.0/33' '--network 1:2/64' '--force=no' c:70000 c:sda; do
	expect 2 "a b $words"
done

# Logins
expect 0 'a:2222:/f admin@b:2200' 'a:2222 at 10.1.0.1: founds'
grep -q -- '-p 2222 -- root@a$' logins || fail "$(cat logins)"
grep -q -- '^-o A b .*-p 2200 -- admin@b$' logins || fail "$(cat logins)"
echo operator >user
expect 0 'a b'
! grep root@ logins || fail "it overrides ssh's User"
rm user

# The network of a new cluster
expect 0 'a b' 'network: 10.1.0.0/24.*can choose 10.2.0.0/24$' 'b at 10.1.0.2: joins'
expect 0 'a b --network 10.2.0.0/24' 'a at 10.2.0.1' 'b at 10.2.0.2'
expect 1 'a b --network 10.0.2.0/24' 'b also has its address 10.0.2.15' 'nothing was changed'
expect 1 'a c --network 10.2.0.0/24' 'c: it has no address in 10.2.0.0/24'
touch isolated
expect 1 'a b' 'b: it cannot reach' --network
rm isolated
host b 10.2.0.2 10.1.0.2/24 10.2.0.2/24
expect 1 'a b' 'b: SSH reaches it at 10.2.0.2' --network
host b 10.7.0.2 10.7.0.2/24
expect 0 'a b' 'b at 10.7.0.2'
host b 10.1.0.2 'address=10.1.0.2/24 eth0 9000'
expect 1 'a b' 'its MTU is 9000'
host b 127.0.1.1 10.0.2.15/24 10.1.0.2/24
expect 0 'b a' 'b at 10.1.0.2: founds'
expect 1 'b a --network 10.0.0.0/8' 'b: it has several interfaces'
host a 10.0.2.15 10.0.2.15/24 10.1.0.1/24
host b 10.0.2.15 10.0.2.15/24 10.1.0.2/24
expect 1 'a b' 'also has its address 10.0.2.15' '--network; the hosts also share 10.1.0.0/24$'
host a 203.0.113.1 203.0.113.1/24 fd00:1::1/64
host b 203.0.113.2 203.0.113.2/24 fd00:1::2/64
expect 1 'a b' 'no private address' 'share .*fd00:1:0:0::/64'
expect 0 'a b --network 203.0.113.0/24' 'b at 203.0.113.2'
expect 0 'a b --network fd00:1::/64' 'b at fd00:1::2'

# An existing cluster
member a 10.2.0.1 10.1.0.1 10.1.0.1/24 10.2.0.1/24 store=/f node=/f
host b 10.1.0.2 10.1.0.2/24 10.2.0.2/24
expect 0 'b a:/f' 'which the cluster uses' 'b at 10.2.0.2: joins' 'a at 10.2.0.1: is a member' '!cluster init'
expect 1 'a b --network 10.1.0.0/24' 'its cluster does not use'
expect 0 'a:/f,/g --class hdd' 'cluster init /g --class hdd$'
host b 203.0.113.2 203.0.113.2/24 10.0.2.15/24
expect 1 'a b' 'b: it has no address in 10.2.0.0/24'

# After an interruption
member b 10.2.0.2 10.2.0.2 10.2.0.2/24 unfinished=1 role=witness interrupted=1
expect 0 'a b:witness' 'finishes its join' 'join - --vote-only$' 'interrupted run of dpkg'
member b 10.2.0.2 10.2.0.2 10.2.0.2/24 unfinished=1 role=storage store=/f store=/g node=/f 'overwrites=/h (ext4)'
expect 0 'a b:/f,/g,/h --force' 'init --force /h$' 'init /g$'
expect 1 'a b:witness' 'no witness'
