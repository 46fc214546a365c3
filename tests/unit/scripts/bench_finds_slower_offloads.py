#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench host --offloads tells a loss of 10 % from equal speed, on a simulated machine with noise, drift and stalls."""
import math
import os
import random
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../scripts/bench.d"))
from host_offloads import compare  # noqa: E402

TRUE_SPEED = {("slower", "b"): 1 / 0.9, ("faster", "a"): 0.7, ("faster", "b"): 0.7}
ROWS = ["equal", "slower", "faster"]


def play(seed, runs_max):
    rng, runs = random.Random(seed), 0

    def speed(row, setting):
        nonlocal runs
        runs += 1
        drift, stall = 1 + 0.3 * math.sin(runs / 40), 0.3 if rng.random() < 0.02 else 1
        return TRUE_SPEED.get((row, setting), 1) * drift * stall * rng.lognormvariate(0, 0.04)

    return compare(ROWS, ["a", "b"], speed, lambda: runs < runs_max)


wrong = 0
for seed in range(100):
    found = play(seed, 330)  # the runs that three rows get by default
    wrong += {(row, other) for row in ROWS for other, e in found[row].items() if e.fails()} != {("slower", "b")}
assert wrong <= 1, f"{wrong} of 100 runs have a wrong verdict"

hurried = [e for seed in range(20) for of in play(seed, 0).values() for e in of.values()]
assert all(e.rounds == 12 and e.low <= e.ratio <= e.high for e in hurried)
assert {e.verdict() for e in hurried} >= {"ok", "probably ok", "probably SLOWER"}
