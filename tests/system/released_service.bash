# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Nodes and export services of a release on loopback, in place of lib.bash. The test's first argument is the release, or
# any build directory. $xbd and $xbdd are its programs, and $build has today's.
tree=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=$(realpath "${XBD_BUILD:-$tree/build}")
if [[ ${1:?name a release or a build directory} = */* ]]; then
	released=$(realpath "$1")
else
	XBD_BUILD=$build "$tree/scripts/build-release" "$1" || exit
	released=$build/releases/$1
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
