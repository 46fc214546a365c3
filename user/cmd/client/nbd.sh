# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh disable=SC2154 # the variables precede this text
# Usage: sh SCRIPT [DIRECTORY]. Writes the client's keys there, and prints how to use them.
dir=${1:-/etc/xbd-client/$cluster}
mkdir -p "$dir"
dir=$(cd "$dir" && pwd)
umask 077
printf %s "$keys" >"$dir/keys.psk"
echo "The user of QEMU or of the tool must be able to read $dir/keys.psk. Use one URI of a volume:"
printf %s "$portals" | while read -r volume port address _; do
	case $address in *:*) address=[$address] ;; esac
	echo "nbds://$client+$volume@$address:$port/$volume?tls-psk-file=$dir/keys.psk"
done
echo "QEMU takes the same values as options:"
echo "-object tls-creds-psk,id=tls0,endpoint=client,dir=$dir,username=$client+VOLUME"
echo "-blockdev nbd,node-name=disk0,server.type=inet,server.host=ADDRESS,server.port=PORT,export=VOLUME,tls-creds=tls0"
