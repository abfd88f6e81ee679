"""Imports while the source, the dataset or the peers fail or change."""
import mmap
import threading
import time

from catalog import mark
from client import NO_SPACE, PARTIAL, REFUSED
from cluster import Cluster
from daemon import eventually, expect
from imports.sources import Importer, Source, expect_fields, settings
from standing import expects_errors
from trees import read_tree, synchronize


def numbered_files(bench, count, size=40_000):
    """With units of 64 KiB, each is a unit."""
    return {f'f{number:02}': bench.random.randbytes(size) for number in range(count)}


def hold(source, is_held):
    """Delays the responses for some keys until `source.released` is set, and returns the keys that wait."""
    waiting = []

    def hook(_, key):
        if is_held(key) and not source.released.is_set():
            waiting.append(key)
            source.released.wait()

    source.released.clear()
    source.hook = hook
    return waiting


def a_kept_draft_is_only_a_cache(bench):
    files = numbered_files(bench, 5)
    with Source(files) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b', unit_size='64KiB')) as daemon:
        client = Importer(bench, daemon)
        client.job('s3://b/', 'data')
        files |= {name: b'second ' + name.encode() for name in ('f00', 'f01', 'f02', 'f03', 'gone')}
        source.hook = lambda handler, key: key == 'f03' and handler.respond(403)
        stopped = client.job('s3://b/', 'data', status=PARTIAL)
        expect_fields(stopped, state='incomplete', failed=1, version=None)
        expect(stopped['kept_bytes'] and stopped['failures'][0]['path'] == 'f03', 'the job is %s', stopped)
        expect(any('import' in note for note in daemon.api.get_json('/health/report')['notes']), 'no health note')

        # The source changes a fetched object and loses one, and the dataset changes one that was unchanged.
        previous = read_tree(daemon.api, client.job('s3://b/f04', 'data/f04')['root'])
        (bench.directory / 'edit').write_bytes(b'edited')
        client.run('put', bench.directory / 'edit', 'data/f04')
        files['f00'] = b'third'
        del files['gone']
        source.fetched()
        job = client.job('--keep-going', 's3://b/', 'data', status=PARTIAL)
        expect(set(source.fetched()) == {'f00', 'f03', 'f04'}, 'the rerun did not continue the draft')
        expect(read_tree(daemon.api, job['root']) == files | {'f03': previous['f03']}, 'the version is stale')
        expect(not any('kept_bytes' in job for job in daemon.api.get_lines('/imports')), 'a draft is left')

        # Files with other CID options are fetched again.
        client.job('s3://b/', 'fresh', status=PARTIAL)
        source.hook = lambda *_: False
        options = '--chunker', 'size-4096'
        tree = synchronize(bench.directory / 'tree', files)
        expect_fields(client.job(*options, 's3://b/', 'fresh'), root=client.root_of(tree, *options))


@mark('ci')
def an_import_copes_with_unreliable_servers(bench):
    files = {'small': bench.random.randbytes(50_000), 'large': bench.random.randbytes(2_500_000)}
    listed, times = bench.directory / 'list', []
    with Source(files) as source, bench.daemon(environment=settings(bench, source.url, source.url)) as daemon:
        client = Importer(bench, daemon)
        listed.write_text(''.join(f'{source.url}/b/{name}\n' for name in files))

        def expect_import(name, hook, **features):
            source.fetched()
            source.hook = hook
            vars(source).update(features)
            root = client.job('--urls', listed, name)['root']
            expect(read_tree(daemon.api, root) == files, '%s: the content differs', name)

        def throttle(handler, key):
            if key == 'large':
                times.append(time.monotonic())
                return len(times) == 1 and handler.respond(429, headers={'Retry-After': '2'})
            return False

        def cut(handler, key):
            return source.requests[key] < 3 and handler.send_object(key, cut=20_000)

        def change(handler, key):
            if source.requests[key] == 2:
                files[key] = bench.random.randbytes(len(files[key]))
            return source.requests[key] == 1 and handler.send_object(key, cut=20_000)

        expect_import('throttled', throttle)
        expect(times[1] - times[0] >= 2, 'Retry-After was ignored')
        expect_import('cut', cut)
        expect_import('changed', change)
        expect_import('without-ranges', cut, has_ranges=False)
        expect_import('without-etags', change, has_etags=False)
        expect_import('without-lengths', lambda *_: False, has_lengths=False)


@expects_errors('an import has failed')
@mark('ci')
def objects_that_change_or_have_no_valid_path_are_named(bench):
    files = {'large': bench.random.randbytes(400_000), 'a': b'file', 'a/b': b'below', 'x/../y': b'1', 'p//q': b'2'}
    with Source(files) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b', unit_size='64KiB')) as daemon:
        def change_once(_, key):
            if key == 'large' and source.requests[key] == 3:
                files[key] = bench.random.randbytes(400_000)

        source.hook, client = change_once, Importer(bench, daemon)
        job = client.job('--keep-going', '--chunker', 'size-16384', 's3://b/', 'data', status=PARTIAL)
        expect({item['path'] for item in job['failures']} == {'a', 'x/../y', 'p//q'}, 'the failures: %s', job)
        expect(read_tree(daemon.api, job['root']) == {'large': files['large'], 'a/b': b'below'}, 'parts were mixed')

        # A path that only a put can store is not missing from the source.
        deep = '/'.join(['d' * 240] * 13)
        files[deep], files['a/b'] = b'new', b'changed'
        (bench.directory / 'old').write_bytes(b'old')
        client.run('put', bench.directory / 'old', f'data/{deep}')
        job = client.job('--delete', '--keep-going', 's3://b/', 'data', status=PARTIAL)
        expect(read_tree(daemon.api, job['root']).get(deep) == b'old', 'a failed file was removed')

        def end_early(handler, key):
            page = b'<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>'
            return 'continuation-token' in handler.path and handler.respond(200, page)

        source.hook, source.page_size = end_early, 1
        expect('ends early' in client.job('--delete', 's3://b/', 'data', status=REFUSED)['error'], 'no reason')


@mark('ci')
def a_file_that_is_written_through_mmap_is_never_stored_torn(bench):
    share, stop = synchronize(bench.directory / 'share', {'mapped': bytes(3 << 20)}), threading.Event()
    with Source({}) as source, bench.daemon(environment=settings(bench, source.url, share.as_uri())) as daemon, \
            open(share / 'mapped', 'r+b') as file, mmap.mmap(file.fileno(), 0) as mapped:
        def write():
            count = 0
            while not stop.wait(0.001):
                count += 1
                mapped[:8] = mapped[-8:] = count.to_bytes(8)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            job = Importer(bench, daemon).job('--rate', '10MB', share.as_uri(), 'data', status=PARTIAL)
        finally:
            stop.set()
            writer.join()
        expect('changing' in job['failures'][0]['reason'], 'the job is %s', job)
        job = Importer(bench, daemon).job(share.as_uri(), 'data')
        expect(read_tree(daemon.api, job['root']) == {'mapped': bytes(mapped)}, 'the content differs')


@expects_errors('an import has failed')
def an_import_follows_a_rename_and_ends_with_a_removal_or_a_cancellation(bench):
    files = numbered_files(bench, 3)
    with Source(files) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b', unit_size='64KiB')) as daemon:
        client = Importer(bench, daemon)

        def start(name):
            files.update(numbered_files(bench, 3))
            waiting = hold(source, lambda key: key == 'f02')
            job = client.detach('s3://b/', name)
            eventually(lambda: waiting and daemon.api.get_json(f'/imports/{job}')['completed_units'] == 2, 'no unit')
            return job

        job = start('cancelled')
        expect(client.detach('s3://b/', 'cancelled') == job, 'the same command started a second job')
        client.run('import', '--delete', 's3://b/', 'cancelled', status=REFUSED)
        client.run('imports', 'cancel', job)
        expect_fields(client.watch(job, status=REFUSED), state='cancelled', kept_bytes=None)
        eventually(lambda: not daemon.shard_paths, 'a cancelled import has left shards')
        expect(not daemon.api.get_lines('/catalog'), 'a cancelled import has left a dataset')

        job = start('before')
        client.run('dataset', 'rename', 'before', 'after')
        source.released.set()
        done = client.watch(job)
        expect(done['dataset'] == 'after' and read_tree(daemon.api, done['root']) == files, 'the job is %s', done)

        job = start('after')
        client.run('dataset', 'rm', 'after')
        source.released.set()
        expect_fields(client.watch(job, status=REFUSED), state='failed', kept_bytes=None)


@expects_errors('an import has failed')
@mark('ci')
def a_full_store_stops_an_import_and_a_rerun_continues_it(bench):
    files = numbered_files(bench, 12, size=900_000)
    with Source(files) as source:
        environment = settings(bench, source.url, 's3://b', unit_size='64KiB', workers=1)
        with bench.daemon('--capacity', '6MB', environment=environment) as daemon:
            # With compression, the listing cannot show that the objects do not fit.
            words = '--compress', '--shard-size', '2MiB', 's3://b/', 'data'
            stopped = Importer(bench, daemon).job(*words, status=NO_SPACE)
            expect(stopped['kept_bytes'] > 0, 'nothing was kept: %s', stopped)
        with bench.daemon(directory=daemon.directory, environment=environment) as daemon:
            job = Importer(bench, daemon).job('s3://b/', 'data')
            expect_fields(job, unchanged=stopped['fetched_objects'])
            expect(read_tree(daemon.api, job['root']) == files, 'the content differs')


@mark('ci')
def an_import_survives_the_listing_peer_a_worker_and_its_client(bench):
    files, options = numbered_files(bench, 20), ('--rmin', '2', '--rmax', '2')
    with Source(files) as source, Cluster(
            bench, environment=settings(bench, source.url, 's3://b', unit_size='64KiB', workers=1)) as cluster:
        lister, worker, survivor = cluster.peers
        listings, units, may_list = [], [], threading.Event()

        def hook(_, key):
            if not key:
                listings.append(key)
                may_list.wait()
            elif key >= 'f10' and not source.released.is_set():
                units.append(key)
                source.released.wait()

        source.hook = hook
        command = Importer(bench, lister).start('import', *options, 's3://b/', 'data')
        eventually(lambda: listings, 'nothing is listed')
        command.process.kill()
        command.process.communicate()
        lister.kill()
        may_list.set()
        eventually(lambda: len(units) == 2, 'the other peers do not take over')
        lister.start()
        eventually(lambda: len(units) == 3, 'the restarted peer does not work')
        job, = survivor.api.get_lines('/imports')
        expect(job['peers'] == sorted(cluster.ids), 'not all peers work: %s', job)
        worker.kill()
        source.released.set()
        client = Importer(bench, survivor)
        expect_fields(client.watch(job['id']), root=client.root_of(synchronize(bench.directory / 'tree', files)))
        repeated = [key for key, count in source.fetched().items() if count > 1]
        expect(set(repeated) <= set(units), 'fetched again: %s; claimed: %s', repeated, units)
        cluster.start()


CHECKS = [
    a_kept_draft_is_only_a_cache, an_import_copes_with_unreliable_servers,
    objects_that_change_or_have_no_valid_path_are_named, a_file_that_is_written_through_mmap_is_never_stored_torn,
    an_import_follows_a_rename_and_ends_with_a_removal_or_a_cancellation,
    a_full_store_stops_an_import_and_a_rerun_continues_it, an_import_survives_the_listing_peer_a_worker_and_its_client]
