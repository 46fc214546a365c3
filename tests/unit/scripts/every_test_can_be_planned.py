#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""scripts/test can make a job of every test in the build directory, including those that only --full and --vm run."""
import argparse
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "scripts/test.d"))
import test_plan
from test_report import Report

test_plan.BUILD = sys.argv[1]
variant = test_plan.MAIN._replace(directory=sys.argv[1])
args = argparse.Namespace(mode="full", slots=4, only=None, list=False)
plan = test_plan.Plan(args, Report(0), None)
for test in test_plan.introspect(variant, "tests"):
    name = test["name"]
    assert name not in plan.selected, f"results are recorded by name, and there are two tests {name}"
    assert len(test_plan.suites_of(test) & {"quick", "default", "full", "matrix"}) <= 1, f"{name} has two tiers"
    plan.selected[name] = test
    plan.add_test(variant, test, [])
assert plan.selected
