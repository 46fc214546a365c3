#!/bin/sh
# SPDX-License-Identifier: BSD-2-Clause
# `xbd metrics` serves what good daemons say, in bounded time, whatever other daemons and clients do.
# Usage: metrics_are_served.sh XBD
set -eu
xbd=$1
here=$(dirname "$0")
dir=$(mktemp -d)
pids=
trap 'kill $pids 2>/dev/null; rm -rf "$dir"' EXIT
touch "$dir/conf" "$dir/ready" "$dir/said"
mkdir "$dir/run"
python3 "$here/mock_daemons.py" "$dir/run" >"$dir/ready" &
pids=$!
until grep -q ready "$dir/ready"; do sleep 0.1; done

# A port that is free now.
port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
"$xbd" --config "$dir/conf" --run-dir "$dir/run" metrics --listen "127.0.0.1:$port" >"$dir/said" 2>&1 &
server=$!
pids="$pids $server"
until grep -q "http://127.0.0.1:$port/metrics" "$dir/said"; do
	kill -0 "$server" || { cat "$dir/said"; exit 1; }
	sleep 0.1
done
python3 "$here/scrape.py" "$port"
memory=$(awk '/VmHWM/ { print $2 }' "/proc/$server/status")
[ "$memory" -lt 65536 ] || { echo "FAIL: it took $memory KiB of memory"; exit 1; }

if "$xbd" --config "$dir/conf" --run-dir "$dir/run" metrics --listen "127.0.0.1:$port" 2>"$dir/err"; then
	echo "FAIL: two of them on one port"
	exit 1
fi
grep -q 'choose another port with --listen' "$dir/err"
"$xbd" --config "$dir/conf" --run-dir "$dir/run" metrics --once >"$dir/once"
grep -q '^xbd_up{node="well"} 1$' "$dir/once"

# Who may not ask the daemons is told so, and does not take them for dead.
if [ "$(id -u)" = 0 ]; then
	chmod 755 "$dir"
	install -m 755 "$xbd" "$dir/xbd"
	for words in 'metrics --once' 'status --health'; do
		# shellcheck disable=SC2086
		if setpriv --reuid=65534 --regid=65534 --clear-groups "$dir/xbd" --config "$dir/conf" \
			--run-dir "$dir/run" $words >"$dir/out" 2>"$dir/err"; then
			echo "FAIL: xbd $words as another user"
			exit 1
		fi
		grep -q 'use sudo' "$dir/err"
	done
fi
if command -v promtool >/dev/null; then
	promtool check metrics <"$dir/once"
fi
