# SPDX-License-Identifier: BSD-2-Clause
"""The checks of scripts/lint that other programs make."""
import json
import os
import re
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

TREE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
TIDY_BASELINE = "5a142837cbf516ba838d0acdd9f75ca757709e43"  # all of it has passed clang-tidy and shellcheck
BASELINE_AGE_MAX = 100  # commits


class Finding(NamedTuple):
    path: str
    line: int
    rule: str
    what: str


def run_tool(rule: str, command: list[str], pattern: str, once_per_file: bool = False,
             environment: dict[str, str] | None = None) -> list[Finding]:
    """Run a program whose findings match a pattern: path, line, text."""
    if not shutil.which(command[0]):
        return [Finding("scripts/lint", 0, rule, f"no {command[0]}: run scripts/deps")]
    done = subprocess.run(command, capture_output=True, text=True, cwd=TREE, check=False,
                          env={**os.environ, **(environment or {})})
    hits: set[tuple[str, str, str]] = set(re.findall(pattern, done.stdout + done.stderr, re.M))
    if once_per_file:
        hits = set({path: (path, line, what) for path, line, what in sorted(hits, reverse=True)}.values())
    if done.returncode and not hits:
        return [Finding("scripts/lint", 0, rule, (done.stdout + done.stderr).strip()[-200:])]
    return [Finding(os.path.relpath(path, TREE) if os.path.isabs(path) else path, int(line), rule, what)
            for path, line, what in sorted(hits)]


def check_python(files: list[str], texts: dict[str, str]) -> list[Finding]:
    """pyflakes over the files; type annotations and mypy for what is no test."""
    python = [f for f in texts if f.endswith(".py") or re.match(r"#!.*\bpython3\b", texts[f])]
    typed = [f for f in python if not f.startswith("tests/")]
    chosen = [f for f in python if f in files]
    findings = run_tool("pyflakes", ["pyflakes3", *chosen], r"^([^:\n]+):(\d+):(?:\d+:?)? *(.*)$") if chosen else []
    if set(chosen) & set(typed):  # a change can break the modules that import it
        findings += run_tool("mypy", ["mypy", "--strict", "--scripts-are-modules", "--cache-dir", os.devnull, *typed],
                             r"^([^:\n]+):(\d+): error: (.*)$",
                             environment={"MYPYPATH": "scripts/bench.d:scripts/lint.d"})
    return findings


def check_tools(files: list[str], texts: dict[str, str], only_changed: bool) -> list[Finding]:
    """`files` are those to check, of all `texts`."""
    shell = [f for f in (changed_scripts(texts) if only_changed else files) if re.match(r"#!.*\b(ba)?sh\b", texts[f])]
    findings = run_tool("shellcheck", ["shellcheck", "-x", "-a", "-f", "gcc", *shell],
                        r"^([^:\n]+):(\d+):\d+: (.*)$") if shell else []
    findings += check_python(files, texts)
    c_files = [f for f in files if f.endswith((".c", ".h"))]
    if c_files:
        findings += run_tool("clang-format", ["clang-format-22", "--dry-run", "--Werror", *c_files],
                             r"^([^:\n]+):(\d+):\d+: (?:error|warning): (.*)$", once_per_file=True)
    return findings


def git(*words: str) -> str:
    return subprocess.run(["git", "-C", TREE, *words], capture_output=True, text=True, check=True).stdout


def fingerprint(path: str, text: str) -> tuple[str, ...]:
    """What clang-tidy sees of a file: not its folder, those of its includes, comments or spacing."""
    text = re.sub(r'^#include ".*/(?=[^/"]*")', '#include "', text, flags=re.M)
    tokens = re.findall(r"""//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+|\S""", text, re.S)
    return (path.split("/")[0], os.path.basename(path),
            *(t for t in tokens if not t.startswith(("/*", "//")) or "NOLINT" in t))


def changed_files(texts: dict[str, str]) -> set[str]:
    """Since the baseline, without C that has only moved."""
    baseline = os.environ.get("XBD_LINT_SINCE") or TIDY_BASELINE
    diff = ["diff", "--name-only", "--no-renames", baseline]
    checked = {fingerprint(f, git("show", f"{baseline}:{f}"))
               for f in git(*diff, "--diff-filter=DM", "--", "*.[ch]").splitlines()}
    return {f for f in (git(*diff) + git("ls-files", "-o", "--exclude-standard")).splitlines()
            if f not in texts or fingerprint(f, texts[f]) not in checked}


def count_commits_since_baseline() -> int:
    """0 without the history."""
    try:
        return int(git("rev-list", "--count", f"{TIDY_BASELINE}..HEAD"))
    except (OSError, subprocess.CalledProcessError):
        return 0


def files_to_check(files: list[str]) -> list[str]:
    """All, or those that differ from $XBD_LINT_SINCE. If in doubt, all."""
    if not os.environ.get("XBD_LINT_SINCE"):
        return files
    try:
        changed = changed_files({})
    except (OSError, subprocess.CalledProcessError):
        return files
    if any(f.startswith("scripts/lint") or f.endswith(".clang-format") for f in changed):
        return files
    return [f for f in files if f in changed]


def changed_scripts(texts: dict[str, str]) -> list[str]:
    """Files that differ from the baseline, and all that source them. If in doubt, all."""
    try:
        new = changed_files({})
    except (OSError, subprocess.CalledProcessError):
        return list(texts)
    if any(f.endswith(".shellcheckrc") for f in new):
        return list(texts)
    chosen: set[str] = set()
    while new:
        chosen |= new
        libraries = [os.path.basename(f) for f in new if f.endswith(".bash")]
        new = {f for f, text in texts.items() if any(name in text for name in libraries)} - chosen
    return sorted(chosen.intersection(texts))


def changed_c_files(texts: dict[str, str]) -> list[str]:
    """C files that differ from the baseline, and one user of each header that does. If in doubt, all."""
    every = [f for f in texts if f.endswith(".c")]
    try:
        changed = changed_files(texts)
    except (OSError, subprocess.CalledProcessError):
        return every
    if any(f.endswith(".clang-tidy") for f in changed):
        return every
    included_by: dict[str, set[str]] = {}
    for path, text in texts.items():
        for name in re.findall(r'^#include ["<](.+)[">]', text, re.M):
            for directory in os.path.dirname(path), "", "user", "include":
                included_by.setdefault(os.path.normpath(os.path.join(directory, name)), set()).add(path)
    chosen = changed.intersection(every)
    for header in sorted(f for f in changed if f.endswith(".h") and f in texts):
        users, new = set[str](), {header}
        while new:
            users |= new
            new = {user for f in new for user in included_by.get(f, ())} - users
        # The product's files get more checks than those of tests, and BPF programs get none.
        candidates = [f for f in every if f in users and not f.endswith(".bpf.c")]
        chosen.update(sorted(candidates, key=lambda f: (f.startswith("tests/"), f not in chosen))[:1])
    return sorted(chosen)


def run_clang_tidy(build: str, files: list[str]) -> list[Finding]:
    """All C that the build compiles; which checks, and why not others, is in .clang-tidy."""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as f:
        # Tests compile parts of the product again. clang-tidy would check a file once for each command.
        commands = {os.path.relpath(os.path.realpath(os.path.join(c["directory"], c["file"])), os.path.realpath(TREE)): c
                    for c in reversed(json.load(f))}
    for c in commands.values():
        c["command"] = c["command"].replace(" -fzero-init-padding-bits=all", "")  # only GCC knows it
    names = [f for f in files if f in commands]
    # Tests have a configuration of their own, and one run of clang-tidy mixes them up.
    kinds = [f for f in names if f.startswith("tests/")], [f for f in names if not f.startswith("tests/")]
    batches = [kind[i:i + 4] for kind in kinds for i in range(0, len(kind), 4)]

    # By default the analyzer follows paths through a function for seconds, which adds up to most of an hour.
    budget = [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=30000")]

    def run(batch: list[str]) -> list[Finding]:
        return run_tool("clang-tidy", ["clang-tidy-22", "-p", database, "--quiet", *budget, *batch],
                        r"^([^:\n]+):(\d+):\d+: (?:error|warning): (.*)$")

    def find_in_tree(finding: Finding) -> Finding:
        """Paths are those of the compiler's, relative to the build directory."""
        path = os.path.normpath(os.path.join(build, finding.path))
        return finding._replace(path=os.path.relpath(path, TREE)) if os.path.exists(path) else finding

    with tempfile.TemporaryDirectory() as database, ThreadPoolExecutor(os.cpu_count()) as pool:
        with open(os.path.join(database, "compile_commands.json"), "w", encoding="utf-8") as f:
            json.dump(list(commands.values()), f)
        found = {find_in_tree(finding) for batch in pool.map(run, batches) for finding in batch}
    return sorted(f for f in found if not f.path.endswith(".skel.h"))  # made by bpftool
