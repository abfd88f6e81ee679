"""Steps of the lifetime test in which servers lose their state, and the operator follows the manual."""
import dataclasses
import pathlib
import shutil

from client import Client
from cluster import copies, expect_in_time
from daemon import expect
from datasets.checks_edits import put
from edit_model.faults import start_all
from salvage import DamagedDataset

IN_PLACE, LATE = 'recovery: Recover in place', 'recovery: Take in a late disk or server'
QUORUM, ADOPT = 'recovery: Quorum', "recovery: Adopt a server's disks"


@dataclasses.dataclass
class Backup:
    path: pathlib.Path
    # The ID of the peer that made it.
    peer: str
    tokens: set


def expect_no_loss(report, has_lost_shards=False):
    kinds = 'lost pin', 'lost write', 'conflict', *([] if has_lost_shards else ['missing'])
    problems = [line for line in report.splitlines() if line.startswith(kinds)]
    expect(not problems, 'the recovery reports %s', problems)


class Recoveries:
    def __init__(self, sequence, installation, runbooks, hardware, access, judges):
        self._sequence, self._installation, self._hardware = sequence, installation, hardware
        self._service, self._random, self._follow = sequence.comparison.service, sequence.inputs.random, runbooks.follow
        self._access, self._judges, self._rotation = access, judges, runbooks.rotation
        self._backups = []
        # The dataset that has lost shards, during `recover_beyond_redundancy`.
        self._damaged = None

    @property
    def steps(self):
        return [
            self.back_up, self.reset_state, self.reset_etcd, self.adopt_disks, self.restore_backup,
            *self.steps_of_several_servers]

    @property
    def steps_of_several_servers(self):
        return [
            self.recover_quorum, self.recover_in_place, self.recover_with_late_disk, self.recover_with_late_server,
            self.recover_through_older_state, self.recover_beyond_redundancy]

    def back_up(self, _, server=None):
        server, path = server or self._any_server(), self._sequence.bench.directory / f'backup-{len(self._backups)}'
        self._follow('maintenance: Back up a server', 0, server, {'/backups/monday': path})
        self._backups.append(Backup(path, server.id, self._access.tokens))
        return f'back up {server.name}'

    # One server

    def reset_state(self, dataset):
        (server := self._any_server()).kill()
        (server.directory / 'state.sqlite').write_bytes(b'corrupt')
        self._hardware.write(dataset)
        server.ingestd('state', 'cleanup')
        return f'reset the corrupt state of {server.name}'

    def reset_etcd(self, dataset):
        (server := self._any_server()).stop()
        shutil.rmtree(server.directory / 'etcd')
        self._hardware.write(dataset)
        return f'discard the etcd data of {server.name}'

    def adopt_disks(self, dataset):
        """No file is rewritten, and the new peer takes over the allocations of the old one."""
        server = self._any_server()
        put(server.api, {'file': self._random.randbytes(100_000)}, name='allocated', target='/',
            user_allocations=server.id, **copies(2))
        self._installation.lose_ssd(server)
        before = [disk.shard_stamps() for disk in server.disks]
        self._hardware.write(dataset)
        command = self._hardware.advice.expect_cause('peer_down')['command']
        expect('--adopt --join ' + self._installation.running[0].address in command, 'health advises %s', command)
        self._follow(ADOPT, 0, server)
        start_all(self._installation)
        self._judges.await_health()
        self._judges.await_idleness()
        for disk, stamps in zip(server.disks, before):
            now = disk.shard_stamps()
            expect(all(now.get(name, stamp) == stamp for name, stamp in stamps.items()), 'files were rewritten')
        entry, = self._service.get('/catalog/allocated')
        expect(server.id in str(entry['policy']), 'the allocations were not passed on: %s', entry)
        self._service.change('DELETE', '/catalog/allocated', keep_for='none')
        return f'{server.name} loses its SSD and adopts its disks'

    def adopt_after_loss(self, dataset, server):
        self._installation.lose_ssd(server)
        self._hardware.write(dataset)
        self._follow(ADOPT, 0, server)
        return f'{server.name} loses its SSD and adopts its disks'

    def restore_backup(self, dataset):
        """From the server's oldest backup."""
        server = self._any_server()
        backup = self._backup_of(server)
        self._hardware.write(dataset)
        self._installation.lose_ssd(server)
        self._hardware.write(dataset)
        words = f'{backup.path} --join {self._installation.other_than(server).address}'
        self._follow('recovery: Restore from a backup', 0, server, {'/backups/monday': words})
        self._rotation.apply_to_stopped(server)
        return f'{server.name} loses its SSD and is restored from {backup.path.name}'

    # Several servers

    def recover_quorum(self, _):
        """Each of the other servers loses either its SSD or only its etcd data."""
        # The repairs of a lost shard are retried, so the log of a damaged installation never stops.
        if not self._damaged:
            expect_in_time(self._installation.digest_disagreement)
        survivor, *others = self._shuffled_servers()
        for server in others:
            server.kill()
        survivor.stop()
        self._follow(QUORUM, 0, survivor)
        self._follow(QUORUM, 1, survivor)
        lost = [server for server in others if self._sequence.inputs.chance(0.5)]
        for server in others:
            if server in lost:
                self._installation.lose_ssd(server)
                self._follow(ADOPT, 0, server)
            else:
                shutil.rmtree(server.directory / 'etcd')
                self._follow(QUORUM, 2, server)
        self._finish()
        return f'recover quorum on {survivor.name}; {[server.name for server in lost]} lost their SSDs'

    def recover_in_place(self, _):
        servers = self._lose_all_ssds()
        backup = self._recover(servers, adopts=True)
        self._finish(backup)
        return f'recover in place on {servers[0].name} with {backup.path.name}'

    def recover_with_late_disk(self, dataset):
        """The disk also misses writes before the loss."""
        self._installation.fail_disk(disk := self._random.choice(self._installation.disks))
        self._hardware.write(dataset)
        owner = self._installation.owner_of(disk)
        owner.disks.remove(disk)
        backup = self._recover(self._lose_all_ssds(), adopts=True)
        self._hardware.write(dataset)
        disk.mount()
        self._follow(LATE, 0, owner, {'PATH': disk.path})
        owner.disks.append(disk)
        self._finish(backup)
        return f'recover in place with {backup.path.name}; {disk.path.name} is late'

    def recover_with_late_server(self, dataset):
        self._judges.await_health()
        self._judges.await_idleness()
        *servers, late = self._lose_all_ssds()
        backup = self._recover(servers, adopts=True)
        self._hardware.write(dataset)
        for number in 1, 2:
            self._follow(LATE, number, late)
        self._finish(backup)
        return f'recover in place with {backup.path.name}; {late.name} is late'

    def recover_through_older_state(self, dataset):
        """The operator first starts from a backup, and then recovers in place as `health` advises."""
        first = self._any_server()
        older = self._backup_of(first)
        self._hardware.write(dataset, 3)
        self._sequence.management.compact()
        others = [server for server in self._lose_all_ssds() if server is not first]
        first.ingestd('restore', older.path)
        self._rotation.apply_to_stopped(first)
        first.ingestd('recover', '--force-new-cluster', '--from-backup', older.path)
        first.start()
        for server in others:
            self._follow(ADOPT, 0, server)
        # The backup may list servers that have been retired since, and that stay down.
        for server in self._installation.peers:
            server.expect_disks(disks=self._installation.disks)
        for server in self._installation.peers:
            server.stop()
        self._finish(self._recover([first, *others], adopts=False, backup=older))
        return f'start {first.name} from {older.path.name}, and then recover in place'

    def recover_beyond_redundancy(self, dataset):
        """What `get --keep-going` could save before a runbook, it can save after it, and `rm` then heals."""
        installation, name = self._installation, self._sequence.inputs.new_name('damaged')
        self._sequence.comparison.other_names.add(name)
        self._damaged = DamagedDataset(self._sequence.bench, self._any_server().api, name)
        self._judges.await_health()
        self._judges.await_idleness()
        for server in installation.peers:
            server.stop()
        self._damaged.lose_shards([disk.path for disk in installation.disks])
        start_all(installation)
        self._damaged.note_what_can_be_saved(self._client())
        runbooks = [self.recover_with_late_disk, self.recover_through_older_state, self.recover_quorum]
        runbook = self.recover_in_place if self._sequence.inputs.chance(0.5) else self._random.choice(runbooks)
        description = runbook(dataset)
        self._damaged = None
        self._service.change('DELETE', f'/catalog/{name}', keep_for='none')
        return f'lose two shards of {name}, and {description}'

    def _client(self):
        return Client(self._sequence.bench, self._any_server().api)

    def _lose_all_ssds(self):
        servers = self._shuffled_servers()
        for server in servers:
            server.kill()
        for server in servers:
            self._installation.lose_ssd(server)
        return servers

    def _recover(self, servers, adopts, backup=None):
        (first, *others), backup = servers, backup or self._random.choice(self._backups)
        for server in servers if adopts else ():
            self._follow(IN_PLACE, 0, server)
        surveys = [self._sequence.inputs.new_name('survey') for _ in others]
        for server, survey in zip(others, surveys):
            self._follow(IN_PLACE, 1, server, {'two.survey': survey})
        expect_no_loss(self._follow(IN_PLACE, 2, first, {
            '--with two.survey --with three.survey': ' '.join(f'--with {survey}' for survey in surveys),
            '/backups/monday': backup.path}), has_lost_shards=bool(self._damaged))
        for server in others:
            self._follow(IN_PLACE, 3, server)
        first.expect_disks(disks=[disk for server in servers for disk in server.disks])
        return backup

    def _finish(self, backup=None):
        start_all(self._installation)
        for server in self._installation.peers:
            server.expect_disks(disks=self._installation.disks)
        if self._damaged:
            self._damaged.expect_no_further_loss(self._client())
            self._damaged.expect_removal_heals(self._client())
        self._follow(IN_PLACE, 4, self._any_server())
        if backup:
            self._access.restore(backup.tokens)

    def _backup_of(self, server):
        if not any(backup.peer == server.id for backup in self._backups):
            self.back_up(None, server)
        return next(backup for backup in self._backups if backup.peer == server.id)

    def _any_server(self):
        return self._random.choice(self._installation.peers)

    def _shuffled_servers(self):
        return self._random.sample(self._installation.peers, len(self._installation.peers))
