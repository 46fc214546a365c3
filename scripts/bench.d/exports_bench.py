# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench exports: the cost of many exports on one host.

Usage: scripts/bench exports [--idle LIST] [--busy N] [--rounds N] [--seconds S] [--json]      (needs root)

  --idle LIST    numbers of idle exports (default: 1,10,100)
  --busy N       exports under random 4 KiB writes, each at depth 4; 0 = not measured (default: 8)
  --rounds N     rounds of each measurement; figures are medians (default: 3)
  --seconds S    duration of each round (default: 5)
  --json         print JSON instead of a table

Memory is that of the processes, with shared pages counted once, plus their BPF maps. CPU time is reported for all
exports together and for one storage node; with writes, also for the kernel thread that receives packets for the
exporting host.
"""
import argparse
import glob
import json
import os
import re
import signal
import subprocess
import time
from pathlib import Path

from bench_lab import BUILD, Lab, Options, Row, Summary, machine_text, run, summary
from path_bench import Level

VOLUME_MB = 16
SETTLE_SECONDS = 25  # until exports have given back what their start took, and rest


def run_time_us(pids: list[int]) -> float:
    """Processor time, exactly: ticks are too coarse for processes that sleep."""
    used = 0
    for task in (t for pid in pids for t in glob.glob(f"/proc/{pid}/task/*/schedstat")):
        with open(task, encoding="ascii") as f:
            used += int(f.read().split()[0])
    return used / 1000


class Host(Level):
    """A lab whose exporting host has `count` exports."""

    def __init__(self, name: str, count: int) -> None:
        Lab.__init__(self, f"{name}{count}", f"{count} exports", "auto", 9000)
        self.threads = {}
        self.separate_all()
        self.start_exports([""] * count)

    def start_exports(self, nodes: list[str]) -> None:
        """A volume and its export for each element, on these nodes if it names any."""
        self.state = f"/run/xbd-lab/{self.name}"
        os.kill(self.pids.pop("export"), signal.SIGTERM)
        while not re.search(": stopped$", Path(self.state, "log/export").read_text(encoding="utf-8"), re.MULTILINE):
            time.sleep(0.1)
        self.run("xbd", "export", "volume", "delete", "vol0", "--yes")  # it has reserved the space
        self.exports = [self.start(n, where) for n, where in enumerate(nodes)]
        for n in range(len(nodes)):
            self.wait_ready(n)

    def socket(self, n: int) -> str:
        return f"{self.state}/idle{n}.sock"

    def start(self, n: int, nodes: str) -> subprocess.Popen[bytes]:
        xbd = [os.path.join(BUILD, "user/cmd/xbd"), "--config", f"{self.state}/xbd.conf"]
        self.run("xbd", "export", "volume", "create", f"v{n}", "--size", f"{VOLUME_MB}M", "--thin",
                 *(["--nodes", nodes] if nodes else []))
        with open(f"{self.state}/log/v{n}", "wb") as log:
            return subprocess.Popen(
                ["nsenter", f"--net=/run/netns/xbdlab-{self.name}-export", "--", *xbd, "--key-file",
                 f"{self.state}/keys/export", "export", f"v{n}", "--unix", self.socket(n)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def wait_ready(self, n: int) -> None:
        while True:
            with open(f"{self.state}/log/v{n}", encoding="utf-8") as f:
                text = f.read()
            if re.search("^ready", text, re.MULTILINE):
                return
            if self.exports[n].poll() is not None:
                raise SystemExit(f"bench: an export exited during startup:\n{text}")
            time.sleep(0.05)

    def fill(self) -> None:
        """The first write to a block costs more."""
        for n in range(len(self.exports)):
            run("qemu-io", "-f", "raw", "-c", f"write 0 {VOLUME_MB}M", f"nbd+unix:///v{n}?socket={self.socket(n)}")

    def cpu_us(self) -> float:
        """Of the exports so far."""
        return run_time_us([e.pid for e in self.exports])

    def nodes_us(self) -> float:
        """... and of all storage nodes."""
        return run_time_us(list(self.pids.values()))

    def receive_us(self) -> float:
        return sum(self.process_us(p) for p in self.threads["export"])

    def wakeups(self) -> int:
        count = 0
        for task in (t for e in self.exports for t in glob.glob(f"/proc/{e.pid}/task/*/status")):
            with open(task, encoding="ascii") as f:
                found = re.search(r"^voluntary_ctxt_switches:\s*(\d+)", f.read(), re.MULTILINE)
                count += int(found[1]) if found else 0
        return count

    def memory_mib(self) -> float:
        kib, maps = 0, {}
        for e in self.exports:
            with open(f"/proc/{e.pid}/smaps_rollup", encoding="ascii") as f:
                found = re.search(r"^Pss:\s*(\d+)", f.read(), re.MULTILINE)
                kib += int(found[1]) if found else 0
            for path in glob.glob(f"/proc/{e.pid}/fdinfo/*"):
                with open(path, encoding="ascii") as f:
                    fields = dict(re.findall(r"^(\w+):\s*(\d+)$", f.read(), re.MULTILINE))
                if "map_id" in fields:
                    maps[fields["map_id"]] = int(fields["memlock"])
        return kib / 1024 + sum(maps.values()) / 2**20

    def measure_idle(self, seconds: int) -> Row:
        cpu, nodes, wakeups, began = self.cpu_us(), self.nodes_us(), self.wakeups(), time.monotonic()
        time.sleep(seconds)
        passed = time.monotonic() - began
        return {"memory_mib": self.memory_mib(), "cpu_percent": (self.cpu_us() - cpu) / passed / 1e4,
                "node_percent": (self.nodes_us() - nodes) / len(self.pids) / passed / 1e4,
                "wakeups_s": (self.wakeups() - wakeups) / passed / len(self.exports)}

    def measure_writes(self, seconds: int) -> Row:
        cpu, receive = self.cpu_us(), self.receive_us()
        writes, per_second = write_all(self, 4, seconds)
        return {"writes_s": per_second, "export_us": (self.cpu_us() - cpu) / writes,
                "receive_us": (self.receive_us() - receive) / writes}


def write_all(host: Host, depth: int, seconds: int, connections: int = 1) -> tuple[int, float]:
    """All exports write 4 KiB blocks at random: how many, and how many in a second."""
    command = ["fio", "--ioengine=nbd", "--rw=randwrite", "--bs=4k", f"--iodepth={depth}", f"--size={VOLUME_MB}M",
               "--time_based", f"--runtime={seconds}", "--output-format=json", "--group_reporting",
               "--thread", "--norandommap", f"--numjobs={connections}"]
    for n in range(len(host.exports)):
        command += [f"--name=v{n}", f"--uri=nbd+unix:///v{n}?socket={host.socket(n)}"]
    text = run(*command)  # fio may put a remark in front of its JSON
    job = json.loads(text[text.index("{"):])["jobs"][0]
    return max(job["write"]["total_ios"], 1), job["write"]["iops"]


def measure_host(name: str, count: int, options: argparse.Namespace) -> Summary:
    host = Host(name, count)
    if name == "busy":
        host.fill()
        rows = [host.measure_writes(options.seconds) for _ in range(options.rounds)]
    else:
        time.sleep(SETTLE_SECONDS)
        rows = [host.measure_idle(options.seconds) for _ in range(options.rounds)]
    Lab.all_down()
    for export in host.exports:
        export.wait()
    return summary(rows)


def print_table(idle: dict[int, Summary], busy: Summary | None, count: int) -> None:
    if idle:
        print(f"{'idle exports':>12} {'MiB':>8} {'% of a core':>12} {'% at a node':>12} {'wake-ups/s of each':>19}")
    for n, row in idle.items():
        print(f"{n:12} {row['memory_mib']['median']:8.0f} {row['cpu_percent']['median']:12.2f} "
              f"{row['node_percent']['median']:12.2f} "
              f"{row['wakeups_s']['median']:19.1f}")
    if busy:
        v = {k: f"{m['median']:.1f} ({m['min']:.1f}..{m['max']:.1f})" for k, m in busy.items()}
        print(f"{count} exports that write: {busy['writes_s']['median']:.0f} writes per second; microseconds per write: "
              f"{v['export_us']} in the exports, {v['receive_us']} for receiving")


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    p.add_argument("--idle", default="1,10,100")
    p.add_argument("--busy", type=int, default=8)
    p.add_argument("--rounds", type=int, default=3)
    p.add_argument("--seconds", type=int, default=5)
    options = p.read(arguments)
    idle = {int(n): measure_host("idle", int(n), options) for n in options.idle.split(",") if n}
    busy = measure_host("busy", options.busy, options) if options.busy else None
    if options.json:
        print(json.dumps({"machine": machine_text(), "idle": idle, "busy": busy}, indent=1))
        return
    print(f"{machine_text()}; medians of {options.rounds} rounds of {options.seconds} s")
    print_table(idle, busy, options.busy)
