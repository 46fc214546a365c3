#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""The file of results of scripts/test --full."""
import itertools
import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "scripts/test.d"))
from test_results import Outcome, Results, identify_sources


class Files(unittest.TestCase):
    def setUp(self):
        self.dir = self.enterContext(tempfile.TemporaryDirectory())

    def test_a_torn_line_costs_no_other_result(self):
        path = Path(self.dir, "new/results")
        Results(str(path), "c").add("a", Outcome.PASSED, 1)
        path.write_bytes(path.read_bytes() + b'\xff{"test": "b", "outc')
        Results(str(path), "d").add("c", Outcome.FAILED, 2)
        rows = [json.loads(line) for line in path.read_bytes().splitlines()[::2]]
        self.assertEqual([(r["test"], r["outcome"], r["commit"]) for r in rows], [("a", "passed", "c"), ("c", "failed", "d")])

    def test_each_change_counts_as_another_commit(self):
        Path(self.dir, "meson.build").touch()
        self.assertNotEqual(identify_sources(self.dir), identify_sources(self.dir))
        for words in ["init"], ["add", "."], ["-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-m."]:
            subprocess.run(["git", "-C", self.dir, *words], check=True, capture_output=True)
        seen = [identify_sources(self.dir)]
        for name, text in itertools.product(["meson.build", "untracked"], "12"):
            Path(self.dir, name).write_text(text)
            seen.append(identify_sources(self.dir))
        self.assertEqual(len(set(seen)), 5)
        self.assertEqual(identify_sources(self.dir), seen[-1])


unittest.main()
