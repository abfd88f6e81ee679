"""Steps of the lifetime test in which the operator does planned work or replaces hardware. Quorum is never lost."""
import contextlib
import os
import re
import shutil
import subprocess

from calls import call
from client import DONE, PARTIAL, VERIFICATION_FAILED
from cluster import MIB
from cluster_version import expect_newest_version
from daemon import CheckSkipped, eventually, expect
from durability.checks_damage import flip
from edit_model.faults import start_all
from forms import Entry, add

REMOVED_STATUS = 7


class Maintenance:
    def __init__(self, sequence, installation, runbooks, hardware, judges):
        self._sequence, self._installation, self._hardware, self._judges = sequence, installation, hardware, judges
        self._service, self._random = sequence.comparison.service, sequence.inputs.random
        self._follow, self._advice = runbooks.follow, hardware.advice

    @property
    def steps(self):
        return [
            self.reboot_server, self.block_writes, self.join_rebalance_and_retire, self.replace_disk,
            self.follow_advice_for_disk, self.replace_server, self.follow_advice_for_server, self.disk_fills,
            self.free_space, self.repair_corruption, self.restore_lost_shard]

    # Planned work

    def reboot_server(self, dataset):
        server, title = self._any_server(), 'maintenance: Reboot a server'
        other, host = self._installation.other_than(server), {'--host one': f'--host {_host(server)}'}
        self._judges.await_health()
        for number in 0, 1:
            self._follow(title, number, other, host)
        server.stop()
        self._hardware.write(dataset)
        start_all(self._installation)
        self._follow(title, 2, other, host | {'ingest-cli health': ''})
        return f'reboot {server.name}'

    def block_writes(self, dataset):
        self._service.cli('read-only', 'on')
        for endpoint in self._installation.endpoints.values():
            added = add(endpoint.api, [Entry('file', b'refused')], name=dataset.name, target='f0')
            expect(not added.root and 'read-only' in str(added), 'a write in read-only mode returned %s', added)
        self._advice.follow('read_only')
        return 'block writes'

    def upgrade(self, dataset):
        """One server at a time, with writes in between."""
        for server in self._installation.peers:
            self._judges.await_health()
            self._service.cli('peers', 'safe-to-stop', server.name)
            server.stop()
            self._hardware.write(dataset)
            server.program = str(self._sequence.bench.options.daemon)
            start_all(self._installation)
            self._sequence.writes.put(dataset)
        expect_newest_version(self._installation.peers[0])
        return 'upgrade'

    def join_rebalance_and_retire(self, dataset):
        old, new = self.join_zone()
        self._service.cli('rebalance', '--apply')
        self._sequence.writes.put(dataset)
        self._judges.await_idleness()
        self._service.cli('rebalance', '--pause')
        self.retire(old, new)
        return f'join {new.name}, rebalance, and retire {old.name}'

    def join_zone(self):
        """Returns a server, and a new one in its zone."""
        new = self._installation.new_server(beside=(old := self._any_server()))
        self._installation.admit(new.start())
        start_all(self._installation)
        new.expect_disks()
        return old, new

    def retire(self, old, new):
        self._service.cli('peers', 'demote', old.name, status=(DONE, PARTIAL))
        self._installation.dismiss(old)
        for number in 0, 1:
            self._follow('maintenance: Remove a peer', number, new, {'NAME': old.name})
        old.is_meant_to_run = False
        expect((status := old.wait()) == REMOVED_STATUS, 'the removed server exited with %d', status)

    # Permanent failures

    def replace_disk(self, dataset):
        disk, server = self._lose_disk(dataset)
        failed, = (one['id'] for one in server.listed_disks().values() if one.get('path') == str(disk.path))
        self._follow('disks: Replace a failed disk', 0, server, {'/mnt/d7': disk.path})
        eventually(lambda: failed not in server.listed_disks(), 'the replaced disk is still listed')
        return f'replace {disk.path.name}'

    def follow_advice_for_disk(self, dataset):
        disk, server = self._lose_disk(dataset)
        commands = self._advice.follow('disk_failed')
        self._sequence.writes.put(dataset)
        server.add_disks(disk)
        return f'lose {disk.path.name}, and follow the advice {commands}'

    def replace_server(self, dataset, server=None):
        old = self._lose_server(dataset, server)
        new, title = self._installation.new_server(beside=old), 'recovery: Replace a dead server'
        self._follow(title, 1, new, {'--tls four --host four': ' '.join(new.init_flags)})
        self._installation.admit(new.start())
        new.expect_disks()
        for number in 2, 3:
            self._follow(title, number, new, {'three': old.name})
        return f'replace {old.name} with {new.name}'

    def follow_advice_for_server(self, dataset):
        old = self._lose_server(dataset)
        self._advice.run(re.search('`(.+?)`', self._advice.expect_cause('peer_down')['advice'])[1])
        commands = self._advice.follow('peer_down')
        self._hardware.write(dataset)
        self._installation.admit(new := self._installation.new_server(beside=old).start())
        return f'lose {old.name}, follow the advice {commands}, and join {new.name}'

    def _lose_disk(self, dataset):
        disk = self._random.choice(self._installation.disks)
        self._installation.protection.excuse_loss(self._installation.fail_disk(disk))
        shutil.rmtree(disk.unmounted)
        self._hardware.write(dataset)
        return disk, self._installation.owner_of(disk)

    def _lose_server(self, dataset, server=None):
        self._installation.lose_ssd(server := server or self._any_server())
        self._installation.dismiss(server)
        for disk in server.disks:
            self._installation.protection.excuse_loss(disk.id)
            shutil.rmtree(disk.path)
        self._hardware.write(dataset)
        return server

    # Space

    def disk_fills(self, dataset):
        """A disk is added, another program fills its file system, and it is removed."""
        server = self._any_server()
        disk = server.new_disk(self._sequence.inputs.new_name('small'))
        with _small_file_system(disk.path):
            self._follow('disks: Add a disk', 0, server, {'/mnt/d13': disk.path})
            server.disks = [*server.disks, disk]
            server.expect_disks()
            self._sequence.writes.put(dataset)
            _fill(filler := disk.path / 'filler')
            self._hardware.write(dataset, 3)
            filler.unlink()
            server.expect_disks()
            self._follow('disks: Remove a working disk', 0, server, {'/mnt/d13': f'{server.name}:{disk.path}'})
            server.disks.remove(disk)
            settings = server.directory / 'ingestd.yaml'
            (edited := settings.with_suffix('.new')).write_text(settings.read_text().replace(f', {disk.path}', ''))
            edited.rename(settings)
        return f'add, fill and remove {disk.path.name}'

    def free_space(self, _):
        """The manual's example dataset `photos` fills the store."""
        self._judges.await_health()
        installation = self._installation
        installation.protection.excuse_compaction()
        used = max(disk['used_bytes'] for disk in installation.peers[0].listed_disks().values())
        with installation.configured(installation.peers, INGESTD_STORAGE_CAPACITY=str(used + 4 * MIB)):
            installation.restart_all()
        server = self._any_server()
        server.expect_disks(disks=installation.disks)

        def put(path):
            return add(server.api, [Entry('file', self._random.randbytes(4 * MIB))], name='photos', target=path)
        expect(put('kept').root, 'the store is full too early')
        # The runbook deletes a removed dataset whose root another one still has.
        twins = [add(server.api, [Entry('file', b'twin')], name=name).root for name in ('scratch', 'thesis')]
        self._service.cli('dataset', 'rm', 'scratch')
        count = 0
        while (added := put(f'2019/{count}')).root:
            count += 1
        expect('no-space' in str(added.answer.body), 'the write failed for another reason: %s', added)
        # One of the unequal servers can fill before the others. Smaller uploads than the last one may still fit.
        capacity = server.api.get_json('/health/report?refresh=true')['capacity']
        is_used_up = not any(tier['bytes'] for tier in capacity['tiers'])
        codes = ['no_capacity'] if is_used_up else ['no_capacity', 'nearly_full']
        self._advice.run(self._advice.expect_cause(*codes, after=['misplaced'])['command'])
        self._follow('maintenance: Free space on a full cluster', 0, server, {
            'ingest-cli uploads abort ID': '', 'ROOT': twins[0]})
        expect(self._service.get('/catalog/thesis/versions'), 'the runbook has deleted a live version')
        expect(twins[0] not in self._service.cli('pin', 'ls', '--removed')[0], 'the removed version is still there')
        self._service.cli('dataset', 'rm', '--now', 'thesis')
        if count:
            # Other datasets have drafts, whose shards compaction skips.
            partial = {'ingest-cli compact': f'ingest-cli compact || [ $? = {PARTIAL} ]'}
            for number in 1, 2, 3:
                self._follow('maintenance: Free space on a full cluster', number, server, partial)
            eventually(lambda: put('later').root, 'the runbook has freed no space')
        self._service.cli('dataset', 'rm', '--now', 'photos')
        installation.restart_all()
        return f'fill the store with {count} files, and free space'

    # Corruption

    def repair_corruption(self, _):
        self._judges.await_health()
        self._judges.await_idleness()
        disk = self._random.choice([disk for disk in self._installation.disks if disk.shard_paths])
        path, server = self._random.choice(disk.shard_paths), self._installation.owner_of(disk)
        self._installation.protection.excuse_loss(disk.id)
        flip(path, path.stat().st_size // 3)
        self._follow('recovery: Repair corrupt replicas', 0, server, {
            '--api https://two:9094': f'|| [ $? = {VERIFICATION_FAILED} ]', '--from two': f'--from {server.name}'})
        return f'corrupt {path.name} on {disk.path.name}'

    def restore_lost_shard(self, _):
        """Adding the source again restores a root that has lost its only replica."""
        server, content = self._any_server(), self._random.randbytes(100_000)

        def add_source():
            return add(server.api, [Entry('file', content)], name='fragile', replication_min=1, replication_max=1).root
        root = add_source()
        shard, = server.api.get_json('/shards/' + root)['shards']
        holder, = [disk for disk in self._installation.disks if disk.id == shard['peers'][0]['disk']['id']]
        path, = holder.path.glob(f'shards/{shard["cid"]}.*')
        self._installation.protection.excuse_loss(holder.id)
        flip(path, 50_000)
        call(self._installation.owner_of(holder).api, 'POST', '/scrub')
        cause = self._advice.expect_cause('shards_lost')
        # After a recovery has set files aside, the advice is to look there first.
        if 'files that the state does not list' not in cause['advice']:
            self._advice.run(cause['command'])
        expect(add_source() == root, 'the source has another root')
        server.expect_reads(root, content)
        self._judges.await_health()
        self._service.cli('dataset', 'rm', '--now', 'fragile')
        return f'lose a shard on {holder.path.name}, and add its source again'

    def _any_server(self):
        return self._random.choice(self._installation.peers)


def _host(server):
    return server.init_flags[server.init_flags.index('--host') + 1]


@contextlib.contextmanager
def _small_file_system(path):
    path.mkdir()
    done = subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=96m', 'tmpfs', path], capture_output=True, text=True)
    if done.returncode:
        raise CheckSkipped(f'cannot mount a small file system: {done.stderr.strip()}')
    try:
        yield
    finally:
        subprocess.run(['umount', '--lazy', path], check=True)


def _fill(path):
    free = os.statvfs(path.parent)
    with open(path, 'wb', buffering=0) as file:
        # The write is short if the daemon has used some of that space meanwhile.
        file.write(bytes(free.f_bavail * free.f_frsize))
