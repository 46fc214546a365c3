#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""scripts/lint --changed selects the scripts that have changed, and those that source a changed file."""
import os
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "scripts/lint.d"))
import lint_tools

FILES = {".shellcheckrc": "", "a": ". outer.bash", "b": "", "inner.bash": "", "outer.bash": ". inner.bash"}


def select(*changed):
    texts = FILES | dict.fromkeys(changed, "true")
    for path, text in texts.items():
        Path(tree, path).write_text(text)
    return lint_tools.changed_scripts(texts)


os.environ.pop("XBD_LINT_SINCE", None)
with tempfile.TemporaryDirectory() as tree:
    lint_tools.TREE, lint_tools.TIDY_BASELINE = tree, "HEAD"
    lint_tools.git("init")
    assert select() == list(FILES), "without the baseline"
    lint_tools.git("add", ".")
    lint_tools.git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-m", "baseline")

    assert select() == []
    assert select("b") == ["b"]
    assert select("inner.bash") == ["a", "inner.bash", "outer.bash"]
    assert select(".shellcheckrc") == list(FILES)
    assert select("new") == ["new"]

    # Before a commit, all rules are for the changed files only.
    files = [*FILES, "new"]
    assert lint_tools.files_to_check(files) == files
    lint_tools.TIDY_BASELINE, os.environ["XBD_LINT_SINCE"] = "unknown", "HEAD"
    assert select("b") == ["b"]
    assert lint_tools.files_to_check(files) == ["b", "new"]
    Path(tree, ".clang-format").write_text("")
    assert lint_tools.files_to_check(files) == files, "the rules have changed"
    os.environ["XBD_LINT_SINCE"] = "unknown"
    assert lint_tools.files_to_check(files) == files, "without the commit"
