# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench cost: user-space instructions and system calls per request, counted exactly.

Usage: scripts/bench cost [OPTIONS]      (needs root and BPF)

  --against COMMIT    also count that commit, which is built for it and must have libxbd (may be repeated)
  --profile N         list the N functions with the most instructions, and all that make system calls;
                      with --against, the N that differ most from the first COMMIT
  --transport LIST    xdp, udp (default: both)
  --workload LIST     names of workloads to run (default: all); compare only runs with the same list
  --mtu M             MTU of the links (default: 1500)
  --export-set TEXT   settings of the exporting host, as in xbd.conf(5): 'relay = "on";'
  --json              print JSON instead of a table

A program on libxbd and three xbdd with in-memory disks run in a lab under callgrind. They take turns on a virtual
clock, so the counts do not depend on the machine's load, and batches are as large as the queue depth allows.
"node" is the mean of the three nodes for a write, and their sum for a read, which only one of them serves.
"waits" are the system calls in which the event loop can sleep; "clock" counts clock reads.
The kernel, BPF programs and background threads are not counted: see scripts/bench instructions.
"""
import argparse
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

from bench_lab import BUILD, TREE, Lab, Options, Row, choose_names, library_dir, run
from compare_bench import build_commit

WORKLOADS = {  # kind, bytes, depth, requests
    "randwrite-4k-qd1": ("w", 4096, 1, 1024),
    "randread-4k-qd1": ("r", 4096, 1, 1024),
    "randwrite-4k-qd32": ("w", 4096, 32, 4096),
    "randread-4k-qd32": ("r", 4096, 32, 4096),
    "write-128k-qd8": ("w", 131072, 8, 256),
    "read-128k-qd8": ("r", 131072, 8, 256),
}
NODES = ("1", "2", "3")
ROLES = ("host", "node")
LOAD = "tests/bench/cost_load"
THIS = "this tree"
TIMEOUT_S = 300
COUNTED_CALLS = {"waits": ("wait_in_step", "io_uring_submit_and_wait_timeout"), "clock_reads": ("clock_gettime",)}
# callgrind counts system calls even while collection is off. Split by caller, those of lockstep.c have no instructions.
CALLGRIND = ["valgrind", "--tool=callgrind", "--quiet", "--vgdb=no", "--collect-systime=yes", "--separate-threads=yes",
             "--compress-strings=no", "--separate-recs=1", "--instr-atstart=no", "--collect-atstart=no",
             *(f"--separate-callers1={name}" for name in ("read", "write", "io_uring_get_events", "syscall"))]
# valgrind would count each byte of `rep movsb` as an instruction.
TUNABLES = "glibc.cpu.x86_rep_movsb_threshold=0x10000000:glibc.cpu.x86_rep_stosb_threshold=0x10000000"

Cost = dict[str, Any]  # of one role per request: the totals, and under "functions" a Row for each


def read_cost(dumps: list[Path], requests: int) -> Cost:
    counts: dict[str, Row] = defaultdict(lambda: {"instructions": 0, "syscalls": 0, "calls": 0})
    for dump in dumps:
        names: dict[str, str] = {}
        lines = iter(dump.read_text().splitlines())
        for line in lines:
            key, _, value = line.partition("=")
            if key == "fn" and value.startswith("0x"):  # a library without symbols
                names[key] = os.path.basename(names["ob"])
            elif key in ("ob", "fn", "cfn"):
                names[key] = re.sub(r"\.(part|isra|constprop|lto_priv)\.\d+|@@?[\w.]+", "", value)
            elif key == "calls":
                counts[names["cfn"]]["calls"] += int(value.split()[0])
                next(lines)  # the callee's inclusive cost
            elif re.match(r"[-+*\d]", line):
                _, instructions, syscalls, *_ = *line.split(), "0", "0"
                counts[names["fn"]]["instructions"] += int(instructions)
                counts[names["fn"]]["syscalls"] += int(syscalls)
    functions = {name: {k: n / requests for k, n in row.items()} for name, row in counts.items() if row["instructions"]}
    return {**{k: sum(row[k] for row in functions.values()) for k in ("instructions", "syscalls")},
            **{k: sum(counts[name]["calls"] for name in names) / requests for k, names in COUNTED_CALLS.items()},
            "functions": functions}


def run_in_step(lab: Lab, state: Path, commands: dict[str, list[str]]) -> None:
    """Runs a command on each host, as tests/bench/lockstep.h describes, until one of them exits."""
    pipes = [os.pipe() for _ in commands]
    os.write(pipes[0][1], bytes(4))
    processes = {}
    with contextlib.ExitStack() as stack:
        for n, (host, command) in enumerate(commands.items()):
            fds = pipes[n][0], pipes[(n + 1) % len(pipes)][1]
            processes[host] = stack.enter_context(subprocess.Popen(
                ["nsenter", f"--net=/run/netns/xbdlab-{lab.name}-{host}", "env", f"GLIBC_TUNABLES={TUNABLES}",
                 f"LD_LIBRARY_PATH={library_dir(lab.build())}", f"LD_PRELOAD={BUILD}/tests/bench/liblockstep.so",
                 f"XBD_LOCKSTEP={fds[0]} {fds[1]} {len(pipes)}", *CALLGRIND, f"--callgrind-out-file={state}/cost-{host}",
                 *command],
                pass_fds=fds, stdout=stack.enter_context((state / "log" / host).open("w")), stderr=subprocess.STDOUT))
            stack.callback(processes[host].kill)
            for fd in fds:
                os.close(fd)
        try:
            failed = [host for host, process in processes.items() if process.wait(TIMEOUT_S)]
        except subprocess.TimeoutExpired:
            sys.exit(f"bench: {lab.label} hangs: does it sleep in a call that tests/bench/lockstep.c does not replace?")
    for host in failed:
        sys.exit(f"bench: {lab.label} failed on host {host}:\n{lab.run('log', host)[-2000:]}")


def measure(label: str, tree: str, transport: str, options: argparse.Namespace) -> dict[str, dict[str, Cost]]:
    """By workload and role."""
    print(f"bench: counting {label} on {transport}", file=sys.stderr)
    lab = Lab("cost", label, transport, options.mtu, backing="/dev/shm", tree=tree, size_mb=128,
              export_set=f'transport = "{transport}"; {options.export_set}')
    state = Path("/run/xbd-lab", lab.name)
    commands = {node: Path(f"/proc/{lab.pids[node]}/cmdline").read_text().split("\0")[:-1] for node in NODES}
    commands["export"] = [f"{BUILD}/{LOAD}", f"{state}/xbd.conf", transport,
                          *(",".join(map(str, WORKLOADS[w])) for w in options.workload)]
    for host in reversed(commands):
        lab.run("kill", host)
    for node in NODES:  # on the virtual clock, XDP would report the daemon as hung to the first MTU probe
        lab.run("xbd", node, "detach")
    run_in_step(lab, state, commands)
    costs = {}
    for n, workload in enumerate(options.workload, 1):
        kind, _, _, requests = WORKLOADS[workload]
        *nodes, export = (state / f"cost-{host}.{2 * n}-01" for host in commands)  # the second mark, the first thread
        costs[workload] = {"host": read_cost([export], requests),
                           "node": read_cost(nodes, requests * (len(NODES) if kind == "w" else 1))}
    Lab.all_down()
    return costs


def keep_top_functions(costs: list[Cost], count: int) -> None:
    """Leaves the same functions in each version's cost, in the order of --profile."""
    def row(cost: Cost, name: str) -> Row:
        return dict(cost["functions"].get(name, {"instructions": 0, "syscalls": 0, "calls": 0}))

    def weight(name: str) -> float:
        return abs(row(costs[0], name)["instructions"] - sum(row(c, name)["instructions"] for c in costs[1:2]))

    names = sorted({name for cost in costs for name in cost["functions"]}, key=lambda name: (-weight(name), name))
    names[count:] = [name for name in names[count:] if count and any(row(c, name)["syscalls"] >= 0.005 for c in costs)]
    for cost in costs:
        cost["functions"] = {name: row(cost, name) for name in names}


def print_table(results: list[dict[str, Any]]) -> None:
    print(f"{'per request':24}" + "".join(f"{role + ': instructions':>21}{'syscalls':>10}{'waits':>7}{'clock':>7}" for role in ROLES))
    for result in results:
        for label, cost in result["costs"].items():
            title = f"{result['transport']} {result['workload']}" if label == THIS else f"    {label}"
            print(f"{title:24}" + "".join("{instructions:21,.0f}{syscalls:10.2f}{waits:7.2f}{clock_reads:7.2f}".format(**cost[role])
                                          for role in ROLES))
            if label != THIS:
                print(f"{'    this tree / that':24}" + (" " * 14).join(
                    "{instructions:21.3f}{syscalls:10.2f}".format(**result["ratios"][label][role]) for role in ROLES))


def print_profile(result: dict[str, Any], role: str) -> None:
    print(f"\n{result['transport'] + ' ' + result['workload'] + ', ' + role:42}"
          + "".join(f"{label:>14}{'calls':>8}{'syscalls':>9}" for label in result["costs"]))
    for name in result["costs"][THIS][role]["functions"]:
        print(f"  {name:40.40}" + "".join("{instructions:14,.0f}{calls:8.2f}{syscalls:9.2f}".format(**cost[role]["functions"][name])
                                          for cost in result["costs"].values()))


def parse(arguments: list[str]) -> argparse.Namespace:
    p = Options(__doc__)
    p.add_argument("--against", action="append", default=[])
    p.add_argument("--profile", type=int, default=0)
    p.add_argument("--transport", default="xdp,udp")
    p.add_argument("--workload", default=",".join(WORKLOADS))
    p.add_argument("--mtu", type=int, default=1500)
    p.add_argument("--export-set", default="")
    options = p.read(arguments)
    if options.profile < 0:
        p.error("--profile must not be negative")
    options.transport = choose_names("transport", options.transport, ("xdp", "udp"))
    options.workload = choose_names("workload", options.workload, WORKLOADS)
    return options


def main(arguments: list[str]) -> None:
    options = parse(arguments)
    if not shutil.which("valgrind"):
        sys.exit("bench: valgrind is not installed: run scripts/deps")
    if "XBD_BUILD" not in os.environ:
        run(f"{TREE}/scripts/build", "user/cmd/xbd", "user/cmd/xbdd", LOAD)
    trees = {THIS: TREE} | {commit: build_commit(commit) for commit in options.against}
    for commit in options.against:
        if not os.path.exists(library_dir(f"{trees[commit]}/build") + "/libxbd.so.0"):
            sys.exit(f"bench: {commit} has no libxbd")
    results: list[dict[str, Any]] = []
    for transport in options.transport:
        measured = {label: measure(label, tree, transport, options) for label, tree in trees.items()}
        for workload in options.workload:
            costs = {label: measured[label][workload] for label in trees}
            for role in ROLES:
                keep_top_functions([cost[role] for cost in costs.values()], options.profile)
            ratios = {commit: {role: {k: costs[THIS][role][k] / costs[commit][role][k] for k in ("instructions", "syscalls")}
                               for role in ROLES} for commit in options.against}
            results.append({"transport": transport, "workload": workload, "costs": costs, "ratios": ratios})
    if options.json:
        print(json.dumps({"mtu": options.mtu, "results": results}, indent=1))
        return
    print_table(results)
    for result in results if options.profile else []:
        for role in ROLES:
            print_profile(result, role)
