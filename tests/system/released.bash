# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The programs of released commits. A test sources lib.bash first, then this.

# use_release COMMIT: sets $released to its build directory; its source is in $released.source.
use_release() {
	XBD_BUILD=$build "$tree/scripts/build-release" "$1" || {
		[ $? != 77 ] || skip "needs release $1"
		fail "no build of release $1"
	}
	released=$build/releases/$1
}

# The ceiling hides this repository, which ignores the release's source. Without a commit, the version is the lower one.
package_release() {
	GIT_CEILING_DIRECTORIES=$(realpath "$build/releases") DEB_BUILD_OPTIONS=noopt XBD_BUILD=$released \
		"$released.source/scripts/package" >"$tmp/log" 2>&1 || fail "no packages of the release: $(tail -n 30 "$tmp/log")"
}

# A lab command with the programs of that release.
released_lab() {
	XBD_BUILD=$released lab "$@"
}

# as_released COMMAND...: any helper, with the programs of that release.
as_released() {
	build=$released XBD_BUILD=$released "$@"
}

# release_has COMMIT: the release is that commit or a later one.
release_has() {
	git -C "$tree" merge-base --is-ancestor "$1" "${released##*/}" 2>/dev/null && return 0
	[ $? = 1 ] || skip "release $1 is not in the git history here"
	return 1
}

# still_there WHAT OLD NEW: every line of the file OLD, which is not empty, is in NEW.
still_there() {
	local gone
	[ -s "$2" ] || fail "found no $1 in the release"
	gone=$(comm -23 <(sort -u "$2") <(sort -u "$3"))
	[ -z "$gone" ] || fail "released $1 that are gone: $(tr '\n' ' ' <<<"$gone")"
	note "$(sort -u "$2" | wc -l) $1 are still there"
}

# The path and type of each value in a JSON text, with all array indexes as 0.
json_keys() {
	jq -r '[paths as $p | ($p | map(if type == "number" then "0" else . end) | join(".")) +
		":" + (getpath($p) | type)] | unique[]'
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
