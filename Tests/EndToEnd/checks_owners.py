"""Uploads belong to their token, also when a request arrives at another peer than the upload's coordinator."""
from cluster import Cluster
from daemon import eventually, expect
from wire import API

ADMIN = 'a-token-of-the-operator'
LAST = [('Content-Type', 'application/partial-upload'), ('Upload-Offset', '0'), ('Upload-Complete', '?1')]


def an_upload_belongs_to_its_token_on_every_peer(bench):
    path = bench.directory / 'tokens'
    path.write_text(ADMIN)
    with Cluster(bench, peers=0) as cluster:
        for name in 'p0', 'p1':
            peer = cluster.make_peer(name, '--token-file', str(path))
            peer.headers = [('Authorization', 'Bearer ' + ADMIN)]
            cluster.peers.append(peer)
        cluster.start()
        first, second = cluster.peers
        mine, other = (first.api.request('POST', '/tokens?scopes=ingest').json for _ in range(2))

        def call(token, peer, *request):
            return API(peer.api.host, peer.api.port, [('Authorization', 'Bearer ' + token['token'])]).request(*request)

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


CHECKS = [an_upload_belongs_to_its_token_on_every_peer]
