"""The log commands, syncs, files and transfers of each kind of write, against the budgets of RFC 0031."""

import collections
import re
import time

from catalog import mark
from cluster import MIB, Cluster, dataset
from cluster_version import expect_newest_version
from daemon import eventually, expect
from datasets.checks_edits import put
from disks.servers import Servers
from durability.checks_disk import debug_daemon
from durability.concurrent_writes import Writers, listen_on, put_parts_together
from durability.journal import NO_CHECKPOINTS
from forms import random_bytes
from operations.checks_status import metrics
from wire import API

# Too few for a merge.
WRITE_COUNT = 5
# A write that follows the previous one later than this needs a second command, and may see an abort.
SERIES_SECONDS = 1.5
# Each peer copies its audit entries and other facts at most this often, however many writes there are.
FACT_SECONDS = 5
# It would index and merge the layers of one series during the next.
NO_PERIODIC_WORK = {'INGESTD_TIMERS_REPAIR': '1h', 'INGESTD_TIMERS_HOUSEKEEPING': '1h'}
# (commands, syncs on all three peers), without those of etcd and of checkpoints.
REPLICA_BUDGETS = {
    'upload': (4, 11),
    'edit': (1, 7),
    'keyed edit': (1, 7),
    'keyed': (1, 6),
    'put': (1, 6),
    'part': (1, 10),
}
CODED_BUDGETS = {
    'upload': (6, 18),
    'edit': (1, 7),
    'keyed edit': (1, 7),
    'keyed': (1, 6),
    'put': (1, 6),
    'part': (1, 13),
}
# For three servers of four disks and 8+4. Each file that a holder stores has one signed receipt.
REFERENCE_BUDGETS = {
    'put': {'commands': 1, 'syncs': 20, 'files': 25, 'directories': 0, 'spools': 0, 'requests': 4, 'receipts': 5},
    'part': {'commands': 1, 'syncs': 51, 'files': 39, 'directories': 12, 'spools': 0, 'requests': 8, 'receipts': 12},
}
# For each object of 24 writers on three servers, and for each of 8 parts that arrive together. They include the merges,
# the confirmations of drops and the join that follow.
CONCURRENT_BUDGETS = {'put': {'commands': 0.9, 'syncs': 4}, 'part': {'commands': 7, 'syncs': 33}}
# Without what is written periodically, such as probes, facts, the clock and the manifest, roots/../roots.json.
OF_WRITES = r'\S*/(journal$|shards|staging|received|roots/(?!\.\.))'
POINT_PATTERNS = {
    'syncs': 'synchronize ' + OF_WRITES,
    'files': 'create ' + OF_WRITES,
    'directories': 'make-directory ' + OF_WRITES,
    'spools': 'create /staging',
}
METRIC_PREFIXES = {
    'requests': 'ingestd_shard_transfer_duration_seconds_count{direction="send"}',
    'receipts': 'ingestd_shard_deliveries_total',
}


class Meter:
    def __init__(self, bench, redundancy=None, cluster=None):
        # A fixed capacity keeps the free space of the machine out of the log.
        self.cluster = cluster or Cluster(bench, capacities=['2GiB'] * 3, environment=NO_CHECKPOINTS | redundancy)
        self._logs = [bench.directory / f'points-{number}' for number in range(3)]
        for peer, log in zip(self.cluster.peers, self._logs, strict=True):
            peer.program = str(debug_daemon(bench))
            peer.environment |= {
                'INGESTD_PEER_HOST': log.name,
                'INGESTD_DISK_ROOT': str(peer.directory),
                'INGESTD_DISK_POINTS': str(log),
            }
        self.coordinator = self.cluster.peers[0]
        self.clients = listen_on(self.cluster.peers)
        self.s3 = self.clients[0]

    def measure(self, write):
        """The commands of the cheapest write of a series, whether it was a series, and the syncs by file."""
        begin = time.monotonic()
        before, commands, seconds = self.settled_syncs(), [], []
        for number in range(WRITE_COUNT):
            start, index = time.monotonic(), self._applied_index()
            write(number)
            commands.append(self._applied_index() - index)
            seconds.append(time.monotonic() - start)
        syncs = self.settled_syncs() - before
        passes = len(self._logs) * ((time.monotonic() - begin) // FACT_SECONDS + 1)
        for point in [point for point in syncs if point.startswith('synchronize /facts')]:
            count = syncs.pop(point)
            expect(count <= passes or not point.endswith('.new'), '%s happened %d times', point, count)
        return min(commands), max(seconds) < SERIES_SECONDS, syncs

    def total(self, work):
        """The commands and syncs of `work`, which returns its number of writes, and of the background work."""
        before = self._quiet_costs()
        count = work()
        return {name: round(cost / count, 2) for name, cost in (self._quiet_costs() - before).items()}

    def _quiet_costs(self):
        # A join begins after one housekeeping interval without changes, and a spare upload expires after two.
        index = None
        while index != (index := self._applied_index()):
            time.sleep(2.5)
        return collections.Counter(commands=index, syncs=self.costs()['syncs'])

    def _applied_index(self):
        return int(self.coordinator.api.get_json('/state/digest')['applied_index'])

    def settled_syncs(self):
        peers = self.cluster.peers
        eventually(lambda: all(peer.names('roots') == peers[0].names('roots') for peer in peers), 'records differ')
        eventually(lambda: not any(peer.leftovers() for peer in peers), 'an upload is still open')
        return self.syncs()

    def costs(self):
        """The totals of all peers so far, once their background work has ended."""
        self.settled_syncs()
        disks = self.cluster.disks
        records = self.coordinator.names('roots')
        eventually(lambda: all(len(list(disk.path.glob('roots/*.car'))) == len(records) for disk in disks), 'no copies')
        points, values = self._points(), metrics(self.coordinator)
        return collections.Counter(
            {name: sum(bool(re.match(pattern, point)) for point in points) for name, pattern in POINT_PATTERNS.items()}
            | {
                name: sum(value for series, value in values.items() if series.startswith(prefix))
                for name, prefix in METRIC_PREFIXES.items()
            }
        )

    def _points(self):
        return [line.rpartition(' ')[0] for log in self._logs for line in log.read_text().splitlines()]

    def syncs(self):
        points = self._points()
        # The clock's reading is saved periodically, in the top folder.
        periodic = ('synchronize /clock.new', 'synchronize ')
        return collections.Counter(
            point for point in points if point.startswith('synchronize') and point not in periodic
        )


def expect_budgets(bench, redundancy, budgets):
    meter = Meter(bench, redundancy | NO_PERIODIC_WORK)
    with meter.cluster as cluster:
        s3, api = meter.s3, meter.coordinator.api
        for peer in cluster.peers:
            expect_newest_version(peer)
        s3.request('PUT', 'bucket')
        upload = s3.begin_upload('bucket/parts', {})
        for name in 'edited', 'keyed':
            put(api, {'first': name.encode()}, name=name, target='/')
        writes = {
            'upload': lambda number: cluster.add(dataset(f'upload {number}', 3 * MIB), shard_size=8 * MIB),
            'edit': lambda number: put(
                api, {f'{number}': random_bytes(f'edit {number}', 16_000)}, name='edited', target='/'
            ),
            'keyed edit': lambda number: put(
                API(api.host, api.port, [('Idempotency-Key', f'edit-{number}')]),
                {f'{number}': random_bytes(f'keyed edit {number}', 16_000)},
                name='keyed',
                target='/',
            ),
            'keyed': lambda number: put(
                API(api.host, api.port, [('Idempotency-Key', number)]),
                {f'{number}': random_bytes(f'keyed {number}', 16_000)},
                name='edited',
                target='/',
                draft='job',
            ),
            'put': lambda number: s3.request('PUT', f'bucket/{number}', body=random_bytes(f'put {number}', 16_000)),
            'part': lambda number: s3.put_part(
                'bucket/parts', upload, number + 1, random_bytes(f'part {number}', 3 * MIB)
            ),
        }
        notes, excesses = [], []
        for kind, write in writes.items():
            commands, is_series, syncs = meter.measure(write)
            notes.append(f'{kind}: {commands} commands, {syncs.total() / WRITE_COUNT:g} syncs')
            command_budget, sync_budget = budgets[kind]
            if commands > command_budget + (0 if is_series else 2) or syncs.total() > sync_budget * WRITE_COUNT:
                excesses.append(f'{notes[-1]}, {dict(syncs)}')
        bench.note = '; '.join(notes)
        expect(not excesses, 'over budget: %s', excesses)


@mark('ci')
def writes_with_two_replicas_keep_their_budgets(bench):
    expect_budgets(bench, {'INGESTD_CLUSTER_COPIES': '2'}, REPLICA_BUDGETS)


@mark('ci')
def coded_writes_keep_their_budgets(bench):
    expect_budgets(bench, {'INGESTD_CLUSTER_ERASURE': '2+1'}, CODED_BUDGETS)


def expect_shared_batches(meter):
    writers = Writers(meter.clients * 8)
    found = {
        'put': meter.total(lambda: writers.run(count=8)),
        'part': meter.total(lambda: put_parts_together(meter.s3, 'bucket/together', 8, 5 * MIB)),
    }
    expect(not writers.failures, 'writes have failed: %s', writers.failures)
    writers.expect_stored(meter.s3)
    within = [found[kind][name] <= most for kind, budget in CONCURRENT_BUDGETS.items() for name, most in budget.items()]
    expect(all(within), 'concurrent writes cost %s, not %s', found, CONCURRENT_BUDGETS)
    return found


@mark('ci')
def writes_of_the_reference_installation_keep_their_budgets(bench):
    settings = NO_CHECKPOINTS | {'INGESTD_STORAGE_CAPACITY': '2GiB'}
    meter = Meter(bench, cluster=Servers(bench, disks=4, erasure='8+4', environment=settings))
    with meter.cluster as cluster:
        for peer in cluster.peers:
            expect_newest_version(peer)
        s3 = meter.s3
        s3.request('PUT', 'bucket')
        upload = s3.begin_upload('bucket/parts', {})
        writes = {
            'put': lambda number: s3.request('PUT', f'bucket/{number}', body=random_bytes(f'put {number}', 16_000)),
            'part': lambda number: s3.put_part(
                'bucket/parts', upload, number + 1, random_bytes(f'part {number}', 8 * MIB)
            ),
        }
        found = {}
        for kind, write in writes.items():
            before = meter.costs()
            commands, is_series, _ = meter.measure(write)
            found[kind] = {name: count / WRITE_COUNT for name, count in (meter.costs() - before).items()}
            found[kind]['commands'] = commands - (0 if is_series else 2)
        bench.note = str(found)
        for kind, costs in found.items():
            budget = REFERENCE_BUDGETS[kind]
            expect(all(costs[name] <= budget[name] for name in costs), 'a %s costs %s, not %s', kind, costs, budget)
        bench.note += f'; together: {expect_shared_batches(meter)}'


@mark('ci')
def background_records_share_a_sync(bench):
    meter = Meter(bench, {'INGESTD_CLUSTER_COPIES': '1'})
    with meter.cluster as cluster:
        late = cluster.peers[-1]
        expect_newest_version(late)
        late.stop()
        for number in range(12):
            cluster.add(dataset(f'root {number}', 100), user_allocations=meter.coordinator.id)
        before = meter.syncs()
        cluster.start()
        count = (meter.settled_syncs() - before)['synchronize /journal']
        expect(count <= 3, '12 records took %d syncs of the journal', count)


CHECKS = [
    writes_with_two_replicas_keep_their_budgets,
    coded_writes_keep_their_budgets,
    writes_of_the_reference_installation_keep_their_budgets,
    background_records_share_a_sync,
]
