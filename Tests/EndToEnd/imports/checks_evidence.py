"""An import believes only what its source proves, and names what it cannot store."""

import bz2
import gzip
import io
import lzma
import tarfile
import zlib

from catalog import mark
from client import LOCAL, NO_SPACE, PARTIAL, REFUSED
from daemon import eventually, expect
from imports.sources import Importer, Source, etag, settings
from s3_clients import listening
from s3_requests import S3Client
from standing import expects_errors
from trees import read_tree

DATE = 'Tue, 01 Apr 2025 08:00:00 GMT'


@mark('ci')
def an_import_verifies_etags_and_trusts_only_strong_validators(bench):
    files = {'small': b'intact', 'large': bench.random.randbytes(300_000)}
    environment, listener = listening()
    with Source(files) as source:
        environment |= settings(bench, source.url, 's3://b', source.url, unit_size='64KiB')
        with bench.daemon(environment=environment) as daemon:
            client, s3 = Importer(bench, daemon), S3Client(listener)

            def serve(body, headers):
                source.hook = lambda handler, key: key and handler.respond(200, body, headers)

            def damage(handler, key):
                respond = handler.respond
                handler.respond = lambda status, body=b'', *rest: respond(status, body[::-1] if key else body, *rest)
                handler.send_object(key) if key else handler.send_listing({})
                del handler.respond
                return True

            source.hook = damage
            job = client.job('--chunker', 'size-16384', 's3://b/', 'damaged', status=PARTIAL)
            expect([failure['reason'][:10] for failure in job['failures']] == ['its MD5 is'] * 2, '%s', job)

            source.hooks_head = True
            serve(b'secret', {'ETag': etag(b'key'), 'x-amz-server-side-encryption': 'aws:kms'})
            client.job('s3://b/one//two', 'kms/two')
            expect(source.paths[-1] == '/b/one//two', 'the key has become %s', source.paths[-1])
            expect('-' in s3.request('HEAD', 'kms/two').headers['etag'], 'a foreign ETag passes for an MD5')

            for body in b'old', b'new':
                serve(body, {'ETag': 'W/"1"'})
                client.job(f'{source.url}/b/weak', 'web/weak')
                daemon.expect_reads('web/weak', body)

            serve(gzip.compress(b'table'), {'Content-Encoding': 'gzip', 'Last-Modified': DATE})
            client.job(f'{source.url}/b/latest', 'web/t.bgz')
            client.job(f'{source.url}/b/t.gz', 'web/t')
            daemon.expect_reads('web/t', b'table')
            expect(gzip.decompress(daemon.api.get('/ipfs/web/t.bgz').body) == b'table', 't.bgz was decoded')

            source.has_lengths = False
            serve(b'1\r\nx\r\n0\r\n\r\n', {'Transfer-Encoding': 'gzip, chunked'})
            job = client.job(f'{source.url}/b/coded', 'web/coded', status=PARTIAL)
            expect('Transfer-Encoding' in job['failures'][0]['reason'], '%s', job)


@expects_errors('an import has failed')
@mark('ci')
def an_import_shows_throttling_and_refuses_what_cannot_fit(bench):
    with Source({f'f{number}': bytes(8 << 20) for number in range(8)}) as source:
        environment = settings(bench, source.url, 's3://b') | {'INGESTD_STORAGE_CAPACITY': '48MiB'}
        with bench.daemon(environment=environment) as daemon:
            client, statuses = Importer(bench, daemon), [522]
            source.hook = lambda handler, key: handler.respond(429, b'', {'Retry-After': '1'})
            job = client.detach('s3://b/', 'large')
            eventually(lambda: 'throttling' in client.run('imports', 'ls')[0], 'the job does not show its wait')
            source.hook = lambda handler, key: statuses and handler.respond(statuses.pop())
            client.watch(job, status=NO_SPACE)
            expect(not source.fetched(), 'objects were fetched')


@mark('ci')
def symlinks_are_followed_only_within_the_allowed_prefixes(bench):
    share, secret = bench.directory / 'share', bench.directory / 'secret'
    snapshot = share / 'snapshot'
    for folder in snapshot, share / 'blobs':
        folder.mkdir(parents=True)
    for path in secret, share / 'blobs/1':
        path.write_bytes(path.name.encode())
    (snapshot / 'a').symlink_to('../blobs/1')
    (snapshot / 'd').symlink_to('../blobs')
    with bench.daemon(environment=settings(bench, 'http://127.0.0.1:1', f'file://{share}/')) as daemon:
        client, url = Importer(bench, daemon), f'file://{snapshot}/'
        for words in ('import', url, 'links'), ('add', '--only-hash', snapshot):
            expect('1 more are symlinks that point outside' in client.run(*words)[1], '%s does not warn', words)
        root = client.job('--dereference-symlinks', url, 'files')['root']
        expect(read_tree(daemon.api, root) == {'a': b'1', 'd/1': b'1'}, 'the targets are not stored')
        for name, target in {'out': secret, 'loop': '..', 'gone': 'nowhere', 'ignored': secret}.items():
            (snapshot / name).symlink_to(target)
        job = client.job('--dereference-symlinks', '--ignore', 'ignored', url, 'files', status=PARTIAL)
        expect(sorted(failure['path'] for failure in job['failures']) == ['gone', 'loop', 'out'], '%s', job)


@mark('ci')
def archives_are_read_as_xz_and_bzip2_read_them(bench):
    buffer, path = io.BytesIO(), bench.directory / 'archive'
    with tarfile.open(fileobj=buffer, mode='w') as archive:
        member = tarfile.TarInfo('a')
        member.mode = 0
        archive.addfile(member)
    unchecked = bytearray(lzma.compress(buffer.getvalue(), check=lzma.CHECK_CRC32, preset=0))
    unchecked[7] = 2
    unchecked[8:12] = zlib.crc32(unchecked[6:8]).to_bytes(4, 'little')
    with bench.daemon() as daemon:
        client, words = Importer(bench, daemon), ('add', '--preserve-mode', '--format', 'tar', path)
        for content in bz2.compress(buffer.getvalue()) + b'\n', bz2.compress(b'') + bz2.compress(buffer.getvalue()):
            path.write_bytes(content)
            expect('a has mode 000' in client.run(*words)[1], 'the mode is dropped silently')
        path.write_bytes(unchecked)
        errors = client.run(*words, status=(LOCAL, REFUSED))[1]
        expect('integrity check' in errors, '%s', errors)


CHECKS = [
    an_import_verifies_etags_and_trusts_only_strong_validators,
    an_import_shows_throttling_and_refuses_what_cannot_fit,
    symlinks_are_followed_only_within_the_allowed_prefixes,
    archives_are_read_as_xz_and_bzip2_read_them,
]
