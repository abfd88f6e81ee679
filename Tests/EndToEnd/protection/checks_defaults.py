"""Protected by default: installations that name no redundancy lose disks and servers, and write during outages."""

import shutil

from catalog import mark
from cli.checks_client import expect_same_tree
from client import Client
from cluster import MIB, dataset, entries, expect_in_time
from cluster_version import expect_newest_version
from daemon import expect
from disks.checks_capacity import expect_words, on_terminal
from disks.servers import Servers, server
from forms import add, random_bytes
from protection.holdings import Holdings, folders_of
from protection.tolerances import Tolerance
from protection.writers import Writers, writer_settings
from standing import DISK_FAULTS, expects_errors
from trees import read_tree, synchronize

QUICK_PROBE = {'INGESTD_TIMERS_DISK_PROBE': '1s'}


def fail_disks(daemon, disks):
    ids = [disk.id for disk in disks]
    for disk in disks:
        disk.unmount()
    daemon.expect_disks('failed', ids)


@expects_errors(DISK_FAULTS)
def four_disks_return_every_byte_after_losing_two(bench):
    uploaded, added = dataset('uploaded', 0, 100, 2 * MIB), dataset('added', 0, 100, 2 * MIB)
    source = synchronize(bench.directory / 'source', added)
    with server(bench, 4, environment=QUICK_PROBE) as daemon:
        client = Client(bench, daemon.api)
        upload = add(daemon.api, entries(uploaded), is_chunked=True, name='uploaded')
        expect(upload.root, 'the upload failed: %s', upload)
        client.add('--name', 'added', source)
        for name in 'uploaded', 'added':
            placement = on_terminal(client, 'shards', name)
            expect_words(placement, 'erasure code 2+2', 'survives 2 disks', *(disk.path.name for disk in daemon.disks))
        weak = Holdings(lambda: folders_of([daemon])).find_weak_shard(Tolerance(disks=2, servers=0, zones=0))
        expect(not weak, '%s', weak)

        fail_disks(daemon, lost := bench.random.sample(daemon.disks, 2))
        for disk in lost:
            shutil.rmtree(disk.unmounted)
        # No cache and no open file may supply the bytes.
        client = Client(bench, daemon.restart().api)
        expect(read_tree(daemon.api, upload.root) == uploaded, 'the upload has other files')
        client.run('get', 'added', '-o', bench.directory / 'copy')
        expect_same_tree(source, bench.directory / 'copy')


def write_degraded(writers, routes, holdings):
    """Writes a small and a large file through each route. Returns their contents."""
    contents = []
    for route in routes:
        writers.create(name := route.__name__.replace('_', '-'))
        for size in 1000, 200_000:
            contents.append(content := random_bytes(f'{name} {size}', size))
            refusal = route(name, f'file-{size}', content)
            expect(not refusal, '%s is refused during the outage: %s', name, refusal)
            (found,) = holdings.tolerances([content])
            expect(found.disks >= 1, '%s was acknowledged with %s', name, found)
    return contents


def expect_completed(daemon, holdings, contents, wanted):
    def find():
        issues = daemon.api.get_json('/health/report')['issues']
        return holdings.find_weak_shard(wanted) or (f'health reports {issues}' if issues else None)

    expect_in_time(find)
    expect(all(found.covers(wanted) for found in holdings.tolerances(contents)), 'an acknowledged write is gone')


@expects_errors(DISK_FAULTS)
@mark('ci')
def writes_continue_without_a_disk_and_repair_completes_them(bench):
    with server(bench, 4, environment=QUICK_PROBE | writer_settings(bench)) as daemon:
        holdings, disk = Holdings(lambda: folders_of([daemon])), bench.random.choice(daemon.disks)
        writers = Writers(bench, daemon)
        fail_disks(daemon, [disk])
        contents = write_degraded(writers, writers.routes, holdings)
        expect_words(on_terminal(Client(bench, daemon.api), 'status', 'form'), 'degraded')
        disk.mount()
        expect_completed(daemon, holdings, contents, Tolerance(disks=2, servers=0, zones=0))


@mark('ci')
def writes_continue_without_a_server_and_repair_completes_them(bench):
    """The code is 2+2, and only three disks are left."""
    cluster = Servers(bench, disks=2)
    writer, absent, small = cluster.peers
    del small.disks[1]
    writer.environment |= writer_settings(bench)
    with cluster:
        expect_newest_version(writer)
        holdings = Holdings(lambda: folders_of(cluster.peers))
        absent.stop()
        writer.expect_disks('down', absent.disks)
        writers = Writers(bench, writer)
        contents = write_degraded(writers, [writers.form, writers.s3_object, writers.client_add], holdings)
        cluster.start()
        expect_completed(writer, holdings, contents, Tolerance(disks=2, servers=1, zones=0))


CHECKS = [
    four_disks_return_every_byte_after_losing_two,
    writes_continue_without_a_disk_and_repair_completes_them,
    writes_continue_without_a_server_and_repair_completes_them,
]
