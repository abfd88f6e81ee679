"""An import reads only what the peer's settings and its token permit, and reveals no credentials."""
import base64

from calls import bearer, with_token
from catalog import mark
from client import LOCAL, PARTIAL, REFUSED
from daemon import eventually, expect
from imports.sources import SECRET_KEY, Importer, Source, expect_fields, settings
from ports import free_port
from standing import expects_errors
from trees import read_tree, synchronize

ADMIN = 'a-token-of-the-operator'


@expects_errors('an import has failed')
def no_import_reads_outside_its_prefixes(bench):
    files = {'pub/file': b'public', 'public': b'secret', 'private/file': b'secret'}
    top = synchronize(bench.directory / 'top', files)
    (top / 'pub/way-out').symlink_to(top / 'private')
    with Source(files) as source, Source(files) as other:
        prefixes = 's3://b/pub/', f'{source.url}/b/pub', (top / 'pub').as_uri()
        with bench.daemon(directory=top / 'pub/data', environment=settings(bench, source.url, *prefixes)) as daemon:
            client = Importer(bench, daemon)
            for url in [
                    's3://b/', 's3://b/public', 's3://bb/pub/', 's3://b/pub/../private/', f'{other.url}/b/pub/file',
                    f'{source.url}/b/public', f'{source.url}/b/pub/../private/file',
                    f'{source.url}/b/pub/%2e%2e/private/file', f'{source.url}/b/pub/..%2fprivate/file',
                    f'{source.url}@{other.url.removeprefix("http://")}/b/pub/file', f'{top.as_uri()}/public',
                    f'{top.as_uri()}/pub/../private', f'{top.as_uri()}/pub/way-out', f'{top.as_uri()}/pub/way-out/file',
                    daemon.directory.as_uri(), (daemon.directory / 'identity.json').as_uri()]:
                client.run('import', url, 'data', status=(LOCAL, REFUSED))
            listed = bench.directory / 'list'
            listed.write_text(f'{source.url}/b/pub/file\n{source.url}/b/public\n')
            expect('line 2' in client.run('import', '--urls', listed, 'data', status=REFUSED)[1], 'no line is named')
            expect(not source.paths, 'requests were sent: %s', source.paths)

            for target in '../public', f'{other.url}/b/pub/file', (top / 'pub/file').as_uri():
                source.hook = lambda handler, _, to=target: handler.respond(302, headers={'Location': to})
                client.job(f'{source.url}/b/pub/moved', 'data', status=PARTIAL)
            expect(set(source.paths) == {'/b/pub/moved'} and not other.paths, 'a redirect was followed')
            source.hook = lambda handler, key: key == 'pub/moved' and handler.respond(302, headers={'Location': 'file'})
            job = client.job(f'{source.url}/b/pub/moved', 'data')
            expect(read_tree(daemon.api, job['root']) == {'moved': b'public'}, 'a permitted redirect failed')

            share = (top / 'pub').as_uri()
            expect('complete listing' in client.job('--delete', share, 'share', status=REFUSED)['error'], 'no reason')
            job = client.job('--keep-going', share, 'share', status=PARTIAL)
            expect([item['path'] for item in job['failures']] == ['data'], 'the failures: %s', job)
            expect(read_tree(daemon.api, job['root']) == {'file': b'public'}, 'more than the share was read')


@expects_errors('an import has failed')
@mark('ci')
def tokens_limit_imports_and_credentials_stay_secret(bench):
    files = {'lab/a': b'a', 'lab/b': bench.random.randbytes(900_000), 'other/c': b'c'}
    (bench.directory / 'tokens').write_text(ADMIN + '\n')
    chosen = {'INGESTD_LOG_LEVEL': 'debug', 'INGESTD_CLUSTER_UNIQUE_NAMES': 'false'}
    with Source(files) as source, bench.daemon(
            '--token-file', str(bench.directory / 'tokens'), headers=bearer(ADMIN),
            environment=settings(bench, source.url, 's3://b', source.url) | chosen) as daemon:
        def admin():
            return Importer(bench, daemon)

        def token(*arguments):
            secret = admin().run('tokens', 'add', *arguments)[0].strip()
            return lambda: Importer(bench, daemon, with_token(daemon, secret))

        admin().run('tokens', 'add', 'import', status=REFUSED)
        token('ingest')().run('import', 's3://b/lab/', 'data', status=REFUSED)
        lab = token('import', '--name', 'lab', '--source', 's3://b/lab/', '--dataset', 'data*')
        lab().run('import', 's3://b/other/', 'data', status=REFUSED)
        lab().run('import', 's3://b/lab/', 'elsewhere', status=REFUSED)
        small = token('import', '--name', 'small', '--source', 's3://b/', '--quota', '500kB')
        expect_fields(small().job('s3://b/lab/', 'data', status=REFUSED), error_code='quota-exceeded')
        expect(not source.fetched(), 'an import that is known to exceed the quota has fetched objects')

        # Another owner neither sees, cancels nor continues a stopped import.
        source.hook = lambda handler, key: key == 'lab/a' and handler.respond(403)
        stopped = lab().job('s3://b/lab/', 'data', status=PARTIAL)
        small().run('imports', 'cancel', stopped['id'], status=REFUSED)
        source.hook = lambda *_: False
        expect_fields(admin().job('s3://b/lab/', 'data'), unchanged=0)
        expect_fields(lab().job('s3://b/lab/', 'data'), unchanged=1)

        source.hook = lambda _, key: key == 'lab/a' and not source.released.wait()
        job = lab().detach('s3://b/lab/', 'data2')
        admin().run('tokens', 'rm', 'lab')
        eventually(lambda: 'revoked' in daemon.api.get_json(f'/imports/{job}').get('error', ''), 'the job continues')
        expect_fields(admin().watch(job, status=REFUSED), state='failed')
        source.released.set()

        seen = []
        source.hook = lambda handler, _: seen.append((handler.path, handler.headers['Authorization']))
        signed = source.url.replace('//', '//user:hunter2@') + '/b/%s?X-Amz-Signature=topsecret'
        output = admin().run('import', signed % 'lab/a', 'signed') + admin().run(
            'import', signed % 'missing', 'signed', status=PARTIAL) + admin().run('imports', 'ls', '--enc=json')
        expect(seen[0] == ('/b/lab/a?X-Amz-Signature=topsecret', 'Basic ' + base64.b64encode(b'user:hunter2').decode()),
               'the server got %s', seen)
        eventually(lambda: 'missing' in ''.join(daemon.log), 'the failure is not logged')
        state = b''.join(path.read_bytes() for path in daemon.directory.rglob('*.sqlite*'))
        expect(b'/b/missing' in state, 'the state was not found')
        for secret in 'hunter2', 'topsecret', SECRET_KEY:
            expect(secret not in ''.join([*output, *daemon.log]) and secret.encode() not in state, '%s leaks', secret)


@expects_errors('an import has failed')
@mark('ci')
def a_unit_that_fails_after_a_revocation_reports_the_revocation(bench):
    (bench.directory / 'tokens').write_text(ADMIN + '\n')
    with Source({'file': bench.random.randbytes(3 << 20)}) as source, bench.daemon(
            '--token-file', str(bench.directory / 'tokens'), headers=bearer(ADMIN),
            environment=settings(bench, source.url, 's3://b')) as daemon:
        secret = Importer(bench, daemon).run('tokens', 'add', 'import', '--name', 'lab', '--source', 's3://b/')[0]
        # As a tar, the file fails the whole unit as soon as it arrives.
        source.hook = lambda _, key: key == 'file' and not source.released.wait()
        job = Importer(bench, daemon, with_token(daemon, secret.strip())).detach('--format', 'tar', 's3://b/file', 'd')
        eventually(lambda: source.requests['file'], 'nothing is fetched')
        Importer(bench, daemon).run('tokens', 'rm', 'lab')
        source.released.set()
        expect_fields(Importer(bench, daemon).watch(job, status=REFUSED), error_code='forbidden')


@expects_errors('an import has failed')
@mark('ci')
def errors_of_a_source_name_their_cause(bench):
    unused = f'http://127.0.0.1:{free_port()}'
    with Source({}) as source, bench.daemon(environment=settings(bench, source.url, 's3://b', unused)) as daemon:
        client = Importer(bench, daemon)
        source.hook = lambda handler, _: handler.respond(403, b'<Error><Code>RequestTimeTooSkewed</Code></Error>')
        error = client.job('s3://b/', 'data', status=REFUSED)['error']
        expect('clock' in error and 'keys' not in error, 'a wrong clock gives: %s', error)
        error = client.run('import', f'{unused}/file', 'data', status=PARTIAL)[1]
        expect('failed: Connection refused\n' in error and '0 bytes' not in error, 'a closed port gives: %s', error)


CHECKS = [
    no_import_reads_outside_its_prefixes, tokens_limit_imports_and_credentials_stay_secret,
    a_unit_that_fails_after_a_revocation_reports_the_revocation, errors_of_a_source_name_their_cause]
