"""Upgrades of clusters that have stored data with the automatic redundancy."""

import json

from catalog import mark
from client import Client
from cluster import VotingCluster
from cluster_version import expect_newest_version
from daemon import expect
from datasets.checks_edits import put
from durability.checks_restore import run
from forms import random_bytes
from release_fixtures import unpack
from releases import erasure_codes, single_replicas
from releases.checks_release import released_daemon, released_version, switch
from releases.checks_single_replicas import ONE_SERVER, expect_server_may_fail

FIXTURE = '0.10.0-defaults'


@mark('ci')
def released_fragments_are_read_without_any_one_server(bench):
    cluster = single_replicas.make_cluster(bench)
    manifest = unpack(FIXTURE, cluster.directory)
    for peer, released in zip(cluster.peers, manifest['states'], strict=True):
        report = json.loads(run(peer, 'state', 'check'))
        expect(released.items() <= report.items(), 'the state replays to %s, expected %s', report, released)
    with cluster:
        single_replicas.expect_disks_up(cluster)
        expect_newest_version(cluster.peers[0])
        erasure_codes.expect_codes(cluster.peers[0])
        Client(bench, cluster.peers[0].api).run('verify', '--all')
        for peer in cluster.peers:
            peer.kill()
            erasure_codes.expect_reads(cluster.running[0], manifest['roots'])
            cluster.start()
            single_replicas.expect_disks_up(cluster)
        single_replicas.expect_commit(cluster.peers[0])


@mark('full')
def a_released_cluster_with_default_settings_is_upgraded_and_survives_a_server(bench):
    cluster = VotingCluster(bench)
    for peer in cluster.peers:
        peer.program = released_daemon()
    with cluster:
        cluster.expect_voters(3)
        expect_newest_version(cluster.peers[0], released_version())
        roots = single_replicas.store(cluster.peers[0])
        for number, peer in enumerate(cluster.peers):
            put(cluster.peers[0].api, {'file': random_bytes(number, 100_000)}, name=f'mixed-{number}', target='/')
            switch(peer, bench.options.daemon)
            cluster.start()
            single_replicas.expect_reads(peer, roots)
        expect_server_may_fail(bench, cluster, roots, ONE_SERVER)


CHECKS = [
    released_fragments_are_read_without_any_one_server,
    a_released_cluster_with_default_settings_is_upgraded_and_survives_a_server,
]
