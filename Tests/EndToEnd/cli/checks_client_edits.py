"""ingest-cli edits datasets in place, directly and through drafts."""
import os
import shutil

from catalog import mark
from cli.checks_client_datasets import documents, numbers, write
from ipfs.checks_kubo import Kubo
from cli.checks_resume_client import MIB, CountingProxy
from client import LOCAL, REFUSED, Client
from daemon import expect
from forms import random_bytes
from manual import Shell, commands


def long_names(numbers):
    """About 1,100 of these take a directory over the HAMT threshold of both profiles."""
    return {f'{number:0200}': b'%d' % number for number in numbers}


class Mirror:
    """Applies each edit to the dataset `set` and to a local tree."""

    def __init__(self, bench, client, tree):
        self.client, self.tree, self.random = client, tree, bench.random
        self.source, self.flags = tree.with_name('source'), []

    def run(self, *words):
        return self.client.run(*words, '-Q', *self.flags)[0].strip()

    def put(self, files, path):
        shutil.rmtree(self.source, ignore_errors=True)
        write(self.tree / path, files)
        return self.run('put', write(self.source, files), f'set/{path}')

    def remove(self, *paths):
        for path in paths:
            local = self.tree / path
            shutil.rmtree(local) if local.is_dir() else local.unlink()
        return self.run('rm', *(f'set/{path}' for path in paths))

    def transfer(self, command, source, destination):
        old, new = self.tree / source, self.tree / destination
        new.parent.mkdir(parents=True, exist_ok=True)
        (shutil.move if command == 'mv' else shutil.copytree if old.is_dir() else shutil.copy)(old, new)
        return self.run(command, f'set/{source}', f'set/{destination}')

    def edit_at_random(self, step):
        # A copy reads the newest version, which lacks the changes of a draft.
        command = self.random.choice(['put', 'rm', 'mv'] + ([] if self.flags else ['cp']))
        entries = sorted(str(path.relative_to(self.tree)) for path in self.tree.glob('d*/**/*'))
        if command == 'put' or not entries:
            content = self.random.randbytes(self.random.choice([0, 100, 1_200_000]))
            return self.put({f'f{self.random.randrange(3)}': content}, f'd{self.random.randrange(3)}/sub')
        if command == 'rm':
            return self.remove(self.random.choice(entries))
        return self.transfer(command, self.random.choice(entries), f'd{self.random.randrange(4)}/new{step}')


@mark('ci')
def a_sequence_of_edits_gives_the_root_of_a_full_add_and_of_kubo(bench):
    kubo = Kubo(bench)
    for profile in 'unixfs-v0-2015', 'unixfs-v1-2025':
        tree = bench.directory / profile / 'tree'
        write(tree / 'wide', long_names(range(1040)))
        write(tree / 'd0', {f'f{number}': b'f%d' % number for number in range(5)})
        kubo.run('config', 'profile', 'apply', profile)
        with bench.daemon() as daemon:
            client = Client(bench, daemon.api)
            mirror = Mirror(bench, client, tree)

            def compare(root, step):
                wanted = client.add('--only-hash', '--profile', profile, tree)
                theirs = kubo.run('add', '--only-hash', '-r', '-Q', str(tree)).strip()
                expect(root == wanted == theirs, '%s, %s: %s, add %s, Kubo %s', profile, step, root, wanted, theirs)

            def is_sharded():
                root = next(line for line in documents(client, 'ls', 'set') if line['name'] == 'wide')['cid']
                return len(daemon.api.get(f'/ipfs/{root}?format=raw').body) < 100_000

            client.add('--name', 'set', '--profile', profile, tree)
            extra = long_names(range(2000, 2100))
            compare(mirror.put(extra, 'wide'), 'above the threshold')
            expect(is_sharded(), 'the directory is not a HAMT')
            for step in range(8):
                root = mirror.edit_at_random(step)
            compare(root, 'direct edits')
            mirror.flags = ['--draft', 'd']
            for step in range(8, 14):
                mirror.edit_at_random(step)
            mirror.remove(*(f'wide/{name}' for name in extra))
            compare(mirror.run('commit', 'set'), 'commit below the threshold')
            expect(not is_sharded(), 'the directory is still a HAMT')
            client.run('verify', 'set')
            client.run('dataset', 'rm', '--now', 'set')


def put_uses_the_options_of_the_dataset_and_sends_only_what_it_lacks(bench):
    tree, options = bench.directory / 'tree', ['--preserve-mode', '--preserve-mtime', '--chunker', 'size-65536']
    inner = write(tree / 'inner', {'large': random_bytes('large', 3 * MIB), 'small': b'old'})
    with bench.daemon() as daemon, CountingProxy(daemon) as proxy:
        client = Client(bench, daemon.api)
        client.add('--name', 'set', *options, tree)
        os.chmod(write(inner, {'new': b'new'}) / 'new', 0o600)
        root = client.run('put', '-Q', inner, 'set/inner', address=proxy.address)[0].strip()
        expect(root == client.add('--only-hash', *options, tree), 'the root is not that of a full add')
        expect(proxy.sent < MIB // 8, '%d bytes were sent', proxy.sent)
        expect('no change' in client.run('put', inner, 'set/inner')[0], 'a repeat is not reported')
        archive = bench.directory / 'inner.car'
        client.run('get', '--format', 'car', 'set/inner', '-o', archive)
        client.run('put', '--format', 'car', archive, 'set/copy')
        expect(client.run('cat', 'set/copy/new')[0] == 'new', 'the CAR was not put')


@mark('ci')
def an_interrupted_put_resumes_over_a_newer_version(bench):
    source = write(bench.directory / 'source', {'large': random_bytes('put', 24 * MIB), 'small': b'small'})
    with bench.daemon() as daemon, CountingProxy(daemon) as proxy:
        client = Client(bench, daemon.api)
        words = ['put', '-Q', '--shard-size', '4MiB', source, 'set/a']
        reached, is_over = proxy.stop_at(20 * MIB)
        command = client.start(*words, address=proxy.address)
        while not reached.wait(0.05):
            expect(command.process.poll() is None, 'the put exited early')
        proxy.will_fail()
        command.process.kill()
        command.process.communicate()
        proxy.cut()
        is_over.set()
        client.run('put', source / 'small', 'set/b')
        note = client.run(*words, address=proxy.address)[1]
        expect('resuming upload' in note and proxy.sent < 32 * MIB, 'the upload started over: %s', note)
        found = {line['name']: line['cid'] for line in documents(client, 'ls', 'set')}
        wanted = {'a': client.add('--only-hash', source), 'b': client.add('--only-hash', source / 'small')}
        expect(found == wanted, 'the dataset has %s', found)


@mark('ci')
def mistakes_and_dry_runs_change_nothing(bench):
    tree = write(bench.directory / 'tree', {'f': b'f'})
    file = write(tree / 'dir', {'g': b'g'}) / 'g'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.run('put', tree, 'set')
        for words, status, text in (
                (['put', file], LOCAL, 'a source and a destination'),
                (['put', tree / 'absent', 'set/x'], LOCAL, 'absent'),
                (['put', 'set/f', tree], LOCAL, 'expected NAME/path'),
                (['put', '-', 'set/dir/'], LOCAL, 'no name'),
                (['put', file, 'set/../x'], LOCAL, '..'),
                (['put', file, 'set/dir'], REFUSED, 'is a directory'),
                (['put', tree, 'set/f'], REFUSED, 'not a directory'),
                (['put', file, 'set/f/x'], REFUSED, 'f'),
                (['put', file, 'set@1/x'], REFUSED, 'immutable'),
                (['put', '--profile', 'unixfs-v0-2015', file, 'set/x'], LOCAL, 'CID options'),
                (['put', '--if-version', 5, file, 'set/x'], REFUSED, 'version'),
                (['put', '--draft', 'no spaces', file, 'set/x'], REFUSED, 'draft'),
                (['rm', 'set'], REFUSED, 'dataset rm'),
                (['rm', 'sets/f'], REFUSED, 'no dataset'),
                (['rm', 'set/f', 'set/absent'], REFUSED, 'absent'),
                (['mv', 'set/f', 'g'], REFUSED, 'different datasets'),
                (['mv', 'set/dir', 'set/dir/inside'], REFUSED, 'itself'),
                (['cp', file, 'set/x'], REFUSED, 'ingest-cli put'),
                (['cp', 'set@9/f', 'set/x'], REFUSED, 'no version 9'),
                (['commit', 'set'], REFUSED, 'draft'),
                (['draft', 'discard', 'set'], LOCAL, '--draft'),
                (['draft', 'discard', 'set', '--draft', 's3'], REFUSED, 'draft'),
                (['diff', 'set'], LOCAL, '--draft')):
            message = client.run(*words, status=status)[1]
            expect(text in message, '%s: %s', words, message)
        for words, text in (
                (['put', file, 'set/f'], 'would replace set/f'), (['put', file, 'other/'], 'would add other/g'),
                (['rm', 'set/f'], '1 removed'), (['mv', 'set/f', 'set/h'], 'dry run'),
                (['cp', '--draft', 'd', 'set/f', 'set/h'], '1 added')):
            output = client.run(*words, '--dry-run')[0]
            expect(text in output, '%s: %s', words, output)
        names = [line['name'] for line in documents(client, 'dataset', 'ls')]
        expect(names == ['set'] and numbers(client, 'set') == [1], 'a version was created')
        expect(not documents(client, 'draft', 'ls'), 'a draft was created')


def readers_are_told_about_a_draft_until_it_is_committed(bench):
    tree = write(bench.directory / 'tree', {'changed': b'1', 'removed': b'2'})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.run('put', tree, 'set')
        client.run('rm', '--draft', 'd', 'set/removed')
        write(tree, {'changed': b'3', 'added': b'4'})
        client.run('put', '--draft', 'd', tree / 'changed', tree / 'added', 'set')
        changes = client.run('diff', 'set', '--draft', 'd')[0].splitlines()
        expect(changes == ['+ added', 'M changed', '- removed'], 'wrong changes: %s', changes)
        content, note = client.run('cat', 'set/changed')
        expect(content == '1' and 'uncommitted' in note, 'before the commit: %s, %s', content, note)
        for options in [], ['--if-pending']:
            error = client.run('commit', *options, 'set', status=REFUSED)[1]
            expect('only others (d)' in error and '--if-pending' not in error, 'with %s: %s', options, error)
        client.run('commit', '--draft', 's3', '--if-pending', 'set')
        client.run('commit', '--draft', 'd', 'set')
        expect(client.run('cat', 'set/changed') == ('3', ''), 'the commit is not visible, or the note remains')
        policy = documents(client, 'dataset', 'set', 'set', '--auto-commit', '10m')[0]['policy']
        expect(policy['auto_commit_seconds'] == 600, 'wrong policy: %s', policy)


@mark('ci')
def the_examples_on_editing_run(bench):
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)
        shell.write_sample_files()
        shell.run(commands('docs/guides/editing.md'))
        shell.run('ingest-cli put a.txt lab/raw@latest/x; ingest-cli put b.txt lab/raw/y')  # From the help of put.
        output = shell.run('ingest-cli cat photos/a.txt photos/archive/2026/a.txt events/2026/b.txt lab/raw@2/y')
        expect(output.split() == ['a', 'a', 'b', 'b'], 'wrong contents: %s', output)


CHECKS = [
    a_sequence_of_edits_gives_the_root_of_a_full_add_and_of_kubo,
    put_uses_the_options_of_the_dataset_and_sends_only_what_it_lacks, an_interrupted_put_resumes_over_a_newer_version,
    mistakes_and_dry_runs_change_nothing, readers_are_told_about_a_draft_until_it_is_committed,
    the_examples_on_editing_run]
