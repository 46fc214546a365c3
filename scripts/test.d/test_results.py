# SPDX-License-Identifier: BSD-2-Clause
"""Records the results of scripts/test --full, so that its parts can be added up."""
import enum
import hashlib
import json
import os
import subprocess
import time


class Outcome(str, enum.Enum):
    PASSED = "passed"
    FAILED = "failed"
    SKIPPED = "skipped"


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
            if not (f.read() or "\n").endswith("\n"):  # a crash has torn the last line
                f.write("\n")

    def add(self, test: str, outcome: Outcome, seconds: float) -> None:
        row = {"time": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()), "test": test, "outcome": outcome,
               "commit": self.commit, "seconds": round(seconds, 1)}
        with open(self.path, "a", encoding="utf-8") as f:
            f.write(json.dumps(row) + "\n")
            f.flush()
            os.fsync(f.fileno())
