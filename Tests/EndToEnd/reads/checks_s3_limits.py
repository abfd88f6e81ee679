"""What protects an S3 client from other clients: slow transfers, and buckets of the same name."""
import contextlib
import re
import select
import time
from datetime import datetime

from catalog import mark
from client import Client
from cluster import Cluster
from daemon import eventually, expect
from forms import Entry, add, random_bytes
from s3_clients import listening
from wire import Exchange

MIB = 1 << 20


@contextlib.contextmanager
def bucket(bench, **variables):
    environment, listener = listening()
    with bench.daemon(environment=environment | variables) as daemon:
        expect(listener.request('PUT', '/bucket').status == 200, 'cannot create the bucket')
        yield daemon, listener


def stored_bytes(daemon):
    total = 0
    for path in daemon.shard_paths:
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def replace_during_download(bench, daemons, listener):
    content = random_bytes('replaced', 96 * MIB)
    expect(listener.request('PUT', '/bucket/key', body=content).status == 200, 'cannot put the object')
    with Exchange(listener, 'GET', '/bucket/key') as download:
        pieces = download.answer_pieces(download.answer_head())
        first = next(pieces)
        expect(listener.request('PUT', '/bucket/key', body=b'new').status == 200, 'cannot replace the object')
        Client(bench, daemons[-1].api).run('commit', 'bucket')
        expect(first + b''.join(pieces) == content, 'the download has other content')
    eventually(lambda: sum(map(stored_bytes, daemons)) < MIB, 'the replaced object keeps its space')


def a_download_survives_the_replacement_of_its_object(bench):
    with bucket(bench, INGESTD_DATA_MEMORY='128MiB') as (daemon, listener):
        replace_during_download(bench, [daemon], listener)


@mark('ci')
def other_peers_keep_a_replaced_object_for_its_download(bench):
    cluster, (variables, listener) = Cluster(bench), listening()
    cluster.peers[0].environment |= variables | {'INGESTD_DATA_MEMORY': '128MiB', 'INGESTD_CLUSTER_ERASURE': '2+1'}
    with cluster:
        eventually(lambda: listener.request('PUT', '/bucket').status == 200, 'cannot create the bucket')
        replace_during_download(bench, cluster.peers, listener)


@mark('ci')
def slow_bodies_yield_their_memory_to_waiting_requests(bench):
    variables = {'INGESTD_DATA_MEMORY': '128MiB', 'INGESTD_LIMIT_BODY_SECONDS': '1'}
    with bucket(bench, **variables) as (_, listener), contextlib.ExitStack() as stack:
        def begin(method, path, size):
            headers = [('Content-Length', size), ('Expect', '100-continue')]
            exchange = stack.enter_context(Exchange(listener, method, path, headers))
            expect(exchange.any_head()[0] == 100, 'the body is not requested')
            return exchange

        # Together they take the whole budget of 24 MiB.
        slow = [begin('POST', '/bucket?delete', 4 * MIB) for _ in range(5)]
        slow += [begin('PUT', '/bucket/slow', MIB) for _ in range(4)]
        expect(listener.request('PUT', '/bucket/key', body=b'x').status == 200, 'a small write fails')
        ready = select.select([exchange.socket for exchange in slow], [], [], 60)[0]
        response = next(exchange for exchange in slow if exchange.socket in ready).answer()
        expect(response.status == 400 and b'RequestTimeout' in response.body, 'a slow body gets %s', response)


def a_request_fails_unless_the_bucket_has_the_expected_owner(bench):
    with bucket(bench) as (_, listener):
        owner = re.search('<ID>(.*?)</ID>', listener.request('GET', '/').body.decode())[1]
        for expected, status in ('another', 403), (owner, 200):
            response = listener.request('PUT', '/bucket/key', [('x-amz-expected-bucket-owner', expected)], b'x')
            expect(response.status == status, 'a write that expects the owner %s: %s', expected, response)


@mark('ci')
def a_version_with_very_many_paths_keeps_the_times_of_other_objects(bench):
    def edit(path):
        response = daemon.api.request('POST', path)
        expect(response.status == 200, '%s: %s', path, response)

    def modified():
        return re.search(b'<LastModified>(.*?)<', listener.request('GET', '/bucket?prefix=old').body)[1]

    with bucket(bench) as (daemon, listener):
        for name, path in ('bucket', 'old'), ('source', 'd/f'):
            added = add(daemon.api, [Entry(path, b'x')], name=name, wrap_with_directory=True, profile='unixfs-v1-2025')
            expect(added.root, 'cannot add %s: %s', name, added)
        before = modified()
        for number in range(30):
            edit(f'/edits/copy?name=source&from=source/d&to=d/c{number}')
        eventually(lambda: time.time() > datetime.fromisoformat(before.decode()).timestamp() + 1, 'the clock stands')
        edit('/edits/copy?name=bucket&from=source/d&to=tree')
        expect(modified() == before, 'an unchanged object has another time')


CHECKS = [
    a_download_survives_the_replacement_of_its_object, slow_bodies_yield_their_memory_to_waiting_requests,
    a_request_fails_unless_the_bucket_has_the_expected_owner, other_peers_keep_a_replaced_object_for_its_download,
    a_version_with_very_many_paths_keeps_the_times_of_other_objects,
]
