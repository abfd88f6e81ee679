"""Uploads in one request, from real HTTP clients and from raw connections."""
import base64
import contextlib
import gzip
import hashlib
import json
import pathlib
import shutil
import socket
import subprocess
import tarfile
import urllib.parse

from catalog import mark
from client import Client
from cluster import MIB
from daemon import CheckSkipped, eventually, expect, resident_bytes
from forms import Entry, Form, random_bytes
from manual import Shell, examples
from nginx import behind_recipe
from packages import install
from ports import free_port
from proxies import Proxy
from s3_clients import listening
from trees import synchronize
from wire import API, Exchange, WireError

GUIDE = 'docs/guides/streaming.md'
# Each of these programs takes the URL of a dataset. It posts the files in source/ as a form, puts large.bin and then
# broken.tar, and prints the body and the status of each response on a line of its own.
PROGRAMS = pathlib.Path(__file__).with_name('clients')
CHUNKED = ('Transfer-Encoding', 'chunked')


def prepare_clients():
    """Returns a Python with the client libraries."""
    if missing := [name for name in ('node', 'javac', 'go', 'lwp-request') if not shutil.which(name)]:
        raise CheckSkipped(
            f'{missing} are missing; run Scripts/prerequisites default-jdk-headless golang-go libwww-perl nodejs')
    return install('aiohttp==3.14.5', 'httpx==0.29.0', 'requests==2.34.2')


def write_inputs(directory):
    small = {f'f{number:03}.txt': b'row %d\n' % number for number in range(800)}
    synchronize(directory / 'source', small | {'c++ 50%.txt': b'text', 'video.bin': random_bytes('video', 8 * MIB)})
    (directory / 'large.bin').write_bytes(random_bytes('large', 12 * MIB))
    member = tarfile.TarInfo('member')
    member.size = 2 * MIB
    (directory / 'broken.tar').write_bytes(member.tobuf() + random_bytes('broken', 24 * MIB))


def expect_all_clients_upload(bench, daemon, address):
    python, url = prepare_clients(), urllib.parse.urlsplit(address)
    commands = {library: [python, PROGRAMS / 'with_python.py', library] for library in ('requests', 'httpx', 'aiohttp')}
    commands |= {
        'curl': ['bash', PROGRAMS / 'with_curl.sh'], 'fetch': ['node', PROGRAMS / 'with_fetch.mjs'],
        'java': ['java', PROGRAMS / 'WithJava.java'], 'go': ['go', 'run', PROGRAMS / 'with_go.go'],
        'lwp': ['perl', PROGRAMS / 'with_lwp.pl']}
    write_inputs(bench.directory)
    client = Client(bench, daemon.api)
    roots = [client.run('put', '-Q', bench.directory / name, 'cli')[0].strip() for name in ('source', 'large.bin')]
    for name, words in commands.items():
        with Proxy([API(url.hostname, url.port)]) as proxy:
            done = subprocess.run(
                [*words, f'{proxy.api.url}{url.path}/add/lab%2F{name}'], cwd=bench.directory, capture_output=True,
                text=True)
        lines = [line for line in done.stdout.splitlines() if line]
        expect(lines[1::2] == ['200', '200', '400'], '%s reports: %s %s', name, done.stdout, done.stderr)
        form, large, refusal = map(json.loads, lines[::2])
        expect([form['root'], large['root']] == roots, '%s stores other roots than put: %s', name, lines)
        expect(refusal['type'].endswith('bad-archive'), '%s gets the refusal %s', name, refusal)
        # A second curl sends the refused request, because each process has one standard input.
        expect(proxy.count == 1 + (name == 'curl'), '%s has opened %d connections', name, proxy.count)
    eventually(lambda: not daemon.api.get_lines('/uploads'), 'a refused upload stays open')


@mark('ci')
def common_http_clients_store_the_root_of_put(bench):
    with bench.daemon() as daemon:
        expect_all_clients_upload(bench, daemon, daemon.api.url)


@mark('ci')
def common_http_clients_upload_through_nginx(bench):
    with bench.daemon() as daemon:
        expect_all_clients_upload(bench, daemon, behind_recipe(bench, daemon.api))


@mark('ci')
def the_examples_of_the_streaming_guide_upload_their_input(bench):
    python = prepare_clients()
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)
        shell.write_sample_files()
        dump = shell.directory / '.build/release/pg_dump'
        dump.write_text('#!/bin/sh\necho "dump $$"; exit ${DUMP_STATUS:-0}\n')
        dump.chmod(0o755)
        shell.run(''.join(examples(GUIDE, 'One request')))
        shell.run('ingest-cli get trees/dataset -o copy; diff -r dataset copy; ingest-cli cat notes/2027/b.txt')
        for job in examples(GUIDE, 'A nightly job'):
            for status, growth in (1, 0), (0, 1):
                count = len(daemon.api.get_lines('/catalog/backups/versions'))
                shell.run(f'export API=$INGEST_API DUMP_STATUS={status}\n{job}\ntrue', interpreter=['bash'])
                versions = daemon.api.get_lines('/catalog/backups/versions')
                expect(len(versions) == count + growth, 'after status %d, %s leaves %s', status, job, versions)
            for status, name in (1, 'truncated.sql'), (0, 'complete.sql'):
                dated = job.replace('db.sql', name)
                shell.run(f'export API=$INGEST_API DUMP_STATUS={status}\n{dated}\ntrue', interpreter=['bash'])
            expect('truncated' not in shell.run('ingest-cli ls backups'), '%s commits the file of a failed run', job)
            expect(not daemon.api.get_lines('/drafts'), '%s leaves the draft of a failed run', job)
        programs = ('python', 'up.py', python), ('js', 'up.mjs', 'node'), ('java', 'Up.java', 'java')
        # The programs send no token.
        for language, file, program in () if bench.shell_environment else programs:
            code, = examples(GUIDE, 'From a program', [language])
            (shell.directory / file).write_text(code.replace('http://127.0.0.1:9094', daemon.api.url))
            expect('bafy' in shell.run(f'{program} {file}'), 'the %s example prints no root', language)
            shell.run('ingest-cli cat backups/big.tar | cmp - big.tar; ingest-cli rm backups/big.tar')


def every_listener_ignores_upgrade_offers_and_closes_tunnels(bench):
    environment, s3 = listening()
    others = {name: API('127.0.0.1', free_port()) for name in ('GATEWAY', 'API_COMPATIBILITY')}
    environment |= {f'INGESTD_{name}_LISTEN': f'127.0.0.1:{api.port}' for name, api in others.items()}
    offer = [('Connection', 'Upgrade'), ('Upgrade', 'h2c')]

    def is_listening(api):
        with contextlib.suppress(WireError):
            return api.get('/').status

    with bench.daemon(environment=environment) as daemon:
        for api in daemon.api, s3, *others.values():
            status = eventually(lambda: is_listening(api), 'a listener does not start')
            with Exchange(api, 'GET', '/', offer, keeps_open=True) as exchange:
                statuses = [exchange.answer().status]
                exchange.send(2 * api.head('GET', '/', offer, keeps_open=True))
                statuses += [exchange.answer().status, exchange.answer().status]
            expect(statuses == [status] * 3, 'port %d responds with %s', api.port, statuses)
            with Exchange(api, 'CONNECT', f'127.0.0.1:{api.port}', keeps_open=True) as exchange:
                expect(exchange.answer().status >= 400, 'CONNECT is accepted')
                before = resident_bytes(daemon.process.pid)
                with contextlib.suppress(WireError, ConnectionError):
                    exchange.send(bytes(128 * MIB))
                    growth = resident_bytes(daemon.process.pid) - before
                    expect(growth < 32 * MIB, 'port %d keeps %d bytes after CONNECT', api.port, growth)
                    expect(not exchange.socket.recv(1), 'port %d responds within a tunnel', api.port)


def a_put_that_is_cut_or_stalls_stores_nothing(bench):
    with bench.daemon(environment={'INGESTD_API_IDLE_TIMEOUT': '2s'}) as daemon:
        for framing in CHUNKED, ('Content-Length', '1000'), ('Content-Length', str(8 * MIB)):
            for is_cut in True, False:
                with Exchange(daemon.api, 'PUT', '/add/set/f', [framing]) as exchange:
                    (exchange.send_chunk if framing == CHUNKED else exchange.send)(b'the first part')
                    if is_cut:
                        exchange.socket.shutdown(socket.SHUT_WR)
                    with contextlib.suppress(WireError):
                        expect(exchange.answer().status >= 400, 'a truncated body is acknowledged')
        eventually(lambda: b'\ningestd_uploads_active 0\n' in daemon.api.get('/metrics').body, 'an upload continues')
        daemon.expect_empty()


@mark('ci')
def progress_lines_continue_while_the_body_pauses(bench):
    form = Form([Entry('f', b'content')])
    with bench.daemon() as daemon, Exchange(daemon.api, 'POST', '/add?progress=true', [form.header, CHUNKED]) as call:
        call.send_chunk(form.bytes[:20])
        pieces = call.answer_pieces(call.answer_head())
        expect(json.loads(next(pieces))['cid'] is None, 'the first line is no progress')
        call.send_chunk(form.bytes[20:])
        call.end_chunks()
        expect(json.loads(b''.join(pieces).splitlines()[-1])['root'], 'the last line is not the root')


def a_declared_checksum_is_verified(bench):
    def checksums(body):
        md5, sha256, sha512 = (
            base64.b64encode(hashlib.new(name, body).digest()).decode() for name in ('md5', 'sha256', 'sha512'))
        return [
            ('Content-MD5', md5), ('Content-Digest', f'sha-256=:{sha256}:'),
            ('Repr-Digest', f'crc32c=:AAAAAA==:, sha-512=:{sha512}:')]

    unusable = [('Content-MD5', 'hex'), ('Content-Digest', 'crc32c=:AAAAAA==:'), ('Content-Digest', 'sha-256')]
    bodies = [(b'', []), (random_bytes('body', 2 * MIB), []), (gzip.compress(b'text'), [('Content-Encoding', 'gzip')])]
    with bench.daemon() as daemon:
        for body, headers in bodies:
            for header in checksums(body + b'x') + unusable:
                answer = daemon.api.request('PUT', '/add/set/f', [*headers, header], body)
                expect(answer.status == 400 and header[0].encode() in answer.body, '%s gets %s', header, answer)
        daemon.expect_empty()
        for body, headers in bodies:
            answer = daemon.api.request('PUT', '/add/set/f', headers + checksums(body), body)
            expect(answer.status == 200, 'correct checksums get %s', answer)


def a_form_with_a_text_field_is_refused(bench):
    with bench.daemon() as daemon:
        for fields in ['-Ffile=a.txt'], [f'-Ffile=@{__file__}', '-Ffile=b.txt']:
            said = subprocess.check_output(['curl', '-s', *fields, f'{daemon.api.url}/add/set/'], text=True)
            expect('including the @' in said, '%s gets %s', fields, said)
        daemon.expect_empty()


def a_put_to_a_version_creates_no_dataset(bench):
    with bench.daemon() as daemon:
        for name in 'mail@example.org', 'mail', 'mail@example.org':
            answer = daemon.api.request('PUT', f'/add/{name}/f', [], b'text')
            expect(answer.status == 200, '%s gets %s', name, answer)
        for name in 'mail@1', 'mail@latest':
            answer = daemon.api.request('PUT', f'/add/{name}/f', [], b'other')
            expect(answer.status == 400 and b'omit @VERSION' in answer.body, '%s gets %s', name, answer)
        expect(len(daemon.api.get_lines('/catalog')) == 2, 'a dataset hides a version')


def a_reused_idempotency_key_gets_a_warning(bench):
    with bench.daemon() as daemon:
        first, second = (
            daemon.api.request('PUT', '/add/set/f', [('Idempotency-Key', 'key')], body).json for body in (b'1', b'2'))
        expect('warning' not in first and first['root'] == second['root'], 'the responses are %s and %s', first, second)
        expect('body was ignored' in second.get('warning', ''), 'the repetition gets %s', second)


CHECKS = [
    common_http_clients_store_the_root_of_put, common_http_clients_upload_through_nginx,
    the_examples_of_the_streaming_guide_upload_their_input, every_listener_ignores_upgrade_offers_and_closes_tunnels,
    a_put_that_is_cut_or_stalls_stores_nothing, progress_lines_continue_while_the_body_pauses,
    a_declared_checksum_is_verified, a_form_with_a_text_field_is_refused, a_put_to_a_version_creates_no_dataset,
    a_reused_idempotency_key_gets_a_warning]
