"""Reads through the dataset index: lost peers, damaged indexes, backfill, moved blocks and coded shards."""
import collections
import contextlib
import io
import itertools
import os
import shutil
import signal
import tarfile
import time

import archives
from catalog import mark
from durability.checks_damage import forget_state
from durability.checks_restore import run
from durability.checks_disk import PARTIAL_UPLOAD, debug_daemon
from client import Client
from cluster import MIB, Cluster, copies, dataset, entries
from daemon import eventually, expect
from forms import Entry, Form, add, random_bytes
from standing import ANY_ERROR, CORRUPTION, expects_errors
from wire import Exchange

FAST = {'INGESTD_TIMERS_REPAIR': '1s', 'INGESTD_TIMERS_REPAIR_RETRY': '1s', 'INGESTD_TIMERS_CONNECT': '20s'}
NO_REPAIR = {'INGESTD_TIMERS_REPAIR': '1h', 'INGESTD_TIMERS_CONNECT': '20s'}
PARTIAL = 3


def tree(seed):
    files = {f'd{number // 8}/f{number}': random_bytes(f'{seed} {number}', 9000 + number) for number in range(40)}
    return files | {'large': random_bytes(seed, 700_000), 'twin': files['d0/f3']}


def upload(daemon, files, **parameters):
    added = add(daemon.api, entries(files), **{'shard_size': 100_000, 'chunker': 'size-32768'} | parameters)
    expect(added.root, 'the upload failed: %s', added)
    return added.root


def untar(data):
    with tarfile.open(fileobj=io.BytesIO(data)) as archive:
        return {member.name.partition('/')[2]: archive.extractfile(member).read()
                for member in archive if member.isfile()}


def expect_tree(daemon, root, files):
    expect(untar(daemon.read_back(root + '?format=tar')) == files, 'the files of %s differ', root)


def listing(daemon, path):
    return {entry['name']: entry['cid'] for entry in daemon.api.get_lines('/ipfs/' + path)}


def index_cids(daemon):
    return {path.name.split('.')[0] for path in daemon.index_paths}


def flip(path, *offsets):
    data = bytearray(path.read_bytes())
    for offset in offsets:
        data[offset] ^= 1
    path.write_bytes(data)


def is_intact(path):
    try:
        archives.Shard(path.read_bytes())
    except (archives.FormatError, FileNotFoundError):
        return False
    return True


@expects_errors(CORRUPTION)
def a_dead_peer_costs_exactly_the_files_that_status_names(bench):
    files, output = tree('dead'), bench.directory / 'output'
    with Cluster(bench) as cluster:
        root = upload(cluster.peers[0], files, **copies(1))
        # The holder of the root block, so that only the skeleton can list the dataset.
        holder = cluster.peers[0].api.get_json('/shards/' + root)['shards'][-1]['peers'][0]['id']
        reader, _, victim = sorted(cluster.peers, key=lambda peer: peer.id == holder)
        client = Client(bench, reader.api)
        expect(client.run('status', root, '--files')[0] == '', 'a healthy root has unavailable files')
        predicted = client.run('status', root, '--files', '--without', victim.id, status=PARTIAL)[0]
        victim.kill()
        named = client.run('status', root, '--files', status=PARTIAL)[0]
        expect(named == predicted, 'predicted %s, then reported %s', predicted, named)
        expect(len(client.run('ls', root + '/d2')[0].splitlines()) == 8, 'the listing is incomplete')
        answers = {name: reader.api.get(f'/ipfs/{root}/{name}') for name in files}
        unreadable = {name for name, answer in answers.items() if answer.status == 503 or answer.cut}
        expect(set(named.split()) == unreadable != set(files), 'reported %s, but %s fail', named, unreadable)
        client.run('get', root, '--keep-going', '-o', str(output), status=PARTIAL)
        saved = {name: (output / name).read_bytes() for name in files if (output / name).exists()}
        expect(saved == {name: files[name] for name in files.keys() - unreadable}, 'saved %s', sorted(saved))


@mark('ci')
def placement_by_file_matches_the_shard_files(bench):
    files = tree('placement')
    with bench.daemon() as daemon:
        root = upload(daemon, files)
        stored = {path.name.split('.')[0]: path.read_bytes() for path in daemon.shard_paths}
        numbers = {shard['cid']: shard['number'] for shard in daemon.api.get_json('/shards/' + root)['shards']}
        for path, kind, count in ('', 'directory', 42), ('d1', 'directory', 8), ('large', 'file', 1):
            placement = daemon.api.get_json(f'/pins/{root}/placement?path={path}')
            wanted = collections.Counter()
            for _, cid, block in archives.read_carv1(daemon.read_back(placement['cid'] + '?format=car'))[1]:
                shard, = [shard for shard, data in stored.items() if cid + block in data]
                wanted[numbers[shard], shard] += len(block)
            found = {(shard['number'], shard['cid']): shard['bytes'] for shard in placement['shards']}
            expect((found, placement['type'], placement['files']) == (wanted, kind, count), '%s', placement)
        for path, status in ('placement?path=nothing', 404), ('placement?pth=d1', 400), ('unavailable?without=x', 400):
            answer = daemon.api.get(f'/pins/{root}/{path}')
            expect(answer.status == status, '%s: %s', path, answer)
        small = upload(daemon, {'only': b'needs no index'})
        expect(daemon.api.get_json(f'/pins/{small}/placement?path=only')['blocks'] == 1, 'an unindexed root')


@mark('ci')
def tar_keeps_long_names_symlinks_and_empty_entries(bench):
    files = tree('tar') | {'é' * 120 + '/' + 'n' * 200: b'long', 'empty': b'', 'zeros': bytes(200_000)}
    others = [Entry('data/void', kind='directory'), Entry('data/link', b't' * 150, 'symlink')]
    with bench.daemon() as daemon:
        for options in {}, {'raw_leaves': True, 'max_directory_links': 4, 'shard_size': 100_000, 'trickle': True}:
            added = add(daemon.api, entries(files) + others, chunker='size-32768', **options)
            expect(added.root, 'the upload failed: %s', added)
            data = daemon.read_back(added.root + '?format=tar')
            expect(untar(data) == files, 'the files differ with %s', options)
            with tarfile.open(fileobj=io.BytesIO(data)) as archive:
                expect(archive.getmember(added.root + '/void').isdir(), 'the empty directory is missing')
                expect(archive.getmember(added.root + '/link').linkname == 't' * 150, 'the symlink differs')
            expect_tree(daemon, added.root + '/large', {'': files['large']})


@mark('ci')
def tar_rejects_names_that_leave_the_directory(bench):
    leaf = archives.block_of(0x55, b'content')
    with bench.daemon() as daemon:
        for names in [b'..'], [b'a/b'], [b'same', b'same']:
            links = [b'\x0a\x24' + leaf[0] + bytes([0x12, len(name)]) + name + b'\x18\x07' for name in names]
            node = b''.join(bytes([0x12, len(link)]) + link for link in links) + b'\x0a\x02\x08\x01'
            _, archive = archives.archive_of_blocks(archives.block_of(0x70, node), leaf)
            added = add(daemon.api, [Entry('archive', archive)], format='car')
            expect(added.root, 'the upload failed: %s', added)
            answer = daemon.api.get(f'/ipfs/{added.root}?format=tar')
            expect(answer.cut and b'content' not in answer.body, '%s were exported', names)


@expects_errors(CORRUPTION)
@mark('ci')
def a_lost_or_corrupt_index_is_rebuilt_and_yields_no_wrong_bytes(bench):
    datasets = []
    with bench.daemon(environment=FAST) as daemon:
        for seed in range(5):
            files, before = tree(f'damage {seed}'), set(daemon.index_paths)
            root = upload(daemon, files)
            path, = set(daemon.index_paths) - before
            datasets.append((root, files, path))
        cids = index_cids(daemon)
        daemon.stop()
        deleted, truncated, flipped, replaced, intact = (path for _, _, path in datasets)
        deleted.unlink()
        os.truncate(truncated, 3000)
        flip(flipped, 2000)
        replaced.write_bytes(intact.read_bytes())
        daemon.start()
        for root, files, _ in datasets:
            expect_tree(daemon, root, files)

        def is_rebuilt():
            paths = daemon.index_paths
            return index_cids(daemon) == cids and not {truncated, flipped, replaced} & set(paths) and all(
                map(is_intact, paths))
        eventually(is_rebuilt, 'the indexes were not rebuilt')
        daemon.expect_agreement()
        for root, files, _ in datasets:
            expect_tree(daemon, root, files)


def forget_indexes(daemon):
    """Leaves a stopped daemon with layouts that have no index, like those of release 0.1.0."""
    for path in daemon.index_paths:
        path.unlink()
    forget_state(daemon)
    run(daemon, 'rebuild')


@mark('full')
def backfill_builds_the_index_that_an_upload_would(bench):
    def upload_all(daemon):
        upload(daemon, tree('backfill'))
        upload(daemon, dataset('large blocks', 5 * MIB, 300_000, 2 * MIB), shard_size=4 * MIB, chunker='size-262144')
        upload(daemon, dataset('two list levels', 13_000 * 32), shard_size=MIB, chunker='size-32', raw_leaves=True)
    with bench.daemon() as daemon:
        upload_all(daemon)
        wanted = index_cids(daemon)
    expect(len(wanted) == 3, 'the uploads have %d indexes', len(wanted))
    forget_indexes(daemon)
    with bench.daemon(directory=daemon.directory, environment=FAST) as daemon:
        eventually(lambda: index_cids(daemon) == wanted, 'the backfill built other indexes, or none')


@expects_errors(ANY_ERROR)
@mark('full')
def a_disk_fault_during_a_backfill_is_retried(bench):
    def start_copy(name, **variables):
        directory = shutil.copytree(old.directory, bench.directory / name)
        undo, points = bench.directory / (name + '.undo'), bench.directory / (name + '.points')
        undo.mkdir()
        daemon = bench.make_daemon(directory=directory, environment=FAST | variables | {
            'INGESTD_DISK_ROOT': str(directory), 'INGESTD_DISK_UNDO': str(undo), 'INGESTD_DISK_POINTS': str(points)})
        daemon.program = str(debug_daemon(bench))
        daemon.start()
        return daemon, lambda: points.read_text().splitlines()

    def expect_index(daemon):
        # The last changes follow the attachment, so the index may be from before the power cut.
        eventually(lambda: 'built a dataset index' in daemon.log_text, 'no index was built')
        daemon.expect_agreement()
        expect([is_intact(path) for path in daemon.index_paths] == [True], 'index files: %s', daemon.index_paths)
        expect_tree(daemon, root, files)
        daemon.stop()

    files = tree('faults')
    with bench.daemon() as old:
        root = upload(old, files)
    forget_indexes(old)
    daemon, read_points = start_copy('healthy')
    at_start = len(read_points())
    expect_index(daemon)
    # Removals are left out: they follow the attachment of the index.
    points = [point for point in read_points()[at_start:]
              if ('/staging/' in point or '/shards' in point) and not point.startswith('remove')]
    expect(points, 'the backfill did not change the disk')
    for number, (point, mode) in enumerate(itertools.product(points, ('lost', 'eio'))):
        daemon, _ = start_copy(f'fault-{number}', INGESTD_DISK_FAULT=f'{mode}@{point}')
        if mode == 'lost':
            expect(daemon.wait() == -signal.SIGKILL, 'the daemon survived %s', point)
            daemon.environment = dict(FAST)
            daemon.start()
        expect_index(daemon)
    bench.note = f'power cut and EIO at {len(points)} changes'


@mark('full')
def an_upload_that_resumes_after_a_kill_gets_the_same_index(bench):
    files = tree('resumed')
    form = Form(entries(files))
    body, half = form.bytes, len(form.bytes) // 2
    with bench.daemon() as daemon:
        root, wanted = upload(daemon, files), index_cids(daemon)
    with bench.daemon(environment=FAST) as daemon:
        opened = daemon.api.request(
            'POST', '/uploads?format=multipart&shard-size=100000&chunker=size-32768',
            [form.header, ('Upload-Complete', '?0')], body[:half])
        expect(opened.status == 201, 'the upload was not opened: %s', opened)
        daemon.kill()
        daemon.start()
        location = opened.headers['location']
        offset = daemon.api.request('HEAD', location).headers['upload-offset']
        done = daemon.api.request(
            'PATCH', location, [PARTIAL_UPLOAD, ('Upload-Offset', offset), ('Upload-Complete', '?1')],
            body[int(offset):])
        expect(int(offset) > 0 and done.headers.get('upload-root') == root, 'from offset %s: %s', offset, done)
        eventually(lambda: index_cids(daemon) == wanted, 'the resumed upload has another index, or none')


@expects_errors(CORRUPTION)
@mark('full')
def a_rebuilt_index_of_a_version_omits_dead_blocks(bench):
    files = tree('versions')
    newer = {name: content for name, content in files.items() if not name.endswith('1')} | {'new': b'file'}
    with bench.daemon(environment=FAST) as daemon:
        base = upload(daemon, files)
        before = set(daemon.index_paths)
        root = upload(daemon, newer, base=base)
        path, = set(daemon.index_paths) - before
        live = daemon.api.get(f'/bases/{root}/blocks').body
        daemon.stop()
        path.unlink()
        daemon.start()
        eventually(lambda: len(daemon.index_paths) == 2, 'the index was not rebuilt')
        daemon.expect_agreement()
        sections = archives.read_carv1(daemon.read_back(root + '?format=car'))[1]
        digests = b''.join(sorted(archives.parts_of(cid)[2] for _, cid, _ in sections))
        expect(daemon.api.get(f'/bases/{root}/blocks').body == live == digests, 'the index lists other blocks')


def download_during_compaction(bench, cluster, root, files, remove, is_compacted, is_held):
    """Downloads through the second peer while the first calls `remove` and compacts.

    A download that begins in read-only mode cannot hold its shards, so it must follow the moved blocks.
    """
    holder, reader = cluster.peers
    client = Client(bench, reader.api)
    client.run('read-only', 'off' if is_held else 'on')
    with Exchange(reader.api, 'GET', f'/ipfs/{root}?format=tar') as download:
        answer = download.answer_head()
        client.run('read-only', 'off')
        cluster.expect_agreement()
        remove()
        Client(bench, holder.api).run('compact', '--all')
        if not is_held:
            eventually(is_compacted, 'the old shards were not dropped')
        expect(untar(b''.join(download.answer_pieces(answer))) == files, 'the download differs')
    eventually(is_compacted, 'the old shards outlive the download')


def download_a_flat_layout(bench, is_held):
    files = dataset('moved', *[MIB] * 96)
    kept = dict(list(files.items())[::2])
    with Cluster(bench, peers=2) as cluster:
        holder = cluster.peers[0]
        base = cluster.add(files, user_allocations=holder.id, **copies(1))
        root = cluster.add(kept, base=base, user_allocations=holder.id, **copies(1))
        old = set(holder.shard_paths)
        download_during_compaction(
            bench, cluster, root, kept, lambda: holder.unpin(base), lambda: len(old & set(holder.shard_paths)) <= 1,
            is_held)


@mark('full')
def a_download_continues_after_compaction_has_moved_its_blocks(bench):
    download_a_flat_layout(bench, is_held=False)


@mark('ci')
def a_download_does_not_postpone_compaction(bench):
    download_a_flat_layout(bench, is_held=True)


@expects_errors(CORRUPTION)
@mark('full')
def a_corrupt_remote_replica_is_bypassed_and_checked_by_its_holder(bench):
    files = tree('corrupt')
    with Cluster(bench, environment=FAST) as cluster:
        reader, first, second = cluster.peers
        root = upload(first, files, user_allocations=f'{first.id},{second.id}', **copies(2))
        cid = first.api.get_json('/shards/' + root)['shards'][0]['cid']
        paths = [next((peer.directory / 'shards').glob(cid + '.*')) for peer in (first, second)]
        # Different blocks, so that the read needs both replicas.
        flip(paths[0], 1000)
        flip(paths[1], 30_000)
        expect_tree(reader, root, files)
        eventually(lambda: not any(path.exists() for path in paths), 'the corrupt replicas were not replaced')


@expects_errors(CORRUPTION)
@mark('full', exclusive=True)
def reads_do_not_wait_for_a_frozen_peer(bench):
    files, durations = dataset('frozen', 12 * MIB), []
    with Cluster(bench) as cluster:
        reader, *others = cluster.peers
        for options in {'erasure': '2+1'}, copies(2) | {'user_allocations': ','.join(cluster.ids[1:])}:
            root = cluster.add(files, shard_size=MIB, **options)
            for peer in others:
                peer.process.send_signal(signal.SIGSTOP)
                start = time.monotonic()
                try:
                    expect_tree(reader, root, files)
                finally:
                    peer.process.send_signal(signal.SIGCONT)
                durations.append(time.monotonic() - start)
            cluster.expect_up()
            reader.unpin(root)
    bench.note = f'slowest read {max(durations):.1f} s'
    expect(max(durations) < 10, bench.note)


@expects_errors(CORRUPTION)
@mark('full')
def coded_shards_are_read_by_bare_cid_with_and_without_an_index(bench):
    files = tree('coded')
    with Cluster(bench, peers=4, environment=NO_REPAIR) as cluster:
        reader, *holders = cluster.peers
        root = upload(holders[0], files, shard_size=600_000, erasure='2+1', user_allocations=','.join(cluster.ids[1:]))
        large = listing(holders[0], root)['large']
        reader.expect_reads(large, files['large'])
        shard = reader.api.get_json('/shards/' + root)['shards'][0]['cid']
        archives.require_block_matches(archives.cid_from_text(shard), reader.read_back(shard + '?format=raw'))
        for peer in cluster.peers:
            peer.stop()
            for path in peer.index_paths:
                path.unlink()
        cluster.start()
        holders[0].kill()
        reader.expect_reads(large, files['large'])
        expect_tree(holders[1], root, files)
        holders[1].kill()
        answer = reader.api.get(f'/ipfs/{root}/large')
        expect(answer.status == 503 or answer.cut and files['large'].startswith(answer.body), '%s', answer)


@expects_errors(CORRUPTION)
@mark('full')
def the_whole_cluster_dag_of_many_shards_is_served(bench):
    def links(cid):
        block = daemon.read_back(cid + '?format=raw')
        archives.require_block_matches(archives.cid_from_text(cid), block)
        return [archives.text_of_cid(link) for link in archives.read_list_node(block)]
    with bench.daemon() as daemon:
        daemon.api.timeout = 600
        root = upload(daemon, dataset('many', 6000 * 8192), shard_size=16_000, chunker='size-8192', max_file_links=64)
        wanted = {path.name.split('.')[0] for path in daemon.shard_paths}
        dag = daemon.pins()[root]['reference']
        daemon.restart()
        leaves = [links(leaf) for leaf in links(dag)]
        expect([len(leaf) for leaf in leaves] == [5984, len(wanted) - 5984], 'the leaves have other sizes')
        expect(set(leaves[0] + leaves[1]) == wanted, 'the leaves list other shards')
        exported = {archives.text_of_cid(cid) for _, cid, _ in archives.read_carv1(
            daemon.read_back(dag + '?format=car'))[1]}
        expect(wanted | {root} <= exported, 'the CAR of the cluster DAG is incomplete')


@mark('full')
def stalled_downloads_share_one_memory_budget(bench):
    files = dataset('stalled', 32 * MIB, 1000)
    with bench.daemon() as daemon:
        root = upload(daemon, files, shard_size=8 * MIB, chunker=f'size-{MIB}', raw_leaves=True)
        daemon.restart()
        with contextlib.ExitStack() as readers:
            for _ in range(400):
                readers.enter_context(Exchange(daemon.api, 'GET', f'/ipfs/{root}/file-0')).answer_head()
            daemon.expect_reads(root + '/file-1', files['file-1'])
            daemon.expect_reads(root + '/file-0', files['file-0'])
        bench.note = f'peak of {daemon.peak_memory // MIB} MiB with 400 stalled downloads'
        expect(daemon.peak_memory < 384 * MIB, bench.note)


CHECKS = [
    a_dead_peer_costs_exactly_the_files_that_status_names, placement_by_file_matches_the_shard_files,
    tar_keeps_long_names_symlinks_and_empty_entries, tar_rejects_names_that_leave_the_directory,
    a_lost_or_corrupt_index_is_rebuilt_and_yields_no_wrong_bytes, backfill_builds_the_index_that_an_upload_would,
    a_rebuilt_index_of_a_version_omits_dead_blocks, a_download_continues_after_compaction_has_moved_its_blocks,
    a_corrupt_remote_replica_is_bypassed_and_checked_by_its_holder, reads_do_not_wait_for_a_frozen_peer,
    coded_shards_are_read_by_bare_cid_with_and_without_an_index, the_whole_cluster_dag_of_many_shards_is_served,
    stalled_downloads_share_one_memory_budget, a_disk_fault_during_a_backfill_is_retried,
    an_upload_that_resumes_after_a_kill_gets_the_same_index, a_download_does_not_postpone_compaction,
]
