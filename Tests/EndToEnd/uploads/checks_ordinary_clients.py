"""What ordinary HTTP clients rely on: retries, trailers, challenges, timeouts and the API description (RFC 0050)."""

import base64
import concurrent.futures
import contextlib
import hashlib
import os
import shutil
import socket
import subprocess
import time

from catalog import mark
from cluster import MIB
from daemon import CheckSkipped, eventually, expect
from disks.servers import Servers
from forms import random_bytes
from manual import examples
from nginx import behind_recipe
from operations.balancer import balancer
from packages import install
from release_fixtures import require_tokens
from s3_clients import listening
from standing import FAILED_REQUESTS, expects_errors
from uploads.checks_one_request import CHUNKED, PROGRAMS
from wire import API, Exchange


def start_retrying_clients(url):
    """{name: a process that sends its standard input to `url`/NAME}"""
    python = install('aiohttp==3.14.5', 'httpx==0.29.0', 'requests==2.34.2')
    commands = {
        'curl': ['curl', '-sS', '--fail-with-body', '--retry', '9', '-T', '-'],
        'requests': [python, PROGRAMS / 'pipe_with_requests.py'],
    }
    pipes = {'stdin': subprocess.PIPE, 'stdout': subprocess.PIPE, 'stderr': subprocess.STDOUT}
    return {name: subprocess.Popen([*words, f'{url}/{name}'], **pipes) for name, words in commands.items()}


@expects_errors(FAILED_REQUESTS)
@mark('ci')
def retrying_clients_store_a_whole_pipe_or_nothing_when_a_server_restarts(bench):
    content = random_bytes('pipe', 12 * MIB)
    with Servers(bench, peers=3, disks=1, erasure='2+1') as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        api, victim = cluster.peers[0].api, cluster.peers[2]
        clients = start_retrying_clients(f'{api.url}/add/backups')
        for client in clients.values():
            client.stdin.write(content[: 2 * MIB])
            client.stdin.flush()
        eventually(lambda: len(api.get_lines('/uploads')) == len(clients), 'the uploads do not begin')
        first = {upload['id'] for upload in api.get_lines('/uploads')}
        victim.kill()
        outputs = {name: pool.submit(client.communicate, content[2 * MIB :]) for name, client in clients.items()}
        eventually(lambda: not first & {upload['id'] for upload in api.get_lines('/uploads')}, 'the uploads continue')
        cluster.start()
        for name, client in clients.items():
            said, stored = outputs[name].result()[0], api.get(f'/ipfs/backups/{name}')
            if client.returncode == 0:
                expect(stored.body == content, '%s has stored %d bytes: %s', name, len(stored.body), said)
            else:
                expect(stored.status != 200 and b'producer again' in said, '%s has failed with %s', name, said)


@mark('ci')
def a_pipe_waits_for_an_upload_slot(bench):
    content = random_bytes('pipe', 2 * MIB)
    with (
        bench.daemon(environment={'INGESTD_API_MAX_UPLOADS': '1'}) as daemon,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        with Exchange(daemon.api, 'PUT', '/add/backups/first', [CHUNKED]) as first:
            eventually(lambda: daemon.api.get_lines('/uploads'), 'the first upload does not begin')
            busy = daemon.api.request('PUT', '/add/backups/sized', [], b'text')
            expect(busy.status == 429 and 'retry-after' in busy.headers, 'a file with a length gets %s', busy)
            clients = start_retrying_clients(f'{daemon.api.url}/add/backups')
            outputs = {name: pool.submit(client.communicate, content) for name, client in clients.items()}
            with Exchange(daemon.api, 'PUT', '/add/backups/raw', [CHUNKED]) as raw:
                raw.send_chunk(b'text')
                raw.end_chunks()
                # Longer than curl waits for 100 Continue.
                time.sleep(2)
                first.end_chunks()
                expect(first.answer().status == raw.answer().status == 200, 'a pipe is refused')
        for name, output in outputs.items():
            expect(b'"root"' in output.result()[0], '%s has failed: %s', name, output.result()[0])
            daemon.expect_reads(f'backups/{name}', content)


def send_with_trailer(api, method, target, headers, trailer):
    with Exchange(api, method, target, [CHUNKED, *headers]) as exchange:
        exchange.send(b'4\r\ntext\r\n0\r\n%s\r\n' % (trailer and trailer + '\r\n').encode())
        return exchange.answer()


def a_checksum_in_a_trailer_is_verified_or_refused(bench):
    def trailers(body):
        md5, sha256, sha512 = (base64.b64encode(hashlib.new(name, body).digest()).decode() for name in names)
        verified = {
            'Content-Digest': f'sha-256=:{sha256}:',
            'Repr-Digest': f'sha-256=:{sha256}:',
            'Digest': f'SHA-256={sha256}',
            'Content-MD5': md5,
            'X-Checksum-Sha256': hashlib.sha256(body).hexdigest(),
        }
        return verified, f'Content-Digest: sha-512=:{sha512}:'

    def expect_refused(trailer, *headers, method='PUT', target='/add/set/f'):
        answer = send_with_trailer(daemon.api, method, target, headers, trailer)
        expect(answer.status == 400, '%s with %s and the trailer %r gets %s', target, headers, trailer, answer)

    names = 'md5', 'sha256', 'sha512'
    (right, unsupported), wrong = trailers(b'text'), trailers(b'other')[0]
    with bench.daemon() as daemon:
        for name, value in right.items():
            expect_refused(f'{name}: {wrong[name]}', ('Trailer', name))
            expect_refused(f'{name}: {value}')
            expect_refused('', ('Trailer', name))
            for announced in [], [('Trailer', name)]:
                complete = ('Upload-Complete', '?1')
                expect_refused(f'{name}: {wrong[name]}', complete, *announced, method='POST', target='/uploads?name=a')
        expect_refused(unsupported, ('Trailer', 'Content-Digest'))
        expect_refused('If-None-Match: *')
        daemon.expect_empty()
        for trailer, headers in [(f'{name}: {value}', [('Trailer', name)]) for name, value in right.items()] + [
            ('Server-Timing: total;dur=1', [])
        ]:
            answer = send_with_trailer(daemon.api, 'PUT', '/add/set/f', headers, trailer)
            expect(answer.status == 200, 'the trailer %r gets %s', trailer, answer)


def malformed_uploads_are_told_what_to_change(bench):
    requests = {
        b'PUT /add/set/f HTTP/1.0\r\n\r\n': (b'411', b'Content-Length'),
        'PUT /add/set/f?message=Größe HTTP/1.1\r\nHost: localhost\r\n\r\n'.encode(): (b'400', b'percent-encode'),
    }
    with bench.daemon() as daemon:
        for request, (status, advice) in requests.items():
            with socket.create_connection((daemon.api.host, daemon.api.port)) as connection:
                connection.sendall(request)
                response = connection.makefile('rb').read()
            expect(response.split()[1] == status and advice in response, '%s gets %s', request, response)
        daemon.expect_empty()


def an_idle_timeout_is_named_in_the_response_and_the_log(bench):
    with bench.daemon(environment={'INGESTD_API_IDLE_TIMEOUT': '1s'}) as daemon:
        for count, (method, target) in enumerate([('PUT', '/add/set/f'), ('POST', '/uploads?name=set')], 1):
            with Exchange(daemon.api, method, target, [CHUNKED]) as exchange:
                exchange.send_chunk(b'the first part')
                answer = exchange.answer()
            expect(answer.status == 400 and b'api.idle-timeout' in answer.body, '%s gets %s', target, answer)
            eventually(
                lambda count=count: sum('body incomplete' in line and 'idle-timeout' in line for line in daemon.log)
                == count,
                'the log does not name the timeout',
            )


@mark('ci')
def a_pipe_may_pause_behind_the_recipe_for_nginx(bench):
    (recipe,) = examples('docs/operations/proxies.md', 'Reverse proxy', ['nginx'])
    for timeout in 'client_body_timeout', 'send_timeout', 'proxy_read_timeout', 'proxy_send_timeout':
        expect(f' {timeout} 1h;' in recipe, 'nginx would apply its default of 60 s for %s', timeout)
    with bench.daemon() as daemon:
        url = behind_recipe(bench, daemon.api)
        script = f'(echo a; sleep 1; echo b) | curl -fsS -T - {url}/add/logs/f >&2 && curl -fsSL {url}/add/logs/f'
        done = subprocess.run(script, shell=True, capture_output=True, text=True)
        expect(done.stdout == 'a\nb\n', 'the upload does not read back: %s', done.stderr)


@mark('full')
def a_pipe_may_wait_for_a_slot_behind_the_recipe_for_haproxy(bench):
    """The daemon reads nothing meanwhile, which a limit on unacknowledged data takes for a dead server."""
    content, (environment, s3) = random_bytes('pipe', 24 * MIB), listening()
    with (
        bench.daemon(environment=environment | {'INGESTD_API_MAX_UPLOADS': '1'}) as daemon,
        balancer(bench, [(daemon.api.port, s3.port)]) as (port, _),
        Exchange(daemon.api, 'PUT', '/add/set/first', [CHUNKED]) as first,
    ):
        eventually(lambda: daemon.api.get_lines('/uploads'), 'the first upload does not begin')
        with Exchange(API('127.0.0.1', port), 'PUT', '/add/set/second', [CHUNKED]) as second:
            second.send_beside([content], is_chunked=True)
            time.sleep(35)
            first.end_chunks()
            expect(second.answer().status == 200, 'the pipe has failed')
        daemon.expect_reads('set/second', content)


@mark('ci')
def clients_with_only_a_password_can_upload(bench):
    if not shutil.which('wget'):
        raise CheckSkipped('wget is not installed; run Scripts/prerequisites wget')
    daemon = bench.make_daemon()
    require_tokens(bench, [daemon])
    token, url = dict(daemon.start().api.headers)['Authorization'].split()[1], f'{daemon.api.url}/add/set'
    for words in (
        ['wget', '-qO-', '--user', 'any', '--password', token, '--method', 'PUT', '--body-file', __file__, f'{url}/a'],
        ['curl', '-fsS', '--anyauth', '-u', f'any:{token}', '-T', __file__, f'{url}/b'],
        ['curl', '-fsS', '--anyauth', '-u', f'any:{token}', '-F', f'file=@{__file__}', f'{url}/'],
    ):
        done = subprocess.run(words, capture_output=True, text=True)
        expect('"changed":true' in done.stdout, '%s fails: %s', words[0], done.stdout + done.stderr)
    daemon.stop()


@mark('ci')
def a_generated_client_uploads_lists_and_reads_a_nested_path(bench):
    python = install('openapi-python-client==0.29.1')
    with bench.daemon() as daemon, contextlib.chdir(bench.directory):
        (bench.directory / 'openapi.yaml').write_bytes(daemon.api.get('/openapi.yaml').body)
        (bench.directory / 'generator.yaml').write_text('post_hooks: []\n')
        generate = [python, '-m', 'openapi_python_client', 'generate', '--path', 'openapi.yaml', '--meta', 'none']
        for words in (
            [*generate, '--config', 'generator.yaml', '--output-path', 'ingestd_client'],
            [python, PROGRAMS / 'with_generated.py', daemon.api.url],
        ):
            done = subprocess.run(words, capture_output=True, text=True, env=os.environ | {'PYTHONPATH': '.'})
            expect(done.returncode == 0, '%s fails: %s', words[1:3], done.stdout + done.stderr)


CHECKS = [
    retrying_clients_store_a_whole_pipe_or_nothing_when_a_server_restarts,
    a_pipe_waits_for_an_upload_slot,
    a_checksum_in_a_trailer_is_verified_or_refused,
    malformed_uploads_are_told_what_to_change,
    an_idle_timeout_is_named_in_the_response_and_the_log,
    a_pipe_may_pause_behind_the_recipe_for_nginx,
    a_pipe_may_wait_for_a_slot_behind_the_recipe_for_haproxy,
    clients_with_only_a_password_can_upload,
    a_generated_client_uploads_lists_and_reads_a_nested_path,
]
