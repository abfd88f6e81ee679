"""Reads of versions that share layers, and adds to them, while peers, indexes and layers disappear."""
from catalog import mark
from reads.checks_index import FAST, PARTIAL, download_during_compaction, expect_tree, listing, upload
from client import Client
from cluster import MIB, Cluster, copies, dataset
from daemon import eventually, expect
from forms import random_bytes
from standing import CORRUPTION, expects_errors


# One file per shard, and more shards than a flat new version may have.
FILE_COUNT = 70


def versions(daemon, files, count, **parameters):
    """Adds `files`, then `count` versions with one more file each. Returns the roots and the last files."""
    parameters = {'name': 'data', 'shard_size': 8000, 'cid_version': 1} | parameters
    roots = [upload(daemon, files, **parameters)]
    for number in range(count):
        files = files | {f'new-{number}': random_bytes(f'new {number}', 100)}
        roots.append(upload(daemon, files, base='data', **parameters))
    return roots, files


def shards(daemon, root):
    return daemon.api.get_json('/shards/' + root)['shards']


def expect_stack(daemon, base, root):
    first, last = ([shard['cid'] for shard in shards(daemon, cid)] for cid in (base, root))
    expect(last[:len(first)] == first, 'the version does not list the shards of its base first')


@expects_errors(CORRUPTION)
@mark('full')
def a_coded_stack_is_read_without_its_indexes_and_a_peer(bench):
    with Cluster(bench, environment=FAST) as cluster:
        reader, writer, victim = cluster.peers
        roots, files = versions(writer, dataset('coded', *[70_000] * FILE_COUNT), 2, erasure='2+1', shard_size=80_000)
        expect_stack(writer, roots[0], roots[-1])
        cids = listing(writer, roots[-1])
        for name in 'file-3', 'new-0':
            reader.expect_reads(cids[name], files[name])
        for peer in cluster.peers:
            peer.stop()
            for path in peer.index_paths:
                path.unlink()
        cluster.start()
        victim.kill()
        reader.expect_reads(cids['file-5'], files['file-5'])
        expect_tree(writer, roots[-1], files)


@expects_errors(CORRUPTION)
def download_a_stack(bench, is_held):
    with Cluster(bench, peers=2) as cluster:
        holder = cluster.peers[0]
        options = {'user_allocations': holder.id, 'shard_size': MIB + 1000, 'chunker': 'size-524288'} | copies(1)
        original = dataset('moved', *[MIB // 2] * 2 * FILE_COUNT)
        base, = versions(holder, original, 0, **options)[0]
        kept = {name: content for name, content in original.items() if not name.endswith('1')}
        roots, files = versions(holder, kept, 0, **options | {'base': 'data'})
        expect_stack(holder, base, roots[0])
        old = set(holder.shard_paths)
        def remove():
            versions(holder, files | {'later': b'file'}, 0, **options | {'base': 'data'})
            holder.unpin(base)
            download_during_compaction(
            bench, cluster, roots[0], files, remove, lambda: old - set(holder.shard_paths), is_held)


@mark('full')
def a_download_of_a_stack_continues_after_compaction(bench):
    download_a_stack(bench, is_held=False)


@mark('full')
def a_download_of_a_stack_does_not_postpone_compaction(bench):
    download_a_stack(bench, is_held=True)


@mark('full')
def a_stack_names_its_lost_files_and_adding_again_heals(bench):
    with Cluster(bench, environment=FAST) as cluster:
        options = copies(1)
        roots, files = versions(cluster.peers[0], dataset('lost', *[5000] * FILE_COUNT), 9, **options)
        expect_stack(cluster.peers[0], roots[0], roots[-1])
        # The holder of the newest root block, so that only a skeleton can list the version.
        holder = shards(cluster.peers[0], roots[-1])[-1]['peers'][0]['id']
        reader, _, victim = sorted(cluster.peers, key=lambda peer: peer.id == holder)
        victim.kill()
        named = Client(bench, reader.api).run('status', roots[-1], '--files', status=PARTIAL)[0].split()
        answers = {name: reader.api.get(f'/ipfs/{roots[-1]}/{name}') for name in files}
        unreadable = {name for name, answer in answers.items() if answer.status == 503 or answer.cut}
        expect(set(named) == unreadable != set(files), 'reported %s, but %s fail', named, unreadable)
        eventually(lambda: not reader.api.get_json('/bases/data')['complete'], 'offline shards are reusable')
        healed, = versions(reader, files, 0, **options | {'base': 'data'})[0]
        expect_tree(reader, healed, files)


CHECKS = [
    a_coded_stack_is_read_without_its_indexes_and_a_peer, a_download_of_a_stack_continues_after_compaction,
    a_download_of_a_stack_does_not_postpone_compaction, a_stack_names_its_lost_files_and_adding_again_heals]
