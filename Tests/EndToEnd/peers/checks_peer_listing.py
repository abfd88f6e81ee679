"""What an operator sees of a healthy cluster with a peer that has no vote."""
from catalog import mark
from client import Client
from cluster import MIB, VotingCluster, copies, dataset
from daemon import expect


@mark('ci')
def a_non_voter_logs_no_warning_and_peers_are_listed_by_name_with_their_hosts(bench):
    with VotingCluster(bench, peers=2, environment={'INGESTD_TIMERS_VOTERS': '50ms'}) as cluster:
        # The names sort in the opposite order to the IDs.
        for name, peer in zip('ba', sorted(cluster.peers, key=lambda peer: peer.id), strict=True):
            peer.arguments[peer.arguments.index('--name') + 1] = name
            peer.arguments += ['--host-tag', 'host-' + name]
        # The only voter restarts first, while no other peer depends on it.
        for peer in reversed(cluster.peers):
            peer.stop()
        for peer in cluster.peers:
            peer.start()
        cluster.add(dataset('listed', MIB), **copies(2))
        cluster.expect_agreement()
        table, _ = Client(bench, cluster.peers[0].api).run('peers')
    warnings = [line for line in cluster.peers[1].log if 'cannot update etcd membership' in line]
    expect(not warnings, 'the non-voter warns: %s', warnings[:1])
    rows = [row.split() for row in table.splitlines()[1:]]
    expect([(row[0], row[-3]) for row in rows] == [('a', 'host-a'), ('b', 'host-b')], 'the table is:\n%s', table)


CHECKS = [a_non_voter_logs_no_warning_and_peers_are_listed_by_name_with_their_hosts]
