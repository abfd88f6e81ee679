"""The setting cluster.shard-size."""
import json

from client import Client
from cluster import MIB
from daemon import expect
from forms import random_bytes


def the_default_shard_size_applies_unless_a_request_or_dataset_has_one(bench):
    file = bench.directory / 'file'
    with bench.daemon(environment={'INGESTD_CLUSTER_SHARD_SIZE': '4MiB'}) as daemon:
        client = Client(bench, daemon.api)
        for number, (flags, count) in enumerate([
                ((), 2), (('--name', 'large', '--shard-size', '8MiB'), 1), (('--name', 'large', '--no-base'), 1)]):
            file.write_bytes(random_bytes(number, 5 * MIB))
            plan = json.loads(client.run('add', '--dry-run', '--enc', 'json', *flags, str(file))[0])
            root = client.run('add', '-Q', *flags, str(file))[0].strip()
            shards = [shard['cid'] for shard in daemon.api.get_json('/shards/' + root)['shards']]
            expect(len(shards) == count, 'with %s there are %d shards', flags, len(shards))
            expect(shards == [shard['cid'] for shard in plan['shards']], 'with %s the plan was %s', flags, plan)


CHECKS = [the_default_shard_size_applies_unless_a_request_or_dataset_has_one]
