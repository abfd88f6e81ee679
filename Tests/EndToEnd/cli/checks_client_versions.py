"""ingest-cli sends only what a base lacks, and lists, compares and prunes versions."""
import json
import os
import time

from archives import read_carv1
from catalog import mark
from cli.checks_client import expect_same_tree
from ipfs.checks_kubo import Kubo
from cli.checks_resume_client import CountingProxy
from client import LOCAL, REFUSED, Client
from daemon import eventually, expect
from forms import random_bytes
from manual import Shell, commands
from wire import API

MIB = 1 << 20


def write_tree(tree, files):
    for name, content in files.items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / name).write_bytes(content)
    written = time.time()
    eventually(lambda: time.time() > written + 0.12, 'the files stay too new for the hash cache')
    return tree


def add(client, *arguments, **settings):
    """The root and the version summary, which is None without a base."""
    line = json.loads(client.run('add', '--enc', 'json', *arguments, **settings)[0].splitlines()[-1])
    return line.get('cid') or line['root'], line.get('version')


def counts(summary):
    return summary['new_files'], summary['changed_files'], summary['unchanged_files']


def block_sizes(daemon, root):
    return {cid: len(block) for _, cid, block in read_carv1(daemon.api.get(f'/ipfs/{root}?format=car').body)[1]}


def disk_bytes(daemon):
    return sum(path.stat().st_size for path in daemon.shard_paths) + daemon.index_bytes


def expect_minimal_version(bench, source, change, options):
    """Adds `source` before and after `change`. Returns the summary and the bytes of the new blocks."""
    kubo, arguments = Kubo(bench), ['--name', 'data', '--profile', 'unixfs-v0-2015', '--shard-size', '4MiB', *options]
    with bench.daemon() as daemon, CountingProxy(daemon) as proxy:
        client = Client(bench, daemon.api)
        old = block_sizes(daemon, client.add(*arguments, source))
        eventually(lambda: daemon.index_paths, 'the first version has no index')
        before, indexes = disk_bytes(daemon), len(daemon.index_paths)
        change()
        preview = add(client, '--dry-run', *arguments, source)
        root, summary = add(client, *arguments, source, address=proxy.address)
        expect(preview == (root, summary), 'the dry run reports %s, the upload %s', preview, summary)
        wanted = kubo.run('add', '--only-hash', '-r', '-Q', *options, str(source)).strip()
        expect(root == wanted, 'the root is %s, and that of Kubo %s', root, wanted)
        blocks = block_sizes(daemon, root)
        new = sum(size for cid, size in blocks.items() if cid not in old)
        eventually(lambda: len(daemon.index_paths) > indexes, 'the second version has no index')
        limit, stored = 1.05 * new + 256 * len(blocks), disk_bytes(daemon) - before
        bench.note = f'new {new}, sent {proxy.sent}, stored {stored}, limit {limit:.0f} bytes'
        expect(new <= proxy.sent <= limit and new <= stored <= limit and summary['stored_bytes'] == new, bench.note)
        client.run('prune', 'data', '--keep-last', 1, '--now')
        client.run('get', 'data', '-o', bench.directory / 'copy')
        expect_same_tree(source, bench.directory / 'copy')
    return summary, new


@mark('ci')
def a_version_sends_and_stores_only_its_new_blocks(bench):
    files = {f'{number % 3}/{number}': random_bytes(number, 5000) for number in range(150)}
    files |= {name: random_bytes(name, 3 * MIB + 5) for name in ('edited', 'appended', 'inserted', '1/large')}
    tree = write_tree(bench.directory / 'tree', files)

    def change():
        (tree / '0/3').unlink()
        (tree / '1').rename(tree / 'renamed')
        write_tree(tree, {
            'edited': files['edited'][:MIB] + b'edit' + files['edited'][MIB + 4:],
            'appended': files['appended'] + random_bytes('more', 300_000), '2/new': b'new',
            'inserted': files['inserted'][:-500_000] + b'insertion' + files['inserted'][-500_000:]})

    summary, _ = expect_minimal_version(bench, tree, change, [])
    expect(counts(summary) == (52, 3, 99), 'wrong file counts: %s', summary)


@mark('ci')
def an_insertion_with_buzhash_sends_only_the_nearby_blocks(bench):
    content, source = random_bytes('buzhash', 12 * MIB), bench.directory / 'large'
    source.write_bytes(content)
    _, new = expect_minimal_version(
        bench, source, lambda: source.write_bytes(content[:MIB] + b'insertion' + content[MIB:]), ['--chunker=buzhash'])
    expect(new < 2 * MIB, 'an insertion changed %d bytes', new)


def read_bytes_of_add(client, *arguments):
    """The summary, and the bytes that the process read."""
    command = client.start('add', '--enc', 'json', *arguments)
    os.waitid(os.P_PID, command.process.pid, os.WEXITED | os.WNOWAIT)
    with open(f'/proc/{command.process.pid}/io') as file:
        read = int(file.readline().split()[1])
    return json.loads(command.end()[0].splitlines()[-1])['version'], read


@mark('ci')
def the_hash_cache_saves_reads_and_hides_no_change(bench):
    tree = write_tree(bench.directory / 'tree', {'large': random_bytes('cache', 8 * MIB), 'd/small': b'one'})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.add('--name', 'data', tree)
        cache, = bench.directory.glob('cache/ingest-cli/hashes/*/files')

        def expect_add(wanted, reads_all, *options):
            summary, read = read_bytes_of_add(client, '--name', 'data', *options, tree)
            expect(counts(summary) == wanted and (read > 8 * MIB) == reads_all, 'read %d bytes: %s', read, summary)

        expect_add((0, 0, 2), False)
        expect_add((0, 0, 2), True, '--rehash')
        status = (tree / 'd/small').stat()
        (tree / 'd/small').write_bytes(b'two')
        os.utime(tree / 'd/small', ns=(status.st_atime_ns, status.st_mtime_ns))
        expect_add((0, 1, 1), False)
        cache.write_bytes(cache.read_bytes().replace(b'small', b'smell'))
        expect_add((0, 0, 2), True)
        cache.unlink()
        write_tree(tree, {'d/small': b'six', 'd/new': b'new'})
        expect_add((1, 1, 1), True)
        expect(client.run('cat', 'data/d/small')[0] == 'six', 'the change was not stored')


@mark('ci')
def an_interrupted_version_resumes_although_its_base_is_removed(bench):
    tree = write_tree(bench.directory / 'tree', {'old': random_bytes('old', 5 * MIB)})
    with bench.daemon() as daemon, CountingProxy(daemon) as proxy:
        client, words = Client(bench, daemon.api), ['add', '-Q', '--name', 'data', tree]
        base = client.add('--name', 'data', tree)
        write_tree(tree, {'new': random_bytes('new', 34 * MIB)})
        reached, proceed = proxy.stop_at(20 * MIB)
        command = client.start(*words, address=proxy.address)
        expect(reached.wait(60), 'nothing is sent')
        command.process.kill()
        command.process.communicate()
        allowance = proxy.will_fail()
        proxy.cut()
        proceed.set()
        daemon.unpin(base)
        _, error = client.run(*words, address=proxy.address)
        expect('resuming upload' in error and proxy.sent < 42 * MIB + allowance, 'sent %d: %s', proxy.sent, error)
        client.run('get', 'data', '-o', bench.directory / 'copy')
        expect_same_tree(tree, bench.directory / 'copy')

        write_tree(tree, {'new': random_bytes('newer', 24 * MIB), 'z': b'last'})
        proxy.at(proxy.sent + MIB, lambda: (tree / 'z').write_bytes(b'LAST'))
        client.run(*words, address=proxy.address)
        expect(client.run('cat', 'data/z')[0] == 'last', 'the file was not stored as it was hashed')
        expect(len(daemon.pins()) == 2 and not daemon.api.get_lines('/uploads'), 'the first attempt left something')


@mark('ci')
def a_base_is_checked_before_data_is_sent(bench):
    tree, tokens = write_tree(bench.directory / 'tree', {'a': random_bytes('a', MIB)}), bench.directory / 'tokens'
    tokens.write_text(f'{"r" * 32} admin\n{"a" * 32} ingest\n')
    tokens.chmod(0o600)
    admin, limited = ([('Authorization', 'Bearer ' + letter * 32)] for letter in 'ra')
    settings = {'INGESTD_API_TOKEN_FILE': str(tokens), 'INGESTD_CLUSTER_UNIQUE_NAMES': 'false'}
    with bench.daemon(environment=settings, headers=admin) as daemon:
        foreign = Client(bench, daemon.api).add('--name', 'data', tree)
        client = Client(bench, API(daemon.api.host, daemon.api.port, limited))
        with CountingProxy(daemon) as proxy:
            for base in foreign, 'unknown':
                _, error = client.run('add', '--base', base, tree, status=REFUSED, address=proxy.address)
                expect(base in error and proxy.sent < 2000, 'sent %d bytes: %s', proxy.sent, error)
        write_tree(tree, {'b': b'b'})
        own, summary = add(client, '--name', 'data', tree)
        expect(summary is None, 'the version of another owner was used: %s', summary)
        write_tree(tree, {'c': b'c'})
        _, summary = add(client, '--name', 'data', '--rehash', tree)
        expect(summary['base'] == own and counts(summary) == (1, 0, 2), 'wrong summary: %s', summary)
        expect(add(client, '--name', 'data', '--no-base', tree)[1] is None, '--no-base used a base')
        client.run('prune', 'data', '--keep-last', 1, status=REFUSED)


def versions_are_listed_compared_and_pruned(bench):
    tree = write_tree(bench.directory / 'tree', {'same/a': b'a', 'gone/b': b'b', 'edited': b'1'})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)

        def versions():
            return [json.loads(line) for line in client.run('versions', 'a/b', '--enc', 'json')[0].splitlines()]

        first = client.add('--name', 'a/b', tree)
        (tree / 'gone').rename(tree / 'moved')
        second = client.add('--name', 'a/b', write_tree(tree, {'edited': b'22'}))
        changes = client.run('diff', first, 'a/b')[0].splitlines()
        expect(changes == ['M edited', '- gone/', '- gone/b', '+ moved/', '+ moved/b'], 'wrong diff: %s', changes)
        client.run('prune', 'a/b', '--keep-last', 0, status=LOCAL)
        client.run('prune', '', '--keep-last', 1, status=LOCAL)
        expect(f'would remove {first}' in client.run('prune', 'a/b', '--keep-last', 1, '--dry-run')[0], 'no preview')
        found = [(version['root'], version['logical_bytes']) for version in versions()]
        expect(found == [(second, 4), (first, 3)], 'wrong versions: %s', found)
        client.run('prune', 'a/b', '--keep-last', 1)
        expect([version['root'] for version in versions()] == [second], 'the wrong version was pruned')
        client.run('pin', 'restore', first)
        client.run('verify', first)


def a_single_file_replaces_a_directory_on_request_and_is_rolled_back(bench):
    tree = write_tree(bench.directory / 'tree', {'a': b'a', 'b': b'b'})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        first = client.add('--name', 'data', tree)
        client.run('add', '--name', 'data', '--dry-run', '-w', tree / 'a')
        for flags in [], ['--dry-run']:
            error = client.run('add', '--name', 'data', *flags, tree / 'a', status=REFUSED)[1]
            expect('the directory data@1' in error and '--replace' in error, 'the refusal is %r', error)
        client.add('--name', 'data', '--replace', tree / 'a')
        client.add('--name', 'data', tree / 'b')

        client.run('dataset', 'rollback', 'data', status=LOCAL)
        client.run('dataset', 'rollback', 'data@9', status=REFUSED)
        client.run('dataset', 'rollback', '--if-version', 2, 'data@1', status=REFUSED)
        for effect in 'rolled back to', 'already has the files of':
            output = client.run('dataset', 'rollback', 'data@1')[0]
            expect(output == f'data@4 {first}: {effect} data@1\n', 'the rollback prints %r', output)
        client.run('dataset', 'rm', 'data@2')
        error = client.run('dataset', 'rollback', 'data@2', status=REFUSED)[1]
        expect('dataset restore data@2' in error, 'the rollback to a removed version says %r', error)


@mark('ci')
def the_examples_on_versions_and_downloads_run(bench):
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)
        shell.write_sample_files()
        shell.run(commands('docs/guides/versions.md') + commands('docs/guides/reading.md', 'Download'))
        shell.run("diff -r -x '.*' dataset restored")


CHECKS = [
    a_version_sends_and_stores_only_its_new_blocks, an_insertion_with_buzhash_sends_only_the_nearby_blocks,
    the_hash_cache_saves_reads_and_hides_no_change, an_interrupted_version_resumes_although_its_base_is_removed,
    a_base_is_checked_before_data_is_sent, versions_are_listed_compared_and_pruned,
    a_single_file_replaces_a_directory_on_request_and_is_rolled_back, the_examples_on_versions_and_downloads_run]
