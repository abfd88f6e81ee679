"""What `status`, `shards` and the metrics report about files, fragments and latencies."""
import json

from catalog import mark
from client import LOCAL, PARTIAL, REFUSED, Client
from cluster import Cluster, copies, dataset
from daemon import eventually, expect
from standing import CORRUPTION, expects_errors


def metrics(peer):
    lines = peer.api.get('/metrics').body.decode().splitlines()
    return {name: float(value) for name, value in (line.rsplit(' ', 1) for line in lines if line[0] != '#')}


def expect_words(text, *words):
    expect(all(word in text for word in words), 'expected %s in:\n%s', words, text)


@expects_errors(CORRUPTION)
@mark('ci')
def status_predicts_exactly_the_files_that_a_failure_costs(bench):
    files = dataset('files', *[60_000] * 20, 600_000)
    with Cluster(bench, capacities=['64MiB'] * 3) as cluster:
        first = cluster.peers[0]
        client = Client(bench, first.api)
        root = cluster.add(files, name='set', shard_size=300_000, **copies(1))
        expect(client.run('status', 'set', '--files')[0] == '', 'files are listed although every peer is up')
        holders = {holder['name'] for shard in first.api.get_json('/shards/set')['shards'] for holder in shard['peers']}
        victim = max(holders)
        expect(victim != 'p0', 'every shard is on the coordinator')
        predicted = client.run('status', 'set', '--files', '--without', victim, status=PARTIAL)[0].split()
        expect_words(client.run('shards', 'set/' + predicted[0])[0], victim)
        placement = json.loads(client.run('shards', root + '/file-20', '--enc', 'json')[0])
        expect(len(placement['shards']) > 1 and placement['bytes'] >= 600_000, 'file-20 is in %s', placement)
        expect_words(client.run('shards', 'set/missing', status=REFUSED)[1], 'missing')
        expect_words(client.run('status', 'set', '--files', '--without', 'p9', status=LOCAL)[1], 'p9')

        samples = metrics(first)
        for name in ('commit', 'log_commit', 'fsync', 'shard_transfer', 'http_request'):
            prefix = f'ingestd_{name}_duration_seconds_sum'
            expect(any(value > 0 for key, value in samples.items() if key.startswith(prefix)), 'no %s', prefix)

        cluster.peers[int(victim[1:])].kill()
        listed = client.run('status', 'set', '--files', status=PARTIAL)[0].split()
        unreadable = [name for name, content in files.items() if first.api.get(f'/ipfs/{root}/{name}').body != content]
        expect(sorted(listed) == sorted(predicted) == sorted(unreadable),
               'listed %s, predicted %s, unreadable %s', listed, predicted, unreadable)


@mark('ci')
def fragments_and_tolerated_failures_are_reported_everywhere(bench):
    with Cluster(bench, zones=['a', 'a', 'b']) as cluster:
        first = cluster.peers[0]
        client = Client(bench, first.api)
        cluster.add(dataset('coded', 500_000), name='set', **copies(1))
        refused = first.api.request('POST', '/pins/set?update=true&erasure=4+2')
        expect(refused.json.get('type', '').endswith('too-few-peers'), '4+2 on three peers: %s', refused)
        pin = first.api.request('POST', '/pins/set?update=true&erasure=2+1').json
        expect(pin.get('erasure') == '2+1', 'the updated pin is %s', pin)
        tolerance = '1 host failure, 0 zone failures'
        expect_words(client.run('status', 'set', '--wait', '1m')[0], 'erasure code 2+1', 'healthy', '1 server')
        shard, = first.api.get_json('/shards/set')['shards']
        expect([holder.get('fragment') for holder in shard['peers']] == [0, 1, 2], 'the shard is %s', shard)
        expect_words(client.run('shards', 'set')[0], '#0 p', '#2 p', tolerance)
        expect_words(client.run('shards', 'why', shard['cid'], '--replay')[0], 'fragment #1', tolerance)
        wanted = {'ingestd_shards': 1, 'ingestd_shards_erasure_coded': 1, 'ingestd_fragments': 1,
                  'ingestd_tolerated_failures{domain="host"}': 1, 'ingestd_tolerated_failures{domain="zone"}': 0}
        samples = metrics(first)
        expect(wanted.items() <= samples.items(), 'the metrics are %s', {name: samples.get(name) for name in wanted})
        report, _ = client.run('peers', 'safe-to-stop', 'p1', status=PARTIAL)
        expect_words(report, 'would be unreadable: 0', 'would be refused: erasure 2+1', 'dataset set')

        cluster.peers[2].kill()
        expect_words(client.run('status', 'set')[0], 'degraded', 'no failure')
        expect_words(client.run('peers', 'safe-to-stop', 'p1', status=PARTIAL)[0], '(set)')
        cluster.peers[1].kill()
        expect_words(client.run('status', 'set', status=PARTIAL)[0], 'unavailable')
        eventually(lambda: metrics(first)['ingestd_shards_unavailable'] == 1, 'the shard counts as available')


CHECKS = [
    status_predicts_exactly_the_files_that_a_failure_costs, fragments_and_tolerated_failures_are_reported_everywhere]
