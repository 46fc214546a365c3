# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench library: libxbd compared with NBD.

Usage: scripts/bench library [--rounds N] [--seconds S] [--json]      (needs root)

  --rounds N     rounds of each workload; figures are medians (default: 3)
  --seconds S    duration of each round (default: 4)
  --json         print JSON instead of a table

fio accesses one volume alternately through its NBD engine and xbd export, and through xbd's engine, which must be
built first: scripts/fio-source build-fio; scripts/build -Dfio=$PWD/build-fio. CPU time is that of fio and, with NBD,
of xbd export, in microseconds per request. "receive" is the kernel thread that receives packets for their host.
"""
import json
import sys
from typing import Any

from bench_lab import WHOLE_LATENCY, AREA_MB, Lab, Options, Row, Summary, machine_text, run, summary
from path_bench import Level

LOADS = [("randwrite", 32), ("randread", 32), ("randwrite", 1), ("randread", 1)]
WAYS = ("nbd", "library")


class Host(Level):
    """A lab whose volume is exported, or free for the library."""

    def __init__(self) -> None:
        Lab.__init__(self, "library", "library", "auto", 9000)
        self.threads = {}
        self.separate_all()

    def switch_to(self, way: str) -> None:
        if way == "nbd":
            self.run("start", "export")
            hosts = json.loads(self.run("status", "--json"))["hosts"]
            self.pids["export"] = next(h["pid"] for h in hosts if h["name"] == "export")
        else:
            self.run("kill", "export")

    def measure(self, way: str, rw: str, depth: int, seconds: int) -> Row:
        engine = self.fio_words if way == "nbd" else self.library_words()
        receive = self.receive_us()
        export = self.process_us(self.pids["export"]) if way == "nbd" else 0.0
        text = run(*engine, "--name=bench", f"--rw={rw}", "--bs=4k",
                   f"--iodepth={depth}", f"--size={AREA_MB}M", "--time_based", f"--runtime={seconds}",
                   "--output-format=json", WHOLE_LATENCY)
        export = self.process_us(self.pids["export"]) - export if way == "nbd" else 0.0
        job: dict[str, Any] = json.loads(text[text.index("{"):])["jobs"][0]
        if job["error"]:
            sys.exit(f"bench: fio: error {job['error']} by {way}")
        result = job["write" if rw == "randwrite" else "read"]
        ops = max(result["total_ios"], 1)
        fio_us = (job["usr_cpu"] + job["sys_cpu"]) / 100 * job["job_runtime"] * 1000
        return {"per_second": result["iops"], "p50_us": result["lat_ns"]["percentile"]["50.000000"] / 1000,
                "p99_us": result["lat_ns"]["percentile"]["99.000000"] / 1000, "fio_us": fio_us / ops,
                "export_us": export / ops, "cpu_us": (fio_us + export) / ops,
                "receive_us": (self.receive_us() - receive) / ops}

    def receive_us(self) -> float:
        return sum(self.process_us(p) for p in self.threads["export"])


def print_table(figures: dict[str, Summary]) -> None:
    print(f"{'':24}{'per second':>11}{'p50 us':>8}{'p99 us':>8}{'CPU us':>14}{'fio':>7}{'export':>8}{'receive':>9}")
    for name, row in figures.items():
        v = {k: m["median"] for k, m in row.items()}
        print(f"{name:24}{v['per_second']:11.0f}{v['p50_us']:8.0f}{v['p99_us']:8.0f}{v['cpu_us']:14.1f}{v['fio_us']:7.1f}"
              f"{v['export_us']:8.1f}{v['receive_us']:9.1f}")


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    p.add_argument("--rounds", type=int, default=3)
    p.add_argument("--seconds", type=int, default=4)
    options = p.read(arguments)
    host = Host()
    host.measure("nbd", "randwrite", 32, options.seconds)  # the first write to a block costs more
    rows: dict[str, list[Row]] = {}
    for n in range(options.rounds):
        print(f"bench: round {n + 1} of {options.rounds}", file=sys.stderr)
        for way in WAYS:
            host.switch_to(way)
            for rw, depth in LOADS:
                rows.setdefault(f"{rw} x {depth}, {way}", []).append(host.measure(way, rw, depth, options.seconds))
    figures = {f"{rw} x {depth}, {way}": summary(rows[f"{rw} x {depth}, {way}"]) for rw, depth in LOADS for way in WAYS}
    if options.json:
        print(json.dumps({"machine": machine_text(), "figures": figures}, indent=1))
        return
    print(f"{machine_text()}; 4 KiB, medians of {options.rounds} rounds of {options.seconds} s")
    print_table(figures)
