"""The Pinning Service API and the RPC commands, used by a real Kubo on loopback."""
import contextlib
import json
import os
import shutil
import subprocess

from catalog import mark
from ipfs.checks_kubo import KUBO
from ipfs.checks_retrieval import ABSENT, retrieving_kubo
from cluster import MIB, Cluster, dataset, entries
from daemon import eventually, expect
from forms import add
from packages import conda_program
from ports import free_port
from wire import API

ADMIN, ALICE, BOB = (letter * 32 for letter in 'rab')


class SourceKubo:
    """An offline Kubo whose gateway is a source for fetches."""

    def __init__(self, bench):
        self._program, home = shutil.which('ipfs') or str(conda_program(KUBO, 'ipfs')), bench.directory / 'source'
        self._environment = os.environ | {'IPFS_PATH': str(home), 'HOME': str(home), 'IPFS_TELEMETRY': 'off'}
        port = free_port()
        self.settings = {'INGESTD_PIN_SOURCES': f'http://127.0.0.1:{port}'}
        self.run('init', '--profile=test')
        self.run('config', 'Addresses.Gateway', f'/ip4/127.0.0.1/tcp/{port}')

    def call(self, *words, content=b''):
        return subprocess.run(
            [self._program, *map(str, words)], input=content, capture_output=True, env=self._environment)

    def run(self, *words, content=b''):
        done = self.call(*words, content=content)
        expect(done.returncode == 0, 'ipfs %s: %s', words, done.stderr)
        return done.stdout

    def add(self, directory, files):
        directory.mkdir()
        for name, content in files.items():
            (directory / name).write_bytes(content)
        return self.run('add', '-r', '-Q', directory).decode().strip()

    @contextlib.contextmanager
    def serving(self):
        command = [self._program, 'daemon', '--offline']
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=self._environment) as daemon:
            try:
                expect(any('Daemon is ready' in line for line in daemon.stdout), 'Kubo does not start')
                yield
            finally:
                daemon.kill()


def bearer(token):
    return [('Authorization', 'Bearer ' + token)]


def daemon_with_tokens(bench, settings):
    tokens = bench.directory / 'tokens'
    tokens.touch(0o600)
    tokens.write_text(f'{ADMIN} admin\n{ALICE} ingest\n{BOB} ingest\n')
    return bench.daemon(environment=settings | {'INGESTD_API_TOKEN_FILE': str(tokens)}, headers=bearer(ADMIN))


def files_in(directory):
    return {path.name: path.read_bytes() for path in directory.iterdir()}


def pinned(daemon):
    return {status['pin']['cid']: status['pin']['name'] for status in daemon.api.get_json('/pinning/pins')['results']}


@mark('full')
def kubo_pins_more_than_one_peer_holds_and_another_kubo_gets_it_back(bench):
    kubo, files = SourceKubo(bench), dataset('remote', 90 * MIB, 90 * MIB, 60 * MIB, 1000, 0)
    root = kubo.add(bench.directory / 'data', files)
    settings = kubo.settings | {'INGESTD_CLUSTER_COPIES': '1'}
    with Cluster(bench, capacities=[220 * MIB] * 3, environment=settings) as cluster:
        kubo.run('pin', 'remote', 'service', 'add', 'cluster', cluster.peers[0].api.url + '/pinning', 'unused')
        with kubo.serving():
            kubo.run('pin', 'remote', 'add', '--service=cluster', '--name=large', root)
        expect(pinned(cluster.peers[1]) == {root: 'large'}, 'another peer does not list the pin')
        with retrieving_kubo(bench.directory / 'empty', cluster.peers[2].api.url) as run:
            run('get', root, '-o', bench.directory / 'copy')
        expect(files_in(bench.directory / 'copy') == files, 'the retrieved files differ')


@mark('ci')
def kubo_runs_every_rpc_command_with_a_token(bench):
    kubo, files = SourceKubo(bench), dataset('rpc', 600_000, 10)
    old = kubo.add(bench.directory / 'old', files)
    new = kubo.add(bench.directory / 'new', files | {'extra': b'more'})
    with kubo.serving(), daemon_with_tokens(bench, kubo.settings) as daemon:
        api = f'--api=/ip4/127.0.0.1/tcp/{daemon.api.port}'

        def run(*words, content=b''):
            return kubo.run(api, f'--api-auth=bearer:{ADMIN}', *words, content=content)
        expect(run('pin', 'add', '--name=data', old).decode() == f'pinned {old} recursively\n', 'pin add')
        for words in [('cat', f'{old}/file-0'), ('ls', old), ('dag', 'export', old), ('block', 'get', old),
                      ('block', 'stat', old), ('pin', 'ls', old)]:
            expect(run(*words) == kubo.run(*words), 'the output of %s differs from that of Kubo', words)
        run('get', old, '-o', bench.directory / 'copy')
        expect(files_in(bench.directory / 'copy') == files, 'get')
        expect(json.loads(run('id'))['ID'] == daemon.id, 'id')
        expect(json.loads(run('repo', 'stat', '--enc=json'))['RepoSize'] > 600_000, 'repo stat')
        for token, words, message in [
                (ALICE, ('rm', old), b'admin'), (ALICE, ('update', old, new), b'admin'),
                (ADMIN, ('rm', old, ABSENT), b'not pinned'), (ADMIN, ('add', ABSENT), ABSENT.encode())]:
            done = kubo.call(api, f'--api-auth=bearer:{token}', 'pin', *words)
            expect(done.returncode and message in done.stderr, 'pin %s: %s', words, done.stderr)
        run('pin', 'update', old, new)
        expect(run('pin', 'ls', '--names', '--stream').decode().split() == [new, 'recursive', 'data'], 'pin update')
        run('pin', 'rm', new)
        expect(run('pin', 'ls') == b'', 'pin rm')
        expect(daemon.api.request('POST', f'/pins/{new}').status == 200, 'the removal cannot be undone')
        run('dag', 'import', content=kubo.run('dag', 'export', old))
        added = run('add', '-Q', content=b'text').decode().strip()
        expect(set(pinned(daemon)) == {old, new, added}, 'dag import and add: %s', pinned(daemon))


@mark('ci')
def kubo_lists_remote_pins_across_pages_and_removes_them(bench):
    kubo = SourceKubo(bench)
    with daemon_with_tokens(bench, {}) as daemon:
        roots = [add(daemon.api, entries(dataset(number, 10)), name=f'n{number}').root for number in range(23)]
        kubo.run('pin', 'remote', 'service', 'add', 'here', daemon.api.url + '/pinning', ADMIN)
        kubo.run('pin', 'remote', 'rm', '--service=here', '--name=n0')
        lines = kubo.run('pin', 'remote', 'ls', '--service=here').decode().splitlines()
        expect([line.split()[0] for line in lines] == roots[:0:-1], 'the listing is %s', lines)


@mark('ci')
def pin_requests_are_private_and_a_failed_replacement_keeps_the_pin(bench):
    kubo = SourceKubo(bench)
    old, new = (kubo.add(bench.directory / name, dataset(name, 1000)) for name in ('old', 'new'))
    with kubo.serving(), daemon_with_tokens(bench, kubo.settings) as daemon:
        alice, bob = (API(daemon.api.host, daemon.api.port, bearer(token)) for token in (ALICE, BOB))

        def request(api, path, outcome, **pin):
            answer = api.request('POST', '/pinning/pins' + path, body=json.dumps(pin).encode())
            expect(answer.status == 202, '%s: %s', pin, answer)
            location = '/pinning/pins/' + answer.json['requestid']
            eventually(lambda: api.get_json(location)['status'] == outcome, f'{pin} is not {outcome}')
            return api.get_json(location)
        status = request(alice, '', 'pinned', cid=old, name='a&b', meta={'team': 'north'})
        expect(status['pin']['meta'] == {'team': 'north'}, 'the pin is %s', status)
        expect(bob.get_json('/pinning/pins')['count'] == 0, 'another token lists the pin')
        for api, method, path, body, code in [
                (bob, 'GET', f'/{old}', None, 404), (alice, 'DELETE', f'/{old}', None, 403),
                (alice, 'GET', '/unknown', None, 404), (alice, 'GET', '?limit=0', None, 400),
                (alice, 'POST', '', b'{', 400), (alice, 'POST', '', b'{"cid": "x"}', 400)]:
            answer = api.request(method, '/pinning/pins' + path, body=body)
            expect(answer.status == code and answer.json['error']['reason'], '%s %s: %s', method, path, answer)
        request(alice, '', 'failed', cid=ABSENT)
        expect(alice.request('DELETE', f'/pinning/pins/{ABSENT}').status == 202, 'the failed request stays')
        request(daemon.api, f'/{old}', 'failed', cid=ABSENT)
        expect(pinned(daemon) == {old: 'a&b'}, 'the failed replacement changed the pins')
        request(daemon.api, f'/{old}', 'pinned', cid=new, name='next')
        expect(pinned(daemon) == {new: 'next'}, 'after the replacement: %s', pinned(daemon))


CHECKS = [
    kubo_pins_more_than_one_peer_holds_and_another_kubo_gets_it_back,
    kubo_runs_every_rpc_command_with_a_token,
    kubo_lists_remote_pins_across_pages_and_removes_them,
    pin_requests_are_private_and_a_failed_replacement_keeps_the_pin,
]
