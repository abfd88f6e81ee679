"""Tests of what the benchmarks derive from their samples. Run with: python3 -m unittest discover Tests/Benchmarks"""
import importlib
import itertools
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import types
import unittest
from unittest import mock

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(REPOSITORY / 'benchmarks'))
idle, preflight, results, stages, usage = (
    importlib.import_module(f'harness.{name}') for name in ('idle', 'preflight', 'results', 'stages', 'usage'))


class PreflightTests(unittest.TestCase):
    def check(self, warning):
        with tempfile.TemporaryDirectory() as directory:
            daemon = pathlib.Path(directory) / 'ingestd'
            daemon.write_text(f'#!/bin/sh\necho 1.0.0\necho "{warning}" >&2\n')
            daemon.chmod(0o755)
            with mock.patch.object(preflight, 'note'), mock.patch.object(idle, 'wait') as wait:
                preflight.check(types.SimpleNamespace(wait=7, bin=directory))
            wait.assert_called_once_with(7)

    def test_an_unoptimized_daemon_is_refused(self):
        self.check('')
        with self.assertRaises(SystemExit):
            self.check('warning: this build is not optimized')

    def test_the_daemon_prints_the_words_that_are_looked_for(self):
        for path in 'Sources/ingestd/BuildKind.swift', 'Scripts/package':
            self.assertIn(preflight.UNOPTIMIZED, (REPOSITORY / path).read_text())


class StageTests(unittest.TestCase):
    def rows(self, *daemons):
        """Each daemon is {thread name: CPU seconds} for a transfer of 1 GiB."""
        threads = [usage.Thread(number, name, seconds, 0)
                   for number, daemon in enumerate(daemons) for name, seconds in daemon.items()]
        servers = [types.SimpleNamespace(process=types.SimpleNamespace(pid=number)) for number in range(len(daemons))]
        table = results.Table()
        stages.StageProfile('Upload', servers, 1 << 30, [usage.Usage(0, 0, dict(enumerate(threads)))]).add_stages(table)
        return {row['Measurement']: row['Result'] for row in table.rows}

    def test_threads_are_summed_by_stage_and_negligible_stages_are_omitted(self):
        self.assertEqual(
            self.rows({'hash-0': 0.9, 'hash-1': 0.1, 'oot.default-qos': 0.3, 'DispatchWorker': 0.1, 'disk-0': 0.001}),
            {'Upload, daemon: hash threads': '1.00 s/GiB (1.00–1.00); busiest thread 0.90',
             'Upload, daemon: Swift tasks': '0.40 s/GiB (0.40–0.40); busiest thread 0.30'})

    def test_a_cluster_reports_the_coordinator_and_the_busiest_other_peer(self):
        self.assertEqual(
            self.rows({'NIO-SGLTN-0-#0': 0.5}, {'NIO-SGLTN-0-#0': 0.2}, {'NIO-SGLTN-0-#0': 0.25}),
            {'Upload, coordinator: event loops': '0.50 s/GiB (0.50–0.50); busiest thread 0.50',
             'Upload, busiest other peer: event loops': '0.25 s/GiB (0.25–0.25); busiest thread 0.25'})


@mock.patch.object(idle, 'note', mock.Mock())
class IdleTests(unittest.TestCase):
    def wait(self, seconds, shares):
        with (mock.patch.object(idle, 'busy_share', side_effect=shares) as sample,
              mock.patch('time.monotonic', side_effect=itertools.count())):
            idle.wait(seconds)
        return sample.call_count

    def test_the_first_idle_sample_ends_the_wait(self):
        self.assertEqual(self.wait(10, [1, 0.5, 0.05, 1]), 3)

    def test_zero_skips_the_check(self):
        self.assertEqual(self.wait(0, [1]), 0)

    def test_a_busy_machine_is_not_reported_as_a_missed_target(self):
        with self.assertRaises(SystemExit) as raised:
            self.wait(3, [1] * 4)
        self.assertEqual(raised.exception.code, 2)


class PublishTests(unittest.TestCase):
    def setUp(self):
        self.checkout = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(REPOSITORY / 'benchmarks', self.checkout / 'benchmarks')
        shutil.copy(REPOSITORY / 'README.md', self.checkout)

    def publish(self, *arguments, status=0):
        result = subprocess.run([self.checkout / 'benchmarks/publish', '--commit', 'abc1234', *arguments],
                                capture_output=True, text=True)
        self.assertEqual(result.returncode, status, result.stderr)
        return result.stderr

    def pages(self, checkout):
        names = 'benchmarks/results.md', 'benchmarks/README.md', 'README.md'
        return [(checkout / name).read_text() for name in names]

    def test_the_committed_summaries_match_the_results(self):
        self.publish('--summarize')
        self.assertEqual(self.pages(self.checkout), self.pages(REPOSITORY), 'run benchmarks/publish --summarize')

    def test_a_missed_target_is_published_and_other_sections_stay(self):
        table = results.Table()
        table.add_ratio('16 KiB files', results.Series([1]), 'MinIO', results.Series([4]))
        table.add_bounded('Peak memory of the daemon', '300 MiB', 300, 256)
        (self.checkout / 'benchmarks/small-reads').write_text(
            f"#!/bin/sh\nprintf '%s' '{table.text('', as_json=True)}'\nexit 1\n")
        self.publish('--only', 'small-reads')
        (new, overview, _), old = self.pages(self.checkout), self.pages(REPOSITORY)[0]
        self.assertIn('| [Small reads](results.md#small-reads) | Peak memory of the daemon | 300 MiB | ≤ 256 |',
                      overview)
        self.assertNotIn('| 16 KiB files |', overview)
        self.assertIn('## Small reads\n\n- Commit: abc1234,', new)
        self.assertIn('| Peak memory of the daemon | 300 MiB |  |  | ≤ 256: missed |', new)
        for section in old.split('\n## ')[1:]:
            if not section.startswith('Small reads\n'):
                self.assertIn(section, new)

    def test_a_section_is_published_for_the_first_time_in_its_place(self):
        page = self.checkout / 'benchmarks/results.md'
        page.write_text(re.sub(r'(?s)## Links of 200 Mbit/s, BBR\n.*?(?=## )', '', page.read_text()))
        table = results.Table()
        table.add_paired('Upload', results.Series([1]), 'MinIO', results.Series([2]), 'MB/s', minimum=0.97)
        (self.checkout / 'benchmarks/reference').write_text(
            f"#!/bin/sh\nprintf '%s' '{table.text('', as_json=True)}'\nexit 1\n")
        self.publish('--only', 'links-200-bbr')
        new, overview, readme = self.pages(self.checkout)
        self.assertRegex(new, r'(?s)## Three servers, 8.*## Links of 200 Mbit/s, BBR\n.*## Serial stages')
        self.assertIn('`benchmarks/reference --mbit 200 --congestion bbr ', new)
        self.assertIn('(results.md#links-of-200-mbits-bbr) | Upload | 0.50 × MinIO | ≥ 0.97 |', overview)
        self.assertEqual(readme, self.pages(REPOSITORY)[2])

    def test_a_failed_benchmark_changes_nothing(self):
        (self.checkout / 'benchmarks/small-reads').write_text('#!/bin/sh\nexit 1\n')
        self.assertIn('unchanged: small-reads', self.publish('--only', 'small-reads', status=1))
        self.assertEqual(self.pages(self.checkout), self.pages(REPOSITORY))
