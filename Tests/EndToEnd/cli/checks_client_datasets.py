"""ingest-cli numbers, tags, prunes and removes the versions of independent datasets."""
import json
import signal

from catalog import mark
from client import INTERRUPTED, LOCAL, REFUSED, Client
from daemon import eventually, expect
from forms import random_bytes


def write(directory, files):
    directory.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        (directory / name).write_bytes(content)
    return directory


def documents(client, *arguments):
    return [json.loads(line) for line in client.run(*arguments, '--enc', 'json')[0].splitlines()]


def numbers(client, name):
    return [version['version'] for version in documents(client, 'versions', name)]


def datasets_with_equal_content_are_independent(bench):
    tree = bench.directory / 'tree'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        first = client.add('--name', 'production', write(tree, {'f': b'one'}))
        client.add('--name', 'production', '--metadata', 'team=north', write(tree, {'f': b'two'}))
        [before] = documents(client, 'dataset', 'ls')
        client.add('--name', 'staging', tree)
        heading = client.run('status', 'production')[0].splitlines()[0]
        expect(heading.startswith('production is '), 'the status is that of another dataset: %s', heading)
        client.run('pin', 'add', '--name', 'staging', 'production@1')
        client.run('pin', 'add', first)
        note = client.run('pin', 'update', 'staging', '--expire-in', '1h')[1]
        expect('only staging@2' in note and 'dataset set' in note, 'no note on the older versions: %s', note)
        client.run('dataset', 'set', 'staging', '--metadata', 'team=south')
        client.run('pin', 'rm', 'staging@1')
        client.run('dataset', 'rm', '--now', 'staging')
        after = documents(client, 'dataset', 'ls')
        expect(after == [before], 'production changed from %s to %s', before, after)
        contents = [client.run('cat', f'{reference}/f')[0] for reference in ('production', 'production@1')]
        expect(contents == ['two', 'one'], 'wrong contents: %s', contents)
        for flags in [], ['--dry-run']:
            error = client.run('pin', 'rm', *flags, first, status=REFUSED)[1]
            expect('a plain pin, production@1' in error and '--all' in error, 'the refusal is %s', error)
        removed = client.run('pin', 'rm', '--all', first)[1]
        expect('removed production@1' in removed and 'removed a plain pin' in removed, '--all reports %s', removed)


def versions_are_numbered_tagged_and_retained(bench):
    tree = bench.directory / 'tree'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        write(tree, {'a': b'a', 'b': b'b'})
        added = documents(client, 'add', '--name', 'data', '--message', 'first', '--if-version', 0, tree)[-1]
        expect(added['dataset'] == {'name': 'data', 'version': 1, 'created': True}, 'wrong version: %s', added)
        expect('no version was created' in client.run('add', '--name', 'data', tree)[1], 'a repeat is not reported')
        (tree / 'b').unlink()
        client.run('add', '--name', 'data', '--if-version', 2, tree, status=REFUSED)
        summary = client.run('add', '--name', 'data', '--if-version', 1, tree)[1]
        expect('1 unchanged, 1 removed' in summary and 'warning' not in summary, 'wrong summary: %s', summary)
        client.add('--name', 'data', write(tree, {'c': b'c'}))
        empty = ['add', '--name', 'data', '--chunker', 'buzhash', write(tree / 'empty', {})]
        error = client.run(*empty, status=REFUSED)[1]
        expect('no files and would replace data@3' in error, 'the refusal is %s', error)
        warnings = client.run(*empty, '--replace')[1]
        expect('CID options' in warnings, 'missing warning: %s', warnings)

        client.run('dataset', 'tag', 'data@1', 'paper')
        client.run('dataset', 'rm', 'data@paper', status=REFUSED)
        client.run('prune', 'data', status=LOCAL)
        reasons = [line['reasons'] for line in documents(client, 'prune', 'data', '--keep-daily', 1, '--dry-run')]
        expect(reasons[0] == ['daily'] and reasons[3] == ['tagged'], 'wrong reasons: %s', reasons)
        client.run('prune', 'data', '--keep-last', 1)
        expect(numbers(client, 'data') == [4, 3, 1], 'prune left %s', numbers(client, 'data'))
        client.run('dataset', 'restore', 'data@2')
        client.run('dataset', 'untag', 'data@paper')
        client.run('dataset', 'rm', 'data')
        client.run('dataset', 'restore', 'data')
        oldest = documents(client, 'versions', 'data')[3]
        expect((oldest['root'], oldest['message'], oldest['tags']) == (added['cid'], 'first', []), '%s', oldest)


def a_dry_run_uses_the_shard_size_of_the_dataset(bench):
    tree = write(bench.directory / 'tree', {name: name.encode() * 3000 for name in 'abc'})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add('--name', 'data', '--shard-size', '4KiB', tree)
        planned = documents(client, 'add', '--name', 'data', '--no-base', '--dry-run', tree)[0]['shards']
        stored = documents(client, 'shards', root)[0]['shards']
        expect(len(planned) == len(stored) == 3, 'planned %s, but stored %s', planned, stored)


def every_name_is_readable_with_a_version(bench):
    lab = bench.directory / 'lab'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add('--name', 'lab', write(lab / 'raw', {'f': b'inner'}).parent)
        for name in 'lab/raw', 'photos/', './photos', '..', 'ipfs/x', root:
            warning = client.run('add', '-Q', '--name', name, write(bench.directory / 'own', {'f': name.encode()}))[1]
            reference = f'{name}@latest' if '@latest' in warning else name
            expect(client.run('cat', f'{reference}/f')[0] == name, '%s is another dataset', reference)
        client.run('cat', 'lab/raw/f', status=REFUSED)
        expect(client.run('cat', 'lab@latest/raw/f')[0] == 'inner', 'the directory is hidden')


@mark('ci')
def the_paths_of_a_resumed_add_count_as_one_version(bench):
    contents = {'small': b'a', 'large': random_bytes(1, 17 << 20)}
    paths = [write(bench.directory / name, {'f': content}) for name, content in contents.items()]
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.add('--name', 'survey', write(bench.directory / 'old', {'f': b'old'}))
        add = ['add', '--name', 'survey', '--if-version', 1, *paths]
        command = client.start(*add, '--limit-upload', '100KB')
        eventually(lambda: list(bench.directory.glob('state/*/uploads/*/upload.json')), 'no upload was saved')
        command.process.send_signal(signal.SIGINT)
        command.end(INTERRUPTED)
        expect('resuming upload' in client.run(*add)[1], 'the upload started over')
        expect(numbers(client, 'survey') == [2, 1], 'the versions are %s', numbers(client, 'survey'))
        for name, content in contents.items():
            daemon.expect_reads(f'survey/{name}/f', content)


CHECKS = [
    datasets_with_equal_content_are_independent, versions_are_numbered_tagged_and_retained,
    a_dry_run_uses_the_shard_size_of_the_dataset, every_name_is_readable_with_a_version,
    the_paths_of_a_resumed_add_count_as_one_version]
