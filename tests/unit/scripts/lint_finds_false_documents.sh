#!/bin/sh
# SPDX-License-Identifier: BSD-2-Clause
# scripts/lint-docs reports each kind of mistake in a copy of the tree. Usage: lint_finds_false_documents.sh BUILD
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
(cd "$(dirname "$0")/../../.." && cp -r README.md scripts user "$dir")
{
	cat <<'END'
[a](absent.md) [b](backup.md#absent) `user/absent` `xbd absent` `xbd volume absent` `--absent`
`node.absent` `ABSENT_CODE` `xbd-absent@vol0` xbd-absent(1) `xbd manager --pause`

    xbd send vol0@a | ssh backup xbd receive vol0 \
        --retain 1
END
	seq 250
	seq -s ' ' 25000
} >"$dir/user/doc/false.md"
printf '"see \\"Absent "\n\t"part\\" in xbd(%s)"\n' 7 >"$dir/user/false.c"
if "$dir/scripts/lint-docs" "$1" >"$dir/findings"; then
	echo "FAIL: the lint passes"
	exit 1
fi
for text in absent.md backup.md#absent user/absent 'xbd absent' 'xbd volume absent' --absent node.absent ABSENT_CODE \
	xbd-absent 'xbd-absent(1)' 'xbd manager --pause' 'xbd receive --retain' '250 lines' 'link to it' '"Absent part"'; do
	grep -q "/false\..* $text\$" "$dir/findings" || {
		echo "FAIL: no finding about $text"
		exit 1
	}
done
for text in 'the guides have' 'the manual has'; do
	grep -q "/README\.md:.* $text [0-9]* words" "$dir/findings" || {
		echo "FAIL: no finding about the words that $text"
		exit 1
	}
done
