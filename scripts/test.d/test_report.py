# SPDX-License-Identifier: BSD-2-Clause
"""Judges, prints and counts the results of scripts/test."""
import os
import re
import time

from test_results import Outcome
from test_schedule import Job

SKIPPED = 77  # exit status


def machine_cpu_seconds() -> float:
    with open("/proc/stat", encoding="ascii") as f:
        user, nice, system, _, _, irq, softirq = map(int, f.readline().split()[1:8])
    return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


def print_row(verdict: str, job: Job, reason: str = "", details: list[str] | None = None) -> None:
    print(f"{verdict:5}{job.seconds:7.1f} s{job.cpu_seconds:7.1f} s CPU  {job.name}{': ' if reason else ''}{reason}",
          *(f"    {line}" for line in details or []), sep="\n", flush=True)


class Report:
    def __init__(self, elapsed: float) -> None:
        self.passed = 0
        self.skipped = 0
        self.failed: list[str] = []
        self.started = time.monotonic() - elapsed
        self.cpu_at_start = machine_cpu_seconds()

    def fail(self, job: Job, reason: str = "") -> None:
        reason = reason or ("timed out" if job.timed_out else f"exit status {job.status}")
        self.failed.append(f"{job.name}: {reason}")
        head, tail = job.output[:-60], job.output[-60:]
        # The cause is often followed by many lines of logs. The first one may have details around it.
        causes = [i for i, line in enumerate(head) if re.search(r"FAIL|error:|ERROR|undefined reference", line)]
        around = range(max(causes[0] - 3, 0), min(causes[0] + 20, len(head))) if causes else []
        shown = sorted({*causes[:20], *around})
        print_row("FAIL", job, reason, [head[i] for i in shown] + (["[...]"] if head else []) + tail)

    def step(self, job: Job) -> bool:
        """A build or download: it counts only if it fails."""
        if job.status != 0 or job.timed_out:
            self.fail(job)
            return False
        print_row("made", job)
        return True

    def test(self, job: Job, optional: bool) -> Outcome:
        lines = job.output
        # cmocka exits with 0 when it has skipped some of its cases.
        cases = sorted(set(re.findall(r"^\[  SKIPPED \] (\w+)$", "\n".join(lines), re.M)))
        if job.timed_out or job.status not in (0, SKIPPED):
            self.fail(job)
            return Outcome.FAILED
        if job.status == SKIPPED or cases:
            reason = "skipped " + ", ".join(cases) if job.status == 0 else next(
                (line for line in lines if "skip" in line.lower()), lines[-1] if lines else "no reason given")
            if os.environ.get("CI") == "true" and not optional:
                self.fail(job, f"must not skip with CI=true: {reason}")
                return Outcome.FAILED
            self.skipped += 1
            print_row("skip", job, reason)
            return Outcome.SKIPPED
        self.passed += 1
        print_row("ok", job, details=[line for line in lines if line.startswith("seeds ")])
        return Outcome.PASSED

    def close(self) -> int:
        """Prints the summary and returns the exit status."""
        if not (self.passed or self.skipped or self.failed):
            self.failed.append("no test ran")
        minutes, seconds = divmod(round(time.monotonic() - self.started), 60)
        print("", *(f"FAIL {what}" for what in self.failed), sep="\n")
        print(f"{minutes} min {seconds} s; the machine used {machine_cpu_seconds() - self.cpu_at_start:.0f} s of CPU time")
        print(f"{self.passed} passed, {len(self.failed)} failed, {self.skipped} skipped")
        return 1 if self.failed else 0
