"""Receipts: what the peers sign for, checked without them."""
from catalog import mark
from client import REFUSED, VERIFICATION_FAILED, Client
from cluster import MIB, Cluster, copies, dataset
from daemon import expect
from standing import CORRUPTION, expects_errors


@expects_errors(CORRUPTION)
@mark('ci')
def a_receipt_proves_where_a_root_is_without_the_service(bench):
    path = bench.directory / 'receipt'
    with Cluster(bench) as cluster:
        root = cluster.add(dataset('receipt', *[3 * MIB] * 4), name='a set', **copies(2))
        alone = cluster.add(dataset('one copy', *[3 * MIB] * 4), user_allocations=cluster.ids[2], **copies(1))
        cluster.expect_agreement()
        client = Client(bench, cluster.peers[0].api)
        text, _ = client.run('receipt', 'get', 'a set')
        expect('\ndataset a%20set 1\n' in text, 'the receipt does not name the version: %s', text)
        count = len(cluster.peers[0].api.get_json('/shards/' + root)['shards'])
        cluster.peers[2].kill()
        # What the others have can still be signed for.
        expect(client.run('receipt', 'get', root)[0].count('\nsignature ') == 2, 'not both others have signed')
        client.run('receipt', 'get', alone, status=REFUSED)
        ids = cluster.ids
    path.write_text(text)
    said, _ = client.run('receipt', 'verify', path)
    expect('%s: %d shards, each on 2 or more of 3 signing peers' % (root, count) in said, 'it says: %s', said)
    expect('a set@1' in said, 'the version is missing: %s', said)
    client.run('receipt', 'verify', path, '--peer', ids[0], '--peer', ids[1])
    # A stranger may sign what he likes.
    client.run('receipt', 'verify', path, '--peer', '12D3KooWPJgAADPQ4ZqAcmGwdu2RVLbhSV1JvhewHj7grqdrY9ia', status=VERIFICATION_FAILED)
    path.write_text(text.replace('content-bytes 1', 'content-bytes 2'))
    client.run('receipt', 'verify', path, status=VERIFICATION_FAILED)


CHECKS = [a_receipt_proves_where_a_root_is_without_the_service]
