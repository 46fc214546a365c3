# SPDX-License-Identifier: BSD-2-Clause
"""What benchmarks of labs share: a lab, a load, processor time, medians."""
import argparse
import functools
import json
import os
import statistics
import subprocess
import sys
from collections.abc import Collection
from typing import Any, ClassVar

TREE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.environ.get("XBD_BUILD", os.path.join(TREE, "build"))
LIBRARY_ENGINE = "user/fio/engine.c"
# An engine may do most of its work while it submits a request, which fio leaves out unless it is told.
WHOLE_LATENCY = "--lat_percentiles=1"
AREA_MB = 256  # of the volume, written before anything is measured
TICK_US = 1e6 / os.sysconf("SC_CLK_TCK")

Row = dict[str, float]  # the figures of one run
Summary = dict[str, Row]  # for each figure: median, min, max


class Options(argparse.ArgumentParser):
    """The command line of a benchmark; the text at the top of its file is its help."""

    def __init__(self, text: str | None) -> None:
        self.text = (text or "").strip()
        super().__init__(prog="scripts/bench", usage=self.text.split("\n\n", 1)[1].replace("%", "%%"), add_help=False)
        self.add_argument("-h", "--help", action="store_true")
        self.add_argument("--json", action="store_true")

    def read(self, arguments: list[str]) -> argparse.Namespace:
        options = self.parse_args(arguments)
        if options.help:
            print(self.text)
            sys.exit(0)
        return options


def run(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"bench: {' '.join(command[-4:])} failed:\n{done.stderr[-1000:]}{done.stdout[-500:]}")
    return done.stdout


def build_commit(commit: str) -> str:
    """A tree of that commit, built; kept below the build directory."""
    sha = run("git", "-C", TREE, "rev-parse", "--verify", "--end-of-options", commit + "^{commit}").strip()
    tree = os.path.join(BUILD, "against", sha[:12])
    if not os.path.exists(os.path.join(tree, "build/user/cmd/xbdd")):
        print(f"bench: building {commit} in {tree}", file=sys.stderr)
        os.makedirs(tree, exist_ok=True)
        archive = subprocess.run(["git", "-C", TREE, "archive", sha], capture_output=True, check=True).stdout
        subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)
        # Release 0.1.6 needs this flag: see scripts/common.bash.
        run("env", f"CFLAGS=-fzero-init-padding-bits=all {os.environ.get('CFLAGS', '')}",
            os.path.join(tree, "scripts", "build"), "--dir", os.path.join(tree, "build"), "--no-werror", "-Dtests=false")
    return tree


@functools.cache
def build_engine(path: str) -> str | None:
    """An engine for fio from this C file. fio's headers are not packaged, so this needs a Debian mirror once."""
    source, engine = f"{BUILD}-fio", os.path.join(BUILD, "tests/bench", os.path.basename(path).removesuffix(".c") + ".so")
    if subprocess.run([os.path.join(TREE, "scripts/fio-source"), source], check=False).returncode:
        print(f"bench: {path} needs fio's source", file=sys.stderr)
        return None
    run("cc", "-O2", "-shared", "-fPIC", "-D_GNU_SOURCE", "-Wall", "-Werror", "-include", f"{source}/config-host.h",
        "-isystem", source, f"-I{TREE}/include", "-o", engine, os.path.join(TREE, path),
        *[f"-L{BUILD}/user/serve/lib", "-lxbd"] * (path == LIBRARY_ENGINE))
    return engine


class Target:
    """What fio can put a load on: the words of its command line that name a volume."""

    def __init__(self, label: str, fio_words: list[str]) -> None:
        self.label = label
        self.fio_words = fio_words


class Lab(Target):
    """A running lab; all of them end with the program."""

    running: ClassVar[list["Lab"]] = []

    def __init__(self, name: str, label: str, transport: str, mtu: int, nodes: int = 3,
                 backing: str | None = None, export_set: str = "",
                 tree: str = TREE, size_mb: int = AREA_MB,
                 options: Collection[str] = (), programs: str = "", is_sparse: bool = False) -> None:
        """programs: a build directory to use instead of the tree's own."""
        self.name = f"bench{os.getpid()}{name}"
        self.tree, self.programs, self.is_sparse = tree, programs, is_sparse
        Lab.running.append(self)
        up = ["up", "--serve", "export", "--nodes", str(nodes), "--size", f"{size_mb}M",
              "--mtu", str(mtu), "--transport", transport, "--export-set", export_set, *options]
        if backing:
            up += ["--backing", backing]
        uri = self.run(*up).strip().split("\n")[-1].removeprefix("uri: ")
        super().__init__(label, ["fio", "--ioengine=nbd", f"--uri={uri}"])
        status = json.loads(self.run("status", "--json"))
        self.pids: dict[str, int] = {h["name"]: h["pid"] for h in status["hosts"]}

    def run(self, *words: str) -> str:
        return run(*self.command(), *words)

    def build(self) -> str:
        return self.programs or (BUILD if self.tree == TREE else os.path.join(self.tree, "build"))

    def command(self) -> list[str]:
        """scripts/lab of the tree that the lab's programs are from."""
        return ["env", f"XBD_BUILD={self.build()}", *["XBD_LAB_SPARSE=1"] * self.is_sparse,
                os.path.join(self.tree, "scripts", "lab"), "--name", self.name]

    def library_fio(self) -> list[str]:
        """fio on the exporting host, with the libxbd of the lab's build."""
        return ["nsenter", f"--net=/run/netns/xbdlab-{self.name}-export", "env", f"LD_LIBRARY_PATH={self.build()}/user/serve/lib", "fio"]

    def library_job(self, volume: str) -> list[str]:
        """No export may have the volume open."""
        engine = build_engine(LIBRARY_ENGINE) or sys.exit(1)
        return [f"--ioengine=external:{engine}", f"--volume={volume}", f"--conf={self.config()}"]

    def library_words(self) -> list[str]:
        return [*self.library_fio(), *self.library_job("vol0")]

    def config(self) -> str:
        return next(filter(os.path.exists, (f"/run/xbd-lab/{self.name}/{name}.conf" for name in ("packaged", "xbd"))))

    def stats(self, host: str) -> dict[str, Any]:
        stats: dict[str, Any] = json.loads(self.run("stats", host, "--json"))
        return stats

    @staticmethod
    def process_us(pid: int | str) -> float:
        """Microseconds of processor time a process has used so far."""
        with open(f"/proc/{pid}/stat", encoding="ascii") as f:
            fields = f.read().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) * TICK_US

    @classmethod
    def all_down(cls) -> None:
        while cls.running:
            subprocess.run([*cls.running.pop().command(), "down"], check=False)


def machine_busy_us() -> float:
    with open("/proc/stat", encoding="ascii") as f:
        user, nice, system, _, _, irq, softirq, steal = (int(x) for x in f.readline().split()[1:9])
    return (user + nice + system + irq + softirq + steal) * TICK_US


def fio(target: Target, rw: str, bs: str, depth: int, seconds: int | None = None) -> dict[str, Any]:
    """Run a load; what fio says of it."""
    command = [*target.fio_words, "--name=bench", f"--rw={rw}", f"--bs={bs}", f"--iodepth={depth}",
               f"--size={AREA_MB}M", "--output-format=json", WHOLE_LATENCY]
    if seconds:
        command += ["--time_based", f"--runtime={seconds}"]
    text = run(*command)  # fio may put a remark in front of its JSON
    job = json.loads(text[text.index("{"):])["jobs"][0]
    if job["error"]:
        sys.exit(f"bench: fio: error {job['error']} on {target.label}")
    result: dict[str, Any] = job["write" if "write" in rw else "read"]
    return result


def choose_names(what: str, names: str, known: Collection[str]) -> list[str]:
    """The names in a list with commas; ends the program if one is not known."""
    chosen = names.split(",")
    for name in chosen:
        if name not in known:
            print(f"bench: no {what} {name}; there are: {' '.join(known)}", file=sys.stderr)
            sys.exit(2)
    return chosen


def summary(rows: list[Row]) -> Summary:
    return {k: {"median": statistics.median(r[k] for r in rows), "min": min(r[k] for r in rows),
                "max": max(r[k] for r in rows)} for k in rows[0]}


def machine_text() -> str:
    model = "unknown CPU"
    with open("/proc/cpuinfo", encoding="utf-8") as f:
        for line in f:
            if line.startswith("model name"):
                model = line.partition(":")[2].strip()
                break
    return f"{os.cpu_count()} x {model}, Linux {os.uname().release}"
