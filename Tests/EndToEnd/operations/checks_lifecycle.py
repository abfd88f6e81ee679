"""Starting, stopping, and being killed."""
import base64
import contextlib
import os
import pathlib
import re
import socket
import ssl
import subprocess
import threading
import time

from catalog import mark
from client import REFUSED, Client
from cluster import Cluster, make_secret
from daemon import CheckSkipped, eventually, expect
from forms import Added, Entry, Form, add, random_bytes
from standing import expects_errors
from wire import API, Exchange, WireError, query

MIB = 1 << 20


class Sending:
    """An upload that goes on beside the check."""

    def __init__(self, api, pieces, **parameters):
        form = Form([Entry('f', pieces)])
        self.exchange = Exchange(api, 'POST', query('/add', **parameters), [form.header, ('Transfer-Encoding', 'chunked')])
        self.added = None
        self.exchange.send_beside(form, is_chunked=True)
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self):
        with contextlib.suppress(WireError, ValueError):
            self.added = Added(self.exchange.answer())

    def wait(self, seconds=120):
        """What the answer says; None when the connection ended without one."""
        self._reader.join(seconds)
        expect(not self._reader.is_alive(), 'no answer and no end of the connection after %d seconds', seconds)
        self.exchange.close()
        return self.added


@mark('full')
def a_kill_at_any_moment_leaves_nothing_of_an_upload(bench):
    base, size, rounds = random_bytes('base', 5 * MIB), 24 * MIB, bench.options.kills
    daemon = bench.make_daemon().start()
    kept = add(daemon.api, [Entry('f', base)], shard_size=MIB).root
    committed = 0
    for number in range(rounds):
        new = bench.random.randbytes(size)
        # Every third upload begins with the shards of the root that must stay.
        content = base + new if number % 3 == 0 else new
        moment = bench.random.choice(('during', 'during', 'after'))
        stop_after = bench.random.randrange(len(content)) if moment == 'during' else len(content)
        delay = bench.random.uniform(0, 0.03 if moment == 'during' else 0.3)
        reached, is_sent = threading.Event(), threading.Event()

        def pieces():
            for start in range(0, len(content), MIB // 4):
                if start >= stop_after:
                    reached.set()
                yield content[start:start + MIB // 4]
            is_sent.set()
            reached.set()

        sending = Sending(daemon.api, pieces(), shard_size=2 * MIB, name='round %d' % number)
        where = 'round %d, killed %.0f ms after %d of %d bytes' % (number, delay * 1000, stop_after, len(content))
        expect(reached.wait(60), '%s: the upload stands still', where)
        time.sleep(delay)
        daemon.kill()
        answered = sending.wait()
        daemon.start()
        daemon.expect_agreement()
        pins = daemon.pins()
        expect(kept in pins, '%s: the root of before is gone', where)
        daemon.expect_reads(kept, base)
        new_roots = set(pins) - {kept}
        if answered and answered.root:
            expect(new_roots == {answered.root}, '%s: root %s was answered, pinned is %s', where, answered.root, new_roots)
        if new_roots:
            # Committed, whether or not the answer came through; then all of it must be there.
            expect(is_sent.is_set(), '%s: an unfinished upload is pinned', where)
            committed += 1
            root, = new_roots
            daemon.expect_reads(root, content)
            daemon.unpin(root)
        daemon.expect_agreement()
        expect(set(daemon.pins()) == {kept}, '%s: pinned are %s', where, list(daemon.pins()))
    daemon.unpin(kept)
    daemon.expect_empty()
    daemon.stop()
    bench.note = '%d kills, %d of them after the commit' % (rounds, committed)


# ---- configuration

def expect_refusal(daemon, *words, listen='127.0.0.1:0'):
    """The daemon must end with an error that has the words."""
    daemon.spawn(listen)
    status = daemon.wait()
    expect(status not in (0, None) and status > 0, 'the daemon ended with status %s:\n%s', status, daemon.log_text)
    expect(daemon.api is None, 'the daemon listened')
    for word in words:
        expect(word in daemon.log_text, 'the error does not say %r:\n%s', word, daemon.log_text)


@mark('ci')
def check_config_prints_the_settings_or_what_is_wrong_with_them(bench):
    path = bench.directory / 'settings.yaml'

    def check(text, *flags):
        path.write_text(text)
        done = subprocess.run(
            [bench.options.daemon, 'check-config', '--config', path, *flags], stdin=subprocess.DEVNULL,
            capture_output=True, text=True, env={'INGESTD_PEER_NAME': 'from environment'})
        return done.returncode, done.stdout + done.stderr

    status, told = check('storage:\n  capacity: 11MiB\n', '--listen', '127.0.0.1:1')
    lines = {'storage.capacity: 11MiB', 'peer.name: from environment', 'api.listen: 127.0.0.1:1', 'api.max-uploads: auto'}
    expect(status == 0 and lines <= set(told.splitlines()), 'of good settings it says %s %s', status, told)
    status, told = check('data:\n  memory: 1MiB\n', '--memory', '192MiB')
    expect(status == 0 and 'data.memory: 192MiB' in told.splitlines(), 'with --memory it says %s %s', status, told)
    for text, word in (('data:\n  memory: 1PiB\n', 'data.memory'), ('storage:\n  capacity: much\n', 'storage.capacity'),
                       ('api:\n  token-file: /none\n', '/none')):
        status, told = check(text)
        expect(status not in (0, None) and word in told, 'of %r it says %s %s', text, status, told)


@mark('ci')
def init_keeps_the_settings_that_are_there(bench):
    daemon = bench.make_daemon()
    daemon.directory.mkdir()
    (daemon.directory / 'ingestd.yaml').write_text('storage:\n  capacity: 11MiB\n')
    daemon.start()
    expect((got := daemon.storage()['capacity_bytes']) == 11 * MIB, 'the capacity is %s', got)
    daemon.stop()


@mark('ci')
def a_state_that_is_lost_takes_no_shards_with_it(bench):
    content, aside = random_bytes('lost state', 3 * MIB), bench.directory / 'aside'
    daemon = bench.make_daemon().start()
    root = add(daemon.api, [Entry('f', content)], shard_size=MIB).root
    daemon.stop()
    shards, roots = daemon.names('shards'), daemon.names('roots')
    aside.mkdir()
    for path in daemon.directory.glob('state.sqlite*'):
        path.rename(aside / path.name)
    expect_refusal(daemon, 'state.sqlite', '%d shards' % len(shards), 'ingestd rebuild')
    expect((daemon.names('shards'), daemon.names('roots')) == (shards, roots), 'files were removed')
    for path in daemon.directory.glob('state.sqlite*'):
        path.unlink()
    for path in aside.iterdir():
        path.rename(daemon.directory / path.name)
    daemon.start()
    daemon.expect_reads(root, content)
    daemon.expect_agreement()
    daemon.stop()


@mark('ci')
def another_copy_of_a_shard_is_taken_for_the_one_that_is_missing(bench):
    content = random_bytes('another copy', MIB)
    daemon = bench.make_daemon().start()
    root = add(daemon.api, [Entry('f', content)]).root
    daemon.stop()
    path, = daemon.shard_paths
    path.rename(path.with_name(path.name.replace('.0-', '.7-')))
    daemon.start()
    daemon.expect_reads(root, content)
    daemon.expect_agreement()
    daemon.stop()
    expect(daemon.shard_paths == [path], 'there are %s', daemon.shard_paths)


@mark('ci')
def a_second_daemon_on_a_data_directory_is_refused(bench):
    with bench.daemon() as first:
        second = bench.make_daemon(directory=first.directory)
        expect_refusal(second, str(first.process.pid))
        root = add(first.api, [Entry('f', b'still works')]).root
        first.expect_reads(root, b'still works')
    # A lock of a dead process is none.
    first.start()
    first.kill()
    first.start()
    first.expect_reads(root, b'still works')
    first.stop()


@mark('ci')
def a_port_that_is_taken_is_named_with_its_setting(bench):
    with socket.socket() as other:
        other.bind(('127.0.0.1', 0))
        other.listen()
        address = '127.0.0.1:%d' % other.getsockname()[1]
        expect_refusal(bench.make_daemon(), address, 'Address already in use', 'api.listen', listen=address)
        secret = make_secret(bench.directory / 'secret')
        peer = bench.make_daemon('--cluster-secret', str(secret), '--etcd', 'http://127.0.0.1:9', '--peer-listen', address)
        expect_refusal(peer, address, 'Address already in use', 'cluster.listen')


def make_certificate(directory):
    certificate, key = directory / 'certificate.pem', directory / 'key.pem'
    try:
        subprocess.run(
            ['openssl', 'req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '2', '-subj', '/CN=localhost',
             '-addext', 'subjectAltName=DNS:localhost', '-keyout', str(key), '-out', str(certificate)],
            stdin=subprocess.DEVNULL, capture_output=True, check=True)
    except FileNotFoundError:
        raise CheckSkipped('there is no openssl') from None
    return certificate, key


@mark('ci')
def listening_beyond_loopback_takes_tls_and_a_token(bench):
    certificate, key = make_certificate(bench.directory)
    token_file, token = bench.directory / 'token', 'a-token-of-24-characters'
    token_file.write_text(token + '\n')
    tls_flags = ['--tls-certificate', str(certificate), '--tls-key', str(key)]
    token_flags = ['--token-file', str(token_file)]
    everywhere = '0.0.0.0:0'
    expect_refusal(bench.make_daemon(), everywhere[:7], 'TLS', listen=everywhere)
    expect_refusal(bench.make_daemon(*token_flags), 'TLS', listen=everywhere)
    expect_refusal(bench.make_daemon(*tls_flags), 'token', listen=everywhere)
    expect_refusal(bench.make_daemon(*tls_flags[:2], *token_flags), 'api.tls-key', listen=everywhere)

    trust = ssl.create_default_context(cafile=str(certificate))
    authorized = [('Authorization', 'Bearer ' + token)]
    daemon = bench.make_daemon(*tls_flags, *token_flags, headers=authorized, tls=trust).start(everywhere)
    content = random_bytes('tls', 3 * MIB)
    root = add(daemon.api, [Entry('f', content)], is_chunked=True, shard_size=MIB).root
    expect(root, 'an upload over TLS failed')
    daemon.expect_reads(root, content)
    for headers in ((), [('Authorization', 'Bearer ' + token[:-1] + 'x')], [('Authorization', token)]):
        api = API(daemon.api.host, daemon.api.port, headers, trust)
        for method, path in (('GET', '/id'), ('GET', '/ipfs/' + root), ('DELETE', '/pins/' + root), ('GET', '/metrics')):
            answer = api.request(method, path)
            expect(answer.status == 401 and answer.json.get('code') == 401, '%s %s with %s: %s', method, path, headers, answer)
            expect(answer.headers.get('www-authenticate'), 'a 401 without WWW-Authenticate')
        refused = add(api, [Entry('f', b'no')])
        expect(refused.answer.status == 401, 'an upload with %s: %s', headers, refused)
        expect(api.get('/livez').status == 200, '/livez asks for a token')
    expect(list(daemon.pins()) == [root], 'pinned are %s', list(daemon.pins()))
    old = ssl.create_default_context(cafile=str(certificate))
    old.minimum_version, old.maximum_version = ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1
    old.set_ciphers('ALL:@SECLEVEL=0')
    with socket.create_connection((daemon.api.host, daemon.api.port)) as connection:
        try:
            old.wrap_socket(connection, server_hostname='localhost')
        except ssl.SSLError as error:
            expect('PROTOCOL_VERSION' in str(error), 'TLS 1.1 was refused for: %s', error)
        else:
            expect(False, 'TLS 1.1 was taken')
    plain = API(daemon.api.host, daemon.api.port, authorized, timeout=10)
    with contextlib.suppress(WireError):
        expect(plain.get('/id').status >= 400, 'a request without TLS was answered')
    daemon.stop()


@expects_errors('reload failed')
@mark('ci')
def a_renewed_certificate_is_shown_without_a_restart(bench):
    shown, key = make_certificate(bench.directory)
    token_file = bench.directory / 'token'
    token_file.write_text('a-token-of-24-characters')
    (bench.directory / 'renewed').mkdir()
    renewed, its_key = make_certificate(bench.directory / 'renewed')
    flags = ['--tls-certificate', str(shown), '--token-file', str(token_file), '--tls-key']
    expect_refusal(bench.make_daemon(*flags, str(its_key)), 'the key of the certificate in', 'api.tls-key')
    former = ssl.create_default_context(cafile=str(shown))
    with bench.daemon(*flags, str(key), tls=former) as daemon:
        def answers(trust):
            try:
                return API(daemon.api.host, daemon.api.port, tls=trust).get('/livez').status == 200
            except WireError:
                return False

        latter = ssl.create_default_context(cafile=str(renewed))
        expect(answers(former) and not answers(latter), 'another certificate is shown than the one of the settings')
        # The one file comes before the other; until then both stay what they were.
        os.replace(renewed, shown)
        eventually(lambda: 'keeping the previous certificates' in ''.join(daemon.log), 'nobody says that the key is another one')
        expect(answers(former), 'a certificate is shown without its key')
        os.replace(its_key, key)
        eventually(lambda: answers(latter), 'the renewed certificate is not shown')


# ---- stopping

@mark('ci')
def stopping_finishes_or_ends_uploads_and_restarts_clean(bench):
    content = random_bytes('stopping', 12 * MIB)
    outcomes = {'root': 0, 'error': 0, 'cut': 0}
    daemon = bench.make_daemon(environment={'INGESTD_API_IDLE_TIMEOUT': '5s'})
    for number in range(6):
        daemon.start()
        stop_after = bench.random.randrange(len(content))
        is_stalling = number % 3 == 2
        reached, ended = threading.Event(), threading.Event()

        def pieces():
            for start in range(0, len(content), MIB // 8):
                if start >= stop_after:
                    reached.set()
                    if is_stalling:     # a client that says no more and does not go away
                        ended.wait(100)
                        return
                yield content[start:start + MIB // 8]
            reached.set()

        sending = Sending(daemon.api, pieces(), shard_size=2 * MIB)
        expect(reached.wait(60), 'the upload stands still')
        daemon.stop()
        ended.set()
        added = sending.wait()
        outcomes['root' if added and added.root else 'error' if added else 'cut'] += 1
        daemon.start()
        pins = set(daemon.pins())
        expect(pins == ({added.root} if added and added.root else set()), 'answered was %s, pinned is %s', added, pins)
        for root in pins:
            daemon.expect_reads(root, content)
            daemon.unpin(root)
        daemon.expect_empty()
        daemon.stop()
    bench.note = ', '.join('%d %s' % (count, kind) for kind, count in outcomes.items())


@mark('ci')
def idle_connections_do_not_hold_up_stopping(bench):
    daemon = bench.make_daemon().start()
    quiet = daemon.api.connect()
    begun = daemon.api.connect()
    begun.sendall(b'GET /id HTTP/1.1\r\nHost: here\r\n')
    kept = daemon.api.connect()
    kept.sendall(b'GET /livez HTTP/1.1\r\nHost: here\r\n\r\n')
    expect(kept.recv(4096).startswith(b'HTTP/1.1 200'), 'no answer on a connection that is kept')
    start = time.monotonic()
    daemon.stop()
    seconds = time.monotonic() - start
    for connection in (quiet, begun, kept):
        connection.close()
    expect(seconds < 60, 'stopping took %.0f seconds', seconds)
    bench.note = '%.1f s' % seconds


def operations():
    """(method, path, scopes of which a token needs one) of all that the description of the API has."""
    description = pathlib.Path(__file__).resolve().parents[3] / 'Sources' / 'WebAssets' / 'Description' / 'openapi.yaml'
    path = method = None
    for line in description.read_text().split('\ncomponents:')[0].splitlines():
        if match := re.fullmatch(r'  (/\S*):', line):
            path, method = re.sub(r'{\w+}', 'x', match[1]), None
        elif match := re.fullmatch(r'    (get|head|post|put|patch|delete|options):', line):
            method = match[1].upper()
            if path in OPEN_PATHS:
                yield method, path, ()
        elif match := re.fullmatch(r'      security: \[{token: \[([a-z, ]+)]}]', line):
            yield method, path, match[1].split(', ')


# Whoever asks for these says nothing and hears nothing that a token protects.
OPEN_PATHS = '/', '/livez', '/readyz', '/ui/', '/openapi.yaml'


@expects_errors('reload failed')
def a_token_is_good_for_its_scopes_until_it_ends(bench):
    tokens = {name: 'a-token-for-%s-only' % name for name in ('read', 'ingest', 'metrics', 'admin')}
    path = bench.directory / 'tokens'

    def save(*lines):
        path.write_text('# who, what, until when\n' + ''.join(line + '\n' for line in lines))

    save(*('%s %s' % (token, name) for name, token in tokens.items()), 'an-old-token-of-2020 admin 2020-01-01T00:00:00Z')
    with bench.daemon('--token-file', str(path)) as daemon:
        def status(request, *fields):
            return daemon.api.request(*request.split(), list(fields)).status

        def bearer(token):
            return 'Authorization', 'Bearer ' + token

        found = list(operations())
        expect(len(found) > 40, 'the description has %d operations', len(found))
        for method, place, scopes in found:
            request = '%s %s' % (method, place)
            for name, token in tokens.items():
                told, is_allowed = status(request, bearer(token)), not scopes or name == 'admin' or name in scopes
                expect((told not in (401, 403)) == is_allowed, '%s with a token for %s: %d', request, name, told)
            expect((status(request) != 401) == (not scopes), '%s without a token', request)
        expect(status('GET /pins', bearer('an-old-token-of-2020')) == 401, 'a token that has ended is good')
        basic = base64.b64encode(('user:' + tokens['read']).encode()).decode()
        expect(status('GET /pins', ('Authorization', 'Basic ' + basic)) == 200, 'a password is no token')
        asked = daemon.api.get('/ipfs/bafkqaaa').headers['www-authenticate']
        expect('Basic' in asked, 'who has only a password is asked for %s', asked)
        own = bench.directory / 'own'
        own.write_text(tokens['ingest'])
        out, _ = Client(bench, daemon.api).run('doctor', '--token-file', own)
        expect('health is unknown' in out, 'with a token that can add, the doctor says %s', out)
        # One is taken back while the daemon runs; a malformed line does not affect the tokens that are still listed.
        save(tokens['admin'])
        eventually(lambda: status('GET /pins', bearer(tokens['read'])) == 401, 'a token that was taken back is good')
        save(tokens['admin'], 'short')
        eventually(lambda: 'keeping the previous tokens' in ''.join(daemon.log), 'nobody says that the file is wrong')
        expect(status('GET /pins', bearer(tokens['admin'])) == 200, 'nobody may do anything any more')
        bench.note = '%d operations' % len(found)


def a_page_of_another_site_can_do_nothing(bench):
    with bench.daemon(environment={'INGESTD_API_NAMES': 'ingest.example, other.example'}) as daemon:
        own = '%s:%d' % (daemon.api.host, daemon.api.port)

        def status(request, host=own, **fields):
            words = ['%s HTTP/1.1' % request, 'Host: ' + host, 'Connection: close', 'Content-Length: 0']
            with daemon.api.connect() as connection:
                connection.sendall('\r\n'.join(words + ['%s: %s' % (name.replace('_', '-'), value)
                                                        for name, value in fields.items()] + ['', '']).encode())
                return int(connection.makefile('rb').readline().split()[1])

        change = 'POST /modes/read-only'
        for fields in ({'Sec_Fetch_Site': 'cross-site'}, {'Sec_Fetch_Site': 'same-site'}, {'Origin': 'http://evil.example'},
                       {'Origin': 'null'}, {'Origin': 'http://127.0.0.1:1'}):
            expect(status(change, **fields) == 403, 'a page of another site changes something: %s', fields)
            expect(status('GET /pins', **fields) == 200, 'a page of another site is not given what it cannot read: %s', fields)
        # Whose name was made to mean this machine.
        for host in 'evil.example', 'evil.example:%d' % daemon.api.port, 'localhost.evil.example', 'ingest.example.evil':
            expect(status('GET /pins', host) == 403, 'a page of %s reads', host)
        for host in own, 'localhost', 'LOCALHOST:80', 'a.localhost', '[::1]:80', 'ingest.example', 'Other.Example.:80':
            expect(status('GET /pins', host) == 200, 'it does not answer to %s', host)
        for fields in {}, {'Sec_Fetch_Site': 'same-origin'}, {'Sec_Fetch_Site': 'none'}, {'Origin': 'http://' + own}:
            expect(status(change, **fields) == 200, 'its own page, or a program, changes nothing: %s', fields)


@mark('ci')
def with_a_token_no_more_is_stored_than_its_quota(bench):
    limited, unlimited, path = 'a-token-with-a-quota', 'a-token-without-one', bench.directory / 'tokens'
    path.write_text('%s read,ingest quota=5MiB\n%s admin\n' % (limited, unlimited))
    own = bench.directory / 'own'
    own.write_text(limited)
    files = [bench.directory / name for name in 'ab']
    for file in files:
        file.write_bytes(random_bytes(file.name, 3 * MIB))
    with bench.daemon('--token-file', str(path), headers=[('Authorization', 'Bearer ' + unlimited)]) as daemon:
        api, client = daemon.api, Client(bench, daemon.api)
        user = API(api.host, api.port, [('Authorization', 'Bearer ' + limited)])
        first, second = (Entry(file.name, file.read_bytes()) for file in files)
        root = add(user, [first]).root
        expect(root, 'what the quota allows is refused')
        for what, content in ('another file', [second]), ('one file after the other', [first, second]):
            told = add(user, content, shard_size=MIB + 100_000).error
            expect(told and told['code'] == 403 and '5 MiB' in told['message'], '%s: %s', what, told)
        _, error = client.run('add', '--token-file', own, files[1], status=REFUSED)
        expect('5 MiB' in error, 'the client says %s', error)
        long = bench.directory / 'long'
        long.write_bytes(random_bytes('long', 20 * MIB))
        client.run('add', '--token-file', own, long, status=REFUSED)
        expect(not api.get_lines('/uploads'), 'a source that is known to exceed the quota has opened an upload')
        expect(add(api, [second]).root, 'another token has the same quota')
        daemon.unpin(root)
        client.run('add', '--token-file', own, files[1])
        daemon.expect_agreement()


@mark('ci')
def a_token_of_the_cluster_is_good_on_every_peer_until_it_is_taken_back(bench):
    own = bench.directory / 'own'
    own.write_text('a-token-of-the-operator')
    with Cluster(bench, peers=0) as cluster:
        for name in 'p0', 'p1':
            peer = cluster.make_peer(name, '--token-file', str(own))
            peer.headers = [('Authorization', 'Bearer a-token-of-the-operator')]
            cluster.peers.append(peer)
        cluster.start()
        one, other = (Client(bench, peer.api) for peer in cluster.peers)
        made, _ = one.run('tokens', 'add', 'ingest,read', '--name', 'a pipeline', '--quota', '5MiB')
        listed, _ = other.run('tokens')
        expect(made.strip() not in listed and 'a pipeline' in listed and '5 MiB' in listed, 'tokens are listed as %s', listed)
        users = [API(peer.api.host, peer.api.port, [('Authorization', 'Bearer ' + made.strip())]) for peer in cluster.peers]
        expect(users[1].request('GET', '/tokens').status == 403, 'a token for uploads lists tokens')
        root = add(users[1], [Entry('f', random_bytes('tokens', 3 * MIB))]).root
        expect(root and users[0].request('GET', '/pins/' + root).status == 200, 'the token is good on one peer only')
        told = add(users[0], [Entry('f', random_bytes('more', 3 * MIB))]).error
        expect(told and told['code'] == 403 and '5 MiB' in told['message'], 'its quota holds on one peer only: %s', told)
        other.run('tokens', 'rm', listed.splitlines()[1].split()[0])
        eventually(lambda: users[0].request('GET', '/pins').status == 401, 'a token that was taken back is good')
        _, error = other.run('tokens', 'rm', '00000000', status=REFUSED)
        expect('no cluster-wide token' in error, 'the client says %s', error)


CHECKS = [
    a_token_is_good_for_its_scopes_until_it_ends, a_page_of_another_site_can_do_nothing, with_a_token_no_more_is_stored_than_its_quota,
    a_token_of_the_cluster_is_good_on_every_peer_until_it_is_taken_back,
    a_kill_at_any_moment_leaves_nothing_of_an_upload,
    check_config_prints_the_settings_or_what_is_wrong_with_them,
    init_keeps_the_settings_that_are_there,
    a_state_that_is_lost_takes_no_shards_with_it, another_copy_of_a_shard_is_taken_for_the_one_that_is_missing,
    a_second_daemon_on_a_data_directory_is_refused,
    a_port_that_is_taken_is_named_with_its_setting,
    listening_beyond_loopback_takes_tls_and_a_token, a_renewed_certificate_is_shown_without_a_restart,
    stopping_finishes_or_ends_uploads_and_restarts_clean,
    idle_connections_do_not_hold_up_stopping]
