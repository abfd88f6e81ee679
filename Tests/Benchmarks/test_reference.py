"""Tests of the rows, targets and options of benchmarks/reference. They start no servers."""
import importlib
import pathlib
import subprocess
import sys
import tempfile
import unittest

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(REPOSITORY / 'benchmarks'))
link_load, results, usage, report, samples, space, targets, workloads = (
    importlib.import_module(f'harness.{name}') for name in (
        'link_load', 'results', 'usage',
        'reference.report', 'reference.samples', 'reference.space', 'reference.targets', 'reference.workloads'))

GIB = 1 << 30


def sample(seconds=10, cpu=10, written=1.5, sent=()):
    """Of a transfer of 1 GiB. `written` and `sent` are per byte of content."""
    return samples.Sample(seconds, usage.Usage(cpu, 0, {}), 0, written * GIB, [share * GIB for share in sent])


class ReportTests(unittest.TestCase):
    def setUp(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        groups = workloads.Workloads(directory / 'files', 1024).groups(workloads.NAMES)
        self.workloads = {workload.name: workload for group in groups for workload in group.workloads}

    def rows(self, name, ours, theirs, baseline=None, **options):
        """By the measurement and the first system that it is compared with."""
        table, workload = results.Table(), self.workloads[name]._replace(title='W', amount=GIB)
        runs = {'ingestd': ours, 'MinIO': theirs} | ({'other': baseline} if baseline else {})
        report.Report(table, workload, runs, **options).add_rows()
        return {(row['Measurement'], row['Baseline'].partition(':')[0]): row for row in table.rows}

    def verdicts(self, *arguments, **options):
        return {key: row['Target'] for key, row in self.rows(*arguments, **options).items() if row['Target']}

    def test_every_workload_is_defined_and_has_targets(self):
        self.assertEqual(tuple(self.workloads), workloads.NAMES)
        self.assertEqual(tuple(targets.ON_LOOPBACK), workloads.NAMES)

    def test_an_upload_is_judged_by_rate_cpu_time_and_written_bytes(self):
        self.assertEqual(self.verdicts('upload', [sample(8, 7, 2.5)], [sample()], [sample()]), {
            ('W', 'MinIO'): '≥ 1.2: met',
            ('W', report.RELEASE): '≥ 1: met',
            ('W: server CPU', 'MinIO'): '≤ 1.1: met',
            ('W: server CPU', report.RELEASE): '≤ 0.72: met',
            ('W: written to disk', 'MinIO'): '≤ 1.55: missed'})

    def test_only_the_release_is_a_baseline_with_targets(self):
        other = self.verdicts('upload', [sample()], [sample()], [sample()], baseline_name='other build')
        self.assertEqual(other, self.verdicts('upload', [sample()], [sample()]))

    def test_writes_that_linux_does_not_count_meet_no_target(self):
        self.assertNotIn(('W: written to disk', 'MinIO'), self.rows('upload', [sample(written=0)], [sample()]))

    def test_one_round_that_sends_bytes_twice_misses_the_target(self):
        once, twice = sample(sent=(1.01, 0, 0)), sample(sent=(1.3, 0, 0))
        self.assertEqual(self.verdicts('add', [once, once, twice], [once] * 3, mbit=1000), {
            ('W', 'MinIO'): '≥ 0.97: met', ('W: sent by the receiving servers', 'MinIO'): '≤ 1.05: missed'})

    def test_the_servers_that_receive_the_requests_are_counted(self):
        runs = [sample(sent=(0.2, 0.3, 0.4))]
        for name, expected in ('upload', '0.20'), ('read', '0.30'), ('spread-parts', '0.90'):
            rows = self.rows(name, runs, runs, mbit=1000)
            self.assertEqual(rows['W: sent by the receiving servers', 'MinIO']['Result'][:4], expected)
            self.assertEqual(rows['W: share of the link', 'MinIO']['Result'][:4], '0.86')
        self.assertEqual(
            self.rows('read', runs, runs, mbit=1000)['W: sent by the other servers', 'MinIO']['Result'][:4], '0.60')


class TraceTests(unittest.TestCase):
    def test_a_digit_is_the_load_of_its_own_interval(self):
        readings = [link_load.Reading(time, [link_load.Counters(received, sent)])
                    for time, received, sent in ((0, 0, 0), (1, 1e6, 0), (3, 2e6, 0), (4, 2e6, 250_000))]
        self.assertEqual([line.split() for line in link_load.trace_lines(['client'], readings, 8, 1e6)],
                         [['client', 'in', '950', '2.00'], ['client', 'out', '002', '0.25']])


class SpaceTests(unittest.TestCase):
    def test_the_default_run_fits_the_published_machine(self):
        self.assertLess(space.total(1024, workloads.NAMES, 3), 20 << 10)

    def test_a_small_run_has_space_for_the_import_whose_size_is_fixed(self):
        self.assertEqual(space.image(32, ['import'], 2), space.image(256, ['upload'], 2))


class OptionTests(unittest.TestCase):
    def test_contradictory_options_are_refused(self):
        for arguments, message in (
            ('--trace', 'pass --mbit'),
            ('--congestion bbr', 'pass --mbit'),
            ('--mbit 200 --only import', 'does not fill a link'),
            ('--only get', 'needs the data of add'),
            ('--no-baseline --other-bin .', 'not allowed with'),
        ):
            result = subprocess.run([REPOSITORY / 'benchmarks/reference', *arguments.split()],
                                    capture_output=True, text=True)
            self.assertEqual(result.returncode, 2)
            self.assertIn(message, result.stderr)
