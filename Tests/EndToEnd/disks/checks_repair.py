"""Repair and scrub on a daemon with several disks."""
from catalog import mark
from client import VERIFICATION_FAILED, Client
from cluster import copies, dataset
from daemon import eventually, expect
from disks.servers import server
from reads.checks_index import NO_REPAIR, flip
from standing import CORRUPTION, DISK_FAULTS, expects_errors

SMALL_SHARDS = 128 << 10


def applied_index(daemon):
    return int(daemon.api.get_json('/state/digest')['applied_index'])


def worker(daemon, name):
    [status] = [status for status in daemon.api.get_lines('/workers') if status['name'] == name]
    return status


@expects_errors(DISK_FAULTS)
@mark('ci')
def the_other_disks_of_a_standalone_daemon_rebuild_a_lost_one(bench):
    settings = {'INGESTD_CLUSTER_GRACE_PERIOD': '2s', 'INGESTD_TIMERS_DISK_PROBE': '1s'}
    with server(bench, 5, '--erasure', '2+1', environment=settings) as daemon:
        files = dataset(1, *[100_000] * 12)
        root = daemon.add(files, shard_size=SMALL_SHARDS)
        lost, *others = daemon.disks
        total, before = sum(len(disk.shard_paths) for disk in daemon.disks), [disk.shard_paths for disk in others]
        lost.unmount()
        expect(
            eventually(lambda: sum(len(disk.shard_paths) for disk in others) == total, 90),
            'the repair is incomplete: %s', worker(daemon, 'repair'))
        grown = sum(disk.shard_paths != paths for disk, paths in zip(others, before, strict=True))
        expect(grown > 1, '%d disks have rebuilt fragments', grown)
        status = worker(daemon, 'repair')
        expect(status['completed'] > 0 and not status['errors'], 'the worker reports %s', status)
        others[0].unmount()
        daemon.expect_files(root, files)


@expects_errors(CORRUPTION)
@mark('ci')
def a_scrub_covers_all_disks_and_reports_missing_files_in_batches(bench):
    with server(bench, 3, environment=NO_REPAIR) as daemon:
        client = Client(bench, daemon.api)
        daemon.add(dataset(2, *[100_000] * 20), shard_size=SMALL_SHARDS, **copies(3))
        flip(daemon.disks[0].shard_paths[0], 1000)
        emptied = daemon.disks[1].shard_paths
        expect(len(emptied) >= 16, 'the disk has only %d files', len(emptied))
        total, start = sum(len(list(disk.path.glob('shards/*'))) for disk in daemon.disks), applied_index(daemon)
        for path in emptied:
            path.unlink()
        client.run('scrub', '--start', '--wait', status=VERIFICATION_FAILED)
        found = daemon.api.get_json('/scrub')
        expect(found['damaged'] == len(emptied) + 1, 'the scrub found %s', found)
        expect(found['whole'] + found['damaged'] == total, 'the scrub of %d files found %s', total, found)
        commands = applied_index(daemon) - start
        # Periodic commands count too, so the number grows with the load.
        expect(commands < len(emptied), '%d commands reported %d files', commands, len(emptied))
        expect(worker(daemon, 'scrub')['errors'] >= found['damaged'], 'the worker omits the errors of its disks')


CHECKS = [
    the_other_disks_of_a_standalone_daemon_rebuild_a_lost_one,
    a_scrub_covers_all_disks_and_reports_missing_files_in_batches,
]
