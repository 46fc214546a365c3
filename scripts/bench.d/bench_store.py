# SPDX-License-Identifier: BSD-2-Clause
"""Benchmark the store alone against raw I/O on the same file.

Usage: scripts/bench store [--file FILE] [--size SIZE] [--rounds N] [--seconds S] [--load NAME] [--json]

  --file FILE    a file or block device that may be OVERWRITTEN (default: a temporary file in the
                 build directory)
  --size SIZE    size of that file in MiB (default: 1024)
  --rounds N     pairs of runs, alternating store and raw; figures are medians (default: 15)
  --seconds S    duration of each run (default: 0.3)
  --load NAME    run only this workload, by its name in the table; "history" compares the store
                 with snapshots against the store without, and prints JSON
  --tables MIB   measure only the cost of the block tables, in a sparse file of this size
  --writes N     with --tables: number of 4 KiB writes (default: 20000)
  --cache KIB    with --tables: size of the block table cache (default: 256)
  --steady N     latency and memory under a sustained load on a large store: --writes spread over a
                 sparse file of --tables MiB, reported in N intervals; then the time to open the store
  --keep MIB     with --steady: keep only the last MIB of data and one copy of the tables in the file,
                 which then occupies 1/240 of the store's size
  --journal MIB  with --steady: journal size, instead of the default
  --snapshots N  peak memory of a store of --tables MiB, without and with N snapshots: --writes blocks
                 are written, and overwritten while the snapshots are taken; then these are deleted.
                 --file must be a regular file
  --aged GIB     a full and aged store of this size on a model disk, scaled up to --tables MIB (default:
                 8 TiB): crash recovery, shutdown, background work and snapshots. 32 takes a minute
  --json         print JSON instead of a table

Raw I/O is io_uring with O_DIRECT at the same depth. If the disk has a volatile write cache, raw writes
are flushed like the store's: once for all writes in flight.
"""
import argparse
import json
import os
import subprocess
import sys
from typing import Any

from bench_lab import BUILD, TREE

# What the design says that a write costs: disk writes, bytes.
DESIGN = {"randwrite_4k_qd1": (2, 8192), "randwrite_4k_qd32": (1.03, 4224), "write_128k": (1.1, 132000)}
GOALS = {"randwrite_4k_qd32": 0.85, "write_128k": 0.90, "randread_4k_qd32": 0.95, "read_128k": 0.95}


def make_file(path: str, mib: int) -> None:
    """Written once, so that no run pays for the first allocation of a block."""
    chunk = bytes(range(256)) * 4096 * 4
    with open(path, "wb") as f:
        for _ in range(mib // 4):
            f.write(chunk)
        os.fsync(f.fileno())


def print_table(result: dict[str, Any]) -> None:
    print(f"{'':20} {'store/s':>9} {'raw/s':>9} {'ratio':>6} {'goal':>5}   disk I/Os and bytes per operation")
    for name, row in result.items():
        if not isinstance(row, dict):
            continue
        goal = f"{GOALS[name]:.2f}" if name in GOALS else "-"
        cost = f"{row['ios_per_op']:.2f}, {row['bytes_per_op']:.0f}"
        if name in DESIGN:
            cost += " (design {}, {})".format(*DESIGN[name])
        if row["flushes_per_op"]:
            cost += f", {row['flushes_per_op']:.3f} flushes"
        print(f"{name:20} {row['store_ops']:9.0f} {row['raw_ops']:9.0f} {result['ratio_' + name]:6.2f} "
              f"{goal:>5}   {cost}")
    print(f"\n{'opening after a crash:':26} {'dirty blocks':>12} {'journal':>9} {'tables':>8} {'seconds':>8}")
    for row in result.get("recovery", []):
        print(f"{'':26} {row['dirty_blocks']:12} {row['journal_blocks'] * 4:5} KiB "
              f"{row['table_extents']:4} MiB {row['seconds']:8.3f}")


PHASES = {"spread_writes": "scattered writes", "more_writes": "... and more", "spread_reads": "scattered reads",
          "hot_begin": "hot-range writes", "hot_writes": "... and more", "hot_reads": "hot-range reads"}


def measure_tables(path: str, mib: int, writes: int, cache: int) -> dict[str, Any]:
    """Three quarters of the store are used. The tables of the small part take a quarter of the memory for them."""
    program = os.path.join(BUILD, "tests", "bench", "bench_tables")
    span, hot = mib * 3 // 4, max(1, cache // 4 // 4)
    done = subprocess.run([program, path, str(span), str(writes), str(cache), str(min(hot, span))],
                          stdout=subprocess.PIPE, text=True, check=True)
    result: dict[str, Any] = json.loads(done.stdout)
    result.update(span_mib=span, cache_kib=cache)
    return result


def print_tables(result: dict[str, Any]) -> None:
    print(f"\nblock tables: {result['span_mib']} MiB in use, {result['cache_kib']} KiB of memory for tables")
    print(f"{'':24} {'per second':>10} {'disk writes':>12} {'disk reads':>11} {'resident':>9}")
    for name, text in PHASES.items():
        row = result[name]
        print(f"{text:24} {row['ops']:10.0f} {row['disk_writes']:12.2f} {row['disk_reads']:11.2f} "
              f"{row['resident_mib']:5} MiB")
    print(f"opened in {result['open_seconds']:.3f} s, {result['table_mib']} MiB of tables; "
          f"up to {result['mem_bytes'] >> 20} MiB of memory")


def measure_steady(path: str, options: argparse.Namespace) -> dict[str, Any]:
    """Nine tenths of the store are used."""
    program = os.path.join(BUILD, "tests", "bench", "bench_steady")
    span = options.tables * 9 // 10
    done = subprocess.run([program, path, str(span), str(options.writes), str(options.cache),
                           str(options.steady), str(options.keep), str(options.journal)], stdout=subprocess.PIPE, text=True, check=True)
    result: dict[str, Any] = json.loads(done.stdout)
    result.update(span_mib=span, cache_kib=options.cache, writes=options.writes)
    return result


def print_steady(result: dict[str, Any]) -> None:
    print(f"{result['writes']} random 4 KiB writes across {result['span_mib']} MiB, {result['cache_kib']} KiB of "
          "memory for tables")
    print(f"{'':10} {'per second':>10} {'p50 ms':>8} {'p99.9 ms':>9} {'worst ms':>9} {'disk writes':>12} "
          f"{'disk reads':>11} {'resident':>9}")
    for name, row in result.items():
        if not isinstance(row, dict) or "ops" not in row:
            continue
        print(f"{name.replace('_', ' '):10} {row['ops']:10.0f} {row['p50_us'] / 1000:8.2f} {row['p999_us'] / 1000:9.2f} "
              f"{row['worst_us'] / 1000:9.2f} {row['disk_writes']:12.2f} {row['disk_reads']:11.2f} "
              f"{row['resident_mib']:5} MiB")
    if "cycles" in result:
        row = result["cycles"]
        print(f"from the first checkpoint's end to the last one's ({row['count']} more, {row['writes']} writes): "
              f"{row['per_second']} per second, each with {row['disk_writes']:.2f} disk writes of "
              f"{row['bytes_written']} bytes in total and {row['disk_reads']:.2f} disk reads")
    stop, crash = result["after_stop"], result["after_crash"]
    print(f"closed in {stop['close_seconds']:.2f} s, opened after that in {stop['seconds']:.2f} s "
          f"({stop['table_extents']} MiB of tables read)")
    print(f"opened after a crash in {crash['seconds']:.2f} s: {crash['table_extents']} MiB of tables read, "
          f"{crash['records']} journal records merged")


def measure_memory(path: str, options: argparse.Namespace) -> dict[str, Any]:
    """The writes are spread over nine tenths of the store."""
    command = [os.path.join(BUILD, "tests", "bench", "bench_memory"), path, str(options.tables * 9 // 10),
               str(options.writes), str(options.cache)]
    return {name: json.loads(subprocess.check_output([*command, str(count)]))
            for name, count in (("without", 0), ("with", options.snapshots))}


def print_memory(result: dict[str, Any]) -> None:
    print(f"peak memory: {result['without']['peak_mib']} MiB without snapshots, {result['with']['peak_mib']} MiB with; "
          f"their deletion freed {result['with']['freed_mib']} MiB on the disk")


AGED = {
    "crash_read_gib": "opening after a crash: GiB read",
    "crash_written_gib": "... GiB written",
    "crash_seconds": "... seconds, SATA",
    "crash_snapshots_read_gib": "the same with 24 snapshots: GiB read",
    "crash_snapshots_written_gib": "... GiB written",
    "stop_seconds": "clean shutdown under load, worst of 8: seconds, SATA",
    "scrub_hours": "scrub pass, restarted daily, limit 168: hours",
    "client_percent": "client beside the scrub on a hard disk: % of its rate",
    "defrag_ratio": "defragmentation on flash, per byte that clients write",
    "snapshot_reads": "4 KiB write with hourly snapshots: reads",
    "snapshot_kib": "... KiB written",
    "discarded_percent": "freed space that is discarded: %",
}


def run_aged(gib: int, larger_gib: int, as_json: bool) -> int:
    done = subprocess.run([os.path.join(BUILD, "tests", "bench", "bench_aged"), str(gib), str(larger_gib)],
                          stdout=subprocess.PIPE, check=False)
    if done.returncode:
        return done.returncode
    result = json.loads(done.stdout)
    if as_json:
        print(json.dumps(result, indent=1))
        return 0
    for name, text in AGED.items():
        print(f"{text:56} {result[name]:8.2f}")
    return 0


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(usage=__doc__, add_help=False)
    parser.add_argument("--file")
    parser.add_argument("--size", type=int, default=1024)
    parser.add_argument("--rounds", type=int, default=15)
    parser.add_argument("--seconds", type=float, default=0.3)
    parser.add_argument("--load")
    parser.add_argument("--tables", type=int)
    parser.add_argument("--writes", type=int, default=20000)
    parser.add_argument("--cache", type=int, default=256)
    parser.add_argument("--steady", type=int)
    parser.add_argument("--snapshots", type=int)
    parser.add_argument("--aged", type=int)
    parser.add_argument("--keep", type=int, default=0)
    parser.add_argument("--journal", type=int, default=0)
    parser.add_argument("--json", action="store_true")
    parser.add_argument("-h", "--help", action="store_true")
    options = parser.parse_args(words)
    if (options.steady or options.snapshots) and not options.tables:
        parser.exit(2, "bench: --steady and --snapshots need the size of the store: --tables MIB\n")
    if options.help:
        print((__doc__ or "").strip())
        return 0
    program = os.path.join(BUILD, "tests", "bench", "bench_store")
    if not os.path.exists(program):
        subprocess.run([os.path.join(TREE, "scripts", "build")], check=True, stdout=sys.stderr)
    if options.aged:
        return run_aged(options.aged, (options.tables or 8 << 20) >> 10, options.json)
    path = options.file or os.path.join(BUILD, f"bench-store-{os.getpid()}")
    try:
        if options.tables:
            if not options.file:
                with open(path, "wb") as f:
                    f.truncate(options.tables << 20)
            if options.snapshots:
                tables, show = measure_memory(path, options), print_memory
            elif options.steady:
                tables, show = measure_steady(path, options), print_steady
            else:
                tables, show = measure_tables(path, options.tables, options.writes, options.cache), print_tables
            if options.json:
                print(json.dumps(tables, indent=1))
            else:
                show(tables)
            return 0
        if not options.file:
            make_file(path, options.size)
        done = subprocess.run([program, path, str(options.seconds), str(options.rounds)] +
                              ([options.load] if options.load else []),
                              stdout=subprocess.PIPE, text=True, check=False)
        tables = {} if done.returncode or options.load else measure_tables(path, options.size, options.writes,
                                                                           options.cache)
    finally:
        if not options.file and os.path.exists(path):
            os.unlink(path)
    if done.returncode:
        return done.returncode
    result = json.loads(done.stdout)
    if options.json or options.load == "history":
        print(json.dumps(result | {"tables": tables}, indent=1))
        return 0
    print_table(result)
    if tables:
        print_tables(tables)
    return 0
