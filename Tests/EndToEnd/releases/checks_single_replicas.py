"""Upgrades of clusters in which release 0.9.0 stored data with its default of one replica."""

import re

from catalog import mark
from client import DONE, PARTIAL, Client
from cluster import MIB, expect_in_time
from cluster_version import RELEASES, active_version, expect_newest_version
from daemon import expect
from datasets.checks_edits import put
from forms import random_bytes
from protection.tolerances import Tolerance
from release_fixtures import unpack
from releases import single_replicas
from releases.checks_release import HOLD_BACK
from releases.single_replicas import RELEASE, expect_commit, expect_disks_up, expect_reads, holdings_of
from trees import read_tree

ONE_SERVER = Tolerance(disks=1, servers=1, zones=0)


def expect_single_replicas(cluster):
    counts = {len(files) for files in holdings_of(cluster).shards().values()}
    expect(active_version(cluster.peers[0]) == RELEASES[RELEASE], 'a newer cluster version is active')
    expect(1 in counts, 'the shards have %s files before the activation', counts)


def expect_server_may_fail(bench, cluster, roots, wanted):
    """Once repair has finished, each server is killed in turn. The draft is committed without the last one."""
    holdings = holdings_of(cluster)
    expect_newest_version(cluster.peers[0])
    expect_in_time(lambda: holdings.find_weak_shard(wanted))
    expect_in_time(lambda: cluster.peers[0].api.get_json('/health/report')['issues'] or None)
    for peer in bench.sample(cluster.peers, reduced=1):
        cluster.start()
        peer.kill()
        expect_reads(cluster.running[0], roots)
    cluster.running[0].expect_states({other.id: 'down' if other is peer else 'up' for other in cluster.peers})
    expect_commit(cluster.running[0])


@mark('full', reduced=True)
def released_single_replicas_come_to_survive_a_server(bench):
    """A server that holds back the cluster version stands for one that is not upgraded yet."""
    cluster = single_replicas.make_cluster(bench)
    roots = unpack(f'{RELEASE}-defaults', cluster.directory)['roots']
    for peer in cluster.peers:
        peer.environment[HOLD_BACK] = str(RELEASES[RELEASE])
    with cluster:
        for peer in cluster.peers:
            expect_disks_up(cluster)
            expect_reads(peer, roots)
            expect_single_replicas(cluster)
            peer.stop()
            del peer.environment[HOLD_BACK]
            cluster.start()
        expect_server_may_fail(bench, cluster, roots, Tolerance(disks=2, servers=1, zones=0))


def find_larger_disks(daemon, byte_count):
    return [disk for disk in daemon.api.get_lines('/disks') if disk['capacity_bytes'] > byte_count] or None


def find_other_shortfall(client, byte_count):
    report = client.health((DONE, PARTIAL))
    match = re.search(r'about ([\d.]+) MiB of capacity is missing', report)
    is_close = match and abs(float(match[1]) * MIB - byte_count) < byte_count / 4
    return None if is_close else f'health does not say that about {byte_count:.0f} bytes are missing: {report}'


@mark('ci')
def an_upgraded_cluster_that_lacks_space_accepts_writes_and_says_so(bench):
    """At 70 %, the disks cannot take the half that the code 4+2 adds."""
    cluster = single_replicas.make_cluster(bench)
    manifest = unpack(f'{RELEASE}-defaults', cluster.directory)
    for peer in cluster.peers:
        peer.arguments += ['--capacity', str(int(manifest['used_bytes'] / 9 / 0.7))]
    # Every disk must report its smaller capacity before the activation lets data grow.
    cluster.peers[-1].environment[HOLD_BACK] = str(RELEASES[RELEASE])
    with cluster:
        expect_disks_up(cluster)
        expect_in_time(lambda: find_larger_disks(cluster.peers[0], manifest['used_bytes']))
        del cluster.peers[-1].environment[HOLD_BACK]
        cluster.peers[-1].restart()
        daemon, holdings = cluster.peers[0], holdings_of(cluster)
        client = Client(bench, daemon.api)
        expect_newest_version(daemon)
        expect_disks_up(cluster)
        # The data grows to 105 %, and must fit into 80 % of the capacity.
        lacking = manifest['used_bytes'] * (1.5 / 0.8 - 1 / 0.7)
        expect_in_time(lambda: find_other_shortfall(client, lacking))
        for name in 'data', 'new':
            content = random_bytes(name, 200_000)
            root = put(daemon.api, {'later': content}, name=name, target='/').root
            (found,) = holdings.tolerances([content])
            expect(found.covers(ONE_SERVER), 'a write to %s has %s', name, found)
            expect(read_tree(daemon.api, root)['later'] == content, '%s has other bytes', name)
        expect_reads(cluster.peers[-1], manifest['roots'])


CHECKS = [
    released_single_replicas_come_to_survive_a_server,
    an_upgraded_cluster_that_lacks_space_accepts_writes_and_says_so,
]
