#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""scripts/lint --changed selects the scripts that have changed, and those that source a changed file."""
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
