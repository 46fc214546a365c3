#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# On Ubuntu 24.04, bpftool is a virtual package and a launcher. Mocks replace it, dpkg and apt.
set -euo pipefail
scripts=$(cd "$(dirname "$0")/../../../scripts" && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
export PATH=$dir/bin:$PATH XBD_LINUX_TOOLS=$dir/tools

mock() {
	printf '#!/bin/sh\n%s\n' "$2" | install -D /dev/stdin "$1"
}

expect() {
	[[ $2 = "$3" ]] || {
		echo "FAIL: $1: \"$2\", expected \"$3\""
		exit 1
	}
}

list_installs() {
	: >apt.log
	"$scripts/deps" "$1" 2>/dev/null || echo failed
	sed -n 's/.* -y //p' apt.log
}

mock bin/id 'echo 0'
mock bin/apt-get "echo \"\$*\" >>apt.log"
mock bin/dpkg-query "grep -qxF \"\$4\" absent || echo install ok installed"
mock bin/bpftool 'echo "WARNING: bpftool not found for kernel" >&2; exit 2'

printf '%s\n' bpftool linux-tools-common >absent
mock bin/apt-cache 'echo "  Candidate: 7.1.0"'
expect Debian "$(list_installs --for-demo)" bpftool
mock bin/apt-cache 'echo "  Candidate: (none)"'
expect 'fresh Ubuntu' "$(list_installs --for-demo)" linux-tools-generic

echo bpftool >absent
expect 'only the launcher' "$(list_installs --for-packages)" linux-tools-generic
expect 'the remedy' "$("$scripts/find-bpftool" 2>&1 | grep -c scripts/deps)" 1

mock tools/6.8.0-9-generic/bpftool true
mock tools/6.8.0-31-generic/bpftool true
mock tools/6.14.0-1-generic/bpftool false
expect "another kernel's tools" "$(list_installs --for-demo)" ''
expect 'the newest that runs' "$("$scripts/find-bpftool")" "$dir/tools/6.8.0-31-generic/bpftool"

mock bin/bpftool true
expect 'a launcher that works' "$("$scripts/find-bpftool")" "$dir/bin/bpftool"
