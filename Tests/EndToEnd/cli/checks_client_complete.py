"""With default options, `add` and `put` store everything that they are given, or do not exit with 0."""
import mmap
import os
import pathlib
import tempfile
import time

from catalog import mark
from cli.checks_client_versions import MIB, write_tree
from cli.checks_resume_client import CountingProxy
from client import DONE, LOCAL, PARTIAL, REFUSED, VERIFICATION_FAILED, Client
from daemon import eventually, expect
from forms import random_bytes
from trees import read_tree

ARRAY = {'.zgroup': b'{}', 'rain/.zarray': b'{"shape": [1]}', 'rain/0': b'chunk'}


def dotfiles_are_stored_and_compared_unless_they_are_excluded(bench):
    source = write_tree(bench.directory / 'grid', ARRAY)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for suffix, options, wanted in ('', [], ARRAY), ('-bare', ['--no-hidden'], {'rain/0': b'chunk'}):
            for words in ('add', '--name', 'added' + suffix, source), ('put', source, 'placed' + suffix):
                root = client.run(*words, '-Q', *options)[0].strip()
                expect(read_tree(daemon.api, root) == wanted, '%s %s has stored other files', words[0], options)
        compare = ['diff', 'added-bare', '--local', source, '--exit-code']
        lines = client.run(*compare, status=VERIFICATION_FAILED)[0].splitlines()
        expect(lines == ['+ .zgroup', '+ rain/.zarray'], 'the differences are %s', lines)
        client.run(*compare, '--no-hidden')
        client.run('get', 'added-bare', '--update', '--delete', '-o', source)
        expect((source / 'rain/.zarray').exists(), 'get --delete has removed a dotfile')


def the_paths_of_a_named_add_are_one_version(bench):
    files = {'a/f': b'1', 'b/f': b'2', 'c': b'3'}
    source = write_tree(bench.directory / 'source', files)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add('--name', 'set', *sorted(source.iterdir()))
        expect(read_tree(daemon.api, root) == files, 'the version lacks a path')
        # The client or the daemon may be the first to find the repeated name.
        client.run('add', '--name', 'set', source / 'a/f', source / 'b/f', status=(LOCAL, REFUSED))
        error = client.run('add', '--name', 'set', '--format', 'tar', source / 'a/f', source / 'c', status=LOCAL)[1]
        expect('put --draft' in error, 'two archives get %s', error)
        versions = [line['pin']['root'] for line in daemon.api.get_lines('/catalog/set/versions')]
        expect(versions == [root], 'the versions are %s', versions)


def an_add_inherits_the_cid_options_that_it_omits(bench):
    source = write_tree(bench.directory / 'source', {'f': random_bytes('inherited', 5000)})
    first = ['--cid-version', 0, '--chunker', 'size-1000', '--preserve-mtime']
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.add('--name', 'set', *first, source)
        for given, resulting in (
                ([], first),
                (['--no-preserve-mtime'], first[:4]),
                (['--chunker', 'size-2000'], [*first[:3], 'size-2000']),
                (['--profile', 'unixfs-v1-2025'], [])):
            write_tree(source, {'new': str(given).encode()})
            wanted = client.add('--only-hash', *resulting, source)
            expect(wanted in client.run('add', '--dry-run', '--name', 'set', *given, source)[0], 'the plan differs')
            out, error = client.run('add', '-Q', '--name', 'set', *given, source)
            expect(out.strip() == wanted, 'an add with %s lacks the options %s', given, resulting)
            expect(('CID options' in error) == bool(given), 'an add with %s prints %r', given, error)


def a_source_of_symlinks_is_stored_only_with_a_choice(bench):
    """A snapshot in a Hugging Face cache."""
    snapshot = write_tree(bench.directory / 'cache', {'blobs/1': b'weights'}) / 'snapshot'
    snapshot.mkdir()
    (snapshot / 'model').symlink_to('../blobs/1')
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for words in ('add', '--name', 'model', snapshot), ('put', snapshot, 'model'), ('add', '--dry-run', snapshot):
            error = client.run(*words, status=LOCAL)[1]
            expect('--dereference-symlinks' in error and not daemon.pins(), '%s prints %r', words, error)
        root = client.add('--name', 'model', '--dereference-symlinks', snapshot)
        expect(read_tree(daemon.api, root) == {'model': b'weights'}, 'the target is not stored')
        root = client.add('--no-dereference-symlinks', snapshot)
        expect(not read_tree(daemon.api, root), 'the link was followed')


@mark('ci')
def a_directory_that_moves_during_an_add_is_stored_or_named(bench):
    # The client cannot read as far as z while the proxy holds the start of m.
    files = {'a/keep': b'keep', 'm': random_bytes('moved', 72 * MIB), 'z/sub/table': b'precious'}
    source = write_tree(bench.directory / 'source', files)
    with bench.daemon() as daemon, CountingProxy(daemon) as proxy:
        client = Client(bench, daemon.api)
        reached, is_over = proxy.stop_at(MIB)
        command = client.start('add', '-Q', '--name', 'set', '--streams', 1, source, address=proxy.address)
        eventually(reached.is_set, 'the add sends nothing')
        (source / 'z/sub').rename(source / 'a/sub')
        is_over.set()
        error = command.end((DONE, PARTIAL))[1]
        is_stored = any(daemon.api.get(f'/ipfs/set/{top}/sub/table').status == 200 for top in 'az')
        is_named = command.process.returncode == PARTIAL and f'{source}/a/sub' in error
        expect(is_stored != is_named, 'it exits with %d and prints %r', command.process.returncode, error)
        client.add('--name', 'set', source)
        daemon.expect_reads('set/a/sub/table', b'precious')


def a_file_that_was_written_through_a_mapping_is_read_again(bench):
    with bench.daemon() as daemon, tempfile.TemporaryDirectory(dir='/dev/shm') as memory:
        client = Client(bench, daemon.api)
        for name, source in ('disk', bench.directory / 'source'), ('memory', pathlib.Path(memory)):
            path = write_tree(source, {'array': bytes(5000)}) / 'array'
            with open(path, 'r+b') as file, mmap.mmap(file.fileno(), 0) as mapped:
                # Only the first write to a clean page sets the times.
                mapped[:5] = b'first'
                eventually(lambda path=path: time.time() > os.stat(path).st_ctime + 0.2, 'the clock stands still')
                client.add('--name', name, source)
                mapped[:5] = b'later'
            client.add('--name', name, source)
            daemon.expect_reads(f'{name}/array', path.read_bytes())


CHECKS = [
    dotfiles_are_stored_and_compared_unless_they_are_excluded, the_paths_of_a_named_add_are_one_version,
    an_add_inherits_the_cid_options_that_it_omits, a_source_of_symlinks_is_stored_only_with_a_choice,
    a_directory_that_moves_during_an_add_is_stored_or_named, a_file_that_was_written_through_a_mapping_is_read_again]
