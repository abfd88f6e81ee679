"""Commands that were logged under the rules of an earlier cluster version keep their results."""

import json

from catalog import mark
from cluster_version import expect_newest_version
from daemon import expect
from durability.checks_restore import run
from release_fixtures import unpack
from releases import activations, unapplied_logs


@mark('ci')
def released_states_replay_to_the_digests_of_their_activations(bench):
    manifest = unpack(activations.FIXTURE, states := bench.directory / 'states')
    expect(list(manifest) == [name for name, _, _ in activations.activations()], 'the states are %s', list(manifest))
    for name, released in manifest.items():
        report = json.loads(run(bench.make_daemon(directory=states / name), 'state', 'check'))
        expect(released.items() <= report.items(), '%s replays to %s, expected %s', name, report, released)
    bench.note = f'{len(manifest)} states'


@mark('ci')
def acknowledged_writes_that_only_a_released_log_has_survive_the_upgrade(bench):
    for version in unapplied_logs.VERSIONS:
        cluster = unapplied_logs.make_cluster(bench, version)
        manifest = unpack(unapplied_logs.name_of(version), cluster.directory)
        applied = unapplied_logs.applied_index(cluster)
        expect(applied == manifest['applied_index'] < manifest['last_index'], 'a server has applied %d', applied)
        with cluster:
            for peer in cluster.peers:
                expect_newest_version(peer)
            unapplied_logs.expect_complete(cluster, manifest)


CHECKS = [
    released_states_replay_to_the_digests_of_their_activations,
    acknowledged_writes_that_only_a_released_log_has_survive_the_upgrade,
]
