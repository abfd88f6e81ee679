"""Random user operations on a cluster of four peers, compared after each step with a model of its pins.

The seed determines the operations, but neither their timing nor the placement of shards.
"""
import dataclasses
import io
import random
import tarfile

from catalog import mark
from checks_damage import flip, scrub
from client import DONE, PARTIAL, VERIFICATION_FAILED, Client
from cluster import Cluster, VotingCluster, expect_in_time
from cluster_version import expect_newest_version
from daemon import CheckFailed, expect
from wire import WireError

KIB = 1 << 10
NAMES = ('alpha', 'beta')
SETTINGS = {
    'INGESTD_CLUSTER_COPIES': '2', 'INGESTD_STORAGE_CAPACITY': '1GiB', 'INGESTD_STORAGE_SCRUB_RATE': '10GiB',
    'INGESTD_TIMERS_LIVENESS': '1s', 'INGESTD_TIMERS_REPAIR': '300ms', 'INGESTD_TIMERS_REPAIR_RETRY': '2s',
    'INGESTD_TIMERS_REPAIR_TAKEOVER': '5s', 'INGESTD_TIMERS_HOUSEKEEPING': '1s', 'INGESTD_TIMERS_VOTERS': '500ms',
    'INGESTD_TIMERS_CONNECT': '20s',
}
# The reduced form has a fixed seed, with which each step of `User.every_operation` applies.
SHORT_SEED = 31


@dataclasses.dataclass
class Redundancy:
    flags: list
    # As GET /datasets reports it.
    description: dict
    tolerated_failures: int


TWO_REPLICAS = Redundancy(['--rmin', 2, '--rmax', 2], {'replicas_min': 2, 'replicas_max': 2}, 1)
REDUNDANCIES = [
    TWO_REPLICAS, Redundancy(['--rmin', 3, '--rmax', 3], {'replicas_min': 3, 'replicas_max': 3}, 2),
    Redundancy(['--erasure', '2+1'], {'erasure': '2+1'}, 1)]


@dataclasses.dataclass
class Pin:
    name: str
    redundancy: Redundancy
    # Orders the versions of a name.
    sequence: int


class Model:
    """The pins that the acknowledged operations imply."""

    def __init__(self):
        # {root: (name, files)} of every root that was ever added.
        self.contents = {}
        # {root: Pin}, and {root: restorable Pins, oldest first}.
        self.pins, self.removed = {}, {}
        self._add_count = 0

    def versions(self, name):
        """Newest first."""
        roots = [root for root, pin in self.pins.items() if pin.name == name]
        return sorted(roots, key=lambda root: -self.pins[root].sequence)

    def add(self, root, name, files, redundancy):
        for other, (_, content) in self.contents.items():
            expect((other == root) == (content == files), '%s does not identify its content', root)
        self.contents[root] = name, dict(files)
        self._add_count += 1
        inherited = self.pins[root].redundancy if root in self.pins else TWO_REPLICAS
        self.pins[root] = Pin(name, redundancy or inherited, self._add_count)

    def remove(self, root, is_permanent):
        if root not in self.pins:
            del self.removed[root]
        elif is_permanent:
            del self.pins[root]
        else:
            self.removed.setdefault(root, []).append(self.pins.pop(root))

    def restore(self, root):
        self.pins[root] = self.removed[root].pop()
        if not self.removed[root]:
            del self.removed[root]


class Comparison:
    """Compares a cluster with the model."""

    def __init__(self, cluster, model):
        self._cluster, self._model = cluster, model

    def _get(self, path):
        return self._cluster.running[0].api.get_lines(path)

    def shards(self, root):
        return self._get('/shards/' + root)[0]['shards']

    def pin_difference(self):
        """None as soon as an operation has been acknowledged."""
        try:
            return self._compare_listings()
        except WireError as error:
            return str(error)

    def _compare_listings(self):
        for name in NAMES:
            found = [(version['root'], version['redundancy']) for version in self._get('/datasets?name=' + name)]
            wanted = [(root, self._model.pins[root].redundancy.description) for root in self._model.versions(name)]
            if found != wanted:
                return f'the versions of {name} are {found}, expected {wanted}'
        restorable = {pin['cid'] for pin in self._get('/allocations?filter=unpinning')}
        if restorable != set(self._model.removed):
            return f'the restorable roots are {sorted(restorable)}, expected {sorted(self._model.removed)}'
        return None

    def redundancy_difference(self):
        """None once background work has finished. Counts the files on the disks as well as reading the health."""
        stored = {peer.id: {name.split('.')[0] for name in peer.names('shards')} for peer in self._cluster.peers}
        for root, pin in self._model.pins.items():
            dataset, = self._get('/datasets/' + root)
            if dataset['health'] != 'healthy' or dataset['converting_shards']:
                return f'{root} is {dataset["health"]}, with {dataset["converting_shards"]} shards in conversion'
            for shard in self.shards(root):
                holders = [
                    holder for holder in shard['peers']
                    if holder['state'] == 'stored' and holder.get('file', shard['cid']) in stored[holder['id']]]
                replica_count = sum('fragment' not in holder for holder in holders)
                fragment_peers = {holder['fragment']: holder['id'] for holder in holders if 'fragment' in holder}
                if max(replica_count - 1, len(set(fragment_peers.values())) - 2) < pin.redundancy.tolerated_failures:
                    return f'{root} is healthy, but shard {shard["cid"]} has only {holders}'
        return None

    def expect_content(self, root, peer):
        with tarfile.open(fileobj=io.BytesIO(peer.read_back(root + '?format=tar'))) as archive:
            files = {item.name.split('/', 1)[1]: archive.extractfile(item).read() for item in archive if item.isfile()}
        expect(files == self._model.contents[root][1], '%s has wrong content on %s', root, peer.directory.name)


class User:
    """Changes the cluster and the model. Each operation returns its description, or None if it does not apply."""

    def __init__(self, bench, cluster, generator):
        self._bench, self._cluster, self._random = bench, cluster, generator
        self._files = {name: {} for name in NAMES}
        self._model = Model()
        self._comparison = Comparison(cluster, self._model)
        self.history = []

    @property
    def random_operations(self):
        weights = {
            self.add_version: 7, self.add_again: 3, self.update: 4, self.remove: 3, self.restore: 2, self.prune: 3,
            self.compact: 4, self.crash: 1, self.damage: 2}
        return [[operation for operation, weight in weights.items() for _ in range(weight)]] * 30

    @property
    def every_operation(self):
        return [[operation] for operation in (
            self.add_version, self.add_version, self.add_version, self.add_version, self.remove, self.restore,
            self.add_again, self.prune, self.compact, self.update, self.crash, self.damage)]

    def run(self, steps):
        """Each step lists the operations to select from."""
        for operations in steps:
            self._step(operations)
            if self._model.pins:
                # Reads must also work during conversion and compaction.
                self._expect_contents([self._random.choice(list(self._model.pins))])

    def finish(self):
        """Restores and reads everything, also with each peer stopped, and then removes everything."""
        while description := self.restore():
            self._record(description)
        expect_in_time(self._comparison.redundancy_difference)
        self._expect_contents(self._model.pins)
        for peer in self._bench.sample(self._cluster.peers, reduced=1):
            peer.stop()
            self.history.append(f'stop {peer.directory.name}')
            self._expect_contents(self._model.pins)
            self._cluster.start()
        while roots := list(self._model.pins | self._model.removed):
            self._cli('pin', 'rm', '--now', *roots)
            for root in roots:
                self._model.remove(root, is_permanent=True)
        self._record('remove everything')
        expect_in_time(lambda: [name for peer in self._cluster.peers for name in peer.names('shards')] or None)

    def add_version(self):
        name = self._random.choice(NAMES)
        files = self._files[name]
        while len(files) < 6:
            files[self._new_name()] = self._new_content()
        for file in self._random.sample(sorted(files), self._random.randint(1, 3)):
            self._edit(files, file)
        return 'add ' + self._upload(name, files, self._random.choice(REDUNDANCIES))

    def add_again(self):
        if not self._model.contents:
            return None
        name, files = self._random.choice(list(self._model.contents.values()))
        return 're-add ' + self._upload(name, files, self._random.choice([None, None, *REDUNDANCIES]))

    def update(self):
        if not self._model.pins:
            return None
        root, pin = self._random.choice(list(self._model.pins.items()))
        pin.redundancy = self._random.choice([other for other in REDUNDANCIES if other != pin.redundancy])
        return self._cli('pin', 'update', root, *pin.redundancy.flags)

    def remove(self):
        model, is_permanent = self._model, self._random.random() < 0.6
        if not (roots := list(model.pins | model.removed if is_permanent else model.pins)):
            return None
        # Only the removal of an early version leaves dead blocks for compaction.
        root = self._random.choice([min(roots, key=list(model.contents).index), self._random.choice(roots)])
        model.remove(root, is_permanent)
        return self._cli('pin', 'rm', *['--now'] * is_permanent, root)

    def restore(self):
        if not (roots := [root for root in self._model.removed if root not in self._model.pins]):
            return None
        root = self._random.choice(roots)
        self._model.restore(root)
        return self._cli('pin', 'restore', root)

    def prune(self):
        name, count, is_permanent = self._random.choice(NAMES), self._random.randint(1, 2), self._random.random() < 0.5
        if not (older := self._model.versions(name)[count:]):
            return None
        for root in older:
            self._model.remove(root, is_permanent)
        return self._cli('prune', name, '--keep-last', count, *['--now'] * is_permanent)

    def compact(self):
        model = self._model
        if not model.pins or len(model.contents) == len(model.pins | model.removed):
            return None
        # PARTIAL: some shards were postponed.
        return self._cli('compact', '--all', status=(DONE, PARTIAL))

    def crash(self):
        """Interrupts the background work of the previous operation, and performs another one without the peer."""
        if not self._model.pins:
            return None
        peer = self._random.choice(self._cluster.peers)
        peer.kill()
        self.history.append(f'kill {peer.directory.name}')
        self._expect_contents(self._model.pins)
        # The listings fail during the election if the peer was the etcd leader.
        expect_in_time(self._comparison.pin_difference)
        self._step([self.add_version, self.add_again, self.update, self.remove, self.compact])
        self._cluster.start()
        return f'restart {peer.directory.name}'

    def damage(self):
        if not self._model.pins:
            return None
        expect_in_time(self._comparison.redundancy_difference)
        shards = self._comparison.shards(self._random.choice(list(self._model.pins)))
        # Placement differs between runs, so the numbers drawn must not depend on the counts of shards and holders.
        shard_share, holder_share, position, kind = (self._random.random() for _ in range(4))
        shard = shards[int(shard_share * len(shards))]
        holder = shard['peers'][int(holder_share * len(shard['peers']))]
        peer = self._cluster.peers[self._cluster.ids.index(holder['id'])]
        try:
            path = next((peer.directory / 'shards').glob(holder.get('file', shard['cid']) + '.*'))
            if kind < 0.5:
                path.unlink()
            else:
                flip(path, int(position * path.stat().st_size))
        except (StopIteration, FileNotFoundError):
            return 'damage nothing: background work has just dropped the file'
        self._expect_repair(peer, path)
        return f'{"delete" if kind < 0.5 else "corrupt"} {path.name} on {peer.directory.name}'

    def _expect_repair(self, peer, path):
        client = Client(self._bench, peer.api)

        def is_clean():
            return ' 0 corrupt' in scrub(client, status=(DONE, VERIFICATION_FAILED))
        if is_clean():
            # Valid only if background work has dropped or replaced the file meanwhile.
            expect_in_time(lambda: f'the scrub overlooks {path.name}' if path.exists() else None)
        expect_in_time(lambda: self._comparison.redundancy_difference() if is_clean() else 'a file remains corrupt')

    def _step(self, operations):
        for operation in self._random.sample(operations, len(operations)):
            if description := operation():
                return self._record(description)
        raise CheckFailed(f'no operation applies: {[operation.__name__ for operation in operations]}')

    def _record(self, description):
        self.history.append(description)
        difference = self._comparison.pin_difference()
        expect(not difference, '%s', difference)

    def _expect_contents(self, roots):
        for root in roots:
            self._comparison.expect_content(root, self._random.choice(self._cluster.running))

    def _client(self):
        return Client(self._bench, self._random.choice(self._cluster.running).api)

    def _cli(self, *words, status=DONE):
        self._client().run(*words, status=status)
        return ' '.join(map(str, words))

    def _new_name(self):
        return f'f{self._random.getrandbits(24):06x}'

    def _new_content(self):
        return self._random.randbytes(self._random.randint(1, 200 * KIB))

    def _edit(self, files, name):
        content = files.pop(name)
        offset = self._random.randrange(len(content))
        match self._random.choice(['overwrite', 'append', 'replace', 'rename', 'delete']):
            case 'overwrite':
                files[name] = content[:offset] + self._random.randbytes(8) + content[offset + 8:]
            case 'append':
                files[name] = content + self._new_content()
            case 'replace':
                files[name] = self._new_content()
            case 'rename':
                files[self._new_name()] = content

    def _upload(self, name, files, redundancy):
        options = ['--shard-size', self._random.choice([200, 400, 1200]) * KIB]
        options += redundancy.flags if redundancy else []
        if self._random.random() < 0.1:
            options.append('--no-base')
        elif self._model.pins and self._random.random() < 0.2:
            options += ['--base', self._random.choice(list(self._model.pins))]
        source = self._bench.directory / name
        synchronize(source, files)
        root = self._client().add('--name', name, '--chunker', f'size-{32 * KIB}', *options, source)
        self._model.add(root, name, files, redundancy)
        return ' '.join(map(str, [name, root, *options]))


def synchronize(directory, files):
    """Writes only the files that differ, so that the others keep their entries in the client's hash cache."""
    directory.mkdir(exist_ok=True)
    for path in list(directory.iterdir()):
        if files.get(path.name) != path.read_bytes():
            path.unlink()
    for name, content in files.items():
        if not (directory / name).exists():
            (directory / name).write_bytes(content)


@mark('full')
def random_operations_agree_with_a_model_of_the_pins(bench):
    generator = bench.scaled(bench.random, reduced=random.Random(SHORT_SEED))
    # With the short grace period, a stopped peer's shards are repaired elsewhere and become surplus afterwards.
    grace = generator.choice(['2s', '5m'])
    make_cluster = bench.scaled(VotingCluster, reduced=Cluster)
    cluster = make_cluster(bench, peers=4, arguments=['--grace-period', grace])
    for peer in cluster.peers:
        peer.environment |= SETTINGS | {'INGESTD_PEER_HOST': peer.directory.name}
    with cluster:
        if isinstance(cluster, VotingCluster):
            cluster.expect_voters(3)
        expect_newest_version(cluster.peers[0])
        user = User(bench, cluster, generator)
        try:
            user.run(bench.scaled(user.random_operations, reduced=user.every_operation))
            user.finish()
        except (CheckFailed, WireError) as failure:
            raise CheckFailed('\n    '.join([f'{failure}, after:', *user.history])) from None
    bench.note = f'{len(user.history)} operations, grace period {grace}'


CHECKS = [random_operations_agree_with_a_model_of_the_pins]
