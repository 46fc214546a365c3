# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench host: servers that store data and run guests, with the packaged settings.

Usage: scripts/bench host [--row LIST] [--rounds N] [--seconds S] [--against COMMIT] [OPTIONS]  (needs root)
       scripts/bench host --offloads [--row LIST] [--minutes N] [OPTIONS]

  --row LIST        patterns such as 'down/*,*/vhost/*', which select from the standard rows (default: all). A full
                    name, LAYOUT/FRONT-END/WORKLOAD, may be any combination of these:
                      many      16 volumes; three servers, loop devices without a write cache
                      1g        ... on links of 1 Gbit/s, whatever --links is
                      neighbor  two volumes; the other has random 4 KiB writes at depth 256. Only nbd
                      one       one volume
                      cache     ... with a write cache
                      down      ... with the daemon of node 3 killed
                      pair      ... on two servers and a witness
                      remote    ... with the service on a fourth host, which has no replica
                      nbd, vhost
                      write-4k-qd1, read-4k-qd1, write-4k-qd4, write-4k-qd32, read-4k-qd32        random
                      write-128k-qd1, write-128k-qd8, read-128k-qd8, write-1m-qd1, read-1m-qd1    sequential
                      write-4k-light      200 writes a second, at random times
                    Depths and rates are those of each volume
  --list            print the selected rows, and measure nothing
  --rounds N        runs of each row (default: 3)
  --seconds S       duration of each run (default: 2, with --offloads 0.1)
  --against COMMIT  also measure that commit, or an optimized build directory, in paired rounds (may be repeated).
                    Without an export service it runs `xbd export`: as a worker if it can, else one for each volume
  --peer ceph       also measure Ceph RBD, in all rows except pair, remote and light. It has three OSDs on the same hosts,
                    links and disks, and fio uses librbd. Needs the packages ceph-mon, ceph-osd and ceph-common
  --vitastor DIR    also measure Vitastor in those rows, except cache and down, in the same way. Its programs and its
                    engine for the installed fio are below DIR. Needs the packages etcd-server and etcd-client
  --offloads        compare the default with ACK aggregation off and with fan-out off. The exit status is 1 if it is
                    more than 5 % slower in a row
  --minutes N       with --offloads: start no further rounds for undecided rows after this time (default: 5.5)
  --links PROFILE   veth, frames, jumbo, 1g or shallow; see scripts/bench --help (default: frames)
  --prefer-xdp      nodes use XDP, as on a physical NIC
  --json            print JSON instead of a table

The export service runs on the host of node 1. It starts with one worker, and may add others under load. An idle
connection keeps each volume open. fio is the client, for vhost-user with an engine that is built against its
source (scripts/fio-source). A built-in client serves the light load and --offloads. The `floor` is the same front end
on raw disks, without nodes, links or checksums: a read takes one disk, and a write two of three. The rows of 16 volumes
also have their load on one raw device. The row `neighbor` is also measured with an export per volume; its costs include those of the other volume's writes.

Figures are medians of the rounds, with the spread of rate and p99. Per request, a row has:
the CPU time of the machine, including the client and its start; the sleeps of all threads of the service, and of one
node; packets and bytes that the switch delivers, so without loopback traffic; the writes and flushes of one disk.
Ratios are those of this tree to the other system, round by round.

--offloads alternates between three labs in short runs, at least 12 rounds of each row. It prints the ratio of the
rates, or for the light load the inverse ratio of the median latencies, with a 99 % confidence interval. Rows whose
interval contains 0.95 get more rounds. If time runs out, the estimate decides, and the verdict says "probably".
"""
import argparse
import fnmatch
import json
import os
import sys
import time
from pathlib import Path
from typing import Any

import host_ceph
import host_offloads
import host_vitastor
from bench_lab import BUILD, TREE, Lab, Options, Row, Summary, machine_text, run, summary
from compare_bench import build_commit, paired_ratios
from host_lab import Floor, Layout, Peer, RawDevice, Servers, Xbd, start_lab
from host_load import Load
from links_bench import PROFILES

LAYOUTS = {"many": Layout(volumes=16), "1g": Layout(volumes=16, links="1g"),
           "neighbor": Layout(volumes=2, neighbor=Load("randwrite", 4, 256)),
           "one": Layout(), "cache": Layout(write_cache="on"), "down": Layout(has_dead_node=True), "pair": Layout(is_pair=True),
           "remote": Layout(is_remote=True)}
FRONT_ENDS = ("nbd", "vhost")
WORKLOADS = {
    "write-4k-qd1": Load("randwrite", 4, 1), "read-4k-qd1": Load("randread", 4, 1),
    "write-4k-qd4": Load("randwrite", 4, 4), "write-128k-qd1": Load("write", 128, 1),
    "write-4k-qd32": Load("randwrite", 4, 32), "read-4k-qd32": Load("randread", 4, 32),
    "write-128k-qd8": Load("write", 128, 8), "read-128k-qd8": Load("read", 128, 8),
    "write-1m-qd1": Load("write", 1024, 1), "read-1m-qd1": Load("read", 1024, 1),
    "write-4k-light": Load("randwrite", 4, 1, rate=200),
}
ROWS = [f"{prefix}/{workload}" for prefix, workloads in {
    "many/nbd": "write-4k-qd1 read-4k-qd1 write-4k-qd4 write-4k-light",
    "many/vhost": "write-4k-qd1 read-4k-qd1 write-4k-qd4 write-4k-light",
    "1g/nbd": "write-128k-qd1",
    "1g/vhost": "write-128k-qd1",
    "neighbor/nbd": "read-4k-qd1",
    "one/nbd": "write-4k-qd1 read-4k-qd1 write-4k-qd32 read-4k-qd32 write-128k-qd8 read-128k-qd8",
    "one/vhost": "write-4k-qd1 read-4k-qd1 write-4k-qd32 read-4k-qd32 write-128k-qd8 read-128k-qd8",
    "cache/nbd": "write-4k-qd1 write-4k-qd32",
    "cache/vhost": "write-4k-qd1",
    "remote/nbd": "write-4k-qd1 read-4k-qd1",
    "down/nbd": "write-4k-qd1 write-4k-qd32",
    "pair/nbd": "write-4k-qd1 write-4k-qd32",
}.items() for workload in workloads.split()]
# By label: the setting, and the key in the export's status that it turns off.
SWITCHED_OFF = {"no ACK aggregation": ('fold = "off";', "fold"), "no fan-out": ("fan_out = false;", "fan_out")}
COSTS = [("machine_us_op", "CPU", "us", 0), ("export_sleeps_op", "export", "sleeps", 2), ("node_sleeps_op", "node", "sleeps", 2),
         ("packets_op", "link", "packets", 1), ("link_bytes_op", "link", "bytes", 0), ("disk_writes_op", "disk", "writes", 2),
         ("flushes_op", "disk", "flushes", 2)]
OURS = "this tree"


def select_rows(patterns: str) -> dict[str, list[str]]:
    """By layout. Empty if a pattern selects nothing."""
    every = [f"{a}/{b}/{c}" for a in LAYOUTS for b in FRONT_ENDS for c in WORKLOADS
             if not LAYOUTS[a].neighbor or (b == "nbd" and not WORKLOADS[c].rate)]
    chosen: dict[str, list[str]] = {}
    for pattern in patterns.split(","):
        rows = [pattern] if pattern in every else fnmatch.filter(ROWS, pattern)
        if not rows:
            return {}
        for row in rows:
            of_layout = chosen.setdefault(row.split("/")[0], [])
            of_layout += [row] * (row not in of_layout)
    return chosen


def parse_row(row: str) -> tuple[str, Load]:
    _, front_end, workload = row.split("/")
    return front_end, WORKLOADS[workload]


def find_build(name: str) -> str:
    if not os.path.exists(os.path.join(name, "user/cmd/xbdd")):
        return os.path.join(build_commit(name), "build")
    settings = Path(name, "meson-info/intro-buildoptions.json")
    if settings.exists() and any(s["name"] == "optimization" and s["value"] in ("plain", "0")
                                 for s in json.loads(settings.read_text())):
        sys.exit(f"bench: {name} is built without optimization: name its commit instead")
    return os.path.abspath(name)


def choose_links(options: argparse.Namespace, layout: Layout) -> tuple[int, list[str]]:
    """The MTU, and the other options of the lab."""
    profile = PROFILES[layout.links or options.links]
    return profile.mtu, profile.options.split() + ["--prefer-xdp"] * options.prefer_xdp


def start_xbd(options: argparse.Namespace, layout: Layout, label: str, build: str = BUILD, settings: str = "") -> Xbd:
    return Xbd(start_lab(label, layout, *choose_links(options, layout), build, settings), layout)


def print_result(result: dict[str, Any]) -> None:
    def with_spread(figure: Row, digits: int = 0) -> str:
        return "{median:.{0}f} ({min:.{0}f}..{max:.{0}f})".format(digits, **figure)

    figures: dict[str, Summary] = result["figures"]
    for label, row in figures.items():
        print(f"{result['row'] if label == OURS else '  ' + label[-24:]:26}{with_spread(row['iops']):>25}"
              f"{row['mb_s']['median']:7.0f}{row['p50_us']['median']:8.0f}{with_spread(row['p99_us']):>24}"
              + "".join(f"{row[key]['median']:8.{digits}f}" if key in row else f"{'-':>8}" for key, _, _, digits in COSTS))
        if "neighbor_iops" in row:
            print(f"{'    the other volume':26}{with_spread(row['neighbor_iops']):>25}")
        if ratios := result["ratios"].get(label):
            print(f"{'    ratio':26}{with_spread(ratios['iops'], 2):>25}{ratios['p50_us']['median']:15.2f}"
                  f"{with_spread(ratios['p99_us'], 2):>24}{ratios['machine_us_op']['median']:8.2f}")


def measure_layout(options: argparse.Namespace, layout: Layout, rows: list[str], builds: dict[str, str]) -> list[dict[str, Any]]:
    systems: list[Servers] = [start_xbd(options, layout, label, build) for label, build in builds.items()]
    if layout.neighbor:
        systems.append(start_xbd(options, layout._replace(is_apart=True), "an export per volume"))
    elif not (layout.is_pair or layout.has_dead_node or layout.is_remote):
        raw = RawDevice(layout, systems[0].backing)
        systems += [Floor(layout, *choose_links(options, layout), raw.all_devices)] + [raw] * (layout.volumes > 1)
    if not layout.is_remote and any(Peer.has_row(*parse_row(row)) for row in rows):
        lab = (layout, *choose_links(options, layout), systems[0].backing)
        if options.peer and not layout.is_pair:
            systems.append(host_ceph.Ceph(*lab))
        if options.vitastor and host_vitastor.Vitastor.has_layout(layout):
            systems.append(host_vitastor.Vitastor(*lab, options.vitastor))
    runs: dict[str, dict[str, list[Row]]] = {row: {s.label: [] for s in systems} for row in rows}
    for n in range(options.rounds):
        for row in rows:
            for system in systems[n % len(systems):] + systems[:n % len(systems)]:
                front_end, load = parse_row(row)
                if figures := system.measure(front_end, load, options.seconds):
                    runs[row][system.label].append(figures | {"mb_s": figures["iops"] * load.kib * 1024 / 1e6})
    return [{"row": row, "figures": {label: summary(r) for label, r in of.items() if r},
             "ratios": {label: paired_ratios(of[OURS], r) for label, r in of.items() if r and label != OURS}}
            for row, of in runs.items()]


def measure(options: argparse.Namespace) -> list[dict[str, Any]]:
    builds = {OURS: BUILD} | {name: find_build(name) for name in options.against}
    if not options.json:
        print(f"medians (least..most) of {options.rounds} rounds; CPU and the columns after it are per request")
        print(f"{'':90}" + "".join(f"{top:>8}" for _, top, _, _ in COSTS))
        print(f"{'':26}{'per second':>25}{'MB/s':>7}{'p50 us':>8}{'p99 us':>24}" + "".join(f"{unit:>8}" for _, _, unit, _ in COSTS))
    results = []
    for name, rows in options.rows.items():
        for result in measure_layout(options, LAYOUTS[name], rows, builds):
            results.append(result)
            if not options.json:
                print_result(result)
        Lab.all_down()
    return results


def compare_layout(options: argparse.Namespace, layout: Layout, rows: list[str],
                   end: float) -> dict[str, dict[str, host_offloads.Estimate]]:
    """A lab for each setting: the exports of a host would share their BPF programs."""
    def speed(row: str, setting: str) -> float:
        front_end, load = parse_row(row)
        figures = systems[setting].run_briefly(front_end, load, options.seconds)
        return 1 / figures["p50_us"] if load.rate else figures["iops"]

    systems = {host_offloads.DEFAULT: start_xbd(options, layout, host_offloads.DEFAULT)}
    for label, (setting, key) in SWITCHED_OFF.items():
        systems[label] = start_xbd(options, layout, label, settings=setting)
        if systems[label].status()["net"][key]:
            sys.exit(f"bench: {setting} has no effect")
        if not (net := systems[host_offloads.DEFAULT].status()["net"])[key]:
            print(f"bench: the default has {label} either: {net.get(key + '_why')}", file=sys.stderr)
    return host_offloads.compare(rows, list(SWITCHED_OFF), speed, lambda: time.monotonic() < end)


def compare_offloads(options: argparse.Namespace) -> list[dict[str, Any]]:
    end = time.monotonic() + 60 * options.minutes
    shares = {name: len(rows) + 2 for name, rows in options.rows.items()}  # starting the labs takes as long as two rows
    results = []
    if not options.json:
        print((f"{'speed of the default by':26}" + "".join(f"  {label + ', rounds':44}" for label in SWITCHED_OFF)).rstrip())
    for name, rows in options.rows.items():
        now, left = time.monotonic(), sum(shares.values())
        for row, found in compare_layout(options, LAYOUTS[name], rows, now + (end - now) * shares.pop(name) / left).items():
            results.append({"row": row, "fails": any(e.fails() for e in found.values()),
                            "ratios": {label: e._asdict() | {"verdict": e.verdict()} for label, e in found.items()}})
            if not options.json:
                print((f"{row:26}" + "".join(f"  {e.ratio:.3f} ({e.low:.3f}..{e.high:.3f}) {e.rounds:4}  {e.verdict():17}"
                                             for e in found.values())).rstrip())
        Lab.all_down()
    return results


def parse(arguments: list[str]) -> argparse.Namespace:
    p = Options(__doc__)
    p.add_argument("--row", default="*")
    p.add_argument("--rounds", type=int)
    p.add_argument("--seconds", type=float)
    p.add_argument("--minutes", type=float)
    p.add_argument("--against", action="append", default=[])
    p.add_argument("--peer", choices=["ceph"])
    p.add_argument("--vitastor")
    p.add_argument("--links", default="frames", choices=[name for name, links in PROFILES.items() if not links.lost_permille])
    for flag in "--list", "--offloads", "--prefer-xdp":
        p.add_argument(flag, action="store_true")
    options = p.read(arguments)
    options.rows = select_rows(options.row)
    if options.offloads:  # its client has one load for all volumes
        options.rows.pop("neighbor", None)
    if not options.rows:
        p.error(f"a pattern in {options.row} selects no row; --list prints the standard rows")
    if any(value is not None and not 0 < value < 1e6 for value in (options.rounds, options.seconds, options.minutes)):
        p.error("--rounds, --seconds and --minutes must be positive")
    if options.offloads and (options.against or options.peer or options.vitastor or options.rounds):
        p.error("--offloads takes no --against, --peer, --vitastor or --rounds")
    if options.minutes and not options.offloads:
        p.error("--minutes needs --offloads")
    options.rounds, options.minutes = options.rounds or 3, options.minutes or 5.5
    options.seconds = options.seconds or (0.1 if options.offloads else 2)
    return options


def main(arguments: list[str]) -> None:
    options = parse(arguments)
    if options.list:
        print("\n".join(row for rows in options.rows.values() for row in rows))
        return
    if options.peer:
        host_ceph.find_version()
    if options.vitastor:
        host_vitastor.find_programs(options.vitastor)
    if "XBD_BUILD" not in os.environ:
        run(os.path.join(TREE, "scripts", "build"), "user/cmd/xbd", "user/cmd/xbdd", "tests/bench/floor_export")
    setup = {"machine": machine_text(), "links": options.links, "seconds": options.seconds}
    if not options.json:
        print("{machine}; links: {links}; runs of {seconds} s".format(**setup))
    results = compare_offloads(options) if options.offloads else measure(options)
    if options.json:
        print(json.dumps(setup | {"results": results}, indent=1))
    if slower := [result["row"] for result in results if result.get("fails")]:
        sys.exit(f"bench: the default is more than 5 % slower in: {' '.join(slower)}")
