"""A bad sector beside a lost server costs only the files that it touches (RFC 0045)."""
import contextlib
import pathlib
import shutil

from catalog import mark
from client import DONE, PARTIAL, VERIFICATION_FAILED, Client
from cluster import MIB, entries
from daemon import eventually, expect
from disks.servers import Servers
from forms import add, random_bytes
from salvage import corrupt_sector
from standing import CORRUPTION, DISK_FAULTS, expects_errors

FILES = {f'{number:02}': random_bytes(f'sector {number}', 100_000) for number in range(60)}
SETTINGS = {'INGESTD_TIMERS_REPAIR': '300ms', 'INGESTD_TIMERS_LIVENESS': '1s'}


def listed(client, flag):
    return set(client.run('status', 'data', flag, status=(DONE, PARTIAL))[0].split())


def saved(bench, client):
    shutil.rmtree(folder := bench.directory / 'saved', ignore_errors=True)
    client.run('get', '--keep-going', 'data', '-o', folder, status=(DONE, PARTIAL))
    found = {path.name: path.read_bytes() for path in folder.iterdir()}
    expect(found.items() <= FILES.items(), 'a saved file has other content')
    return set(found)


def bytes_read(cluster):
    """By each thread that serves a disk."""
    counts = {}
    for peer in cluster.running:
        for task in pathlib.Path(f'/proc/{peer.process.pid}/task').iterdir():
            # Threads end when they have been idle.
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if (task / 'comm').read_text().startswith('disk'):
                    counts[task] = int((task / 'io').read_text().split()[1])
    return counts


def list_unreadable(client, cluster):
    """Returns the files, and how many times their content was read from the disks meanwhile."""
    before = bytes_read(cluster)
    files = listed(client, '--files')
    byte_count = sum(count - before.get(task, 0) for task, count in bytes_read(cluster).items())
    return files, byte_count / sum(map(len, FILES.values()))


def stop_server_and_corrupt_sector(bench, cluster):
    """Returns the stopped server, which lacks the first fragment, and the root."""
    root = add(cluster.peers[0].api, entries(FILES), name='data', shard_size=32 * MIB).root
    shard, = cluster.peers[0].api.get_json('/shards/' + root)['shards']
    holders = {holder['fragment']: holder for holder in shard['peers']}
    stopped = next(peer for peer in cluster.peers[1:] if peer.id != holders[0]['id'])
    stopped.kill()
    corrupt_sector([disk.path for disk in cluster.disks], holders[0]['file'], 300_000)
    owner = next(peer for peer in cluster.peers if peer.id == holders[0]['id'])
    Client(bench, owner.api).run('scrub', '--start', '--wait', status=(DONE, VERIFICATION_FAILED))
    eventually(lambda: cluster.peers[0].states()[stopped.id] == 'down', 'the server is not marked down')
    return stopped, root


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('ci')
def a_lost_server_and_a_bad_sector_lose_only_the_files_of_one_row(bench):
    with Servers(bench, disks=6, erasure='8+4', environment=SETTINGS) as cluster:
        client = Client(bench, cluster.peers[0].api)
        stopped, _ = stop_server_and_corrupt_sector(bench, cluster)
        expect(not listed(client, '--lost'), 'files are lost although their server may return')
        client.run('peers', 'rm', stopped.id, '--accept-loss')
        lost = listed(client, '--lost')
        expect(lost == FILES.keys() - saved(bench, client) == listed(client, '--files'), 'the lists differ: %s', lost)
        # The sector's own file, and one in each data fragment of the server.
        expect(0 < len(lost) <= 10, '%d files are lost', len(lost))
        client.run('rm', *[f'data/{name}' for name in lost])
        eventually(lambda: not client.run('status', 'data', status=(DONE, PARTIAL))[1], 'the version does not heal')
        expect(saved(bench, client) == FILES.keys() - lost, 'the healed version has other files')


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('ci')
def an_offline_server_starts_no_salvage_and_its_return_heals(bench):
    with Servers(bench, disks=4, erasure='8+4', environment=SETTINGS) as cluster:
        first = cluster.peers[0]
        client = Client(bench, first.api)
        stopped, root = stop_server_and_corrupt_sector(bench, cluster)
        unreadable, _ = list_unreadable(client, cluster)

        def is_listed_from_memory():
            # Attempts to repair the shard also read it, at times that the check does not control.
            files, passes = list_unreadable(client, cluster)
            expect(files == unreadable, 'the list changes from %s to %s', unreadable, files)
            return passes < 0.1
        eventually(is_listed_from_memory, 'every listing reads the fragments again')
        expect(unreadable == FILES.keys() - saved(bench, client), 'the list is not exact')
        expect(not listed(client, '--lost'), 'files are lost although their server may return')
        stopped.start()
        client.run('status', 'data', '--wait', '2m')
        expect(saved(bench, client) == FILES.keys(), 'files are missing')
        shards = first.api.get_json('/shards/' + root)['shards']
        expect(len(shards) == 1, 'the shard was copied: %s', shards)


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('ci')
def nearby_bad_sectors_in_five_fragments_lose_nothing_and_heal(bench):
    with Servers(bench, disks=4, erasure='8+4', environment=SETTINGS) as cluster:
        api = cluster.peers[0].api
        client = Client(bench, api)
        root = add(api, entries(FILES), name='data', shard_size=32 * MIB).root
        shard, = api.get_json('/shards/' + root)['shards']
        for holder in shard['peers']:
            if holder['fragment'] < 5:
                offset = 300_000 + 4096 * holder['fragment']
                corrupt_sector([disk.path for disk in cluster.disks], holder['file'], offset)
        for peer in cluster.peers:
            Client(bench, peer.api).run('scrub', '--start', '--wait', status=(DONE, VERIFICATION_FAILED))
        expect(not (lost := listed(client, '--lost')), 'files are lost: %s', lost)
        # Repair cannot rebuild the row, so this waits for the salvage.
        client.run('status', 'data', '--wait', '3m')
        expect(saved(bench, client) == FILES.keys(), 'files are missing')


CHECKS = [
    nearby_bad_sectors_in_five_fragments_lose_nothing_and_heal,
    a_lost_server_and_a_bad_sector_lose_only_the_files_of_one_row,
    an_offline_server_starts_no_salvage_and_its_return_heals]
