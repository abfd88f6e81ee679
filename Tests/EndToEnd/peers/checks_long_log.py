"""Linearizable reads while etcd holds many commands."""
import base64
import collections
import json
from concurrent.futures import ThreadPoolExecutor

from catalog import mark
from cluster import Cluster, dataset
from daemon import expect

COMMANDS, CLIENTS = 10_000, 64
MISSING = 'b' + base64.b32encode(bytes([1, 0x55, 0x12, 32]) + bytes(32)).decode().lower().rstrip('=')


def command_count(etcd):
    request = {'key': 'AA==', 'range_end': 'AA==', 'keys_only': True}
    found = json.loads(etcd.api.request('POST', '/v3/kv/range', body=json.dumps(request).encode()).body)
    return sum(b'/log/' in base64.b64decode(entry['key']) for entry in found['kvs'])


@mark('full')
def a_missing_block_is_404_for_64_clients_with_a_long_log(bench):
    with Cluster(bench) as cluster, ThreadPoolExecutor(CLIENTS) as pool:
        def upload(seed):
            # Each shard takes one command to reserve it and one to seal it.
            cluster.add(dataset(seed, 160 * 15_000), shard_size=16_384, chunker='size-15000')

        while (count := command_count(cluster.etcd)) < COMMANDS:
            list(pool.map(upload, [f'{count}-{number}' for number in range(8)]))
        api = cluster.peers[0].api
        responses = pool.map(api.get, [f'/ipfs/{MISSING}?format=raw'] * (4 * CLIENTS))
        statuses = collections.Counter(response.status for response in responses)
        expect(statuses == {404: 4 * CLIENTS}, 'statuses with %d commands in the log: %s', count, dict(statuses))


CHECKS = [a_missing_block_is_404_for_64_clients_with_a_long_log]
