#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""The table of findings, the code that raises them, xbd-findings(7) and the alerts agree.

Usage: findings_are_documented.py XBD
"""
import pathlib
import re
import subprocess
import sys

TREE = pathlib.Path(__file__).resolve().parents[4]


def main() -> None:
    table = "".join(p.read_text(encoding="utf-8") for p in TREE.glob("user/engine/health/table*.h"))
    codes = set(re.findall(r"^\tX\((\w+),", table, re.M))
    page = subprocess.run([sys.argv[1], "--man", "xbd-findings.7"], capture_output=True, text=True, check=True).stdout
    alerts = (TREE / "scripts/monitoring/alerts.yml").read_text(encoding="utf-8")
    sources = "".join(p.read_text(encoding="utf-8") for p in TREE.glob("user/**/*.c"))

    documented = set(re.findall(r"^\.It Dv (\w+) .*\nCause: .*\n(?:[^.].*\n)*\.Pp\nRemedy: ", page, re.M))
    raised = set(re.findall(r"(?:FINDING_LINE\(\s*|FINDING_|(?:FINDINGS_ADD|EXPLAIN)\([^,]*,\s+)([A-Z_]+)\b", sources))
    covered = set(" ".join(re.findall(r"findings: '(.*)'", alerts)).split())
    excluded = set("|".join(re.findall(r'xbd_finding\{code!~"(.*)"\}', alerts)).split("|"))
    problems = {
        "in only one of the table and the manual page": codes ^ documented,
        "never raised": codes - raised,
        "in an alert, but not in the table": covered - codes,
        "covered by no alert, or by XbdFinding and another": covered ^ excluded,
    }
    failures = [f"{what}: {' '.join(sorted(which))}" for what, which in problems.items() if which]
    if failures or not codes:
        sys.exit("\n".join(failures) or "the table is empty")
    print(f"{len(codes)} findings, {len(covered)} with an alert of their own")


main()
