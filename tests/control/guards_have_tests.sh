#!/bin/sh
# SPDX-License-Identifier: BSD-2-Clause
# Usage: guards_have_tests.sh TREE
# Fails unless a scenario or a unit test claims each guard and each control rule.
set -eu
cd "$1"
guards=$(grep -rhozE --include='*.c' 'GUARD\(\s*\w+|XBD_RULE\(O[0-9]_\w+' user |
	tr -d ' \t\n' | tr '\0' '\n' | cut -d'(' -f2 | sort -u)
claims=$(grep -h '^needs ' tests/control/scenarios/*.scn && cat tests/control/units/meson.build tests/members/meson.build \
	tests/sim/meson.build tests/unit/engine/direct/meson.build)
status=0
for guard in $guards; do
	echo "$claims" | grep -qw "$guard" && continue
	echo "no test needs $guard"
	status=1
done
for file in tests/control/scenarios/*.scn; do
	grep -q "'$(basename "$file" .scn)'" tests/control/meson.build && continue
	echo "tests/control/meson.build does not run $file"
	status=1
done
echo "$(echo "$guards" | wc -l) guards and rules"
exit $status
