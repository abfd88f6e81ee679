"""Background workers: what they report, and how they maintain index files and the records of shared shards."""
import json

from catalog import mark
from durability.checks_damage import flip, forget_state, scrub
from durability.checks_erasure import SETTINGS
from durability.checks_restore import expect_report, run
from client import VERIFICATION_FAILED, Client
from cluster import MIB, Cluster, copies, dataset, entries
from daemon import eventually, expect
from forms import add
from standing import CORRUPTION, FAILED_REQUESTS, expects_errors


@expects_errors(FAILED_REQUESTS)
def workers_report_their_backlog_and_last_error(bench):
    daemon = bench.make_daemon().start()
    client = Client(bench, daemon.api)

    def recorder():
        return next(worker for worker in daemon.api.get_lines('/workers') if worker['name'] == 'root-records')
    root = add(daemon.api, entries(dataset('workers', 100))).root
    names = {json.loads(line)['name'] for line in client.run('workers', '--enc', 'json')[0].splitlines()}
    expect(names >= {'housekeeping', 'reconcile', 'root-records', 'scrub'}, 'the workers are %s', names)
    expect('last_error' not in recorder(), 'an error before any failure: %s', recorder())

    away = (daemon.directory / 'roots').rename(daemon.directory / 'away')
    answer = daemon.api.request('POST', f'/pins/{root}?update=true&name=renamed')
    expect(answer.status >= 500, 'an update without a record was acknowledged: %s', answer)
    eventually(lambda: recorder().items() >= {'state': 'failing', 'backlog': 1}.items(), 'no failure is reported')
    expect_report(client.run('workers')[0], 'failing', 'last error of root-records', '/roots/')

    away.rename(daemon.directory / 'roots')
    eventually(lambda: recorder().items() >= {'state': 'idle', 'backlog': 0}.items(), 'the worker does not recover')
    expect('last_error' in recorder(), 'the last error is gone: %s', recorder())
    daemon.stop()
    expect_report(run(daemon, 'rebuild'), '"renamed@1"')


@expects_errors(CORRUPTION)
@mark('full')
def index_files_are_repaired_moved_and_dropped(bench):
    files = dataset('index', MIB, MIB)
    with Cluster(bench, peers=4, arguments=['--grace-period', '1s'], environment=SETTINGS) as cluster:
        root = cluster.add(files, shard_size=MIB + 100_000, **copies(2))

        def holders():
            return [peer for peer in cluster.running if peer.index_paths]

        def has_intact_replicas(count):
            try:
                return [path.read_bytes() for peer in holders() for path in peer.index_paths] == [intact] * count
            except FileNotFoundError:
                return False
        eventually(lambda: len(holders()) == 3, 'the index does not get three replicas')
        cluster.expect_agreement()
        victim = holders()[0]
        intact = victim.index_paths[0].read_bytes()
        flip(victim.index_paths[0], 200)
        scrub(Client(bench, victim.api), status=VERIFICATION_FAILED)
        eventually(lambda: has_intact_replicas(3), 'the corrupt replica is not replaced')

        holders()[0].stop()
        eventually(lambda: has_intact_replicas(3), 'the lost replica is not replaced')
        cluster.start()
        eventually(lambda: has_intact_replicas(3), 'the surplus replica stays')

        Client(bench, cluster.peers[0].api).run('peers', 'drain', holders()[0].id)
        eventually(lambda: has_intact_replicas(4), 'the index is not copied off the draining peer')
        cluster.expect_reads(root, files)
        cluster.peers[0].unpin(root)
        cluster.expect_empty()


@mark('ci')
def versions_survive_rebuild_and_restore_before_and_after_compaction(bench):
    daemon, backup = bench.make_daemon().start(), bench.directory / 'backup'
    first = dataset('first', *[400_000] * 6)
    second = first | dataset('second', *[400_000] * 5)
    third = second | dataset('third', 1000)
    versions, base = {}, {}
    for files in first, second, third:
        added = add(daemon.api, entries(files), shard_size=1_300_000, name='data', **base)
        expect(added.root, 'an upload failed: %s', added)
        versions[added.root], base = files, {'base': added.root}
    oldest, removed, _ = versions

    def recover(*command):
        stored = [path.name for path in daemon.shard_paths]
        daemon.kill()
        forget_state(daemon)
        output = run(daemon, *command)
        expect('missing' not in output and 'moved ' not in output.replace('removed', ''), 'reported:\n%s', output)
        run(daemon, 'state', 'check')
        daemon.start()
        expect([path.name for path in daemon.shard_paths] == stored, 'the shard files changed')
        Client(bench, daemon.api).run('recovery', 'finish')
        return output

    def expect_versions():
        expect(set(daemon.pins()) == set(versions), 'the pins are %s', list(daemon.pins()))
        for root, files in versions.items():
            for name, content in files.items():
                daemon.expect_reads(f'{root}/{name}', content)
        eventually(lambda: len(daemon.index_paths) == len(versions), 'the indexes are not rebuilt')
        daemon.expect_agreement()

    recover('rebuild')
    expect_versions()
    run(daemon, 'backup', backup)
    daemon.unpin(oldest)
    del versions[oldest]
    Client(bench, daemon.api).run('compact', '--all')
    expect_versions()
    size = sum(path.stat().st_size for path in daemon.shard_paths)
    expect(size < 2_500_000, 'compaction left %d bytes', size)
    expect_report(recover('restore', backup), 'deleted pin ' + oldest)
    expect_versions()

    Client(bench, daemon.api).run('pin', 'rm', removed)
    expect_report(recover('rebuild'), 'removed pin ' + removed)
    Client(bench, daemon.api).run('pin', 'restore', removed)
    expect_versions()
    for root in versions:
        daemon.unpin(root)
    daemon.expect_empty()


CHECKS = [
    workers_report_their_backlog_and_last_error,
    index_files_are_repaired_moved_and_dropped,
    versions_survive_rebuild_and_restore_before_and_after_compaction,
]
