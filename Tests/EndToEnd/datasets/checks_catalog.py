"""Datasets where several peers or an older cluster version matter: retention, health by version, and the upgrade."""
from cluster import Cluster, copies, dataset
from daemon import eventually, expect


def one_peer_applies_retention_for_the_cluster(bench):
    with Cluster(bench, peers=3) as cluster:
        cluster.add(dataset('first', 100), name='d')
        answer = cluster.running[1].api.request('POST', '/catalog/d?keep-last=1')
        expect(answer.status == 200, 'the policy was not set: %s', answer)
        cluster.add(dataset('second', 100), through=2, name='d')

        def numbers():
            return [line['version'] for line in cluster.running[2].api.get_lines('/catalog/d/versions')]

        def logged():
            return sum(peer.log_text.count('retention removed a version') for peer in cluster.running)
        eventually(lambda: numbers() == [2], 'the first version was not removed')
        eventually(lambda: logged() == 1, 'the removal was not logged once')


def a_version_is_judged_by_its_own_policy(bench):
    files = dataset('policy', 100)
    with Cluster(bench, peers=3) as cluster:
        cluster.add(files, name='archive', **copies(3))
        cluster.add(files, name='scratch', **copies(1))
        api = cluster.running[0].api
        cluster.running[2].kill()

        def named():
            return {root['name'] for issue in api.get_json('/health/report')['issues'] for root in issue['roots']}
        eventually(lambda: named() == {'archive'}, 'health does not name the version that needs three replicas')
        health = [api.get_json('/pins/' + name)['health'] for name in ('archive', 'scratch')]
        expect(health == ['degraded', 'healthy'], 'archive and scratch are %s', health)


CHECKS = [
    one_peer_applies_retention_for_the_cluster,
    a_version_is_judged_by_its_own_policy,
]
