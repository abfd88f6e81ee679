"""Steps of the lifetime test in which data moves among uneven zones, beside a full server or during an outage.

They assert little themselves, because the installation's `protection.Watch` judges what they cause.
"""

import contextlib
import shutil
import time

from client import DONE, PARTIAL, REFUSED
from cluster import MIB, copies
from daemon import eventually, expect
from datasets.checks_edits import put
from edit_model.advice import WAIT
from edit_model.faults import start_all
from protection.files import FileWatch, Rewrites
from protection.holdings import Holdings, folders_of
from protection.tolerances import Tolerance

FILE_COUNT = 32
# A rebalance ignores differences of 5 %, so the fullest disk is given this use.
CROWDED_USE = 0.15
# Background jobs have done what they can in an outage once the log has not grown for this long.
QUIET_SECONDS = 3
# Failed jobs are retried, so the log may never stop growing.
OUTAGE_SECONDS = 30


class Moves:
    def __init__(self, sequence, installation, hardware, maintenance, judges):
        self._sequence, self._installation, self._hardware = sequence, installation, hardware
        self._service, self._random = sequence.comparison.service, sequence.inputs.random
        self._maintenance, self._judges = maintenance, judges

    @property
    def steps(self):
        return [
            self.rebalance_within_a_zone,
            self.rebalance_during_reboot,
            self.drain_disk_of_full_server,
            self.drain_during_outage,
            self.convert_during_outage,
            self.compact_during_outage,
            self.write_during_outage,
        ]

    # Rebalances

    def rebalance_within_a_zone(self, dataset):
        """The most even spread of 6+3 on four servers would put four fragments into the zone that has two."""
        with self._extra_dataset(erasure='6+3'), self._crowded_servers():
            old, new = self._maintenance.join_zone()
            self._service.cli('rebalance', '--apply')
            self._sequence.writes.put(dataset)
            self._finish_rebalance()
            self._maintenance.retire(old, new)
        return f'{new.name} joins the zone of {old.name}, and replaces it after a rebalance'

    def rebalance_during_reboot(self, dataset):
        with self._extra_dataset(erasure='4+2'), self._crowded_servers():
            old, new = self._maintenance.join_zone()
            self._judges.await_health()
            absent = self._random.choice([server for server in self._installation.peers if server is not new])
            self._service.cli('peers', 'maintenance', absent.name, '--for', '1h')
            # Then the outage can begin between the copy and the drop of a move.
            if self._sequence.inputs.chance(0.5):
                self._service.cli('rebalance', '--apply')
            with self._outage(absent):
                self._service.cli('rebalance', '--apply')
                self._hardware.write(dataset, 1)
            self._service.cli('peers', 'maintenance', absent.name, '--end')
            self._finish_rebalance()
            self._maintenance.retire(old, new)
        return f'rebalance to {new.name} while {absent.name} reboots, and retire {old.name}'

    def _finish_rebalance(self):
        self._installation.protection.expect_kept()
        eventually(lambda: not self._service.get('/balance')[0]['moves'], 'the rebalance does not finish')
        self._judges.await_idleness()
        self._service.cli('rebalance', '--pause')
        self._installation.protection.expect_kept()

    # Drains

    def drain_disk_of_full_server(self, dataset):
        """The other disks of the server have no space for its files until the operator raises their capacity."""
        server = self._random.choice(self._installation.peers)
        self._installation.protection.excuse_compaction()
        with self._extra_dataset(erasure='4+2'):
            with self._limited([server], lambda used: used + MIB // 4):
                disk = max(server.disks, key=lambda disk: len(disk.shard_paths))
                self._service.cli('disks', 'drain', disk.id)
                self._hardware.write(dataset, 1)
                self._let_jobs_run()
                self._try_to_remove(disk)
            self._replace(disk)
        return f'drain {disk.path.name} while {server.name} is full'

    def drain_during_outage(self, dataset):
        """The outage is that of another server, or of a disk that should get the files."""
        disk = self._random.choice(self._installation.disks)
        server = self._installation.owner_of(disk)
        if self._sequence.inputs.chance(0.5):
            absent = self._installation.other_than(server)
            outage, name = self._outage(absent), absent.name
        else:
            absent = self._random.choice([other for other in server.disks if other is not disk])
            outage, name = self._disk_outage(absent), absent.path.name
        with self._extra_dataset(erasure='4+2'):
            with outage:
                # A lock refuses it if the servers that are up would have too few disks.
                _, error = self._service.cli('disks', 'drain', disk.id, status=(DONE, REFUSED))
                if 'is locked' not in error:
                    self._service.cli('disks', 'drain', disk.id)
                self._let_jobs_run()
                self._try_to_remove(disk)
            self._sequence.writes.put(dataset)
            self._replace(disk)
        return f'drain {disk.path.name} without {name}'

    def _try_to_remove(self, disk):
        """The removal may succeed only if it weakens nothing."""
        self._service.cli('disks', 'rm', disk.id, status=(DONE, REFUSED))
        self._installation.protection.expect_kept()

    def _replace(self, disk):
        """Completes the drain and the removal of a disk, and adds an empty one at its path."""
        if disk.id in self._installation.running[0].listed_disks():
            self._service.cli('disks', 'drain', disk.id, '--wait', WAIT)
            self._service.cli('disks', 'rm', disk.id)
        disk.unmount()
        shutil.rmtree(disk.unmounted)
        self._installation.owner_of(disk).add_disks(disk)

    # Rewrites

    def convert_during_outage(self, dataset):
        """The new form cannot be spread over three servers before the outage ends."""
        absent = self._random.choice(self._installation.peers)
        other, new = self._random.sample([{'erasure': '4+2'}, {'erasure': '2+1'}], 2)
        old = self._random.choice([other, copies(2)])
        with self._extra_dataset(**old) as name:
            with self._outage(absent):
                self._service.change('POST', f'/catalog/{name}', **new)
                description = self._sequence.management.set_policy(dataset)
            self._judges.await_health()
            self._judges.await_idleness()
        return f'convert {old} to {new}, and {description}, without {absent.name}'

    def compact_during_outage(self, _):
        absent = self._random.choice(self._installation.peers)
        with self._extra_dataset(erasure='4+2') as name:
            for number in range(0, FILE_COUNT, 8):
                self._service.change('POST', '/edits/remove', name=name, path=f'f{number:02}')
            with self._outage(absent):
                self._service.change('POST', f'/catalog/{name}/prune', keep_last=1)
                self._service.cli('compact', '--all', status=(DONE, PARTIAL))
            self._sequence.management.compact()
        return f'compact without {absent.name}'

    def write_during_outage(self, _):
        """The survey sees no single file, so a `FileWatch` follows those that the new writes could displace."""
        absent, name = self._random.choice(self._installation.peers), self._sequence.inputs.new_name('rewritten')
        self._sequence.comparison.other_names.add(name)
        holdings = Holdings(lambda: folders_of(self._installation.peers))
        watch = FileWatch(holdings, Tolerance(disks=2, servers=1, zones=0))
        rewrites = Rewrites(self._service, name, watch, self._random)
        self._judges.await_health()
        rewrites.store()
        with self._outage(absent):
            rewrites.merge_draft()
            rewrites.add_and_prune_duplicates()
        self._judges.await_health()
        self._judges.await_idleness()
        watch.expect_kept('the repair')
        self._service.change('DELETE', f'/catalog/{name}', keep_for='none')
        return f'merge a draft and prune duplicates without {absent.name}'

    # Situations

    @contextlib.contextmanager
    def _extra_dataset(self, **redundancy):
        """It has many shards whatever the model's datasets have become, and each has several files."""
        name = self._sequence.inputs.new_name('moved')
        self._sequence.comparison.other_names.add(name)
        files = {f'f{number:02}': self._random.randbytes(MIB // 8) for number in range(FILE_COUNT)}
        self._judges.await_health()
        api = self._service.endpoint().api
        put(api, files, name=name, target='/', shard_size=MIB // 2 + 1000, **redundancy)
        self._judges.await_idleness()
        self._installation.protection.expect_kept()
        yield name
        self._installation.protection.expect_kept()
        root = self._service.get('/resolve', ref=name)[0]['root']
        found = self._service.tree(root)
        expect(found and found.items() <= files.items(), '%s has other content', name)
        self._service.change('DELETE', f'/catalog/{name}', keep_for='none')

    def _crowded_servers(self):
        return self._limited(list(self._installation.peers), lambda used: max(used / CROWDED_USE, used + 24 * MIB))

    @contextlib.contextmanager
    def _limited(self, servers, capacity):
        """`capacity` maps the bytes on a server's fullest disk to the capacity of each of its disks."""
        installation = self._installation
        listed = installation.running[0].listed_disks()
        with contextlib.ExitStack() as settings:
            for server in servers:
                size = int(capacity(max(listed[disk.id]['used_bytes'] for disk in server.disks)))
                settings.enter_context(installation.configured([server], INGESTD_STORAGE_CAPACITY=str(size)))
            self._restart(servers)
            yield
        self._restart([server for server in servers if server in installation.peers])

    def _restart(self, servers):
        for server in servers:
            server.stop()
        start_all(self._installation)

    @contextlib.contextmanager
    def _outage(self, server):
        self._random.choice([server.stop, server.kill])()
        with self._hardware.degraded():
            self._installation.await_issue('peer_down')
            yield
            self._let_jobs_run()
        start_all(self._installation)

    @contextlib.contextmanager
    def _disk_outage(self, disk):
        self._installation.fail_disk(disk)
        yield
        disk.mount()
        self._installation.owner_of(disk).expect_disks(disks=[disk])

    def _let_jobs_run(self):
        def position():
            return self._service.get('/state/digest')[0]['applied_index']

        deadline = time.monotonic() + OUTAGE_SECONDS
        while time.monotonic() < deadline:
            before = position()
            time.sleep(QUIET_SECONDS)
            if position() == before:
                break
        self._installation.protection.expect_kept()
