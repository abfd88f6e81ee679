"""A rolling upgrade from an earlier release while clients upload, resume, edit, read and remove."""
import collections
import contextlib
import random
import threading

from calls import call
from catalog import mark
from releases.checks_release import expect_activated, released_daemon, switch
from uploads.checks_resume import Resumable
from peers.checks_soak import Door
from cluster import MIB, VotingCluster, copies, dataset, entries
from daemon import CheckFailed, eventually, expect
from forms import Entry, add, random_bytes
from trees import read_tree
from wire import WireError

OPTIONS = {'shard_size': MIB, **copies(2)}
# Successes of each kind of operation that every stage of the upgrade waits for.
OPERATIONS_PER_STAGE = 4


class Unavailable(Exception):
    """A request failed in a way that a client may retry."""


class Load:
    """Clients that use random peers. A request may fail only if it overlaps the stop or start of a peer."""

    def __init__(self, bench, cluster):
        self.pinned, self.removed, self.counts = {}, [], collections.Counter()
        # The acknowledged files of the dataset `edited` and of its draft.
        self.edited = {}
        self._cluster, self._faults, self._stop = cluster, [], threading.Event()
        # Odd while a peer is stopping or starting.
        self._phase = 0
        self._operations = {'uploads': self._keep, 'reads': self._read, 'removals': self._remove, 'edits': self._edit}
        self._threads = [
            threading.Thread(target=self._repeat, args=(kind, random.Random(bench.random.getrandbits(64))))
            for kind in ('uploads', *self._operations)]
        self._keep(Door(cluster.peers[0]), bench.random)

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._stop.set()
        for thread in self._threads:
            thread.join()
        expect(not self._faults, 'clients failed: %s', self._faults)

    @contextlib.contextmanager
    def transition(self):
        self._phase += 1
        yield
        self._phase += 1
        self.expect_progress()

    def expect_progress(self):
        targets = {kind: self.counts[kind] + OPERATIONS_PER_STAGE for kind in self._operations}
        eventually(
            lambda: self._faults or all(self.counts[kind] >= target for kind, target in targets.items()),
            f'the clients make no progress in phase {self._phase}')
        expect(not self._faults, 'a client failed')

    def _repeat(self, kind, generator):
        while not self._stop.wait(0.05):
            phase, peer = self._phase, generator.choice(self._cluster.running)
            try:
                self._operations[kind](Door(peer), generator)
                self.counts[kind] += 1
            except Exception as error:
                if isinstance(error, Unavailable | WireError | OSError) and (phase % 2 or phase != self._phase):
                    self.counts['failed during a restart'] += 1
                else:
                    self._faults.append(f'{kind} through {peer.directory.name} in phase {phase}: {error!r}')
                    return

    @staticmethod
    def _upload(peer, generator):
        files = dataset(str(generator.getrandbits(64)), 100, generator.choice((5000, 300_000, 2 * MIB)))
        added = add(peer.api, entries(files), is_chunked=True, **OPTIONS)
        if not added.root:
            raise Unavailable(str(added))
        return added.root, files

    def _keep(self, peer, generator):
        root, files = self._upload(peer, generator)
        self.pinned[root] = files

    def _edit(self, peer, generator):
        path, content = f'{generator.getrandbits(64):x}', generator.randbytes(1000)
        draft = {'draft': 'work'} if len(self.edited) % 2 else {}
        added = add(peer.api, [Entry(path, content)], name='edited', target='/', **draft, **OPTIONS)
        if not added.root:
            raise Unavailable(str(added))
        self.edited[path] = content

    def _read(self, peer, generator):
        root = generator.choice(list(self.pinned))
        for name, content in self.pinned[root].items():
            response = peer.api.get(f'/ipfs/{root}/{name}')
            if response.cut or response.status >= 500:
                raise Unavailable(str(response))
            if response.body != content:
                raise CheckFailed(f'{root}/{name} has wrong content, status {response.status}')

    def _remove(self, peer, generator):
        root, _ = self._upload(peer, generator)
        response = peer.api.request('DELETE', f'/pins/{root}?keep-for=none')
        if response.status != 200:
            raise Unavailable(str(response))
        self.removed.append(root)


class SpanningUpload:
    """A resumable upload that is opened on the release and receives one part after each restart."""

    def __init__(self, peer):
        self._upload, self._content = Resumable(peer, filename='file', **OPTIONS), b''
        self.append()

    def append(self, is_last=False):
        part = random_bytes(f'{self._upload.path} {len(self._content)}', 1_500_000)
        response = self._upload.patch(len(self._content), part, is_last=is_last)
        expect(response.status == (200 if is_last else 204), 'cannot resume at %d: %s', len(self._content), response)
        self._content += part
        return response

    def finish(self, peers):
        root = self.append(is_last=True).headers['upload-root']
        for peer in peers:
            peer.expect_reads(root, self._content)


@mark('full', exclusive=True)
def a_released_cluster_upgrades_peer_by_peer_under_load(bench):
    cluster = VotingCluster(bench)
    for peer in cluster.peers:
        peer.program = released_daemon()
    with cluster:
        cluster.expect_voters(3)
        uploads = [SpanningUpload(peer) for peer in cluster.peers]
        with Load(bench, cluster) as load:
            load.expect_progress()
            for peer in cluster.peers:
                with load.transition():
                    switch(peer, bench.options.daemon)
                with load.transition():
                    cluster.start()
                for upload in uploads:
                    upload.append()
            expect_activated(cluster.peers)
            load.expect_progress()
        for upload in uploads:
            upload.finish(cluster.peers)
        if load.edited:
            api = cluster.peers[0].api
            found = read_tree(api, call(api, 'POST', '/drafts/commit', name='edited', draft='work').json['root'])
            lost = [path for path, content in load.edited.items() if found.get(path) != content]
            expect(not lost, 'acknowledged edits are lost: %s', lost)
        cluster.expect_agreement()
        pins = cluster.peers[0].pins()
        expect(not pins.keys() & load.removed, 'removed roots are pinned: %s', pins.keys() & load.removed)
        for root, files in load.pinned.items():
            expect(root in pins, '%s is not pinned', root)
            cluster.expect_reads(root, files)
        expect(all(len(holders) == 2 for holders in cluster.allocations().values()), 'a shard lacks a replica')
        cluster.expect_sound()
        cluster.checked_states()
    bench.note = ', '.join(f'{count} {kind}' for kind, count in sorted(load.counts.items()))


CHECKS = [a_released_cluster_upgrades_peer_by_peer_under_load]
