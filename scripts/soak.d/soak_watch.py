# SPDX-License-Identifier: BSD-2-Clause
"""Run the parts of scripts/soak and check the status of their labs throughout: SEED PROGRAM SECONDS [PROGRAM SECONDS]

The watcher sends no I/O itself, because a client at a standby would request a takeover.
"""
import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

WAIT_MAX = 5  # seconds that a request may wait while the status is healthy
BLAME_MAX = 70  # seconds after a disk fault in which a finding may name the node
DISK_CODES = {"NODE_DISK_HUNG", "NODE_DISK_SLOW", "STORE_HUNG", "NODE_DISK_FAILED"}
LAB = Path(__file__).resolve().parent.parent / "lab"
SKIPPED = 77


def output(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


def read(path: Path) -> str:
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""


class Watcher:
    def __init__(self, state: Path, progress: Path) -> None:
        self.state, self.progress = state, progress
        self.faulty_at: dict[str, float] = {}
        self.limit_errors: dict[str, int] = {}
        self.connected_at: dict[str, float] = {}
        self.writes, self.written_at = "", time.monotonic()
        self.samples = 0

    def status(self, host: str, option: str) -> str:
        return output("timeout", "10", str(LAB), "--name", self.state.name, "xbd", host, "status", option)

    def waited(self) -> float:
        """A lower bound. The checker sends a burst only after all replies, so one late request stops its counter."""
        writes = read(self.progress)
        if writes != self.writes or not writes:
            self.writes, self.written_at = writes, time.monotonic()
        return time.monotonic() - self.written_at

    def note_disk_faults(self) -> None:
        """A disk fault is a delay from `lab disk`, or a file size limit on the daemon."""
        for file in self.state.glob("pid/[1-9]*"):
            node = file.name
            delayed = read(self.state / f"disk/{node}.delay").strip("0 \n")
            limited = re.search(r"Max file size +\d", read(Path("/proc", read(file).partition(" ")[0], "limits")))
            # A daemon with a limit can be replaced between two samples; its log remains.
            errors = read(self.state / "log" / node).count("File too large")
            if delayed or limited or errors > self.limit_errors.get(node, 0):
                self.faulty_at[f"node{node}"] = time.monotonic()
            self.limit_errors[node] = errors

    def check(self, host: str) -> str | None:
        """Returns a violation, if there is one."""
        self.note_disk_faults()
        began = time.monotonic()
        try:
            status = json.loads(self.status(host, "--json"))
        except ValueError:
            return None
        self.samples += 1
        self.note_disk_faults()
        for finding in status["warnings"]:
            node = finding.get("node", finding["name"])
            if finding["code"] in DISK_CODES and began - self.faulty_at.get(node, float("-inf")) > BLAME_MAX:
                return f"the disk of {node} has had no fault for {BLAME_MAX} s, but {host} reports {json.dumps(finding)}"
        # Without a connection, the request waits in QEMU's reconnect backoff or at another host.
        if not any(export.get("clients") for export in status["exports"]):
            self.connected_at.pop(host, None)
            return None
        connected = time.monotonic() - self.connected_at.setdefault(host, time.monotonic())
        if min(self.waited(), connected) > WAIT_MAX and self.status(host, "--health").startswith("healthy"):
            time.sleep(0.5)  # the status may turn healthy just before the reply arrives
            if self.waited() > WAIT_MAX:
                return f"a request has waited for {self.waited():.1f} s, but the status on {host} is healthy"
        return None


def find_progress(group: int) -> Path | None:
    """The write counter of the part's load, while the load runs."""
    match = re.search(r"checker\.py [1-9]\d* \d+ (\S+)", output("pgrep", "-a", "-g", str(group)))
    return Path(match[1] + ".writes") if match else None


def run(program: str, seconds: str, seed: str) -> int:
    tag = f"soak{os.getpid()}x"
    watcher = None
    # The part has its own process group, and removes its lab when it gets a signal.
    with subprocess.Popen([program, seconds, seed, "--beside"],
                          env=os.environ | {"XBD_TEST_TAG": tag, "CHECKER_RATE": "500"}) as part:
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, lambda *_: part.send_signal(signal.SIGINT))
        while part.poll() is None:
            time.sleep(1)
            progress = find_progress(part.pid)
            state = next(Path("/run/xbd-lab").glob(tag + "*"), None)
            if not progress or not state:
                continue
            watcher = watcher or Watcher(state, progress)
            for host in state.glob("pid/export*"):
                if violation := watcher.check(host.name):
                    print(f"soak: FAIL (seed {seed}): {violation}", flush=True)
                    part.send_signal(signal.SIGINT)
                    return 1
    if part.returncode == 0 and not (watcher and watcher.samples):
        sys.exit("soak: FAIL: the status was never checked")
    return part.returncode


def main(seed: str, *parts: str) -> int:
    result = 0
    for program, seconds in zip(parts[::2], parts[1::2]):
        result = run(program, seconds, seed)
        if result not in (0, SKIPPED):
            break
    return result


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
