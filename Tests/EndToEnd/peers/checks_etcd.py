"""What probes and health report about etcd."""
import os

from catalog import mark
from peers.checks_quorum import etcd_script, etcdctl
from peers.checks_voters import VotingCluster
from cluster import Cluster
from daemon import eventually, expect


@mark('full')
def a_restarted_voter_is_ready_only_with_its_etcd(bench):
    with VotingCluster(bench) as cluster:
        cluster.expect_voters(3)
        peer = cluster.peers[2]
        peer.stop()
        peer.environment['PATH'] = f'{etcd_script(bench, "exit 1")}:{os.environ["PATH"]}'
        cluster.start()
        cluster.add({'small': b'the peer works without its voter'}, through=2)
        answer = peer.api.get('/readyz')
        expect(answer.status == 503 and b'etcd has not rejoined' in answer.body, '/readyz returns %s', answer)
        del peer.environment['PATH']
        eventually(lambda: all(other.api.get('/readyz').status == 200 for other in cluster.peers[:2]), 'not ready')
        peer.stop()
        cluster.start()
        eventually(lambda: peer.api.get('/readyz').status == 200, 'the peer does not become ready')


@mark('ci')
def health_reports_a_full_external_etcd(bench):
    with Cluster(bench, peers=1) as cluster:
        def codes():
            return [issue['code'] for issue in cluster.peers[0].api.get_json('/health/report')['issues']]
        expect(not codes(), 'health reports %s', codes())
        member = cluster.etcd.call('/v3/maintenance/status')['header']['member_id']
        cluster.etcd.call('/v3/maintenance/alarm', {'action': 'ACTIVATE', 'memberID': member, 'alarm': 'NOSPACE'})
        expect(codes() == ['etcd_full'], 'health reports %s', codes())
        etcdctl(cluster.etcd, 'alarm disarm')
        expect(not codes(), 'health still reports %s', codes())
        cluster.add({'small': b'after the alarm'})


CHECKS = [a_restarted_voter_is_ready_only_with_its_etcd, health_reports_a_full_external_etcd]
