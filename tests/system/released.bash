# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The programs of released commits. A test sources lib.bash first, then this.

# use_release 59fb146|74a02f9: sets $released to its build directory; its source is in $released.source.
use_release() {
	XBD_BUILD=$build "$tree/scripts/build-release" "$1" || fail "no build of release $1"
	released=$build/releases/$1
}

# A lab command with the programs of that release.
released_lab() {
	XBD_BUILD=$released lab "$@"
}
