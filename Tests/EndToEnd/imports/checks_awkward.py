"""Imports from sources that are common but awkward."""
import contextlib
import gzip
import hashlib
import io
import json
import os
import tarfile
import threading
import time
import zipfile

from catalog import mark
from client import LOCAL, PARTIAL
from daemon import  eventually, expect
from imports.sources import Importer, Source, expect_fields, minio, presigned, rclone_s3, settings, web_server
from standing import expects_errors
from trees import read_tree
from wire import WireError


def zipped(files):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, 'w') as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return buffer.getvalue()


def expect_tree(daemon, job, files):
    found = read_tree(daemon.api, job['root'])
    expect(found == files, 'the dataset has %s', {name: len(content) for name, content in found.items()})


def markers_are_directories_and_ignored_files_survive_a_delete(bench):
    files = {'p': b'', 'p/a': b'a', 'p/d': b'', 'p/d/b': b'b', 'p/d/c.tmp': b'c'}
    with Source(files) as source, bench.daemon(environment=settings(bench, source.url, 's3://b')) as daemon:
        client = Importer(bench, daemon)
        expect_tree(daemon, client.job('s3://b/p', 'data'), {'a': b'a', 'd/b': b'b', 'd/c.tmp': b'c'})
        del files['p/a'], files['p/d/c.tmp']
        files['p/new.tmp'] = b'new'
        (rules := bench.directory / 'rules').write_bytes('# Büro\nPrüfung/\n'.encode('cp1252'))
        error = client.run('import', '--delete', '--ignore-rules-path', rules, 's3://b/p', 'data', status=LOCAL)[1]
        expect(f'{rules}, line 2' in error, 'a rule in Windows-1252 gives: %s', error)
        job = client.job('--delete', '--ignore', '*.tmp', 's3://b/p', 'data')
        expect_tree(daemon, job, {'d/b': b'b', 'd/c.tmp': b'c'})


@mark('ci')
def an_edited_list_with_new_signatures_continues_the_kept_data(bench):
    files = {f'f{number}': bench.random.randbytes(1000) for number in range(3)}
    with Source(files) as source, bench.daemon(environment=settings(bench, source.url, source.url)) as daemon:
        client, path = Importer(bench, daemon), bench.directory / 'list'
        path.write_text(''.join(f'{source.url}/b/{name}?X-Amz-Signature=1\n' for name in ['missing', *files]))
        client.job('--urls', path, 'data', status=PARTIAL)
        urls = ''.join(f'{source.url}/b/{name}?X-Amz-Signature=2\n' for name in [*files, 'f0'])
        path.write_text('# Büro\nurl\n' + urls, encoding='cp1252')
        job = client.job('--urls', path, 'data')
        expect_fields(job, fetched_objects=0, unchanged=3)
        expect_tree(daemon, job, files)


@mark('ci')
def an_encoded_body_is_decoded_unless_its_name_or_digest_says_otherwise(bench):
    plain = b'row\n' * 1000
    encoded = gzip.compress(plain)
    with Source({}) as source, bench.daemon(environment=settings(bench, source.url, source.url)) as daemon:
        source.hooks_head, source.hook = True, lambda handler, key: handler.respond(
            200, plain if key == 'mislabelled' else encoded, {'Content-Encoding': 'gzip'})
        lines = ['a', 'b.gz', 'mislabelled', f'c {hashlib.sha256(plain).hexdigest()}',
                 f'd {hashlib.sha256(encoded).hexdigest()}']
        (path := bench.directory / 'list').write_text(''.join(f'{source.url}/b/{line}\n' for line in lines))
        job = Importer(bench, daemon).job('--urls', path, 'data')
        expect_tree(daemon, job, {'a': plain, 'b.gz': encoded, 'mislabelled': plain, 'c': plain, 'd': encoded})
        expect([warning['path'] for warning in job['warnings']] == ['mislabelled'], 'the job is %s', job)


@mark('ci')
def nginx_with_one_connection_serves_a_list_and_a_file_in_parts(bench):
    files = {f'f{number}': bench.random.randbytes(600_000 if number == 0 else 70_000) for number in range(12)}
    (root := bench.directory / 'served').mkdir()
    for name, content in files.items():
        (root / name).write_bytes(content)
        os.utime(root / name, (0, 0))
    limits = 'limit_conn_zone $server_port zone=all:1m; limit_conn all 1; limit_rate 500k;'
    with web_server(bench, root, limits) as url, bench.daemon(
            environment=settings(bench, url, url, unit_size='128KiB')) as daemon:
        (path := bench.directory / 'list').write_text(''.join(f'{url}/{name}\n' for name in files))
        expect_tree(daemon, Importer(bench, daemon).job('--chunker', 'size-65536', '--urls', path, 'data'), files)
        expect('limiting connections' in (bench.directory / 'nginx/error.log').read_text(), 'nothing was refused')


@mark('ci')
def minio_serves_a_presigned_zip_and_a_public_bucket_with_tags(bench):
    files = {'a': bench.random.randbytes(600_000), 'd/b': b'b'}
    with minio(bench) as s3:
        variables = settings(bench, s3.api.url, 's3://lake', s3.api.url)
        s3.request('PUT', 'lake')
        s3.request('PUT', 'lake/private.zip', body=zipped(files))
        s3.request('PUT', 'lake/public/a', headers={'x-amz-tagging': 'key=value'}, body=b'a')
        s3.request('PUT', 'lake', {'policy': ''}, body=json.dumps({'Version': '2012-10-17', 'Statement': [
            {'Effect': 'Allow', 'Principal': '*', 'Action': f's3:{action}', 'Resource': f'arn:aws:s3:::{resource}'}
            for action, resource in [('ListBucket', 'lake'), ('GetObject', 'lake/public/*')]]}).encode())
        url = presigned(s3.api.url, '/lake/private.zip')
        with bench.daemon(environment=variables | {'AWS_ACCESS_KEY_ID': '', 'AWS_SECRET_ACCESS_KEY': ''}) as daemon:
            client = Importer(bench, daemon)
            expect_tree(daemon, client.job('--format', 'zip', url, 'unpacked'), files)
            job = client.job('s3://lake/public/', 'public')
            expect_tree(daemon, job, {'a': b'a'})
            expect('tags' in job['warnings'][0]['reason'], 'the job is %s', job)


@mark('ci')
def rclone_serves_a_zip_and_a_file_in_parts(bench):
    files = {'a': bench.random.randbytes(600_000), 'd/b': b'b'}
    (bucket := bench.directory / 'served/lake').mkdir(parents=True)
    (bucket / 'a.zip').write_bytes(archive := zipped(files))
    with rclone_s3(bench, bucket.parent) as url, bench.daemon(
            environment=settings(bench, url, 's3://lake', unit_size='128KiB')) as daemon:
        client = Importer(bench, daemon)
        expect_tree(daemon, client.job('--format', 'zip', 's3://lake/a.zip', 'unpacked'), files)
        expect_tree(daemon, client.job('--chunker', 'size-65536', 's3://lake/', 'plain'), {'a.zip': archive})


@expects_errors('the daemon is stopping')
@mark('ci')
def an_abort_and_a_stop_end_the_unpacking_of_an_endless_archive(bench):
    member = tarfile.TarInfo('GNUSparseFile.0/big')
    member.size, size = 512, 1 << 50
    member.pax_headers = {
        'GNU.sparse.major': '1', 'GNU.sparse.minor': '0', 'GNU.sparse.name': 'big', 'GNU.sparse.realsize': str(size)}
    archive = member.tobuf(tarfile.PAX_FORMAT) + (b'1\n%d\n0\n' % size).ljust(512, b'\0') + bytes(1024)

    def begin(route):
        def send():
            # The daemon may close the connection instead of responding.
            with contextlib.suppress(WireError):
                daemon.api.request('POST', f'{route}?format=tar&max-expansion=0', [('Upload-Complete', '?1')], archive)
        (thread := threading.Thread(target=send, daemon=True)).start()
        return thread, eventually(lambda: daemon.api.get_lines('/uploads'), 'no upload is open')[0]['id']

    with bench.daemon() as daemon:
        for route in '/add', '/uploads':
            thread, upload = begin(route)
            expect(daemon.api.request('DELETE', f'/uploads/{upload}').status == 204, 'the abort failed')
            eventually(lambda thread=thread: not thread.is_alive(), f'{route} keeps unpacking')
        begin('/add')
        start = time.monotonic()
        daemon.stop()
        expect(time.monotonic() - start < 30, 'the daemon waited for the archive')


CHECKS = [
    markers_are_directories_and_ignored_files_survive_a_delete,
    an_edited_list_with_new_signatures_continues_the_kept_data,
    an_encoded_body_is_decoded_unless_its_name_or_digest_says_otherwise,
    nginx_with_one_connection_serves_a_list_and_a_file_in_parts,
    minio_serves_a_presigned_zip_and_a_public_bucket_with_tags, rclone_serves_a_zip_and_a_file_in_parts,
    an_abort_and_a_stop_end_the_unpacking_of_an_endless_archive,
]
