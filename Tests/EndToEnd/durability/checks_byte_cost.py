"""What large transfers hash, read and spool on three servers of four disks with 8+4 (RFC 0048)."""

import collections
import contextlib
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from catalog import mark
from client import Client
from cluster import MIB, dataset
from cluster_version import expect_newest_version
from daemon import expect
from disks.servers import Servers
from durability.concurrent_writes import listen_on, put_parts_together
from operations.checks_status import metrics
from trees import synchronize
from uploads.checks_streaming import PausedUpload, streaming_cluster
from wire import Exchange

# A fixed capacity keeps the free space of the machine out of the log.
SETTINGS = {'INGESTD_DATA_MEMORY': '256MiB', 'INGESTD_STORAGE_CAPACITY': '2GiB', 'INGESTD_CLUSTER_SHARD_SIZE': '64MiB'}
COUNTERS = {
    'hashed': 'ingestd_hashed_bytes_total',
    'lanes': 'ingestd_hash_lane_bytes_total',
    'read': 'ingestd_shard_read_bytes_total',
    'applied': 'ingestd_log_applied_index',
    'hedges': 'ingestd_hedged_reads_total',
    'spooled': 'ingestd_shard_deliveries_total{source="spool"}',
}
# Hashed and read bytes per byte of content at most, and the share of the lanes in use at least. Sharing lanes between
# requests depends on timing, so the last figure is what the requests reach alone.
BUDGETS = {
    'upload': (1.05, 0.02, 0.6),
    'read': (1.05, 1.02, 0.6),
    'add': (1.05, 0.02, 0.4),
    'get': (1.05, 1.02, 0.45),
    'parts and their read': (2.1, 1.05, 0.4),
}
# Indexes and other small shards have five replicas each, which are sent once they are complete.
SMALL_FILES = {'upload': 10, 'read': 0, 'add': 10, 'get': 0, 'parts and their read': 20}
# The add has eight streams, and each opens, reserves and seals.
MOST_COMMANDS = 75
BATCH_BYTES = 16 * MIB
# With both, up to eight blocks rightly take the kernel with two lanes.
HAS_TWO_KERNELS = {'sha_ni', 'avx512f'} <= set(Path('/proc/cpuinfo').read_text().split())


@contextlib.contextmanager
def reference_installation(bench):
    # Without the tests' short timers, no join or capacity report adds to the counts.
    timers = dict.fromkeys(('INGESTD_TIMERS_HOUSEKEEPING', 'INGESTD_TIMERS_CAPACITY'), '10m')
    cluster = Servers(bench, disks=4, erasure='8+4', environment=SETTINGS | timers)
    clients = listen_on(cluster.peers)
    with cluster:
        for server in cluster.peers:
            expect_newest_version(server)
        yield cluster, clients


def counts(cluster):
    values = [metrics(server) for server in cluster.peers]
    return collections.Counter({name: sum(one.get(series, 0) for one in values) for name, series in COUNTERS.items()})


def begin_put(server, path, content, sent):
    exchange = Exchange(server.api, 'PUT', f'/add/{path}', [('Content-Length', str(len(content)))])
    exchange.send(content[:sent])
    return exchange


def end_put(exchange, rest=b''):
    with exchange:
        exchange.send(rest)
        answer = exchange.answer()
    expect(answer.status in (200, 201), 'an upload failed: %s', answer)


@mark('ci')
def large_transfers_fill_the_lanes_and_read_each_byte_once(bench):
    notes = []

    @contextlib.contextmanager
    def budget(name, byte_count):
        before = counts(cluster)
        yield
        found = counts(cluster) - before
        hashed, read = found['hashed'] / byte_count, found['read'] / byte_count
        filled, commands = found['hashed'] / found['lanes'], found['applied'] / len(cluster.peers)
        notes.append(f'{name}: hashed {hashed:.2f}, read {read:.2f}, lanes {filled:.2f}, {commands:.0f} commands')
        most_hashed, most_read, least_filled = BUDGETS[name]
        # On a busy machine a holder can really be overdue. A unit test covers when a read is hedged.
        most_read += 2 * found['hedges'] * BATCH_BYTES / byte_count
        expect(1 <= hashed <= most_hashed and read <= most_read, 'over budget: %s', notes)
        expect(filled >= least_filled or HAS_TWO_KERNELS, 'too many lanes are idle: %s', notes)
        expect(commands <= MOST_COMMANDS, 'too many log commands: %s', notes)
        expect(found['spooled'] <= SMALL_FILES[name], '%s sent %d files from the spool', name, found['spooled'])

    with reference_installation(bench) as (cluster, s3):
        content = os.urandom(96 * MIB)
        with budget('upload', len(content)):
            end_put(begin_put(cluster.peers[0], 'large/file', content, len(content)))
        with budget('read', len(content)):
            expect(s3[1].request('GET', 'large/file').body == content, 'the object differs from its upload')

        client, copy = Client(bench, cluster.peers[0].api), bench.directory / 'copy'
        files = {str(number): os.urandom(32 * MIB) for number in range(4)}
        with budget('add', 128 * MIB):
            client.add('--name', 'tree', synchronize(bench.directory / 'tree', files))
        with budget('get', 128 * MIB):
            client.run('get', 'tree', '-o', copy)
        expect(all((copy / name).read_bytes() == data for name, data in files.items()), 'the copy differs')

        with budget('parts and their read', 48 * MIB):
            put_parts_together(s3[0], 'large/parts', 6, 8 * MIB)
    bench.note = '; '.join(notes)


@mark('ci')
def sixteen_coded_uploads_finish_on_a_small_budget(bench):
    with reference_installation(bench) as (cluster, s3), ThreadPoolExecutor(16) as pool:
        server, contents = cluster.peers[0], [os.urandom(24 * MIB) for _ in range(16)]
        exchanges = list(pool.map(lambda n: begin_put(server, f'set{n}/file', contents[n], -1), range(16)))
        list(pool.map(end_put, exchanges, [content[-1:] for content in contents]))
        for number, content in enumerate(contents):
            expect(s3[1].request('GET', f'set{number}/file').body == content, 'set%d differs from its upload', number)
        peak = Path(f'/proc/{server.process.pid}/status').read_text().split('VmHWM:')[1].split()[0]
        bench.note = f'{counts(cluster)["spooled"]:.0f} files from the spool, peak {int(peak) >> 10} MiB'


@mark('ci')
def a_frozen_holder_delays_no_other_upload(bench):
    with streaming_cluster(bench, 3) as cluster, ThreadPoolExecutor(1) as pool:
        coordinator, frozen, healthy = cluster.peers
        stuck = PausedUpload(cluster, 'stuck', erasure='2+1')
        frozen.process.send_signal(signal.SIGSTOP)
        try:
            sending = pool.submit(stuck.send_rest)
            files, holders = dataset('other', 20 * MIB), f'{coordinator.id},{healthy.id}'
            root = cluster.add(files, replication_min=2, replication_max=2, user_allocations=holders)
            expect(not metrics(coordinator).get(COUNTERS['spooled']), 'the other upload was not streamed')
        finally:
            frozen.process.send_signal(signal.SIGCONT)
        sending.result()
        stuck.exchange.close()
        cluster.expect_reads(root, files, [healthy])


CHECKS = [
    large_transfers_fill_the_lanes_and_read_each_byte_once,
    sixteen_coded_uploads_finish_on_a_small_budget,
    a_frozen_holder_delays_no_other_upload,
]
