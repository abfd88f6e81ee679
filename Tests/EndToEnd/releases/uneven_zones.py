"""The release fixture of four unequal servers in the zones a, b, c and a, with a rebalance in progress.

Its dataset `wide` survives a server but no zone, although another placement would survive both.
"""

import release_servers
from calls import call
from cluster import MIB, Cluster
from cluster_version import expect_newest_version
from daemon import eventually, expect
from datasets.checks_edits import put
from protection.surveys import expect_tolerance
from protection.tolerances import Tolerance
from workers import is_idle

ZONES = 'abca'
# Of each disk.
CAPACITIES = [2 * MIB, 2 * MIB, 3 * MIB, 8 * MIB]
DISK_COUNT = 4
POLICIES = {
    'moving': {'erasure': '4+2'},
    'replicated': {'replication_min': 2, 'replication_max': 2},
    'wide': {'erasure': '8+4'},
}


def make_cluster(bench, *arguments):
    cluster = Cluster(bench, len(ZONES), CAPACITIES, ZONES, arguments)
    for number, peer in enumerate(cluster.peers):
        peer.environment |= {
            'INGESTD_PEER_HOST': f'host-{number}',
            'INGESTD_STORAGE_DISKS': ','.join(map(str, disks_of(peer))),
        }
    return cluster


def disks_of(peer):
    return [peer.directory.with_name(f'{peer.directory.name}-d{number}') for number in range(DISK_COUNT)]


def files_of(name):
    """The blocks differ from each other, but take little space in the archive."""
    count = 8 if name == 'moving' else 3
    return {f'f{number}': f'{name} {number}'.encode().ljust(200_000, b'\0') for number in range(count)}


def expect_disks_up(cluster):
    def are_up(peer):
        return [disk['state'] for disk in peer.api.get_lines('/disks')] == ['up'] * DISK_COUNT * len(cluster.peers)

    eventually(lambda: all(map(are_up, cluster.peers)), 'a disk is not up')


def list_files(api):
    """{dataset: sorted [CID of a replica or fragment, ID of its disk]}"""
    return {
        table['name']: sorted(
            [holder.get('file', shard['cid']), holder['disk']['id']]
            for shard in table['shards']
            for holder in shard['peers']
        )
        for table in api.get_lines('/shards')
    }


def duplicated(files):
    """The CIDs of the fragments that are on two disks."""
    cids = [cid for cid, _ in files]
    return {cid for cid in cids if cids.count(cid) > 1}


def populate(cluster, cluster_version):
    """Returns the manifest."""
    for peer in cluster.peers:
        disks = [f'--disk={disk}' for disk in disks_of(peer)]
        release_servers.run_ingestd(peer, 'init', '--cluster', '--secret-file', cluster.secret_file, *disks)
    last = cluster.peers.pop()
    # The target of a move drops its source, so this peer leaves every move to it unfinished.
    last.environment['INGESTD_CLUSTER_REPAIR_RATE'] = '0'
    with cluster:
        api = cluster.peers[0].api
        expect_newest_version(cluster.peers[0], cluster_version)
        expect_disks_up(cluster)
        roots = {name: _store(api, name) for name in ('moving', 'replicated')}
        cluster.peers.append(last)
        expect_disks_up(cluster.start())
        call(api, 'POST', '/modes/balancing')
        eventually(lambda: duplicated(list_files(api)['moving']), 'no fragment is copied')
        call(api, 'DELETE', '/modes/balancing')
        roots['wide'] = _store(api, 'wide')
        eventually(lambda: all(map(is_idle, cluster.peers[:-1])), 'the background work does not finish')
        expect_tolerance(api, roots['wide'], Tolerance(disks=4, servers=1, zones=0))
        files = list_files(api)
        expect(duplicated(files['moving']), 'the moves have finished')
    return {'roots': roots, 'files': files}


def _store(api, name):
    return put(api, files_of(name), name=name, target='/', shard_size=250_000, **POLICIES[name]).root
