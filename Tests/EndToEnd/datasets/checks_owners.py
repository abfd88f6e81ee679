"""Ownership and restrictions hold on every peer, also on one that forwards a request or has no quorum."""
from client import REFUSED, Client
from cluster import Cluster
from daemon import eventually, expect
from standing import FAILED_REQUESTS, expects_errors
from wire import API

ADMIN = 'a-token-of-the-operator'
LAST = [('Content-Type', 'application/partial-upload'), ('Upload-Offset', '0'), ('Upload-Complete', '?1')]


def start_two_peers(cluster, token_file):
    for name in 'p0', 'p1':
        peer = cluster.make_peer(name, '--token-file', str(token_file))
        peer.headers = [('Authorization', 'Bearer ' + ADMIN)]
        cluster.peers.append(peer)
    cluster.start()
    return cluster.peers


def holder_of(token, peer):
    return API(peer.api.host, peer.api.port, [('Authorization', 'Bearer ' + token)])


def an_upload_belongs_to_its_token_on_every_peer(bench):
    path = bench.directory / 'tokens'
    path.write_text(ADMIN)
    with Cluster(bench, peers=0) as cluster:
        first, second = start_two_peers(cluster, path)
        mine, other = (first.api.request('POST', '/tokens?scopes=ingest').json for _ in range(2))

        def call(token, peer, *request):
            return holder_of(token['token'], peer).request(*request)

        def open_upload(token, peer):
            response = call(token, peer, 'POST', '/uploads', [('Idempotency-Key', 'key')])
            expect(response.status == 201, 'cannot open an upload: %s', response)
            return response.headers['location']

        upload = open_upload(mine, first)
        expect(open_upload(mine, second) == upload, 'the key opens another upload through the other peer')
        others = open_upload(other, second)
        expect(others != upload, 'two tokens share a key')
        for peer in first, second:
            statuses = [call(other, peer, method, upload, LAST, b'').status for method in ('PATCH', 'DELETE')]
            expect(statuses == [404, 404], 'another token gets %s', statuses)
        expect(call(mine, second, 'PATCH', upload, LAST, b'mine').status == 200, 'the owner cannot complete its upload')
        eventually(lambda: any('PATCH ' + upload in line and mine['id'] in line for line in second.log),
                   'PATCH is not audited')
        first.api.request('DELETE', '/tokens/' + other['id'])
        eventually(lambda: first.api.get_json(others)['state'] == 'aborted', 'the upload of a revoked token stays open')


@expects_errors(FAILED_REQUESTS)
def a_restricted_token_uses_only_its_datasets_on_every_peer(bench):
    path, source = bench.directory / 'tokens', bench.directory / 'source'
    token = 'a-restricted-token-of-the-lab'
    path.write_text(f'{ADMIN} admin\n{token} read,ingest,manage owner=lab dataset=own*\n')
    (source / 'sub').mkdir(parents=True)
    with Cluster(bench, peers=0) as cluster:
        first, second = start_two_peers(cluster, path)
        sibling = holder_of(first.api.request('POST', '/tokens?scopes=ingest&name=lab').json['token'], first)
        secret = sibling.request('POST', '/uploads?name=secret', LAST[2:], b'secret').json['cid']
        upload = sibling.request('POST', '/uploads?name=secret').headers['location']
        for method in 'GET', 'PATCH', 'DELETE':
            response = holder_of(token, second).request(method, upload, LAST, b'')
            expect(response.status == 404, '%s of an upload to another dataset: %s', method, response)

        writer, reader = (Client(bench, holder_of(token, peer)) for peer in (first, second))
        for text in 'one', 'two':
            (source / 'sub' / 'file').write_text(text)
            writer.run('add', '--name', 'own', source)
        expect(reader.run('cat', 'own@1/sub/file')[0] == 'one', 'the first version has other content')
        for command in (
                ('get', 'own', '-o', bench.directory / 'copy'), ('ls', 'own/sub'), ('diff', 'own@1', 'own@2'),
                ('versions', 'own'), ('verify', '--all'), ('status', 'own'), ('dataset', 'ls'), ('pin', 'ls'),
                ('doctor',), ('prune', 'own', '--keep-last', 1)):
            output = ''.join(reader.run(*command))
            expect('secret' not in output and secret not in output, '%s shows another dataset: %s', command, output)
        reader.run('cat', secret, status=REFUSED)

        # An owner that cannot be registered can still read.
        cluster.etcd.kill()
        late = 'a-token-added-without-quorum'
        path.write_text(f'{ADMIN} admin\n{late} read,ingest owner=late\n')
        eventually(lambda: holder_of(late, first).get('/ipfs/' + secret).status == 200, 'the new token cannot read')
        response = holder_of(late, first).request('POST', '/uploads', LAST[2:], b'late')
        expect(response.status == 503 and 'owner' in response.json['message'], 'a write without quorum: %s', response)


CHECKS = [an_upload_belongs_to_its_token_on_every_peer, a_restricted_token_uses_only_its_datasets_on_every_peer]
