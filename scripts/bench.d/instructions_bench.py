# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench instructions: what a node and an exporting host execute per request, with real NIC drivers.

Usage: scripts/bench instructions [--card LIST] [--side LIST] [--workload LIST] [--transport LIST] [--mtu N]
                                  [--relay MODE] [--against COMMIT] [--kernel NAME] [--profile N] [--json]   (needs root)

  --card LIST       NICs, each in a VM of its own (default: virtio-zc,virtio,igb). The NIC decides the XDP mode:
                    virtio-zc and igb have zero-copy, virtio copies, e1000e has generic XDP
  --side LIST       what runs in the VM (default: node,export)
                      node     a storage node, by UDP and by XDP; the exporting host and fio run outside
                      relay    three storage nodes, added up, with export.relay = "on"; only writes
                      export   xbd bench with libxbd, without BPF and with it and export.receive = "auto"; three nodes
                               run outside
  --relay MODE      export.relay of the side export (default: auto). An emulated NIC is a full link for some
                    workloads and not for others; on and off compare like with like
  --workload LIST   names of workloads (default: all)
  --transport LIST  udp, xdp (default: both)
  --mtu N           of the NICs and the switch (default: 1500)
  --against COMMIT  also run that commit's programs in the VM; ratios are then relative to its first transport
  --kernel NAME     see tests/vm/run --help (default: new; older ones lack zero-copy for these NICs)
  --profile N       also list the N functions that execute most, for each mode and workload; with --json, all
  --json            print JSON instead of a table

The VM has one CPU. QEMU counts all instructions that it executes, those of the kernel, the driver and
interrupts included. Instructions are not time: a cache miss is free, and a string copy counts once per repetition. Small
requests depend on how many arrive together, so use an idle machine. Each NIC takes a few minutes.
"""
import base64
import contextlib
import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

from bench_lab import BUILD, TREE, Options, Row, build_commit, choose_names, run
from instructions_profile import Blocks, by_function, kernel_symbols, print_profile, process_symbols

WORKLOADS = {  # fio's --rw, KiB, depth, requests that are counted
    "randwrite-4k-qd32": ("randwrite", 4, 32, 10000),
    "randwrite-4k-qd1": ("randwrite", 4, 1, 1500),
    "randread-4k-qd32": ("randread", 4, 32, 10000),
    "write-128k-qd8": ("write", 128, 8, 400),
    "read-128k-qd8": ("read", 128, 8, 400),
}
CARDS = ("virtio-zc", "virtio", "igb", "e1000e")
XBD, XBDD = (os.path.join(BUILD, "user/cmd", name) for name in ("xbd", "xbdd"))
NODES = {"out1": "10.9.0.101", "out2": "10.9.0.102", "out3": "10.9.0.103"}
SIZE = "32M"
TIMEOUT = 600  # seconds for any one step

Variant = tuple[str, str, str]  # prefix of its label, build directory, transport


def wait_until(what: str, process: subprocess.Popen[bytes], condition: Callable[[], bool]) -> bool:
    """False if the process ends first."""
    end = time.monotonic() + TIMEOUT
    while not condition():
        if process.poll() is not None:
            return False
        if time.monotonic() > end:
            sys.exit(f"bench: no {what} after {TIMEOUT} s")
        time.sleep(0.1)
    return True


@contextlib.contextmanager
def started(log: str, *command: str) -> Iterator[subprocess.Popen[bytes]]:
    """A process that has printed a line `ready`; it ends with the context."""
    def output() -> str:
        with open(log, encoding="utf-8", errors="replace") as f:
            return "\n" + f.read()

    with open(log, "wb") as out, subprocess.Popen(command, stdout=out, stderr=out) as process:
        try:
            if not wait_until(f"`ready` in {log}", process, lambda: "\nready" in output()):
                sys.exit(f"bench: {os.path.basename(log)} did not start:{output()[-1500:]}")
            yield process
        finally:
            process.terminate()


def send_line(stream: Any, line: str) -> None:
    stream.write(line.encode() + b"\n")
    stream.flush()


class Machine:
    """A running VM, and the network namespace of its switch, where everything outside of the VM runs."""

    def __init__(self, directory: str, process: subprocess.Popen[bytes], mtu: int = 1500, hosts: int = 1) -> None:
        self.dir, self.process = directory, process
        self.build = BUILD  # of the programs in the VM
        self.relay = "auto"  # of an export in the VM
        self.outside = ["nsenter", "--target", str(process.pid), "--net"]
        self.config = ["--config", f"{directory}/xbd.conf"]
        self.shell, self.monitor = self.connect("commands"), self.connect("qmp")
        self.blocks = Blocks(f"{directory}/blocks") if os.path.exists(f"{directory}/blocks") else None
        self.by_address: dict[str, dict[int, float]] = {}  # by workload, until name_functions()
        self.profiles: dict[str, dict[str, Row]] = {}  # by mode and workload
        self.query("qmp_capabilities")
        for setting in ["link set lo up", f"link set switch mtu {mtu}",
                        *(f"addr add {address}/24 dev switch" for address in NODES.values())]:
            run(*self.outside, "ip", *setting.split())
        run(*self.outside, "ethtool", "-K", "switch", "tx-udp-segmentation", "off")  # a wire carries single frames
        for name in ("run", "meta"):
            os.mkdir(f"{directory}/{name}")
        with open(self.config[1], "w", encoding="utf-8") as f:
            f.write(f'run_dir = "{directory}/run"; meta = "{directory}/meta"; key_file = "{directory}/key";\n'
                    'export = { transport = "udp"; relay = "on"; };\n')
        self.xbd("key", "new")
        for i in range(hosts):
            self.guest(f"ip link set card{i} mtu {mtu} && add_host n{i + 1} card{i} && give_address n{i + 1} card{i}")
        self.guest("echo 0 >/proc/sys/kernel/randomize_va_space && configure")  # all daemons have the same symbols
        self.copy_to_guest("key")

    def connect(self, name: str) -> Any:
        with socket.socket(socket.AF_UNIX) as s:
            s.settimeout(TIMEOUT)
            s.connect(f"{self.dir}/{name}")
            return s.makefile("rwb")

    def query(self, command: str) -> Any:
        send_line(self.monitor, json.dumps({"execute": command}))
        for reply in map(json.loads, self.monitor):
            if "return" in reply:
                return reply["return"]
            if "error" in reply:
                sys.exit(f"bench: QEMU rejected {command}: {reply['error']}")
        sys.exit("bench: the VM has exited")

    def instructions(self) -> int:
        return int(self.query("query-replay")["icount"])

    def start_profile(self) -> None:
        if self.blocks:
            self.blocks.reset()

    def end_profile(self, workload: str, requests: float) -> None:
        if self.blocks:
            self.by_address[workload] = self.blocks.per_request(requests)

    def name_functions(self, mode: str, daemon: str) -> None:
        """The daemon must still run: its addresses and those of its BPF programs are needed."""
        if not self.blocks:
            return
        self.guest(f"kill -STOP $(cat $run/pid/{daemon})")  # its load would slow down what follows
        with open(f"{self.dir}/kallsyms", "w+", encoding="utf-8") as f:  # too long for the serial port
            self.transfer("cat /proc/kallsyms >", subprocess.PIPE, f)
            f.seek(0)
            symbols = kernel_symbols(f.read())
        symbols += process_symbols(self.guest(f"cat /proc/$(cat $run/pid/{daemon})/maps"), self.build)
        self.guest(f"kill -CONT $(cat $run/pid/{daemon})")
        while self.by_address:
            workload, counts = self.by_address.popitem()
            self.profiles.setdefault(mode, {})[workload] = by_function(counts, symbols)

    def transfer(self, command: str, source: Any, sink: Any) -> None:
        """Run a command in the VM whose last redirection is completed by a TCP connection to these files."""
        with subprocess.Popen([*self.outside, "busybox", "nc", "-l", "-p", "9000"], stdin=source, stdout=sink) as nc:
            try:
                self.guest(f"wait_until 30 on n1 bash -c '{command}/dev/tcp/{NODES['out1']}/9000'")
                nc.wait(TIMEOUT)
            finally:
                nc.kill()

    def install(self, build: str) -> None:
        """Replace xbd and xbdd in the VM."""
        for name in ("xbd", "xbdd") if build != self.build else ():
            run("strip", "-o", f"{self.dir}/program", os.path.join(build, "user/cmd", name))
            with open(f"{self.dir}/program", "rb") as f:
                self.transfer(f"cat >/tests/{name} <", f, subprocess.DEVNULL)
        self.build = build

    def guest(self, command: str) -> str:
        """Run a line of bash in the VM, with the functions of tests/vm/lib.bash."""
        output = ""
        send_line(self.shell, command)
        for line in (raw.decode(errors="replace") for raw in self.shell):
            if line == "exit status 0\n":
                return output.strip()
            if line.startswith("exit status "):
                break
            output += line
        sys.exit(f"bench: failed in the VM: {command[:200]}\n{output}")

    def copy_to_guest(self, name: str) -> None:
        archive = subprocess.run(["tar", "-cz", "-C", self.dir, name], capture_output=True, check=True).stdout
        self.guest(f"echo {base64.b64encode(archive).decode()} | base64 -d | tar -xz -C $run")

    def xbd(self, *words: str) -> str:
        return run(*self.outside, XBD, *self.config, *words)

    def is_synced(self, volume: str) -> bool:
        shards = json.loads(self.xbd("status", volume, "--json"))["shards"]
        return all(r["state"] == "synced" and not r["lag_regions"] for shard in shards for r in shard["replicas"])

    def fio(self, rw: str, kib: int, depth: int, size: str) -> None:
        run(*self.outside, "timeout", str(TIMEOUT), "fio", "--name=bench", "--ioengine=nbd",
            f"--uri=nbd+unix:///?socket={self.dir}/nbd", f"--size={SIZE}", "--norandommap", f"--rw={rw}", f"--bs={kib}k",
            f"--iodepth={depth}", f"--io_size={size}")

    def exported(self, volume: str) -> contextlib.AbstractContextManager[subprocess.Popen[bytes]]:
        return started(f"{self.dir}/export", *self.outside, XBD, *self.config, "export", volume, "--unix", f"{self.dir}/nbd")


def count_nodes(vm: Machine, variants: list[Variant], workloads: list[str], hosts: int = 1) -> dict[str, Row]:
    """Instructions per request, by mode and workload."""
    nodes, volume = [f"n{i + 1}" for i in range(hosts)], f"inside{hosts}"
    counts: dict[str, Row] = {}
    for label, build, transport in variants:
        vm.install(build)
        for node in nodes:
            vm.guest(f"start_node {node} --transport {transport}")
            if f'"{node}"' not in vm.xbd("node", "list", "--json"):
                # Otherwise the first mode alone would pay for allocating the pages of the store.
                vm.guest(f"fallocate -l $(stat -c %s /dev/shm/{node}) /dev/shm/{node}")
                vm.xbd("node", "add", node, vm.guest(f"address_of {node}"), "--host", node)
        if f'"{volume}"' not in vm.xbd("volume", "list", "--json"):
            vm.xbd("volume", "create", volume, "--size", SIZE, "--replicas", str(hosts), "--nodes", ",".join(nodes))
        row = {}
        with vm.exported(volume):
            vm.fio("write", 128, 4, SIZE)
            for name in workloads:
                rw, kib, depth, requests = WORKLOADS[name]
                wait_until("end of the resync", vm.process, lambda: vm.is_synced(volume))
                vm.start_profile()
                before = vm.instructions()
                vm.fio(rw, kib, depth, f"{kib * requests}k")
                row[name] = (vm.instructions() - before) / requests
                vm.end_profile(name, requests)
        mode = label + vm.guest("on n1 xbd --config $config stats n1 --json | jq -r .net.mode")
        counts[mode] = row
        vm.name_functions(mode, "n1")
        for node in nodes:
            vm.guest(f"stop_daemon {node}")
    return counts


def count_relay(vm: Machine, variants: list[Variant], workloads: list[str]) -> dict[str, Row]:
    return count_nodes(vm, variants, [name for name in workloads if "write" in name], 3)


def count_client_load(vm: Machine, mode: str, name: str) -> float:
    """The count begins when the load is steady, so that starting the process and opening the volume are left out."""
    rw, kib, depth, requests = WORKLOADS[name]
    kind = "write" if "write" in rw else "read"

    def completed() -> float:
        total: int = sum(json.loads(vm.xbd("stats", node, "--json"))["replica"][kind + "s"] for node in NODES)
        return total / len(NODES) if kind == "write" else total

    def stop_at(target: float) -> tuple[int, float]:
        if not wait_until("progress of xbd bench in the VM", vm.process, lambda: completed() >= target):
            sys.exit("bench: the VM has exited")
        vm.query("stop")  # both counts are of the same moment
        return vm.instructions(), completed()

    begin = completed()
    vm.guest(f"nsenter --net=/run/netns/n1 xbd --config $config bench outside --rw {kind} --destroy-data --force "
             f"--block-size {kib}K --depth {depth} --seconds {TIMEOUT} >$run/log/bench 2>&1 & echo $! >$run/pid/bench")
    first = stop_at(begin + requests / 5)
    vm.start_profile()
    vm.query("cont")
    last = stop_at(first[1] + requests)
    vm.end_profile(name, last[1] - first[1])
    vm.query("cont")
    vm.name_functions(mode, "bench")
    log = vm.guest("stop_daemon bench && cat $run/log/bench")
    if "plain UDP sockets" in log and "UDP asked for" not in log:
        sys.exit(f"bench: the exporting host in the VM does not use BPF:\n{log}")
    return (last[0] - first[0]) / (last[1] - first[1])


@contextlib.contextmanager
def outside_volume(vm: Machine) -> Iterator[None]:
    """The volume `outside`, filled, on three nodes outside of the VM."""
    with contextlib.ExitStack() as nodes:
        for node, address in NODES.items():
            store = f"{vm.dir}/{node}.store"
            vm.xbd("store", "format", store, "--size", "300M")
            nodes.enter_context(started(f"{vm.dir}/{node}", *vm.outside, XBDD, *vm.config, "--name", node, "--store", store,
                                        "--listen", address, "--transport", "udp"))
            vm.xbd("node", "add", node, address, "--host", node)
        vm.xbd("volume", "create", "outside", "--size", SIZE, "--replicas", "3", "--nodes", ",".join(NODES))
        with vm.exported("outside"):
            vm.fio("write", 128, 4, SIZE)
        vm.copy_to_guest("meta")
        yield


def count_client(vm: Machine, variant: Variant, workloads: list[str]) -> tuple[str, Row]:
    label, build, transport = variant
    mode, setting = (label + "udp", 'transport = "udp"') if transport == "udp" else (label + "bpf", 'receive = "auto"')
    vm.install(build)
    vm.guest(f"sed -i /^export/d $config && echo 'export = {{ {setting}; relay = \"{vm.relay}\"; }};' >>$config")
    return mode, {name: count_client_load(vm, mode, name) for name in workloads}


def count_export(vm: Machine, variants: list[Variant], workloads: list[str]) -> dict[str, Row]:
    with outside_volume(vm):
        return dict(count_client(vm, variant, workloads) for variant in variants)


SIDES: dict[str, Callable[[Machine, list[Variant], list[str]], dict[str, Row]]] = {
    "node": count_nodes, "relay": count_relay, "export": count_export}


def print_result(card: str, side: str, counts: dict[str, Row], profiles: dict[str, dict[str, Row]], lines: int) -> None:
    first = next(iter(counts.values()))
    print(f"\n{side + ', ' + card:32}" + "".join(f"{name:>19}" for name in first))
    for mode, row in counts.items():
        print(f"  {mode:30}" + "".join(f"{row[name] / 1000:12.1f} ({row[name] / first[name]:.2f})" for name in first),
              flush=True)
    for mode, by_workload in profiles.items():
        for name in first:
            print_profile(f"{side}, {card}, {mode}, {name}", by_workload[name], lines)


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    p.add_argument("--card", default=",".join(CARDS[:3]))
    p.add_argument("--side", default="node,export")
    p.add_argument("--transport", default="udp,xdp")
    p.add_argument("--mtu", type=int, default=1500)
    p.add_argument("--against")
    p.add_argument("--relay", choices=["auto", "on", "off"], default="auto")
    p.add_argument("--workload", default=",".join(WORKLOADS))
    p.add_argument("--kernel", default="new")
    p.add_argument("--profile", type=int, default=0)
    options = p.read(arguments)
    cards, sides = choose_names("card", options.card, CARDS), choose_names("side", options.side, SIDES)
    workloads = choose_names("workload", options.workload, WORKLOADS)
    builds = [(options.against + " ", os.path.join(build_commit(options.against), "build"))] if options.against else []
    variants = [(label, build, transport) for label, build in [*builds, ("", BUILD)]
                for transport in choose_names("transport", options.transport, ("udp", "xdp"))]
    hosts = 3 if "relay" in sides else 1
    results = []
    for card in cards:
        print(f"bench: booting a VM with {card}", file=sys.stderr)
        with tempfile.TemporaryDirectory(prefix="xbdbench.", dir="/dev/shm") as directory, \
                started(f"{directory}/vm", os.path.join(TREE, "tests/vm/run"), "--kernel", options.kernel, "--cpus", "1",
                        *["--card", card] * hosts, "--seconds", "3600", "--control", directory,
                        *(["--profile", f"{directory}/blocks"] if options.profile else []), "take_commands") as process:
            vm = Machine(directory, process, options.mtu, hosts)
            vm.relay = options.relay
            kernel = vm.guest("uname -r")
            if card == "igb":  # QEMU's igb offers UDP segmentation and gets it wrong
                for i in range(hosts):
                    vm.guest(f"on n{i + 1} ethtool -K card{i} tx-udp-segmentation off")
            if not options.json:
                print(f"Linux {kernel}, MTU {options.mtu}; thousands of instructions per request (ratio to the first row)")
            for side in sides:
                counts = SIDES[side](vm, variants, workloads)
                profiles, vm.profiles = vm.profiles, {}
                results.append({"card": card, "kernel": kernel, "side": side, "instructions": counts, "profile": profiles})
                if not options.json:
                    print_result(card, side, counts, profiles, options.profile)
    if options.json:
        print(json.dumps({"results": results}, indent=1))
