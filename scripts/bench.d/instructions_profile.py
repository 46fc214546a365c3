# SPDX-License-Identifier: BSD-2-Clause
"""The instructions of a VM by function, from the counts of tests/vm/count_blocks.c. Nothing is sampled."""
import bisect
import collections
import itertools
import mmap
import os

from bench_lab import Row, run

Symbols = list[tuple[int, str]]  # address, `part: function`
PARTS = ("kernel", "driver", "bpf", "xbd", "library")


class Blocks:
    """How often each block of straight code has run."""

    def __init__(self, path: str) -> None:
        with open(path, "r+b") as f:
            words = memoryview(mmap.mmap(f.fileno(), 0)).cast("Q")
        n = len(words) // 3
        self.used, self.runs, self.address, self.length = words[:1], words[1:n + 1], words[n + 1:2 * n + 1], words[2 * n + 1:]

    def reset(self) -> None:
        used = self.used[0]
        self.runs[:used] = memoryview(bytes(8 * used)).cast("Q")

    def per_request(self, requests: float) -> dict[int, float]:
        """Instructions since the reset, by address."""
        runs = self.runs[:self.used[0]].tolist()
        counts: dict[int, float] = collections.defaultdict(float)
        for i in itertools.compress(itertools.count(), runs):
            counts[self.address[i]] += runs[i] * self.length[i] / requests
        return counts


def kernel_symbols(kallsyms: str) -> Symbols:
    symbols = []
    for address, kind, name, *module in map(str.split, kallsyms.splitlines()):
        if kind not in "tTwW":
            continue
        if module == ["[bpf]"]:
            symbols.append((int(address, 16), "bpf: " + name.split("_", 3)[-1]))  # bpf_prog_HASH_NAME
        else:
            symbols.append((int(address, 16), ("driver: " if module else "kernel: ") + name))
    return symbols


def process_symbols(maps: str, build: str) -> Symbols:
    """Functions of xbd and xbdd. Libraries have no symbols for their inner functions, so each counts as one."""
    symbols = []
    for line in maps.splitlines():
        addresses, _, offset, _, _, *path = line.split()
        begin, end = (int(address, 16) for address in addresses.split("-"))
        name = os.path.basename(path[0]) if path else "anonymous"
        if name not in ("xbd", "xbdd"):
            symbols += [(begin, f"library: {name}"), (end - 1, "library: other processes")]
        elif int(offset, 16) == 0:
            listing = run("nm", "--defined-only", os.path.join(build, "user/cmd", name)).splitlines()
            symbols += [(begin + int(address, 16), "xbd: " + function[0].split(".")[0])
                        for address, kind, *function in map(str.split, listing) if kind in "tT"]
    return symbols


def by_function(counts: dict[int, float], symbols: Symbols) -> Row:
    symbols = sorted([(0, "library: other processes"), *symbols])
    functions: Row = collections.defaultdict(float)
    for address, count in counts.items():
        functions[symbols[bisect.bisect_right(symbols, address, key=lambda symbol: symbol[0]) - 1][1]] += count
    return dict(sorted(functions.items(), key=lambda item: -item[1]))


def print_profile(title: str, functions: Row, lines: int) -> None:
    total = sum(functions.values())
    parts = {part: sum(count for name, count in functions.items() if name.startswith(part + ":")) for part in PARTS}
    print(f"\n{title}: " + ", ".join(f"{part} {count:.0f}" for part, count in parts.items()))
    for name, count in itertools.islice(functions.items(), lines):
        print(f"  {count:9.0f} {100 * count / total:5.1f} %  {name}")
