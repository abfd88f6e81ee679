"""The background jobs of versions that share layers: merges, compaction and lost shards."""
from datasets.checks_compaction import compact, stored_blocks
from durability.checks_damage import scrub
from datasets.checks_reuse import KIB, blocks_of, edited, expect_files, first_version, upload
from client import VERIFICATION_FAILED, Client
from daemon import eventually, expect
from standing import ANY_ERROR, CORRUPTION, expects_errors

# With more than 64 shards, a base shares its layers.
FILE_COUNT = 140
SETTINGS = {'name': 'data', 'shard_size': 9 * KIB}


def completed(daemon, worker):
    return next(line for line in daemon.api.get_lines('/workers') if line['name'] == worker)['completed']


def stored_bytes(daemon):
    daemon.expect_agreement()
    return sum(path.stat().st_size for path in daemon.shard_paths) + daemon.index_bytes


@expects_errors(ANY_ERROR)
def pruned_layers_take_the_space_of_a_fresh_upload(bench):
    files = first_version(count=FILE_COUNT, size=4 * KIB)
    with bench.daemon(environment={'INGESTD_CLUSTER_REPAIR_RATE': '0'}) as daemon:
        roots = [upload(daemon.api, files, **SETTINGS)['cid']]
        # Seven layers cause exactly one merge, so none is in progress during the compaction.
        for number in range(7):
            files = edited(files, f'edit {number}', [number % 5])
            roots.append(upload(daemon.api, files, base='data', **SETTINGS)['cid'])
        eventually(lambda: completed(daemon, 'layer-merge'), 'no layers are merged')
        for root in roots[:-1]:
            daemon.unpin(root)
        compact(bench, daemon, '--all')
        expect(stored_blocks(daemon) == set(blocks_of(daemon, roots[-1])), 'dead blocks remain')
        expect_files(daemon.restart(), roots[-1], files)
        compacted = stored_bytes(daemon)
        daemon.unpin(roots[-1])
        daemon.expect_empty()
        upload(daemon.api, files, **SETTINGS)
        fresh = stored_bytes(daemon)
        bench.note = f'{compacted} bytes after compaction, {fresh} after a fresh upload'
        expect(compacted <= 1.05 * fresh, '%s', bench.note)


@expects_errors(CORRUPTION)
def putting_the_lost_files_makes_the_new_version_available(bench):
    files = first_version(count=FILE_COUNT, size=4 * KIB)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        damaged = upload(daemon.api, files, **SETTINGS)['cid']
        shard = next(path for path in daemon.shard_paths if files['file-70'] in path.read_bytes())
        lost = [name for name, content in files.items() if content in shard.read_bytes()]
        shard.unlink()
        scrub(client, status=VERIFICATION_FAILED)
        # Another file keeps the new version from having the root of the damaged one.
        for name in ['new', *lost]:
            (bench.directory / name).write_bytes(files.get(name, b'new'))
            client.run('put', bench.directory / name, f'data/{name}')

        def healthy():
            return [pin['cid'] for pin in daemon.api.get_lines('/pins') if pin['health'] == 'healthy']
        eventually(healthy, 'the lost shard stays in the newest version')
        expect(damaged not in healthy(), 'the first version has lost its shard')
        expect_files(daemon, healthy()[0], files)


CHECKS = [pruned_layers_take_the_space_of_a_fresh_upload, putting_the_lost_files_makes_the_new_version_available]
