# SPDX-License-Identifier: BSD-2-Clause
"""What scripts/test builds and runs. Meson lists the tests; scripts/README.md explains their suites."""
import argparse
import fnmatch
import json
import os
import random
import signal
import subprocess
import sys
import traceback
from typing import Any, NamedTuple

from test_report import SKIPPED, Report, print_row
from test_results import Outcome, Results, identify_sources
from test_schedule import CPUS, TREE, Job, Lane, Scheduler

BUILD = f"{TREE}/build"
RESULTS = f"{BUILD}-results/full.jsonl"  # beside the build directory, which may be removed
TIMEOUT_FACTOR = 5  # the timeouts in meson.build suit an idle machine
DEFAULT_TIMEOUT = 30  # of a test in Meson
PATTERN = 165  # for MALLOC_PERTURB_
FIRST = 1000  # priority of the jobs that others wait for
# Tests on loopback cannot collide on a port if each has a network namespace.
OWN_LOOPBACK = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]

# The tiers that each run holds.
TIERS = {"quick": {"quick"}, "default": {"quick", "default"}, "full": {"quick", "default", "full"}}

# What the tests of a suite need besides the build. They would make it themselves, but while holding slots.
PREREQUISITES = {
    "packages": {"Debian packages": ["scripts/package"], "Debian root": ["tests/vm/get", "root"]},
    "server": {"Debian server": ["tests/vm/get", "server"]},
    "releases": {"previous release": ["scripts/build-release"]},
}


class Variant(NamedTuple):
    """A build directory."""
    name: str
    directory: str
    options: list[str]
    env: dict[str, str]
    label: str = ""


# Stack traces need only -g1, which saves a fifth of the compile time. Meson ignores CFLAGS in an existing directory.
MAIN = Variant("build", BUILD, ["--werror"], {"CFLAGS": "-g1 " + os.environ.get("CFLAGS", "")})
# Not --werror: with the sanitizers' code in it, gcc warns of what cannot be. -Og compiles in half the time of -O1.
SANITIZED = Variant("sanitizer build", f"{BUILD}-asan",
                    ["--no-werror", "-Db_sanitize=address,undefined", "-Db_lundef=false", "-Doptimization=g",
                     "-Ddebug=false"], {}, "sanitized ")
# These checks take a third of the compile time, and AddressSanitizer reports invalid accesses without them.
NO_POINTER_CHECKS = " -fno-sanitize=null,alignment,object-size,pointer-overflow"
FUZZING = Variant("fuzzer build", f"{BUILD}-fuzz", ["--no-werror", "-Dfuzz=true"], {"CC": "clang-22"})

Test = dict[str, Any]


def introspect(variant: Variant, what: str) -> Any:
    with open(f"{variant.directory}/meson-info/intro-{what}.json", encoding="utf-8") as f:
        return json.load(f)


def suites_of(test: Test) -> set[str]:
    return {suite.removeprefix("xbd:") for suite in test["suite"]}


def tier_of(test: Test) -> str:
    suites = suites_of(test)
    stated = [tier for tier in ("matrix", "full", "default", "quick") if tier in suites]
    if stated:
        return stated[0]
    return "quick" if suites & {"unit", "bpf"} else "default"


def select_part(tests: list[Test], part: int, parts: int) -> list[Test]:
    """Deals out the tests of each kind in turn, so that the long ones are in different parts."""
    ranked = sorted(tests, key=lambda t: (-t["priority"], -t["timeout"], t["suite"], t["name"]))
    names = {test["name"] for test in ranked[part - 1::parts]}
    return [test for test in tests if test["name"] in names]


class Plan:
    def __init__(self, args: argparse.Namespace, report: Report, results: Results | None) -> None:
        self.args = args
        self.report = report
        self.results = results
        self.selected: dict[str, Test] = {}
        logs = f"{BUILD}/test-logs"
        os.makedirs(logs, exist_ok=True)
        # On a busy machine, a few selected tests would wait long for idle time.
        yields = not (args.only or args.list)
        self.scheduler = Scheduler(args.slots, logs, yields)
        self.prerequisites: dict[str, Job] = {}
        self.can_unshare = subprocess.run([*OWN_LOOPBACK, "true"], capture_output=True, check=False).returncode == 0

    def matches(self, name: str) -> bool:
        return not self.args.only or any(fnmatch.fnmatchcase(name, pattern) for pattern in self.args.only)

    def is_wanted(self, variant: Variant, test: Test) -> bool:
        suites, mode = suites_of(test), self.args.mode
        if not self.matches(variant.label + test["name"]):
            return False
        if mode == "vm":
            return bool(suites & {"vm", "server"})
        if tier_of(test) not in TIERS[mode]:
            return False
        if variant is FUZZING:
            return "fuzz" in suites
        if variant is SANITIZED and "sim" in suites and mode != "full":
            return False  # the simulator needs its own build of the whole engine
        if variant is SANITIZED:
            return not suites & {"system", "lint", "tidy", "scripts"}
        return True

    def begin(self) -> None:
        if self.args.mode in ("quick", "vm") or self.args.list:
            self.configure(MAIN, [])
            return

        def fetched(job: Job) -> None:
            # Without the source, the test of fio's engine skips.
            print_row("none" if job.status else "made", job, details=job.output)
            self.configure(MAIN, [] if job.status else [f"-Dfio={BUILD}-fio"])

        self.scheduler.add(Job("source of fio", ["scripts/fio-source", f"{BUILD}-fio"], fetched, Lane.SHARED))

    def build_job(self, name: str, variant: Variant, arguments: list[str], done: Any) -> Job:
        return self.scheduler.add(Job(name, ["scripts/build", "--dir", variant.directory, *arguments], done,
                                      Lane.SHARED if variant is MAIN else Lane.IDLE, priority=FIRST, env=variant.env))

    def configure(self, variant: Variant, options: list[str]) -> None:
        def configured(job: Job) -> None:
            if job.status != 0:
                self.report.fail(job)
                return
            tests = [test for test in introspect(variant, "tests") if self.is_wanted(variant, test)]
            tests = select_part(tests, *self.args.part)
            self.selected |= {variant.label + test["name"]: test for test in tests}
            if self.args.list:
                self.configure_next(variant)
            else:
                self.build(variant, tests)

        self.build_job(f"setup of the {variant.name}", variant, [*variant.options, *options, "build.ninja"], configured)

    def configure_next(self, variant: Variant) -> None:
        if variant is MAIN and self.args.mode in ("default", "full"):
            if any(self.is_wanted(SANITIZED, test) for test in introspect(MAIN, "tests")):
                checks = "" if self.args.mode == "full" else NO_POINTER_CHECKS
                self.configure(SANITIZED, ["-Dc_args=-g1 -fno-sanitize-recover=all" + checks])
            if self.args.mode == "full":
                self.configure(FUZZING, [])

    def build(self, variant: Variant, tests: list[Test]) -> None:
        def main_built(job: Job) -> None:
            if not self.report.step(job):
                return
            self.configure_next(variant)
            for test in tests:
                self.add_test(variant, test, [])

        def built(job: Job) -> None:
            if not self.report.step(job):
                self.scheduler.drop_dependents(job)

        if variant is MAIN:
            self.build_job(variant.name, variant, variant.options, main_built)
        elif tests:
            needed = {target for test in tests for target in test["depends"]}
            files = [os.path.relpath(target["filename"][0], variant.directory)
                     for target in introspect(variant, "targets") if target["id"] in needed]
            build = self.build_job(variant.name, variant, ["--no-werror", *files], built)
            for test in tests:
                self.add_test(variant, test, [build])

    def prerequisite(self, name: str, command: list[str]) -> Job:
        def made(job: Job) -> None:
            if job.status != SKIPPED:  # then its tests skip, with the reason
                self.report.step(job)

        if name not in self.prerequisites:
            self.prerequisites[name] = self.scheduler.add(Job(name, command, made, priority=FIRST + 1))
        return self.prerequisites[name]

    def add_test(self, variant: Variant, test: Test, after: list[Job]) -> None:
        suites, name = suites_of(test), variant.label + test["name"]
        # A pattern in new memory exposes reads before writes, but can double the CPU time. Long tests get it only
        # with --full, and system tests run the daemons as shipped.
        fills = "system" not in suites and (self.args.mode == "full" or test["timeout"] <= DEFAULT_TIMEOUT)
        pattern = 0 if not fills else random.randint(1, 255) if self.args.mode == "full" else PATTERN
        job = Job(name, test["cmd"], lambda j: self.record(j, self.report.test(j, "optional" in suites)),
                  priority=test["priority"], timeout=test["timeout"] * TIMEOUT_FACTOR,
                  env={"MALLOC_PERTURB_": str(pattern), **test["env"]},
                  cwd=test["workdir"] or variant.directory)
        if "unit" in suites and self.can_unshare:
            job.command = OWN_LOOPBACK + job.command
        job.after = after + [self.prerequisite(*item) for suite in sorted(suites)
                             for item in PREREQUISITES.get(suite, {}).items()]
        if "--kernel" in job.command:
            kernel = job.command[job.command.index("--kernel") + 1]
            job.after.append(self.prerequisite(f"kernel {kernel}", ["tests/vm/get", kernel]))
        if not suites & {"sim", "lint", "tidy"}:
            job.lane = Lane.SHARED if test["is_parallel"] else Lane.ALONE
            # A slot is half a CPU: a lab test mostly waits. A VM misses its deadlines without a whole CPU.
            is_lab = "system" in suites and "packages" not in suites
            job.slots = self.args.slots if suites & {"vm", "busy"} else 1 if is_lab else 2
            if variant is MAIN and "system" not in suites:
                job.priority += FIRST // 2  # the quick tests report first
        self.scheduler.add(job)

    def record(self, job: Job, outcome: Outcome) -> None:
        if self.results:
            self.results.add(job.name, outcome, job.seconds)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--mode", choices=["default", "quick", "full", "vm"], default="default")
    parser.add_argument("--slots", type=int, default=2 * CPUS)
    parser.add_argument("--elapsed", type=float, default=0)
    parser.add_argument("--only", action="append")
    parser.add_argument("--part", type=int, nargs=2, default=[1, 1])
    parser.add_argument("--list", action="store_true")
    args = parser.parse_args()

    os.environ.pop("XBD_BUILD", None)
    if args.mode == "full":
        os.environ["XBD_TEST_FULL"] = "1"
    elif args.mode == "default":
        os.environ.setdefault("XBD_LAB_SPARSE", "1")  # preallocating the stores can take longer than a test
    elif args.mode == "quick":
        os.environ.setdefault("XBD_LINT_SINCE", "HEAD")
    os.environ.setdefault("UBSAN_OPTIONS", "print_stacktrace=1")
    report = Report(args.elapsed)
    results = None
    if args.mode == "full":
        try:
            results = Results(os.environ.get("XBD_TEST_RESULTS") or RESULTS, identify_sources(TREE))
        except OSError as error:
            report.failed.append(f"cannot record the results: {error}; set XBD_TEST_RESULTS to a writable file")
            return report.close()
    plan = Plan(args, report, results)
    scheduler = plan.scheduler
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda *_: setattr(scheduler, "interrupted", True))
    try:
        plan.begin()
        scheduler.run()
        for name in plan.selected if args.list else []:
            print(name, flush=True)
    except BrokenPipeError:  # the reader of the output has gone
        os._exit(1)
    except Exception:  # pylint: disable=broad-except
        traceback.print_exc()
        report.failed.append("the test runner crashed")
    if scheduler.interrupted:
        report.failed.append("interrupted")
    return 0 if args.list and not report.failed else report.close()


if __name__ == "__main__":
    sys.exit(main())
