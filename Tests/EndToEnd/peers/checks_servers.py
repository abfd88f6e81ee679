"""Servers with several daemons: their votes, and stopping them."""
from catalog import mark
from client import LOCAL, PARTIAL, Client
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
        expect("no peer has the peer.host 'x'" in error, 'the error is %s', error)


CHECKS = [a_dead_voter_is_replaced_within_its_host, safe_to_stop_considers_a_whole_host]
