"""Runs the scripts in Tests/Acceptance, each against its own daemon."""
import os
import pathlib
import re
import subprocess
import sys

from catalog import mark
from cluster_version import expect_newest_version
from daemon import expect
from fixtures import EXTERNAL_FIXTURES

SCRIPTS = pathlib.Path(__file__).resolve().parents[2] / 'Acceptance'
SUMMARY = re.compile(r'(\d+) passed, (\d+) failed, (\d+) skipped')


def script_output(bench, name, arguments):
    """What a script prints; another exit status than 0 fails the check."""
    script = SCRIPTS / name
    finished = subprocess.run(
        [sys.executable, '-B', str(script)] + arguments, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, text=True, cwd=bench.directory, env={**os.environ, 'TMPDIR': str(bench.directory)})
    expect(finished.returncode == 0, '%s ended with status %d:\n%s', name, finished.returncode, finished.stdout[-6000:])
    return finished.stdout


def run_script(bench, name, arguments, least=1):
    """The number of skipped cases; a failed one fails the check, and so do fewer than `least` that passed."""
    output = script_output(bench, name, arguments)
    summary = SUMMARY.findall(output)
    expect(summary, '%s does not say how many passed:\n%s', name, output[-6000:])
    passed, failed, skipped = map(int, summary[-1])
    expect(passed >= least and failed == 0, '%s, of at least %d cases:\n%s', name, least, output[-6000:])
    bench.note = '%d cases' % passed
    return skipped


def import_vectors_give_kubos_roots(bench):
    limit = bench.options.limit_bytes
    arguments = [] if limit is None else ['--small-trees', '--limit-bytes', str(limit)]
    with bench.daemon() as daemon:
        skipped = run_script(bench, 'import_vectors.py', ['--api', daemon.api.url, '--dialect', 'cluster', '--unpin'] + arguments)
        if limit is None and EXTERNAL_FIXTURES.is_dir():
            expect(skipped == 0, '%d vectors were skipped', skipped)
        else:
            bench.note += ', %d skipped (input too large or external)' % skipped
        daemon.expect_empty()


@mark('full', release_build=True)
def large_vectors_give_kubos_roots_with_one_stream_and_eight(bench):
    with bench.daemon() as daemon:
        expect_newest_version(daemon)
        run_script(bench, 'stream_vectors.py', [str(bench.options.cli), daemon.api.url], least=14)


@mark('ci')
def shards_are_those_of_ipfs_cluster(bench):
    with bench.daemon() as daemon:
        skipped = run_script(bench, 'shards.py', ['--api', daemon.api.url, '--unpin'])
        expect(skipped == 0, '%d cases were skipped', skipped)
        daemon.expect_empty()


@mark('full')
def bad_inputs_are_answered_and_leave_nothing(bench):
    with bench.daemon() as daemon:
        arguments = ['--api', daemon.api.url, '--daemon-pid', str(daemon.process.pid)]
        listed = script_output(bench, 'bad_inputs.py', arguments + ['--list']).splitlines()
        expect(len(listed) > 200, 'only %d cases are listed', len(listed))
        skipped = run_script(bench, 'bad_inputs.py', arguments, least=len(listed))
        expect(skipped == 0, '%d cases were skipped', skipped)
        daemon.expect_empty()


@mark('ci')
def small_bad_inputs_are_rejected(bench):
    """The cases of the check above that a debug build handles quickly."""
    small = '^(?!.*(MiB|GiB|100KiB|0000|slow-|never-reads|idle))'
    with bench.daemon() as daemon:
        arguments = ['--api', daemon.api.url, '--daemon-pid', str(daemon.process.pid), '--only', small]
        run_script(bench, 'bad_inputs.py', arguments, least=180)
        daemon.expect_empty()


@mark('ci')
def ordinary_inputs_work(bench):
    for name, program in ('ingestd', bench.options.daemon), ('ingest-cli', bench.options.cli):
        (bench.directory / name).symlink_to(program)
    run_script(bench, 'field_cases.py', ['--bin', str(bench.directory)], least=19)


CHECKS = [
    import_vectors_give_kubos_roots, shards_are_those_of_ipfs_cluster, bad_inputs_are_answered_and_leave_nothing,
    small_bad_inputs_are_rejected, ordinary_inputs_work, large_vectors_give_kubos_roots_with_one_stream_and_eight]
