"""A disk fails alone: at startup and under load, by fault injection and on real file systems."""
import concurrent.futures
import contextlib
import itertools
import shutil
import signal
import socket
import subprocess
import threading
import time

from catalog import mark
from client import Client
from cluster import dataset, entries, expect_in_time
from daemon import CheckSkipped, eventually, expect
from disks.servers import Disk, Server, Servers, server
from durability.checks_disk import debug_daemon
from forms import add
from standing import ANY_ERROR, DISK_FAULTS, expects_errors
from uploads.checks_space import fill_disk, small_disk

MIB = 1 << 20
FILE_BYTES = 300_000
SHORT_TIMERS = {'INGESTD_TIMERS_DISK_PROBE': '1s', 'INGESTD_TIMERS_DISK_TIMEOUT': '8s'}
# The kind that GET /disks reports for each fault.
KINDS = {'unmounted': 'missing', 'read-only': 'read-only', 'errors': 'errors', 'hung': 'hung', 'frozen': 'hung'}
HANG_SECONDS, REQUEST_SECONDS = 300, 40


class Faults:
    """Breaks the disks of daemons that have `environment`; see Sources/PosixIO/InjectedFaults.swift."""

    def __init__(self, bench):
        bench.options.daemon = debug_daemon(bench)
        self._file, self._faults = bench.directory / 'faults', {}
        self.environment = {'INGESTD_DISK_FAULTS': str(self._file)}

    def set(self, fault, *disks):
        self._faults.update({disk.path: fault for disk in disks})
        new = self._file.with_suffix('.new')
        new.write_text(''.join(f'{fault} {path}\n' for path, fault in self._faults.items()))
        new.rename(self._file)

    @contextlib.contextmanager
    def broken(self, fault, disk):
        if fault == 'unmounted':
            disk.unmount()
            yield
            disk.mount()
        else:
            self.set(fault, disk)
            yield
            self.set('healthy', disk)

    def expect_no_misplaced_calls(self):
        log = self._file.with_suffix('.misplaced')
        calls = log.read_text().splitlines() if log.exists() else []
        expect(not calls, 'system calls outside the pool of their disk: %s', calls[:10])


def upload(daemon, files):
    added = add(daemon.api, entries(files))
    expect(added.root, 'an upload failed: %s', added)
    return added.root


class Stored:
    """Datasets with files on every disk, and the identity of those files."""

    def __init__(self, daemon, disks):
        self.datasets, self._disks = {}, disks
        while not all(disk.shard_paths for disk in disks):
            files = dataset(f'stored {len(self.datasets)}', FILE_BYTES)
            self.datasets[upload(daemon, files)] = files
            expect(len(self.datasets) < 50, 'some disk gets no files')
        self._stamps = [disk.shard_stamps() for disk in disks]

    def expect_readable(self, daemon):
        for root, files in self.datasets.items():
            for name, content in files.items():
                daemon.expect_reads(f'{root}/{name}', content)

    def expect_not_copied(self):
        cids = {name.partition('.')[0] for stamps in self._stamps for name in stamps}
        for disk, before in zip(self._disks, self._stamps, strict=True):
            now = {name: stamp for name, stamp in disk.shard_stamps().items() if name.partition('.')[0] in cids}
            expect(now == before, 'files on %s were rewritten or copied: %s', disk.path, now.items() ^ before.items())


class Load:
    """Uploads and reads continuously. Every request must succeed."""

    def __init__(self, daemon, stored, pause=0.3):
        self._daemon, self._stored, self._pause = daemon, stored, pause
        self._stop = threading.Event()
        self._counts = {self._upload: 0, self._read: 0}
        self._numbers = itertools.count()
        self.slowest = 0

    def __enter__(self):
        self._pool = concurrent.futures.ThreadPoolExecutor()
        self._loops = [self._pool.submit(self._repeat, step) for step in self._counts]
        self.advance()
        return self

    def __exit__(self, kind, *_):
        self._stop.set()
        self._pool.shutdown(wait=kind is None)
        if kind is None:
            for loop in self._loops:
                loop.result()

    def advance(self, count=2):
        """Waits for so many more uploads and reads."""
        before = dict(self._counts)

        def has_advanced():
            for loop in filter(concurrent.futures.Future.done, self._loops):
                loop.result()
            return all(self._counts[step] >= before[step] + count for step in before)
        eventually(has_advanced, 'requests do not complete')

    def _repeat(self, step):
        while not self._stop.wait(self._pause):
            step()
            self._counts[step] += 1

    def _timed(self, request, *arguments):
        start = time.monotonic()
        result = request(*arguments)
        self.slowest = max(self.slowest, time.monotonic() - start)
        return result

    def _upload(self):
        files = dataset(f'load {id(self)} {next(self._numbers)}', FILE_BYTES)
        self._read_dataset(self._timed(upload, self._daemon, files), files)

    def _read(self):
        datasets = list(self._stored.datasets.items())
        self._read_dataset(*datasets[self._counts[self._read] % len(datasets)])

    def _read_dataset(self, root, files):
        for name, content in files.items():
            self._timed(self._daemon.expect_reads, f'{root}/{name}', content)


def expect_fault(daemon, disk_id, path, kind):
    """Waits until the disk is listed with that fault, and health names its path."""
    def find():
        listed = daemon.listed_disks()[disk_id]
        if (listed['state'], listed.get('fault', {}).get('kind')) != ('failed', kind):
            return f'the disk is not {kind}: {listed}'
        issues = daemon.api.get_json('/health/report')['issues']
        is_named = any(issue['code'] == 'disk_failed' and str(path) in str(issue) for issue in issues)
        return None if is_named else f'health does not name {path}: {issues}'
    expect_in_time(find)


def expect_recovered(bench, daemon, disks, stored):
    daemon.expect_disks(disks=disks)
    Client(bench, daemon.api).run('status', '--wait', '1m')
    stored.expect_readable(daemon)
    stored.expect_not_copied()


def break_disks_in_turn(bench, daemon, disks, faults, names):
    faults.set('healthy', *disks)
    stored = Stored(daemon, disks)
    with Load(daemon, stored) as load:
        for fault, disk in zip(names, itertools.cycle(disks)):
            disk_id = disk.id
            with faults.broken(fault, disk):
                if fault in KINDS:
                    expect_fault(daemon, disk_id, disk.path, KINDS[fault])
                load.advance(4)
            daemon.expect_disks(disks=disks)
    expect_recovered(bench, daemon, disks, stored)
    faults.expect_no_misplaced_calls()
    bench.note = f'slowest request {load.slowest:.1f} s'


@expects_errors(ANY_ERROR)
@mark('ci')
def a_disk_fails_under_load_and_returns_without_a_copy(bench):
    faults = Faults(bench)
    with server(bench, 4, '--erasure', '2+1', environment=faults.environment | SHORT_TIMERS) as daemon:
        break_disks_in_turn(bench, daemon, daemon.disks, faults, [*KINDS, 'slow:100', 'full'])


@expects_errors(ANY_ERROR)
@mark('ci')
def a_disk_of_another_peer_fails_under_load(bench):
    faults = Faults(bench)
    with Servers(bench, peers=2, disks=2, erasure='2+1', environment=faults.environment | SHORT_TIMERS) as cluster:
        first, second = cluster.peers
        break_disks_in_turn(bench, first, second.disks + first.disks, faults, ['hung', 'errors', 'unmounted'])


@expects_errors(ANY_ERROR)
@mark('ci')
def a_daemon_starts_and_stops_with_a_broken_disk(bench):
    faults = Faults(bench)
    with server(bench, 4, '--erasure', '2+1', environment=faults.environment | SHORT_TIMERS) as daemon:
        faults.set('healthy', *daemon.disks)
        stored, ids = Stored(daemon, daemon.disks), [disk.id for disk in daemon.disks]
        daemon.stop()
        for fault, (disk, disk_id) in zip(KINDS, itertools.cycle(zip(daemon.disks, ids, strict=True))):
            with faults.broken(fault, disk):
                daemon.start()
                stored.expect_readable(daemon)
                daemon.add(dataset(fault, FILE_BYTES))
                expect_fault(daemon, disk_id, disk.path, KINDS[fault])
                daemon.stop()
        with faults.broken('errors', daemon.disks[0]):
            daemon.start()
        expect_recovered(bench, daemon, daemon.disks, stored)
        faults.expect_no_misplaced_calls()


@expects_errors(DISK_FAULTS)
@mark('ci')
def an_emptied_disk_is_rebuilt_elsewhere_and_not_written_to(bench):
    environment = SHORT_TIMERS | {'INGESTD_CLUSTER_GRACE_PERIOD': '2s'}
    with server(bench, 4, '--erasure', '2+1', environment=environment) as daemon:
        stored = Stored(daemon, daemon.disks)
        emptied, other, *_ = daemon.disks
        disk_id = emptied.id
        shutil.rmtree(emptied.path)
        emptied.path.mkdir()
        with Load(daemon, stored) as load:
            expect_fault(daemon, disk_id, emptied.path, 'missing')
            load.advance()
        Client(bench, daemon.api).run('status', '--wait', '1m')
        other.unmount()
        stored.expect_readable(daemon)
        expect(not (names := list(emptied.path.iterdir())), 'the emptied disk has %s', names)


# ---- real file systems

@contextlib.contextmanager
def frozen(mount_point):
    """Only for a file system that `small_disk` has mounted."""
    expect(mount_point.is_mount(), '%s is not a file system of its own', mount_point)
    if not shutil.which('fsfreeze'):
        raise CheckSkipped('there is no fsfreeze')
    # A child process thaws it at the end of its input, so also if this process is killed.
    script = 'trap "" INT TERM HUP; fsfreeze --freeze "$0" || exit; echo frozen; read -r _; fsfreeze --unfreeze "$0"'
    with subprocess.Popen(
            ['sh', '-c', script, str(mount_point)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            start_new_session=True) as child:
        expect(child.stdout.readline() == 'frozen\n', 'cannot freeze %s', mount_point)
        yield


@expects_errors(ANY_ERROR)
@mark('ci')
def a_full_file_system_stays_readable_and_gets_no_new_files(bench):
    with small_disk(bench, 64 * MIB) as mount_point:
        daemon = Server(bench, 3, '--erasure', '2+1', environment=SHORT_TIMERS)
        small = Disk(mount_point / 'ingestd')
        daemon.add_disks(small)
        # Equal capacities, so that placement does not prefer the others.
        daemon.arguments += ['--capacity', '48MiB']
        daemon.start().expect_disks()
        stored = Stored(daemon, daemon.disks)
        with Load(daemon, stored) as load:
            fill_disk(mount_point / 'filler', 0)
            load.advance(4)
        daemon.restart().expect_disks()
        daemon.add(dataset('after', FILE_BYTES))
        expect_recovered(bench, daemon, daemon.disks, stored)
        daemon.stop()


def refuses_connections(address):
    try:
        socket.create_connection(address, timeout=5).close()
    except ConnectionRefusedError:
        return True
    return False


def endure_a_hang(bench, cluster, disk, hang):
    """Hangs a disk of the last peer for five minutes, and stops that peer before the disk returns."""
    first, _, last = cluster.peers
    cluster.expect_voters(3)
    stored, disk_id = Stored(first, cluster.disks), disk.id
    with contextlib.ExitStack() as hanging:
        with Load(first, stored, pause=2) as remote, Load(last, stored, pause=2) as local:
            hanging.enter_context(hang)
            end = time.monotonic() + HANG_SECONDS
            expect_fault(first, disk_id, disk.path, 'hung')
            while time.monotonic() < end:
                remote.advance()
                local.advance()
        slowest = max(remote.slowest, local.slowest)
        expect(slowest <= REQUEST_SECONDS, 'a request took %.1f s', slowest)

        # The kernel keeps a process alive while one of its threads waits for a frozen file system.
        start = time.monotonic()
        last.process.send_signal(signal.SIGTERM)
        for address in (last.api.host, last.api.port), last.peer_address:
            eventually(lambda address=address: refuses_connections(address), f'{address} is still listening')
        eventually(lambda: first.states()[last.id] == 'down', 'the lease is not released')
        stop_seconds = time.monotonic() - start
        # A lease that is not released lasts at least two thirds of its 10 s.
        expect(stop_seconds < 6.5, 'the peer was down only after %.1f s, so its lease may have expired', stop_seconds)
        eventually(lambda: not last.etcd_pids, 'etcd outlives its daemon')
    expect(last.wait() == 0, 'the daemon exited with %s', last.process.returncode)
    last.is_meant_to_run = False
    cluster.start()
    expect_recovered(bench, first, cluster.disks, stored)
    bench.note = f'slowest request {slowest:.1f} s; down {stop_seconds:.1f} s after SIGTERM'


@expects_errors('disk is offline')
@mark('full', exclusive=True)
def a_disk_hangs_for_five_minutes(bench):
    faults = Faults(bench)
    with Servers(bench, peers=3, disks=2, erasure='2+1', environment=faults.environment) as cluster:
        disk = cluster.peers[2].disks[0]
        faults.set('healthy', *cluster.disks)
        endure_a_hang(bench, cluster, disk, faults.broken('hung', disk))
        faults.expect_no_misplaced_calls()


@expects_errors(ANY_ERROR)
@mark('full', exclusive=True)
def a_file_system_is_frozen_for_five_minutes(bench):
    with small_disk(bench, 512 * MIB) as mount_point:
        cluster = Servers(bench, peers=3, disks=2, erasure='2+1', arguments=['--capacity', '400MiB'])
        cluster.peers[2].disks[0] = disk = Disk(mount_point / 'ingestd')
        with cluster:
            endure_a_hang(bench, cluster, disk, frozen(mount_point))


CHECKS = [
    a_disk_fails_under_load_and_returns_without_a_copy, a_disk_of_another_peer_fails_under_load,
    a_daemon_starts_and_stops_with_a_broken_disk, an_emptied_disk_is_rebuilt_elsewhere_and_not_written_to,
    a_full_file_system_stays_readable_and_gets_no_new_files, a_disk_hangs_for_five_minutes,
    a_file_system_is_frozen_for_five_minutes,
]
