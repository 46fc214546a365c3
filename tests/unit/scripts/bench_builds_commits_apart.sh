#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# scripts/bench --against builds the other commit in a directory of its own, also when XBD_BUILD names a build.
set -euo pipefail
scripts=$(cd "$(dirname "$0")/../../../scripts" && pwd)
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

# A project with these scripts and nothing to compile.
cd "$tmp"
cp -r "$scripts" .
echo "project('empty')" >meson.build
echo "option('tests', type: 'boolean')" >meson_options.txt
git init -q
git add .
git -c user.name=test -c user.email=test@localhost commit -qm empty

tree=$(XBD_BUILD=$tmp/mine PYTHONPATH=scripts/bench.d python3 -c 'import bench_lab; print(bench_lab.build_commit("HEAD"))')
if [ ! -e "$tree/build/build.ninja" ] || [ -e "$tmp/mine/build.ninja" ]; then
	echo "FAIL: built in $(find "$tmp" -name build.ninja -printf '%h ')" >&2
	exit 1
fi
