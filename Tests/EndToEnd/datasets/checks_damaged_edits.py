"""A degraded or damaged dataset can still be edited, committed and healed."""
from client import DONE, PARTIAL, REFUSED, VERIFICATION_FAILED, Client
from cluster import MIB, Cluster, copies, dataset
from daemon import eventually, expect
from datasets.checks_edits import edit, put
from datasets.checks_policy import LAYERED, replica_counts
from durability.checks_damage import scrub
from forms import random_bytes
from standing import CORRUPTION, expects_errors


def lose(client, daemon, *contents):
    for path in daemon.shard_paths:
        if any(content[:100] in path.read_bytes() for content in contents):
            path.unlink()
    # The first scrub may be one that began before the loss.
    scrub(client, status=(DONE, VERIFICATION_FAILED))
    scrub(client, status=VERIFICATION_FAILED)


def expect_healed(daemon):
    eventually(lambda: daemon.api.get_lines('/catalog/d/versions')[0]['pin']['health'] == 'healthy',
               'the newest version still needs a lost shard')


@expects_errors(CORRUPTION)
def edits_do_not_wait_for_repair(bench):
    cluster = Cluster(bench, peers=2, environment={'INGESTD_CLUSTER_REPAIR_RATE': '1KiB'})
    cluster.gives_up_copies = True
    with cluster:
        peer, damaged = cluster.peers
        root = put(peer.api, dataset('degraded', *[MIB] * 8), name='d', target='/', shard_size=MIB + 1000,
                   **copies(2)).root
        for path in damaged.shard_paths:
            path.unlink()
        scrub(Client(bench, damaged.api), status=(DONE, PARTIAL, VERIFICATION_FAILED))
        eventually(lambda: replica_counts(peer, root).count(1) > 4, 'the loss is not noticed')
        put(peer.api, {'new': b'new'}, name='d', target='/')
        edit(peer.api, '/edits/move', name='d', draft='w', to='moved', **{'from': 'file-7'})
        edit(peer.api, '/edits/remove', name='d', path='file-0')
        root = edit(peer.api, '/drafts/commit', name='d', draft='w')['root']
        expect(1 in replica_counts(peer, root), 'the repair has completed, so the edits may have waited for it')


@expects_errors(CORRUPTION)
def a_draft_with_lost_data_is_committed(bench):
    damaged = random_bytes('damaged', 2 * MIB)
    with bench.daemon() as daemon:
        for name, content in ('intact', b'intact'), ('damaged', damaged), ('unknown', b'with its run in one shard'):
            put(daemon.api, {name: content}, name='d', target='/', draft='w')
        # The daemon has the lists of changes in its cache.
        daemon.restart()
        client = Client(bench, daemon.api)
        lose(client, daemon, damaged, b'with its run in one shard')
        error = client.run('commit', '--draft', 'w', 'd', status=REFUSED)[1]
        expect('--skip-lost' in error, 'the error is %s', error)
        client.run('commit', '--draft', 'w', 'd', '--skip-lost')
        daemon.expect_reads('d/intact', b'intact')
        listed = client.run('status', 'd', '--files', status=PARTIAL)[0].split()
        expect(listed == ['damaged'], 'the lost files are %s', listed)
        client.run('rm', '--draft', 'trial', 'd/damaged')
        client.run('rm', '--dry-run', 'd/damaged')
        (bench.directory / 'original').write_bytes(damaged)
        client.run('put', bench.directory / 'original', 'd/damaged')
        expect_healed(daemon)


@expects_errors(CORRUPTION)
def a_layered_version_heals_after_the_commit_of_a_lost_write(bench):
    damaged = random_bytes('damaged', 2 * MIB)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        put(daemon.api, LAYERED | {'large': random_bytes('large', 8 * MIB)}, name='d', target='/')
        for name, content in ('intact', b'intact'), ('damaged', damaged):
            put(daemon.api, {name: content}, name='d', target='/', draft='w')
        lose(client, daemon, damaged)
        client.run('commit', '--draft', 'w', 'd')
        client.run('rm', 'd/damaged')
        expect_healed(daemon)


@expects_errors(CORRUPTION)
def putting_the_lost_files_also_restores_their_directories(bench):
    files = {'last/x': random_bytes('x', 2 * MIB), 'last/y': random_bytes('y', 2 * MIB)}
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        put(daemon.api, LAYERED | {'large': random_bytes('large', 8 * MIB)} | files, name='d', target='/',
            shard_size=3 * MIB)
        # The last shard has the nodes of `last` and of the root.
        lose(client, daemon, files['last/y'][-100:])
        for path in client.run('status', 'd', '--files', status=PARTIAL)[0].split():
            put(daemon.api, {'file': files[path]}, name='d', target=path)
        expect_healed(daemon)
        daemon.expect_reads('d/last/y', files['last/y'])


CHECKS = [
    edits_do_not_wait_for_repair, a_draft_with_lost_data_is_committed,
    a_layered_version_heals_after_the_commit_of_a_lost_write, putting_the_lost_files_also_restores_their_directories]
