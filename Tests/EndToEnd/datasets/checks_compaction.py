"""Compaction removes exactly the blocks that no version needs, whatever happens meanwhile."""
import concurrent.futures
import contextlib
import json
import shutil
import signal
import subprocess
import threading
import time

import archives
from catalog import mark
from durability.checks_damage import forget_state
from durability.checks_disk import debug_daemon
from durability.checks_restore import run
from uploads.checks_resume import Resumable
from datasets.checks_reuse import SHARD_BYTES, blocks_of, edited, expect_files, first_version, partial_car, upload
from client import DONE, PARTIAL, Client
from cluster import Cluster, copies, entries
from daemon import CheckFailed, eventually, expect
from forms import add
from standing import ANY_ERROR, expects_errors
from wire import WireError


def compact(bench, daemon, *flags, status=DONE):
    return json.loads(Client(bench, daemon.api).run('compact', *flags, '--enc', 'json', status=status)[0])


def stored_blocks(daemon):
    daemon.expect_agreement()
    return {cid for path in daemon.shard_paths for cid in archives.Shard(path.read_bytes()).blocks}


def compaction_keeps_exactly_the_live_blocks(bench):
    versions = [first_version()]
    for numbers in [0, 4, 8], [1, 5]:
        versions.append(edited(versions[-1], 'edit', numbers))
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        first = upload(daemon.api, versions[0])['cid']
        second = upload(daemon.api, versions[1], base=first)['cid']
        third = upload(daemon.api, versions[2], base=second)['cid']
        unreachable = dict([archives.block_of(archives.RAW, b'retained')])
        Resumable(daemon, format='car', base=third).send(partial_car(third, unreachable))
        live = blocks_of(daemon, second) | blocks_of(daemon, third) | unreachable
        dead = sum(len(block) for cid, block in blocks_of(daemon, first).items() if cid not in live)
        expect(compact(bench, daemon, '--all')['shards'] == 0, 'a pinned version was compacted')

        holder = Resumable(daemon, base=first)
        daemon.unpin(first)
        client.run('pin', 'rm', second)
        expect(compact(bench, daemon, '--all', status=PARTIAL)['shards'] == 0, 'an open base was compacted')
        daemon.api.request('DELETE', holder.path)
        expect(compact(bench, daemon)['shards'] == 0, 'mostly live shards were compacted')
        for flags in ['--dry-run'], []:
            report = compact(bench, daemon, '--all', *flags)
            expect(report['reclaimed_bytes'] == dead, '%d bytes are dead: %s', dead, report)
        client.run('pin', 'restore', second)
        expect(stored_blocks(daemon) == set(live), 'the shards do not hold exactly the live blocks')
        for root, files in (second, versions[1]), (third, versions[2]):
            expect_files(daemon, root, files)
            daemon.unpin(root)
        daemon.expect_empty()


def sparse_shards_are_compacted_in_the_background(bench):
    old = first_version()
    new = edited(old, 'second', [number for number in range(16) if number % 4])
    with bench.daemon() as daemon:
        base = upload(daemon.api, old)['cid']
        before = set(daemon.shard_paths)
        root = upload(daemon.api, new, base=base)['cid']
        daemon.unpin(base)
        eventually(lambda: not before & set(daemon.shard_paths), 'sparse shards remain')
        expect(stored_blocks(daemon) == set(blocks_of(daemon, root)), 'dead blocks remain')


@mark('ci')
def versions_survive_restore_and_rebuild(bench):
    old = first_version()
    new = edited(old, 'second', [0, 4])
    backup, receipt = bench.directory / 'backup', bench.directory / 'receipt'
    with bench.daemon() as daemon:
        base = upload(daemon.api, old)['cid']
        root = upload(daemon.api, new, base=base)['cid']
        run(daemon, 'backup', backup)
        for command in ['restore', backup], ['rebuild']:
            daemon.stop()
            forget_state(daemon)
            run(daemon, *command)
            client = Client(bench, daemon.start().api)
            client.run('verify', '--all')
            expect_files(daemon, base, old)
            expect_files(daemon, root, new)
        client.run('recovery', 'finish')
        receipt.write_text(client.run('receipt', 'get', root)[0])
        client.run('receipt', 'verify', receipt)
        daemon.unpin(base)
        compact(bench, daemon, '--all')
        expect(stored_blocks(daemon) == set(blocks_of(daemon, root)), 'dead blocks remain')


def compact_until_failure(daemon):
    with contextlib.suppress(WireError, OSError):
        daemon.api.request('POST', '/compact?all=true')
        eventually(lambda: not daemon.api.get_json('/compact')['running'], 'the compaction does not complete')
        daemon.expect_agreement()


@expects_errors(ANY_ERROR)
@mark('full')
def a_power_failure_at_any_step_of_compaction_loses_nothing(bench):
    old = first_version(count=8)
    new = edited(old, 'second', [0])
    saved, undo, log = (bench.directory / name for name in ('saved', 'undo', 'points'))
    with bench.daemon() as daemon:
        base = upload(daemon.api, old)['cid']
        root = upload(daemon.api, new, base=base)['cid']
        live = set(blocks_of(daemon, root))
        daemon.unpin(base)
        daemon.expect_agreement()
    shutil.copytree(daemon.directory, saved)
    daemon.program = str(debug_daemon(bench))
    seam = {'INGESTD_DISK_ROOT': str(daemon.directory), 'INGESTD_DISK_UNDO': str(undo)}
    daemon.environment = seam | {'INGESTD_DISK_POINTS': str(log)}
    daemon.start().expect_agreement()
    startup = len(log.read_text().splitlines())
    compact_until_failure(daemon)
    daemon.kill()
    failures = 0
    for point in log.read_text().splitlines()[startup:]:
        bench.note = point
        for directory in daemon.directory, undo:
            shutil.rmtree(directory, ignore_errors=True)
        shutil.copytree(saved, daemon.directory)
        undo.mkdir()
        daemon.environment = seam | {'INGESTD_DISK_FAULT': 'lost@' + point}
        try:
            daemon.start()
        except CheckFailed:
            # A background worker can reach the point before the daemon listens.
            if daemon.wait() != -signal.SIGKILL:
                raise
        else:
            compact_until_failure(daemon)
        with contextlib.suppress(subprocess.TimeoutExpired):
            failures += daemon.process.wait(1) != 0
        daemon.kill()
        daemon.environment = {}
        expect_files(daemon.start(), root, new)
        compact(bench, daemon, '--all')
        expect(stored_blocks(daemon) == live, 'after a failure at %s, other blocks are stored', point)
        daemon.unpin(root)
        daemon.expect_empty()
        daemon.kill()
    bench.note = f'{failures} power failures'
    expect(failures >= 10, 'only %s', bench.note)


class Race:
    """Adds, removals, expiry and compaction on a cluster, with a reader of the newest version."""

    def __init__(self, bench, cluster):
        self.bench, self.cluster = bench, cluster
        # Never killed, so that every failed read is a defect.
        self.stable = cluster.peers[0]
        self.newest = upload(self.stable.api, first_version(), **copies(2))['cid']
        self.contents = {self.newest: first_version()}
        self.has_ended = threading.Event()

    def repeat(self, step):
        count = 0
        while not self.has_ended.wait(0.05):
            count += bool(step(count))
        return count

    def add(self, count):
        base = self.newest
        files = edited(self.contents[base], count, self.bench.random.sample(range(16), 3))
        added = add(self.stable.api, entries(files), base=base, cid_version=1, shard_size=SHARD_BYTES, **copies(2))
        if not added.root:
            expect(added.answer.status in (409, 503), 'the upload failed: %s', added)
            return False
        self.contents[added.root] = files
        self.newest = added.root
        if count % 2:
            self.stable.unpin(base)
        else:
            self.stable.api.request('POST', f'/pins/{base}?update=true&expire-in=1s')
        self.has_ended.wait(self.bench.random.random() * 2)
        return True

    def read(self, count):
        root, name = self.newest, f'file-{count % 16}'
        response = self.stable.api.get(f'/ipfs/{root}/{name}')
        expect(response.body == self.contents[root][name] or root != self.newest, 'reading failed: %s', response)
        return True

    def compact(self, _):
        self.has_ended.wait(0.5)
        # The peer may be down.
        with contextlib.suppress(WireError, OSError):
            api = self.bench.random.choice(self.cluster.peers).api
            return api and api.request('POST', '/compact?all=true').status == 200

    def kill(self, count):
        self.has_ended.wait(3)
        victim = self.cluster.peers[1 + count % 2]
        victim.api.request('POST', '/compact?all=true')
        time.sleep(self.bench.random.random() / 4)
        victim.kill()
        if count % 3 == 0:
            eventually(lambda: self.stable.states()[victim.id] != 'up', 'the peer is not reported down')
            # Longer than the grace period, so that repair starts.
            self.has_ended.wait(3)
        self.cluster.start()
        return True


@mark('full')
def versions_survive_races_and_kills(bench):
    settings = {'INGESTD_TIMERS_' + name: '1s' for name in ('HOUSEKEEPING', 'LIVENESS', 'REPAIR')}
    with Cluster(bench, peers=3, environment=settings | {'INGESTD_CLUSTER_GRACE_PERIOD': '1s'}) as cluster:
        race = Race(bench, cluster)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            futures = [pool.submit(race.repeat, step) for step in (race.add, race.read, race.compact, race.kill)]
            concurrent.futures.wait(futures, timeout=60, return_when=concurrent.futures.FIRST_EXCEPTION)
            race.has_ended.set()
        adds, reads, _, kills = (future.result() for future in futures)
        switches = sum('compacted shards' in line for peer in cluster.peers for line in peer.log)
        bench.note = f'{adds} versions, {reads} reads, {switches} compactions, {kills} kills'
        expect(adds and reads and switches and kills, 'the race was idle: %s', bench.note)
        eventually(lambda: list(race.stable.pins()) == [race.newest], 'old versions do not expire')
        cluster.expect_reads(race.newest, race.contents[race.newest])
        race.stable.unpin(race.newest)
        cluster.expect_empty()
        cluster.checked_states()


CHECKS = [
    compaction_keeps_exactly_the_live_blocks, sparse_shards_are_compacted_in_the_background,
    versions_survive_restore_and_rebuild, a_power_failure_at_any_step_of_compaction_loses_nothing,
    versions_survive_races_and_kills]
