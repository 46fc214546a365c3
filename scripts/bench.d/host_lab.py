# SPDX-License-Identifier: BSD-2-Clause
"""The labs of scripts/bench host: three servers with block devices, and the counters of their kernel."""
import abc
import contextlib
import glob
import json
import os
import re
import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from bench_lab import AREA_MB, BUILD, WHOLE_LATENCY, Lab, Row, build_engine, machine_busy_us, run
from host_load import IDLE, Client, Load, NbdClient, VhostClient, run_load

WARM_UP = 0.03  # seconds; an idle volume first renews its lease
SETTLE = 25  # seconds after a load, until the service has given its memory back
IDLE_PERIOD = 10  # seconds; an idle volume sends to its nodes once in this time
VHOST_ENGINE = "tests/bench/fio_vhost.c"


class Links(NamedTuple):
    mtu: int
    options: str = ""  # of `scripts/lab up`
    lost_permille: int = 0


LINKS = {
    "veth": Links(9000),
    "frames": Links(1500, "--single-frames"),
    "jumbo": Links(9000, "--single-frames"),
    "1g": Links(1500, "--link-rate 1gbit --link-buffer 512K"),
    "shallow": Links(1500, "--link-rate 1gbit --link-buffer 48K"),
    "lossy": Links(1500, "--link-rate 1gbit --link-buffer 512K", 1),
}


class Layout(NamedTuple):
    volumes: int = 1
    connections: int = 1  # to each volume
    write_cache: str = "off"
    is_pair: bool = False
    has_dead_node: bool = False
    links: str = ""  # a key of LINKS; default: that of --links
    neighbor: Load | None = None  # of the last volume, which is not the one measured
    is_remote: bool = False  # the exports have a host of their own
    options: str = ""  # further ones of `scripts/lab up`

    def has_row(self, front_end: str, load: Load) -> bool:
        """The built-in client has one connection to each volume, and one load for all."""
        if self.neighbor or self.connections > 1:
            return front_end == "nbd" and is_plain(load)
        return front_end != "lib" or is_plain(load)


def is_plain(load: Load) -> bool:
    """Whether it keeps its queue full."""
    return not load.rate and load != IDLE


class System(abc.ABC):
    """Volumes that fio can use."""

    def __init__(self, label: str, layout: Layout, fio: list[str]) -> None:
        self.label, self.layout, self.fio = label, layout, fio
        self.volume_mb = AREA_MB // layout.volumes
        self.volumes = [f"vol{n}" for n in range(layout.volumes)]

    def fio_job(self, volume: str, load: Load) -> list[str]:
        return [f"--name={volume}", *self.fio_words(volume), f"--rw={load.rw}", f"--bs={load.kib}k", f"--iodepth={load.depth}",
                *([f"--rate_iops={load.rate}", "--rate_process=poisson"] if load.rate else [])]

    def run_fio(self, load: Load, seconds: float | None) -> Row:
        """Without seconds, one pass over each volume."""
        neighbor = self.layout.neighbor if seconds else None
        jobs = [self.fio_job(volume, load) for volume in self.volumes]
        if neighbor:
            jobs[-1] = [*self.fio_job(self.volumes[-1], neighbor), "--new_group"]
        text = run("timeout", str(120 + (seconds or 0)), *self.fio, f"--numjobs={self.layout.connections if seconds else 1}",
                   "--output-format=json", "--thread", "--group_reporting", WHOLE_LATENCY, "--norandommap",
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
        return {"machine_us": machine_busy_us()}

    def count(self, load: Callable[[], Row]) -> Row:
        """The figures of a load, and its costs per request."""
        before = self.counters()
        row = load()
        return row | {f"{key}_op": (value - before[key]) / row["requests"] for key, value in self.counters().items()}

    def measure(self, front_end: str, load: Load, seconds: float) -> Row | None:
        """None: this system has no such row."""
        return self.count(lambda: self.run_fio(load, seconds)) if is_plain(load) else None

    @abc.abstractmethod
    def fio_words(self, volume: str) -> list[str]:
        """The options that name a volume."""


class ForeignVolume(System):
    """A volume of another product, outside the labs."""

    def __init__(self, label: str, layout: Layout, command: str) -> None:
        program, *self.words = shlex.split(command)
        super().__init__(label, layout, [program])
        self.fill()

    def fio_words(self, volume: str) -> list[str]:
        return self.words


class Servers(System):
    """A storage system in a lab. Its clients are on host 1."""

    def __init__(self, lab: Lab, layout: Layout) -> None:
        self.lab, self.state = lab, f"/run/xbd-lab/{lab.name}"
        super().__init__(lab.label, layout, [*self.on("1"), "fio"])
        status = json.loads(lab.run("status", "--json"))
        self.backing, self.replicas = os.path.dirname(status["disks"]), status["replicas"]
        # Both by the lab's name of each storage daemon that runs.
        self.devices = {h: os.readlink(f"{status['disks']}/node{h}.store") for h in lab.pids if h[0].isdigit()}
        self.nodes = {h: lab.pids[h] for h in self.devices}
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

    def list_exports(self) -> list[int]:
        return []

    def counters(self) -> Row:
        """A replica's figures are the mean of those that run."""
        ports = [link["stats64"]["tx"] for link in json.loads(run(*self.on("switch"), "ip", "-s", "-j", "link"))
                 if link["ifname"].startswith("port-")]
        queues = json.loads(run(*self.on("switch"), "tc", "-s", "-j", "qdisc", "show"))
        disks = [Path("/sys/block", os.path.basename(device), "stat").read_text().split() for device in self.devices.values()]
        writes, flushes = (sum(int(disk[field]) for disk in disks) / len(disks) for field in (4, 15))
        return {"packets": sum(p["packets"] for p in ports), "link_bytes": sum(p["bytes"] for p in ports),
                "drops": sum(q["drops"] for q in queues if q["kind"] == "tbf"),
                "disk_writes": writes - flushes, "flushes": flushes}  # the kernel counts an empty write for a flush

    def count(self, load: Callable[[], Row]) -> Row:
        """The machine's CPU time omits the reading of the lab's counters."""
        def count_cpu() -> Row:
            before, busy = {name: read_threads(pids) for name, (pids, _) in groups.items()}, machine_busy_us()
            row = load()
            costs = {"machine_us": machine_busy_us() - busy}
            for name, (pids, divisor) in groups.items():  # by thread, because idle workers of io_uring exit
                for (thread, figure), value in read_threads(pids).items():
                    key = f"{name}_{figure}"
                    costs[key] = costs.get(key, 0) + (value - before[name].get((thread, figure), 0)) / divisor
            return row | {f"{key}_op": value / row["requests"] for key, value in costs.items()}

        groups = {"export": (self.list_exports(), 1), "node": (list(self.nodes.values()), len(self.nodes))}
        return super().count(count_cpu)


def read_threads(pids: list[int]) -> dict[tuple[str, str], float]:
    """Sleeps and CPU time, by thread. Clock ticks would be too coarse for an idle process."""
    found: dict[tuple[str, str], float] = {}
    for thread in (t for pid in pids for t in glob.glob(f"/proc/{pid}/task/*")):
        with contextlib.suppress(OSError):
            found[thread, "sleeps"] = read_fields(f"{thread}/status")["voluntary_ctxt_switches"]
            found[thread, "us"] = int(Path(thread, "schedstat").read_text().split()[0]) / 1000
    return found


def read_fields(path: str) -> dict[str, int]:
    return {key: int(value) for key, value in re.findall(r"^(\w+):\s*(\d+)", Path(path).read_text(), re.MULTILINE)}


def read_memory_mib(pids: list[int]) -> float:
    """Shared pages and BPF maps count once."""
    maps = {}
    for path in (p for pid in pids for p in glob.glob(f"/proc/{pid}/fdinfo/*")):
        with contextlib.suppress(OSError):
            if "map_id" in (fields := read_fields(path)):
                maps[fields["map_id"]] = fields["memlock"]
    return sum(read_fields(f"/proc/{pid}/smaps_rollup")["Pss"] for pid in pids) / 1024 + sum(maps.values()) / 2**20


def lose_frames(lab: Lab, permille: int) -> None:
    """Unlike `lab loss`, this copies no packet: at these rates the CPUs would be the limit."""
    switch = ["nsenter", f"--net=/run/netns/xbdlab-{lab.name}-switch"]
    for port in (link["ifname"] for link in json.loads(run(*switch, "ip", "-j", "link"))):
        if port.startswith("port-"):  # single frames are to be lost, not whole sends
            lab.run("enter", port.removeprefix("port-"), "ethtool", "-K", "xbd0", "tso", "off", "tx-udp-segmentation", "off")
            run(*switch, "ethtool", "-K", port, "gro", "off")
    run(*switch, "nft", "table bridge loss { chain forward { type filter hook forward priority 0; "
        f"numgen random mod 1000 < {permille} drop; }}; }}")


def start_lab(label: str, layout: Layout, build: str, backing: str = "", size_mb: int = AREA_MB, is_sparse: bool = False) -> Lab:
    links = LINKS[layout.links]
    lab = Lab(f"host{len(Lab.running)}", label, "auto", links.mtu, 2 if layout.is_pair else 3, backing,
              size_mb=size_mb, programs=build, is_sparse=is_sparse,
              options=["--serve", "service", *["--beside"] * (not layout.is_remote), "--write-cache", layout.write_cache,
                       *["--witness"] * layout.is_pair, *links.options.split(), *shlex.split(layout.options)])
    if links.lost_permille:
        lose_frames(lab, links.lost_permille)
    return lab


class Peer(Servers):
    """Another storage system on the lab's disks. fio uses its client library, so it pays for no front end."""

    def __init__(self, lab: Lab, layout: Layout) -> None:
        super().__init__(lab, layout)
        for daemon in "export", *self.nodes:
            lab.run("kill", daemon)


class RawDevice(Peer):
    """The disk of node 1 without a daemon. Each volume is a part of it."""

    def __init__(self, layout: Layout, backing: str) -> None:
        super().__init__(start_lab("raw device", layout._replace(links="veth"), BUILD, backing), layout)
        self.all_devices = self.devices
        self.nodes, self.devices = {}, {"1": self.devices["1"]}
        self.fill()

    def fio_words(self, volume: str) -> list[str]:
        return ["--ioengine=io_uring", "--direct=1", f"--filename={self.devices['1']}",
                f"--offset={self.volumes.index(volume) * self.volume_mb}M"]

    def measure(self, front_end: str, load: Load, seconds: float) -> Row | None:
        return None if load == IDLE or front_end == "lib" else self.count(lambda: self.run_fio(load, seconds))


class XbdServers(Servers):
    """The volumes of a layout on xbd's nodes."""

    def __init__(self, lab: Lab, layout: Layout) -> None:
        super().__init__(lab, layout)
        if layout.volumes > 1:
            xbd = [*self.on("1"), os.path.join(lab.build(), "user/cmd/xbd"), "--config", lab.config()]
            run(*xbd, "volume", "delete", "vol0")  # it has reserved the space
            self.volumes = [f"guest{n}" for n in range(layout.volumes)]
            for volume in self.volumes:
                run(*xbd, "volume", "create", volume, "--size", f"{self.volume_mb}M", "--replicas", str(self.replicas))

    def fill(self) -> None:
        super().fill()
        if self.layout.has_dead_node:
            self.lab.run("kill", "3")
            for daemon in [name for name in self.nodes if name[0] == "3"]:
                del self.nodes[daemon], self.devices[daemon]


class Library(XbdServers):
    """Filled volumes that fio opens with libxbd. They need a lab of their own, because a volume has one owner."""

    def __init__(self, lab: Lab, layout: Layout) -> None:
        super().__init__(lab, layout)
        lab.run("kill", "export")
        self.fio = lab.library_fio()
        self.fill()

    def fio_words(self, volume: str) -> list[str]:
        return self.lab.library_job(volume)

    def measure(self, front_end: str, load: Load, seconds: float) -> Row | None:
        return super().measure(front_end, load, seconds) if front_end == "lib" else None


class Service(XbdServers):
    """Filled volumes in the export service."""

    def __init__(self, lab: Lab, layout: Layout) -> None:
        super().__init__(lab, layout)
        self.front_end = "nbd"  # of fio's next run
        self.sockets = {v: {kind: f"{self.state}/run/{v}.{kind}" for kind in ("nbd", "vhost")} for v in self.volumes}
        self.wait_for("the offers", lambda: all(os.path.exists(path) for of in self.sockets.values() for path in of.values()))
        # The service would close the volumes between two runs, and a run would count their opening.
        self.idle_clients = [NbdClient(self.sockets[v]["nbd"], 0, IDLE) for v in self.volumes]
        self.fill()
        if layout.has_dead_node:
            self.wait_for("node 3 to be marked down", self.is_degraded)
        self.idle_since = time.monotonic()

    def list_exports(self) -> list[int]:
        """The service adds workers under load. They are in the session of its stand-in for systemd."""
        unit = self.lab.pids["export"]
        return [pid for pid in map(int, run("pgrep", "--session", str(unit)).split()) if pid != unit]

    def status(self) -> dict[str, Any]:
        status: dict[str, Any] = json.loads(self.lab.run("xbd", "export", "status", self.volumes[0], "--json"))
        return status

    def is_degraded(self) -> bool:
        self.run_briefly("nbd", Load("randwrite", 4, 1), 0.1)
        return any(replica["state"] == "down" for replica in self.status()["shards"][0]["replicas"])

    def fio_words(self, volume: str) -> list[str]:
        if self.front_end == "vhost":
            return [f"--ioengine=external:{build_engine(VHOST_ENGINE)}", f"--filename={self.sockets[volume]['vhost']}"]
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

    def measure_idle(self) -> Row:
        """Each second counts as a request."""
        def rest() -> Row:
            time.sleep(IDLE_PERIOD)
            return {"requests": IDLE_PERIOD}

        time.sleep(max(0, self.idle_since + SETTLE - time.monotonic()))
        return self.count(rest)

    def measure_load(self, front_end: str, load: Load, seconds: float) -> Row:
        if not load.rate and (front_end == "nbd" or build_engine(VHOST_ENGINE)):
            self.front_end = front_end
            return self.count(lambda: self.run_fio(load, seconds))
        with self.connect(front_end, load) as clients:
            return self.count(lambda: run_load(clients, load, seconds))

    def measure(self, front_end: str, load: Load, seconds: float) -> Row | None:
        if front_end == "lib":
            return None
        if load == IDLE:
            row = self.measure_idle()
        else:
            row = self.measure_load(front_end, load, seconds)
            self.idle_since = time.monotonic()
        return row | {"export_mib": read_memory_mib(self.list_exports())}


class Floor(Service):
    """The export service with tests/bench/floor_export.c, on the disks of a RawDevice."""

    def __init__(self, layout: Layout, devices: dict[str, str]) -> None:
        programs = Path(BUILD, "tests/bench/floor-programs")
        for name, program in {"xbd": "tests/bench/floor_export", "xbdd": "user/cmd/xbdd"}.items():
            (programs / "user/cmd").mkdir(parents=True, exist_ok=True)
            (programs / "user/cmd" / name).unlink(missing_ok=True)
            os.link(os.path.join(BUILD, program), programs / "user/cmd" / name)
        os.environ["XBD_FLOOR_DISKS"] = ",".join(devices.values())
        super().__init__(start_lab("floor", layout, str(programs)), layout)
        self.nodes, self.devices = {}, devices
