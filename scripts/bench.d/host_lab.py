# SPDX-License-Identifier: BSD-2-Clause
"""The labs of scripts/bench host: three servers with block devices, and the counters of their kernel."""
import abc
import contextlib
import functools
import glob
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from bench_lab import AREA_MB, BUILD, TREE, WHOLE_LATENCY, Lab, Row, machine_busy_us, run
from host_load import Client, Load, NbdClient, VhostClient, run_load

WARM_UP = 0.03  # seconds; an idle volume first renews its lease


class Layout(NamedTuple):
    volumes: int = 1
    write_cache: str = "off"
    is_pair: bool = False
    has_dead_node: bool = False
    links: str = ""  # a profile that replaces that of --links
    neighbor: Load | None = None  # of the last volume, which is not the one measured
    is_remote: bool = False  # the exports have a host of their own
    is_apart: bool = False  # each volume has an export of its own


class Servers(abc.ABC):
    """A storage system in a lab. Its clients are on host 1."""

    def __init__(self, lab: Lab, layout: Layout) -> None:
        self.lab, self.layout, self.label = lab, layout, lab.label
        self.state = f"/run/xbd-lab/{lab.name}"
        self.volume_mb = AREA_MB // layout.volumes
        self.volumes = [f"vol{n}" for n in range(layout.volumes)]
        disks = json.loads(lab.run("status", "--json"))["disks"]
        self.backing = os.path.dirname(disks)
        # Both by host, for the storage daemons that run.
        self.devices = {h: os.readlink(f"{disks}/node{h}.store") for h in lab.pids if h.isdigit()}
        self.nodes = {h: lab.pids[h] for h in self.devices}
        self.exports: list[int] = []
        self.environment: list[str] = []  # of fio
        self.front_end = "nbd"  # of fio's next run
        self.children: dict[str, subprocess.Popen[bytes]] = {}

    def on(self, host: str) -> list[str]:
        return ["nsenter", f"--net=/run/netns/xbdlab-{self.lab.name}-{host}", "--"]

    def spawn(self, host: str, name: str, *command: str) -> int:
        """`lab down` ends all processes of a host."""
        with open(f"{self.state}/log/{name}", "wb") as log:
            self.children[name] = subprocess.Popen([*self.on(host), *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self.children[name].pid

    def log(self, name: str) -> str:
        return Path(self.state, "log", name).read_text(errors="replace")

    def wait_for(self, what: str, condition: Callable[[], object]) -> None:
        end = time.monotonic() + 120
        while not condition():
            for name, child in self.children.items():
                if child.poll() is not None:
                    sys.exit(f"bench: {name} has exited:\n{self.log(name)[-1500:]}")
            if time.monotonic() > end:
                sys.exit(f"bench: timeout while waiting for {what}")
            time.sleep(0.05)

    def fio_job(self, volume: str, load: Load) -> list[str]:
        return [f"--name={volume}", *self.fio_words(volume), f"--rw={load.rw}", f"--bs={load.kib}k", f"--iodepth={load.depth}",
                *([f"--rate_iops={load.rate}", "--rate_process=poisson"] if load.rate else [])]

    def run_fio(self, load: Load, seconds: float | None) -> Row:
        """Without seconds, one pass over each volume."""
        neighbor = self.layout.neighbor if seconds else None
        jobs = [self.fio_job(volume, load) for volume in self.volumes]
        if neighbor:
            jobs[-1] = [*self.fio_job(self.volumes[-1], neighbor), "--new_group"]
        text = run(*self.on("1"), "env", *self.environment, "timeout", str(120 + (seconds or 0)),
                   "fio", "--output-format=json", "--thread", "--group_reporting", WHOLE_LATENCY, "--norandommap",
                   f"--size={self.volume_mb}M", *(["--time_based", f"--runtime={seconds * 1000:.0f}ms"] if seconds else []),
                   *(word for job in jobs for word in job))
        groups = json.JSONDecoder().raw_decode(text, text.index("{"))[0]["jobs"]
        result = groups[0]["write" if "write" in load.rw else "read"]
        percentiles = result["lat_ns"]["percentile"]
        row = {"requests": result["total_ios"], "iops": result["iops"], "p50_us": percentiles["50.000000"] / 1000,
               "p99_us": percentiles["99.000000"] / 1000}
        if neighbor:
            row["neighbor_iops"] = groups[1]["read"]["iops"] + groups[1]["write"]["iops"]
        return row

    def fill(self) -> None:
        self.run_fio(Load("write", 128, max(1, 8 // self.layout.volumes)), None)

    def counters(self) -> Row:
        """A replica's figures are the mean of those that run."""
        ports = [link["stats64"]["tx"] for link in json.loads(run(*self.on("switch"), "ip", "-s", "-j", "link"))
                 if link["ifname"].startswith("port-")]
        disks = [Path("/sys/block", os.path.basename(device), "stat").read_text().split() for device in self.devices.values()]
        writes, flushes = (sum(int(disk[field]) for disk in disks) / len(disks) for field in (4, 15))
        return {"packets": sum(p["packets"] for p in ports), "link_bytes": sum(p["bytes"] for p in ports),
                "disk_writes": writes - flushes, "flushes": flushes}  # the kernel counts an empty write for a flush

    def list_exports(self) -> list[int]:
        return self.exports

    def count(self, load: Callable[[], Row]) -> Row:
        """The figures of a load, and its costs per request."""
        groups = {"export_sleeps": (self.list_exports(), 1), "node_sleeps": (list(self.nodes.values()), len(self.nodes))}
        before = self.counters()
        slept, busy = {key: read_sleeps(pids) for key, (pids, _) in groups.items()}, machine_busy_us()
        row = load()
        costs = {"machine_us": machine_busy_us() - busy}
        for key, (pids, divisor) in groups.items():  # by thread, because idle workers of io_uring exit
            if pids:
                costs[key] = sum(n - slept[key].get(thread, 0) for thread, n in read_sleeps(pids).items()) / divisor
        costs |= {key: value - before[key] for key, value in self.counters().items()}
        return row | {f"{key}_op": value / row["requests"] for key, value in costs.items()}

    @abc.abstractmethod
    def fio_words(self, volume: str) -> list[str]:
        """The options that name a volume."""

    @abc.abstractmethod
    def measure(self, front_end: str, load: Load, seconds: float) -> Row | None:
        """None: this system has no such row."""


@functools.cache
def build_vhost_engine() -> str | None:
    """fio's headers are not packaged, so this needs a Debian mirror once."""
    source, engine = f"{BUILD}-fio", os.path.join(BUILD, "tests/bench/fio-vhost.so")
    if subprocess.run([os.path.join(TREE, "scripts/fio-source"), source], check=False).returncode:
        print("bench: the built-in client serves vhost-user instead of fio, and may be the limit", file=sys.stderr)
        return None
    run("cc", "-O2", "-shared", "-fPIC", "-D_GNU_SOURCE", "-Wall", "-Werror", "-include", f"{source}/config-host.h",
        "-isystem", source, "-o", engine, os.path.join(TREE, "tests/bench/fio_vhost.c"))
    return engine


def read_sleeps(pids: list[int]) -> dict[str, int]:
    sleeps = {}
    for path in (p for pid in pids for p in glob.glob(f"/proc/{pid}/task/*/status")):
        with contextlib.suppress(OSError):
            if found := re.search(r"^voluntary_ctxt_switches:\s*(\d+)", Path(path).read_text(), re.MULTILINE):
                sleeps[path] = int(found[1])
    return sleeps


def start_lab(label: str, layout: Layout, mtu: int, options: list[str], build: str, settings: str = "",
              size_mb: int = AREA_MB, is_sparse: bool = False) -> Lab:
    return Lab(f"host{len(Lab.running)}", label, "auto", mtu, 2 if layout.is_pair else 3, export_set=settings,
               size_mb=size_mb, programs=build, is_sparse=is_sparse,
               options=["--serve", "export" if layout.is_apart else "service", *["--beside"] * (not layout.is_remote),
                        "--vhost-user", "--write-cache", layout.write_cache, *["--witness"] * layout.is_pair, *options])


class Peer(Servers):
    """Another storage system on the lab's disks. fio uses its client library, so it pays for no front end."""

    def __init__(self, lab: Lab, layout: Layout) -> None:
        super().__init__(lab, layout)
        for daemon in "export", *self.nodes:
            lab.run("kill", daemon)

    @staticmethod
    def has_row(front_end: str, load: Load) -> bool:
        return not load.rate

    def measure(self, front_end: str, load: Load, seconds: float) -> Row | None:
        return self.count(lambda: self.run_fio(load, seconds)) if self.has_row(front_end, load) else None


class RawDevice(Servers):
    """The disk of node 1 without a daemon. Each volume is a part of it."""

    def __init__(self, layout: Layout, backing: str) -> None:
        super().__init__(start_lab("raw device", layout, 1500, ["--backing", backing], BUILD), layout)
        for daemon in "export", *self.nodes:
            self.lab.run("kill", daemon)
        self.all_devices = self.devices
        self.nodes, self.devices = {}, {"1": self.devices["1"]}
        self.fill()

    def fio_words(self, volume: str) -> list[str]:
        return ["--ioengine=io_uring", "--direct=1", f"--filename={self.devices['1']}",
                f"--offset={self.volumes.index(volume) * self.volume_mb}M"]

    def measure(self, front_end: str, load: Load, seconds: float) -> Row:
        return self.count(lambda: self.run_fio(load, seconds))


class Xbd(Servers):
    """Filled volumes in the export service. Without one, they are in a worker, or each has its own `xbd export`."""

    def __init__(self, lab: Lab, layout: Layout) -> None:
        super().__init__(lab, layout)
        self.has_service = os.path.exists(f"{self.state}/run/service-volumes.sock")
        self.sockets = {"vol0": {"nbd": f"{self.state}/nbd.sock", "vhost": f"{self.state}/export.vhost"}}
        self.exports = [lab.pids["export"]]
        if layout.volumes > 1:
            self.split_volume()
        # The service would close the volumes between two runs, and a run would count their opening.
        self.idle_clients = [NbdClient(self.sockets[v]["nbd"], 0, Load("read", 4, 1)) for v in self.volumes if self.has_service]
        self.fill()
        if layout.has_dead_node:
            lab.run("kill", "3")
            del self.nodes["3"], self.devices["3"]
            self.wait_for("node 3 to be marked down", self.is_degraded)

    def split_volume(self) -> None:
        config = next(c for c in (f"{self.state}/packaged.conf", f"{self.state}/xbd.conf") if os.path.exists(c))
        xbd = [os.path.join(self.lab.build(), "user/cmd/xbd"), "--config", config]
        if not self.has_service:
            os.kill(self.lab.pids["export"], signal.SIGTERM)
            self.wait_for("the end of the export", lambda: re.search(": stopped$", self.log("export"), re.MULTILINE))
        run(*self.on("1"), *xbd, "volume", "delete", "vol0")  # it has reserved the space
        self.volumes = [f"guest{n}" for n in range(self.layout.volumes)]
        for volume in self.volumes:
            self.sockets[volume] = {kind: f"{self.state}/run/{volume}.{kind}" for kind in ("nbd", "vhost")}
            run(*self.on("1"), *xbd, "volume", "create", volume, "--size", f"{self.volume_mb}M", "--replicas", "3")
        if self.has_service:
            self.wait_for("the offers", lambda: all(os.path.exists(self.sockets[v]["vhost"]) for v in self.volumes))
        else:
            self.start_exports(xbd)

    def start_exports(self, xbd: list[str]) -> None:
        if self.layout.is_apart:
            exports = {v: [v, "--unix", self.sockets[v]["nbd"], "--vhost-user", self.sockets[v]["vhost"]] for v in self.volumes}
        else:
            exports = {"worker": [*self.volumes, "--unix", f"{self.state}/run/", "--vhost-user", f"{self.state}/run/"]}
        self.exports = [self.spawn("1", name, *xbd, "export", *words) for name, words in exports.items()]
        self.wait_for("the exports", lambda: len(self.volumes) == sum(
            len(re.findall("^ready", self.log(name), re.MULTILINE)) for name in exports))

    def list_exports(self) -> list[int]:
        """The service adds workers under load. They are in the session of its stand-in for systemd."""
        if not self.has_service:
            return self.exports
        return [int(pid) for pid in run("pgrep", "--session", str(self.lab.pids["export"])).split()]

    def status(self) -> dict[str, Any]:
        status: dict[str, Any] = json.loads(self.lab.run("xbd", "export", "status", self.volumes[0], "--json"))
        return status

    def is_degraded(self) -> bool:
        self.run_briefly("nbd", Load("randwrite", 4, 1), 0.1)
        return any(replica["state"] == "down" for replica in self.status()["shards"][0]["replicas"])

    def fio_words(self, volume: str) -> list[str]:
        if self.front_end == "vhost":
            return [f"--ioengine=external:{build_vhost_engine()}", f"--filename={self.sockets[volume]['vhost']}"]
        return ["--ioengine=nbd", f"--uri=nbd+unix:///{volume}?socket={self.sockets[volume]['nbd']}"]

    @contextlib.contextmanager
    def connect(self, front_end: str, load: Load) -> Iterator[list[Client]]:
        kind = NbdClient if front_end == "nbd" else VhostClient
        clients: list[Client] = [kind(self.sockets[v][front_end], self.volume_mb << 20, load) for v in self.volumes]
        run_load(clients, load, WARM_UP)
        yield clients
        for client in clients:
            client.close()

    def run_briefly(self, front_end: str, load: Load, seconds: float) -> Row:
        with self.connect(front_end, load) as clients:
            return run_load(clients, load, seconds)

    def measure(self, front_end: str, load: Load, seconds: float) -> Row:
        if not load.rate and (front_end == "nbd" or build_vhost_engine()):
            self.front_end = front_end
            return self.count(lambda: self.run_fio(load, seconds))
        with self.connect(front_end, load) as clients:
            return self.count(lambda: run_load(clients, load, seconds))


class Floor(Xbd):
    """The export service with tests/bench/floor_export.c, on the disks of a RawDevice."""

    def __init__(self, layout: Layout, mtu: int, options: list[str], devices: dict[str, str]) -> None:
        programs = Path(BUILD, "tests/bench/floor-programs")
        for name, program in {"xbd": "tests/bench/floor_export", "xbdd": "user/cmd/xbdd"}.items():
            (programs / "user/cmd").mkdir(parents=True, exist_ok=True)
            (programs / "user/cmd" / name).unlink(missing_ok=True)
            os.link(os.path.join(BUILD, program), programs / "user/cmd" / name)
        os.environ["XBD_FLOOR_DISKS"] = ",".join(devices.values())
        super().__init__(start_lab("floor", layout, mtu, options, str(programs)), layout)
        self.nodes, self.devices = {}, devices
