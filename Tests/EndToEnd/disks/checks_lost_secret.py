"""A recovery in place after the cluster secret was lost with the data directories."""
import shutil

from catalog import mark
from cluster import MIB, dataset
from daemon import expect
from disks.checks_recovery import Operator, catalog, servers
from durability.checks_runbooks import Runbook, expect_files
from standing import DISK_FAULTS, expects_errors


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_new_secret_recovers_the_cluster_with_a_late_disk_and_a_late_server(bench):
    cluster = servers(bench)
    first, second, third = cluster.peers
    with cluster:
        operator, files = Operator(bench, cluster), dataset('kept', 2 * MIB, 100)
        roots, before = {cluster.add(files, name='kept'): files}, catalog(first)
        for peer in cluster.peers:
            peer.kill()
        old_secret = cluster.secret_file.read_text()
        operator.shell.run(f'ingestd secret > {cluster.secret_file}')
        expect(cluster.secret_file.read_text() != old_secret, 'the secret is the same')

        late_disk = first.disks.pop()
        for peer in first, second:
            shutil.rmtree(peer.directory)
            expect('another secret' in (output := operator.follow(0, peer)), 'init printed %s', output)
        operator.recover([first, second])
        expect(catalog(second) == before, 'the catalog is %s', catalog(second))

        late = Runbook(operator.shell, 'Take in a late disk or server')
        operator.follow(0, first, {'PATH': late_disk.path}, late)
        first.disks.append(late_disk)
        shutil.rmtree(third.directory)
        operator.follow(1, third, {'--tls three --host three': ' '.join(third.init_flags)}, late)
        operator.follow(2, third, runbook=late)
        first.expect_disks(disks=cluster.disks)
        for peer in cluster.peers:
            expect_files(peer, roots)


CHECKS = [a_new_secret_recovers_the_cluster_with_a_late_disk_and_a_late_server]
