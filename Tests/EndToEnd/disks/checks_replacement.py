"""The work after the installation: replacing a failed disk with `ingestd disks add` alone, and growing."""
from catalog import mark
from client import DONE, Client
from cluster import MIB, copies, dataset
from daemon import eventually, expect
from disks.checks_servers import QUICK_PROBES, expect_fault, expect_healthy, fullest, lose
from disks.servers import Disk, Servers, server
from standing import DISK_FAULTS, expects_errors


def health(bench, daemon):
    return Client(bench, daemon.api).health()


def expect_removal(daemon, disk_id):
    eventually(lambda: disk_id not in daemon.listed_disks(), 'the replaced disk is still listed')


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_disk_is_replaced_although_the_code_needs_every_disk(bench):
    """The grace period is longer than the check, and the daemon is killed before it has seen the new disk."""
    with server(bench, 4, '--erasure', '2+2', environment=QUICK_PROBES) as daemon:
        files = dataset('replaced', 1_500_000, 300_000, 5)
        root = daemon.add(files, shard_size=MIB)
        disk = daemon.disks[0]
        failed = disk.id
        lose(daemon, [disk])
        expect('ingestd disks add' in (report := health(bench, daemon)), 'the report is %s', report)
        daemon.kill()
        daemon.add_disks(disk)
        daemon.start()
        expect_removal(daemon, failed)
        expect_healthy(bench, daemon)
        lose(daemon, daemon.disks[1:3])
        daemon.expect_files(root, files)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_replaced_disk_with_the_only_replica_stays_and_can_return(bench):
    with server(bench, 2, environment=QUICK_PROBES) as daemon:
        files = dataset('only', 300_000)
        root = daemon.add(files, **copies(1))
        disk, = fullest(daemon.disks, 1)
        failed = disk.id
        lose(daemon, [disk])
        daemon.add_disks(disk)
        expect_fault(daemon, failed, 'foreign', 'has replaced it')
        expect('mount the old disk' in (report := health(bench, daemon)), 'the report is %s', report)
        daemon.restart()
        daemon.add_disks(Disk(disk.unmounted))
        daemon.expect_disks()
        daemon.expect_files(root, files)
        expect(len(listed := daemon.listed_disks()) == 3 and failed in listed, 'the disks are %s', listed)
        expect_healthy(bench, daemon)


@expects_errors(DISK_FAULTS)
@mark('ci')
def health_advises_no_rebuild_after_repair(bench):
    settings = QUICK_PROBES | {'INGESTD_CLUSTER_GRACE_PERIOD': '1s'}
    with server(bench, 3, environment=settings) as daemon:
        daemon.add(dataset('repaired', 300_000), **copies(2))
        disk, = fullest(daemon.disks, 1)
        failed = disk.id
        lose(daemon, [disk])
        eventually(lambda: 'disks rm' in health(bench, daemon), 'health does not notice the repair')
        expect('rebuild its files' not in (report := health(bench, daemon)), 'the report is %s', report)
        output = daemon.add_disks(disk)
        expect('redundancy: 2 replicas (automatic)' in output, 'the replacement counts twice: %s', output)
        expect_removal(daemon, failed)
        expect_healthy(bench, daemon)
        output = daemon.add_disks(daemon.new_disk('fourth'))
        expect('2+2 (automatic)' in output and 'survives 2 disks' in output, 'the output is %s', output)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_replacement_in_a_cluster_restores_the_tolerance_of_a_server(bench):
    with Servers(bench, peers=3, disks=2, erasure='4+2', environment=QUICK_PROBES) as cluster:
        files = dataset('cluster', 1_200_000)
        root = cluster.add(files, shard_size=MIB)
        first, second, third = cluster.peers
        failed = second.disks[0].id
        lose(second, second.disks[:1])
        second.add_disks(second.disks[0])
        expect_removal(first, failed)
        third.kill()
        cluster.expect_reads(root, files, [first])


@mark('ci')
def health_names_a_rebalance_that_makes_more_fit(bench):
    with server(bench, 2, '--copies', '2', environment=QUICK_PROBES | {'INGESTD_STORAGE_CAPACITY': '24MiB'}) as daemon:
        daemon.add(dataset('grown', 17 * MIB), shard_size=MIB)
        client = Client(bench, daemon.api)
        expect('rebalance' not in (report := client.health(DONE)), 'the report is %s', report)
        daemon.add_disks(daemon.new_disk('third'))
        daemon.expect_disks()

        def capacity():
            return daemon.api.get_json('/health/report')['capacity']
        before = capacity()
        expect('a rebalance would' in (report := client.health(DONE)), 'the report is %s', report)
        client.run('rebalance', '--apply')
        eventually(lambda: 'bytes_after_rebalance' not in capacity(), 'the rebalance does not finish')
        expect((after := capacity())['tiers'][0]['bytes'] > before['tiers'][0]['bytes'], '%s, then %s', before, after)


CHECKS = [
    a_disk_is_replaced_although_the_code_needs_every_disk,
    a_replaced_disk_with_the_only_replica_stays_and_can_return,
    health_advises_no_rebuild_after_repair,
    a_replacement_in_a_cluster_restores_the_tolerance_of_a_server,
    health_names_a_rebalance_that_makes_more_fit,
]
