"""Acknowledged writes to a draft survive kills, and a commit is never visible in part."""
import concurrent.futures
import contextlib
import itertools
import threading

from catalog import mark
from datasets.checks_edits import edit, parts, put
from client import Client
from cluster import Cluster, copies
from daemon import eventually, expect
from forms import add, random_bytes
from wire import WireError, query

BASE = {'base/%d' % number: b'%d' % number for number in range(1100)}


def pair(number):
    """The two files of one request. Some are too large to share the shard of a batch."""
    size = 1_100_000 if number % 16 == 0 else 1000
    return {f'{number}/a': b'%d' % number, f'{number}/b': random_bytes(number, size)}


class Writers:
    """Writes pairs of files to the draft `w` of the dataset `d`, and remembers which were acknowledged."""

    def __init__(self):
        self.numbers, self.acknowledged = itertools.count(), []

    def write(self, peer):
        number = next(self.numbers)
        # The peer may be down.
        with contextlib.suppress(WireError, OSError):
            if peer.api and add(peer.api, parts(pair(number)), name='d', target='/', draft='w', **copies(2)).root:
                self.acknowledged.append(number)
                return True
        return False

    def expect_all(self, peer, root):
        for number in self.acknowledged:
            for path, content in pair(number).items():
                peer.expect_reads(f'{root}/{path}', content)


def try_commit(peer):
    """The root, or None if the peer is down or has no draft."""
    with contextlib.suppress(WireError, OSError):
        answer = peer.api and peer.api.request('POST', query('/drafts/commit', name='d', draft='w'))
        return answer.json['root'] if answer and answer.status == 200 else None


def versions(peer):
    return [version['pin'] for version in peer.api.get_lines('/catalog/d/versions')]


def open_uploads(peer):
    return peer.api.get_lines('/uploads')


def remove_everything(bench, cluster):
    Client(bench, cluster.peers[0].api).run('dataset', 'rm', '--now', 'd')
    cluster.expect_empty()
    for peer in cluster.peers:
        eventually(lambda: not peer.names('roots'), 'root records remain')


@mark('ci')
def a_draft_survives_kills_of_a_writing_and_a_committing_peer(bench):
    with Cluster(bench, peers=3) as cluster, concurrent.futures.ThreadPoolExecutor(4) as pool:
        stable, writing, committing = cluster.peers
        writers = Writers()

        def write_until_failure():
            while writers.write(writing):
                pass
        futures = [pool.submit(write_until_failure) for _ in range(4)]
        try:
            eventually(lambda: len(writers.acknowledged) >= 20, 'the writes do not succeed')
        finally:
            writing.kill()
        for future in futures:
            future.result()
        cluster.start()

        commit = pool.submit(try_commit, committing)
        eventually(
            lambda: commit.done() or any(upload['coordinator'] == committing.id for upload in open_uploads(stable)),
            'the commit does not start')
        committing.kill()
        commit.result()
        cluster.start()
        drafts = stable.api.get_lines('/drafts')
        expect(len(drafts) + len(versions(stable)) == 1, 'the draft is committed in part: %s', drafts)
        if drafts:
            edit(stable.api, '/drafts/commit', name='d', draft='w')
        writers.expect_all(writing, 'd')
        expect(versions(stable)[0]['files'] % 2 == 0, 'half of a request was committed')
        remove_everything(bench, cluster)


class Race:
    """Writes, commits, pruning, compaction and kills on a cluster."""

    def __init__(self, bench, cluster):
        self.bench, self.cluster, self.writers = bench, cluster, Writers()
        # Never killed, so that every failed read is a defect.
        self.stable = cluster.peers[0]
        self.has_ended = threading.Event()
        # Keeps pruning from removing a version while it is being checked.
        self.versions = threading.Lock()

    def repeat(self, step, pause):
        count = 0
        while not self.has_ended.wait(pause):
            count += bool(step(self.bench.random.choice(self.cluster.peers)))
        return count

    def commit(self, peer):
        with self.versions:
            earlier = self.writers.acknowledged[-10:]
            root = try_commit(peer)
            for number in earlier if root else []:
                self.stable.expect_reads(f'{root}/{number}/a', b'%d' % number)
        for version in versions(self.stable):
            expect(version['files'] % 2 == 0, 'half of a request was committed: %s', version)
        return root

    def prune_and_compact(self, peer):
        with self.versions:
            Client(self.bench, self.stable.api).run('prune', 'd', '--keep-last', 1, '--now')
        with contextlib.suppress(WireError, OSError):
            return peer.api and peer.api.request('POST', '/compact?all=true').status == 200

    def kill(self, peer):
        if peer is self.stable:
            return False
        peer.kill()
        self.cluster.start()
        return True


@mark('full')
def drafts_survive_kills_that_race_with_pruning_and_compaction(bench):
    settings = {'INGESTD_TIMERS_' + name: '1s' for name in ('HOUSEKEEPING', 'LIVENESS', 'REPAIR')}
    with Cluster(bench, peers=3, environment=settings) as cluster:
        race = Race(bench, cluster)
        put(race.stable.api, BASE, name='d', target='/', **copies(2))
        steps = [(race.commit, 2), (race.prune_and_compact, 3), (race.kill, 3)] + [(race.writers.write, 0.05)] * 4
        with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
            futures = [pool.submit(race.repeat, *step) for step in steps]
            concurrent.futures.wait(futures, timeout=60, return_when=concurrent.futures.FIRST_EXCEPTION)
            race.has_ended.set()
        commits, compactions, kills, *writes = (future.result() for future in futures)
        bench.note = f'{sum(writes)} writes, {commits} commits, {compactions} compactions, {kills} kills'
        expect(commits and compactions and kills and sum(writes), 'the race was idle: %s', bench.note)
        if race.stable.api.get_lines('/drafts'):
            edit(race.stable.api, '/drafts/commit', name='d', draft='w')
        race.writers.expect_all(cluster.peers[1], 'd')
        remove_everything(bench, cluster)
        cluster.checked_states()


CHECKS = [
    a_draft_survives_kills_of_a_writing_and_a_committing_peer,
    drafts_survive_kills_that_race_with_pruning_and_compaction,
]
