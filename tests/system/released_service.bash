# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Nodes and export services of the previous release on loopback, in place of lib.bash. A build directory as the test's
# first argument replaces the release. $xbd and $xbdd are its programs, and $build has today's.
tree=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=$(realpath "${XBD_BUILD:-$tree/build}")
if [[ ${1:-} = */* ]]; then
	released=$(realpath "$1")
	shift
else
	XBD_BUILD=$build "$tree/scripts/build-release" || exit
	released=$build/release
fi
# shellcheck source=tests/unit/serve/service/lib.bash
. "$tree/tests/unit/serve/service/lib.bash" "$released/user/cmd/xbd" "$released/user/cmd/xbdd"

# Each start of the service prints "starting", waits until the link $dir/HOST.xbd exists, and runs that program.
start_released_service() {
	ln -s "$released/user/cmd/xbd" "$dir/$1.xbd"
	# shellcheck disable=SC2016
	start "$1" python3 "$tests/unit/serve/service/unit.py" \
		sh -c 'echo starting; until [ -e "$0" ]; do sleep 0.02; done; exec "$0" "$@"' \
		"$dir/$1.xbd" --config "$dir/$1.conf" service run
}
