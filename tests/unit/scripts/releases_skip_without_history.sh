#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# Without the released commits, as in an archive or a shallow clone, a test that needs one skips and gives the reason.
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

expect 77 'release 74a02f9 is not in the git history' use_release 74a02f9
git init -q "$tree"
expect 77 'release 74a02f9 is not in the git history' use_release 74a02f9
expect 77 'release 4f86350b is not in the git history' "$tree/scripts/build-release"
expect 1 'is not a release' use_release 1234567

# A finished build needs no history, but the order of the releases does.
mkdir -p "$build/releases/74a02f9"
touch "$build/releases/74a02f9/complete"
use_release 74a02f9
expect 77 'is not in the git history' release_has 59fb146
