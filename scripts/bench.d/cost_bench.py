# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench cost: user-space instructions and system calls per request, counted exactly.

Usage: scripts/bench cost [OPTIONS]      (needs root and BPF)

  --against COMMIT    also count that commit, which is built for it (may be repeated)
  --idle N            count `xbd export` with an NBD client instead of libxbd: beside N idle volumes in the same
                      worker, and alone. A COMMIT is counted alone. Also prints what an idle volume costs
  --profile N         list the N functions with the most instructions, and all that make system calls;
                      with --against, the N that differ most from the first COMMIT; with --idle, from the export alone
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
import socket
import subprocess
import sys
import time
from collections import defaultdict
from pathlib import Path
from typing import Any

from bench_lab import BUILD, TREE, Lab, Options, Row, build_commit, choose_names, run

WORKLOADS = {  # kind, bytes, depth, requests
    "randwrite-4k-qd1": ("w", 4096, 1, 1024),
    "randread-4k-qd1": ("r", 4096, 1, 1024),
    "randwrite-4k-qd32": ("w", 4096, 32, 4096),
    "randread-4k-qd32": ("r", 4096, 32, 4096),
    "write-128k-qd8": ("w", 131072, 8, 256),
    "read-128k-qd8": ("r", 131072, 8, 256),
}
NODES = ("1", "2", "3")
HOSTS = {"client": "export"}  # of programs that have none of their own
ROLES = ("host", "node")
LOAD, CLIENT = "tests/bench/cost_load", "tests/bench/cost_client"
IDLE_S = 20  # as in cost_client.c
THIS, ALONE = "this tree", "alone"
TIMEOUT_S = 300
COUNTED_CALLS = {"waits": ("wait_in_step", "io_uring_submit_and_wait_timeout"), "clock_reads": ("clock_gettime",)}
# callgrind counts system calls even while collection is off. Split by caller, those of lockstep.c have no instructions.
CALLGRIND = ["valgrind", "--tool=callgrind", "--quiet", "--vgdb=no", "--collect-systime=yes", "--separate-threads=yes",
             "--compress-strings=no", "--separate-recs=1", "--instr-atstart=no", "--collect-atstart=no",
             *(f"--separate-callers1={name}" for name in ("read", "write", "io_uring_get_events", "syscall"))]
# valgrind would count each byte of `rep movsb` as an instruction.
TUNABLES = "glibc.cpu.x86_rep_movsb_threshold=0x10000000:glibc.cpu.x86_rep_stosb_threshold=0x10000000"
IDLE_KEYS = ("instructions", "resident_kib", "threads")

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
                ["nsenter", f"--net=/run/netns/xbdlab-{lab.name}-{HOSTS.get(host, host)}", "env", f"GLIBC_TUNABLES={TUNABLES}",
                 f"LD_LIBRARY_PATH={lab.build()}/user/serve/lib", f"LD_PRELOAD={BUILD}/tests/bench/liblockstep.so",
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
        sys.exit(f"bench: {lab.label} failed on host {host}:\n{(state / 'log' / host).read_text()[-2000:]}")


def read_footprint(lab: Lab, command: list[str], sockets: list[Path]) -> Row:
    """Of an export without callgrind, with a connection to each volume."""
    def connect(path: Path) -> socket.socket:
        client = stack.enter_context(socket.socket(socket.AF_UNIX))
        while client.connect_ex(str(path)):
            if export.poll() is not None or time.monotonic() > end:
                sys.exit(f"bench: {path.name} is not served:\n{lab.run('log', 'export')[-2000:]}")
            time.sleep(0.05)
        client.settimeout(TIMEOUT_S)
        return client

    end = time.monotonic() + TIMEOUT_S
    with contextlib.ExitStack() as stack:
        log = stack.enter_context(Path("/run/xbd-lab", lab.name, "log/export").open("w"))
        export = stack.enter_context(subprocess.Popen(["nsenter", f"--net=/run/netns/xbdlab-{lab.name}-export", *command],
                                                      stdout=log, stderr=log))
        stack.callback(export.terminate)
        for path in sockets:
            client = connect(path)
            client.recv(18, socket.MSG_WAITALL)
            client.sendall(b"\0\0\0\3IHAVEOPT\0\0\0\1\0\0\0\0")
        time.sleep(5)  # a volume is idle after 3 s
        status = dict(line.split()[:2] for line in Path(f"/proc/{export.pid}/status").read_text().splitlines() if line.split()[1:])
    return {"resident_kib": int(status["VmRSS:"]), "threads": int(status["Threads:"])}


def prepare_export(lab: Lab, state: Path, idle: int) -> tuple[list[str], Row]:
    """The command of an export of vol0 and of idle volumes, and its footprint."""
    xbd = [f"{lab.build()}/user/cmd/xbd", "--config", f"{state}/xbd.conf"]
    volumes = ["vol0", *(f"idle{n + 1}" for n in range(idle))]
    for volume in volumes[1:]:
        run("nsenter", f"--net=/run/netns/xbdlab-{lab.name}-export", *xbd, "volume", "create", volume, "--size", "1G", "--thin")
    command = [*xbd, "export", *volumes]
    return command, read_footprint(lab, command, [state / f"run/{volume}.nbd" for volume in volumes])


def measure(label: str, tree: str, transport: str, options: argparse.Namespace) -> dict[str, dict[str, Cost]]:
    """By workload and role. With --idle, the workload "idle" has the host's footprint, and its cost per second."""
    def dump(host: str, interval: int) -> Path:
        return state / f"cost-{host}.{2 * interval}-01"  # at its second mark, of the first thread

    print(f"bench: counting {label} on {transport}", file=sys.stderr)
    lab = Lab("cost", label, transport, options.mtu, backing="/dev/shm", tree=tree, size_mb=128,
              export_set=f'transport = "{transport}"; {options.export_set}')
    state = Path("/run/xbd-lab", lab.name)
    commands = {node: Path(f"/proc/{lab.pids[node]}/cmdline").read_text().split("\0")[:-1] for node in NODES}
    workloads = [",".join(map(str, WORKLOADS[w])) for w in options.workload]
    idle, footprint = (options.idle or 0) * (label == THIS), None
    lab.run("kill", "export")
    if options.idle is None:
        commands["export"] = [f"{BUILD}/{LOAD}", f"{state}/xbd.conf", transport, *workloads]
    else:
        commands["export"], footprint = prepare_export(lab, state, idle)
        commands["client"] = [f"{BUILD}/{CLIENT}", f"{state}/run", str(idle), *workloads]
    for node in NODES:
        lab.run("kill", node)
        lab.run("xbd", node, "detach")  # on the virtual clock, XDP would report the daemon as hung to the first MTU probe
    run_in_step(lab, state, commands)
    costs = {}
    for n, workload in enumerate(options.workload, 1):
        kind, _, _, requests = WORKLOADS[workload]
        costs[workload] = {"host": read_cost([dump("export", n)], requests),
                           "node": read_cost([dump(node, n) for node in NODES], requests * (len(NODES) if kind == "w" else 1))}
    if footprint:
        costs["idle"] = {"host": read_cost([dump("export", len(workloads) + 1)], IDLE_S) | footprint}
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
    p.add_argument("--idle", type=int)
    p.add_argument("--profile", type=int, default=0)
    p.add_argument("--transport", default="xdp,udp")
    p.add_argument("--workload", default=",".join(WORKLOADS))
    p.add_argument("--mtu", type=int, default=1500)
    p.add_argument("--export-set", default="")
    options = p.read(arguments)
    if options.profile < 0:
        p.error("--profile must not be negative")
    if not 0 <= (options.idle or 0) <= 500:
        p.error("--idle must be 0..500")
    options.transport = choose_names("transport", options.transport, ("xdp", "udp"))
    options.workload = choose_names("workload", options.workload, WORKLOADS)
    return options


def main(arguments: list[str]) -> None:
    options = parse(arguments)
    if not shutil.which("valgrind"):
        sys.exit("bench: valgrind is not installed: run scripts/deps")
    if "XBD_BUILD" not in os.environ:
        run(f"{TREE}/scripts/build", "user/cmd/xbd", "user/cmd/xbdd", LOAD, CLIENT)
    trees = {THIS: TREE} | ({ALONE: TREE} if options.idle else {}) | {commit: build_commit(commit) for commit in options.against}
    results: list[dict[str, Any]] = []
    idle: dict[str, Row] = {}
    for transport in options.transport:
        measured = {label: measure(label, tree, transport, options) for label, tree in trees.items()}
        if options.idle:
            beside, alone = (measured[label]["idle"]["host"] for label in (THIS, ALONE))
            idle[transport] = {key: (beside[key] - alone[key]) / options.idle for key in IDLE_KEYS}
        for workload in options.workload:
            costs = {label: measured[label][workload] for label in trees}
            for role in ROLES:
                keep_top_functions([cost[role] for cost in costs.values()], options.profile)
            ratios = {label: {role: {k: costs[THIS][role][k] / costs[label][role][k] for k in ("instructions", "syscalls")}
                              for role in ROLES} for label in trees if label != THIS}
            results.append({"transport": transport, "workload": workload, "costs": costs, "ratios": ratios})
    if options.json:
        print(json.dumps({"mtu": options.mtu, "results": results} | ({"idle_volume": idle} if idle else {}), indent=1))
        return
    print_table(results)
    for transport, row in idle.items():
        print(f"{transport}: each of {options.idle} idle volumes takes {row['resident_kib']:.0f} KiB, {row['threads']:.2f} threads, "
              f"and {row['instructions']:,.0f} instructions a second")
    for result in results if options.profile else []:
        for role in ROLES:
            print_profile(result, role)
