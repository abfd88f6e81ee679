"""A dataset keeps its identity and its policy, whichever peer a write takes and whatever happens meanwhile."""
import concurrent.futures
import itertools
import subprocess
import threading

from catalog import mark
from client import REFUSED, Client
from cluster import MIB, Cluster, VotingCluster, copies, dataset
from daemon import eventually, expect
from datasets.checks_edits import edit, put
from forms import random_bytes
from s3_clients import AWS, SecureService

# More blocks than a flat new version may have.
LAYERED = {f'base/{number}': b'%d' % number for number in range(1100)}
SLOW_REPAIR = {'INGESTD_CLUSTER_REPAIR_RATE': '4MiB'}


def replica_counts(peer, root):
    shards = peer.api.get_json(f'/shards/{root}')['shards']
    return [sum(copy['state'] == 'stored' for copy in shard['peers']) for shard in shards]


@mark('ci')
def a_joined_peer_inherits_the_code_and_an_edit_keeps_it(bench):
    cluster = VotingCluster(bench, peers=3)
    first, joined, plain = cluster.peers
    first.environment['INGESTD_CLUSTER_ERASURE'] = '2+1'
    plain.environment['INGESTD_CLUSTER_ERASURE'] = '3+1'
    with cluster:
        settings = (joined.directory / 'ingestd.yaml').read_text()
        expect('2+1' in settings.split('\n  erasure:')[1].splitlines()[0], 'the joined peer has %s', settings)
        put(first.api, {'a': random_bytes('coded', MIB)}, name='d', target='/')
        put(plain.api, {'b': b'small'}, name='d', target='/')
        newest = plain.api.get_lines('/catalog/d/versions')[0]
        expect('2+1' in str(newest) and '3+1' not in str(newest), 'the edit has %s', newest)


def an_edit_that_raises_the_redundancy_waits_for_it(bench):
    with Cluster(bench, peers=3, environment=SLOW_REPAIR) as cluster:
        peer = cluster.peers[0]
        put(peer.api, LAYERED | dataset('raised', *[MIB] * 4), name='d', target='/', shard_size=2 * MIB,
            **copies(1))
        put(peer.api, {'drafted': b'drafted'}, name='d', target='/', draft='w', **copies(2))
        policy = peer.api.get_json('/catalog/d')['policy']
        root = edit(peer.api, '/drafts/commit', name='d', draft='w')['root']
        expect(min(replica_counts(peer, root)) == 2, 'the commit did not wait for the second replicas')
        expect(peer.api.get_json('/catalog/d')['policy'] != policy, 'the options of the draft are not adopted')
        root = put(peer.api, {'direct': b'direct'}, name='d', target='/', **copies(3)).root
        expect(min(replica_counts(peer, root)) == 3, 'the edit did not wait for the third replicas')


def a_put_follows_a_rename_and_fails_after_a_removal(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        put(daemon.api, {'old': b'old'}, name='d', target='/')

        def put_during(name, *words):
            command = client.start('put', '-', f'{name}/new', stdin=subprocess.PIPE)
            # A pipe holds far less, so the client has found its dataset when this returns.
            command.process.stdin.write(random_bytes(name, MIB))
            command.process.stdin.flush()
            client.run('dataset', *words)
            return command

        put_during('d', 'rename', 'd', 'renamed').end()
        daemon.expect_reads('renamed/old', b'old')
        daemon.expect_reads('renamed/new', random_bytes('d', MIB))
        error = put_during('renamed', 'rm', '--now', 'renamed').end(REFUSED)[1]
        expect('removed' in error and not daemon.api.get_lines('/catalog'), 'after the removal: %s', error)


@mark('ci')
def a_long_commit_finishes_while_other_peers_edit(bench):
    with Cluster(bench, peers=3) as cluster, concurrent.futures.ThreadPoolExecutor(2) as pool:
        committer, *editors = cluster.peers
        put(committer.api, LAYERED, name='d', target='/')
        files = {f'{number % 500}/{number}': b'x' for number in range(1500)}
        put(committer.api, files, name='d', target='/', draft='w')
        done, numbers = threading.Event(), itertools.count()

        def keep_editing(peer):
            while not done.is_set():
                put(peer.api, {f'edit-{next(numbers)}': b'edit'}, name='d', target='/')

        edits = [pool.submit(keep_editing, peer) for peer in editors]
        try:
            eventually(lambda: len(committer.api.get_lines('/catalog/d/versions')) > 2, 'no edit succeeds')
            edit(committer.api, '/drafts/commit', name='d', draft='w')
        finally:
            done.set()
        for future in edits:
            future.result()
        committer.expect_reads('d/499/1499', b'x')


OWNERS = '''
import json, subprocess, sys
import boto3, botocore.exceptions

def cli(token, *words, **options):
    command = ['ingest-cli', *words, '--token-file', token]
    return subprocess.run(command, check=True, capture_output=True, **options).stdout

def user(scopes, name):
    path = f'{name}-{scopes}.token'
    open(path, 'wb').write(cli(ADMIN, 'tokens', 'add', scopes, '--name', name))
    return path

def s3(token):
    keys = json.loads(cli(token, 's3', 'credentials', '--enc', 'json'))
    return boto3.client('s3', endpoint_url=keys['endpoint'], aws_access_key_id=keys['access_key'],
                        aws_secret_access_key=keys['secret_key'], region_name='us-east-1')

def code(call, **parameters):
    try:
        call(**parameters)
    except botocore.exceptions.ClientError as error:
        return error.response['Error']['Code']

manager, writer, other = user('read,ingest,manage', 'team'), user('ingest', 'team'), user('ingest', 'other')
cli(manager, 'put', '-', 'photos/f', input=b'text')
cli(manager, 'dataset', 'tag', 'photos', 'paper')
assert code(s3(ADMIN).create_bucket, Bucket='photos') == 'BucketAlreadyExists'
for name in 'photos', 'photos--paper':
    s3(other).create_bucket(Bucket=name)
    s3(other).put_object(Bucket=name, Key='f', Body=b'other')
    assert s3(ADMIN).get_object(Bucket='photos--paper', Key='f')['Body'].read() == b'text'

cli(manager, 'put', '-', 'emptied/f', input=b'text')
cli(manager, 'dataset', 'rm', '--now', 'emptied@1')
assert code(s3(writer).delete_bucket, Bucket='emptied') == 'AccessDenied'
assert subprocess.run(['ingest-cli', 'dataset', 'rename', 'photos', 'emptied', '--token-file', writer]).returncode
s3(manager).delete_bucket(Bucket='emptied')
'''


@mark('ci')
def owners_cannot_take_break_or_reset_each_others_buckets(bench):
    service = SecureService(bench, INGESTD_CLUSTER_UNIQUE_NAMES='false')
    service.python(f'ADMIN = {str(service.daemon.directory / "admin.token")!r}\n{OWNERS}', AWS)


CHECKS = [
    a_joined_peer_inherits_the_code_and_an_edit_keeps_it, an_edit_that_raises_the_redundancy_waits_for_it,
    a_put_follows_a_rename_and_fails_after_a_removal, a_long_commit_finishes_while_other_peers_edit,
    owners_cannot_take_break_or_reset_each_others_buckets]
