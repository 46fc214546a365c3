# SPDX-License-Identifier: BSD-2-Clause
"""Run the parts of scripts/soak and check the status of their labs throughout.

Arguments: SEED PROGRAM SECONDS [PROGRAM SECONDS] -- LAB-OPTION...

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
from typing import Any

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
    def __init__(self, state: Path, group: int) -> None:
        self.state, self.group = state, group
        self.faulty_at: dict[str, float] = {}
        self.limit_errors: dict[str, int] = {}
        self.connected_at: dict[str, dict[tuple[str, int], float]] = {}  # by host, then volume and process
        self.writes: dict[str, tuple[str, float]] = {}  # by volume: the counter, and since when
        self.loads: dict[str, Path] = {}
        self.samples = 0

    def status(self, host: str, option: str) -> str:
        return output("timeout", "10", str(LAB), "--name", self.state.name, "xbd", host, "status", option)

    def sample(self, host: str) -> dict[str, Any]:
        """Empty if there is no reply."""
        try:
            return dict(json.loads(self.status(host, "--json")))
        except ValueError:
            return {}

    def waited(self, volume: str) -> float:
        """A lower bound. The checker sends a burst only after all replies, so one late request stops its counter."""
        writes = read(self.loads[volume]) if volume in self.loads else ""
        if not writes or writes != self.writes.get(volume, ("", 0))[0]:
            self.writes[volume] = writes, time.monotonic()
        return time.monotonic() - self.writes[volume][1]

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
        if not (status := self.sample(host)):
            return None
        self.samples += 1
        self.note_disk_faults()
        for finding in status["warnings"]:
            node = finding.get("node", finding["name"])
            if finding["code"] in DISK_CODES and began - self.faulty_at.get(node, float("-inf")) > BLAME_MAX:
                return f"the disk of {node} has had no fault for {BLAME_MAX} s, but {host} reports {json.dumps(finding)}"
        return self.check_waits(host, status)

    def note_clients(self, host: str, status: dict[str, Any]) -> list[str]:
        """The volumes whose request has waited too long at this host."""
        self.loads = find_loads(self.group)
        # Without a connection, the request waits in QEMU's reconnect backoff or at another host.
        before, now = self.connected_at.get(host, {}), time.monotonic()
        clients = [(export["name"], export["pid"]) for export in status["exports"] if export.get("clients")]
        since = self.connected_at[host] = {client: before.get(client, now) for client in clients}
        return [volume for (volume, _), at in since.items() if min(self.waited(volume), now - at) > WAIT_MAX]

    def is_healthy(self, host: str) -> bool:
        """Nodes of a release are always reported, which explains no wait."""
        return self.status(host, "--health").startswith("healthy") or {"VERSION_MISMATCH"} == {
            finding["code"] for finding in self.sample(host).get("warnings", []) if finding["level"] != "note"}

    def check_waits(self, host: str, status: dict[str, Any]) -> str | None:
        late = self.note_clients(host, status)
        if not late or not self.is_healthy(host):
            return None
        time.sleep(0.5)  # the status may turn healthy just before the reply arrives
        for volume in self.note_clients(host, self.sample(host) or {"exports": []}):  # ... or the export restart
            if volume in late:
                return f"a request of {volume} has waited for {self.waited(volume):.1f} s, but the status on {host} is healthy"
        return None


def find_loads(group: int) -> dict[str, Path]:
    """By volume, the write counters of the part's loads that run. That of vol0 has the usual name."""
    files = map(Path, re.findall(r"checker\.py [1-9]\d* \d+ (\S+)", output("pgrep", "-a", "-g", str(group))))
    return {file.name.replace("state", "vol0"): file.with_suffix(".writes") for file in files}


def run(program: str, seconds: str, seed: str, options: tuple[str, ...]) -> int:
    tag = f"soak{os.getpid()}x"
    watcher = None
    # The part has its own process group, and removes its lab when it gets a signal.
    with subprocess.Popen([program, seconds, seed, *options],
                          env=os.environ | {"XBD_TEST_TAG": tag, "CHECKER_RATE": "500"}) as part:
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, lambda *_: part.send_signal(signal.SIGINT))
        while part.poll() is None:
            time.sleep(1)
            state = next(Path("/run/xbd-lab").glob(tag + "*"), None)
            if not state or not find_loads(part.pid):
                continue
            watcher = watcher or Watcher(state, part.pid)
            for host in state.glob("pid/export*"):
                if violation := watcher.check(host.name):
                    print(f"soak: FAIL (seed {seed}): {violation}", flush=True)
                    part.send_signal(signal.SIGINT)
                    return 1
    if part.returncode == 0 and not (watcher and watcher.samples):
        sys.exit("soak: FAIL: the status was never checked")
    return part.returncode


def main(seed: str, *words: str) -> int:
    parts, options = words[:words.index("--")], words[words.index("--") + 1:]
    result = 0
    for program, seconds in zip(parts[::2], parts[1::2]):
        result = run(program, seconds, seed, options)
        if result not in (0, SKIPPED):
            break
    return result


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
