"""Small S3 writes that several peers forward to one, while that one fails (RFC 0031)."""

import signal
from concurrent.futures import ThreadPoolExecutor

from calls import Refused
from catalog import mark
from cluster import Cluster
from cluster_version import expect_newest_version
from daemon import eventually, expect
from durability.concurrent_writes import Writers, listen_on, total_of

FORWARDED = 'ingestd_draft_forwarded_total'
WRITERS_PER_PEER = 3


def status_of_put(client, key):
    try:
        return client.request('PUT', f'bucket/{key}', headers={'if-none-match': '*'}, body=b'content').status
    except Refused as refusal:
        return refusal.status


def expect_writes_to_survive(bench, fail, recover):
    cluster = Cluster(bench, environment={'INGESTD_CLUSTER_COPIES': '2'})
    clients = dict(zip(cluster.peers, listen_on(cluster.peers), strict=True))
    with cluster, ThreadPoolExecutor(4) as pool:
        for peer in cluster.peers:
            expect_newest_version(peer)
        clients[cluster.peers[0]].request('PUT', 'bucket')
        everywhere = Writers(list(clients.values()) * WRITERS_PER_PEER)

        def forwarders():
            return [peer for peer in cluster.peers if total_of([peer], FORWARDED)]

        eventually(lambda: everywhere.run(count=2) and len(forwarders()) == 2, 'writes are not forwarded')
        others = forwarders()
        (target,) = set(cluster.peers) - set(others)
        statuses = sorted(pool.map(lambda client: status_of_put(client, 'once'), clients.values()))
        expect(statuses == [200, 412, 412], 'three conditional writes of one key got %s', statuses)
        expect(not everywhere.failures, 'writes have failed: %s', everywhere.failures)

        writers = everywhere.through([clients[peer] for peer in others] * WRITERS_PER_PEER)
        running = pool.submit(writers.run)
        try:
            count = total_of(others, FORWARDED)
            eventually(lambda: total_of(others, FORWARDED) > count + 10, 'the forwarding has ended')
            fail(target)
            count = len(writers.stored)
            eventually(lambda: len(writers.stored) > count + 30, 'the writes do not continue')
        finally:
            writers.stop.set()
            recover(target)
        running.result()
        # Only a write that was in flight has an unknown outcome.
        expect(
            len(writers.failures) <= len(others) * WRITERS_PER_PEER
            and all(failure.status == 503 for failure in writers.failures),
            'the failures are %s',
            writers.failures,
        )
        cluster.start()
        writers.expect_stored(clients[target])


@mark('ci')
def forwarded_writes_continue_when_their_peer_is_killed(bench):
    expect_writes_to_survive(bench, lambda peer: peer.kill(), lambda peer: None)


@mark('full')
def a_frozen_peer_costs_each_writer_one_timeout(bench):
    expect_writes_to_survive(
        bench,
        lambda peer: peer.process.send_signal(signal.SIGSTOP),
        lambda peer: peer.process.send_signal(signal.SIGCONT),
    )


CHECKS = [forwarded_writes_continue_when_their_peer_is_killed, a_frozen_peer_costs_each_writer_one_timeout]
