"""ingest-cli saves downloads safely on shared file systems, uses several streams, and keeps copies current."""
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

from catalog import mark
from cli.checks_client import expect_same_tree
from cli.checks_client_download import MIB, MeteredProxy, files_in, stalled_get
from cli.checks_client_versions import write_tree
from client import DONE, LOCAL, NO_SPACE, PARTIAL, VERIFICATION_FAILED, Client
from daemon import expect
from forms import random_bytes
from history.links import Link
from ports import free_port

FILES = {'a': b'first', 'd/large': random_bytes('large', 3000), 'd/z': b'last'}


class Share:
    """A directory whose calls faulty_share.c logs and fails."""

    def __init__(self, bench):
        self.path, self._log, library = (bench.directory / name for name in ('share', 'calls', 'faulty_share.so'))
        source = Path(__file__).with_name('faulty_share.c')
        subprocess.run(['cc', '-shared', '-fPIC', '-o', library, source, '-ldl'], check=True)
        self.variables = {
            'LD_PRELOAD': str(library), 'SHARE': str(self.path), 'SHARE_LOG': str(self._log), 'SHARE_FAULT': '0'}
        self.clear()

    def clear(self):
        shutil.rmtree(self.path, ignore_errors=True)
        self.path.mkdir()
        self._log.write_text('')

    def calls(self):
        """The name of each call, and the number of files with unsynchronized writes at that time."""
        return [(name, int(count)) for name, count in map(str.split, self._log.read_text().splitlines())]

    def failing(self, number):
        return {**self.variables, 'SHARE_FAULT': str(number)}

    def published(self):
        return {name: path.read_bytes() for name, path in files_in(self.path).items() if '.partial' not in name}


@mark('ci')
def a_download_reports_a_fault_at_any_call(bench):
    share = Share(bench)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add('--chunker', 'size-1024', write_tree(bench.directory / 'tree', FILES))
        new = share.path / 'new'
        for words in ([root, '-o', new], [root, '-o', share.path], ['--resume', root, '-o', new],
                      [f'{root}/d/large', '-o', new], ['--format', 'car', f'{root}/a', '-o', new],
                      ['--update', root, '-o', share.path]):
            share.clear()
            client.run('get', *words, **share.variables)
            calls, wanted = share.calls(), share.published()
            expect({'write', 'close', 'sync', 'rename'} <= dict(calls).keys(), '%s makes only %s', words, calls)
            # An update renames one file while it writes another.
            expect('--update' in words or not any(count for name, count in calls if name == 'rename'),
                   '%s renames before it has synchronized: %s', words, calls)
            for number in range(1, len(calls) + 1):
                share.clear()
                client.run('get', *words, status=NO_SPACE, **share.failing(number))
                expect(share.published().items() <= wanted.items(), '%s left a wrong file at call %d', words, number)

        for number in 1, 2:
            share.clear()
            with new.open('wb') as output:
                done = subprocess.run([client.program, 'cat', f'{root}/a'], stdout=output, stderr=subprocess.PIPE,
                                      env={**client.environment, **share.failing(number)})
            expect(done.returncode == NO_SPACE, 'cat exits with %d after %s', done.returncode, share.calls())
            # The records of a copy are only a cache.
            share.clear()
            error = client.run('get', root, '-o', bench.directory / f'copy{number}', XDG_CACHE_HOME=str(share.path),
                               **share.failing(number))[1]
            expect('quota' in error and not files_in(share.path), 'the records failed silently: %s', error)

        # The files of a large tree may be synchronized together.
        root = client.add(write_tree(bench.directory / 'many', {str(number): b'1' for number in range(200)}))
        share.clear()
        client.run('get', root, '-o', new, **share.variables)
        expect(('rename', 0) in share.calls(), 'a large tree is renamed before it is synchronized')


@mark('ci')
def an_update_converges_after_a_kill_at_any_call(bench):
    share = Share(bench)
    old = {'a/inner': b'a directory', 'd/large': FILES['d/large'][:2048] + b'old',
           'extra/file': b'1', 'e': b'a file', 'link': b'2'}
    tree = write_tree(bench.directory / 'tree', {**FILES, 'e/inner': b'3'})
    (tree / 'link').symlink_to('d/z')
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add('--chunker', 'size-1024', tree)
        words = ['get', '--update', '--delete', root, '-o', write_tree(share.path, old)]
        client.run(*words, **share.variables)
        allowed = {*old.items(), *share.published().items()}
        for number in range(1, len(share.calls()) + 1):
            share.clear()
            write_tree(share.path, old)
            client.run(*words, status=-signal.SIGKILL, **share.failing(number), SHARE_KILLS='1')
            expect(set(share.published().items()) <= allowed, 'a kill at call %d left a wrong file', number)
            client.run(*words)
            expect_same_tree(tree, share.path)


@mark('ci')
def downloads_on_two_machines_leave_each_other_alone(bench):
    share = Share(bench)
    elsewhere = {**share.variables, 'SHARE_MACHINE': 'another'}
    tree = write_tree(bench.directory / 'tree', {'large': random_bytes('large', 36 * MIB), 'small': b'1'})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add(tree)
        for options in [], ['--resume']:
            share.clear()
            words = [root, '-o', share.path / 'copy', *options]
            with stalled_get(client, daemon, share.path, *words):
                before = set(files_in(share.path))
                if options:
                    error = client.run('get', *words, status=LOCAL, **elsewhere)[1]
                    expect('another process is downloading' in error, 'unexpected error: %s', error)
                client.run('get', root, '--include', 'small', '-o', share.path / 'copy', **elsewhere)
                after = set(files_in(share.path))
                expect(after == before | {'copy/small'}, 'it left %s of %s', after, before)


@mark('ci')
def updates_of_one_copy_take_turns(bench):
    share = Share(bench)
    trees = [write_tree(bench.directory / name, {f'{name}{number}/f': b'1' for number in range(100)}) for name in 'ab']
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        roots, copy = [client.add(tree) for tree in trees], share.path / 'copy'
        # The first round also creates the directory.
        for _ in range(2):
            machines = [{}, {}, {**share.variables, 'SHARE_MACHINE': 'another'}]
            commands = [
                client.start('get', '--update', '--delete', root, '-o', copy, **machine)
                for root, machine in zip([roots[0], *roots], machines, strict=True)]
            for command in commands:
                command.end()
            expect_same_tree(trees[0] if (copy / 'a0').exists() else trees[1], copy)
            expect(os.listdir(share.path) == ['copy'], 'files are left: %s', os.listdir(share.path))


@mark('ci')
def a_download_notices_that_its_output_was_purged(bench):
    tree = write_tree(bench.directory / 'tree', {'a': b'first', 'large': random_bytes('large', 8 * MIB)})
    (scratch := bench.directory / 'scratch').mkdir()
    with bench.daemon() as daemon:
        client, link, purged = Client(bench, daemon.api), Link(daemon.api.port), []

        def purge(_):
            for path in scratch.glob('.ingest-*/a'):
                path.unlink(missing_ok=True)
                purged.append(path)
            return 0 if purged else 0.2
        link.on_response = purge
        words = ['get', client.add(tree), '-o', scratch / 'copy']
        error = client.run(*words, status=LOCAL, address=f'http://127.0.0.1:{link.port}')[1]
        expect('removed a during the download' in error, 'unexpected error: %s', error)
        client.run(*words, '--resume')
        expect_same_tree(tree, scratch / 'copy')


@mark('ci')
def one_file_arrives_through_several_connections_and_addresses(bench):
    source, copy = bench.directory / 'file', bench.directory / 'copy'
    source.write_bytes(random_bytes('streams', 40 * MIB))
    with bench.daemon() as daemon, MeteredProxy(daemon.api) as first, MeteredProxy(daemon.api) as second:
        client = Client(bench, daemon.api)
        addresses = f'{first.api.url},http://127.0.0.1:{free_port()},{second.api.url}'
        client.run('get', client.add(source), '-o', copy, address=addresses)
        expect_same_tree(source, copy)
        passed = first.passed, second.passed
        expect(min(passed) > 7 * MIB and sum(passed) < 41 * MIB, 'the addresses carried %s bytes', passed)


@mark('ci')
def an_update_transfers_and_reads_only_what_changed(bench):
    files = {f'{number // 20}/{number}': b'%d' % number for number in range(400)}
    files |= {'changed': random_bytes('changed', 3 * MIB), 'same': random_bytes('same', 12 * MIB)}
    tree, copy = write_tree(bench.directory / 'tree', files), bench.directory / 'copy'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.add('--name', 'set', tree)
        client.run('get', 'set', '-o', copy)
        with (tree / 'changed').open('r+b') as file:
            file.write(b'new')
        client.add('--name', 'set', tree)
        with MeteredProxy(daemon.api) as proxy:
            command = client.start('get', '--update', 'set', '-o', copy, '--enc', 'json', address=proxy.api.url)
            os.waitid(os.P_PID, command.process.pid, os.WEXITED | os.WNOWAIT)
            read = int(Path(f'/proc/{command.process.pid}/io').read_text().split()[1])
            expect(json.loads(command.end()[0])['files'] == 1, 'other files were saved')
        expect(proxy.passed < MIB + 16_000, '%d bytes were transferred', proxy.passed)
        expect(read < 11 * MIB, '%d bytes were read', read)
        expect_same_tree(tree, copy)


@mark('ci')
def a_copy_is_compared_listed_and_selected(bench):
    tree, copy = write_tree(bench.directory / 'tree', {**FILES, 'scan[1].tif': b'12'}), bench.directory / 'copy'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add('--profile', 'unixfs-v0-2015', '--chunker', 'size-1024', tree)
        listed = [line.split(' ', 1)[1] for line in client.run('ls', '-r', root)[0].splitlines()]
        expect(listed == ['5 a', '0 d/', '3000 d/large', '4 d/z', '2 scan[1].tif'], 'wrong listing: %s', listed)

        (bench.directory / 'list').write_bytes('scan[1].tif\r\n./d/z\r\nabsent\r\n'.encode('utf-16'))
        selection = ['--files-from', bench.directory / 'list', '--include', 'b']
        error = client.run('get', root, *selection, '-o', copy, status=PARTIAL)[1]
        expect("line 3: 'absent'" in error and "--include 'b'" in error, 'not everything is named: %s', error)
        expect(set(files_in(copy)) == {'scan[1].tif', 'd/z'}, 'wrong files: %s', files_in(copy))

        write_tree(copy, {'d/z': b'LAST', 'new': b'', 'new.log': b'', '.git/config': b''})
        compare = ['diff', root, '--local', copy, '--ignore', '*.log', '--no-hidden', '--exit-code']
        lines = client.run(*compare, status=VERIFICATION_FAILED)[0].splitlines()
        expect(lines == ['- a', '- d/large', 'M d/z', '+ new'], 'wrong differences: %s', lines)
        update = ['get', '--update', '--delete', '--exclude', '*.log', root]
        client.run(*update, status=LOCAL)
        lines = client.run(*update, '-o', copy, '--dry-run')[0].splitlines()
        expect(lines == ['+ a', '+ d/large', 'M d/z', '- new'] and (copy / 'new').exists(), 'wrong plan: %s', lines)
        client.run(*update, '-o', copy)
        client.run(*compare, status=DONE)
        expect(set(files_in(copy)) == {*files_in(tree), 'new.log', '.git/config'}, 'wrong files: %s', files_in(copy))


CHECKS = [
    a_download_reports_a_fault_at_any_call, an_update_converges_after_a_kill_at_any_call,
    updates_of_one_copy_take_turns, a_download_notices_that_its_output_was_purged,
    downloads_on_two_machines_leave_each_other_alone, one_file_arrives_through_several_connections_and_addresses,
    an_update_transfers_and_reads_only_what_changed, a_copy_is_compared_listed_and_selected]
