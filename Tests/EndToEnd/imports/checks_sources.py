"""Imports give the root of an add, and a repeated one fetches only what differs."""
import hashlib
import os
import time
import urllib.parse

from catalog import mark
from client import PARTIAL, REFUSED
from cluster import Cluster
from cluster_version import expect_newest_version
from daemon import expect
from imports.sources import Importer, Source, expect_fields, minio, settings, web_server
from manual import Shell, commands
from s3_clients import listening
from s3_requests import S3Client, etag_of
from standing import expects_errors
from trees import read_tree, synchronize

SMALL_CHUNKS = '--chunker', 'size-16384'


def sample_files(bench):
    """With small chunks and units of 64 KiB, the largest file is fetched in parts."""
    sizes = {'empty': 0, '.hidden': 3, 'a.txt': 10, 'a/b c+d%.bin': 40_000, 'a/é/large': 1_500_001, 'a0': 70_000}
    sizes |= {f'many/{number}': 100 for number in range(20)}
    return {name: bench.random.randbytes(size) for name, size in sizes.items()}


@expects_errors('an import has failed')
def a_bucket_is_imported_and_then_only_its_changes(bench):
    files = sample_files(bench)
    with Source(files) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b/', unit_size='64KiB')) as daemon:
        client = Importer(bench, daemon)

        def expect_root(job):
            expect_fields(job, root=client.root_of(synchronize(bench.directory / 'tree', files), *SMALL_CHUNKS))

        first = client.job(*SMALL_CHUNKS, 's3://b/', 'data')
        expect_root(first)
        expect(read_tree(daemon.api, first['root']) == files, 'the content differs')
        expect(source.fetched()['a/é/large'] > 10, 'the large object was not split')
        expect_fields(client.job('s3://b/', 'data'), version=1, changed=False, unchanged=len(files))
        expect(not source.fetched(), 'unchanged objects were fetched')

        files |= {'a.txt': b'same size!', 'new': b'new'}
        del files['a0']
        second = client.job('s3://b/', 'data')
        expect(source.fetched() == {'a.txt': 1, 'new': 1}, 'other objects than the changed ones were fetched')
        expect('a0' in read_tree(daemon.api, second['root']), 'a file was removed without --delete')

        # A directory becomes a file, and a file a directory.
        for name in [name for name in files if name.startswith(('many/', 'a/é/', 'new'))]:
            del files[name]
        files |= {'many': b'a file', 'new/file': b'below'}
        refused = client.job('s3://b/', 'data', status=PARTIAL)
        expect([item['path'] for item in refused['failures']] == ['many', 'new/file'], 'the failures: %s', refused)
        expect_root(client.job('--delete', 's3://b/', 'data'))

        single = client.job('s3://b/a.txt', 'other/in/')
        expect(read_tree(daemon.api, single['root']) == {'in/a.txt': files['a.txt']}, 'one object was misplaced')
        files.clear()
        expect('nothing to import' in client.job('--delete', 's3://b/', 'data', status=REFUSED)['error'], 'no reason')


def a_directory_is_imported_with_its_modes_times_and_symlinks(bench):
    tree = synchronize(bench.directory / 'share', sample_files(bench))
    (tree / 'nothing').mkdir()
    (tree / 'link').symlink_to('a/é')
    (tree / 'a.txt').chmod(0o600)
    options = *SMALL_CHUNKS, '--preserve-mode', '--preserve-mtime'
    with Source({}) as source, bench.daemon(
            environment=settings(bench, source.url, tree.as_uri(), unit_size='64KiB')) as daemon:
        client = Importer(bench, daemon)
        expect_fields(client.job(*options, tree.as_uri(), 'share'), root=client.root_of(tree, *options))
        expect_fields(client.job(tree.as_uri(), 'share'), version=1, changed=False, objects=0)

        before = (tree / 'a.txt').stat()
        (tree / 'a.txt').write_bytes(b'same size!')
        os.utime(tree / 'a.txt', ns=(before.st_atime_ns, before.st_mtime_ns))
        os.mkfifo(tree / 'pipe')
        job = client.job(tree.as_uri(), 'share', status=PARTIAL)
        expect_fields(job, objects=1, skipped=1, root=client.root_of(tree, *options))


@mark('ci')
def an_import_from_minio_gives_the_root_of_an_add_and_keeps_attributes(bench):
    files, (environment, listener) = sample_files(bench), listening()
    headers = {'content-type': 'text/x-note', 'x-amz-meta-colour': 'blue', 'x-amz-tagging': 'team=lab'}
    with minio(bench) as store, bench.daemon(
            environment=environment | settings(bench, store.api.url, 's3://bucket/in/', unit_size='64KiB')) as daemon:
        store.request('PUT', 'bucket')
        for name, content in (files | {'marker/': b''}).items():
            store.request('PUT', f'bucket/in/{name}', headers=headers, body=content)
        store.request('PUT', 'bucket/inside', body=b'not below the prefix')
        client, tree = Importer(bench, daemon), synchronize(bench.directory / 'tree', files)
        (tree / 'marker').mkdir()
        expect_fields(client.job(*SMALL_CHUNKS, 's3://bucket/in', 'data'), root=client.root_of(tree, *SMALL_CHUNKS))
        for name in 'a.txt', 'a/é/large':
            found = S3Client(listener).request('HEAD', f'data/{name}').headers
            expect((found['content-type'], found['x-amz-meta-colour'], found['etag'].strip('"'))
                   == ('text/x-note', 'blue', etag_of(files[name]).strip('"')), 'the attributes are %s', found)
            expect(b'lab' in S3Client(listener).request('GET', f'data/{name}', {'tagging': ''}).body, 'no tags')
        expect_fields(client.job('s3://bucket/in/', 'data'), changed=False, objects=0)


@mark('ci')
def an_import_from_nginx_gives_the_root_of_an_add(bench):
    files = sample_files(bench)
    tree, listed = synchronize(bench.directory / 'www', files), bench.directory / 'list'
    with web_server(bench, tree) as url, bench.daemon(
            environment=settings(bench, url, url, unit_size='64KiB')) as daemon:
        lines = [f'{url}/{urllib.parse.quote(name)}\t{name}' for name in files]
        listed.write_text('\r\n'.join(['# A comment', '', *lines]))
        client = Importer(bench, daemon)
        expect_fields(client.job(*SMALL_CHUNKS, '--urls', listed, 'web'), root=client.root_of(tree, *SMALL_CHUNKS))
        expect_fields(client.job('--urls', listed, 'web'), changed=False, objects=0)
        single = client.job(f'{url}/a0', 'one')
        expect(read_tree(daemon.api, single['root']) == {'a0': files['a0']}, 'one URL was misplaced')

        listed.write_text(f'{url}/a0 good {hashlib.sha256(files["a0"]).hexdigest()}\n{url}/a0 bad {"0" * 64}\n')
        job = client.job('--keep-going', '--urls', listed, 'summed', status=PARTIAL)
        expect(list(read_tree(daemon.api, job['root'])) == ['good'] and 'SHA-256' in job['failures'][0]['reason'],
               'a wrong digest was not refused: %s', job)


@mark('ci')
def peers_join_each_others_parts_and_apply_the_storage_options(bench):
    files = sample_files(bench) | {'text': b''.join(b'line %d\n' % number for number in range(60_000))}
    with Source(files) as source, Cluster(
            bench, environment=settings(bench, source.url, 's3://b', unit_size='64KiB')) as cluster:
        client, tree = Importer(bench, cluster.peers[0]), synchronize(bench.directory / 'tree', files)
        storage, options = ('--rmin', '3', '--rmax', '3', '--compress'), (*SMALL_CHUNKS, '--profile', 'unixfs-v0-2015')
        job = client.job(*storage, *options, 's3://b/', 'data')
        expect_fields(job, root=client.root_of(tree, *options))
        expect(read_tree(cluster.peers[2].api, job['root']) == files, 'the content differs')
        client.add(*storage, '--name', 'added', tree / 'a.txt')
        imported, added = (cluster.peers[0].api.get_json(f'/catalog/{name}')['policy'] for name in ('data', 'added'))
        expect(imported == added and imported['compress'], 'the policy is %s, and that of an add %s', imported, added)


@mark('ci')
def the_rate_limits_an_import(bench):
    with Source({f'{number}': bench.random.randbytes(50_000) for number in range(8)}) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b', unit_size='64KiB')) as daemon:
        client, start = Importer(bench, daemon), time.monotonic()
        client.job('--rate', '100kB', 's3://b/', 'data')
        expect(time.monotonic() - start > 3, '400 kB took less than 3 s')


@mark('ci')
def the_import_examples_of_the_guide_run(bench):
    share = synchronize(bench.directory / 'share', {'file': b'shared'})
    with Source({'2025/cover.jpg': b'cover', 'a.csv': b'1,2'}) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b', source.url, share.as_uri())) as daemon:
        expect_newest_version(daemon)
        script = ''.join(
            commands('docs/guides/importing.md', section)
            for section in ('Buckets', 'URLs', 'Mounted directories', 'Follow and repeat an import'))
        for shown, actual in (('s3://archive', 's3://b'), ('https://data.example.org/pub', f'{source.url}/b'),
                              ('file:///mnt/share', share.as_uri())):
            script = script.replace(shown, actual)
        output = Shell(bench, daemon).run(
            script + 'for path in photos/2025/cover.jpg tables/2025/a.csv share/file; do ingest-cli cat $path; done')
        expect(output.endswith('cover1,2shared'), 'unexpected output: %s', output)


@mark('full', release_build=True)
def a_second_import_of_100000_objects_fetches_none(bench):
    files = {f'd{number % 100}/f{number}': b'%d' % number for number in range(100_000)}
    with Source(files, page_size=1000) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b')) as daemon:
        client = Importer(bench, daemon)
        first = client.job('s3://b/', 'data')
        expect(source.fetched() == dict.fromkeys(files, 1), 'not every object was fetched once')
        expect_fields(client.job('s3://b/', 'data'), version=1, changed=False, unchanged=len(files), root=first['root'])
        expect(not source.fetched(), 'unchanged objects were fetched')


CHECKS = [
    a_bucket_is_imported_and_then_only_its_changes, a_directory_is_imported_with_its_modes_times_and_symlinks,
    an_import_from_minio_gives_the_root_of_an_add_and_keeps_attributes, an_import_from_nginx_gives_the_root_of_an_add,
    peers_join_each_others_parts_and_apply_the_storage_options, the_rate_limits_an_import,
    the_import_examples_of_the_guide_run, a_second_import_of_100000_objects_fetches_none]
