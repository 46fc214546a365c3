# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench budget: the CPU time of a request, stage by stage.

Usage: scripts/bench budget [--workload LIST] [--seconds S] [--library] [--svg FILE] [--json]      (needs root, perf)

Samples the whole machine while a lab is under load. For each host and stage it reports the CPU time per
request in microseconds, the part of it spent copying data, and a lower bound: the time of a program that
only sends the same bytes by UDP, writes them to the same disk, or replies to NBD requests. System calls
and sleeps are those of the daemons, per request. "others" is unrelated load on the machine: if it is
high, repeat the run. With --library fio uses libxbd instead of NBD and xbd export, and counts as part of
the exporting host.
"""
import glob
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from typing import Any

from bench_lab import BUILD, Lab, Options, Target, choose_names, fio, machine_text, run
from budget_picture import draw

WORKLOADS = {
    "randwrite-4k-qd1": ("randwrite", "4k", 1),
    "randwrite-4k-qd32": ("randwrite", "4k", 32),
    "randread-4k-qd32": ("randread", "4k", 32),
    "write-128k-qd8": ("write", "128k", 8),
    "read-128k-qd8": ("read", "128k", 8),
}
FLOOR = os.path.join(BUILD, "tests/bench/floor")
SAMPLES_PER_SECOND = 1999
HOSTS = ["client", "exporting host", "between", "nodes", "others"]
Stage = tuple[str, str]  # host, what is done there

# What the kernel does when it receives, on whoever's time: the first row that a function's name fits.
RECEIVING: list[tuple[str, Stage]] = [
    (r"\bbr_", ("between", "switch")),
    (r"xbd_node|xsk_|xdp_do_redirect", ("nodes", "XDP")),
    (r"xbd_fold", ("exporting host", "acknowledgements in XDP")),
    (r"^udp|^sock_def_readable", ("exporting host", "receive")),
]
# What it does for a process.
CALLED: dict[str, list[tuple[str, str]]] = {
    "exporting host": [(r"^unix_", "NBD socket"), (r"fan_out|tcf_|cls_bpf|clone_redirect", "copies in TC"),
                       (r"recvmsg", "receive"), (r"^udp|sendmsg", "send")],
    "nodes": [(r"^xsk_|sendmsg", "acknowledge"), (r"recvmsg", "receive"),
              (r"^vfs_|^io_write|^io_read$|_iter$|^blk|fallocate", "disk")],
}
# What a process does itself, by the directory of the source.
OWN = {"lib": "libxbd", "client": "coordinator", "nbd": "NBD server", "coordinator": "coordinator", "replica": "replica", "store": "store", "core": "messages",
       "proto": "messages", "keys": "messages", "net": "sockets", "io": "event loop", "base": "checksums, lists"}
COPYING = re.compile(r"copy|memmove|rep_movs|memset|csum")


def source_directories() -> dict[str, str]:
    """For each function of the daemons, the directory of its source below user/."""
    found = {}
    for program in ("cmd/xbd", "cmd/xbdd", "serve/lib/libxbd.so"):
        for line in run("nm", "-l", os.path.join(BUILD, "user", program)).splitlines():
            m = re.match(r"\w+ [tTW] (\S+)\t.*/(?:user/(?:engine/|sys/|serve/)?|(?=proto/))(\w+)/", line)
            if m:
                found[m[1]] = m[2]
    return found


def classify(host: str, kernel: list[str], own: str, directories: dict[str, str]) -> Stage:
    """The stage of a sample: `kernel` are its functions there, innermost first; `own` is the process's."""
    for n, function in enumerate(kernel):
        if function in ("net_rx_action", "__napi_poll"):
            for pattern, stage in RECEIVING:
                if any(re.search(pattern, f) for f in kernel[:n]):
                    return stage
            return "between", "links"
    if host not in CALLED:
        return host, "fio" if host == "client" else "all"
    if kernel:
        for pattern, name in CALLED[host]:
            if any(re.search(pattern, f) for f in kernel):
                return host, name
        return host, "event loop"
    return host, OWN.get(directories.get(own, ""), "libraries, fio" if host == "exporting host" else "libraries")


def read_samples(text: str, hosts: dict[int, str], fio_host: str,
                 directories: dict[str, str]) -> tuple[Counter[Stage], Counter[Stage]]:
    """Samples of each stage, and how many of them copy bytes."""
    count: Counter[Stage] = Counter()
    copying: Counter[Stage] = Counter()
    for sample in text.split("\n\n"):
        head, *frames = sample.strip("\n").split("\n")
        m = re.match(r"\s*(.*?)\s+(\d+)\s*$", head)
        if not m or m[2] == "0":  # nobody's: the processor is idle
            continue
        kernel, own = [], ""
        for frame in frames:
            f = re.match(r"\s*[0-9a-f]+ (.*) \((.*)\)$", frame)
            if f and ("kernel" in f[2] or f[1].startswith("bpf_prog")):
                kernel.append(f[1])
            elif f:
                own = f[1]
                break
        host = hosts.get(int(m[2]), fio_host if m[1].startswith("fio") else "others")
        stage = classify(host, kernel, own, directories)
        count[stage] += 1
        copying[stage] += bool(COPYING.search(kernel[0] if kernel else own))
    return count, copying


def daemon_calls(lab: Lab) -> dict[str, float]:
    sums = {"calls": 0.0, "sleeps": 0.0}
    for host in lab.pids:
        s = lab.stats(host)
        sums["calls"] += s["loop"]["enters"] + s["net"]["tx_calls"]
        sums["sleeps"] += s["loop"]["sleeps"]
    return sums


def sample_workload(lab: Lab, workload: str, seconds: int, directories: dict[str, str]) -> dict[str, Any]:
    hosts = {pid: "exporting host" if name == "export" else "nodes" for name, pid in lab.pids.items()}
    with tempfile.TemporaryDirectory() as tmp:
        data = os.path.join(tmp, "perf.data")
        calls = daemon_calls(lab)
        with subprocess.Popen(["perf", "record", "-q", "-a", "-g", "-e", "cpu-clock", "-F", str(SAMPLES_PER_SECOND),
                               "-o", data], stderr=subprocess.DEVNULL) as perf:
            result = fio(lab, *WORKLOADS[workload], seconds)
            perf.terminate()
        calls = {k: v - calls[k] for k, v in daemon_calls(lab).items()}
        text = run("perf", "script", "-i", data, "-F", "comm,pid,ip,sym,dso")
    count, copying = read_samples(text, hosts, "client" if "export" in lab.pids else "exporting host", directories)
    ops = max(result["total_ios"], 1)
    us = 1e6 / SAMPLES_PER_SECOND / ops
    return {"workload": workload, "iops": result["iops"],
            "us": sum(n for (host, _), n in count.items() if host != "others") * us,
            "calls": calls["calls"] / ops, "sleeps": calls["sleeps"] / ops,
            "stages": [{"host": h, "stage": s, "us": n * us, "copying_us": copying[h, s] * us}
                       for (h, s), n in sorted(count.items(), key=lambda row: (HOSTS.index(row[0][0]), -row[1]))]}


def floor_of(lab: Lab, workload: str, seconds: int) -> dict[str, float]:
    """What the same request costs programs that do only one thing."""
    rw, size, depth = WORKLOADS[workload]
    size_bytes = int(size.removesuffix("k")) * 1024
    packets = max(size_bytes // 4096, 1)
    udp = json.loads(run(FLOOR, "udp", str(min(size_bytes, 4096) + 100), "1"))
    path = f"/run/xbd-lab/{lab.name}/floor.sock"
    with subprocess.Popen([FLOOR, "nbd", path, str(size_bytes)], stdout=subprocess.PIPE, text=True) as server:
        while not os.path.exists(path) and server.poll() is None:
            pass
        used = os.times()
        result = fio(Target("NBD floor", ["fio", "--ioengine=nbd", f"--uri=nbd+unix:///?socket={path}"]),
                     rw, size, depth, seconds)
        now = os.times()
        nbd = json.loads(server.communicate()[0])["us"]
    with tempfile.NamedTemporaryFile(dir=glob.glob(f"/*/*/xbdlab-{lab.name}")[0]) as disk:
        disk.write(bytes(64 << 20))
        disk.flush()
        us = json.loads(run(FLOOR, "write" if "write" in rw else "read", disk.name, str(size_bytes)))["us"]
    fio_us = (now.children_user + now.children_system - used.children_user - used.children_system) * 1e6
    return {"client": fio_us / max(result["total_ios"], 1), "NBD": nbd, "send": udp["send_us"] * packets,
            "receive": udp["receive_us"] * packets, "disk": us}


def put_floors(result: dict[str, Any], floor: dict[str, float], copies: int) -> None:
    """Each floor beside the stages that do the same; the nodes' stages are sums of all nodes."""
    write = "write" in result["workload"]
    of = {("client", "fio"): floor["client"], ("exporting host", "NBD socket"): floor["NBD"],
          ("nodes", "disk"): floor["disk"] * (copies if write else 1),
          ("exporting host", "send") if write else ("nodes", "acknowledge"): floor["send"],
          ("nodes", "XDP") if write else ("exporting host", "receive"): floor["receive"] * (copies if write else 1)}
    for stage in result["stages"]:
        if (stage["host"], stage["stage"]) in of:
            stage["floor_us"] = of[stage["host"], stage["stage"]]


def print_table(result: dict[str, Any]) -> None:
    print(f"\n{result['workload']}: {result['us']:.1f} us of CPU time per request, {result['iops']:,.0f} per "
          f"second;\ndaemons: {result['calls']:.2f} system calls and {result['sleeps']:.2f} sleeps per request")
    print(f"  {'':16}{'':26}{'us':>8}{'copying':>9}{'floor':>8}")
    host = ""
    for row in result["stages"]:
        if row["us"] < 0.005 * result["us"]:
            continue
        floor = f"{row['floor_us']:8.1f}" if "floor_us" in row else ""
        print(f"  {row['host'] if row['host'] != host else '':16}{row['stage']:26}{row['us']:8.1f}"
              f"{row['copying_us']:9.1f}{floor}")
        host = row["host"]


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    p.add_argument("--workload", default=",".join(WORKLOADS))
    p.add_argument("--seconds", type=int, default=5)
    p.add_argument("--library", action="store_true")
    p.add_argument("--svg", metavar="FILE")
    options = p.read(arguments)
    workloads = choose_names("workload", options.workload, WORKLOADS)
    if not shutil.which("perf"):
        sys.exit("bench: perf is missing: apt-get install linux-perf")
    lab = Lab("budget", "xbd", "auto", 9000)
    fio(lab, "write", "128k", 8)
    if options.library:
        lab.run("kill", "export")
        del lab.pids["export"]
        lab.fio_words = lab.library_words()
    directories = source_directories()
    results = []
    for workload in workloads:
        print(f"bench: {workload}", file=sys.stderr)
        results.append(sample_workload(lab, workload, options.seconds, directories))
        put_floors(results[-1], floor_of(lab, workload, options.seconds), 3)
    if options.svg:
        with open(options.svg, "w", encoding="utf-8") as f:
            f.write(draw(results))
    if options.json:
        print(json.dumps({"machine": machine_text(), "seconds": options.seconds, "results": results}, indent=1))
        return
    print(f"{machine_text()}; 3 nodes, 3 copies")
    for result in results:
        print_table(result)
