# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# A worker in the place of a lab's export, with its sockets in $tmp. A test sources lib.bash first, then this.

# shellcheck source=tests/system/commands.bash
. "$tree/tests/system/commands.bash"

uri_in_worker() {
	printf 'nbd+unix:///?socket=%s/%s.nbd' "$tmp" "$1"
}

worker_has_ready() {
	[ "$(grep -c ^ready "$state/log/worker")" -ge "$1" ]
}

# start_worker VOLUME... [-- OPTION...]: sets $worker to its process.
start_worker() {
	local volumes=()
	while [ "${1:---}" != -- ]; do
		volumes+=("$1")
		shift
	done
	: >"$state/log/worker"
	nsenter --net="/run/netns/xbdlab-$lab_name-export" -- "$build/user/cmd/xbd" --config "$state/xbd.conf" \
		export "${volumes[@]}" --worker test --unix "$tmp/" --vhost-user "$tmp/" "${@:2}" >>"$state/log/worker" 2>&1 &
	worker=$!
	wait_until 60 worker_has_ready ${#volumes[@]} || fail "the worker does not serve all its volumes"
}

stop_worker() {
	kill "$worker"
	wait "$worker" || fail "the worker ends with status $?"
}
