"""The small shards of multipart uploads are joined in the background."""
import re

from catalog import mark
from client import Client
from cluster import MIB, Cluster
from daemon import eventually, expect
from durability.checks_damage import forget_state
from durability.checks_restore import run
from forms import random_bytes
from s3_clients import listening

PART_BYTES, PART_COUNT = 5 * MIB, 9


def upload_in_parts(listener):
    eventually(lambda: listener.request('PUT', '/bucket').status == 200, 'cannot create the bucket')
    created = listener.request('POST', '/bucket/key?uploads').body
    path = '/bucket/key?uploadId=' + re.search(rb'<UploadId>(.*?)<', created)[1].decode()
    parts, listed = [random_bytes(number, PART_BYTES) for number in range(PART_COUNT)], ''
    for number, part in enumerate(parts, 1):
        etag = listener.request('PUT', f'{path}&partNumber={number}', body=part).headers['etag']
        listed += f'<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>'
    document = f'<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>'.encode()
    expect(listener.request('POST', path, body=document).status == 200, 'cannot complete the upload')
    return b''.join(parts)


def expect_object(listener, content):
    expect(listener.request('GET', '/bucket/key').body == content, 'the object has other content')


@mark('ci')
def the_parts_in_a_draft_are_joined_and_survive_a_rebuild(bench):
    environment, listener = listening()
    with bench.daemon(environment=environment) as daemon:
        content = upload_in_parts(listener)
        # The joined shard, the draft's run, and perhaps the file's root.
        eventually(lambda: len(daemon.shard_paths) <= 3, 'the parts are not joined')
        expect_object(listener, content)
        daemon.stop()
        forget_state(daemon)
        report = run(daemon, 'rebuild')
        expect('missing' not in report, 'the rebuild is incomplete:\n%s', report)
        daemon.start()
        expect_object(listener, content)


@mark('ci')
def the_parts_in_a_coded_version_are_joined_and_keep_their_code(bench):
    cluster, (variables, listener) = Cluster(bench), listening()
    cluster.peers[0].environment |= variables | {'INGESTD_CLUSTER_ERASURE': '2+1'}
    with cluster:
        content = upload_in_parts(listener)
        client = Client(bench, cluster.peers[0].api)
        client.run('commit', 'bucket')
        eventually(lambda: len(set(re.findall(r'bafyr\w+', client.run('shards', 'bucket')[0]))) <= 4,
                   'the parts are not joined')
        cluster.peers[2].kill()
        expect_object(listener, content)


CHECKS = [
    the_parts_in_a_draft_are_joined_and_survive_a_rebuild, the_parts_in_a_coded_version_are_joined_and_keep_their_code,
]
