"""The faults of the history test. Each runs under load, and ends with every daemon, disk and link working."""
import contextlib
import dataclasses
import time

from daemon import eventually
from durability.concurrent_writes import total_of
from edit_model.faults import start_all
from history.checks_late_writes import frozen

FORWARDED = 'ingestd_draft_forwarded_total'


@dataclasses.dataclass
class Freeze:
    """Every client had given up before the end, and in a cluster the node had been marked down."""

    node: object
    start: float
    end: float


class Nemesis:
    def __init__(self, bench, site, workload):
        self._random, self._site, self._workload = bench.random, site, workload
        self.freezes = []
        # The counters of a daemon start again when it is killed.
        self.forwarded_count = 0

    @property
    def faults(self):
        between_peers = [self.break_forwarding, self.disturb_peers, self.freeze_forwarder] if self._site.cluster else []
        return [self.freeze, self.lose_responses, *between_peers, self.pause, self.kill, self.fail_disk, self.delay]

    def run(self, fault):
        self._workload.start()
        self._await_calls(20)
        fault(self._random.choice(self._site.nodes))
        self._workload.stop()
        for node in self._site.nodes:
            eventually(lambda node=node: self._workload.read_everything(node), 'a key cannot be read')
        daemons = [node.daemon for node in self._site.nodes]
        self.forwarded_count = max(self.forwarded_count, total_of(daemons, FORWARDED))

    def _await_calls(self, count):
        wanted = len(self._workload.history) + count
        eventually(lambda: len(self._workload.history) >= wanted, 'the clients make no calls')

    def _await_recovery(self):
        if self._site.cluster:
            start_all(self._site.cluster)

    # ---- daemons and disks

    def freeze(self, node):
        with frozen(node.daemon):
            start = time.monotonic()
            self._await_calls(30)
            if self._site.cluster:
                witness = next(other.daemon for other in self._site.nodes if other is not node)
                eventually(lambda: witness.states()[node.daemon.id] == 'down', 'the peer is not marked down')
            self._workload.stop()
            self.freezes.append(Freeze(node, start, time.monotonic()))
        self._await_recovery()
        # Nothing hides a late write before the keys are read.
        for _ in range(8):
            self._workload.read_everything(node)

    def freeze_forwarder(self, node):
        """The requests that wait in the node are of the kind that it passes on when it wakes."""
        self._workload.stop()
        self._workload.start_contention()
        self._await_calls(20)
        self.freeze(node)

    def pause(self, node):
        """Too short for the node to be marked down."""
        with frozen(node.daemon):
            time.sleep(self._random.uniform(1, 5))
        self._await_calls(30)

    def kill(self, node):
        node.daemon.kill()
        self._await_calls(30)
        if not self._site.cluster:
            node.daemon.start().expect_disks()
        self._await_recovery()

    def fail_disk(self, node):
        disk = self._random.choice(node.daemon.disks)
        identity = disk.id
        disk.unmount()
        node.daemon.expect_disks('failed', [identity])
        self._await_calls(30)
        disk.mount()
        node.daemon.expect_disks()

    # ---- links

    @contextlib.contextmanager
    def _disturbed(self, links, on_request=None, on_response=None):
        for link in links:
            link.on_request, link.on_response = on_request or link.passes, on_response or link.passes
        try:
            yield
        finally:
            for link in links:
                link.heal()

    def _client_links(self):
        return [link for node in self._site.nodes for link in (node.api, node.s3)]

    def lose_responses(self, _):
        def lose(data):
            # The results of adds and edits have one of these fields.
            is_write = b'"cid"' in data or b'"changed"' in data or b'x-amz-meta-cid' in data
            if self._random.random() >= (0.5 if is_write else 0.05):
                return 0
            # Other clients overwrite a command's key before it retries.
            time.sleep(self._random.uniform(0.5, 1.5) if b'"changed"' in data else 0)
            return None
        with self._disturbed(self._client_links(), on_response=lose):
            self._await_calls(120)

    def delay(self, _):
        def disturb(_):
            return self._random.choices([0, 0.3, 1.5, None], [80, 10, 5, 5])[0]
        with self._disturbed(self._client_links(), disturb, disturb):
            self._await_calls(60)

    def disturb_peers(self, node):
        def disturb(_):
            return self._random.choices([0, 0.3, None], [90, 7, 3])[0]
        with self._disturbed([node.peer], disturb, disturb):
            self._await_calls(60)

    def break_forwarding(self, _):
        """The peer that stores the forwarded writes gets some of them long after their senders have given up."""
        def counts():
            return {node: total_of([node.daemon], FORWARDED) for node in self._site.nodes}
        self._workload.stop()
        self._workload.start_contention()
        before = counts()

        def silent_nodes():
            nodes = [node for node, count in counts().items() if count == before[node]]
            if not nodes:
                # The peers have changed their choice of a target since.
                before.update(counts())
            return nodes if len(nodes) == 1 else None
        target, = eventually(silent_nodes, 'writes are not forwarded')
        with target.peer.stranding_requests():
            self._await_calls(60)
            self._workload.stop()
        for _ in range(8):
            self._workload.read_everything(target)
