#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""The order of scripts/test --full --minutes N, in virtual time, and its file of results."""
import itertools
import random
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "scripts/test.d"))
from test_budget import BudgetScheduler, describe_backlog, next_job
from test_results import Outcome, Result, Results, Standing, State, identify_sources, standings
from test_schedule import Job, Lane, Role

SLOTS = 4


def job(name, role=Role.TEST, lane=Lane.SHARED, slots=2, **more):
    return Job(name, [], lambda _: None, lane, slots, role=role, **more)


def play(tests, results, commit, budget):
    """One run of {name: (seconds, lane, slots)}. Appends to the results, and returns the names in their order."""
    known = standings(results, commit)
    waiting = [job(name, lane=lane, slots=slots, rank=s.rank(), expected=s.seconds)
               for name, (_, lane, slots) in tests.items() if (s := known.get(name, Standing())).state != State.DONE]
    now, running, started = 0, {}, []
    while True:
        while chosen := next_job(waiting, running, SLOTS, budget - now):
            waiting.remove(chosen)
            running[chosen] = now
            started.append(chosen.name)
            assert len(running) == 1 or all(other.lane is not Lane.ALONE for other in running)
        if not running:
            return started
        first = min(running, key=lambda j: running[j] + tests[j.name][0])
        begun = running.pop(first)
        now = min(begun + tests[first.name][0], budget)
        outcome = Outcome.FAILED if first.name.startswith("bad") else Outcome.PASSED
        results.append(Result(first.name, outcome if now < budget else Outcome.CUT_OFF, commit, now - begun))


def alone(**seconds):
    return {name: (s, Lane.ALONE, 1) for name, s in seconds.items()}


class Order(unittest.TestCase):
    def test_never_run_then_failed_then_oldest(self):
        results = [Result("older", Outcome.PASSED, "a", 1), Result("known_bad", Outcome.FAILED, "c", 1),
                   Result("old", Outcome.SKIPPED, "b", 1), Result("failed", Outcome.FAILED, "b", 1),
                   Result("done", Outcome.PASSED, "c", 1)]
        tests = alone(done=1, known_bad=1, old=1, older=1, failed=1, new=1)
        self.assertEqual(play(tests, results, "c", 60), ["new", "failed", "older", "old", "known_bad"])
        self.assertEqual(play(tests, results, "c", 60), [])

    def test_a_cut_off_test_keeps_its_state_and_starts_the_next_run(self):
        tests, results = alone(a=30, long=50, b=5), []
        self.assertEqual(play(tests, results, "c", 60), ["a", "long"])
        self.assertEqual(standings(results, "c")["long"], Standing(State.NEVER_RUN, 0, 30))
        self.assertEqual(play(alone(b=5) | tests, results, "c", 60), ["long", "b"])

    def test_a_test_longer_than_the_run_is_tried_once_and_reported(self):
        tests, results = alone(endless=500, short=5), []
        self.assertEqual(play(tests, results, "c", 60), ["endless"])
        self.assertEqual(play(tests, results, "c", 61), ["short"])
        self.assertEqual(describe_backlog(standings(results, "c"), 120, 61),
                         ["1 of 2 tests are still waiting; 1 never run", "    needs --minutes 3 or more: endless"])
        self.assertEqual(play(tests, results, "c", 600), ["endless"])

    def test_a_failure_at_this_commit_waits_for_the_others(self):
        tests, results = alone(bad=50, good=50), []
        play(tests, results, "c", 60)
        self.assertEqual(play(tests, results, "c", 60)[0], "good")

    def test_every_test_that_fits_keeps_running_while_commits_change(self):
        for seed in range(50):
            rng, results = random.Random(seed), []
            tests = {f"t{i}": (rng.choice([1, 5, 20, 55, 90, 300]), rng.choice(list(Lane)), rng.choice([1, 2, SLOTS]))
                     for i in range(12)}
            for commit in range(4 * len(tests)):
                play(tests, results, str(commit), 100)
            passed = {r.test for r in results if r.outcome is Outcome.PASSED and int(r.commit) >= 3 * len(tests)}
            self.assertEqual(passed, {name for name, test in tests.items() if test[0] < 100}, seed)


class Choice(unittest.TestCase):
    def test_no_test_starts_during_the_setup(self):
        setup, test = job("setup", Role.SETUP), job("test")
        self.assertIs(next_job([test, setup], [], SLOTS, 60), setup)
        self.assertIsNone(next_job([test], [setup], SLOTS, 60))
        self.assertIsNone(next_job([setup], [], SLOTS, 0))

    def test_a_small_test_does_not_overtake_a_large_one(self):
        for lane, slots in (Lane.ALONE, 1), (Lane.SHARED, SLOTS):
            waiting = [job("small", rank=(2,)), job("large", lane=lane, slots=slots, rank=(1,))]
            self.assertIsNone(next_job(waiting, [job("running")], SLOTS, 60))

    def test_a_prerequisite_starts_with_the_turn_of_its_test(self):
        step = job("step", Role.PREREQUISITE, Lane.IDLE)
        first, second = job("first", rank=(1,)), job("second", rank=(2,), after=[step], expected=30)
        self.assertIs(next_job([step, second, first], [], SLOTS, 60), first)
        self.assertIs(next_job([step, second], [], SLOTS, 60), step)
        self.assertIsNone(next_job([step, second], [], SLOTS, 20))
        step.status = 0
        self.assertIs(next_job([second], [], SLOTS, 60), second)

    def test_tests_overtake_during_a_prerequisite_if_they_leave_time(self):
        step = job("step", Role.PREREQUISITE, Lane.IDLE)
        held = job("held", rank=(1,), after=[step], expected=30)
        waiting = [held, job("alone", lane=Lane.ALONE, rank=(2,)), job("long", rank=(3,), expected=40),
                   job("short", rank=(4,), expected=10)]
        self.assertEqual(next_job(waiting, [step], SLOTS, 60).name, "short")

    def test_seeds_get_only_the_time_that_no_test_can_use(self):
        seeds, test = job("seeds", Role.SEEDS, expected=20), job("test", expected=50)
        self.assertIs(next_job([seeds, test], [], SLOTS, 60), test)
        self.assertIs(next_job([seeds, test], [], SLOTS, 40), seeds)
        self.assertIsNone(next_job([seeds, test], [], SLOTS, 10))

    def test_any_job_starts_with_one_slot(self):
        for lane, slots in itertools.product(Lane, (1, 2, SLOTS)):
            self.assertIsNotNone(next_job([job("test", lane=lane, slots=slots)], [], 1, 60))


class Files(unittest.TestCase):
    def setUp(self):
        self.dir = self.enterContext(tempfile.TemporaryDirectory())

    def test_a_torn_line_costs_no_other_result(self):
        path = Path(self.dir, "new/results")
        Results(str(path), "c").add("a", Outcome.PASSED, 1)
        path.write_bytes(path.read_bytes() + b'[]\n\xff\n{"test": "b", "outc')
        Results(str(path), "c").add("c", Outcome.CUT_OFF, 2)
        self.assertEqual(Results(str(path), "d").all,
                         [Result("a", Outcome.PASSED, "c", 1), Result("c", Outcome.CUT_OFF, "c", 2)])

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

    def test_the_end_of_the_run_gives_no_verdict(self):
        done, cut = [], []
        scheduler = BudgetScheduler(SLOTS, self.dir, False, 600, 0, cut.append)

        def end_the_run(_):
            scheduler.stop_at = 0

        long = scheduler.add(Job("long", ["sleep", "600"], done.append, role=Role.TEST))
        scheduler.add(Job("short", ["true"], end_the_run, role=Role.TEST))
        scheduler.add(Job("late", ["true"], done.append, role=Role.TEST))
        scheduler.run()
        self.assertEqual((done, cut), ([], [long]))


unittest.main()
