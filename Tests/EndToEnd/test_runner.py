"""Tests of the end-to-end runner itself. Run with: python3 -m unittest discover Tests/EndToEnd"""
import argparse
import collections
import contextlib
import io
import multiprocessing
import os
import pathlib
import re
import signal
import subprocess
import sys
import time
import unittest
from unittest import mock

import catalog
import daemon
import run as runner
import scheduler
import selection
from catalog import Check
from daemon import CheckSkipped, InputMissing, expect
from manual import REPOSITORY
from ports import free_port
from selection import guarantees


def run(*checks, **rotation):
    options = argparse.Namespace(jobs=2, timeout=None, keep=False, directory=None, seed=1)
    return list(scheduler.run_checks(checks, options, **rotation))


class SchedulerTests(unittest.TestCase):
    def test_outcomes_are_independent(self):
        def skip(_):
            raise CheckSkipped('missing tool')
        functions = [lambda _: expect(False, 'wrong'), lambda _: 1 / 0, lambda _: os._exit(0), skip, lambda _: None]
        results = run(*(Check(function, exclusive=True) for function in functions))
        self.assertEqual([result.outcome for result in results], ['FAILED'] * 3 + ['skipped', 'passed'])

    def test_checks_overlap_unless_exclusive(self):
        barrier, finished = multiprocessing.Barrier(2), multiprocessing.Semaphore(0)

        def meet(_):
            barrier.wait(60)
            finished.release()
        last = Check(lambda _: expect(finished.get_value() == 2, 'started too early'), exclusive=True)
        self.assertEqual([result.outcome for result in run(last, Check(meet), Check(meet))], ['passed'] * 3)

    def test_timeout_fails_the_check(self):
        result, = run(Check(lambda _: signal.pause(), timeout=0.2))
        self.assertEqual((result.outcome, result.detail.splitlines()[0]), ('FAILED', 'timed out after 0.2 s'))

    def test_check_that_ignores_its_timeout_is_killed(self):
        def hang(_):
            signal.signal(signal.SIGTERM, signal.SIG_IGN)
            signal.pause()
        with mock.patch.object(scheduler, 'CLEANUP_SECONDS', 0.3):
            self.assertEqual(run(Check(hang, timeout=0.2))[0].outcome, 'FAILED')

    def test_leaked_processes_are_killed(self):
        reader, writer = multiprocessing.Pipe(duplex=False)

        def leak(bench):
            bench.child = subprocess.Popen(['sleep', '120'], stdout=writer.fileno())
        self.assertEqual(run(Check(leak))[0].outcome, 'passed')
        writer.close()
        self.assertTrue(reader.poll(60), 'the child still holds the pipe open')

    def test_only_the_reduced_form_scales_and_samples(self):
        def measure(bench):
            bench.note = f'{bench.scaled(30, reduced=1)} {len(bench.sample(range(15), reduced=2))}'
        results = run(Check(measure, is_reduced=True), Check(measure, exclusive=True))
        self.assertEqual([result.detail for result in results], ['1 2', '30 15'])

    def test_port_is_reserved_across_processes(self):
        port = free_port()
        self.assertIn('no free port', run(Check(lambda _: free_port([port])))[0].detail)


class DeadlineTests(unittest.TestCase):
    def report(self, *outcomes, deadline=None):
        """The exit status and the output in CI."""
        core = [Check(lambda _: None)]
        results = [scheduler.Result(core[0].name, outcome, '', 1, 1) for outcome in outcomes]
        options = argparse.Namespace(deadline=deadline, bin=REPOSITORY / 'bin', seed=7, has_full_workloads=False)
        with mock.patch.dict(os.environ, CI='true'), contextlib.redirect_stdout(io.StringIO()) as output:
            return runner.report(results, core, options), output.getvalue()

    def test_the_core_runs_after_the_deadline_and_the_rotation_does_not(self):
        results = run(Check(lambda _: None), optional=[Check(lambda _: 1 / 0)] * 3, deadline=time.monotonic())
        self.assertCountEqual([result.outcome for result in results], ['passed'] + ['left out'] * 3)

    def test_the_deadline_interrupts_a_check_without_failing_it(self):
        result, = run(optional=[Check(lambda _: signal.pause())], deadline=time.monotonic() + 0.3)
        self.assertEqual(result.outcome, 'left out')

    def test_a_failure_or_a_timeout_in_the_rotation_counts(self):
        optional = [Check(lambda _: 1 / 0), Check(lambda _: signal.pause(), timeout=0.2)]
        results = run(optional=optional, deadline=time.monotonic() + 600)
        self.assertEqual([result.outcome for result in results], ['FAILED'] * 2)

    def test_a_late_core_is_a_warning(self):
        status, output = self.report('passed', 'left out', deadline=-5)
        self.assertEqual(status, 0)
        self.assertIn('warning: the core ended 5 s after the deadline', output)
        self.assertIn('left out: 1 checks', output)

    def test_a_failure_has_its_command(self):
        status, output = self.report('FAILED')
        self.assertEqual(status, 1)
        self.assertIn("To rerun: Tests/EndToEnd/run.py --bin bin --seed 7 --only '^<lambda>$'", output)

    def test_ci_accepts_only_skips_for_optional_input(self):
        def lack_input(_):
            raise InputMissing('no fixtures')
        status, output = self.report(run(Check(lack_input))[0].outcome)
        self.assertEqual((status, output.splitlines()[-1]), (0, '0 passed, 0 failed, 1 skipped'))
        self.assertEqual(self.report('skipped')[0], 1)

    def test_every_check_is_in_the_core_or_the_rotation_or_needs_the_release_build(self):
        checks = catalog.discover()
        scheduled = [check.name for check in selection.core(checks) + selection.rotation(checks, 1, set())]
        expected = [check.name for check in checks if check.has_reduced_form or not check.needs_release_build]
        self.assertCountEqual(scheduled, expected)

    def test_changed_files_come_first_and_the_seed_orders_the_rest(self):
        checks, changed = catalog.discover(), 'peers.checks_voters'
        first, again, other = (selection.rotation(checks, seed, {changed}) for seed in (1, 1, 2))
        is_changed = [check.function.__module__ == changed for check in first]
        self.assertTrue(is_changed[0])
        self.assertEqual(is_changed, sorted(is_changed, reverse=True))
        self.assertEqual(first, again)
        self.assertNotEqual(first[-20:], other[-20:])


class EventuallyTests(unittest.TestCase):
    def count_polls(self, **options):
        """In a wait of five seconds."""
        pauses = []
        with mock.patch.object(daemon, 'time', sleep=pauses.append, monotonic=lambda: sum(pauses)):
            daemon.eventually(lambda: sum(pauses) >= 5, 'no time passes', **options)
        return len(pauses)

    def test_pauses_grow_unless_the_state_is_transient(self):
        self.assertLess(self.count_polls(), 40)
        self.assertGreater(self.count_polls(is_transient=True), 240)


class CatalogTests(unittest.TestCase):
    def test_filter_without_a_match_fails(self):
        command = [sys.executable, pathlib.Path(__file__).with_name('run.py'), '--only', 'no-such-check']
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("matches 'no-such-check'", done.stderr)

    def test_names_are_unique(self):
        counts = collections.Counter(check.name for check in catalog.discover())
        self.assertEqual([name for name, count in counts.items() if count > 1], [])

    def test_reduced_checks_are_complete_in_the_full_tier(self):
        reduced = {check.name for check in catalog.discover() if check.has_reduced_form}
        self.assertTrue(reduced)

        def forms(tier):
            checks = catalog.select(catalog.discover(), tier, '')
            return {check.name: (check.tier, check.is_reduced) for check in checks if check.name in reduced}
        self.assertEqual(forms('default'), {})
        self.assertEqual(forms('ci'), dict.fromkeys(reduced, ('ci', True)))
        self.assertEqual(forms('full'), dict.fromkeys(reduced, ('full', False)))


class GuaranteeTests(unittest.TestCase):
    def test_every_guarantee_has_a_list_of_checks(self):
        headings = re.findall(r'(?m)^## (.*)', (REPOSITORY / 'docs/reference/guarantees.md').read_text())
        self.assertEqual(list(guarantees()), headings)

    def test_guarantees_name_existing_checks(self):
        known = {check.name for check in catalog.discover()}
        self.assertEqual(set().union(*guarantees().values()) - known, set())

    def test_ci_runs_a_check_of_each_guarantee(self):
        in_ci = {check.name for check in selection.core(catalog.discover())}
        self.assertEqual([heading for heading, names in guarantees().items() if not names & in_ci], [])

    def test_ci_runs_every_check_against_data_loss(self):
        in_ci = {check.name for check in selection.core(catalog.discover())}
        for heading in 'Durable', 'Fault tolerant', 'Corruption detected':
            with self.subTest(heading):
                names = guarantees()[heading]
                self.assertTrue(names, 'the guarantee lists no checks')
                self.assertEqual(names - in_ci, set(), 'mark these checks with reduced=True or a lower tier')
