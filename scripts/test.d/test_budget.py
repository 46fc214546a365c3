# SPDX-License-Identifier: BSD-2-Clause
"""Spends the time of scripts/test --full --minutes N on the tests that have waited longest."""
import math
import time
from collections.abc import Callable, Collection, Sequence

from test_results import Standing, State
from test_schedule import CLEANUP_SECONDS, Job, Lane, Role, Scheduler

MARGIN = 1.05  # so that a test that was cut off after a whole run is not tried again in an equally long one
REPORT_SECONDS = 5  # from SIGKILL to the end of the run
LISTED = 10
WAITING = {State.NEVER_RUN: "never run", State.FAILED_EARLIER: "failed at another commit",
           State.RUN_EARLIER: "last run at another commit", State.FAILED_NOW: "failed at this commit"}


def fits(seconds: float, seconds_left: float) -> bool:
    return seconds * MARGIN < seconds_left


def next_job(waiting: Sequence[Job], running: Collection[Job], slots: int, seconds_left: float) -> Job | None:
    """The job to start now, if any. All lanes share the slots and one queue, or one lane could starve another."""
    def width(job: Job) -> int:
        return min(slots, {Lane.SHARED: job.slots, Lane.IDLE: 2, Lane.ALONE: slots}[job.lane])

    if seconds_left <= 0:
        return None
    if any(job.role is Role.SETUP for job in (*waiting, *running)):  # the queue is incomplete until then
        return next((job for job in waiting if job.role is Role.SETUP), None)
    free = slots - sum(width(job) for job in running)
    preparing = sum(width(job) for job in running if job.role is Role.PREREQUISITE)
    fitting = [job for job in waiting if fits(job.expected, seconds_left)]
    tests = sorted((job for job in fitting if job.role is Role.TEST), key=lambda job: job.rank)
    reserved = 0.0
    for job in tests or [job for job in fitting if job.role is Role.SEEDS]:
        missing = [other for other in job.after if other.status is None]
        if not fits(job.expected + reserved, seconds_left):
            continue
        # A prerequisite may outlast the run, so others overtake the tests that it holds up, but leave time for them.
        if preparing and (missing or width(job) + preparing > slots):
            reserved = reserved or job.expected
            continue
        chosen = missing[0] if missing else job
        return chosen if width(chosen) <= free else None  # in order, or small jobs would starve a large one
    return None


def describe_backlog(tests: dict[str, Standing], budget: float, usable: float) -> list[str]:
    """`tests` is in the order of the next run. Of the `budget` in seconds, `usable` were left for them."""
    waiting = {name: standing for name, standing in tests.items() if standing.state is not State.DONE}
    counts = [(sum(s.state is state for s in waiting.values()), text) for state, text in WAITING.items()]
    lines = [f"{len(waiting)} of {len(tests)} tests are still waiting"
             + "".join(f"; {count} {text}" for count, text in counts if count)]
    too_long = [name for name, s in waiting.items() if usable > 0 and not fits(s.seconds, usable)]
    lines += [f"    next: {name}" for name in waiting if name not in too_long][:LISTED]
    for name in too_long:
        minutes = math.floor((waiting[name].seconds * MARGIN + budget - usable) / 60) + 1
        lines.append(f"    needs --minutes {minutes} or more: {name}")
    return lines


class BudgetScheduler(Scheduler):
    """Stops all jobs early enough for them to clean up within the budget."""

    def __init__(self, slots: int, logs: str, use_idle_priority: bool, budget: float, elapsed: float,
                 cut_off: Callable[[Job], None]) -> None:
        super().__init__(slots, logs, use_idle_priority)
        self.cleanup_seconds = min(CLEANUP_SECONDS, budget / 6)
        self.stop_at = time.monotonic() - elapsed + budget - self.cleanup_seconds - REPORT_SECONDS
        self.cut_off = cut_off
        self.usable = 0.0  # seconds that were left after the setup; 0 if it did not end

    def run(self) -> None:
        try:
            while not self.interrupted and time.monotonic() < self.stop_at:
                self._start_ready()
                if not self.running:
                    break
                self._poll()
        finally:
            overdue = [job for job in self.running if job.timed_out]
            stopped = self._stop_running()
        for job in stopped:
            if job in overdue:
                job.done(job)
            elif not self.interrupted:
                self.cut_off(job)

    def _start_ready(self) -> None:
        seconds_left = self.stop_at - time.monotonic()
        if not self.usable and not any(job.role is Role.SETUP for job in (*self.waiting, *self.running)):
            self.usable = seconds_left
        while job := next_job(self.waiting, self.running, self.slots, seconds_left):
            self._start(job)
