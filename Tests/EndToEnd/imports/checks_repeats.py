"""A repeated import has the result of a repeated add, whatever has happened to the source or the store."""
import contextlib
import hashlib
import shutil
import subprocess
import time

from calls import bearer, with_token
from catalog import mark
from client import DONE, PARTIAL, REFUSED, VERIFICATION_FAILED
from daemon import CheckSkipped, eventually, expect
from disks.servers import server
from durability.checks_damage import forget_state
from imports.sources import Importer, Source, etag, expect_fields, settings
from standing import CORRUPTION, expects_errors
from trees import read_tree, synchronize
from workers import is_idle

ADMIN = 'a-token-of-the-operator'


def lose_shards(daemon, client, is_lost):
    """Deletes the shards whose bytes satisfy a condition."""
    count = 0
    for path in daemon.shard_paths:
        # The daemon may still be deleting the plan of the last import.
        with contextlib.suppress(FileNotFoundError):
            if is_lost(path.read_bytes()):
                path.unlink()
                count += 1
    expect(count, 'no shard satisfies the condition')
    client.run('scrub', '--start', '--wait', status=(DONE, VERIFICATION_FAILED))


@expects_errors(CORRUPTION)
@mark('ci')
def a_repeated_import_fetches_the_files_of_a_lost_shard(bench):
    files = {f'd/f{number}': bench.random.randbytes(70_000) for number in range(4)}
    with Source(files) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b', unit_size='64KiB')) as daemon:
        client = Importer(bench, daemon)
        client.job('--chunker', 'size-65536', 's3://b/', 'data')
        for lost, added in ('d/f1', {}), ('d/f2', {'new': b'new'}):
            lose_shards(daemon, client, lambda shard, start=files[lost][:100]: start in shard)
            files.update(added)
            source.fetched()
            job = client.job('s3://b/', 'data')
            expect(set(source.fetched()) == {lost, *added}, 'not exactly the lost file was fetched: %s', job)
            expect(read_tree(daemon.api, job['root']) == files, 'the content differs')
            client.run('verify', 'data')


@expects_errors(CORRUPTION, 'an import has failed')
@mark('ci')
def lost_attributes_fail_an_import_before_it_fetches(bench):
    files = {f'f{number}': bench.random.randbytes(100) for number in range(3)}
    with Source(files) as source, bench.daemon(environment=settings(bench, source.url, 's3://b')) as daemon:
        client = Importer(bench, daemon)
        client.job('s3://b/', 'data')
        source.fetched()
        etag = hashlib.md5(files['f0']).hexdigest().encode()
        lose_shards(daemon, client, lambda shard: etag in shard and files['f0'] not in shard)
        error = client.job('s3://b/', 'data', status=REFUSED)['error']
        expect('draft discard' in error and not source.fetched(), 'the import ends with: %s', error)
        report = str(daemon.api.get_json('/health/report'))
        expect('--draft .attributes' in report and 'commit a draft' not in report, 'health advises: %s', report)
        client.run('draft', 'discard', 'data', '--draft', '.attributes')
        expect_fields(client.job('s3://b/', 'data'), changed=False, objects=len(files))


@mark('ci')
def a_directory_that_replaces_one_with_equal_times_is_fetched(bench):
    share = bench.directory / 'share'
    for _ in range(100):
        shutil.rmtree(share, ignore_errors=True)
        for name in 'ab':
            (share / name).mkdir(parents=True)
        # Python's open() reads a file's times, after which recent kernels give it finer ones.
        subprocess.run('printf cat > a/label; printf dog > b/label', shell=True, cwd=share, check=True)
        if len({(status.st_mtime_ns, status.st_ctime_ns) for status in (p.stat() for p in share.glob('*/*'))}) == 1:
            break
    else:
        raise CheckSkipped('the file system gives each file its own time')
    # A file gets no stamp while another write could leave its times as they are.
    time.sleep(0.2)
    with Source({}) as source, bench.daemon(environment=settings(bench, source.url, share.as_uri())) as daemon:
        client = Importer(bench, daemon)
        client.job(share.as_uri(), 'data')
        shutil.rmtree(share / 'a')
        (share / 'b').rename(share / 'a')
        job = client.job('--delete', share.as_uri(), 'data')
        expect(read_tree(daemon.api, job['root']) == {'a/label': b'dog'}, 'the old content was kept')


@mark('ci')
def directories_that_become_empty_are_removed_without_empty_dirs(bench):
    share = synchronize(bench.directory / 'share', {'f': b'1', 'd/e/g': b'2', 'k/g': b'3', 'k/h': b'4'})
    (share / 'empty/inside').mkdir(parents=True)
    options = '--no-empty-dirs', '--preserve-mtime'
    with Source({}) as source, bench.daemon(environment=settings(bench, source.url, share.as_uri())) as daemon:
        client = Importer(bench, daemon)
        expect_fields(client.job(*options, share.as_uri(), 'data'), root=client.root_of(share, *options))
        for name in 'd/e/g', 'k/g':
            (share / name).unlink()
        expect_fields(client.job('--delete', share.as_uri(), 'data'), root=client.root_of(share, *options))


@mark('ci')
def an_import_without_changes_applies_its_storage_options(bench):
    with Source({'file': b'text' * 1000}) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b')) as daemon:
        client = Importer(bench, daemon)
        client.job('s3://b/', 'data')
        expect_fields(client.job('--compress', 's3://b/', 'data'), version=1, changed=False, objects=0)
        expect(daemon.api.get_json('/catalog/data')['policy'].get('compress'), 'the policy has not changed')
        expect_fields(client.job('s3://b/', 'data'), version=1, changed=False, objects=0)


@mark('ci')
def blocks_that_the_dataset_has_need_no_quota(bench):
    (bench.directory / 'tokens').write_text(ADMIN + '\n')
    files = {'a/small': bench.random.randbytes(200_000), 'a/large': bench.random.randbytes(5_000_000)}
    with Source(files) as source, bench.daemon(
            '--token-file', str(bench.directory / 'tokens'), headers=bearer(ADMIN),
            environment=settings(bench, source.url, 's3://b', unit_size='2MiB', workers=1)) as daemon:
        secret = Importer(bench, daemon).run(
            'tokens', 'add', 'read,import', '--name', 'lab', '--source', 's3://b/', '--quota', '8MB')[0]
        client = Importer(bench, daemon, with_token(daemon, secret.strip()))
        client.job('s3://b/', 'data')
        for name in 'small', 'large':
            files[f'b/{name}'] = files.pop(f'a/{name}')
        files['b/large'] += b'appended'
        job = client.job('--delete', 's3://b/', 'data')
        expect(job['objects'] == 2 and read_tree(daemon.api, job['root']) == files, 'the content differs: %s', job)
        client.run('verify', 'data')


@mark('ci')
def an_import_without_changes_protects_the_version_as_an_add_does(bench):
    with Source({'file': b'text'}) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b')) as daemon:
        client = Importer(bench, daemon)
        client.job('s3://b/', 'data')
        client.run('pin', 'update', 'data', '--expire-in', '1h')
        client.run('dataset', 'set', 'data', '--lock-for', '1min')
        expect_fields(client.job('s3://b/', 'data'), version=1, changed=False, objects=0)
        client.run('dataset', 'rm', 'data@1', status=REFUSED)
        version = client.run('versions', '--enc=json', 'data')[0]
        expect('expire' not in version, 'the version still expires: %s', version)


@expects_errors('an import has failed')
@mark('ci')
def an_import_fails_if_its_unchanged_files_were_removed_meanwhile(bench):
    files = {'file': b'old'}
    with Source(files) as source, bench.daemon(environment=settings(bench, source.url, 's3://b')) as daemon:
        client = Importer(bench, daemon)
        client.job('s3://b/', 'data')
        files['file'] = b'new'
        client.job('s3://b/', 'data')
        files['added'] = b'added'
        source.fetched()
        hold(source, 'added')
        job = client.detach('s3://b/', 'data')
        eventually(source.fetched, 'the import fetches nothing')
        client.run('dataset', 'rm', 'data@2')
        source.released.set()
        error = client.watch(job, status=REFUSED)['error']
        expect('import again' in error, 'the import ends with: %s', error)
        job = client.job('s3://b/', 'data')
        expect(read_tree(daemon.api, job['root']) == files and set(source.fetched()) == {'file'}, 'the rerun: %s', job)


@expects_errors('an import has failed')
@mark('ci')
def an_archive_replaces_no_directory_with_a_file(bench):
    share = synchronize(bench.directory / 'share', {'old/data/a': b'1', 'new/data': b'2'})
    subprocess.run(['tar', '-C', 'new', '-cf', 'new.tar', 'data'], cwd=share, check=True)
    with Source({}) as source, bench.daemon(environment=settings(bench, source.url, share.as_uri())) as daemon:
        client = Importer(bench, daemon)
        client.job((share / 'old').as_uri(), 'set')
        job = client.job('--format', 'tar', (share / 'new.tar').as_uri(), 'set', status=REFUSED)
        expect('directory' in job['error'] and client.run('cat', 'set/data/a')[0] == '1', 'the import: %s', job)
        synchronize(share / 'new', {'data/b': b'2'})
        subprocess.run(['tar', '-C', 'new', '-cf', 'new.tar', 'data'], cwd=share, check=True)
        job = client.job('--format', 'tar', (share / 'new.tar').as_uri(), 'set')
        expect(set(read_tree(daemon.api, job['root'])) == {'data/a', 'data/b'}, 'the rerun did not merge: %s', job)


@expects_errors('an import has failed')
@mark('ci')
def an_import_with_delete_revives_no_file(bench):
    files = {'secret': b'1', 'other': b'2'}
    with Source(files) as source, bench.daemon(environment=settings(bench, source.url, 's3://b')) as daemon:
        client = Importer(bench, daemon)
        client.job('s3://b/', 'data')
        client.run('rm', 'data/secret')
        source.files = {'new': b'3'}
        source.fetched()
        hold(source, 'new')
        job = client.detach('--delete', 's3://b/', 'data')
        eventually(source.fetched, 'the import fetches nothing')
        client.run('dataset', 'rm', 'data@2')
        source.released.set()
        client.watch(job, status=REFUSED)


@mark('ci')
def a_recovery_reports_kept_data_and_revives_no_cancelled_import(bench):
    with Source({name: bench.random.randbytes(1000) for name in 'ab'}) as source, server(
            bench, 2, environment=settings(bench, source.url, 's3://b')) as daemon:
        client = Importer(bench, daemon)
        source.hook = lambda handler, key: key == 'b' and handler.respond(403)
        client.job('s3://b/', 'kept', status=PARTIAL)
        cancelled = client.job('s3://b/', 'cancelled', status=PARTIAL)['id']
        eventually(lambda: is_idle(daemon, 'root-records'), 'the drafts get no records')
        client.run('imports', 'cancel', cancelled)
        daemon.kill()
        forget_state(daemon)
        drafts = [line for line in daemon.ingestd('recover', '--from-disks').splitlines() if 'recovered draft' in line]
        expect(len(drafts) == 1 and '"kept"' in drafts[0], 'the report lists %s', drafts)
        daemon.start()
        eventually(lambda: 'before a recovery' in str(daemon.api.get_json('/health/report')), 'health has no note')


@mark('ci')
def a_crash_after_an_import_revives_none_of_its_drafts(bench):
    with Source({'a': b'1'}) as source, server(bench, 2, environment=settings(bench, source.url, 's3://b')) as daemon:
        def on_disks(pattern):
            return {path for disk in daemon.disks for path in disk.path.glob(pattern)}
        client = Importer(bench, daemon)
        source.hook = lambda handler, key: key == 'a' and source.released.wait() and handler.respond(403)
        job = client.detach('s3://b/', 'data')
        eventually(source.fetched, 'the import fetches nothing')
        eventually(lambda: on_disks('roots/*.car'), 'the plan has no record')
        plan, records = on_disks('shards/**/*.car'), {path: path.read_bytes() for path in on_disks('roots/*.car')}
        source.released.set()
        client.watch(job, status=PARTIAL)
        eventually(lambda: not plan & on_disks('shards/**/*.car'), 'the plan is not deleted')
        daemon.kill()
        # A disk can keep the plan's record for longer than its shards.
        for path, content in records.items():
            path.write_bytes(content)
        shutil.rmtree(daemon.directory)
        daemon.ingestd('init', '--adopt', *daemon.disk_flags())
        report = daemon.ingestd('recover', '--from-disks')
        expect('missing' not in report and 'lost write' not in report, 'the report is %s', report)


def hold(source, held):
    source.hook = lambda _, key: key == held and not source.released.wait()


@expects_errors('an import has failed')
@mark('ci')
def an_import_replaces_no_directory_that_was_put_meanwhile(bench):
    mine = synchronize(bench.directory / 'mine', {'data': b'1'})
    with Source({'x': b'file'}) as source, bench.daemon(environment=settings(bench, source.url, 's3://b')) as daemon:
        client = Importer(bench, daemon)
        hold(source, 'x')
        job = client.detach('s3://b/', 'set')
        eventually(source.fetched, 'the import fetches nothing')
        client.run('put', mine, 'set/x')
        source.released.set()
        client.watch(job, status=REFUSED)
        expect(client.run('cat', 'set/x/data')[0] == '1', 'the directory is gone')


@expects_errors('an import has failed')
@mark('ci')
def an_import_replaces_a_newer_write_only_with_overwrite(bench):
    mine = synchronize(bench.directory / 'mine', {'x': b'mine'})
    with Source({}) as source, bench.daemon(environment=settings(bench, source.url, 's3://b')) as daemon:
        client = Importer(bench, daemon)
        hold(source, 'x')

        def start_and_overtake(name, *options):
            source.files = {'x': b'theirs'}
            source.released.clear()
            source.fetched()
            job = client.detach(*options, 's3://b/', name)
            eventually(source.fetched, 'the import fetches nothing')
            client.run('put', mine, name)
            source.released.set()
            return job

        error = client.watch(start_and_overtake('kept'), status=REFUSED)['error']
        expect("at 'x'" in error and client.run('cat', 'kept/x')[0] == 'mine', 'the import ends with: %s', error)
        client.watch(start_and_overtake('replaced', '--overwrite'))
        expect(client.run('cat', 'replaced/x')[0] == 'theirs', 'the import has not won')


@expects_errors(CORRUPTION, 'an import has failed')
@mark('ci')
def an_import_fails_if_it_has_lost_fetched_data(bench):
    files = {name: bench.random.randbytes(70_000) for name in 'ab'}
    with Source(files) as source, bench.daemon(
            environment=settings(bench, source.url, 's3://b', unit_size='64KiB', workers=1)) as daemon:
        client = Importer(bench, daemon)
        client.run('put', synchronize(bench.directory / 'old', {'old': b'1'}), 'set')
        hold(source, 'b')
        job = client.detach('s3://b/', 'set')
        eventually(lambda: 'b' in source.fetched(), 'the import does not reach the second object')
        lose_shards(daemon, client, lambda shard: files['a'][:100] in shard)
        source.released.set()
        client.watch(job, status=REFUSED)
        client.job('s3://b/', 'set')
        client.run('verify', 'set')


@mark('ci')
def a_validator_applies_only_to_one_target_of_a_redirect(bench):
    targets = {'v1': b'1' * 1000, 'v2': b'2' * 1000, 'get?v=3': b'3' * 1000, 'get?v=4': b'4' * 1000}

    class Releases(Source):
        target = 'v1'

        def send(self, handler, key):
            if key == 'latest':
                return handler.respond(302, headers={'Location': self.target})
            return handler.respond(200, targets[self.target.partition('&')[0]], {'ETag': '"same time and size"'})
    with Releases({}) as source, bench.daemon(environment=settings(bench, source.url, source.url)) as daemon:
        source.hook, source.hooks_head = source.send, True
        client = Importer(bench, daemon)
        for source.target, content in targets.items():
            client.job(f'{source.url}/b/latest', 'set/f')
            expect(client.run('cat', 'set/f')[0].encode() == content, 'the import lacks %s', source.target)
        source.target += '&X-Amz-Signature=new'
        expect(client.job(f'{source.url}/b/latest', 'set/f')['unchanged'] == 1, 'a new signature caused a fetch')


@mark('ci')
def a_resumed_download_never_joins_two_targets_of_a_redirect(bench):
    size = 300_000

    class Rotation(Source):
        count, was_cut, keeps_targets = 0, False, True

        def send(self, handler, key):
            if key == 'latest':
                self.count += 1
                return handler.respond(302, headers={'Location': f'get?v={self.count}'})
            number = int(handler.path.partition('=')[2])
            if number < self.count and not self.keeps_targets:
                return handler.respond(403)
            content, headers = bytes([number]) * size, {'ETag': '"same time and size"'}
            if handler.command == 'GET' and not self.was_cut:
                self.was_cut, self.first = True, content
                return handler.respond(200, content, headers, cut=size // 2)
            self.last = content
            if first := int(handler.headers.get('Range', 'bytes=0-')[6:].partition('-')[0]):
                headers['Content-Range'] = f'bytes {first}-{size - 1}/{size}'
                return handler.respond(206, content[first:], headers)
            return handler.respond(200, content, headers)
    with Rotation({}) as source, bench.daemon(environment=settings(bench, source.url, source.url)) as daemon:
        source.hook, source.hooks_head = source.send, True
        for source.keeps_targets in True, False:
            source.was_cut = False
            root = Importer(bench, daemon).job(f'{source.url}/b/latest', 'set/f')['root']
            found = daemon.api.get(f'/ipfs/{root}/f').body
            wanted = source.first if source.keeps_targets else source.last
            expect(found == wanted, 'the file has bytes of the targets %s, expected %d', set(found), wanted[0])


@mark('ci')
def a_rerun_has_its_own_redundancy_when_it_returns(bench):
    with Source({name: bench.random.randbytes(3_000_000) for name in 'ab'}) as source, server(
            bench, 6, '--erasure', '4+2',
            environment=settings(bench, source.url, 's3://b') | {'INGESTD_TIMERS_REPAIR': '3s'}) as daemon:
        client = Importer(bench, daemon)
        for name, options in ('default', ()), ('explicit', ('--erasure', '4+2')):
            source.files['a'] = bench.random.randbytes(3_000_000)
            source.hook = lambda handler, key: key == 'b' and handler.respond(403)
            client.job('--rmin', '1', '--rmax', '1', 's3://b/', name, status=PARTIAL)
            source.hook = lambda handler, key: False
            root = client.job(*options, 's3://b/', name)['root']
            table = daemon.api.get_json('/shards/' + root)
            expect(table['health'] == 'healthy' and table.get('erasure') == '4+2', 'the rerun gives %s', table)


@mark('ci')
def the_length_in_a_head_response_truncates_no_file(bench):
    files = {'empty': b'', 'short': b'x' * 1000}
    content = bench.random.randbytes(3_000_000)

    def send_without_length(handler, key):
        handler.send_response(200)
        handler.send_header('ETag', etag(files[key]))
        handler.send_header('Connection', 'close')
        handler.end_headers()
        return bool(handler.wfile.write(content))
    with Source(files) as source, bench.daemon(environment=settings(bench, source.url, source.url)) as daemon:
        source.hook = send_without_length
        for name in files:
            job = Importer(bench, daemon).job(f'{source.url}/b/{name}', name + '/')
            expect(read_tree(daemon.api, job['root']) == {name: content}, 'the content differs: %s', job)


CHECKS = [
    an_import_replaces_a_newer_write_only_with_overwrite,
    an_import_without_changes_protects_the_version_as_an_add_does,
    an_import_fails_if_its_unchanged_files_were_removed_meanwhile, an_archive_replaces_no_directory_with_a_file,
    an_import_replaces_no_directory_that_was_put_meanwhile, an_import_fails_if_it_has_lost_fetched_data,
    a_resumed_download_never_joins_two_targets_of_a_redirect,
    a_validator_applies_only_to_one_target_of_a_redirect, a_rerun_has_its_own_redundancy_when_it_returns,
    the_length_in_a_head_response_truncates_no_file, an_import_with_delete_revives_no_file,
    a_recovery_reports_kept_data_and_revives_no_cancelled_import, a_crash_after_an_import_revives_none_of_its_drafts,
    a_repeated_import_fetches_the_files_of_a_lost_shard, lost_attributes_fail_an_import_before_it_fetches,
    a_directory_that_replaces_one_with_equal_times_is_fetched,
    directories_that_become_empty_are_removed_without_empty_dirs,
    an_import_without_changes_applies_its_storage_options, blocks_that_the_dataset_has_need_no_quota]
