# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench snapshots: the time to take one, its cost for I/O, and clones and rollbacks.

Usage: scripts/bench snapshots [--part LIST] [--rounds N] [--seconds S] [--count N] [--json]      (needs root)

  --part LIST    take, writes, reads, clone (default: all)
  --rounds N     rounds of each measurement; figures are medians, with the spread (default: 5)
  --seconds S    duration of each load (default: 2)
  --count N      snapshots for the part "reads" (default: 1000)
  --json         print JSON instead of a table

take: a thin volume of 1 TiB gets random 4 KiB writes at depth 32 in all its shards, with all nodes and with one down.
Each round has a run with a snapshot and one without, and fio reports the longest request of each.
writes: 4 KiB random writes at depth 32 that overwrite each block once, right after a snapshot and without one.
reads: 4 KiB random reads at depth 32, with many snapshots that each hold overwritten blocks, and without any.
clone: the whole commands, on closed volumes of two sizes that are a quarter full.
"""
import argparse
import json
import os
import random
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

from bench_lab import AREA_MB, BUILD, Lab, Options, Row, Summary, Target, choose_names, fio, machine_text, run, summary


def xbd_words(lab: Lab) -> list[str]:
    return ["nsenter", f"--net=/run/netns/xbdlab-{lab.name}-export", os.path.join(BUILD, "user/cmd/xbd"),
            "--config", f"/run/xbd-lab/{lab.name}/xbd.conf"]


def xbd(lab: Lab, *words: str) -> dict[str, Any]:
    """The command's JSON, with its duration as "ms"."""
    start = time.monotonic()
    text = run(*xbd_words(lab), "--json", *words)
    return {**json.loads(text), "ms": (time.monotonic() - start) * 1000}


@contextmanager
def exported(lab: Lab, volume: str) -> Iterator[Target]:
    socket = f"/run/xbd-lab/{lab.name}/{volume}.sock"
    with subprocess.Popen([*xbd_words(lab), "export", volume, "--unix", socket], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as export:
        try:
            if not export.stdout or not any(line.startswith("ready") for line in export.stdout):
                sys.exit(f"bench: volume {volume} cannot be exported")
            yield Target(volume, ["fio", "--ioengine=nbd", f"--uri=nbd+unix:///{volume}?socket={socket}"])
        finally:
            export.terminate()


def load_all_shards(target: Target, seconds: int) -> float:
    """The longest request in ms. The load visits the first 8 MiB of each of 16 shards in turn."""
    text = run(*target.fio_words, "--name=bench", "--rw=randwrite", "--bs=4k", "--iodepth=32", "--size=1T", "--norandommap",
               "--zonemode=strided", "--zonerange=8M", "--zonesize=16k", f"--zoneskip={(64 << 30) - (8 << 20)}",
               "--time_based", f"--runtime={seconds}", "--output-format=json")
    return float(json.loads(text[text.index("{"):])["jobs"][0]["write"]["lat_ns"]["max"]) / 1e6


def take_under_load(lab: Lab, target: Target, seconds: int) -> Row:
    without = load_all_shards(target, seconds)
    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(load_all_shards, target, seconds)
        time.sleep(seconds / 2 + 0.3)
        taken = xbd(lab, "snapshot", "create", "big@bench")
        longest = load.result()
    xbd(lab, "snapshot", "delete", "big@bench")
    return {"in the export, ms": taken["take_us"] / 1000, "whole command, ms": taken["ms"],
            "longest request, ms": longest, "longest request without, ms": without}


def measure_take(options: argparse.Namespace) -> dict[str, Summary]:
    lab = Lab("take", "take", "auto", 9000, size_mb=2 * AREA_MB)
    xbd(lab, "volume", "create", "big", "--size", "1T", "--thin")
    with exported(lab, "big") as target:
        figures = {"snapshot of 1 TiB": summary([take_under_load(lab, target, options.seconds) for _ in range(options.rounds)])}
        lab.run("kill", "3")
        load_all_shards(target, 2)  # until the export has noticed
        figures["with a node down"] = summary([take_under_load(lab, target, options.seconds) for _ in range(options.rounds)])
    return figures


def filled_labs() -> tuple[Lab, Lab]:
    """Their stores have room for a second version of every block."""
    plain, snapped = (Lab(name, name, "auto", 9000, size_mb=3 * AREA_MB) for name in ("plain", "snapped"))
    for lab in plain, snapped:
        fio(lab, "write", "128k", 8)
    return plain, snapped


def compare(plain: Lab, snapped: Lab, rw: str, seconds: int | None) -> Row:
    iops = {lab: fio(lab, rw, "4k", 32, seconds)["iops"] for lab in random.sample([plain, snapped], 2)}
    return {"IOPS": iops[snapped], "IOPS without": iops[plain], "ratio": iops[snapped] / iops[plain]}


def measure_writes(options: argparse.Namespace) -> dict[str, Summary]:
    plain, snapped = filled_labs()
    rows = []
    for _ in range(options.rounds):
        xbd(snapped, "snapshot", "create", "vol0@bench")
        rows.append(compare(plain, snapped, "randwrite", None))
        xbd(snapped, "snapshot", "delete", "vol0@bench")
        while any(node["used"] > (AREA_MB + 8) << 20 for node in xbd(snapped, "df")["nodes"]):
            time.sleep(0.2)
    return {"writes after a snapshot": summary(rows)}


def measure_reads(options: argparse.Namespace) -> dict[str, Summary]:
    plain, snapped = filled_labs()
    for i in range(options.count):
        xbd(snapped, "snapshot", "create", f"vol0@s{i}")
        writes = [f"-cwrite {random.randrange(AREA_MB << 8) << 12} 4k" for _ in range(16)]
        for lab in plain, snapped:
            run("qemu-io", "-f", "raw", *writes, lab.fio_words[-1].removeprefix("--uri="))
    rows = [compare(plain, snapped, "randread", options.seconds) for _ in range(options.rounds)]
    return {f"reads with {options.count} snapshots": summary(rows)}


def measure_clone(options: argparse.Namespace) -> dict[str, Summary]:
    lab = Lab("clone", "clone", "auto", 9000, size_mb=3 * AREA_MB)
    figures = {}
    for size_mb in 128, 1280:
        volume, rows = f"v{size_mb}", []
        xbd(lab, "volume", "create", volume, "--size", f"{size_mb}M", "--thin")
        with exported(lab, volume) as target:
            run(*target.fio_words, "--name=fill", "--rw=write", "--bs=128k", "--iodepth=8", f"--size={size_mb // 4}M")
        xbd(lab, "snapshot", "create", f"{volume}@bench")
        for i in range(options.rounds):
            rows.append({"clone, ms": xbd(lab, "volume", "clone", f"{volume}@bench", f"{volume}-{i}")["ms"],
                         "rollback, ms": xbd(lab, "snapshot", "rollback", f"{volume}@bench")["ms"]})
        figures[f"volume of {size_mb} MiB"] = summary(rows)
    return figures


PARTS = {"take": measure_take, "writes": measure_writes, "reads": measure_reads, "clone": measure_clone}


def print_figures(figures: dict[str, Summary], as_json: bool) -> None:
    if as_json:
        print(json.dumps({"machine": machine_text(), "figures": figures}, indent=1))
        return
    print(machine_text())
    for title, rows in figures.items():
        print(title)
        for name, f in rows.items():
            print(f"  {name:30}{f['median']:10.2f}  ({f['min']:.2f}..{f['max']:.2f})")


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    p.add_argument("--part", default=",".join(PARTS))
    p.add_argument("--rounds", type=int, default=5)
    p.add_argument("--seconds", type=int, default=2)
    p.add_argument("--count", type=int, default=1000)
    options = p.read(arguments)
    figures: dict[str, Summary] = {}
    for part in choose_names("part", options.part, PARTS):
        figures.update(PARTS[part](options))
        Lab.all_down()
    print_figures(figures, options.json)
