#!/bin/sh
# SPDX-License-Identifier: BSD-2-Clause
# Every path of xbd under /usr that a manual page names is in one of the Debian packages.
# Usage: documented_paths_are_packaged.sh BUILD
set -eu
build=$1
tree=$(dirname "$0")/../../..
if ! command -v jq >/dev/null; then
	echo "SKIP: no jq"
	exit 77
fi
prefix=$(jq -r '.[] | select(.name == "prefix").value' "$build/meson-info/intro-buildoptions.json")
# A line "SOURCE DIRECTORY" in an .install file moves SOURCE into DIRECTORY.
moves=$(awk '!/^#/ && NF == 2 { n = split($1, part, "/"); print "s|^/" $1 "|/" $2 "/" part[n] "|" }' \
	"$tree"/scripts/debian/*.install)
# The packages are built without the fio engine.
packaged=$(jq -r '.[]' "$build/meson-info/intro-installed.json" |
	sed -e "s|^$prefix/|/usr/|" -e "$moves" -e '/xbd-fio/d')
# shellcheck disable=SC2016 # Markdown's backticks
paths=$(grep -oh '/usr/[^ ,"`]*xbd[^ ,"`]*' "$tree"/user/doc/*.md \
	"$build"/user/cmd/*.[158] | sed -e '\|^/usr/local/|d' -e 's|[./]*$||' | sort -u)
if [ -z "$paths" ]; then
	echo "FAIL: found no path to check"
	exit 1
fi
bad=0
set -f
for path in $paths; do
	if ! echo "$packaged" | grep -q -e "^$path\$" -e "^$path/"; then
		echo "FAIL: a manual page names $path, which is in no package"
		bad=1
	fi
done
exit $bad
