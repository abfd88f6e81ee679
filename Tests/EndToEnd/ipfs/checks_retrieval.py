"""The read-only listener, delegated routing, and retrieval by a real Kubo on loopback."""
import contextlib
import json
import os
import shutil
import socket
import subprocess
import time

from catalog import mark
from peers.checks_cluster import make_certificate
from ipfs.checks_kubo import KUBO
from cluster import MIB, Cluster, copies, dataset, entries
from daemon import eventually, expect
from forms import add
from packages import conda_program
from ports import free_port
from standing import CORRUPTION, expects_errors
from wire import API

ABSENT = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy'


def gateway_settings(port, certificate=None, key=None):
    tls = {'INGESTD_GATEWAY_TLS_CERTIFICATE': str(certificate), 'INGESTD_GATEWAY_TLS_KEY': str(key)}
    return {'INGESTD_GATEWAY_LISTEN': f'127.0.0.1:{port}'} | (tls if certificate else {})


def wait_for_port(port):
    def accepts():
        with socket.socket() as probe:
            return probe.connect_ex(('127.0.0.1', port)) == 0
    eventually(accepts, 'the read-only listener does not start')


@contextlib.contextmanager
def retrieving_kubo(directory, router, authority=None):
    """Runs an empty Kubo whose only router is `router`. Yields a function that runs a command against it."""
    program = shutil.which('ipfs') or str(conda_program(KUBO, 'ipfs'))
    environment = os.environ | {'IPFS_PATH': str(directory), 'HOME': str(directory), 'IPFS_TELEMETRY': 'off'}
    if authority:
        environment['SSL_CERT_FILE'] = str(authority)

    def run(*words):
        done = subprocess.run([program, *map(str, words)], capture_output=True, text=True, env=environment)
        expect(done.returncode == 0, 'ipfs %s: %s', words, done.stderr)
    run('init', '--profile=test')
    config = json.loads((directory / 'config').read_text())
    config |= {'Routing': {'Type': 'delegated', 'DelegatedRouters': [router]}, 'Provide': {'Enabled': False},
               'Bootstrap': [], 'AutoConf': {'Enabled': False}}
    (directory / 'config').write_text(json.dumps(config))
    with subprocess.Popen([program, 'daemon'], stdout=subprocess.PIPE, text=True, env=environment) as daemon:
        try:
            expect(any('Daemon is ready' in line for line in daemon.stdout), 'Kubo does not start')
            yield run
        finally:
            daemon.kill()


def the_read_only_listener_serves_cids_and_nothing_else(bench):
    port, token, files = free_port(), 'a-token-of-24-characters', dataset('public', 1000)
    token_file = bench.directory / 'token'
    token_file.touch(0o600)
    token_file.write_text(token)
    settings = gateway_settings(port) | {'INGESTD_API_TOKEN_FILE': str(token_file)}
    with bench.daemon(environment=settings, headers=[('Authorization', 'Bearer ' + token)]) as daemon:
        root, gateway = add(daemon.api, entries(files), name='private').root, API('127.0.0.1', port)
        wait_for_port(port)
        expect(gateway.get(f'/ipfs/{root}/file-0').body == files['file-0'], 'the file is not served')
        for method, path, status in [
                ('GET', '/ipfs/private', 400), ('GET', '/routing/v1/providers/private', 400), ('GET', '/pins', 404),
                ('GET', '/metrics', 404), ('POST', '/add', 404), ('DELETE', f'/pins/{root}', 404),
                ('PUT', f'/ipfs/{root}', 405), ('OPTIONS', f'/ipfs/{root}', 204), ('HEAD', '/ipfs/bafkqaaa', 200),
                ('GET', '/routing/v1/peers/x', 501), ('GET', '/routing/v1/ipns/x', 501),
                ('PUT', '/routing/v1/ipns/x', 501)]:
            answer = gateway.request(method, path)
            expect(answer.status == status, '%s %s: %s', method, path, answer)
        record = {'Schema': 'peer', 'ID': daemon.id, 'Addrs': [f'/ip4/127.0.0.1/tcp/{port}/http'],
                  'Protocols': ['transport-ipfs-gateway-http']}
        for suffix, records in [(root, [record]), (ABSENT, []), (root + '?filter-addrs=!ip4', []),
                                (root + '?filter-protocols=transport-bitswap', [])]:
            path = '/routing/v1/providers/' + suffix
            expect(gateway.get_json(path) == {'Providers': records}, '%s: %s', path, gateway.get(path))
            expect(gateway.get(path, ('Accept', 'application/x-ndjson')).lines == records, '%s as NDJSON', path)
        anonymous = API('127.0.0.1', daemon.api.port).get(f'/routing/v1/providers/{root}')
        expect(anonymous.status == 401, 'the API port needs no token: %s', anonymous)


def the_read_only_listener_delays_requests_above_the_rate(bench):
    port = free_port()
    with bench.daemon(environment=gateway_settings(port) | {'INGESTD_API_REQUEST_RATE': '20'}):
        wait_for_port(port)
        start = time.monotonic()
        statuses = {API('127.0.0.1', port).get('/ipfs/bafkqaaa').status for _ in range(50)}
        expect(statuses == {200}, 'the responses are %s', statuses)
        expect(time.monotonic() - start > 1.4, 'the 30 requests after the burst were not limited')


@expects_errors(CORRUPTION)
@mark('ci')
def the_read_only_listener_negotiates_http2(bench):
    port, files, output = free_port(), dataset('http2', 9 * MIB), bench.directory / 'output'
    certificate, key = make_certificate(bench.directory, 'gateway')

    def curl(path, *options):
        return subprocess.run(
            ['curl', '-sS', '--cacert', certificate, '-o', output, '-w', '%{http_version} %{http_code}', *options,
             f'https://127.0.0.1:{port}/ipfs/{path}'], capture_output=True, text=True)
    with socket.socket() as silent, bench.daemon(environment=gateway_settings(port, certificate, key)) as daemon:
        root = add(daemon.api, entries(files)).root
        wait_for_port(port)
        for version in '2', '1.1':
            for path, options, status in [
                    (root + '?format=car', ['-I'], 200), (root + '?format=car', [], 200), (ABSENT, [], 404),
                    (root + '/file-0', ['-I'], 200), (root + '/file-0', ['-r', '5-9'], 206),
                    (root + '/file-0', [], 200)]:
                done = curl(path, '--http' + version, *options)
                expect(done.returncode == 0 and done.stdout == f'{version} {status}', '%s', done)
            expect(output.read_bytes() == files['file-0'], 'HTTP/%s returns other bytes', version)
        with open(daemon.shard_paths[0], 'r+b') as shard:
            shard.seek(8 * MIB)
            shard.write(b'corrupt')
        expect(curl(root + '?format=car', '--http2', '--fail').returncode, 'an aborted response looks complete')
        # Shutdown must cope with a connection that has not negotiated yet.
        silent.connect(('127.0.0.1', port))


@mark('ci')
def kubo_retrieves_a_sharded_dataset(bench):
    port, files = free_port(), dataset('retrieval', 9 * MIB, *range(100, 130))
    certificate, key = make_certificate(bench.directory, 'gateway')
    cluster = Cluster(bench, peers=2)
    cluster.peers[1].environment |= gateway_settings(port, certificate, key)
    with cluster:
        root = cluster.add(files, **copies(1))
        wait_for_port(port)
        for name, router in ('tls', f'https://127.0.0.1:{port}'), ('plain', cluster.peers[0].api.url):
            with retrieving_kubo(bench.directory / f'kubo-{name}', router, certificate) as ipfs:
                ipfs('--timeout=90s', 'get', '-o', bench.directory / name, root)
            found = {path.name: path.read_bytes() for path in (bench.directory / name).iterdir()}
            expect(found == files, 'Kubo retrieved other files from %s', router)


CHECKS = [the_read_only_listener_serves_cids_and_nothing_else, the_read_only_listener_negotiates_http2,
          the_read_only_listener_delays_requests_above_the_rate, kubo_retrieves_a_sharded_dataset]
