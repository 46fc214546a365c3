# SPDX-License-Identifier: BSD-2-Clause
"""The results of earlier runs of scripts/test --full, and what follows from them for each test."""
import contextlib
import enum
import hashlib
import json
import os
import subprocess
import time
from collections.abc import Iterable
from typing import NamedTuple


class Outcome(str, enum.Enum):
    PASSED = "passed"
    FAILED = "failed"
    SKIPPED = "skipped"
    CUT_OFF = "cut off"  # by the end of the run, so it only shows how long the test takes at least


class Result(NamedTuple):
    test: str
    outcome: Outcome
    commit: str
    seconds: float


class State(enum.IntEnum):
    """In the order in which tests run. A failure at this commit is no news, and must not starve the others."""
    NEVER_RUN = enum.auto()
    FAILED_EARLIER = enum.auto()
    RUN_EARLIER = enum.auto()
    FAILED_NOW = enum.auto()
    DONE = enum.auto()


class Standing(NamedTuple):
    state: State = State.NEVER_RUN
    position: int = 0  # of its last verdict among all results; a clock could jump
    seconds: float = 0  # how long it takes, if known

    def rank(self) -> tuple[float, ...]:
        """Lowest first. Among tests that never ran, those that were cut off get the whole next run."""
        return self.state, self.position, -self.seconds


def standings(results: Iterable[Result], commit: str) -> dict[str, Standing]:
    known: dict[str, Standing] = {}
    for position, result in enumerate(results):
        before, is_current = known.get(result.test, Standing()), result.commit == commit
        if result.outcome is Outcome.CUT_OFF:
            known[result.test] = before._replace(seconds=max(before.seconds, result.seconds))
        elif result.outcome is Outcome.FAILED:  # its duration may be that of a timeout
            known[result.test] = Standing(State.FAILED_NOW if is_current else State.FAILED_EARLIER, position)
        else:
            known[result.test] = Standing(State.DONE if is_current else State.RUN_EARLIER, position, result.seconds)
    return known


def parse(text: str) -> list[Result]:
    """A line that a crash has torn only makes its test run again."""
    results = []
    for line in text.splitlines():
        with contextlib.suppress(ValueError, KeyError, TypeError):
            row = json.loads(line)
            results.append(Result(str(row["test"]), Outcome(row["outcome"]), row["commit"], float(row["seconds"])))
    return results


def identify_sources(tree: str) -> str:
    """The commit, with a digest of any changes to it. Without git, no two runs count as the same."""
    def git(*words: str, stdin: bytes = b"") -> bytes:
        return subprocess.run(["git", "-C", tree, *words], input=stdin, capture_output=True, check=True).stdout

    try:
        git("ls-files", "--error-unmatch", "meson.build")  # an archive may be inside another repository
        commit = git("rev-parse", "HEAD").decode().strip()[:12]
        untracked = git("ls-files", "-o", "--exclude-standard")
        changes = git("diff", "--binary", "HEAD") + untracked + git("hash-object", "--stdin-paths", stdin=untracked)
    except (OSError, subprocess.CalledProcessError):
        return f"unknown+{os.urandom(4).hex()}"
    return f"{commit}+{hashlib.sha256(changes).hexdigest()[:8]}" if changes else commit


class Results:
    """A file with one JSON object per line. Each is durable before the run continues."""

    def __init__(self, path: str, commit: str) -> None:
        self.path = path
        self.commit = commit
        os.makedirs(os.path.dirname(os.path.abspath(path)), exist_ok=True)
        with open(path, "a+", encoding="utf-8", errors="replace") as f:
            f.seek(0)
            text = f.read()
            if text and not text.endswith("\n"):
                f.write("\n")
        self.all = parse(text)

    def standings(self) -> dict[str, Standing]:
        return standings(self.all, self.commit)

    def add(self, test: str, outcome: Outcome, seconds: float, **details: str) -> None:
        result = Result(test, outcome, self.commit, round(seconds, 1))
        self.all.append(result)
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        with open(self.path, "a", encoding="utf-8") as f:
            f.write(json.dumps({"time": now, **result._asdict(), **details}) + "\n")
            f.flush()
            os.fsync(f.fileno())
