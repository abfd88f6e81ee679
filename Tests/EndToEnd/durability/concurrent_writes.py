"""S3 clients that write at the same time."""

import hashlib
import http.client
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

from calls import Refused
from daemon import expect
from forms import random_bytes
from operations.checks_status import metrics
from s3_clients import listening
from s3_requests import S3Client


def listen_on(peers):
    """Gives each peer an S3 listener at its next start, and returns their clients."""
    clients = []
    for peer in peers:
        environment, api = listening()
        peer.environment |= environment
        clients.append(S3Client(api))
    return clients


def total_of(peers, metric):
    return sum(metrics(peer).get(metric, 0) for peer in peers)


class Writers:
    """One thread for each client, which puts new keys into `bucket`."""

    def __init__(self, clients):
        self._clients, self._numbers = clients, itertools.count()
        self.stored, self.failures, self.stop = [], [], threading.Event()

    def through(self, clients):
        """Continues with other clients."""
        self._clients = clients
        return self

    def run(self, count=None):
        """Each writer puts `count` objects, or continues until `stop` is set. Returns the number of stored ones."""
        before = len(self.stored)
        with ThreadPoolExecutor(len(self._clients)) as pool:
            list(pool.map(lambda client: self._write(client, count), self._clients))
        return len(self.stored) - before

    def _write(self, client, count):
        for _ in itertools.count() if count is None else range(count):
            if self.stop.is_set():
                return
            key = f'key{next(self._numbers)}'
            try:
                # A conditional write would not be forwarded.
                client.request('PUT', f'bucket/{key}', body=random_bytes(key, 2000))
                self.stored.append(key)
            except Refused as refusal:
                self.failures.append(refusal)

    def expect_stored(self, client):
        listed = client.objects('bucket')
        for key in self.stored:
            etag = listed.get(key, {}).get('ETag', '').strip('"')
            expect(etag == hashlib.md5(random_bytes(key, 2000)).hexdigest(), '%s is listed as %s', key, listed.get(key))
        for key in self.stored[::25]:
            expect(client.request('GET', f'bucket/{key}').body == random_bytes(key, 2000), '%s has changed', key)


def put_parts_together(client, path, count, byte_count):
    """Uploads an object whose parts all end at the same moment, and returns their number."""
    upload, parts = client.begin_upload(path, {}), [random_bytes(f'{path} {n}', byte_count) for n in range(count)]
    connections = []
    for number, part in enumerate(parts, 1):
        target, _ = client.prepare('PUT', path, {'uploadId': upload, 'partNumber': number})
        connection = http.client.HTTPConnection(client.api.host, client.api.port, timeout=120)
        connection.request('PUT', target, part[:-1], {'Content-Length': str(byte_count)})
        connections.append(connection)
    for connection, part in zip(connections, parts, strict=True):
        connection.send(part[-1:])
    for connection in connections:
        response = connection.getresponse()
        expect(response.status == 200, 'a part got %d: %s', response.status, response.read())
        connection.close()
    client.complete_upload(path, upload, parts)
    expect(client.request('GET', path).body == b''.join(parts), 'the object differs from its parts')
    return count
