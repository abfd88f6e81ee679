"""ingest-cli warns about commands that would lose or hide data, and can repeat those that were interrupted."""
import subprocess

from catalog import mark
from cli.checks_client_datasets import documents, numbers, write
from cli.checks_resume_client import CountingProxy
from client import DONE, LOCAL, NO_SPACE, PARTIAL, REFUSED, VERIFICATION_FAILED, Client
from daemon import eventually, expect
from forms import random_bytes
from release_fixtures import require_tokens
from standing import CORRUPTION, expects_errors


def expect_notice(client, text, *words, **settings):
    """Standard output of a command whose standard error has the text."""
    out, error = client.run(*words, **settings)
    expect(text in error, '%s does not report %r: %s', words, text, error)
    return out


def empty_standard_input_is_reported_or_refused(bench):
    dump = write(bench.directory / 'tree', {'dump': b'rows'}) / 'dump'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for name, words in ('a', ['add', '--name', 'a', '-']), ('b', ['put', '-', 'b/dump']):
            with dump.open('rb') as rows:
                expect('warning' not in client.run(*words, '--fail-if-empty', stdin=rows)[1], 'a needless warning')
            for resume in 'auto', 'never':
                expect_notice(client, 'is empty', *words, '--fail-if-empty', '--resume', resume, status=LOCAL)
                expect_notice(client, '--replace', *words, '--resume', resume, status=REFUSED)
            expect_notice(client, '--replace', *words, '--if-version', 1, status=REFUSED)
            expect(numbers(client, name) == [1], 'the refused input became a version')
            expect(not daemon.api.get_lines('/uploads'), 'a refused upload stays open')
            expect_notice(client, 'warning: standard input was empty', *words, '--replace')
            expect(numbers(client, name) == [2, 1], 'the empty file was not stored')


def a_commit_replaces_a_later_write_only_with_overwrite(bench):
    tree = write(bench.directory / 'tree', {'f': b'1', 'g': b'2'})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.run('put', tree, 'set')
        expect(client.run('put', '-Q', '--draft', 'd', tree / 'g', 'set/f')[1] == '', 'a notice for a draft write')
        expect(client.run('rm', '-Q', 'set/f')[1] == '', 'a notice for an edit')
        expect_notice(client, "at 'f' since the draft 'd'", 'commit', '--draft', 'd', 'set', status=REFUSED)
        root = client.run('commit', '-Q', '--if-pending', '--overwrite', '--draft', 'd', 'set')[0]
        expect(client.run('cat', 'set/f')[0] == '2', 'the draft has not won')
        expect_notice(client, '--if-pending', 'commit', 'set', status=REFUSED)
        expect(client.run('commit', '-Q', '--if-pending', 'set') == (root, ''), 'a repeated commit differs')
        client.run('commit', '--if-pending', '--if-version', 1, 'set', status=REFUSED)
        client.run('commit', '--if-pending', 'unknown', status=REFUSED)


def mistaken_names_are_reported(bench):
    tree = write(bench.directory / 'tree', {'f': b'f'})
    write(tree / 'lib@latest', {'index': b'index'})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.add('--name', 'set', tree)
        client.run('put', tree / 'f', 'set/lib@latest/new')
        client.run('rm', 'set/lib@latest/index')
        expect(client.run('cat', 'set/lib@latest/new')[0] == 'f', 'the edit missed the directory')
        expect_notice(client, 'URL', 'put', tree / 'f', 's3://set/x', status=REFUSED)
        expect([line['name'] for line in documents(client, 'dataset', 'ls')] == ['set'], 'a dataset was created')
        expect_notice(client, 'whole dataset', 'versions', 'set@1', status=REFUSED)
        expect_notice(client, 'whole dataset', 'prune', 'set@1', '--keep-last', 1, status=REFUSED)
        expect_notice(client, "'restored' is a new dataset", 'cp', 'set@1', 'restored')
        expect_notice(client, "hides version 'paper'", 'add', '--name', 'set@paper', tree)
        expect_notice(client, "hides version '1'", 'dataset', 'rename', 'restored', 'set@1')
        expect_notice(client, 'from S3 clients', 'put', tree, 'set--2')
        expect_notice(client, "hides version 'paper'", 'dataset', 'tag', 'set', 'paper')
        expect_notice(client, 'negative', 'prune', 'set', '--keep-last=-1', status=LOCAL)
        lines = client.run('prune', 'set', '--keep-last', 0, '--keep-monthly', 2)[0]
        expect('version 3, ' in lines and '; `dataset restore` can undo' in lines, 'prune printed %s', lines)


def a_comma_in_a_pattern_is_reported_and_grants_nothing(bench):
    daemon = bench.make_daemon()
    require_tokens(bench, [daemon])
    client = Client(bench, daemon.start().api)
    client.add('--name', 'b', write(bench.directory / 'tree', {'f': b'f'}))
    token = expect_notice(client, "'a,b' is one pattern", 'tokens', 'add', 'read', '--dataset', 'a,b')
    (bench.directory / 'restricted').write_text(token)
    client.run('cat', 'b/f', '--token-file', bench.directory / 'restricted', status=(LOCAL, REFUSED))
    daemon.stop()


@mark('ci')
def a_conditional_upload_survives_a_lost_response(bench):
    file = write(bench.directory / 'tree', {'f': b'f'}) / 'f'
    with bench.daemon() as daemon, CountingProxy(daemon) as proxy:
        client = Client(bench, daemon.api)
        for name, words, is_killed in (
                ('a', ['add', '--name', 'a', file], False), ('b', ['put', file, 'b/f'], False),
                ('c', ['add', '--name', 'c', '-'], False), ('d', ['put', file, 'd/f'], True)):
            words += ['--if-version', 0, '--enc', 'json']
            proxy.last_words = b'Upload-Root: '
            with file.open('rb') as content:
                command = client.start(*words, address=proxy.address, stdin=content)
            eventually(lambda name=name: daemon.api.get(f'/catalog/{name}/versions/1').status == 200, 'no version')
            eventually(lambda: 0 < proxy.to_lose < 1 << 30, 'no response was lost')
            if is_killed:
                command.process.kill()
                command.process.communicate()
            proxy.last_words, proxy.to_lose = None, 0
            out = (client.start(*words, address=proxy.address) if is_killed else command).end()[0]
            expect('"version":1' in out and numbers(client, name) == [1], '%s printed %s', words, out)
            client.run(*words, address=proxy.address, status=REFUSED)
        expect(not list(bench.directory.glob('state/*/uploads/*')), 'resume state is left')


def a_conditional_add_of_several_paths_can_be_repeated(bench):
    contents = {'small': b'a', 'large': random_bytes('large', 4 << 20)}
    paths = [write(bench.directory / name, {'f': content}) for name, content in contents.items()]
    words = ['add', '--name', 'set', '--if-version', 0, *paths]
    with bench.daemon(environment={'INGESTD_STORAGE_CAPACITY': '3MiB'}) as daemon:
        client = Client(bench, daemon.api)
        client.run(*words, status=NO_SPACE)
        expect(not daemon.pins(), 'a part of the paths was stored')
        write(paths[1], {'f': b'b'})
        client.run(*words)
        expect(numbers(client, 'set') == [1], 'the versions are %s', numbers(client, 'set'))
        client.run(*words, status=REFUSED)


@mark('ci')
def a_mirror_keeps_what_was_written_at_the_destination(bench):
    file = write(bench.directory / 'tree', {'f': b'f'}) / 'f'
    with bench.daemon() as first, bench.daemon() as second:
        left, right = Client(bench, first.api), Client(bench, second.api)
        forward = ['mirror', '--from', first.api.url, '--to', second.api.url]
        back = ['mirror', '--from', second.api.url, '--to', first.api.url]

        def tags(client):
            return [version['tags'] for version in documents(client, 'versions', 'set')]

        left.run('put', file, 'set/shared')
        left.run(*forward)
        right.run('put', file, 'set/right')
        expect_notice(left, 'the destination is ahead', *forward)
        left.run('put', file, 'set/left')
        expect_notice(left, 'would be kept', *forward, '--dry-run', status=PARTIAL)
        expect(tags(right) == [[], []], 'the destination has changed: %s', tags(right))
        expect_notice(left, "warning: 'set' has changed on both sides", *forward, status=PARTIAL)
        for words in back, forward, back:
            left.run(*words)
        expect(tags(right) == [[], ['mirror-conflict-2'], []], 'the destination has %s', tags(right))
        expect(tags(left) == [[]] * 4, 'the source has %s', tags(left))


@expects_errors(CORRUPTION)
def the_lost_files_of_a_draft_are_listed(bench):
    contents = {name: random_bytes(name, 600_000) for name in 'abc'}
    tree = write(bench.directory / 'tree', contents)
    with bench.daemon() as daemon:
        client, status = Client(bench, daemon.api), ['status', 'set', '--files', '--draft', 'd']
        client.run('put', '--draft', 'd', '--shard-size', '700KB', tree, 'set/dir')
        expect(client.run(*status)[0] == '', 'an intact draft has lost files')
        expect(client.run(*status, '--without', daemon.id, status=PARTIAL)[0] == './\n', 'the only peer is dispensable')
        client.run(*status[:-1], 'other', status=REFUSED)
        next(path for path in daemon.shard_paths if contents['a'][:64] in path.read_bytes()).unlink()
        client.run('scrub', '--start', '--wait', status=VERIFICATION_FAILED)
        eventually(lambda: client.run(*status, status=(DONE, PARTIAL))[0] == 'dir/a\n', 'the file is not listed')
        client.run('rm', '--draft', 'd', 'set/dir/a')
        expect(client.run(*status)[0] == '', 'a removed file is listed')


@expects_errors(CORRUPTION)
def a_commit_can_skip_a_lost_write(bench):
    tree = write(bench.directory / 'tree', {name: random_bytes(name, 1000) for name in 'ab'})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.run('put', '--draft', 'd', tree / 'a', 'set/a')
        lost = list(daemon.shard_paths)
        client.run('put', '--draft', 'd', tree / 'b', 'set/b')
        daemon.stop()
        for path in lost:
            path.unlink()
        client = Client(bench, daemon.start().api)
        status = ['status', 'set', '--files', '--draft', 'd']
        eventually(lambda: client.run(*status, status=(DONE, PARTIAL))[0] == './\n', 'the write is not lost')
        expect_notice(client, '--skip-lost', 'commit', '--draft', 'd', 'set', status=REFUSED)
        expect_notice(client, '1 lost change', 'commit', '--skip-lost', '--draft', 'd', 'set')
        expect([line['name'] for line in documents(client, 'ls', 'set')] == ['b'], 'the version has other files')


def a_put_follows_a_rename_while_it_reads_its_input(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.run('put', write(bench.directory / 'tree', {'f': b'f'}), 'set')
        command = client.start('put', '-q', '-', 'set/slow', stdin=subprocess.PIPE)
        # More than a pipe holds, so the client has found its dataset by the end of the write.
        command.process.stdin.write(bytes(3 << 20))
        client.run('dataset', 'rename', 'set', 'renamed')
        out = command.end()[0]
        expect(out.startswith('renamed@2 '), 'the put reports %s', out)


CHECKS = [
    empty_standard_input_is_reported_or_refused, a_commit_replaces_a_later_write_only_with_overwrite,
    mistaken_names_are_reported, a_comma_in_a_pattern_is_reported_and_grants_nothing,
    a_conditional_upload_survives_a_lost_response, a_conditional_add_of_several_paths_can_be_repeated,
    a_mirror_keeps_what_was_written_at_the_destination, the_lost_files_of_a_draft_are_listed,
    a_commit_can_skip_a_lost_write, a_put_follows_a_rename_while_it_reads_its_input]
