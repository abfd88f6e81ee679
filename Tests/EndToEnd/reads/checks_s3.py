"""The S3 listener with real clients, and its durability."""
import hashlib
import re

from catalog import mark
from ipfs.checks_kubo import Kubo
from client import Client
from cluster import MIB, VotingCluster
from daemon import eventually, expect
from forms import random_bytes
from manual import examples
from s3_clients import AWS, DATA_TOOLS, SecureService, listening, rclone

PAGE = 'docs/guides/s3.md'

# botocore sends `Expect: 100-continue`, and reuses the connection after a refusal unless it is closed.
REUSED_CONNECTION = '''
import boto3, botocore.config
s3 = boto3.client('s3', config=botocore.config.Config(retries={'total_max_attempts': 1}, read_timeout=20))
try:
    s3.put_object(Bucket='absent', Key='a', Body=b'refused')
    raise SystemExit('a bucket that does not exist accepts a put')
except s3.exceptions.NoSuchBucket:
    assert s3.get_object(Bucket='notes', Key='2025/a.txt')['Body'].read() == b'first'
'''


@mark('ci')
def the_aws_cli_and_boto3_sync_sign_and_presign(bench):
    service = SecureService(bench)
    (service.directory / 'dataset/large').write_bytes(random_bytes('large', 9 * MIB))
    link = service.run(examples(PAGE, 'AWS CLI')[0], AWS).split()[-1]
    service.run('diff -r dataset restored')
    again = service.run('aws s3 sync --delete dataset s3://photos; aws s3 sync --delete s3://photos restored', AWS)
    expect(again == '', 'a second run transfers: %s', again)
    expect(service.python(examples(PAGE, 'boto3', ['python'])[0], AWS).startswith('bafk'), 'the object has no CID')

    service.python(REUSED_CONNECTION, AWS)

    def status(url):
        return service.run(f"curl -s --cacert $AWS_CA_BUNDLE -o fetched -w '%{{http_code}}' '{url}'")
    expect(status(link) == '200', 'the presigned link is refused')
    service.run('cmp fetched dataset/notes.txt')
    expect(status(link.replace('notes.txt', 'large')) == '403', 'the link opens another object')
    expect(service.daemon.api.request('DELETE', '/tokens/lab').status < 300, 'cannot revoke the token')
    expect(status(link) == '403', 'the link outlives its token')
    service.daemon.stop()


@mark('ci')
def rclone_gives_kubos_root_with_aligned_and_unaligned_parts(bench):
    program, service, kubo = rclone(), SecureService(bench), Kubo(bench)
    (service.directory / 'dataset/large').write_bytes(random_bytes('large', 11 * MIB + 5))
    kubo.run('config', 'profile', 'apply', 'unixfs-v1-2025')
    wanted = kubo.run('add', '-r', '-Q', '--only-hash', str(service.directory / 'dataset'))
    example = examples(PAGE, 'rclone')[0].replace('\nrclone', '\n' + program)
    for bucket, part in ('aligned', '5M'), ('unaligned', '5500k'):
        root = service.run(f'''
            export RCLONE_S3_UPLOAD_CUTOFF=5M RCLONE_S3_CHUNK_SIZE={part}
            {example.replace('archive', bucket)}
            ingest-cli commit -Q {bucket}
            {program} check --download dataset ingestd:{bucket}
            {program} sync --error-on-no-transfer dataset ingestd:{bucket} || status=$?
            [ "$status" = 9 ]  # nothing was transferred''')
        expect(root == wanted, 'with %s parts the root is %s, not %s', bucket, root, wanted)
        answer = service.daemon.api.request('DELETE', f'/catalog/{bucket}?owner=lab&keep-for=none')
        expect(answer.status == 200, 'cannot remove %s: %s', bucket, answer)
    eventually(lambda: not service.daemon.names('shards') + service.daemon.names('roots'), 'files are left')
    service.daemon.stop()


@mark('ci')
def pyarrow_pandas_and_zarr_write_and_read_directories(bench):
    service = SecureService(bench)
    code = ''.join(examples(PAGE, section, ['python'])[0] for section in ('pyarrow and pandas', 'Zarr'))
    output = service.python(code, DATA_TOOLS)
    expect(output == "6\n['rain'] 80\n", 'unexpected output: %s', output)
    service.daemon.stop()


@mark('ci')
def an_acknowledged_put_survives_a_kill_and_the_loss_of_a_peer(bench):
    def call(listener, method, path, body=b''):
        answer = listener.request(method, '/bucket' + path, body=body)
        expect(answer.status in (200, 204), '%s %s: %s', method, path, answer)
        return answer

    def expect_objects(listener):
        keys = re.findall('<Key>(.*?)</Key>', call(listener, 'GET', '').body.decode())
        expect(keys == sorted(objects), 'the listing has %s', keys)
        for key, content in objects.items():
            expect(call(listener, 'GET', '/' + key).body == content, '%s has other content', key)

    cluster, listeners, objects = VotingCluster(bench), [], {}
    for peer in cluster.peers:
        variables, listener = listening()
        peer.environment |= variables | {'INGESTD_CLUSTER_COPIES': '2'}
        listeners.append(listener)
    with cluster:
        eventually(lambda: listeners[0].request('PUT', '/bucket').status == 200, 'cannot create a bucket')
        upload = re.search('<UploadId>(.*?)<', call(listeners[0], 'POST', '/parts?uploads').body.decode())[1]
        parts, listed = [random_bytes('first', 5 * MIB), b'second'], ''
        for number, part in enumerate(parts, 1):
            call(listeners[number], 'PUT', f'/parts?uploadId={upload}&partNumber={number}', part)
            listed += f'<Part><PartNumber>{number}</PartNumber><ETag>{hashlib.md5(part).hexdigest()}</ETag></Part>'
        for number, size in enumerate((100, 2 * MIB, 100)):
            objects[f'{number}'] = random_bytes(f'object {number}', size)
            call(listeners[number], 'PUT', f'/{number}', objects[f'{number}'])
            expect_objects(listeners[(number + 1) % 3])
        cluster.expect_voters(3)
        objects['last'] = b'acknowledged just before the kill'
        call(listeners[0], 'PUT', '/last', objects['last'])
        for peer in cluster.peers:
            peer.kill()
        for peer in cluster.peers[1:]:
            peer.spawn()
        for peer in cluster.peers[1:]:
            peer.wait_until_listening()
        for listener in listeners[1:]:
            expect_objects(listener)
        call(listeners[1], 'POST', f'/parts?uploadId={upload}',
             f'<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>'.encode())
        objects['parts'] = b''.join(parts)
        Client(bench, cluster.peers[2].api).run('commit', 'bucket')
        expect_objects(listeners[1])


CHECKS = [
    the_aws_cli_and_boto3_sync_sign_and_presign, rclone_gives_kubos_root_with_aligned_and_unaligned_parts,
    pyarrow_pandas_and_zarr_write_and_read_directories, an_acknowledged_put_survives_a_kill_and_the_loss_of_a_peer]
