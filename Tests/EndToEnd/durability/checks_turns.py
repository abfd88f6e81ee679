"""Another holder takes over a stalled repair."""
from catalog import mark
from cluster import MIB, dataset
from daemon import eventually, expect
from machines import Machines, run_ip


@mark('ci')
def a_holder_that_reaches_nobody_keeps_no_other_from_repairing(bench):
    with Machines(bench, environment={'INGESTD_TIMERS_REPAIR_TAKEOVER': '4s'}) as cluster:
        # In the order in which it is their turn.
        order = [member['id'] for member in cluster.peers[0].api.get_lines('/peers')]
        first, second, third = sorted(cluster.machines, key=lambda machine: order.index(machine.peer.id))
        third.peer.stop()
        eventually(lambda: first.peer.states()[third.peer.id] == 'down', 'a stopped peer counts as up')
        files = dataset('turns', 5 * MIB)
        root = cluster.add(files, through=cluster.machines.index(second), replication_min=2, replication_max=3)
        rule = 'to', third.address, 'ipproto', 'tcp', 'dport', '9096', 'prohibit'
        with first.namespace.entered():
            run_ip('rule', 'add', *rule)
        third.peer.start()
        eventually(
            lambda: all(len(peers) == 3 for peers in cluster.allocations().values()), 'the third peer gets no copies')
        expect(any('created a replica' in line for line in second.peer.log), 'who made the copies?')
        expect(not any('created a replica' in line for line in first.peer.log), 'the first holder reaches the third')
        with first.namespace.entered():
            run_ip('rule', 'del', *rule)
        cluster.expect_reads(root, files)


CHECKS = [a_holder_that_reaches_nobody_keeps_no_other_from_repairing]
