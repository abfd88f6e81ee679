"""What a cluster reports and signs about an erasure-coded root."""
from catalog import mark
from client import VERIFICATION_FAILED, Client
from cluster import MIB, Cluster, dataset
from daemon import expect
from standing import FAILED_REQUESTS, expects_errors


@expects_errors(FAILED_REQUESTS)
@mark('ci')
def a_receipt_for_a_coded_root_needs_k_trusted_fragments(bench):
    with Cluster(bench, zones=['north', 'north', 'south']) as cluster:
        api, ids, file = cluster.peers[0].api, cluster.ids, bench.directory / 'receipt'
        client, root = Client(bench, api), cluster.add(dataset('coded', MIB), erasure='2+1')
        table = api.get_json(f'/shards/{root}')
        expect(table['tolerated_failures'] == {'hosts': 1, 'zones': 0}, 'the shard table is %s', table)
        why, _ = client.run('shards', 'why', table['shards'][0]['cid'])
        expect(why.count('chosen for a fragment') == 3, 'the explanation is %s', why)
        text, _ = client.run('receipt', 'get', root)
        expect(text.startswith('ingestd receipt 2\n'), 'the receipt is %s', text)
        file.write_text(text)
        client.run('receipt', 'verify', file, '--peer', ids[0], '--peer', ids[2])
        client.run('receipt', 'verify', file, '--peer', ids[1], status=VERIFICATION_FAILED)
        file.write_text(text.replace('fragment 2+1', 'fragment 2+2'))
        client.run('receipt', 'verify', file, status=VERIFICATION_FAILED)

        cluster.peers[2].stop()
        file.write_text(client.run('receipt', 'get', root)[0])
        summary, _ = client.run('receipt', 'verify', file)
        expect('of 2 signing peers' in summary, 'with one peer stopped: %s', summary)
        cluster.peers[1].stop()
        answer = api.get(f'/receipts/{root}')
        expect(answer.status == 503 and b'too few intact fragments' in answer.body, 'with two stopped: %s', answer)


CHECKS = [a_receipt_for_a_coded_root_needs_k_trusted_fragments]
