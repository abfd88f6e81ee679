"""ingest-cli downloads only what is selected, and copes with the files around its source and destination."""
import json
import os
import shutil
import subprocess
import tempfile

from catalog import mark
from cli.checks_client import expect_same_tree
from cli.checks_client_download import MIB, MeteredProxy, files_in
from cli.checks_client_versions import write_tree
from client import LOCAL, PARTIAL, Client
from daemon import expect
from forms import Entry, add, random_bytes
from operations.checks_status import metrics


def excluded_files_are_not_transferred(bench):
    files = {f'{name}.jpg': random_bytes(name, 200_000) for name in ('a/1', 'a/2', 'a/3', 'b/1', 'b/2', 'b/3')}
    files |= {'a/first.csv': b'1', 'b/last.csv': b'2', 'large.jpg': random_bytes('large', 2 * MIB)}
    tree = write_tree(bench.directory / 'tree', files)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        # With stored times, a link does not show whether it leads to a directory.
        root = client.add('--preserve-mtime', tree)
        for number, words in enumerate([['--include', '*.csv'], ['--exclude', '*.jpg', '--resume']]):
            copy = bench.directory / f'copy{number}'
            with MeteredProxy(daemon.api) as proxy:
                client.run('get', root, '--progress', '-o', copy, *words, address=proxy.api.url)
            expect(set(files_in(copy)) == {'a/first.csv', 'b/last.csv'}, '%s saved %s', words, files_in(copy))
            expect(proxy.passed < 100_000, '%s transferred %d bytes', words, proxy.passed)
        client.run('get', root, '--resume', '-o', copy)
        expect_same_tree(tree, copy)
        part = client.run('add', '--only-hash', '-Q', '--preserve-mtime', tree / 'a')[0]
        expect(client.run('pin', 'add', f'/ipfs/{root}/a/')[0] == f'pinned {part}', 'the path was not pinned')


def block_request_count(daemon):
    return sum(
        count for name, count in metrics(daemon).items()
        if name.startswith('ingestd_http_requests_total') and ('"/ipfs/' in name or '"/blocks"' in name))


@mark('ci')
def trees_are_read_in_batches(bench):
    names = [f'{number % 4}/{number % 25}/{number}' for number in range(200)]
    names += [f'flat/{number}' for number in range(1000)]
    changed = [name for name in names if name.endswith('77')]
    tree = write_tree(bench.directory / 'tree', {name: name.encode() for name in names})
    with bench.daemon() as source, bench.daemon() as destination:
        client = Client(bench, source.api)
        options = '--name', 'set', '--max-directory-links', 32, tree
        mirror = 'mirror', '--from', source.api.url, '--to', destination.api.url
        client.add(*options)
        client.run(*mirror)
        write_tree(tree, dict.fromkeys(changed, b'new'))
        client.add(*options)
        copy = bench.directory / 'copy'
        for command, line_count in (
                (['ls', 'set/flat'], 1000), (['ls', '-r', 'set'], len(names) + 105),
                (['diff', 'set@1', 'set@2'], len(changed)), (['diff', 'set', '--local', tree], 0),
                (['get', 'set', '--include', '*77', '-o', copy], None), (mirror, None)):
            before = block_request_count(source)
            lines = client.run(*command)[0].splitlines()
            count = block_request_count(source) - before
            expect(0 < count <= 10, '%s sent %d requests for blocks', command, count)
            expect(line_count in (None, len(lines)), '%s printed %d lines', command, len(lines))
        expect(set(files_in(copy)) == set(changed), 'the pattern selected %s', files_in(copy))
        client.run('verify', 'set', address=destination.api.url)


def get_refuses_a_symlink_root_and_lists_what_it_cannot_create(bench):
    link, copy = bench.directory / 'link', bench.directory / 'copy'
    link.symlink_to(bench.directory)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add('--no-dereference-symlinks', link)
        error = client.run('get', root, '-o', copy, status=LOCAL)[1]
        expect('--allow-symlink' in error and not copy.is_symlink(), 'unexpected error: %s', error)
        client.run('get', root, '--allow-symlink', '-o', copy)
        expect(copy.readlink() == bench.directory, 'the symlink was not saved')
        root = add(daemon.api, [Entry(f'd/{name}', b'1') for name in ('a', 'm' * 256, 'n' * 256, 'z')]).root
        saved = json.loads(client.run(
            'get', root, '--keep-going', '--enc', 'json', '-o', bench.directory / 'rest', status=PARTIAL)[0])
        reasons = [entry['reason'] for entry in saved['unreadable']]
        expect(saved['files'] == 2 and reasons == ['unwritable'] * 2, 'unexpected result: %s', saved)


def an_unprivileged_user_resumes_into_a_read_only_copy(bench):
    tree = write_tree(bench.directory / 'tree', {'a': b'1', 'd/b': b'2', 'd/c': b'3'})
    # Root ignores permissions, and another user may not reach the build directory.
    (tokens := bench.directory / 'tokens').write_text(token := 'a-token-for-another-user')
    with (bench.daemon('--token-file', str(tokens), headers=[('Authorization', 'Bearer ' + token)]) as daemon,
          tempfile.TemporaryDirectory() as shared):
        client, copy = Client(bench, daemon.api), os.path.join(shared, 'copy')
        root = client.add('--mode', '0555', tree)
        os.chmod(shared, 0o777)
        program, readable = shutil.copy(client.program, shared), shutil.copy(tokens, shared)
        os.chmod(readable, 0o644)
        for words in ['--exclude', 'c', '--exclude', 'a'], ['--resume'], ['--resume']:
            done = subprocess.run([program, 'get', root, '-o', copy, '--token-file', readable, *words],
                                  env=client.environment,
                                  user=4321 if os.geteuid() == 0 else None, capture_output=True, text=True)
            expect(done.returncode == 0, '%s failed: %s', words, done.stderr)
            modes = {os.stat(path).st_mode & 0o777 for path in (copy, copy + '/d')}
            expect(modes == {0o555}, '%s left the modes %s', words, modes)
        expect_same_tree(tree, copy)


def add_skips_its_own_files_and_names_what_it_lacks(bench):
    home = write_tree(bench.directory / 'home', {'array/.zarray': b'{}', 'array/0': random_bytes('home', MIB)})
    with bench.daemon() as daemon:
        client, unset = Client(bench, daemon.api), {'XDG_CACHE_HOME': '', 'XDG_STATE_HOME': ''}
        words = ['add', '-Q', '--name', 'home', home]
        roots = {client.run(*words, HOME=str(home), **unset)[0] for _ in range(2)}
        expect(len(roots) == 1, 'the hash cache changed the root: %s', roots)
        error = client.run(*words, HOME='', **unset)[1]
        expect('no hash cache' in error, 'missing warning: %s', error)


CHECKS = [
    excluded_files_are_not_transferred, trees_are_read_in_batches,
    get_refuses_a_symlink_root_and_lists_what_it_cannot_create, an_unprivileged_user_resumes_into_a_read_only_copy,
    add_skips_its_own_files_and_names_what_it_lacks]
