"""Small writes store no index, and the space that they reserve in advance holds up no operator."""
import contextlib
import http.client

from catalog import mark
from client import Client
from cluster import MIB, Cluster, copies
from daemon import expect
from datasets.checks_edits import edit, put
from forms import random_bytes
from s3_clients import listening
from s3_requests import S3Client

# Fewer writes than a merge takes, each large enough for fragments.
FILES = {str(number): random_bytes(number, 200_000) for number in range(6)}


def write_series(peer, **redundancy):
    for name, content in FILES.items():
        put(peer.api, {name: content}, name='d', target='/', draft='w', **redundancy)


@mark('ci')
def coded_writes_have_no_index_and_are_committed_from_two_fragments(bench):
    with Cluster(bench, peers=3) as cluster:
        writer, committer, damaged = cluster.peers
        write_series(writer, erasure='2+1')
        expect(not writer.api.get_lines('/uploads'), 'an upload is listed after the writes')
        report = committer.api.get_json(f'/peers/{writer.id}/safe-to-stop')
        expect(report['open_uploads'] == 0, 'safe-to-stop counts an upload: %s', report)
        for peer in cluster.peers:
            expect(len(peer.shard_paths) == len(FILES), '%s has the files %s', peer.id, peer.shard_paths)
            expect(not peer.index_paths, '%s has an index', peer.id)
        damaged.kill()
        cluster.expect_reads(edit(committer.api, '/drafts/commit', name='d', draft='w')['root'], FILES)


@mark('ci')
def the_spare_upload_of_a_killed_peer_does_not_prevent_a_removal(bench):
    with Cluster(bench, peers=3) as cluster:
        writer, operator, removed = cluster.peers
        write_series(writer, **copies(3))
        writer.kill()
        removed.kill()
        operator.expect_states({writer.id: 'down', operator.id: 'up', removed.id: 'down'})
        Client(bench, operator.api).run('peers', 'rm', removed.id, '--accept-loss')
        operator.expect_states({writer.id: 'down', operator.id: 'up'})


@mark('ci')
def safe_to_stop_counts_a_write_in_a_spare_upload(bench):
    environment, api = listening()
    with bench.daemon(environment=environment) as daemon:
        s3, content = S3Client(api), random_bytes('slow', 2 * MIB)
        s3.request('PUT', 'bucket')
        for number in range(3):
            s3.request('PUT', f'bucket/{number}', body=random_bytes(number, len(content)))
        with contextlib.closing(http.client.HTTPConnection(api.host, api.port, timeout=60)) as slow:
            slow.request('PUT', '/bucket/slow', content[:MIB], {'Content-Length': str(len(content))})
            report = daemon.api.get_json(f'/peers/{daemon.id}/safe-to-stop')
            slow.send(content[MIB:])
            expect(slow.getresponse().status == 200, 'the write failed')
        expect(report['open_uploads'] >= 1, 'safe-to-stop omits the write: %s', report)


CHECKS = [
    safe_to_stop_counts_a_write_in_a_spare_upload,
    coded_writes_have_no_index_and_are_committed_from_two_fragments,
    the_spare_upload_of_a_killed_peer_does_not_prevent_a_removal,
]
