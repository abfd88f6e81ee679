"""A healthy root is as well protected as it can be, and adding it again never makes it less so."""
from datasets.checks_reuse import edited, expect_files, first_version, upload
from client import Client
from cluster import MIB, Cluster, copies, dataset
from daemon import eventually, expect
from standing import CORRUPTION, expects_errors


def a_changed_host_label_is_reported_and_repaired(bench):
    files = dataset('labels', MIB // 8)
    with Cluster(bench) as cluster:
        root = cluster.add(files, **copies(2))
        holders = [peer for peer in cluster.peers if peer.shard_paths]
        spare, = (peer for peer in cluster.peers if peer not in holders)
        # Without space on the third host, the shard stays misplaced.
        spare.arguments += ['--capacity', '1KiB']
        spare.restart()
        for peer in holders:
            peer.arguments += ['--host-tag', 'shared']
            peer.restart()
        cluster.expect_up()
        api = holders[0].api
        eventually(lambda: 'misplaced' in [issue['code'] for issue in api.get_json('/health/report')['issues']],
                   'health does not report the misplaced shard')
        table = api.get_json(f'/shards/{root}')
        expect(table['health'] == 'degraded' and table['shards'][0]['misplaced'], 'the shard table is %s', table)

        spare.arguments[-1] = '1GiB'
        spare.restart()
        client = Client(bench, api)
        status, _ = client.run('status', root, '--wait', '60s')
        expect('1 server' in status, 'the status is %s', status)
        why, _ = client.run('shards', 'why', table['shards'][0]['cid'])
        expect(why.startswith('moved from p') and 'requested allocations' not in why, 'the explanation is %s', why)
        eventually(lambda: sum(len(peer.shard_paths) for peer in holders) == 1, 'the surplus replica stays')
        cluster.expect_reads(root, files)


@expects_errors(CORRUPTION)
def a_rollback_onto_corrupt_shards_keeps_the_intact_ones(bench):
    for is_corrupt in False, True:
        roll_back(bench, is_corrupt)


def roll_back(bench, is_corrupt):
    old = first_version(f'rollback {is_corrupt}')
    new = edited(old, 'edit', range(0, len(old), 2))
    with bench.daemon() as daemon:
        root = upload(daemon.api, old)['cid']
        original = set(daemon.shard_paths)
        base = upload(daemon.api, new)['cid']
        if is_corrupt:
            shared = old['file-1'][:64]
            path, = (path for path in set(daemon.shard_paths) - original if shared in path.read_bytes())
            path.write_bytes(path.read_bytes().replace(shared, bytes(64)))
        before = daemon.api.get_json(f'/shards/{root}')['cluster_dag']
        upload(daemon.api, old, base=base)
        if is_corrupt:
            eventually(lambda: daemon.api.get_json(f'/shards/{root}')['cluster_dag'] == before,
                       'the root does not return to its intact shards')
            daemon.unpin(base)
        else:
            eventually(lambda: not original & set(daemon.shard_paths), 'the previous shards are not released')
        expect_files(daemon, root, old)


CHECKS = [a_changed_host_label_is_reported_and_repaired, a_rollback_onto_corrupt_shards_keeps_the_intact_ones]
