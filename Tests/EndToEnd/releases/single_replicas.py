"""Data that release 0.9.0 stored with its default of one replica, and the fixture of three servers that holds it.

Apart from paths, ports and sizes, the servers have only the settings that `init` wrote.
"""

import release_servers
from calls import call
from cluster import MIB, Cluster
from cluster_version import expect_newest_version
from daemon import eventually, expect
from datasets.checks_edits import put
from forms import Entry, add
from protection.holdings import Holdings
from protection.tolerances import Site
from release_datasets import root_of, tree_of
from trees import read_tree
from workers import is_idle

RELEASE = '0.9.0'
# Of each disk. The data fills a tenth.
CAPACITY = 16 * MIB
FILE_BYTES = 200_000
SHARDING = {'shard_size': 450_000}


def make_cluster(bench, *arguments, capacity=CAPACITY):
    cluster = Cluster(bench, capacities=[capacity] * 3, arguments=arguments)
    for peer in cluster.peers:
        peer.environment['INGESTD_STORAGE_DISKS'] = ','.join(map(str, release_servers.disks_of(peer)))
    return cluster


def holdings_of(cluster):
    """A peer without disks stores its shards in the data directory."""
    folders = {
        Site(path.name, peer.directory.name, ''): path
        for peer in cluster.peers
        for path in [peer.directory, *release_servers.disks_of(peer)]
    }
    return Holdings(lambda: folders)


def expect_disks_up(cluster):
    def are_up(peer):
        return [disk['state'] for disk in peer.api.get_lines('/disks')] == ['up'] * 9

    eventually(lambda: all(map(are_up, cluster.peers)), 'a disk is not up')


def files_of(name, count=2):
    """The blocks differ from each other, but take little space in the archive."""
    return {f'{name}-{number}': f'{name} {number}'.encode().ljust(FILE_BYTES, b'\0') for number in range(count)}


FIRST, SECOND, DRAFTED, PINNED = files_of('first', 60), files_of('second'), files_of('drafted'), files_of('pinned')


def store(daemon):
    """Two versions, a draft and a plain pin. Returns their roots."""
    for files in FIRST, SECOND:
        put(daemon.api, files, name='data', target='/', **SHARDING)
    put(daemon.api, DRAFTED, name='data', target='/', draft='work')
    added = add(daemon.api, [Entry(*file) for file in PINNED.items()], wrap_with_directory=True)
    expect(added.root, 'cannot add the plain pin: %s', added)
    return {'first': root_of(daemon, 'data@1'), 'second': root_of(daemon, 'data@2'), 'pinned': added.root}


def expect_reads(daemon, roots):
    for name, files in ('first', FIRST), ('second', FIRST | SECOND), ('pinned', PINNED):
        expect(read_tree(daemon.api, roots[name]) == files, 'the root "%s" has other files than it had', name)


def expect_commit(daemon):
    call(daemon.api, 'POST', '/drafts/commit', name='data', draft='work')
    expect(tree_of(daemon, 'data') == FIRST | SECOND | DRAFTED, 'the commit of the draft has other files')


def populate(cluster, cluster_version, store=store):
    """Returns the manifest. `store` adds the data through a daemon, and returns its roots."""
    for peer in cluster.peers:
        disks = [f'--disk={disk}' for disk in release_servers.disks_of(peer)]
        release_servers.run_ingestd(peer, 'init', '--cluster', '--secret-file', cluster.secret_file, *disks)
    with cluster:
        first = cluster.peers[0]
        expect_newest_version(first, cluster_version)
        expect_disks_up(cluster)
        roots = store(first)
        eventually(lambda: all(map(is_idle, cluster.peers)), 'the background work does not finish')
        used = sum(disk['used_bytes'] for disk in first.api.get_lines('/disks'))
    return {'roots': roots, 'used_bytes': used}
