"""Commands that were logged under the rules of an earlier cluster version keep their results."""

import json
import signal

from catalog import mark
from cluster_version import expect_newest_version
from daemon import CheckFailed, eventually, expect
from durability.checks_disk import LOSSES, debug_daemon
from durability.checks_restore import run
from release_fixtures import expect_usable, unpack
from releases import activations, unapplied_logs
from releases.checks_release import HOLD_BACK, expect_migrated, released_daemon, standalone_fixture, switch
from standing import ANY_ERROR, expects_errors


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


@expects_errors(ANY_ERROR)
@mark('full', reduced=True, timeout=7200)
def a_power_cut_at_any_step_of_an_upgrade_loses_nothing(bench):
    def arm(name, release, fault):
        daemon, manifest = standalone_fixture(bench, release)
        undo, log = bench.directory / f'{name}.undo', bench.directory / f'{name}.points'
        undo.mkdir()
        daemon.program = str(debug_daemon(bench))
        daemon.environment |= {
            'INGESTD_DISK_ROOT': str(daemon.directory),
            'INGESTD_DISK_UNDO': str(undo),
            'INGESTD_DISK_POINTS': str(log),
            'INGESTD_DISK_FAULT': fault,
        }
        return daemon, manifest, log

    cases = []
    # Cluster versions 3 and 4 migrate the state.
    for release in '0.1.0', '0.3.0':
        trial, _, log = arm(release, release, 'lost@never')
        trial.start().kill()
        cases += [(release, f'{mode}@{point}') for point in log.read_text().splitlines() for mode in LOSSES]
    cut_count = 0
    for number, (release, fault) in enumerate(bench.sample(cases, reduced=8)):
        bench.note = f'{release}: {fault}'
        daemon, manifest, log = arm(number, release, fault)
        try:
            # Background work may reach a point later than in the trial, or not at all.
            daemon.start().kill()
        except CheckFailed:
            expect(daemon.wait() == -signal.SIGKILL, 'the daemon failed:\n%s', daemon.log_text)
            cut_count += 1
        daemon.environment['INGESTD_DISK_FAULT'] = 'lost@never'
        expect_migrated(daemon.start(), manifest)
        expect_usable(bench, [daemon], manifest)
        daemon.stop()
    expect(cut_count, 'the power was never cut')
    bench.note = f'{cut_count} power cuts'


@mark('full')
def an_older_state_is_not_served_until_no_older_daemon_is_live(bench):
    cluster = unapplied_logs.make_cluster(bench, 5)
    manifest = unpack(unapplied_logs.name_of(5), cluster.directory)
    for peer in cluster.peers:
        # No later release serves cluster version 5.
        peer.program = released_daemon('0.9.0')
        peer.environment[HOLD_BACK] = '5'
    with cluster:
        first, *others = cluster.peers
        switch(first, bench.options.daemon)
        first.spawn()
        eventually(lambda: 'waits for other servers' in first.log_text, 'the daemon does not say why it waits')
        expect_newest_version(others[0], 5)
        expect(first.api is None, 'the daemon serves cluster version 5')
        for peer in others:
            switch(peer, bench.options.daemon)
        first.wait_until_listening()
        cluster.start()
        expect_newest_version(first)
        unapplied_logs.expect_complete(cluster, manifest)


CHECKS = [
    released_states_replay_to_the_digests_of_their_activations,
    acknowledged_writes_that_only_a_released_log_has_survive_the_upgrade,
    a_power_cut_at_any_step_of_an_upgrade_loses_nothing,
    an_older_state_is_not_served_until_no_older_daemon_is_live,
]
