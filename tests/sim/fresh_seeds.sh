#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# Usage: fresh_seeds.sh SIM N [OPTION...]
#
# Runs N seeds that nobody has tried yet. In continuous integration they follow from the sources: each
# change is tried with seeds of its own, and a run that failed can be repeated.
set -euo pipefail

start=(--fresh)
if [ "${CI:-}" = true ] && tree=$(git -C "$(dirname "$0")" rev-parse 'HEAD^{tree}' 2>/dev/null); then
	start=(--seed-start $((0x${tree:0:12})))
	printf 'seeds from %s on\n' "${start[1]}"
fi
exec "$1" "${start[@]}" --seeds "$2" --jobs 2 "${@:3}"
