#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# Usage: fresh_seeds.sh SIM N [OPTION...]
#
# Runs N seeds. In a full run they are new ones; otherwise they are fixed, so that the result follows from the commit.
set -euo pipefail

start=(--seed-start 1000001)
[ "${XBD_TEST_FULL:-}" != 1 ] || start=(--fresh)
exec "$1" "${start[@]}" --seeds "$2" --jobs 2 "${@:3}"
