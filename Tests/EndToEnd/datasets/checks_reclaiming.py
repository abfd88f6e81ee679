"""Space can be freed on a full store, and while a dataset is being edited."""

import concurrent.futures
import itertools
import threading

import s3_clients
from catalog import mark
from client import PARTIAL, Client
from cluster import Cluster, copies, dataset
from daemon import eventually, expect
from datasets.checks_compaction import compact
from datasets.checks_reuse import KIB, first_version, upload
from forms import Entry, add, random_bytes
from standing import ANY_ERROR, expects_errors
from uploads.checks_space import small_disk

MIB = 1 << 20


def is_stored(daemon, content):
    def has(path):
        try:
            return content[:KIB] in path.read_bytes()
        except FileNotFoundError:
            return False

    return any(has(path) for path in daemon.shard_paths)


def used_bytes(daemon):
    storages = [peer['storage'] for peer in daemon.api.get_lines('/peers')]
    return sum(storage['used_bytes'] + storage['reserved_bytes'] for storage in storages)


def delete_from_full_store(bench, daemon, s3, overhead, **redundancy):
    """Follows "Free space on a full cluster" with each kind of removal."""
    client = Client(bench, daemon.api)
    files = dataset('full', *[300 * KIB] * 8)
    upload(daemon.api, files, name='photos', shard_size=MIB, **redundancy)
    numbers = itertools.count()

    def put(size):
        number = next(numbers)
        return s3.request('PUT', f'/photos/key-{number}', body=random_bytes(f'object {number}', size)).status

    for size in 900 * KIB, 100 * KIB, 10 * KIB:
        while (status := put(size)) == 200:
            pass
        expect(status == 507, 'a PUT into a full store returned %d', status)
    full = used_bytes(daemon)

    response = s3.request('DELETE', '/photos/key-0')
    expect(response.status == 204, 'DeleteObject failed: %s', response)
    client.run('rm', '--draft', 's3', 'photos/file-0', 'photos/file-1')
    client.run('commit', 'photos')
    client.run('rm', 'photos/file-3', 'photos/file-6')
    client.run('prune', 'photos', '--keep-last', 1, '--now')
    compact(bench, daemon, '--all')
    # 2,100 KiB were removed, and the new directories and indexes take some space.
    eventually(lambda: used_bytes(daemon) < full - 1900 * KIB * overhead, 'too little space was freed')
    for number in 2, 4, 5, 7:
        name = f'file-{number}'
        expect(s3.request('GET', f'/photos/{name}').body == files[name], '%s has changed', name)


@expects_errors(ANY_ERROR)
def a_full_daemon_can_delete_commit_and_compact(bench):
    environment, s3 = s3_clients.listening()
    with bench.daemon('--capacity', '5MiB', environment=environment) as daemon:
        delete_from_full_store(bench, daemon, s3, overhead=1)
        response = s3.request('PUT', '/photos/last', body=random_bytes('last', MIB))
        expect(response.status == 200, 'the freed space cannot be used: %s', response)


@mark('full')
def a_daemon_that_has_filled_its_disk_can_delete_commit_and_compact(bench):
    environment, s3 = s3_clients.listening()
    with small_disk(bench, 96 * MIB) as disk:
        with bench.daemon('--headroom', '0', directory=disk / 'data', environment=environment) as daemon:
            delete_from_full_store(bench, daemon, s3, overhead=1)


def delete_from_full_cluster(bench, overhead, **redundancy):
    environment, s3 = s3_clients.listening()
    with Cluster(bench, peers=0) as cluster:
        for number in range(3):
            cluster.peers.append(
                cluster.make_peer(f'p{number}', '--capacity', '4MiB', environment=None if number else environment)
            )
        delete_from_full_store(bench, cluster.start().peers[0], s3, overhead, **redundancy)


@expects_errors(ANY_ERROR)
@mark('ci')
def a_full_replicated_cluster_can_delete_commit_and_compact(bench):
    delete_from_full_cluster(bench, overhead=2, **copies(2))


@expects_errors(ANY_ERROR)
@mark('ci')
def a_full_coded_cluster_can_delete_commit_and_compact(bench):
    delete_from_full_cluster(bench, overhead=1.5, erasure='2+1')


@expects_errors(ANY_ERROR)
@mark('ci')
def compaction_does_not_fill_the_reserve_with_a_larger_form(bench):
    with Cluster(bench, peers=0) as cluster:
        for number in range(3):
            cluster.peers.append(
                cluster.make_peer(f'p{number}', '--capacity', '2MiB', environment={'INGESTD_CLUSTER_REPAIR_RATE': '0'})
            )
        daemon = cluster.start().peers[0]
        client = Client(bench, daemon.api)
        upload(daemon.api, dataset('wider', *[300 * KIB] * 10), name='photos', shard_size=4 * MIB, erasure='2+1')
        client.run('dataset', 'set', 'photos', '--rmin', 2, '--rmax', 2)
        client.run('rm', '--draft', 's3', 'photos/file-0')
        client.run('commit', 'photos')
        client.run('prune', 'photos', '--keep-last', 1, '--now')
        _, error = client.run('compact', '--all', status=PARTIAL)
        expect('changed policy' in error, 'compact reports: %s', error)
        expect(used_bytes(daemon) <= 6 * MIB, '%d bytes are used', used_bytes(daemon))
        client.run('dataset', 'set', 'photos', '--erasure', '2+1')
        compact(bench, daemon, '--all')


@expects_errors(ANY_ERROR)
@mark('ci')
def compaction_does_not_fill_the_reserve_with_optional_replicas(bench):
    with Cluster(bench, peers=0) as cluster:
        cluster.peers += [cluster.make_peer(f'p{number}', '--capacity', '8MiB') for number in range(3)]
        daemon = cluster.start().peers[0]
        client = Client(bench, daemon.api)
        files = dataset('optional', *[250 * KIB] * 72)
        upload(daemon.api, files, name='photos', shard_size=6100 * KIB, **copies(1))
        client.run('dataset', 'set', 'photos', '--rmin', 1, '--rmax', 3)
        client.run('rm', 'photos/file-0')
        client.run('prune', 'photos', '--keep-last', 1, '--now')
        compact(bench, daemon, '--all')
        eventually(lambda: used_bytes(daemon) <= 24 * MIB, 'the cluster stays above its capacity')
        daemon.expect_reads('photos/file-1', files['file-1'])


@expects_errors(ANY_ERROR)
@mark('ci')
def a_raise_that_does_not_fit_blocks_no_removal(bench):
    with Cluster(bench, peers=0) as cluster:
        cluster.peers += [cluster.make_peer(f'p{number}', '--capacity', '2MiB') for number in range(3)]
        daemon = cluster.start().peers[0]
        client = Client(bench, daemon.api)
        files = dataset('raised', *[300 * KIB] * 10)
        upload(daemon.api, files, name='photos', shard_size=MIB, **copies(1))
        client.run('dataset', 'set', 'photos', '--rmin', 3, '--rmax', 3)
        client.run('dataset', 'lock', 'photos@1', '--for', '1d')
        client.run('rm', 'photos/file-0')
        client.run('rm', '--draft', 's3', 'photos/file-1')
        client.run('commit', 'photos')
        daemon.expect_reads('photos@3/file-2', files['file-2'])
        expect(daemon.api.get_json('/shards/photos')['health'] != 'healthy', 'the missing replicas are not reported')


def compact_during_edits(bench, file_count, shard_size):
    files = first_version(count=file_count, size=4 * KIB)
    with bench.daemon(environment={'INGESTD_CLUSTER_REPAIR_RATE': '0'}) as daemon:
        client = Client(bench, daemon.api)
        upload(daemon.api, files, name='data', shard_size=shard_size)
        client.run('rm', 'data/file-0')
        client.run('prune', 'data', '--keep-last', 1, '--now')
        edits, done = [], threading.Event()

        def edit(writer):
            while not done.is_set():
                # Each directory must fit in a shard, however many edits there are.
                path = '/'.join([writer, *f'{len(edits):05}'])
                added = add(daemon.api, [Entry('f', path.encode())], name='data', target=path)
                expect(added.root, 'an edit failed: %s', added)
                edits.append(path)

        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            writers = [pool.submit(edit, writer) for writer in 'ab']
            try:
                eventually(lambda: len(edits) > 4, 'no edit succeeds')
                compact(bench, daemon, '--all')
            finally:
                done.set()
            for writer in writers:
                writer.result()
        eventually(lambda: not is_stored(daemon, files['file-0']), 'the removed file is still stored')
        client.run('verify', 'data')


@mark('ci')
def compaction_finishes_while_a_flat_dataset_is_edited(bench):
    compact_during_edits(bench, file_count=40, shard_size=MIB)


@mark('ci')
def compaction_finishes_while_a_layered_dataset_is_edited(bench):
    # With more than 64 shards, versions share layers.
    compact_during_edits(bench, file_count=140, shard_size=9 * KIB)


CHECKS = [
    a_full_daemon_can_delete_commit_and_compact,
    a_daemon_that_has_filled_its_disk_can_delete_commit_and_compact,
    a_full_replicated_cluster_can_delete_commit_and_compact,
    a_full_coded_cluster_can_delete_commit_and_compact,
    compaction_does_not_fill_the_reserve_with_a_larger_form,
    compaction_does_not_fill_the_reserve_with_optional_replicas,
    a_raise_that_does_not_fit_blocks_no_removal,
    compaction_finishes_while_a_flat_dataset_is_edited,
    compaction_finishes_while_a_layered_dataset_is_edited,
]
