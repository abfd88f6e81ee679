"""What is checked once, after the last operation."""
import copy
import shutil

from client import DONE, PARTIAL
from cluster import expect_in_time
from daemon import eventually, expect
from dataset_model import THREE_REPLICAS
from durability.checks_damage import forget_state
from durability.checks_restore import run
from edit_model.comparison import Comparison
from edit_model.faults import start_all
from edit_model.management import Management
from edit_model.service import Endpoint, Service
from edit_model.writes import Writes
from workers import is_idle


class Ending:
    def __init__(self, bench, cluster, comparison, inputs):
        self._bench, self._cluster, self._comparison, self._inputs = bench, cluster, comparison, inputs
        self._backup = bench.directory / 'backup'

    @property
    def stages(self):
        return [
            self.rebuild_without_one_disk, self.recover_in_place, self.raise_redundancy, self.commit_everything,
            self.remove_everything]

    def take_backup(self):
        run(self._cluster.peers[0], 'backup', self._backup)

    def rebuild_without_one_disk(self):
        """Verifies the states, rebuilds a standalone daemon from the other disks, and compares that with the model."""
        peers = self._cluster.peers

        def has_all_records(peer):
            return is_idle(peer, 'root-records') and peer.names('roots') == peers[0].names('roots')
        expect_in_time(self._cluster.digest_disagreement)
        eventually(lambda: all(map(has_all_records, peers)), 'the peers have different root records')
        self._cluster.checked_states()
        rescue, lost = self._bench.make_daemon('--headroom', '0'), self._inputs.random.choice(peers)
        service = Service(self._bench, [Endpoint.configure(rescue)])
        run(rescue, 'init')
        for peer in peers:
            for folder in ('shards', 'roots') if peer is not lost else ():
                shutil.copytree(peer.directory / folder, rescue.directory / 'collected' / peer.directory.name / folder)
        report = run(rescue, 'rebuild', '--headroom', '0').splitlines()
        # A renamed dataset has several names in the records.
        problems = [line for line in report if line.startswith(('lost', 'missing', 'conflict')) and 'name' not in line]
        expect(not problems, 'the rebuild without %s reports %s', lost.directory.name, problems)
        rescue.start()
        service.cli('recovery', 'finish')
        self._commit_everything(Comparison(service, copy.deepcopy(self._comparison.datasets)))
        rescue.stop()
        start_all(self._cluster)

    def recover_in_place(self):
        """Every peer loses its state, and the backup is from an earlier step."""
        first, *others = peers = self._cluster.peers

        def recover(peer, *words):
            # The addresses of its etcd are in the peer's environment.
            status, output = peer.command('recover', *words)
            expect(status == 0, 'recover exited with %d: %s', status, output)
            return output
        for peer in peers:
            peer.stop()
            forget_state(peer)
            for name in 'etcd', 'snapshots':
                shutil.rmtree(peer.directory / name, ignore_errors=True)
        surveys = []
        for peer in others:
            surveys += ['--with', peer.directory.with_suffix('.survey')]
            recover(peer, '--survey', surveys[-1])
        report = recover(first, '--from-disks', *surveys, '--from-backup', self._backup).splitlines()
        problems = [line for line in report if line.startswith(('lost pin', 'lost write', 'missing', 'conflict'))]
        expect(not problems, 'the recovery reports %s', problems)
        first.start()
        for peer in others:
            recover(peer, '--join', '%s:%d' % first.peer_address)
        start_all(self._cluster)
        self._comparison.expect_everything()
        self._comparison.service.cli('recovery', 'finish')

    def raise_redundancy(self):
        """Updates every version. Drafts, parts and attributes follow the newest, so no shard may stay behind."""
        management = self._management(self._comparison)
        for dataset in self._comparison.datasets:
            self._comparison.expect_protected(dataset)
            while management.restore(dataset):
                pass
            for number in dataset.live:
                management.update(dataset, number, THREE_REPLICAS)

        def find_weak_files():
            return [paths for paths in self._comparison.disks.replicas().values() if len(paths) != 3] or None
        expect_in_time(find_weak_files)

    def commit_everything(self):
        self._commit_everything(self._comparison)

    def remove_everything(self):
        service, datasets = self._comparison.service, self._comparison.datasets
        while datasets:
            dataset = datasets.pop(0)
            for tag in [tag for version in dataset.versions.values() for tag in version.tags]:
                service.change('DELETE', f'/catalog/{dataset.name}/tags/{tag}')
            service.change('DELETE', '/catalog/' + dataset.name, keep_for='none')
            for other in datasets:
                self._comparison.expect_version(other, other.live[-1])
        peers = self._cluster.peers
        expect_in_time(lambda: [name for peer in peers for name in peer.names('shards') + peer.names('roots')] or None)
        self._cluster.expect_empty()

    def _commit_everything(self, comparison):
        """Checks what only a completion, a commit or a restore shows, and then what a last compaction leaves."""
        writes, management = Writes(self._bench, comparison, self._inputs), self._management(comparison)
        comparison.expect_everything()
        for dataset in comparison.datasets:
            while dataset.upload:
                writes.multipart(dataset)
            while writes.commit(dataset) or management.restore(dataset):
                pass
        comparison.service.cli('compact', '--all', status=(DONE, PARTIAL))
        comparison.expect_everything()

    def _management(self, comparison):
        return Management(comparison, self._inputs, Writes(self._bench, comparison, self._inputs))
