#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# Without the previous release's commit, as in an archive or a shallow clone, a test that needs it skips and gives the reason.
set -euo pipefail
source=$(cd "$(dirname "$0")/../../.." && pwd)
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
build=$tree/build tmp=$tree lab_name=none
mkdir "$tree/scripts"
cp "$source"/scripts/{build-release,common.bash} "$tree/scripts"
export XBD_BUILD=$build GIT_CEILING_DIRECTORIES=${tree%/*}

skip() {
	echo "SKIP: $*"
	exit 77
}

fail() {
	echo "FAIL: $*"
	exit 1
}

# shellcheck source=tests/system/released.bash
. "$source/tests/system/released.bash"

# expect STATUS TEXT COMMAND...
expect() {
	local out status=0
	out=$("${@:3}" 2>&1) || status=$?
	[[ $status = "$1" && $out = *"$2"* ]] || fail "${*:3}: exit status $status: $out"
}

expect 77 'is not in the git history' use_release
git init -q "$tree"
expect 77 'is not in the git history' use_release
expect 77 'is not in the git history' "$tree/scripts/build-release"

# A finished build needs no history, unless it is of another release.
mkdir "$build/release"
echo 1234567 >"$build/release/complete"
expect 77 'is not in the git history' use_release
sed -n 's/^commit=//p' "$tree/scripts/build-release" >"$build/release/complete"
expect 0 '' use_release
