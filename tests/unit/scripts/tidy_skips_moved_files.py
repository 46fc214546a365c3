#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""scripts/lint --tidy-changed selects the files whose code has changed, also after their folder has moved."""
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "scripts/lint.d"))
import lint_tools

SOURCE = '#include "old/a.h"\n/* See old/a.h. */\nchar *s = "/* a */"; // NOLINT\n'
MOVED = SOURCE.replace("old/", "layer/new/")


def select(changes):
    texts = {f"user/new/{name}": text for name, text in ({"a.c": MOVED} | changes).items()}
    for path, text in texts.items():
        Path(tree, path).write_text(text)
    return [Path(path).name for path in lint_tools.changed_c_files(texts)]


with tempfile.TemporaryDirectory() as tree:
    lint_tools.TREE, lint_tools.TIDY_BASELINE = tree, "HEAD"
    Path(tree, "user/old").mkdir(parents=True)
    Path(tree, "user/old/a.c").write_text(SOURCE)
    lint_tools.git("init")
    lint_tools.git("add", ".")
    lint_tools.git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-m", "baseline")
    lint_tools.git("mv", "user/old", "user/new")

    assert select({}) == []
    for old, new in ("char", "void"), ("/* a */", "/* b */"), ("// NOLINT", ""), ("a.h", "b.h"):
        assert select({"a.c": MOVED.replace(old, new)}) == ["a.c"], old
    assert select({"b.c": MOVED}) == ["b.c"]
