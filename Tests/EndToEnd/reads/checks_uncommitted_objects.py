"""Uncommitted S3 objects are neither left out silently nor allowed to hide a later write (RFC 0058)."""

import itertools

from catalog import mark
from client import PARTIAL, REFUSED, Client
from daemon import eventually, expect
from s3_clients import listening
from s3_requests import S3Client
from trees import synchronize


@mark('ci')
def a_copy_without_uncommitted_objects_exits_with_3(bench):
    environment, listener = listening()
    with bench.daemon(environment=environment) as source, bench.daemon() as target:
        s3, client, numbers = S3Client(listener), Client(bench, source.api), itertools.count()
        mirror = 'mirror', '--from', source.api.url, '--to', target.api.url

        def get(reference):
            return 'get', reference, '-o', bench.directory / f'copy-{next(numbers)}'

        def expect_incomplete(*commands):
            for words in commands:
                error = client.run(*words, status=PARTIAL)[1]
                expect('ingest-cli commit set' in error and '--auto-commit' in error, '%s says: %s', words, error)

        s3.request('PUT', 'set')
        s3.request('PUT', 'set/first', body=b'first')
        expect_incomplete(get('set'), (*mirror, 'set'))
        client.run('commit', 'set')
        s3.request('PUT', 'set/second', body=b'second')
        expect_incomplete(copy := get('set'), mirror)
        expect((copy[-1] / 'first').read_bytes() == target.api.get('/ipfs/set/first').body, 'the version was left out')
        client.run(*get('set@latest'))
        client.run(*mirror, 'set@1')
        client.run('dataset', 'set', 'set', '--auto-commit', '1h')
        client.run(*get('set'))
        client.run(*mirror)


@mark('ci')
def automatic_commits_do_not_wait_for_a_pause(bench):
    environment, listener = listening()
    with bench.daemon(environment=environment | {'INGESTD_TIMERS_HOUSEKEEPING': '1s'}) as daemon:
        s3, numbers = S3Client(listener), itertools.count()
        s3.request('PUT', 'feed')
        Client(bench, daemon.api).run('dataset', 'set', 'feed', '--auto-commit', '2s')

        def write_and_look():
            s3.request('PUT', f'feed/{next(numbers)}', body=b'reading')
            return daemon.api.get_lines('/catalog/feed/versions')

        eventually(write_and_look, 'steady writes are never committed')


@mark('ci')
def an_upload_that_an_object_would_hide_continues_after_the_commit(bench):
    environment, listener = listening()
    files = {'key': bench.random.randbytes(3 << 20), 'other': b'other'}
    source = synchronize(bench.directory / 'source', files)
    with bench.daemon(environment=environment) as daemon:
        s3, client = S3Client(listener), Client(bench, daemon.api)
        s3.request('PUT', 'set')
        for words in ('add', '--name', 'set', source), ('put', source / 'key', 'set/key'):
            s3.request('PUT', 'set/key', body=b'older')
            error = client.run(*words, status=REFUSED)[1]
            expect("uncommitted S3 changes at 'key'" in error, '%s says: %s', words[0], error)
            client.run('commit', 'set')
            client.run(*words)
            expect(s3.request('GET', 'set/key').body == files['key'], 'the object hides the %s', words[0])
            expect(not daemon.api.get_lines('/uploads'), 'the refused %s is still open', words[0])


CHECKS = [
    a_copy_without_uncommitted_objects_exits_with_3,
    automatic_commits_do_not_wait_for_a_pause,
    an_upload_that_an_object_would_hide_continues_after_the_commit,
]
