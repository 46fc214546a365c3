#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# Usage: tls_clients.sh MEMSERVER
#
# Real NBD clients over TLS, with certificates and with pre-shared keys, and what those are told that
# have the wrong ones; files that the server must refuse.
set -euo pipefail

server=$(realpath "$1")
for tool in nbdinfo nbdcopy qemu-img certtool psktool; do
	command -v "$tool" >/dev/null || {
		echo "skipped: $tool is not installed"
		exit 77
	}
done

dir=$(mktemp -d)
pid=
finish() {
	[ -z "$pid" ] || kill -KILL "$pid" 2>/dev/null || true
	rm -rf "$dir"
}
trap finish EXIT
cd "$dir"

fail() {
	echo "FAILED: $*"
	[ ! -s log ] || cat log
	exit 1
}

start() {
	rm -f log
	"$server" --unix "$dir/sock" --tcp-port 0 --fast "$@" >log 2>&1 &
	pid=$!
	for _ in $(seq 100); do
		grep -qs ready log && break
		sleep 0.05
	done
	at=127.0.0.1:$(awk '/^ready/ {print $2}' log)
}

stop() {
	kill -TERM "$pid"
	wait "$pid" || fail "the server ended with status $?"
	pid=
}

# logs PATTERN: one line says so; the client may be back before the server has written it
logs() {
	for _ in $(seq 40); do
		[ "$(grep -c "^log: .*$1" log)" != 1 ] || return 0
		sleep 0.05
	done
	fail "no line of the log, or more than one, says: $1"
}

# refused PATTERN URI: the client fails, and the log says why
refused() {
	! nbdinfo --size "$2" >/dev/null 2>client || fail "let in although: $1"
	logs "client 127.0.0.1 refused: .*$1"
}

# make_cert NAME TEMPLATE-LINE...: NAME-key.pem and NAME-cert.pem, signed by the CA here
make_cert() {
	local name=$1
	shift
	printf '%s\n' "cn = \"$name\"" signing_key "$@" >info
	certtool --generate-privkey --key-type ecdsa --outfile "$name-key.pem" 2>/dev/null
	certtool --generate-certificate --load-privkey "$name-key.pem" --load-ca-certificate ca-cert.pem \
		--load-ca-privkey ca-key.pem --template info --outfile "$name-cert.pem" 2>/dev/null
}

make_ca() {
	printf '%s\n' 'cn = "a CA"' ca cert_signing_key crl_signing_key 'expiration_days = 9' >info
	certtool --generate-privkey --key-type ecdsa --outfile ca-key.pem 2>/dev/null
	certtool --generate-self-signed --load-privkey ca-key.pem --template info --outfile ca-cert.pem 2>/dev/null
}

mkdir good other bare
(cd good && make_ca && make_cert server tls_www_server 'ip_address = "127.0.0.1"' 'expiration_days = 9' &&
	make_cert client tls_www_client 'expiration_days = 9')
(cd other && make_ca && make_cert client tls_www_client 'expiration_days = 9')
cp good/ca-cert.pem bare
cp good/ca-cert.pem other/ca-cert.pem
head -c 8000000 /dev/urandom >random
truncate -s 8388608 random

echo "== certificates"
start --size 8388608 --tls-certificates good --tls-verify-peer
uri="nbds://$at/mem?tls-certificates=$dir/good"
[ "$(nbdinfo --size "$uri")" = 8388608 ] || fail "nbdinfo"
nbdcopy --connections=4 random "$uri"
nbdcopy --connections=4 "$uri" back
cmp random back
qemu=(--object "tls-creds-x509,id=t,endpoint=client,dir=$dir/good" --image-opts
	"driver=nbd,host=127.0.0.1,port=${at#*:},export=mem,tls-creds=t")
qemu-img info "${qemu[@]}" | grep '8 MiB' >/dev/null || fail "qemu-img info"
qemu-io -c 'write -P 5 4097 999999' -c 'read -P 5 4097 999999' "${qemu[@]}" >qemu.log || fail "qemu-io"
! grep -iE 'pattern|error|failed' qemu.log || fail "qemu-io"
[ "$(nbdinfo --size "nbd+unix:///mem?socket=$dir/sock")" = 8388608 ] || fail "the Unix socket needs no TLS"
[ "$(nbdinfo --size "nbds+unix:///mem?socket=$dir/sock&tls-certificates=$dir/good")" = 8388608 ] ||
	fail "TLS on the Unix socket"
refused 'does not use TLS' "nbd://$at/mem"
refused 'it has no certificate' "nbds://$at/mem?tls-certificates=$dir/bare"
refused 'certificate is not accepted' "nbds://$at/mem?tls-certificates=$dir/other"

echo "== renewed while the server runs"
(cd good && make_cert server tls_www_server 'ip_address = "127.0.0.1"' 'expiration_days = 5')
nbdinfo --size "$uri" >/dev/null || fail "after the renewal"
grep -q '^log: new TLS files are in use' log || fail 'the log does not tell of the new files'
printf '%s\n' 'crl_next_update = 9' 'crl_number = 1' >info
certtool --generate-crl --load-ca-privkey good/ca-key.pem --load-ca-certificate good/ca-cert.pem \
	--load-certificate good/client-cert.pem --template info --outfile good/ca-crl.pem 2>/dev/null
refused 'not accepted: certificate revoked' "$uri"
rm good/ca-crl.pem
nbdinfo --size "$uri" >/dev/null || fail "without the list of revoked certificates"
cp good/client-key.pem good/server-key.pem
nbdinfo --size "$uri" >/dev/null || fail "the old certificate should have stayed in use"
logs 'the old ones stay in use: the key in .* does not belong'
stop

echo "== pre-shared keys"
psktool -u alice -p good.psk >/dev/null 2>&1
printf 'alice:0011223344556677\nbob:0011223344556677\n' >wrong.psk
start --size 8388608 --tls-psk good.psk
uri="nbds://alice@$at/mem?tls-psk-file=$dir/good.psk"
nbdcopy --connections=2 random "$uri"
nbdcopy "$uri" back
cmp random back
refused 'key does not match that of user "alice"' "nbds://alice@$at/mem?tls-psk-file=$dir/wrong.psk"
refused 'no pre-shared key for user "bob"' "nbds://bob@$at/mem?tls-psk-file=$dir/wrong.psk"
refused 'offers no pre-shared key' "nbds://$at/mem?tls-certificates=$dir/bare"
stop

echo "== files that cannot be used"
# wont_start PATTERN OPTION...
wont_start() {
	! "$server" --unix "$dir/sock" "${@:2}" >log 2>&1 || fail "started although: $1"
	grep -q "$1" log || fail "the reason is not: $1"
}
wont_start 'good/server-key.pem does not belong to the certificate in good/server-cert.pem' --tls-certificates good
(cd good && make_cert server tls_www_server 'activation_date = "2020-01-01 00:00:00"' \
	'expiration_date = "2021-01-01 00:00:00"')
wont_start 'good/server-cert.pem: the certificate expired on 2021-01-01' --tls-certificates good
(cd good && make_cert server tls_www_server 'expiration_days = 9')
chmod 644 good/server-key.pem
wont_start 'chmod 600 good/server-key.pem' --tls-certificates good
chmod 600 good/server-key.pem
rm good/ca-cert.pem
wont_start 'cannot read good/ca-cert.pem: No such file' --tls-certificates good --tls-verify-peer
echo nonsense >good/ca-cert.pem
wont_start 'good/ca-cert.pem holds no certificate' --tls-certificates good --tls-verify-peer
echo nonsense >>wrong.psk
chmod 600 wrong.psk
wont_start 'wrong.psk:3: expected NAME:KEY' --tls-psk wrong.psk
echo "all clients work over TLS"
