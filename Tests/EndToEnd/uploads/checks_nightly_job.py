"""The streaming guide's recipe for curl stores a readable file or nothing, and its exit status says which."""

import concurrent.futures

from calls import call
from catalog import mark
from daemon import eventually, expect
from disks.servers import server
from manual import Shell, examples
from standing import DISK_FAULTS, FAILED_REQUESTS, expects_errors

# The commit waits for as long as the file `paused` exists.
PRELUDE = """
API=$INGEST_API
pg_dump() { echo "dump $$"; }
curl() {
    if [[ $* == *drafts/commit* ]]; then
        touch paused
        while [ -e paused ]; do sleep 0.05; done
    fi
    command curl "$@"
}
"""


def run_job(shell, before_commit):
    """Returns whether the job reports success."""
    recipe = examples('docs/guides/streaming.md', 'A nightly job')[-1]
    paused = shell.directory / 'paused'
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        job = pool.submit(shell.run, f'{PRELUDE}{recipe}\necho " status=$?"', interpreter=['bash'])
        eventually(paused.exists, 'the job does not reach its commit')
        try:
            before_commit()
        finally:
            paused.unlink()
        return job.result().split()[-1] == 'status=0'


@mark('ci')
@expects_errors(DISK_FAULTS, FAILED_REQUESTS)
def the_nightly_job_fails_if_its_draft_ends_or_loses_its_disk(bench):
    with server(bench, 6, '--copies', 1, environment={'INGESTD_TIMERS_DISK_PROBE': '100ms'}) as daemon:
        shell, failed = Shell(bench, daemon), {}

        def discard():
            (draft,) = daemon.api.get_lines('/drafts')
            call(daemon.api, 'DELETE', '/drafts', name='backups', draft=draft['name'])

        def fail_disks():
            failed.update({disk.id: disk for disk in daemon.disks if disk.shard_paths})
            for disk in failed.values():
                disk.unmount()
            daemon.expect_disks('failed', failed)

        for fault in fail_disks, discard:
            expect(not run_job(shell, fault), 'the job succeeds after %s', fault.__name__)
            while failed:
                failed.popitem()[1].mount()
            daemon.expect_disks()
            expect(not daemon.api.get_lines('/datasets'), '%s leaves a version', fault.__name__)
            expect(not daemon.api.get_lines('/drafts'), '%s leaves a draft', fault.__name__)
        expect(run_job(shell, lambda: None), 'the job fails without a fault')
        expect(daemon.api.get('/ipfs/backups/db.sql').body.startswith(b'dump'), 'the job has stored another file')


CHECKS = [the_nightly_job_fails_if_its_draft_ends_or_loses_its_disk]
