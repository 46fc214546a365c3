# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The programs of the previous release. A test sources lib.bash first, then this.
# shellcheck source=tests/system/released_keys.bash
. "$(dirname "${BASH_SOURCE[0]}")/released_keys.bash"

# use_release: sets $released to its build directory; its source is in $released.source.
use_release() {
	XBD_BUILD=$build "$tree/scripts/build-release" || {
		[ $? != 77 ] || skip "needs the previous release"
		fail "no build of the previous release"
	}
	released=$build/release
}

# Its packages are in $released/packages. The ceiling hides this repository, which ignores the release's source.
package_release() {
	# shellcheck source=/dev/null disable=SC2154
	DEB_CFLAGS_APPEND=$(. "$tree/scripts/common.bash" && echo "$release_cflags") DEB_BUILD_OPTIONS=noopt \
		GIT_CEILING_DIRECTORIES=$(realpath "$build") XBD_BUILD=$released \
		"$released.source/scripts/package" >"$tmp/log" 2>&1 || fail "no packages of the release: $(tail -n 30 "$tmp/log")"
}

# A lab command with the programs of the release.
released_lab() {
	XBD_BUILD=$released lab "$@"
}

# as_released COMMAND...: any helper, with the programs of the release.
as_released() {
	build=$released XBD_BUILD=$released "$@"
}

# Start one etcd member on the exporting host, at $etcd. Afterwards $! is its process.
etcd=etcd:http://127.0.0.1:2379
start_etcd() {
	local conf=/run/xbd-lab/$lab_name/xbd.conf
	command -v etcd >/dev/null || skip "no etcd: run scripts/deps"
	nsenter --net="/run/netns/xbdlab-$lab_name-export" -- etcd --data-dir "$tmp/etcd" --heartbeat-interval 20 \
		--election-timeout 200 --listen-client-urls "${etcd#*:}" --advertise-client-urls "${etcd#*:}" >"$tmp/etcd.log" 2>&1 &
	grep -q 'etcd = ' "$conf" || printf 'etcd = { copy_dir = "%s"; };\n' "$tmp/copies" >>"$conf"
	wait_until 60 lab enter export etcdctl --endpoints "${etcd#*:}" endpoint health >/dev/null 2>&1 ||
		fail "etcd does not start: $(tail -n 5 "$tmp/etcd.log")"
}
