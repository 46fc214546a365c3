#!/bin/sh
# SPDX-License-Identifier: BSD-2-Clause
# mandoc finds nothing to say about the manual pages, references between them included, and bash
# understands the completion. Usage: man_pages_are_well_formed.sh XBD
set -eu
xbd=$1
if ! command -v mandoc >/dev/null || ! command -v makewhatis >/dev/null; then
	echo "SKIP: no mandoc"
	exit 77
fi
bad=0
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
mkdir "$dir/man1" "$dir/man3" "$dir/man5" "$dir/man7" "$dir/man8"
for page in xbd.7 xbd-libvirt.7 xbd-pve.7 xbd-csi.8 libxbd.3; do
	cp "$(dirname "$xbd")/../doc/$page" "$dir/man${page##*.}"
done
# Each command that --help lists has a page.
commands=$("$xbd" --help | sed -n 's/^  \([a-z]\+\( [a-z-]\+\)\?\).*/\1/p' | tr ' ' -)
# shellcheck disable=SC2086 # one word each
for page in xbd.1 $(printf 'xbd-%s.1 ' $commands) xbd-backup.1 xbd-client.1 xbd-cluster.1 xbd-config.1 xbd-host.1 xbd-key.1 xbd-meta.1 xbd-mirror.1 xbd-node.1 xbd-notify.1 \
	xbd-service.1 xbd-site.1 xbd-snapshot.1 xbd-store.1 xbd-stream.1 xbd-volume.1 xbd-witness.1 xbd-worker.1 \
	xbd.conf.5 xbd-findings.7 xbdd.8; do
	"$xbd" --man "$page" >"$dir/man${page##*.}/$page"
done
makewhatis "$dir"
for page in "$dir"/man?/*; do
	level=style
	! grep -q '^\.TH' "$page" || level=warning # lowdown keeps the long lines of its source
	MANPATH=$dir mandoc -T lint -W $level "$page" || bad=1
	[ -s "$page" ] || bad=1
done

"$xbd" --completion >"$dir/xbd.bash"
# completes WANTED WORD...: what bash offers for the last word
completes() {
	want=$1
	shift
	words=$(bash -c '. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _xbd; echo "${COMPREPLY[*]}"' \
		"$dir/xbd.bash" "$program" "$@")
	# shellcheck disable=SC2254 # it is a pattern
	case $words in
	$want) ;;
	*)
		echo "completion of \"xbd $*\" gives: $words"
		bad=1
		;;
	esac
}
if command -v bash >/dev/null; then
	program=${xbd}d
	completes 'auto xdp udp' --transport ''
	program=$xbd
	completes '*create*resize*--config*' volume ''
	completes 'auto xdp udp' export db --transport = ''
	mkdir "$dir/a folder"
	completes "$dir/a folder" store check "$dir/a"
fi
exit $bad
