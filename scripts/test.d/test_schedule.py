# SPDX-License-Identifier: BSD-2-Clause
"""Runs the builds and tests of scripts/test side by side, each in one of three lanes."""
import contextlib
import enum
import glob
import os
import signal
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import BinaryIO

TREE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
CPUS = len(os.sched_getaffinity(0))
CLEANUP_SECONDS = 30  # from SIGTERM to SIGKILL

# The kernel shares the CPU among sessions first, and then among their processes.
AT_IDLE_PRIORITY = ["sh", "-c", '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec chrt --idle 0 "$@"', "sh"]


class Lane(enum.Enum):
    SHARED = enum.auto()  # has real timeouts; shares the slots with its like
    IDLE = enum.auto()  # only computes; gets the CPU time that the others leave
    ALONE = enum.auto()  # asserts a latency; runs when nothing else does


@dataclass(eq=False)
class Job:
    name: str
    command: list[str]
    done: Callable[["Job"], None]
    lane: Lane = Lane.IDLE
    slots: int = 1
    priority: int = 0
    timeout: float = 3600
    after: list["Job"] = field(default_factory=list)
    env: dict[str, str] = field(default_factory=dict)
    cwd: str = TREE
    # Set by the scheduler.
    lab_prefix: str = ""
    started: float = 0
    deadline: float = 0
    timed_out: bool = False
    status: int | None = None
    seconds: float = 0
    cpu_seconds: float = 0  # without processes that it did not wait for, such as a lab's daemons
    output: list[str] = field(default_factory=list)


class Scheduler:
    def __init__(self, slots: int, logs: str, use_idle_priority: bool) -> None:
        self.use_idle_priority = use_idle_priority
        self.slots = slots
        self.logs = logs
        self.waiting: list[Job] = []
        self.running: dict[Job, subprocess.Popen[bytes]] = {}
        self.open_logs: dict[Job, BinaryIO] = {}
        self.count = 0
        self.interrupted = False

    def add(self, job: Job) -> Job:
        self.waiting.append(job)
        self.waiting.sort(key=lambda j: -j.priority)
        return job

    def drop_dependents(self, job: Job) -> None:
        self.waiting = [other for other in self.waiting if job not in other.after]

    def run(self) -> None:
        """Until all jobs have ended, including those that the `done` callbacks add."""
        try:
            while (self.waiting or self.running) and not self.interrupted:
                self._start_ready()
                self._poll()
        finally:
            self._stop_running()

    def _poll(self) -> None:
        time.sleep(0.05)
        self._enforce_deadlines()
        for job in self._reap():
            job.done(job)

    def _stop_running(self) -> None:
        for job in self.running:
            job.deadline = 0
        while self.running:
            self._enforce_deadlines()
            time.sleep(0.1)
            self._reap()

    def _in_lane(self, lane: Lane) -> list[Job]:
        return [job for job in self.running if job.lane is lane]

    def _start_ready(self) -> None:
        if self._in_lane(Lane.ALONE):
            return
        ready = [job for job in self.waiting if all(other.status is not None for other in job.after)]
        for lane, slots in (Lane.SHARED, self.slots), (Lane.IDLE, CPUS):
            for job in (job for job in ready if job.lane is lane):
                used = sum(other.slots for other in self._in_lane(lane))
                if used and used + job.slots > slots:
                    break  # in order, or small jobs would starve a large one
                self._start(job)
        if not self.running:
            self._start(ready[0])

    def _start(self, job: Job) -> None:
        self.waiting.remove(job)
        self.count += 1
        path = os.path.join(self.logs, job.name.replace("/", "_").replace(" ", "_") + ".log")
        job.lab_prefix = f"t{os.getpid()}x{self.count}x"
        job.started = time.monotonic()
        job.deadline = job.started + job.timeout
        yields = job.lane is Lane.IDLE and self.use_idle_priority
        # Through a shell in either case, so that a missing program is a failed job.
        wrapper = AT_IDLE_PRIORITY if yields else ["sh", "-c", 'exec "$@"', "sh"]
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)  # another run may still write to it
        log = self.open_logs[job] = open(path, "a+b")
        self.running[job] = subprocess.Popen(
            wrapper + job.command, cwd=job.cwd, env={**os.environ, **job.env, "XBD_TEST_TAG": job.lab_prefix},
            stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def _enforce_deadlines(self) -> None:
        now = time.monotonic()
        starved = bool(self._in_lane(Lane.SHARED))
        for job, process in self.running.items():
            if job.lane is Lane.IDLE and starved and job.deadline and not job.timed_out:
                job.deadline = now + job.timeout
            if now >= job.deadline:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL if job.timed_out else signal.SIGTERM)
                job.timed_out = True
                job.deadline = now + CLEANUP_SECONDS

    def _reap(self) -> list[Job]:
        ended = []
        for job, process in list(self.running.items()):
            pid, status, usage = os.wait4(process.pid, os.WNOHANG)
            if not pid:
                continue
            job.status = process.returncode = os.waitstatus_to_exitcode(status)
            job.seconds = time.monotonic() - job.started
            job.cpu_seconds = usage.ru_utime + usage.ru_stime
            del self.running[job]
            with self.open_logs.pop(job) as log:
                log.seek(0)
                job.output = log.read().decode(errors="replace").splitlines()
            # A test that was killed leaves its lab behind.
            for lab in glob.glob(f"/run/xbd-lab/{job.lab_prefix}*"):
                subprocess.run([f"{TREE}/scripts/lab", "--name", os.path.basename(lab), "down"], check=False)
            ended.append(job)
        return ended
