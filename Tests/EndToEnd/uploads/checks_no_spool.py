"""Shards whose streams are their only copy, on three servers of four disks with 4+2 (RFC 0019).

Whatever holders are killed, frozen, full or briefly cut off within a shard, the upload succeeds with its usual
protection. If more files are lost than the code tolerates, it fails and replaces nothing. SPOOL_SEEDS sets the number
of seeds, of which the first is --seed.
"""

import collections
import contextlib
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor

from catalog import mark
from client import Client
from cluster import MIB, expect_in_time
from cluster_version import expect_newest_version
from daemon import eventually, expect
from disks.servers import Servers
from forms import random_bytes
from history.checks_late_writes import frozen
from history.links import Link
from operations.checks_status import metrics
from standing import ANY_ERROR, expects_errors
from trees import synchronize
from wire import Exchange, WireError, query

SETTINGS = {'INGESTD_DATA_MEMORY': '256MiB', 'INGESTD_STORAGE_CAPACITY': '4GiB'}
SIZE = 56 * MIB
# The last one loses more files than the code tolerates.
FAULTS = 'flap', 'kill', 'lost responses', 'freeze', 'flap and disks', 'freeze both', 'unwritable', 'three disks'


@contextlib.contextmanager
def linked_servers(bench, **settings):
    """The servers reach each other through `server.link`."""
    cluster = Servers(bench, disks=4, environment=SETTINGS | settings)
    for server in cluster.peers:
        server.link = Link(int(server.address.rpartition(':')[2]))
        server.environment['INGESTD_CLUSTER_ADVERTISE'] = f'127.0.0.1:{server.link.port}'
    with cluster:
        for server in cluster.peers:
            expect_newest_version(server)
        yield cluster


def deliveries(server, source):
    return metrics(server).get(f'ingestd_shard_deliveries_total{{source="{source}"}}', 0)


def spools(server):
    return list(server.directory.glob('staging/*/*'))


def begin_put(server, name, content, sent):
    exchange = Exchange(server.api, 'PUT', query(f'/add/{name}/file'), [('Content-Length', str(len(content)))])
    exchange.send(content[:sent])
    return exchange


def end_put(exchange, rest):
    """Returns the response. A server that fails the upload may not read the rest."""
    with exchange:
        with contextlib.suppress(WireError):
            exchange.send(rest)
        return exchange.answer()


def expect_protected(cluster, name, content):
    def find():
        table = cluster.running[0].api.get_json(f'/shards/{name}')
        return None if table['health'] == 'healthy' else f'{name} is not protected: {table}'

    expect_in_time(find)
    cluster.running[-1].expect_reads(f'{name}/file', content)


class Faults:
    """Each method is a context during which the rest of the upload is sent."""

    def __init__(self, cluster, draw):
        self.cluster, self.draw = cluster, draw
        self.others = draw.sample(cluster.peers[1:], 2)

        def find_holders():
            holders = [disk for disk in cluster.disks if list(disk.path.glob('staging/*/*'))]
            return holders if len(holders) == 6 else None

        self.holders = draw.sample(eventually(find_holders, 'the shard is not streamed to six disks'), 6)

    @contextlib.contextmanager
    def _for_seconds(self, fault, seconds):
        """Ends the fault while the upload may be waiting for that."""
        with contextlib.ExitStack() as stack:
            stack.enter_context(fault)
            timer = threading.Timer(seconds, stack.close)
            timer.start()
            try:
                yield
            finally:
                timer.join()

    @contextlib.contextmanager
    def _cut(self, direction):
        for server in self.others:
            setattr(server.link, direction, lambda _: None)
        yield
        for server in self.others:
            server.link.heal()

    @contextlib.contextmanager
    def _unmounted(self, disks):
        ids = [disk.id for disk in disks]
        for disk in disks:
            disk.unmount()
        yield
        self.cluster.peers[0].expect_disks('failed', ids)
        for disk in disks:
            disk.mount()
        self.cluster.start()

    def flap(self):
        return self._for_seconds(self._cut('on_request'), self.draw.uniform(0.2, 4))

    def lost_responses(self):
        return self._for_seconds(self._cut('on_response'), self.draw.uniform(0.2, 4))

    def freeze(self):
        return self._for_seconds(frozen(self.others[0]), self.draw.uniform(1, 8))

    @contextlib.contextmanager
    def freeze_both(self):
        with self._for_seconds(frozen(self.others[0]), 4), self._for_seconds(frozen(self.others[1]), 3):
            yield

    @contextlib.contextmanager
    def kill(self):
        self.others[0].kill()
        yield
        self.cluster.start()

    @contextlib.contextmanager
    def flap_and_disks(self):
        with self._unmounted(self.holders[:2]), self.flap():
            yield

    @contextlib.contextmanager
    def unwritable(self):
        """The disks stay online, but cannot create the marker that completes their file."""
        folders = [disk.path / 'received' for disk in self.holders[: self.draw.randint(1, 2)]]
        for folder in folders:
            folder.rename(folder.with_name('received.away'))
            folder.touch()
        yield
        for folder in folders:
            folder.unlink()
            folder.with_name('received.away').rename(folder)
        self.cluster.start()

    def three_disks(self):
        return self._unmounted(self.holders[:3])


def run_trial(cluster, seed):
    draw, fault, name = random.Random(seed), FAULTS[seed % len(FAULTS)], f'set{seed}'
    coordinator = cluster.peers[0]
    old, content = random_bytes(f'old {seed}', 1000), random_bytes(seed, SIZE)
    expect(end_put(begin_put(coordinator, name, old, 0), old).status in (200, 201), 'the first version is refused')
    # Hashing holds back up to 16 MiB, so the shard is open on its holders from about here.
    sent = draw.choice([SIZE - 1, draw.randrange(30 * MIB, SIZE)])
    exchange = Exchange(coordinator.api, 'PUT', query(f'/add/{name}/file', no_base=True), [('Content-Length', SIZE)])
    exchange.send(content[:sent])
    faults = Faults(cluster, draw)
    expect(not spools(coordinator), 'seed %d: the shard has a spool', seed)
    with getattr(faults, fault.replace(' ', '_'))():
        answer = end_put(exchange, content[sent:])
    if fault == 'three disks':
        expect(answer.status == 503 and b'nothing was replaced' in answer.body, 'seed %d: %s', seed, answer)
        expect_protected(cluster, name, old)
    else:
        expect(answer.status in (200, 201), 'seed %d, %s after %d bytes: %s', seed, fault, sent, answer)
        expect_protected(cluster, name, content)
    coordinator.api.request('DELETE', query(f'/catalog/{name}', keep_for='none'))
    return fault


@expects_errors(ANY_ERROR)
@mark('full', reduced=True)
def an_upload_without_a_spool_survives_what_its_code_tolerates(bench):
    count = int(os.environ.get('SPOOL_SEEDS', bench.scaled(3 * len(FAULTS), reduced=3)))
    with linked_servers(bench) as cluster:
        seeds = range(bench.options.seed, bench.options.seed + count)
        faults = collections.Counter(run_trial(cluster, seed) for seed in seeds)
        bench.note = f'{dict(faults)}; {deliveries(cluster.peers[0], "holders"):.0f} files rebuilt'


@mark('full')
def an_idle_shard_is_sealed_and_outlasts_a_restart_of_its_holders(bench):
    content = random_bytes('idle', SIZE)
    with linked_servers(bench) as cluster:
        coordinator = cluster.peers[0]
        exchange = begin_put(coordinator, 'set', content, 30 * MIB)
        expect(not spools(coordinator), 'the shard has a spool')
        eventually(
            lambda: any(upload.get('sealed_bytes') for upload in coordinator.api.get_lines('/uploads')),
            'the idle shard stays open',
        )
        for server in cluster.peers[1:]:
            server.stop()
            cluster.start()
        answer = end_put(exchange, content[30 * MIB :])
        expect(answer.status in (200, 201), 'the upload failed: %s', answer)
        expect_protected(cluster, 'set', content)


@mark('full')
def an_add_continues_from_its_sealed_shards_when_its_server_restarts(bench):
    content = random_bytes('add', 120 * MIB)
    tree = synchronize(bench.directory / 'tree', {'file': content})
    with linked_servers(bench) as cluster:
        coordinator = cluster.peers[0]
        # The client must find the server at the same address.
        address = f'127.0.0.1:{coordinator.api.port}'
        command = Client(bench, coordinator.api).start('add', '--name', 'set', '--limit-upload', '20MiB', tree)

        def has_acknowledged():
            streams = [one for upload in coordinator.api.get_lines('/uploads') for one in upload.get('streams', [])]
            return any(coordinator.api.get_json(f'/uploads/{one}').get('offset') for one in streams)

        eventually(has_acknowledged, 'no stream has acknowledged a unit')
        expect(not spools(coordinator), 'a stream has a spool')
        coordinator.kill()
        coordinator.start(address)
        command.end()
        expect_protected(cluster, 'set', content)


@mark('full', release_build=True)
def sixty_four_uploads_take_no_more_memory_than_the_manual_says(bench):
    size, filler = 24 * MIB, random_bytes('filler', 24 * MIB)

    def content(number):
        return b''.join(b'%8d' % number + filler[start + 8 : start + MIB // 4] for start in range(0, size, MIB // 4))

    def upload(number):
        body = content(number)
        answer = end_put(begin_put(coordinator, f'set{number}', body, 0), body)
        expect(answer.status in (200, 201), 'upload %d failed: %s', number, answer)

    with linked_servers(bench, INGESTD_API_MAX_UPLOADS='64') as cluster, ThreadPoolExecutor(64) as pool:
        coordinator = cluster.peers[0]
        list(pool.map(upload, range(64)))
        peak = coordinator.peak_memory // MIB
        cluster.peers[1].expect_reads('set63/file', content(63))
    bench.note = f'peak of {peak} MiB'
    # The budget, and what the sizing page allows for each upload with 4+2.
    expect(peak < 256 + 64 * 19, bench.note)


CHECKS = [
    an_upload_without_a_spool_survives_what_its_code_tolerates,
    an_idle_shard_is_sealed_and_outlasts_a_restart_of_its_holders,
    an_add_continues_from_its_sealed_shards_when_its_server_restarts,
    sixty_four_uploads_take_no_more_memory_than_the_manual_says,
]
