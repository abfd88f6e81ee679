"""Status, health, /pins and metrics agree about a failing cluster."""
import json
import pathlib
import re
import subprocess

from catalog import mark
from client import DONE, PARTIAL, Client
from cluster import MIB, Cluster, VotingCluster, copies, dataset
from daemon import eventually, expect
from forms import Entry, add

ALERTS = pathlib.Path(__file__).resolve().parents[3] / 'packaging/monitoring/alerts.yml'


def expect_words(text, *words):
    unwrapped = re.sub(r'\n  +', ' ', text)
    expect(all(word in text or word in unwrapped for word in words), 'expected %s in: %s', words, text)


def an_unreadable_root_is_reported_everywhere(bench):
    with Cluster(bench, peers=2) as cluster:
        survivor, victim = cluster.peers
        client = Client(bench, survivor.api)
        lost = cluster.add(dataset('lost', MIB), name='photos', **{'user-allocations': victim.id})
        safe = cluster.add(dataset('safe', MIB), **{'user-allocations': survivor.id})
        pair = cluster.add(dataset('pair', MIB), name='pair', **copies(2))
        expect(not survivor.api.get_lines('/pins?filter=error'), 'healthy pins are listed as errors')
        victim.kill()
        expect_words(client.run('status', lost, status=PARTIAL)[0], 'is unavailable')
        client.run('status', 'photos', '--enc', 'json', status=PARTIAL)
        expect_words(client.run('status', 'pair')[0], 'pair is degraded')
        expect_words(client.run('shards', 'photos')[0], ' lost')
        found = {pin['cid']: pin['health'] for pin in survivor.api.get_lines('/pins')}
        expect(found == {lost: 'unavailable', safe: 'healthy', pair: 'degraded'}, '/pins lists %s', found)
        failing = {pin['cid'] for pin in survivor.api.get_lines('/pins?filter=error&limit=2')}
        expect(failing == {lost, pair}, 'filter=error lists %s', failing)
        for command in 'health', 'doctor':
            expect_words(client.run(command, status=PARTIAL)[0], 'unreadable in photos', 'under-replicated in pair')
        expect_words(client.run('health', 'metrics')[0], 'ingestd_roots_by_health{state="unavailable"} 1\n')
        expect_words(client.run('peers', 'safe-to-stop', survivor.id, status=PARTIAL)[0], f'{pair} (pair)')
        cluster.start()
        expect_words(client.run('status', 'photos', '--wait', '1m')[0], 'photos is healthy')


def a_stalled_drain_names_its_roots(bench):
    with Cluster(bench, peers=2) as cluster:
        client, leaving = Client(bench, cluster.peers[0].api), cluster.ids[1]
        root = cluster.add(dataset('confined', 1000), name='conf', **{'user-allocations': leaving})
        expect_words(client.run('peers', 'drain', leaving)[1], 'warning', 'stalled')
        expect_words(client.run('health', status=PARTIAL)[0], 'stalled', ' conf\n', '--no-allocations')
        expect_words(client.run('status', '--wait', '1s', status=PARTIAL)[1], f'{root} (conf)')
        client.run('pin', 'update', 'conf', '--no-allocations')
        client.run('status', '--wait', '1m')
        client.run('health')


def placement_verdicts_do_not_change_afterwards(bench):
    with bench.daemon('--capacity', '64MiB') as daemon:
        client = Client(bench, daemon.api)
        root = add(daemon.api, [Entry('first', b'first')]).root
        shard = daemon.api.get_json('/shards/' + root)['shards'][0]['cid']
        before = client.run('shards', 'why', shard)[0]
        expect_words(before, 'yes', 'chosen')
        client.run('peers', 'drain', daemon.api.get_json('/id')['id'])
        after = client.run('shards', 'why', shard)[0]
        expect(after == before, 'the explanation changed from %s to %s', before, after)
        # A rebuilt state has no archived log.
        daemon.stop()
        subprocess.run([daemon.program, 'rebuild', '--data', daemon.directory], capture_output=True, check=True)
        daemon.start()
        rebuilt = Client(bench, daemon.api).run('shards', 'why', shard)[0]
        expect_words(rebuilt, 'the reasons are not available', 'yes')


@mark('ci')
def diagnostics_work_without_quorum(bench):
    with VotingCluster(bench) as cluster:
        cluster.expect_voters(3)
        survivor, *others = cluster.peers
        client = Client(bench, survivor.api)
        root = cluster.add(dataset('remote', 1000), **{'user-allocations': others[0].id})
        eventually(lambda: 'nothing is wrong' in client.run('health', status=(DONE, PARTIAL))[0], 'never healthy')
        table = client.run('peers')[0]
        for peer in others:
            peer.kill()
        report = client.run('health', status=PARTIAL)[0]
        expect('cluster.advertise' not in report, 'stopped peers are reported as misconfigured: %s', report)
        expect_words(report, 'no quorum', 'start or reconnect', 'unreadable in 1 unnamed pin')
        client.run('status', root, status=PARTIAL)
        expect(len(re.findall(r' yes$', table, re.MULTILINE)) == 3, 'the voters are not listed: %s', table)
        cluster.start()


@mark('ci')
def alerts_fire_for_failures_but_not_for_unused_features(bench):
    def case(alerts, **series):
        return {
            'interval': '5m',
            'input_series': [{'series': 'ingestd_' + name, 'values': f'{value}x900'} for name, value in series.items()],
            'promql_expr_test': [{
                'expr': 'count by (alertname) (ALERTS{alertstate="firing"})', 'eval_time': '74h',
                'exp_samples': [{'labels': f'{{alertname="Ingestd{name}"}}', 'value': 1} for name in alerts]}]}

    cases = [
        case([], backup_enabled=0, backup_timestamp_seconds=0, certificate_end_timestamp_seconds=0),
        case(['NotBackedUp'], backup_enabled=1, backup_timestamp_seconds=0),
        case(['CertificateEnds'], certificate_end_timestamp_seconds=1),
        case(['NoQuorum'], **{'health_issues{code="no_quorum"}': 1}),
        case(['Degraded'], **{'health_issues{code="clock_skew"}': 1}),
        case(['DraftUnavailable'], **{'drafts_by_health{state="unavailable"}': 1}),
        case(['DataUnavailable'], **{'roots_by_health{state="unavailable"}': 2})]
    path = bench.directory / 'alerts.test.yml'
    path.write_text(json.dumps({'rule_files': [str(ALERTS)], 'evaluation_interval': '30m', 'tests': cases}))
    done = subprocess.run(['promtool', 'test', 'rules', path], capture_output=True, text=True, check=False)
    expect(done.returncode == 0, 'promtool: %s', done.stdout + done.stderr)


CHECKS = [
    an_unreadable_root_is_reported_everywhere, a_stalled_drain_names_its_roots,
    placement_verdicts_do_not_change_afterwards, diagnostics_work_without_quorum,
    alerts_fire_for_failures_but_not_for_unused_features]
