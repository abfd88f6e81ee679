"""ingest-cli resumes downloads, saves what is readable, and names the rest."""
import contextlib
import json
import os
import signal

from catalog import mark
from cli.checks_client import expect_same_tree
from cli.checks_client_versions import write_tree
from client import INTERRUPTED, LOCAL, PARTIAL, REFUSED, VERIFICATION_FAILED, Client
from cluster import Cluster
from daemon import eventually, expect
from forms import random_bytes
from proxies import Proxy
from standing import CORRUPTION, expects_errors

MIB = 1 << 20


class MeteredProxy(Proxy):
    """Counts the bytes in both directions, and stalls at `limit`."""

    def __init__(self, api, limit=1 << 60):
        self.passed, self._limit = 0, limit
        super().__init__([api])

    def _pass(self, source, sink):
        with contextlib.suppress(OSError):
            while self.passed < self._limit and (data := source.recv(1 << 16)):
                self.passed += len(data)
                sink.sendall(data)


def files_in(directory):
    return {str(path.relative_to(directory)): path for path in directory.rglob('*') if path.is_file()}


@contextlib.contextmanager
def stalled_get(client, daemon, folder, *arguments):
    """A download into `folder` that has written 10 MiB and receives no more."""
    # Several streams would share these bytes, and none might complete its range.
    with MeteredProxy(daemon.api, 35 * MIB) as proxy:
        command = client.start('get', '--streams', 1, *arguments, address=proxy.api.url)
        try:
            eventually(lambda: sum(path.stat().st_blocks * 512 for path in files_in(folder).values()) > 10 * MIB,
                       'no output')
            yield command
        finally:
            command.process.kill()
            command.process.wait()


@mark('ci')
def a_killed_download_resumes_and_leaves_no_partial_files(bench):
    sizes = {'a/small': 1000, 'a/medium': 3 * MIB, 'large': 36 * MIB, 'z/last': 1000}
    tree = write_tree(bench.directory / 'tree', {name: random_bytes(name, size) for name, size in sizes.items()})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add(tree)
        (bench.directory / 'car').write_bytes(daemon.api.get(f'/ipfs/{root}?format=car').body)
        for number, (source, words, first_options) in enumerate([
                (tree, [root], []), (tree / 'large', [f'{root}/large'], ['--resume']),
                (bench.directory / 'car', ['--format', 'car', root], ['--resume'])]):
            folder = bench.directory / f'folder{number}'
            folder.mkdir()
            words += ['-o', folder / 'copy']
            with stalled_get(client, daemon, folder, *words, *first_options) as command:
                client.run('get', *words, *first_options, status=LOCAL)
                if number == 1:
                    command.process.send_signal(signal.SIGINT)
                    expect('partial output is kept' in command.end(INTERRUPTED)[1], 'the partial output is not named')
            with max(files_in(folder).values(), key=lambda path: path.stat().st_size).open('r+b') as file:
                file.seek(file.seek(0, os.SEEK_HOLE) - 100)
                file.write(b'torn write')
            with MeteredProxy(daemon.api) as proxy:
                client.run('get', '--resume', *words, address=proxy.api.url)
            expect(proxy.passed < 31 * MIB, '%s: %d bytes were downloaded again', words, proxy.passed)
            expect_same_tree(source, folder / 'copy')
            expect(list(folder.iterdir()) == [folder / 'copy'], 'partial output remains')

        folder = bench.directory / 'abandoned'
        folder.mkdir()
        with stalled_get(client, daemon, folder, root, '-o', folder / 'copy'):
            client.run('get', f'{root}/a/small', '-o', folder)
            expect(list(folder.glob('.ingest-*')), 'the output of a running download was removed')
        client.run('get', f'{root}/z/last', '-o', folder)
        expect(not list(folder.glob('.ingest-*')), 'abandoned output remains')


@expects_errors(CORRUPTION)
def corrupt_files_are_named_and_the_others_are_saved(bench):
    files = {name: random_bytes(name, 300_000) for name in ('a', 'd/b', 'd/c', 'e')}
    files['twin'] = files['a']
    tree, copy = write_tree(bench.directory / 'tree', files), bench.directory / 'copy'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        options = ['--name', 'data', '--profile', 'unixfs-v0-2015', tree]
        root = client.add(*options)
        shard, = daemon.shard_paths
        shard.write_bytes(shard.read_bytes().replace(files['a'][:32], bytes(32)).replace(files['d/c'][-32:], bytes(32)))
        for scope in [], ['--from', daemon.id]:
            report = json.loads(client.run('verify', '--enc', 'json', *scope, root, status=VERIFICATION_FAILED)[0])
            paths = [entry['path'] for entry in report['paths']]
            expect(paths == ['a', 'd/c', 'twin'] and len(report['damaged']) == 2, 'wrong report: %s', report)
        listed = client.run('get', '--keep-going', root, '-o', copy, status=PARTIAL)[0].splitlines()
        expect(listed == [f'damaged {path}' for path in paths], 'wrong list: %s', listed)
        expect(set(files_in(copy)) == {'d/b', 'e'}, 'wrong files: %s', files_in(copy))
        eventually(lambda: daemon.api.get_json(f'/shards/{root}')['health'] != 'healthy', 'the damage is not recorded')
        client.add(*options)
        client.run('get', '--resume', root, '-o', copy)
        expect_same_tree(tree, copy)


@mark('full')
def with_a_dead_peer_get_and_verify_name_the_same_files(bench):
    files = {f'{number % 4}/{number}': random_bytes(number, 200_000) for number in range(60)}
    tree, copy = write_tree(bench.directory / 'tree', files), bench.directory / 'copy'
    with Cluster(bench) as cluster:
        client = Client(bench, cluster.peers[0].api)
        root = client.add('--copies', '1', '--shard-size', '1MiB', '--chunker', 'size-65536', tree)
        eventually(lambda: all(peer.index_paths for peer in cluster.peers), 'the index is not stored')
        held = b''.join(path.read_bytes() for path in cluster.peers[2].shard_paths)
        lost = {name for name, content in files.items() if content[:32] in held or content[-32:] in held}
        cluster.peers[2].kill()
        listed = client.run('get', '--keep-going', root, '-o', copy, status=PARTIAL)[0].splitlines()
        expect(sorted(listed) == sorted(f'unavailable {name}' for name in lost), 'lost %s, listed %s', lost, listed)
        expect(set(files_in(copy)) == set(files) - lost, 'wrong files: %s', sorted(files_in(copy)))
        report = json.loads(client.run('verify', '--enc', 'json', root, status=REFUSED)[0])
        expect({entry['path'] for entry in report['paths']} == lost, 'wrong report: %s', report)
        cluster.start()
        client.run('get', '--resume', root, '-o', copy)
        expect_same_tree(tree, copy)


CHECKS = [
    a_killed_download_resumes_and_leaves_no_partial_files, corrupt_files_are_named_and_the_others_are_saved,
    with_a_dead_peer_get_and_verify_name_the_same_files]
