# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench --against and --peer: this tree beside another commit or another product.

All of them are up at the same time and take turns. What counts is the ratio within a round: whatever
else the machine does in that minute hits both sides.
"""
import argparse
import json
import os
import shlex
import statistics
import subprocess
import sys
from collections.abc import Callable
from typing import Any

from bench_lab import BUILD, ENGINE, TREE, Lab, Row, Target, fio, machine_text, run, summary

Measure = Callable[[Target, str, int], Row]
RATIOS = {"iops": "per second", "p50_us": "p50", "p99_us": "p99", "machine_us_op": "CPU per request"}


def build_commit(commit: str, fio_source: str = "") -> str:
    """A tree of that commit, built, with fio's engine if fio's source is given; kept below the build directory."""
    sha = run("git", "-C", TREE, "rev-parse", "--verify", "--end-of-options", commit + "^{commit}").strip()
    tree = os.path.join(BUILD, "against", sha[:12])
    if not os.path.exists(os.path.join(tree, "build", ENGINE if fio_source else "user/cmd/xbdd")):
        print(f"bench: building {commit} in {tree}", file=sys.stderr)
        os.makedirs(tree, exist_ok=True)
        archive = subprocess.run(["git", "-C", TREE, "archive", sha], capture_output=True, check=True).stdout
        subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)
        # Release 0.1.6 needs this flag: see scripts/common.bash.
        run("env", f"CFLAGS=-fzero-init-padding-bits=all {os.environ.get('CFLAGS', '')}",
            os.path.join(tree, "scripts", "build"), "--dir", os.path.join(tree, "build"), "--no-werror",
            "-Dtests=false", *([f"-Dfio={fio_source}"] if fio_source else []))
    return tree


def paired_ratios(ours: list[Row], theirs: list[Row]) -> dict[str, Row]:
    """Of each figure: ours by theirs, round by round."""
    found = {}
    for key in RATIOS:
        ratios = [a[key] / b[key] for a, b in zip(ours, theirs, strict=True) if b[key]]
        if ratios:
            found[key] = {"median": statistics.median(ratios), "min": min(ratios), "max": max(ratios)}
    return found


def print_workload(result: dict[str, Any]) -> None:
    print(f"\n{result['workload']:24}{'per second':>12}{'p50 us':>9}{'p99 us':>9}{'CPU us':>14}")
    for label, figures in result["figures"].items():
        v = {k: m["median"] for k, m in figures.items()}
        print(f"  {label:22}{v['iops']:12,.0f}{v['p50_us']:9,.0f}{v['p99_us']:9,.0f}{v['machine_us_op']:14.1f}")
    for label, ratios in result["ratios"].items():
        print(f"  {label}: " + ", ".join(
            f"{RATIOS[k]} {r['median']:.2f} ({r['min']:.2f}..{r['max']:.2f})" for k, r in ratios.items()))


def start_library(options: argparse.Namespace, transport: str, mtu: int) -> Target:
    lab = Lab("lib", "libxbd", transport, mtu, options.nodes, options.backing)
    lab.run("kill", "export")
    return Target(lab.label, lab.library_words())


def start_targets(options: argparse.Namespace) -> list[Target]:
    transport = options.transport.split(",")[0]
    mtu = int(options.mtu.split(",")[0])
    others: list[Target] = []
    for n, commit in enumerate(options.against):
        others.append(Lab(f"old{n}", commit, transport, mtu, options.nodes, options.backing,
                          tree=build_commit(commit)))
    for command in options.peer:
        words = shlex.split(command)
        if os.path.basename(words[0] if words else "") != "fio":
            sys.exit("bench: --peer must be a fio command line that names the other product's volume, such as\n"
                     "  --peer 'fio --ioengine=nbd --uri=nbd://127.0.0.1/'")
        others.append(Target(f"peer {len(others) + 1 - len(options.against)}", words))
    library = [start_library(options, transport, mtu)] if options.library else []
    return [*library, Lab("this", "this tree", transport, mtu, options.nodes, options.backing), *others]


def compare(options: argparse.Namespace, measure: Measure) -> None:
    if "XBD_BUILD" not in os.environ:
        run(os.path.join(TREE, "scripts", "build"))
    targets = start_targets(options)
    for target in targets:
        fio(target, "write", "128k", 8)
    labels = [t.label for t in targets]
    pairs = [(a, b) for n, a in enumerate(labels[:1 + options.library]) for b in labels[n + 1:]]
    results = []
    rows: dict[str, dict[str, list[Row]]] = {w: {t.label: [] for t in targets} for w in options.workload}
    for n in range(options.rounds):
        print(f"bench: round {n + 1} of {options.rounds}", file=sys.stderr)
        for workload, row in rows.items():
            for target in targets[n % len(targets):] + targets[:n % len(targets)]:
                row[target.label].append(measure(target, workload, options.seconds))
    for workload, row in rows.items():
        results.append({"workload": workload, "figures": {label: summary(r) for label, r in row.items()},
                        "ratios": {f"{a} by {b}": paired_ratios(row[a], row[b]) for a, b in pairs}})
    if options.json:
        print(json.dumps({"machine": machine_text(), "rounds": options.rounds, "seconds": options.seconds,
                          "nodes": options.nodes, "results": results}, indent=1))
        return
    print(f"{machine_text()}; {options.nodes} nodes, medians of {options.rounds} rounds of {options.seconds} s, "
          "with the spread of ratios")
    for result in results:
        print_workload(result)
