"""Servers with several daemons: their votes, and stopping them."""
from catalog import mark
from client import LOCAL, PARTIAL, REFUSED, Client
from cluster import Cluster, VotingCluster, copies
from daemon import eventually, expect


def servers(bench, hosts, kind=VotingCluster, **environment):
    """One peer for each character of `hosts`, named a0, a1, b2 and so on."""
    cluster = kind(bench, peers=0)
    cluster.peers = [
        cluster.make_peer(f'{host}{number}', environment={'INGESTD_PEER_HOST': host, **environment})
        for number, host in enumerate(hosts)]
    return cluster


def wait_for_voters(cluster, is_right):
    """Waits until three peers vote whose IDs satisfy `is_right`, as the first peer reports them."""
    def find():
        voters = cluster.peers[0].api.get_json('/health/report').get('voters') or {}
        return len(voters) == 3 and all(voters.values()) and is_right(set(voters)) and set(voters)
    return eventually(find, 'the expected peers do not vote')


@mark('ci')
def a_dead_voter_is_replaced_within_its_host(bench):
    with servers(bench, 'aabcc', INGESTD_CLUSTER_GRACE_PERIOD='2s') as cluster:
        ids = cluster.ids
        voters = wait_for_voters(cluster, lambda found: ids[2] in found and len(found & set(ids[3:])) == 1)
        dead, spare = sorted(cluster.peers[3:], key=lambda peer: peer.id not in voters)
        dead.kill()
        wait_for_voters(cluster, lambda found: spare.id in found and ids[2] in found)
        cluster.add({'small': b'after the replacement'}, **copies(2))
        cluster.start()
        eventually(lambda: not (dead.directory / 'etcd/data').exists(), 'the replaced voter keeps its etcd data')
        cluster.add({'small': b'after the return'}, through=cluster.peers.index(dead), **copies(2))
        cluster.expect_voters(3)


def safe_to_stop_considers_a_whole_host(bench):
    with servers(bench, 'aab', Cluster, INGESTD_CLUSTER_COPIES='2') as cluster:
        client = Client(bench, cluster.peers[2].api)
        client.run('peers', 'safe-to-stop', 'a0')
        for selection in ('--host', 'a'), ('a0', 'a1'), ('a0', '--host', 'b'):
            report, _ = client.run('peers', 'safe-to-stop', *selection, status=PARTIAL)
            expect('would be refused: 2 replicas (the default)' in report, 'the report is %s', report)
        _, error = client.run('peers', 'safe-to-stop', '--host', 'x', status=LOCAL)
        expect("no server has the peer.host 'x'" in error, 'the error is %s', error)


@mark('ci')
def a_demoted_leader_can_be_stopped(bench):
    with servers(bench, 'abcc') as cluster:
        voters = wait_for_voters(cluster, lambda found: set(cluster.ids[:2]) < found)
        leaving = cluster.leader
        client = Client(bench, next(peer for peer in cluster.peers if peer is not leaving).api)
        expect(leaving.id in voters, 'the leader does not vote')
        client.run('peers', 'demote', leaving.id)
        expect('demoted' in client.run('peers')[0], 'the listing does not show the demotion')
        eventually(lambda: not (leaving.directory / 'etcd/data').exists(), 'the demoted peer keeps its etcd data')
        leaving.stop()
        expect(set(cluster.expect_voters(3)) == set(cluster.ids) - {leaving.id}, 'the vote has not moved')


@mark('ci')
def maintenance_postpones_repair_until_it_expires(bench):
    with servers(bench, 'abc', Cluster, INGESTD_CLUSTER_GRACE_PERIOD='1s') as cluster:
        root = cluster.add({'small': b'on two of three'}, **copies(2))
        holders, = cluster.allocations().values()
        absent = next(peer for peer in cluster.peers if peer.id in holders)
        spare = next(peer for peer in cluster.peers if peer.id not in holders)
        client, host = Client(bench, spare.api), 'abc'[cluster.peers.index(absent)]
        client.run('peers', 'maintenance', '--host', host, '--for', '25h', status=REFUSED)
        client.run('peers', 'maintenance', '--host', host, '--for', '1h')
        client.run('peers', 'maintenance', '--host', host, '--end')
        expect('maintenance' not in client.run('peers')[0], 'the maintenance has not ended')

        client.run('peers', 'maintenance', absent.id, '--for', '1h')
        expect('is in maintenance until' in client.run('peers')[0], 'the listing does not show the maintenance')
        absent.stop()
        eventually(lambda: 'down for maintenance' in client.health(), 'the peer is not down')
        client.run('status', root, '--wait', '4s', status=PARTIAL)
        expect(not spare.names('shards'), 'the shard was repaired during the maintenance')

        client.run('peers', 'maintenance', absent.id, '--for', '1s')
        client.run('status', root, '--wait', '1m')
        expect('maintenance' not in client.run('peers')[0], 'the maintenance has not expired')


CHECKS = [
    a_dead_voter_is_replaced_within_its_host, safe_to_stop_considers_a_whole_host, a_demoted_leader_can_be_stopped,
    maintenance_postpones_repair_until_it_expires]
