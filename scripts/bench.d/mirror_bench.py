# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench mirror: two labs, joined by SSH over a slow link.

Usage: scripts/bench mirror [--mbit N] [--rtt MS] [--rounds N] [--seconds S] [--json]      (needs root)

  --mbit N       rate of the link (default: 100)
  --rtt MS       its round-trip time (default: 30)
  --rounds N     pairs of loads, without and with the mirror; figures are medians, with the spread (default: 3)
  --seconds S    duration of each load (default: 30)
  --json         print JSON instead of a table

The first copy is the whole command "xbd mirror sync" for 256 MiB. The load is 2 MB/s of random 4 KiB writes, each
to another block, and the mirror runs every 10 s. The age is the highest that the second site's copy reaches.
"""
import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

from bench_lab import AREA_MB, BUILD, WHOLE_LATENCY, Lab, Options, Row, fio, run, summary
from snapshots_bench import exported, print_figures, xbd, xbd_words

RATE = 2_000_000
ADDRESSES = "198.19.255.1", "198.19.255.2"


def inside(lab: Lab) -> list[str]:
    return xbd_words(lab)[:2]


def start_daemon(stack: ExitStack, ready: str, *words: str) -> None:
    daemon = stack.enter_context(subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
    stack.callback(daemon.terminate)
    line = daemon.stdout.readline() if daemon.stdout else ""
    if ready not in line:
        sys.exit(f"bench: a daemon does not start: {line}")


def join_sites(stack: ExitStack, labs: list[Lab], options: argparse.Namespace) -> None:
    start_daemon(stack, "ready", *inside(labs[0]), f"{BUILD}/tests/bpf/xbd-delay", "wan0", "wan1", str(options.rtt * 500))
    run(*inside(labs[0]), "ip", "link", "set", "wan1", "netns", f"xbdlab-{labs[1].name}-export")
    for i, lab in enumerate(labs):
        run(*inside(lab), "ip", "address", "add", f"{ADDRESSES[i]}/30", "dev", f"wan{i}")
        run(*inside(lab), "ip", "link", "set", f"wan{i}", "up")
        run(*inside(lab), "tc", "qdisc", "add", "dev", f"wan{i}", "root", "tbf", "rate", f"{options.mbit}mbit",
            "burst", "32k", "latency", f"{options.rtt + 1}ms")


def start_sshd(stack: ExitStack, lab: Lab) -> str:
    """Returns the command that reaches it."""
    sshd = shutil.which("sshd") or sys.exit("bench: no sshd: run scripts/deps")
    key = f"{stack.enter_context(tempfile.TemporaryDirectory())}/key"
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
    run("mkdir", "-p", "/run/sshd")
    start_daemon(stack, "listening", *inside(lab), sshd, "-De", "-f/dev/null", "-h", key, "-oPidFile=none",
                 f"-oListenAddress={ADDRESSES[1]}", f"-oAuthorizedKeysFile={key}.pub", "-oStrictModes=no",
                 f"-oForceCommand={' '.join(xbd_words(lab)[2:])} mirror serve data")
    return f"ssh -T -F/dev/null -i {key} -oUserKnownHostsFile={key}.hosts -oStrictHostKeyChecking=accept-new {ADDRESSES[1]}"


def load(words: list[str], seconds: int) -> float:
    """Its p99 in microseconds."""
    text = run(*words, "--name=bench", "--rw=randwrite", "--bs=4k", f"--size={AREA_MB}M", f"--rate={RATE}",
               f"--runtime={seconds}", "--output-format=json", WHOLE_LATENCY)
    return float(json.loads(text[text.index("{"):])["jobs"][0]["write"]["lat_ns"]["percentile"]["99.000000"]) / 1000


def find_copy(lab: Lab) -> dict[str, Any]:
    copy: dict[str, Any] = xbd(lab, "mirror", "list")["mirrors"][0]
    return copy


def watch_load(second: Lab, words: list[str], seconds: int) -> tuple[float, float]:
    """Its p99, and the highest age in seconds. A copy counts until a newer one is seen."""
    with ThreadPoolExecutor(1) as pool:
        running, age = pool.submit(load, words, seconds), 0.0
        while not running.done():
            taken = find_copy(second)["time_ms"] / 1000
            time.sleep(1)
            age = max(age, time.time() - taken)
        return running.result(), age


def compare_loads(labs: list[Lab], words: list[str], seconds: int) -> Row:
    without, _ = watch_load(labs[1], words, seconds)
    xbd(labs[0], "mirror", "sync", "data")
    labs[0].run("start", "manager")
    mirrored, age = watch_load(labs[1], words, seconds)
    labs[0].run("kill", "manager")
    return {"highest age, s": age, "p99 without, us": without, "p99 with, us": mirrored, "ratio": mirrored / without}


def measure_overhead(first: Lab, words: list[str]) -> float:
    changed = 10 * RATE // 4096 * 4096
    run(*words, "--name=bench", "--rw=randwrite", "--bs=4k", "--iodepth=8", f"--size={AREA_MB}M", f"--io_size={changed}")
    return float(xbd(first, "mirror", "sync", "data")["sent"]) / changed


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    for name, default in ("mbit", 100), ("rtt", 30), ("rounds", 3), ("seconds", 30):
        p.add_argument(f"--{name}", type=int, default=default)
    options = p.read(arguments)
    # SSH needs options here that keep it away from root's own files.
    settings = ["--set", "manager = { mirror_any_command = true; };"]
    labs = [Lab(name, name, "auto", 9000, size_mb=2 * AREA_MB, options=settings) for name in "ab"]
    for lab in labs:
        os.kill(lab.pids["export"], signal.SIGTERM)
        while os.path.exists(f"/run/xbd-lab/{lab.name}/nbd.sock"):
            time.sleep(0.1)
        xbd(lab, "volume", "delete", "vol0")
    xbd(labs[0], "volume", "create", "data", "--size", f"{AREA_MB}M")
    with ExitStack() as stack, exported(labs[0], "data") as target:
        join_sites(stack, labs, options)
        fio(target, "write", "128k", 8)
        xbd(labs[0], "mirror", "add", "data", "--via", start_sshd(stack, labs[1]), "--every", "10s", "--retain", "2")
        mbit = (AREA_MB << 20) * 8 / xbd(labs[0], "mirror", "sync", "data")["ms"] / 1000
        copies = {"first copy, share of the link": mbit / options.mbit,
                  "sent per changed byte": measure_overhead(labs[0], target.fio_words)}
        rows = [compare_loads(labs, target.fio_words, options.seconds) for _ in range(options.rounds)]
    print_figures({"copies": summary([copies]), "under load": summary(rows)}, options.json)
