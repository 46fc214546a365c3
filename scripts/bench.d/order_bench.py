# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench order: large reads after small writes, before and after defragmentation.

Usage: scripts/bench order [--rounds N] [--seconds S] [--json]      (needs root)

  --rounds N     rounds of each measurement; figures are medians (default: 5)
  --seconds S    duration of each round (default: 2)
  --json         print JSON instead of a table

Two labs alternately serve 128 KiB reads at depth 8. One volume was written sequentially; the other was then
overwritten three times with 4 KiB writes. Its nodes defragment the data that these reads find fragmented: it is
measured when defragmentation starts, and after it has finished.
"""
import json
import time

from bench_lab import Lab, Options, Row, Summary, fio, machine_text, summary

ROUNDS_MAX = 20  # of reading, until nothing moves any more


def count(lab: Lab, counter: str) -> int:
    return sum(lab.stats(host)["store"][counter] for host in lab.pids if host != "export")


def wait_for_order(lab: Lab) -> None:
    for _ in range(ROUNDS_MAX):
        first = moved = count(lab, "blocks_moved")
        fio(lab, "read", "128k", 8, 1)
        while (now := count(lab, "blocks_moved")) != moved:
            moved = now
            time.sleep(1)
        if moved == first:
            return


def compare(fresh: Lab, used: Lab, rounds: int, seconds: int) -> Summary:
    rows: list[Row] = []
    for _ in range(rounds):
        base = fio(fresh, "read", "128k", 8, seconds)["bw_bytes"]
        reads = count(used, "disk_reads")
        result = fio(used, "read", "128k", 8, seconds)
        rows.append({"fresh_mib_s": base / 2**20, "mib_s": result["bw_bytes"] / 2**20, "ratio": result["bw_bytes"] / base,
                     "disk_reads": (count(used, "disk_reads") - reads) / result["total_ios"]})
    return summary(rows)


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    p.add_argument("--rounds", type=int, default=5)
    p.add_argument("--seconds", type=int, default=2)
    options = p.read(arguments)
    fresh, used = (Lab(name, name, "auto", 9000) for name in ("fresh", "used"))
    for lab in fresh, used:
        fio(lab, "write", "128k", 8)
    for _ in range(3):
        fio(used, "randwrite", "4k", 32)
    figures = {"scattered": compare(fresh, used, 1, options.seconds)}
    wait_for_order(used)
    figures["in order"] = compare(fresh, used, options.rounds, options.seconds)
    moved = count(used, "blocks_moved") / (len(used.pids) - 1) / 256
    if options.json:
        print(json.dumps({"machine": machine_text(), "figures": figures, "moved_mib": moved}, indent=1))
        return
    print(f"{machine_text()}; each node has moved {moved:.0f} MiB")
    print(f"{'':12}{'MiB/s':>8}{'fresh':>8}{'disk reads/op':>17}  relative to a fresh volume")
    for name, f in figures.items():
        print(f"{name:12}{f['mib_s']['median']:8.0f}{f['fresh_mib_s']['median']:8.0f}{f['disk_reads']['median']:17.1f}  "
              f"{f['ratio']['median']:.2f} ({f['ratio']['min']:.2f}..{f['ratio']['max']:.2f})")
