"""Random user operations on a cluster of four peers, compared after each step with a model of its datasets.

The seed determines the operations, but neither their timing nor the placement of shards.
"""
import random

import archives
from catalog import mark
from durability.checks_damage import flip, scrub
from client import DONE, PARTIAL, VERIFICATION_FAILED, Client
from cluster import Cluster, VotingCluster, expect_in_time
from cluster_version import expect_newest_version
from daemon import CheckFailed, expect
from dataset_model import REDUNDANCIES, Model
from standing import CORRUPTION, expects_errors
from trees import read_tree, synchronize
from wire import WireError

KIB = 1 << 10
NAMES = ('alpha', 'beta', 'gamma')
SETTINGS = {
    'INGESTD_CLUSTER_COPIES': '2', 'INGESTD_STORAGE_CAPACITY': '1GiB', 'INGESTD_STORAGE_SCRUB_RATE': '10GiB',
    'INGESTD_TIMERS_LIVENESS': '1s', 'INGESTD_TIMERS_REPAIR': '300ms', 'INGESTD_TIMERS_REPAIR_RETRY': '2s',
    'INGESTD_TIMERS_REPAIR_TAKEOVER': '5s', 'INGESTD_TIMERS_HOUSEKEEPING': '1s', 'INGESTD_TIMERS_VOTERS': '500ms',
    'INGESTD_TIMERS_CONNECT': '20s',
}
# The reduced form has a fixed seed, with which each step of `User.every_operation` applies.
SHORT_SEED = 31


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
        model = self._model
        for name in model.datasets:
            for removed in (False, True):
                found = [
                    (item['version'], item['pin']['root'], item['pin']['redundancy'], set(item['tags']),
                     removed or 'expire_at' in item['pin'])
                    for item in self._get(f'/catalog/{name}/versions?removed={str(removed).lower()}')]
                wanted = [
                    (claim.number, claim.root, claim.redundancy.description, claim.tags, removed or claim.expires)
                    for claim in model.versions(name, removed)]
                if found != wanted:
                    return f'the {"removed " * removed}versions of {name} are {found}, expected {wanted}'
            found = [pin['root'] for pin in self._get('/datasets?name=' + name)]
            if found != list(dict.fromkeys(claim.root for claim in model.versions(name))):
                return f'released clients see the roots {found} for {name}'
        for kind, claims in [('meta-pin', model.live), ('unpinning', set(model.claims) - set(model.live))]:
            found, wanted = {pin['cid'] for pin in self._get('/allocations?filter=' + kind)}, {c.root for c in claims}
            if found != wanted:
                return f'the roots of kind {kind} are {sorted(found)}, expected {sorted(wanted)}'
        return None

    def redundancy_difference(self):
        """None once background work has finished. Counts the files on the disks as well as reading the health."""
        peers = self._cluster.peers
        stored = {peer.id: {name.split('.')[0] for name in peer.names('shards')} for peer in peers}
        hosts = {peer.id: peer.environment['INGESTD_PEER_HOST'] for peer in peers}
        for root in self._model.pinned_roots:
            dataset, = self._get('/datasets/' + root)
            if dataset['health'] != 'healthy' or dataset['converting_shards']:
                return f'{root} is {dataset["health"]}, with {dataset["converting_shards"]} shards in conversion'
            wanted = max(claim.redundancy.tolerated_failures for claim in self._model.live if claim.root == root)
            for shard in self.shards(root):
                holders = [
                    holder for holder in shard['peers']
                    if holder['state'] == 'stored' and holder.get('file', shard['cid']) in stored[holder['id']]]
                replica_hosts = {hosts[holder['id']] for holder in holders if 'fragment' not in holder}
                fragment_hosts = {holder['fragment']: hosts[holder['id']] for holder in holders if 'fragment' in holder}
                if max(len(replica_hosts) - 1, len(set(fragment_hosts.values())) - 2) < wanted:
                    return f'{root} is healthy, but shard {shard["cid"]} has only {holders}'
        return None

    def expect_content(self, root, peer):
        files = read_tree(peer.api, root)
        expect(files == self._model.contents[root], '%s has wrong content on %s', root, peer.directory.name)
        for claim in self._model.live:
            for cid, block in claim.extra_blocks.items() if claim.root == root else ():
                expect(peer.read_back(cid) == block, 'block %s of %s is wrong', cid, claim.reference)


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
            self.add_version: 7, self.add_again: 5, self.add_car: 3, self.update: 3, self.set_policy: 2, self.tag: 2,
            self.untag: 1, self.rename: 1, self.remove: 3, self.remove_root: 1, self.expire: 1, self.restore: 2,
            self.prune: 3, self.compact: 4, self.crash: 1, self.damage: 2, self.relabel: 1}
        return [[operation for operation, weight in weights.items() for _ in range(weight)]] * 50

    @property
    def every_operation(self):
        return [[operation] for operation in (
            self.add_version, self.add_version, self.add_version, self.add_version, self.add_again, self.add_car,
            self.tag, self.remove, self.restore, self.prune, self.rename, self.expire, self.compact, self.update,
            self.set_policy, self.untag, self.crash, self.damage, self.relabel)]

    def run(self, steps):
        """Each step lists the operations to select from."""
        for operations in steps:
            self._step(operations)
            if self._model.live:
                # Reads must also work during conversion and compaction.
                self._expect_contents([self._random.choice(self._model.pinned_roots)])

    def finish(self):
        """Restores and reads everything, also with each peer stopped, and then removes everything."""
        while description := self.restore() or self.untag():
            self._record(description)
        expect_in_time(self._comparison.redundancy_difference)
        self._expect_contents(self._model.pinned_roots)
        for peer in self._bench.sample(self._cluster.peers, reduced=1):
            peer.stop()
            self.history.append(f'stop {peer.directory.name}')
            self._expect_contents(self._model.pinned_roots)
            self._cluster.start()
        if self._model.live:
            self._cli('pin', 'rm', '--now', '--all', *self._model.pinned_roots)
        self._model.remove(self._model.live, is_permanent=True)
        self._record('remove everything')
        expect_in_time(lambda: [name for peer in self._cluster.peers for name in peer.names('shards')] or None)

    def add_version(self):
        name = self._random.choice(NAMES)
        files = self._files[name]
        while len(files) < 6:
            files[self._new_name()] = self._new_content()
        for file in self._random.sample(sorted(files), self._random.randint(1, 3)):
            self._edit(files, file)
        return 'add ' + self._upload(name, files)

    def add_again(self):
        """Adds earlier content under any name, or as a plain pin."""
        if not self._model.contents:
            return None
        files = self._random.choice(list(self._model.contents.values()))
        return 're-add ' + self._upload(self._random.choice([*NAMES, '']), files)

    def add_car(self):
        """Adds a pinned root again, as a CAR with a block that the root does not link to."""
        if not self._model.live:
            return None
        root, name = self._random.choice(self._model.pinned_roots), self._random.choice([*NAMES, ''])
        cid, block = archives.block_of(archives.RAW, self._new_content())
        path = self._bench.directory / 'extra.car'
        section = archives.write_varint(len(cid + block)) + cid + block
        path.write_bytes(self._cluster.running[0].read_back(root + '?format=car') + section)
        claim, description = self._add(name, self._model.contents[root], '--format', 'car', path)
        claim.extra_blocks[archives.text_of_cid(cid)] = block
        return 'add a CAR ' + description

    def update(self):
        if not (claim := self._version()):
            return None
        self._model.update(claim, self._random.choice([other for other in REDUNDANCIES if other != claim.redundancy]))
        return self._cli('pin', 'update', claim.reference, *claim.redundancy.flags)

    def set_policy(self):
        if not (claim := self._version()):
            return None
        self._model.set_policy(claim.name, self._random.choice(REDUNDANCIES))
        return self._cli('dataset', 'set', claim.name, *claim.redundancy.flags)

    def tag(self):
        if not (claim := self._version()):
            return None
        tag = self._new_name()
        claim.tags, claim.expires = claim.tags | {tag}, False
        return self._cli('dataset', 'tag', claim.reference, tag)

    def untag(self):
        if not (claim := self._version(lambda claim: claim.tags)):
            return None
        tag = min(claim.tags)
        claim.tags.remove(tag)
        return self._cli('dataset', 'untag', claim.name, tag)

    def rename(self):
        if not (claim := self._version()):
            return None
        name, new_name = claim.name, self._new_name()
        self._model.rename(name, new_name)
        return self._cli('dataset', 'rename', name, new_name)

    def remove(self):
        if not (claim := self._version(lambda claim: not claim.tags)):
            return None
        is_permanent = self._random.random() < 0.5
        self._model.remove([claim], is_permanent)
        return self._cli('pin', 'rm', *['--now'] * is_permanent, claim.reference)

    def remove_root(self):
        """With --all, a removal by CID applies to every claim."""
        tagged = {claim.root for claim in self._model.live if claim.tags}
        if not (roots := [root for root in self._model.pinned_roots if root not in tagged]):
            return None
        root, is_permanent = self._random.choice(roots), self._random.random() < 0.5
        self._model.remove([claim for claim in self._model.live if claim.root == root], is_permanent)
        return self._cli('pin', 'rm', '--all', *['--now'] * is_permanent, root)

    def expire(self):
        if not (claim := self._version(lambda claim: not claim.tags)):
            return None
        description = self._cli('pin', 'update', claim.reference, '--expire-in', '2s')
        self._model.remove([claim], is_permanent=True)
        expect_in_time(self._comparison.pin_difference)
        return description

    def restore(self):
        if not (removed := [claim for claim in self._model.claims if claim.removal]):
            return None
        claim = self._random.choice(removed)
        self._model.restore([claim] if claim.name else [other for other in removed if other.root == claim.root])
        return self._cli('pin', 'restore', claim.reference)

    def prune(self):
        count, is_permanent = self._random.randint(1, 2), self._random.random() < 0.5
        if not (claim := self._version(lambda claim: self._model.prunable(claim.name, count))):
            return None
        self._model.remove(self._model.prunable(claim.name, count), is_permanent)
        return self._cli('prune', claim.name, '--keep-last', count, *['--now'] * is_permanent)

    def compact(self):
        if not self._model.live or set(self._model.contents) == {claim.root for claim in self._model.claims}:
            return None
        # PARTIAL: some shards were postponed.
        return self._cli('compact', '--all', status=(DONE, PARTIAL))

    def relabel(self):
        """Declares for a while that two peers share a host, so that repair must separate their files."""
        peer, other = self._random.sample(self._cluster.peers, 2)
        for host in (other.directory.name, peer.directory.name):
            peer.stop()
            peer.environment['INGESTD_PEER_HOST'] = host
            self._cluster.start()
            expect_in_time(self._comparison.pin_difference)
            expect_in_time(self._comparison.redundancy_difference)
        return f'label {peer.directory.name} as {other.directory.name}, and back'

    def crash(self):
        """Interrupts the background work of the previous operation, and performs another one without the peer."""
        if not self._model.live:
            return None
        peer = self._random.choice(self._cluster.peers)
        peer.kill()
        self.history.append(f'kill {peer.directory.name}')
        self._expect_contents(self._model.pinned_roots)
        # The listings fail during the election if the peer was the etcd leader.
        expect_in_time(self._comparison.pin_difference)
        self._step([self.add_version, self.add_again, self.update, self.remove, self.compact])
        self._cluster.start()
        return f'restart {peer.directory.name}'

    def damage(self):
        if not self._model.live:
            return None
        expect_in_time(self._comparison.redundancy_difference)
        shards = self._comparison.shards(self._random.choice(self._model.pinned_roots))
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

    def _version(self, is_eligible=lambda claim: True):
        """A live version, or None."""
        claims = [claim for claim in self._model.live if claim.name and is_eligible(claim)]
        return self._random.choice(claims) if claims else None

    def _upload(self, name, files):
        options = ['--chunker', f'size-{32 * KIB}']
        if self._random.random() < 0.1:
            options.append('--no-base')
        elif self._model.live and self._random.random() < 0.2:
            options += ['--base', self._random.choice(self._model.live).reference]
        source = self._bench.directory / (name or 'unnamed')
        synchronize(source, files)
        return self._add(name, files, *options, source)[1]

    def _add(self, name, files, *arguments):
        """Returns the resulting claim and the options. Omits the redundancy of every second add."""
        redundancy = self._random.choice([None, None, None, *REDUNDANCIES])
        # An expiry is refused for a claim that exists and lasts longer.
        expires = self._random.random() < 0.3 and files not in self._model.contents.values()
        options = ['--name', name] * bool(name) + ['--expire-in', '10h'] * expires
        options += ['--shard-size', self._random.choice([200, 400, 1200]) * KIB]
        options += redundancy.flags if redundancy else []
        root = self._client().add(*options, *arguments)
        return self._model.add(root, name, files, redundancy, expires), ' '.join(map(str, [root, *options, *arguments]))


@expects_errors(CORRUPTION)
@mark('full', reduced=True)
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
