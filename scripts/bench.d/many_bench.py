# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench many: the cost of a write with many volumes, connections or stores.

Usage: scripts/bench many [--case LIST] [--depth N] [--rounds N] [--seconds S] [--json]      (needs root)

  --case LIST    each VOLUMESxCONNECTIONSxSTORES: volumes, connections per volume, and stores (up to 4) on each of three
                 machines; all are compared with the first (default: 1x1x1,8x1x1,64x1x1,1x8x1,4x1x4)
  --depth N      random 4 KiB writes in flight per volume, over all its connections (default: 32)
  --rounds N     rounds of each measurement; figures are medians (default: 5)
  --seconds S    duration of each round (default: 4)
  --json         print JSON instead of a table

Each case has its own lab, and their runs are interleaved. Volumes are placed round-robin on the stores. The comparison
uses the CPU time of all daemons per write, which depends less on background load than throughput does. "per loop" is
the number of writes that a storage node receives per loop iteration.
"""
import json
import re
import statistics
import sys

from bench_lab import Lab, Options, Row, Summary, machine_text, summary
from exports_bench import VOLUME_MB, Host, write_all


class Case(Host):
    """Three machines and an exporting host, as the name of a case says."""

    def __init__(self, name: str) -> None:
        volumes, self.connections, disks = (int(n) for n in name.split("x"))
        Lab.__init__(self, f"m{len(Lab.running)}", name, "auto", 9000, disks=disks,
                     size_mb=-(-volumes // disks) * VOLUME_MB)
        self.start_exports([self.nodes_of(n % disks, disks) for n in range(volumes)])

    @staticmethod
    def nodes_of(disk: int, disks: int) -> str:
        return ",".join(f"node{machine}" + (f"-{disk + 1}" if disks > 1 else "") for machine in (1, 2, 3))

    def turns(self) -> int:
        return sum(self.stats(host)["loop"]["turns"] for host in self.pids)

    def measure(self, depth: int, seconds: int) -> Row:
        turns, exports, nodes = self.turns(), self.cpu_us(), self.nodes_us()
        writes, per_second = write_all(self, max(depth // self.connections, 1), seconds, self.connections)
        exports, nodes = (self.cpu_us() - exports) / writes, (self.nodes_us() - nodes) / writes
        return {"writes_s": per_second, "export_us": exports, "nodes_us": nodes, "us": exports + nodes,
                "writes_turn": 3 * writes / (self.turns() - turns)}


def print_table(rows: dict[str, Summary], ratios: dict[str, Row]) -> None:
    print(f"{'case':>8} {'writes/s':>9} {'export us':>10} {'nodes us':>9} {'both us':>8} {'per loop':>9}  relative to the first")
    for label, row in rows.items():
        r = ratios[label]
        print(f"{label:>8} {row['writes_s']['median']:9.0f} {row['export_us']['median']:10.1f} "
              f"{row['nodes_us']['median']:9.1f} {row['us']['median']:8.1f} {row['writes_turn']['median']:9.1f}  "
              f"{r['median']:.2f} ({r['min']:.2f}..{r['max']:.2f})")


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    p.add_argument("--case", default="1x1x1,8x1x1,64x1x1,1x8x1,4x1x4")
    p.add_argument("--depth", type=int, default=32)
    p.add_argument("--rounds", type=int, default=5)
    p.add_argument("--seconds", type=int, default=4)
    options = p.read(arguments)
    names = list(dict.fromkeys(options.case.split(",")))
    for name in names:
        if not re.fullmatch(r"[1-9]\d*x[1-9]\d*x[1-4]", name):
            p.error(f"invalid case {name}: use VOLUMESxCONNECTIONSxSTORES, such as 8x1x4")
    labs = [Case(name) for name in names]
    figures: dict[str, list[Row]] = {name: [] for name in names}
    for lab in labs:
        lab.fill()
    for n in range(options.rounds):
        print(f"bench: round {n + 1} of {options.rounds}", file=sys.stderr)
        for lab in labs[n % len(labs):] + labs[:n % len(labs)]:
            figures[lab.label].append(lab.measure(options.depth, options.seconds))
    rows = {name: summary(found) for name, found in figures.items()}
    ratios = {}
    for name, found in figures.items():
        each = [row["us"] / first["us"] for row, first in zip(found, figures[names[0]], strict=True)]
        ratios[name] = {"median": statistics.median(each), "min": min(each), "max": max(each)}
    if options.json:
        print(json.dumps({"machine": machine_text(), "volume_mib": VOLUME_MB, "cases": rows, "ratios": ratios}, indent=1))
        return
    print(f"{machine_text()}; medians of {options.rounds} rounds of {options.seconds} s")
    print_table(rows, ratios)
