"""Rebuild, drain, conversion and mirror with versions that share layers, and with drafts."""
import json

from catalog import mark
from cli.checks_client import expect_same_tree
from cli.checks_client_download import MeteredProxy
from cli.checks_client_versions import write_tree
from durability.checks_damage import forget_state
from durability.checks_erasure import SETTINGS
from durability.checks_restore import expect_report, run
from durability.checks_runbooks import retire
from client import PARTIAL, REFUSED, Client
from cluster import MIB, Cluster
from daemon import eventually, expect
from forms import random_bytes


class EditedTree:
    """The dataset `data` and a local tree with the same content, including that of its draft."""

    def __init__(self, bench, client, *options, file_count=1100):
        """The first version has too many blocks for later ones to be flat."""
        files = {f'{number % 50}/{number}': b'%d' % number for number in range(file_count)}
        self.path = write_tree(bench.directory / 'tree', files | {'large': random_bytes('large', MIB)})
        self.client = client
        client.add('--name', 'data', *options, self.path)

    def put(self, name, *options, size=1000):
        write_tree(self.path, {name: random_bytes(name, size)})
        self.client.run('put', *options, self.path / name, f'data/{name}')

    def expect_content(self, client, folder):
        client.run('get', 'data', '-o', self.path.parent / folder)
        expect_same_tree(self.path, self.path.parent / folder)


def drafts(client):
    lines = map(json.loads, client.run('draft', 'ls', '--enc', 'json')[0].splitlines())
    return sorted((line['dataset'], line['name']) for line in lines)


@mark('ci')
def a_rebuild_recovers_layered_versions_and_uncommitted_writes(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        tree = EditedTree(bench, client)
        tree.put('edited')
        tree.put('committed', '--draft', 'old')
        client.run('commit', '--draft', 'old', 'data')
        client.run('dataset', 'rm', '--now', 'data@1')
        tree.put('small', '--draft', 'new')
        tree.put('absorbed', '--draft', 'new', size=3 * MIB)
        client.run('put', '--draft', 'first', tree.path / 'small', 'unborn/small')
        daemon.stop()
        forget_state(daemon)
        report = run(daemon, 'rebuild')
        expect_report(report, '"data@2"', '"data@3"', 'recovered draft "new" of "data"')
        expect('missing' not in report, 'the rebuild is incomplete:\n%s', report)

        client = Client(bench, daemon.start().api)
        expect(drafts(client) == [('data', 'new'), ('unborn', 'first')], 'the drafts are %s', drafts(client))
        client.run('commit', '--draft', 'new', 'data')
        client.run('prune', 'data', '--keep-last', '1', '--now')
        expect('recovery is pending' in client.run('compact', '--all', status=2)[1], 'compaction did not wait')
        tree.expect_content(client, 'copy')
        client.run('draft', 'discard', '--draft', 'first', 'unborn')
        client.run('dataset', 'rm', '--now', 'data')
        expect(daemon.names('shards'), 'replaced shards were deleted before the recovery was finished')
        client.run('recovery', 'finish')
        eventually(lambda: not daemon.names('shards') and not daemon.names('roots'), 'files are left')


@mark('ci')
def a_restore_distinguishes_two_drafts_with_one_name(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        tree = EditedTree(bench, client)
        tree.put('committed', '--draft', 'job')
        run(daemon, 'backup', backup := bench.directory / 'backup')
        client.run('commit', '--draft', 'job', 'data')
        tree.put('pending', '--draft', 'job')
        daemon.stop()
        forget_state(daemon)
        expect_report(run(daemon, 'restore', backup), 'recovered draft "job" of "data": 1 change',
                      'absent draft "job" of "data"', 'another draft with its name was recovered')


@mark('ci')
def drains_and_conversions_cover_layers_and_drafts(bench):
    with Cluster(bench, peers=4, environment=SETTINGS) as cluster:
        client, leaving = Client(bench, cluster.peers[0].api), cluster.peers[3]
        tree = EditedTree(bench, client, '--rmin', 1, '--rmax', 1, '--allocations', leaving.id)
        tree.put('edited', size=MIB)
        tree.put('pending', '--draft', 'd', size=2 * MIB)
        expect_report(client.run('peers', 'safe-to-stop', leaving.id, status=PARTIAL)[0], 'd of data')
        expect_report(client.run('peers', 'rm', leaving.id, status=REFUSED)[1], '1 draft: d of data')

        client.run('dataset', 'set', 'data', '--no-allocations', '--erasure', '2+1')
        retire(bench, cluster, leaving)

        def coded_shards():
            return cluster.peers[0].api.get_json('/health/report')['erasure_coded_shards']
        eventually(lambda: coded_shards() >= 3, 'not every layer was converted')
        client.run('dataset', 'set', 'data', '--rmin', 2, '--rmax', 2)
        eventually(lambda: coded_shards() == 0, 'not every layer was converted back')
        client.run('commit', '--draft', 'd', 'data')
        tree.expect_content(client, 'copy')


@mark('ci')
def a_mirror_of_layered_versions_transfers_the_change_and_mentions_drafts(bench):
    with bench.daemon() as source, bench.daemon() as destination:
        client, remote = Client(bench, source.api), Client(bench, destination.api)
        tree = EditedTree(bench, client, '--profile', 'unixfs-v0-2015', file_count=3000)
        client.run('mirror', '--from', source.api.url, '--to', destination.api.url)
        tree.put('7/edited')
        tree.put('7/pending', '--draft', 'd')
        with MeteredProxy(source.api) as read, MeteredProxy(destination.api) as written:
            _, notices = client.run('mirror', '--from', read.api.url, '--to', written.api.url, 'data')
        bench.note = f'1000 new bytes: {read.passed} from the source, {written.passed} to the destination'
        expect(max(read.passed, written.passed) < 40_000, bench.note)
        expect_report(notices, 'uncommitted changes in draft d')

        root = client.run('commit', '-Q', '--draft', 'd', 'data')[0]
        copy = remote.run('put', '-Q', tree.path / '7/pending', 'data/7/pending')[0]
        expect(copy == root, 'the same edit gives %s at the source and %s at the destination', root, copy)


CHECKS = [
    a_rebuild_recovers_layered_versions_and_uncommitted_writes, drains_and_conversions_cover_layers_and_drafts,
    a_restore_distinguishes_two_drafts_with_one_name,
    a_mirror_of_layered_versions_transfers_the_change_and_mentions_drafts,
]
