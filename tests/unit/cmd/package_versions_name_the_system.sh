#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# scripts/package accepts Debian and its derivatives, and puts their release into the version.
set -euo pipefail
package=$(dirname "$0")/../../../scripts/package

check() {
	local wanted=$1 got
	shift
	got=$(XBD_OS_RELEASE=<(printf '%s\n' "$@") "$package" --print-version 2>&1) || got="refused: $got"
	# shellcheck disable=SC2053 # a pattern
	[[ $got = $wanted ]] || {
		echo "FAIL: $*: $got"
		exit 1
	}
}

check '[0-9]*~deb12' ID=debian VERSION_ID=12
check '[0-9]*~deb' ID=debian
check '[0-9]*~ubuntu24.04' ID=ubuntu ID_LIKE=debian VERSION_ID=24.04
check '[0-9]*~linuxmint22' ID=linuxmint 'ID_LIKE="ubuntu debian"' VERSION_ID=22
check '[0-9]*~some.os8.rc' ID=some-os ID_LIKE=ubuntu VERSION_ID=8_rc
check 'refused: *meson install*' ID=rocky 'ID_LIKE="rhel fedora"' VERSION_ID=9.4
