# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench host --offloads: whether the default is slower than another setting, from noisy paired rounds."""
import itertools
import math
import statistics
from collections.abc import Callable, Sequence
from typing import NamedTuple

LIMIT = 0.95  # of the other setting's speed
RISK = 0.005  # that one bound of an interval is wrong; low, because intervals are checked repeatedly
BATCH = 6  # rounds between two checks: each order of three settings once
FIRST_BATCHES, BATCHES_MAX = 2, 40
DEFAULT = "default"


class Estimate(NamedTuple):
    """The default's speed by that of another setting."""
    ratio: float
    low: float
    high: float
    rounds: int

    def is_decided(self) -> bool:
        return self.low >= LIMIT or self.high < LIMIT

    def fails(self) -> bool:
        return self.ratio < LIMIT

    def verdict(self) -> str:
        return "probably " * (not self.is_decided()) + ("SLOWER" if self.fails() else "ok")


def outside_count(rounds: int) -> int:
    """How many means of pairs lie beyond each bound: a quantile of Wilcoxon's signed-rank statistic."""
    mean, variance = rounds * (rounds + 1) / 4, rounds * (rounds + 1) * (2 * rounds + 1) / 24
    return max(0, math.floor(mean - 0.5 + statistics.NormalDist().inv_cdf(RISK) * math.sqrt(variance)))


def estimate(ratios: Sequence[float]) -> Estimate:
    """By Hodges and Lehmann: nearly as tight as a mean, but a stall in a few rounds does not move it."""
    means = sorted(math.sqrt(a * b) for a, b in itertools.combinations_with_replacement(ratios, 2))
    outside = outside_count(len(ratios))
    return Estimate(statistics.median(means), means[outside], means[-1 - outside], len(ratios))


def compare(rows: Sequence[str], others: Sequence[str], speed: Callable[[str, str], float],
            has_time: Callable[[], bool]) -> dict[str, dict[str, Estimate]]:
    """speed(row, setting) measures once. Spare time goes to the undecided row that is most likely to be slower."""
    ratios: dict[str, dict[str, list[float]]] = {row: {other: [] for other in others} for row in rows}
    found: dict[str, dict[str, Estimate]] = {row: {} for row in rows}

    def add_batch(row: str, settings: Sequence[str]) -> None:
        for order in itertools.islice(itertools.cycle(itertools.permutations([DEFAULT, *settings])), BATCH):
            speeds = {setting: speed(row, setting) for setting in order}
            for other in settings:
                ratios[row][other].append(speeds[DEFAULT] / speeds[other])
        found[row] |= {other: estimate(ratios[row][other]) for other in settings}

    def undecided(row: str) -> list[str]:
        return [other for other, e in found[row].items() if not e.is_decided() and e.rounds < BATCH * BATCHES_MAX]

    for row in list(rows) * FIRST_BATCHES:
        add_batch(row, others)
    while has_time() and (bounds := [(found[row][other].low, row) for row in rows for other in undecided(row)]):
        row = min(bounds)[1]
        add_batch(row, undecided(row))
    return found
