"""Steps of the lifetime test in which hardware misbehaves for a while, and no operator has to act."""
import contextlib
import glob
import json
import shutil
import time

from calls import call
from cluster import expect_in_time
from daemon import CheckSkipped, eventually, expect
from edit_model.faults import start_all
from edit_model.installation import KEPT_COMMANDS

SNAPSHOT_MESSAGE = 'installed a state snapshot'
ROT = b'bit rot'


class Hardware:
    def __init__(self, sequence, installation, advice):
        self._sequence, self._installation, self.advice = sequence, installation, advice
        self._service, self._random = sequence.comparison.service, sequence.inputs.random

    @property
    def steps(self):
        return [
            self.kill_during_background_jobs, self.server_misses_the_log, self.disk_returns_late,
            self.disk_is_an_old_copy, self.slow_clock, self.server_restarts_at_once, self.records_rot,
            self.label_rots]

    def write(self, dataset, count=2):
        """Clients keep working through the running servers, and retry what fails."""
        writes = self._sequence.writes
        with self.degraded():
            for _ in range(count):
                self._random.choice([writes.put, writes.put, writes.put_objects, writes.commit, writes.copy])(dataset)

    @contextlib.contextmanager
    def degraded(self):
        endpoints = [self._installation.endpoints[server] for server in self._installation.running]
        with self._service.through(self._installation.balanced or endpoints, is_disrupted=True):
            yield

    def kill_during_background_jobs(self, dataset):
        """Conversions, merges and compaction start by themselves after these changes."""
        writes, management = self._sequence.writes, self._sequence.management
        changes = self._random.sample(
            [management.set_policy, management.set_compression, management.prune, writes.put_objects], 2)
        descriptions = [change(dataset) for change in changes]
        time.sleep(self._random.random())
        servers = self._random.sample(self._installation.peers, self._random.randint(1, 3))
        for server in servers:
            server.kill()
        return f'kill {[server.name for server in servers]} after {descriptions}'

    def server_restarts_at_once(self, _):
        """The lease of the killed process hides the restart, but `health` is not silent before the disks are open."""
        server = self._random.choice(self._installation.peers)
        other = self._installation.other_than(server)
        server.kill()
        start = len(server.log)
        server.spawn()
        expect_in_time(lambda: other.api.get_json('/health/report')['issues'] or None)
        # The log is read by another thread.
        time.sleep(0.1)
        expect(any('disk is online' in line for line in server.log[start:]), 'health is silent while a server starts')
        return f'{server.name} restarts at once'

    def records_rot(self, _):
        """A scrub replaces corrupt root records and facts, in the data directory and on every disk."""
        server = self._random.choice(self._installation.peers)
        paths = [
            path for top in self._random.sample([server.directory, *[disk.path for disk in server.disks]], 3)
            for path in [*top.glob('roots/*.car'), *top.glob('facts/*-*')]]
        for path in paths:
            with contextlib.suppress(FileNotFoundError), path.open('r+b') as file:
                file.write(ROT)
        call(server.api, 'POST', '/scrub')

        def find():
            for path in paths:
                with contextlib.suppress(FileNotFoundError):
                    if path.read_bytes().startswith(ROT):
                        return f'{path} is still corrupt'
            return None
        expect_in_time(find)
        return f'{len(paths)} records rot on {server.name}'

    def label_rots(self, dataset):
        """The disk stays in use, whether its server runs or not."""
        disk = self._random.choice(self._installation.disks)
        server, label = self._installation.owner_of(disk), disk.label
        if self._sequence.inputs.chance(0.5):
            server.stop()
        rotten = self._random.choice([ROT, json.dumps(label | {'cluster': '0' * 16}).encode()])
        (disk.path / 'disk.id').write_bytes(rotten)
        self.write(dataset)
        start_all(self._installation)
        eventually(lambda: (disk.path / 'disk.id').read_bytes() != rotten, 'the label is still corrupt')
        expect(disk.label == label, 'the label has changed from %s to %s', label, disk.label)
        return f'the label of {disk.path.name} rots'

    def server_misses_the_log(self, dataset):
        """It returns after the log has been trimmed, so it needs a snapshot."""
        server = self._random.choice(self._installation.peers)

        def installs_snapshot():
            self._random.choice([server.stop, server.kill])()
            self.write(dataset)
            self.advice.expect_cause('peer_down')
            with self.degraded():
                for method in ['POST', 'DELETE'] * KEPT_COMMANDS:
                    self._service.change(method, '/modes/read-only')
            start = len(server.log)
            start_all(self._installation)
            return any(SNAPSHOT_MESSAGE in line for line in server.log[start:])
        eventually(installs_snapshot, f'{server.name} never needs a snapshot')
        return f'{server.name} misses the log'

    def disk_returns_late(self, dataset):
        disk = self._random.choice(self._installation.disks)
        disk_id = self._installation.fail_disk(disk)
        self.write(dataset)
        description = self._sequence.management.prune(dataset)
        self.advice.expect_cause('disk_failed')
        # The operator may take it for lost.
        if is_drained := self._sequence.inputs.chance(0.5):
            self._installation.protection.excuse_loss(disk_id)
            self.advice.run(f'ingest-cli disks drain {disk_id} --wait 48h')
        disk.mount()
        if is_drained:
            self._service.cli('disks', 'undrain', disk.id)
        return f'{disk.path.name} misses writes and: {description}'

    def disk_is_an_old_copy(self, dataset):
        """The disk is restored from an image, so it lacks files that it had acknowledged and has deleted ones."""
        disk = self._random.choice(self._installation.disks)
        image = disk.path.with_name(disk.path.name + '.image')
        self._installation.fail_disk(disk)
        shutil.copytree(disk.unmounted, image)
        disk.mount()
        self._installation.owner_of(disk).expect_disks()
        self.write(dataset, 3)
        description = self._sequence.management.prune(dataset)
        self._installation.protection.excuse_loss(self._installation.fail_disk(disk))
        shutil.rmtree(disk.unmounted)
        image.rename(disk.unmounted)
        disk.mount()
        return f'{disk.path.name} is rolled back to before writes and: {description}'

    def slow_clock(self, dataset):
        """Ten minutes are beyond what `health` tolerates, and within what S3 signatures do."""
        if not (libraries := glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')):
            raise CheckSkipped('libfaketime is not installed; run Scripts/prerequisites libfaketime')
        server = self._random.choice(self._installation.peers)
        server.stop()
        # libfaketime's first setenv hides a Swift program's arguments; let it happen in env instead.
        server.prefix = ('env',)
        with self._installation.configured(
                [server], LD_PRELOAD=libraries[0], FAKETIME='-10m', FAKETIME_DONT_FAKE_MONOTONIC='1',
                FAKETIME_FORCE_MONOTONIC_FIX='0'):
            start_all(self._installation)
        self._installation.await_issue('clock_skew')
        with self._service.through([self._installation.endpoints[server]]):
            descriptions = [self._sequence.writes.put(dataset), self._sequence.management.prune(dataset)]
        server.stop()
        return f'{server.name} has a slow clock during {descriptions}'
