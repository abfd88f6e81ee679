"""A short failover check without root or latency bounds; checks_machines.py has the thorough ones."""
from cluster import VotingCluster, copies, dataset, entries
from daemon import eventually, expect
from forms import add


def pins_and_writes_survive_the_loss_of_the_leader(bench):
    before, after = dataset('before', 1000), dataset('after', 1000)
    with VotingCluster(bench) as cluster:
        cluster.expect_voters(3)
        root = cluster.add(before, **copies(2))
        cluster.leader.kill()
        survivor = cluster.running[0]
        later = eventually(lambda: add(survivor.api, entries(after), **copies(2)).root, 'writes do not resume')
        expect(set(survivor.pins()) == {root, later}, 'unexpected pins: %s', list(survivor.pins()))
        cluster.expect_reads(root, before)
        cluster.expect_reads(later, after)


CHECKS = [pins_and_writes_survive_the_loss_of_the_leader]
