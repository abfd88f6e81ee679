"""Nothing is deleted permanently with a clock that may be wrong, or before a recovery is finished."""
import glob
import json
import shutil

from calls import call, with_token
from catalog import mark
from client import REFUSED, Client
from cluster import Cluster, VotingCluster, dataset, entries
from daemon import CheckSkipped, eventually, expect
from datasets.checks_edits import put
from durability.checks_damage import forget_state
from durability.checks_restore import expect_report, run
from forms import add, random_bytes
from release_fixtures import require_tokens
from standing import CORRUPTION, expects_errors

PROMPT = {'INGESTD_TIMERS_HOUSEKEEPING': '200ms'}


def boot(daemon, hours):
    """Starts the daemon with a clock that is off by so many hours."""
    libraries = glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')
    if not libraries:
        raise CheckSkipped('libfaketime is not installed')
    # libfaketime's first setenv hides a Swift program's arguments; let it happen in env instead.
    daemon.prefix = ('env',)
    daemon.environment.update(
        PROMPT, LD_PRELOAD=libraries[0], FAKETIME=f'{hours:+}h', FAKETIME_DONT_FAKE_MONOTONIC='1',
        FAKETIME_FORCE_MONOTONIC_FIX='0')
    if daemon.process:
        daemon.stop()
    return daemon.start()


def add_version(daemon, content, **options):
    return add(daemon.api, entries(dataset(content, 1000)), **{'name': 'set', **options}).root


def versions(daemon):
    return daemon.api.get_lines('/catalog/set/versions')


def notes(daemon):
    return ' '.join(daemon.api.get_json('/health/report')['notes'])


@mark('ci')
def a_start_with_a_slow_clock_loses_no_date(bench):
    daemon = bench.make_daemon()
    for day in range(3):
        add_version(boot(daemon, 24 * day), f'day {day}')
    call(daemon.api, 'POST', '/catalog/set', keep_daily=3)
    before = versions(daemon)
    client = Client(bench, boot(daemon, 1).api)
    eventually(lambda: '2 versions had a date ahead' in notes(daemon), 'the cluster time is not reset')
    expect_report(client.health(), 'has jumped back by 47 hours')
    client.run('prune', 'set')
    expect(len(versions(daemon)) == 3, 'versions were removed: %s', versions(daemon))
    boot(daemon, 48)
    eventually(lambda: versions(daemon) == before, 'the dates are not restored')
    Client(bench, daemon.api).run('health')
    daemon.stop()


@mark('ci')
def a_start_with_a_fast_clock_ends_neither_a_pin_nor_an_undo_window(bench):
    daemon = boot(bench.make_daemon(), 0)
    expiring, removed = add_version(daemon, 'expiring', name='', expire_in='1h'), add_version(daemon, 'removed')
    call(daemon.api, 'DELETE', '/pins/' + removed, keep_for='24h')
    boot(daemon, 1000)
    expect_report(notes(daemon), 'deleted up to 42 days late')
    saved = daemon.directory / 'clock'
    eventually(lambda: json.loads(saved.read_text())['forward'], 'the jump is not saved')
    boot(daemon, 1000)
    expect_report(notes(daemon), 'deleted up to 42 days late')
    boot(daemon, 0)
    call(daemon.api, 'POST', '/pins/' + removed)
    brief = add_version(daemon, 'brief', name='', expire_in='1s')
    eventually(lambda: brief not in daemon.pins(), 'nothing expires with the corrected clock')
    expect(set(daemon.pins()) == {expiring, removed}, 'the pins are %s', daemon.pins())
    daemon.stop()


@mark('ci')
def a_peer_without_a_clock_reading_inherits_the_doubt_of_the_others(bench):
    with Cluster(bench, peers=2, environment=PROMPT) as cluster:
        old, new = (peer.directory / 'clock' for peer in cluster.peers)
        eventually(lambda: old.exists() and new.exists(), 'the readings are not saved')
        for peer in cluster.peers:
            peer.stop()
        reading, days = json.loads(old.read_text()), 42 * 86_400_000
        old.write_text(json.dumps(reading | {'wall': reading['wall'] - days}))
        new.unlink()
        for peer in cluster.peers:
            peer.start()
        eventually(new.exists, 'the reading is not saved')
        jumps = json.loads(new.read_text())['forward']
        expect(sum(jump['size'] for jump in jumps) >= days, 'the jumps are %s', jumps)


def recover(cluster, backup):
    first, *others = cluster.peers
    for peer in cluster.peers:
        peer.kill()
        forget_state(peer)
        for name in 'etcd', 'snapshots':
            shutil.rmtree(peer.directory / name, ignore_errors=True)
    how = {first: ('--force-new-cluster', '--from-backup', backup)} | dict.fromkeys(others, ('--join', first.address))
    for peer, words in how.items():
        status, output = peer.command('recover', *words)
        expect(status == 0 and 'recovery finish' in output, 'status %d: %s', status, output)
        peer.start()
    cluster.expect_up()


@mark('ci')
def a_recovered_cluster_names_newer_versions_and_deletes_only_on_request(bench):
    backup = bench.directory / 'backup'
    # A recovery must not depend on the newest cluster version.
    with VotingCluster(bench, peers=2, environment=PROMPT | {'INGESTD_CLUSTER_MAX_VERSION': '9'}) as cluster:
        first, second = cluster.peers
        unwanted = add_version(first, 'unwanted', name='', replication=2)
        add_version(first, 'first', replication=2)
        cluster.expect_agreement()
        run(first, 'backup', backup)
        add_version(first, 'second', replication=2)
        cluster.expect_agreement()
        recover(cluster, backup)

        client = Client(bench, second.api)
        expect_report(client.health(), 'recovered state lacks', 'set@2')
        expect_report(client.run('recovery', 'finish', status=REFUSED)[1], 'set@2', '--force')
        brief = add_version(first, 'brief', name='', replication=2, expire_in='1s')
        first.unpin(unwanted)
        eventually(lambda: all(len(peer.shard_paths) == 2 for peer in cluster.peers), '--now deletes no file')
        add_version(first, 'second', replication=2)
        eventually(lambda: not [issue for issue in second.api.get_json('/health/report')['issues']
                                if issue['code'] == 'unrecovered_data'], 'a version that is back is still missing')
        expect_report(notes(second), 'a recovery is pending', 'is not active yet')
        second.restart()
        cluster.expect_up()
        expect(brief in first.pins(), 'a pin expired during the recovery')

        expect_report(Client(bench, second.api).run('recovery', 'finish')[0], 'on 2 peers')
        eventually(lambda: brief not in first.pins(), 'nothing expires after the recovery')
        cluster.expect_agreement()
        expect(all(peer.names('unknown/shards') for peer in cluster.peers), 'unknown shards were deleted')


@expects_errors(CORRUPTION)
@mark('ci')
def a_recovery_names_newer_claims_on_known_roots_and_waits_for_compacted_ones(bench):
    backup = bench.directory / 'backup'
    with VotingCluster(bench, peers=1, environment=PROMPT) as cluster:
        peer, = cluster.peers
        cluster.gives_up_copies = True
        add_version(peer, 'first')
        put(peer.api, {name: random_bytes(name, 200_000) for name in 'abc'}, name='sparse', target='/')
        client = Client(bench, peer.api)
        client.run('rm', 'sparse/a')
        client.run('prune', 'sparse', '--keep-last', '1', '--now')
        run(peer, 'backup', backup)
        client.run('compact', '--all')
        client.run('dataset', 'tag', 'set@1', 'paper')
        client.run('pin', 'add', '--name', 'copy', 'set@1')
        cluster.expect_agreement()
        # Audit entries are recorded periodically. Any that are newer than the backup would be named first.
        peer.kill()
        for path in peer.directory.glob('facts/audit-*'):
            path.unlink()
        recover(cluster, backup)

        client = Client(bench, peer.api)
        expect_report(client.run('recovery', 'finish', status=REFUSED)[1], 'copy@1')
        expect_report(client.run('versions', 'set')[0], 'paper')
        client.run('pin', 'add', '--name', 'copy', 'set@1')
        eventually(lambda: 'sparse' in client.run('recovery', 'finish', status=REFUSED)[1],
                   'the compacted root does not hold the recovery back')
        client.run('recovery', 'finish', '--force')


def a_restore_revives_no_token_and_keeps_files_until_it_is_finished(bench):
    daemon, backup = bench.make_daemon(environment=PROMPT), bench.directory / 'backup'
    require_tokens(bench, [daemon])
    daemon.start()
    tokens = {name: call(daemon.api, 'POST', '/tokens', name=name, scopes='read').json
              for name in ('kept', 'revoked', 'rotated')}
    run(daemon, 'backup', backup)
    call(daemon.api, 'DELETE', '/tokens/revoked')
    call(daemon.api, 'POST', '/tokens/rotated/rotate')
    daemon.kill()
    forget_state(daemon)
    expect_report(run(daemon, 'restore', backup), f'revoked token {tokens["revoked"]["id"]}', 'recovery finish')
    daemon.start()
    found = {name: with_token(daemon, token['token']).get('/allocations').status for name, token in tokens.items()}
    expect(found['kept'] < 300 and found['revoked'] == found['rotated'] == 401, 'the responses are %s', found)
    expect_report(notes(daemon), 'a recovery is pending')
    expect(call(daemon.api, 'POST', '/recovery/finish').json['finished'] == [daemon.id], 'it was not finished')
    daemon.restart()
    expect('recovery' not in notes(daemon), 'the recovery is still pending')
    daemon.stop()


@mark('ci')
def a_peer_that_was_removed_while_it_was_stopped_does_not_rejoin(bench):
    with Cluster(bench, peers=2) as cluster:
        stays, removed = cluster.peers
        removed_id = removed.id
        removed.stop()
        Client(bench, stays.api).run('peers', 'rm', removed_id)
        for was_killed in False, True:
            if was_killed:
                # As after a kill between applying the removal and exiting.
                (removed.directory / 'removed').rename(removed.directory / 'joined')
            removed.spawn()
            expect(removed.wait() == 7, 'it did not refuse to start: %s', removed.log_text)
            removed.is_meant_to_run = False
            expect(removed_id not in stays.states(), 'it has rejoined')
        (removed.directory / 'removed').unlink()
        cluster.start()
        expect(removed_id in stays.states(), 'it cannot rejoin on request')


CHECKS = [
    a_start_with_a_slow_clock_loses_no_date, a_start_with_a_fast_clock_ends_neither_a_pin_nor_an_undo_window,
    a_peer_without_a_clock_reading_inherits_the_doubt_of_the_others,
    a_recovered_cluster_names_newer_versions_and_deletes_only_on_request,
    a_recovery_names_newer_claims_on_known_roots_and_waits_for_compacted_ones,
    a_restore_revives_no_token_and_keeps_files_until_it_is_finished,
    a_peer_that_was_removed_while_it_was_stopped_does_not_rejoin]
