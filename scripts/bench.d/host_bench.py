# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench host: servers that store data and run guests, with the packaged settings.

Usage: scripts/bench [host] [--row LIST] [--rounds N] [--seconds S] [--against COMMIT] [OPTIONS]  (needs root)
       scripts/bench [host] --offloads [--row LIST] [--minutes N] [OPTIONS]

  --row LIST        patterns such as 'down/*,*/vhost/*', which select from the standard rows (default: all). A full
                    name, LAYOUT/FRONT-END/WORKLOAD, may be any combination of these:
                      many      16 volumes; three servers, loop devices without a write cache
                      1g        ... on links of 1 Gbit/s, whatever --links is
                      crowd     100 volumes
                      neighbor  two volumes; the other has random 4 KiB writes at depth 256. Only nbd
                      one       one volume
                      shared    ... with 8 connections. Only nbd
                      cache     ... with a write cache
                      down      ... with the daemon of node 3 killed
                      pair      ... on two servers and a witness
                      remote    ... with the service on a fourth host, which has no replica
                      nbd, vhost, lib     lib: fio opens the volumes with libxbd, in place of the service
                      write-4k-qd1, read-4k-qd1, write-4k-qd4, write-4k-qd32, read-4k-qd32        random
                      write-128k-qd1, write-128k-qd8, read-128k-qd8, write-1m-qd1, read-1m-qd1, read-1m-qd16    sequential
                      write-4k-light      200 writes a second, at random times
                      idle                open volumes without requests, for 10 s; the costs are per second
                    Depths and rates are those of each connection
  --list            print the selected rows, and measure nothing
  --rounds N        runs of each row (default: 3)
  --seconds S       duration of each run (default: 2, with --offloads 0.1)
  --against COMMIT  also measure that commit, or an optimized build directory, in paired rounds (may be repeated)
  --lab 'OPTIONS'   also measure this tree with these options of `scripts/lab up`, in paired rounds (may be repeated):
                    '--level aead', '--transport xdp', '--disks 4', '--nodes 5 --replicas 5'
  --peer 'fio ...'  also measure another product in the rows of one volume (may be repeated). This command names one of
                    its volumes, whose data is OVERWRITTEN: 'fio --ioengine=nbd --uri=nbd://127.0.0.1/'
  --peer ceph       also measure Ceph RBD, in all rows except pair, remote, light and idle. It has three OSDs on the same
                    hosts, links and disks, and fio uses librbd. Needs the packages ceph-mon, ceph-osd and ceph-common
  --vitastor DIR    also measure Vitastor in those rows, except cache and down, in the same way. Its programs and its
                    engine for the installed fio are below DIR. Needs the packages etcd-server and etcd-client
  --offloads        compare the default with ACK aggregation off and with fan-out off. The exit status is 1 if it is
                    more than 5 % slower in a row
  --minutes N       with --offloads: start no further rounds for undecided rows after this time (default: 5.5)
  --links PROFILE   frames    MTU 1500; the switch delivers single frames (default)
                    jumbo     frames with MTU 9000
                    veth      MTU 9000; large sends are not segmented, unlike on a wire
                    1g        frames at 1 Gbit/s, with 512 KiB of buffer at each switch port
                    shallow   1g with 48 KiB of buffer
                    lossy     1g that loses 1 frame in 1,000
  --prefer-xdp      nodes use XDP, as on a physical NIC
  --json            print JSON instead of a table

The export service runs on the host of node 1. It starts with one worker, and may add others under load. An idle
connection keeps each volume open. fio is the client. Its engines for vhost-user and libxbd are built against its source
(scripts/fio-source); without that, the rows of lib are omitted. A built-in client serves the light load, --offloads,
and vhost-user without its engine; it may be the limit. The `floor` is the same front end on raw disks, without nodes,
links or checksums: a read takes one disk, and a write two of three. Rows of many volumes also have their load on one
raw device. The costs of `neighbor` include those of the other volume's writes.

Figures are medians of the rounds, with the spread of rate and p99. A row has the service's memory, with its BPF maps,
and per request: the CPU time of the machine, including the client and its start; CPU time and sleeps of the service,
and of one node; packets and bytes that the switch delivers, so without loopback traffic, and packets that overflow its
buffers; the writes and flushes of one disk. The kernel receives a packet on the CPU time of any process, often the
sender. Ratios are those of this tree to the other system, round by round.

--offloads alternates between three labs in short runs, at least 12 rounds of each row. It prints the ratio of the
rates, or for the light load the inverse ratio of the median latencies, with a 99 % confidence interval. Rows whose
interval contains 0.95 get more rounds. If time runs out, the estimate decides, and the verdict says "probably".
"""
import argparse
import fnmatch
import json
import os
import re
import shlex
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import host_ceph
import host_offloads
import host_vitastor
from bench_lab import BUILD, LIBRARY_ENGINE, TREE, Lab, Options, Row, Summary, build_commit, build_engine, machine_text, run, summary
from host_lab import LINKS, Floor, ForeignVolume, Layout, Library, RawDevice, Servers, Service, System, is_plain, start_lab
from host_load import IDLE, Load

LAYOUTS = {"many": Layout(volumes=16), "1g": Layout(volumes=16, links="1g"), "crowd": Layout(volumes=100),
           "neighbor": Layout(volumes=2, neighbor=Load("randwrite", 4, 256)),
           "one": Layout(), "cache": Layout(write_cache="on"), "down": Layout(has_dead_node=True), "pair": Layout(is_pair=True),
           "remote": Layout(is_remote=True), "shared": Layout(connections=8)}
FRONT_ENDS = ("nbd", "vhost", "lib")
WORKLOADS = {
    "write-4k-qd1": Load("randwrite", 4, 1), "read-4k-qd1": Load("randread", 4, 1),
    "write-4k-qd4": Load("randwrite", 4, 4), "write-128k-qd1": Load("write", 128, 1),
    "write-4k-qd32": Load("randwrite", 4, 32), "read-4k-qd32": Load("randread", 4, 32),
    "write-128k-qd8": Load("write", 128, 8), "read-128k-qd8": Load("read", 128, 8),
    "write-1m-qd1": Load("write", 1024, 1), "read-1m-qd1": Load("read", 1024, 1), "read-1m-qd16": Load("read", 1024, 16),
    "write-4k-light": Load("randwrite", 4, 1, rate=200), "idle": IDLE,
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
    "remote/nbd": "write-4k-qd1 read-4k-qd1 write-4k-qd32 read-4k-qd32",
    "remote/lib": "write-4k-qd1 read-4k-qd1 write-4k-qd32 read-4k-qd32",
    "down/nbd": "write-4k-qd1 write-4k-qd32",
    "pair/nbd": "write-4k-qd1 write-4k-qd32",
}.items() for workload in workloads.split()]
# By label: the setting, and the key in the export's status that it turns off.
SWITCHED_OFF = {"no ACK aggregation": ('fold = "off";', "fold"), "no fan-out": ("fan_out = false;", "fan_out")}
# The key of a figure, two lines of heading, and its decimals.
COLUMNS = [("iops", "", "per second", 0), ("mb_s", "", "MB/s", 0), ("p50_us", "", "p50 us", 0), ("p99_us", "", "p99 us", 0),
           ("export_mib", "export", "MiB", 0), ("machine_us_op", "CPU", "us", 0), ("export_us_op", "export", "us", 0),
           ("node_us_op", "node", "us", 0), ("export_sleeps_op", "export", "sleeps", 2), ("node_sleeps_op", "node", "sleeps", 2),
           ("packets_op", "link", "packets", 1), ("link_bytes_op", "link", "bytes", 0), ("drops_op", "link", "drops", 2),
           ("disk_writes_op", "disk", "writes", 2), ("flushes_op", "disk", "flushes", 2)]
WITH_SPREAD = {"iops": 25, "p99_us": 24}  # and the width
WITH_RATIO = ("iops", "p50_us", "p99_us", "export_mib", "machine_us_op", "export_us_op", "node_us_op")
# The last one stands for libxbd, whose file name has the version.
TARGETS = ("user/cmd/xbd", "user/cmd/xbdd", "tests/bench/floor_export", "tests/bpf/steer.bpf.o", "tests/unit/serve/lib/xbd-lib-load")
OURS = "this tree"
Started = TypeVar("Started", bound=Servers)


def select_rows(patterns: str, is_usable: Callable[[str], bool]) -> dict[str, list[str]]:
    """By layout. Empty if a pattern selects nothing."""
    every = [f"{a}/{b}/{c}" for a in LAYOUTS for b in FRONT_ENDS for c in WORKLOADS if LAYOUTS[a].has_row(b, WORKLOADS[c])]
    chosen: dict[str, list[str]] = {}
    for pattern in patterns.split(","):
        rows = [pattern] if pattern in every else fnmatch.filter(ROWS, pattern)
        if not rows:
            return {}
        for row in filter(is_usable, rows):
            of_layout = chosen.setdefault(row.split("/")[0], [])
            of_layout += [row] * (row not in of_layout)
    return chosen


def parse_row(row: str) -> tuple[str, Load]:
    _, front_end, workload = row.split("/")
    return front_end, WORKLOADS[workload]


def suits_built_in_client(row: str) -> bool:
    layout, (front_end, load) = LAYOUTS[row.split("/")[0]], parse_row(row)
    return front_end != "lib" and load != IDLE and layout.has_row(front_end, WORKLOADS["write-4k-light"])


def find_build(name: str) -> str:
    if not os.path.exists(os.path.join(name, "user/cmd/xbdd")):
        return os.path.join(build_commit(name), "build")
    settings = Path(name, "meson-info/intro-buildoptions.json")
    if settings.exists() and any(s["name"] == "optimization" and s["value"] in ("plain", "0")
                                 for s in json.loads(settings.read_text())):
        sys.exit(f"bench: {name} is built without optimization: name its commit instead")
    return os.path.abspath(name)


def choose_layout(options: argparse.Namespace, name: str) -> Layout:
    return LAYOUTS[name]._replace(links=LAYOUTS[name].links or options.links, options="--prefer-xdp" * options.prefer_xdp)


def start_xbd(kind: Callable[[Lab, Layout], Started], layout: Layout, label: str, build: str = BUILD, more: str = "") -> Started:
    """more: further options of the lab."""
    layout = layout._replace(options=f"{layout.options} {more}")
    return kind(start_lab(label, layout, build), layout)


def start_systems(options: argparse.Namespace, layout: Layout, rows: list[str], builds: dict[str, str]) -> list[System]:
    """A build has a lab for the service and one for libxbd, with the same label."""
    served = [load for front_end, load in map(parse_row, rows) if front_end != "lib"]
    kinds: list[Callable[[Lab, Layout], Servers]] = [Service] if served else []
    if len(served) < len(rows) and build_engine(LIBRARY_ENGINE):
        kinds.append(Library)
    variants = [(label, build, "") for label, build in builds.items()] + [(more, BUILD, more) for more in dict.fromkeys(options.lab)]
    ours = [start_xbd(kind, layout, *variant) for kind in kinds for variant in variants]
    if not ours:
        return []
    systems: list[System] = [*ours]
    if set(served) - {IDLE} and not (layout.neighbor or layout.is_pair or layout.has_dead_node or layout.is_remote):
        raw = RawDevice(layout, ours[0].backing)
        systems += [Floor(layout, raw.all_devices)] + [raw] * (layout.volumes > 1)
    if any(is_plain(load) for _, load in map(parse_row, rows)):
        if "ceph" in options.peer and not layout.is_remote and not layout.is_pair:
            systems.append(host_ceph.Ceph(layout, ours[0].backing))
        if options.vitastor and not layout.is_remote and host_vitastor.Vitastor.has_layout(layout):
            systems.append(host_vitastor.Vitastor(layout, ours[0].backing, options.vitastor))
        if layout.volumes == 1:
            systems += [ForeignVolume(f"peer {n}", layout, peer) for n, peer in enumerate(options.peer, 1) if peer != "ceph"]
    return systems


def paired_ratios(ours: list[Row], theirs: list[Row]) -> Summary:
    """Round by round, because other load on the machine then affects both sides."""
    keys = [key for key in WITH_RATIO if key in ours[0] and all(row.get(key) for row in theirs)]
    return summary([{key: a[key] / b[key] for key in keys} for a, b in zip(ours, theirs, strict=True)])


def print_line(title: str, cells: list[str]) -> None:
    if len(title) > 26:
        print(title)
        title = ""
    print(f"{title:26}" + "".join(f" {cell:>{WITH_SPREAD.get(column[0], 8) - 1}}" for column, cell in zip(COLUMNS, cells)), flush=True)


def print_figures(title: str, figures: Summary, is_ratio: bool = False) -> None:
    def format_cell(key: str, digits: int) -> str:
        form = "{median:.{0}f}" + " ({min:.{0}f}..{max:.{0}f})" * (key in WITH_SPREAD)
        return form.format(digits, **figures[key]) if key in figures else "-"

    print_line(title, [format_cell(key, 2 if is_ratio else digits) for key, _, _, digits in COLUMNS])


def print_result(result: dict[str, Any]) -> None:
    for label, figures in result["figures"].items():
        print_figures(result["row"] if label == OURS else "  " + label, figures)
        if "neighbor_iops" in figures:
            print_figures("    the other volume", {"iops": figures["neighbor_iops"]})
        if label != OURS:
            print_figures("    ratio", result["ratios"][label], is_ratio=True)


def measure_rows(options: argparse.Namespace, systems: list[System], rows: list[str]) -> list[dict[str, Any]]:
    runs: dict[str, dict[str, list[Row]]] = {row: {} for row in rows}
    for n in range(options.rounds if systems else 0):
        for row in rows:
            for system in systems[n % len(systems):] + systems[:n % len(systems)]:
                front_end, load = parse_row(row)
                if figures := system.measure(front_end, load, options.seconds):
                    if "iops" in figures:
                        figures["mb_s"] = figures["iops"] * load.kib * 1024 / 1e6
                    runs[row].setdefault(system.label, []).append(figures)
    return [{"row": row, "figures": {label: summary(r) for label, r in of.items()},
             "ratios": {label: paired_ratios(of[OURS], r) for label, r in of.items() if label != OURS}}
            for row, of in runs.items() if OURS in of]


def measure(options: argparse.Namespace) -> list[dict[str, Any]]:
    builds = {OURS: BUILD} | {name: find_build(name) for name in options.against}
    if not options.json:
        print(f"medians (least..most) of {options.rounds} rounds; CPU and the columns after it are per request")
        print_line("", [top for _, top, _, _ in COLUMNS])
        print_line("", [unit for _, _, unit, _ in COLUMNS])
    results = []
    for name, rows in options.rows.items():
        for result in measure_rows(options, start_systems(options, choose_layout(options, name), rows, builds), rows):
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

    systems = {host_offloads.DEFAULT: start_xbd(Service, layout, host_offloads.DEFAULT)}
    for label, (setting, key) in SWITCHED_OFF.items():
        systems[label] = start_xbd(Service, layout, label, more=f"--export-set {shlex.quote(setting)}")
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
        for row, found in compare_layout(options, choose_layout(options, name), rows,
                                         now + (end - now) * shares.pop(name) / left).items():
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
    for repeated in "--against", "--lab", "--peer":
        p.add_argument(repeated, action="append", default=[])
    p.add_argument("--vitastor")
    p.add_argument("--links", default="frames", choices=LINKS)
    for flag in "--list", "--offloads", "--prefer-xdp":
        p.add_argument(flag, action="store_true")
    options = p.read(arguments)
    options.rows = select_rows(options.row, lambda row: not options.offloads or suits_built_in_client(row))
    if not options.rows:
        p.error(f"a pattern in {options.row} selects no row; --list prints the standard rows")
    if any(value is not None and not 0 < value < 1e6 for value in (options.rounds, options.seconds, options.minutes)):
        p.error("--rounds, --seconds and --minutes must be positive")
    if options.offloads and (options.against or options.lab or options.peer or options.vitastor or options.rounds):
        p.error("--offloads takes no --against, --lab, --peer, --vitastor or --rounds")
    if any(peer != "ceph" and not re.match(r"(\S*/)?fio\s", peer) for peer in options.peer):
        p.error("--peer must be ceph, or a fio command line that names another product's volume")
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
    if "ceph" in options.peer:
        host_ceph.find_version()
    if options.vitastor:
        host_vitastor.find_programs(options.vitastor)
    if "XBD_BUILD" not in os.environ:
        run(os.path.join(TREE, "scripts", "build"), *TARGETS)
    setup = {"machine": machine_text(), "links": options.links, "seconds": options.seconds}
    if not options.json:
        print("{machine}; links: {links}; runs of {seconds} s".format(**setup))
    results = compare_offloads(options) if options.offloads else measure(options)
    if options.json:
        print(json.dumps(setup | {"results": results}, indent=1))
    if slower := [result["row"] for result in results if result.get("fails")]:
        sys.exit(f"bench: the default is more than 5 % slower in: {' '.join(slower)}")
