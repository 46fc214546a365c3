# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench frontends: the front ends of one volume, beside libxbd, qemu-storage-daemon and nbdkit.

Usage: scripts/bench frontends [--rounds N] [--seconds S] [--way LIST] [--json]      (needs root)
       scripts/bench frontends --vm [--qemu] [--kernel NAME] [--rounds N] [--profile N] [--json]

  --rounds N      rounds of each workload; figures are medians (default: 5)
  --seconds S     approximate duration of each run (default: 3)
  --way LIST      (default: all)
                    library   fio with xbd's engine for libxbd
                    vhost     qemu-img bench of Debian 13, by libblkio; it is downloaded first
                    daemon    the same client, and qemu-storage-daemon between it and xbd's NBD
                    nbd       fio with its NBD engine
                    nbdkit    the same client, and nbdkit's memory plugin instead of xbd
  --vm            instead, count the instructions per request of fio on a device of xbd map, with ublk and with NBD, and on
                  an NVMe/TCP disk. The VM has one CPU and runs fio and the export service; three nodes run outside
  --qemu          with --vm, count those of qemu-img bench at depths 1 and 16: on a device of xbd map --guest with
                  io_uring, and with QEMU's own NBD client
  --kernel NAME   see tests/vm/run --help (default: 6.12)
  --profile N     with --vm, also list the N functions that execute most
  --json          print JSON instead of a table

Requests have 4 KiB, at depth 32. CPU time is in microseconds per request: of the whole machine, and of the export or
nbdkit. Ratios are medians of the rounds.
"""
import contextlib
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from functools import partial

from bench_lab import (AREA_MB, TREE, Lab, Options, Row, Summary, Target, choose_names, fio, machine_busy_us,
                       machine_text, run, summary)
from instructions_bench import Machine, outside_volume, started, wait_until
from instructions_profile import print_profile

WAYS = ("library", "vhost", "daemon", "nbd", "nbdkit")
RATIOS = [("vhost", "library"), ("vhost", "daemon"), ("nbd", "nbdkit"), ("ublk", "nbd"), ("nvme", "nbd")]
LOADS = ("randwrite", "randread")
QEMU_LOADS = {f"{rw} depth {depth}": (rw, depth) for rw in LOADS for depth in (1, 16)}
NQN = "nqn.2014-08.org.nvmexpress:uuid:00000000-0000-4000-8000-000000000001"
STRIDE = 4096 * 10007  # qemu-img bench has no random pattern
Rows = dict[str, list[Row]]


@contextlib.contextmanager
def server(socket: str, *command: str) -> Iterator[int]:
    with subprocess.Popen(command) as process:
        try:
            if not wait_until(socket, process, lambda: os.path.exists(socket)):
                sys.exit(f"bench: {command[0]} did not start")
            yield process.pid
        finally:
            process.terminate()


def run_blkio(socket: str, rw: str, requests: int) -> float:
    """Returns requests per second."""
    root = run(os.path.join(TREE, "tests/vm/get"), "blkio").strip()
    libs = f"{root}/usr/lib/x86_64-linux-gnu"
    text = run("timeout", "120", "env", f"QEMU_MODULE_DIR={libs}/qemu", f"{libs}/ld-linux-x86-64.so.2", "--library-path", libs,
               f"{root}/usr/bin/qemu-img", "bench", *(["-w", "--pattern=90"] if rw == "randwrite" else []), "-t", "none",
               "-c", str(requests), "-d", "32", "-s", "4k", "-S", str(STRIDE), "--image-opts",
               f"driver=virtio-blk-vhost-user,path={socket},cache.direct=on")
    return requests / float(text.split()[-2])


def measure(way: str, target: Target | str, pid: int | None, rw: str, seconds: int) -> Row:
    """target: for fio, or a vhost-user socket."""
    requests = 0 if isinstance(target, Target) else int(run_blkio(target, rw, 10000) * seconds)
    busy, own = machine_busy_us(), Lab.process_us(pid) if pid else 0.0
    if isinstance(target, Target):
        result = fio(target, rw, "4k", 32, seconds)
        rate, requests = result["iops"], result["total_ios"]
    else:
        rate = run_blkio(target, rw, requests)
    row = {"per_second": rate, "machine_us": (machine_busy_us() - busy) / requests}
    return row | ({} if way == "library" or not pid else {"server_us": (Lab.process_us(pid) - own) / requests})


def measure_lab(ways: list[str], rounds: int, seconds: int, directory: str) -> Rows:
    lab = Lab("frontends", "xbd", "auto", 9000, options=["--vhost-user"])
    state = f"/run/xbd-lab/{lab.name}"
    rows: Rows = {}
    nbdkit = Target("nbdkit", ["fio", "--ioengine=nbd", f"--uri=nbd+unix:///?socket={directory}/nbdkit"])
    with server(f"{directory}/nbdkit", "nbdkit", "-f", "-U", f"{directory}/nbdkit", "memory", f"{AREA_MB}M") as nbdkit_pid:
        fio(lab, "write", "128k", 8)
        fio(nbdkit, "write", "128k", 8)
        for way in ways * rounds:
            with contextlib.ExitStack() as stack:
                lab.run("kill" if way == "library" else "start", "export")
                stack.callback(lab.run, "start", "export")
                pid = next(h["pid"] for h in json.loads(lab.run("status", "--json"))["hosts"] if h["name"] == "export")
                targets: dict[str, Target | str] = {"vhost": f"{state}/export.vhost", "daemon": f"{directory}/daemon",
                                                    "nbd": lab, "nbdkit": nbdkit}
                if way == "daemon":
                    stack.enter_context(server(
                        f"{directory}/daemon", "qemu-storage-daemon",
                        "--blockdev", f"nbd,node-name=d,server.type=unix,server.path={state}/nbd.sock", "--export",
                        f"vhost-user-blk,id=e,node-name=d,addr.type=unix,addr.path={directory}/daemon,writable=on"))
                target = targets.get(way) or Target(way, lab.library_words())
                for rw in LOADS:
                    rows.setdefault(f"{rw}, {way}", []).append(
                        measure(way, target, nbdkit_pid if way == "nbdkit" else pid, rw, seconds))
    return rows


def format_fio(rw: str, driver: str, requests: int) -> str:
    disk = "/dev/nvme0n1" if driver == "nvme" else "/dev/xbd/outside"
    return (f"fio --name=bench --filename={disk} --direct=1 --ioengine=io_uring --iodepth=32 --rw={rw} "
            f"--bs=4k --norandommap --gtod_reduce=1 --io_size={4 * requests}k")


def format_qemu(load: str, driver: str, requests: int) -> str:
    rw, depth = QEMU_LOADS[load]
    disk = "-i io_uring /dev/xbd/outside" if driver == "ublk" else '"nbd+unix:///?socket=$run/outside.nbd"'
    return (f"qemu-img bench {'-w --pattern=90' if rw == 'randwrite' else ''} -f raw -t none -c {requests} -d {depth} "
            f"-s 4k -S {4096 * 1009} {disk}")


def count_request(vm: Machine, command: Callable[[int], str], requests: int, name: str) -> Row:
    """The difference between two runs leaves out the start of the client."""
    counts, profiles = [], []
    for total in (requests // 6, requests // 6 + requests):
        vm.start_profile()
        before = vm.instructions()
        vm.guest(f"{command(total)} >/dev/null")
        counts.append(vm.instructions() - before)
        profiles.append(vm.blocks.per_request(requests) if vm.blocks else {})
    vm.by_address[name] = {address: count - profiles[0].get(address, 0) for address, count in profiles[1].items()}
    return {"instructions": (counts[1] - counts[0]) / requests}


def connect_nvme(vm: Machine) -> None:
    """Without digests, which NBD does not have either."""
    client = json.loads(vm.guest(f"on n1 xbd --config $config volume publish outside bench --nqn {NQN} --no-secret "
                                 "--address 127.0.0.1 --json 2>$run/said || { cat $run/said; false; }"))
    vm.guest(f"modprobe nvme-tcp; echo transport=tcp,traddr=127.0.0.1,hostnqn={NQN},hostid={NQN[-36:]},keep_alive_tmo=60,"
             f"nqn={NQN[:-36]}{client['volumes'][0]['uuid']} | on n1 tee /dev/nvme-fabrics; wait_until 60 test -b /dev/nvme0n1")


def count_driver(vm: Machine, driver: str, by_qemu: bool) -> Iterator[tuple[str, Row]]:
    is_mapped = driver == "ublk" or (driver == "nbd" and not by_qemu)
    if driver == "nvme":
        connect_nvme(vm)
    if is_mapped:
        vm.guest(f"xbd --config $config map outside --driver {driver} {'--guest' if by_qemu else ''}")
    for load in QEMU_LOADS if by_qemu else LOADS:
        command = partial(format_qemu, load, driver) if by_qemu else partial(format_fio, load, driver)
        yield f"{load}, {driver}", count_request(vm, command, 1500 if by_qemu else 6000, f"{load}, {driver}")
    if is_mapped:
        vm.guest("xbd --config $config unmap outside")
    if driver == "nvme":
        vm.guest("echo 1 >/sys/class/nvme/nvme0/delete_controller; on n1 xbd --config $config volume unpublish outside bench")


def measure_vm(kernel: str, rounds: int, lines: int, by_qemu: bool, directory: str) -> Rows:
    rows: Rows = {}
    with started(f"{directory}/vm", os.path.join(TREE, "tests/vm/run"), "--kernel", kernel, "--cpus", "1", "--card", "virtio",
                 "--seconds", "3600", "--control", directory, *(["--profile", f"{directory}/blocks"] if lines else []),
                 *(["--program", "qemu-img"] if by_qemu else []), "take_commands") as process:
        vm = Machine(directory, process)
        with outside_volume(vm):
            vm.guest("echo vm >/proc/sys/kernel/hostname; start_daemon n1 service xbd --config $config service run; "
                     "wait_until 60 test -S $run/outside.nbd")
            if by_qemu:  # so that reads find data
                vm.guest('qemu-img bench -w --pattern=90 -f raw -c 256 -d 4 -s 128k "nbd+unix:///?socket=$run/outside.nbd"')
            for driver in (("ublk", "nbd") if by_qemu else ("ublk", "nbd", "nvme")) * rounds:
                for name, row in count_driver(vm, driver, by_qemu):
                    rows.setdefault(name, []).append(row)
            vm.guest("pidof xbd | tr ' ' '\\n' | grep -vx $(cat $run/pid/service) | head -n 1 >$run/pid/worker")
            vm.name_functions("export", "worker")
        for name, functions in sorted(vm.profiles.get("export", {}).items()):
            print_profile(name, functions, lines)
    return rows


def add_ratios(rows: Rows) -> None:
    for rw in (*LOADS, *QEMU_LOADS):
        for a, b in RATIOS:
            pairs = zip(rows.get(f"{rw}, {a}", []), rows.get(f"{rw}, {b}", []))
            if ratios := [{k: x[k] / y[k] for k in x if y.get(k)} for x, y in pairs]:
                rows[f"{rw}, {a} / {b}"] = ratios


def print_figures(figures: dict[str, Summary]) -> None:
    for name, row in figures.items():
        digits = {k: 0 if m["median"] >= 100 else 2 for k, m in row.items()}
        print(f"{name:32}" + "".join(
            f"{k} {m['median']:.{digits[k]}f} ({m['min']:.{digits[k]}f}..{m['max']:.{digits[k]}f})".ljust(36)
            for k, m in row.items()).rstrip())


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    p.add_argument("--rounds", type=int, default=5)
    p.add_argument("--seconds", type=int, default=3)
    p.add_argument("--way", default=",".join(WAYS))
    p.add_argument("--profile", type=int, default=0)
    p.add_argument("--vm", action="store_true")
    p.add_argument("--qemu", action="store_true")
    p.add_argument("--kernel", default="6.12")
    options = p.read(arguments)
    with tempfile.TemporaryDirectory(prefix="xbdbench.", dir="/dev/shm") as directory:
        rows = (measure_vm(options.kernel, options.rounds, options.profile, options.qemu, directory) if options.vm else
                measure_lab(choose_names("way", options.way, WAYS), options.rounds, options.seconds, directory))
    add_ratios(rows)
    figures = {name: summary(r) for name, r in rows.items()}
    if options.json:
        print(json.dumps({"machine": machine_text(), "figures": figures}, indent=1))
        return
    print(f"{machine_text()}; medians (least..most) of {options.rounds} rounds")
    print_figures(figures)
