"""What probes and health report about etcd."""
import base64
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


@mark('ci')
def a_shared_etcd_keeps_its_history_until_it_is_full(bench):
    cluster = Cluster(bench, peers=0)
    etcd, key = cluster.etcd, base64.b64encode(b'/other/key').decode()
    etcd.flags = ['--quota-backend-bytes', str(4 << 20)]

    def put(value):
        return etcd.call('/v3/kv/put', {'key': key, 'value': base64.b64encode(value).decode()})
    with cluster:
        first = {'key': key, 'revision': put(b'old')['header']['revision']}
        put(b'new')
        peer = cluster.make_peer('one', environment={
            'INGESTD_CLUSTER_KEPT_COMMANDS': '10', 'INGESTD_TIMERS_HISTORY': '300ms'})
        cluster.peers.append(peer)
        cluster.start()
        for number in range(5):
            cluster.add({'small': b'%d' % number})
        eventually(lambda: int(etcd.value('/trimmed-to') or 0) > int(first['revision']), 'the log is not trimmed')
        notes = peer.api.get_json('/health/report')['notes']
        expect(any('other applications' in note for note in notes), 'the notes are %s', notes)
        expect(etcd.call('/v3/kv/range', first), 'the history of the other application is lost')

        eventually(lambda: not put(bytes(1 << 20)), 'etcd does not reach its quota')
        eventually(lambda: 'etcd was out of space' in peer.log_text, 'the space is not reclaimed')
        expect(put(b'again') and not etcd.call('/v3/kv/range', first), 'etcd was not compacted')
        cluster.add({'small': b'after the compaction'})


CHECKS = [
    a_restarted_voter_is_ready_only_with_its_etcd, health_reports_a_full_external_etcd,
    a_shared_etcd_keeps_its_history_until_it_is_full,
]
