#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# An old compiler gets one line with the remedy, before anything is installed. Mocks replace it, dpkg and apt.
set -euo pipefail
tree=$(cd "$(dirname "$0")/../../.." && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
export PATH=$dir/bin:$PATH CC=$dir/bin/compiler

mock() {
	printf '#!/bin/sh\n%s\n' "$2" | install -D /dev/stdin "bin/$1"
}

fail() {
	echo "FAIL: $*"
	exit 1
}

# expect_refusal CAUSE
expect_refusal() {
	! "$tree/scripts/deps" --for-demo >out 2>&1 || fail "$1 is accepted"
	[[ $(wc -l <out) = 1 && $(<out) = *"needs GCC 16 or newer"*"$1: install GCC 16"* ]] || fail "$1: $(<out)"
	[ ! -e apt.log ] || fail "$1: apt has run"
}

mock id 'echo 0'
mock apt-get "echo \"\$*\" >>apt.log"
mock apt-cache true
mock dpkg-query false

expect_refusal 'does not run'
mock compiler 'echo 15 __clang_major__'
expect_refusal 'is GCC 15'
mock compiler 'echo 4 21'
expect_refusal 'is clang 21'

mock compiler 'echo 4 22'
"$tree/scripts/check-compiler"
mock compiler 'echo 16 __clang_major__'
"$tree/scripts/check-compiler"

# Meson needs a compiler that works. This one only states an old version.
mock compiler "exec $(command -v cc) -U__GNUC__ -D__GNUC__=12 \"\$@\""
! meson setup build "$tree" >out 2>&1 || fail "Meson accepts GCC 12"
grep -q 'ERROR.*needs GCC 16 or newer.*is GCC 12: install' out || fail "Meson: $(tail -n 5 out)"
