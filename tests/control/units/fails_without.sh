#!/bin/sh
# SPDX-License-Identifier: BSD-2-Clause
# Usage: fails_without.sh 'GUARD...' TEST
# The unit test must pass with all guards, and fail without each of these.
set -u
guards=$1
shift
"$@" || exit 1
status=0
for guard in $guards; do
	XBD_GUARD_OFF=$guard setsid "$@" >/dev/null 2>&1 &
	wait $!
	result=$?
	kill -KILL "-$!" 2>/dev/null # a test that fails leaves its children behind
	[ $result = 0 ] || continue
	echo "it passes without $guard"
	status=1
done
exit $status
