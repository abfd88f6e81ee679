"""The cluster secret is replaced without a loss of data or of service, and the old one opens nothing."""

import contextlib
import itertools
import shutil
import socket
import ssl
import subprocess
import threading

from calls import Refused
from catalog import mark
from cluster import Cluster, copies, dataset, expect_in_time, make_secret
from cluster_version import expect_newest_version
from daemon import expect
from disks.secure_servers import SecureServers
from durability.checks_runbooks import Runbook
from edit_model.faults import start_all
from edit_model.service import Service
from forms import random_bytes
from manual import Shell
from operations.rotation import ADD, DROP, USE, Rotation
from releases.checks_release import released_daemon
from s3_requests import S3Client
from standing import DISK_FAULTS, expects_errors
from trees import synchronize


@contextlib.contextmanager
def repeating(action):
    stop, failures = threading.Event(), []

    def repeat():
        try:
            while not stop.wait(0.5):
                action()
        except Exception as failure:
            failures.append(failure)

    (thread := threading.Thread(target=repeat)).start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    expect(not failures, 'a transfer failed: %s', failures)


class Writes:
    """Uploads with a list of addresses and S3 writes with retries, and what they have stored."""

    def __init__(self, bench, cluster, endpoints=None):
        self._endpoints = endpoints or cluster.endpoints.values()
        self._cluster, self._source, self._numbers = cluster, bench.directory / 'source', itertools.count()
        self._service, self._stored = Service(bench, self._endpoints), {}
        self._service.is_disrupted = True
        self._service.s3_write(S3Client.request, 'PUT', 'bucket')

    def write(self):
        name, client = f'f{next(self._numbers)}', self._cluster.client()
        content = random_bytes(name, 300_000)
        client.address = ','.join(endpoint.api.url for endpoint in self._endpoints)
        client.run('put', synchronize(self._source, {name: content}) / name, 'uploads/')
        self._service.s3_write(S3Client.request, 'PUT', f'bucket/{name}', body=content)
        self._stored[name] = content

    def continuing(self):
        return repeating(self.write)

    def expect_stored(self):
        for server in self._cluster.running:
            for name, content in self._stored.items():
                server.expect_reads(f'uploads/{name}', content)
                found = self._cluster.endpoints[server].s3.request('GET', f'bucket/{name}').body
                expect(found == content, 'the object %s differs', name)
        return len(self._stored)


def expect_note(server, text):
    """`None`: health must not mention a rotation."""

    def find():
        notes = [note for note in server.api.get_json('/health/report')['notes'] if 'being rotated' in note]
        return None if (not notes if text is None else notes and text in notes[0]) else f'the notes are {notes}'

    expect_in_time(find)


def completes_handshake(address, folder):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(folder / 'cert.pem', folder / 'key.pem')
    host, port = address.split(':')
    with socket.create_connection((host, int(port)), 30) as plain:
        try:
            with context.wrap_socket(plain) as secure:
                # With TLS 1.3, the server's verdict comes after the handshake.
                secure.sendall(b'GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n')
                return bool(secure.recv(100))
        except (ssl.SSLError, ConnectionError):
            return False


def access_of(copy, s3_credentials, cluster):
    """What a copy of a former server's directory gives access to."""
    server, program = cluster.peers[0], cluster.bench.options.daemon
    ports = ('LISTEN', 'ETCD_CLIENT_LISTEN', 'ETCD_PEER_LISTEN')
    found = {port: completes_handshake(server.environment['INGESTD_CLUSTER_' + port], copy / 'etcd') for port in ports}
    shutil.rmtree(joined := copy.with_name('joined'), ignore_errors=True)
    commands = {
        'join': [program, 'init', '--data', joined, '--join', server.address, '--secret-file', copy / 'cluster.secret'],
        'API certificate': ['openssl', 'verify', '-CAfile', cluster.authority, copy / 'api.crt'],
    }
    found |= {name: subprocess.run(words, capture_output=True).returncode == 0 for name, words in commands.items()}
    try:
        cluster.endpoint(server, s3_credentials).s3.request('GET', 'bucket')
        return found | {'S3': True}
    except Refused as refusal:
        return found | {'S3': refusal.status != 403}


@mark('full')
def a_rotation_under_load_expels_a_removed_server(bench):
    with SecureServers(bench) as cluster:
        writes, old, copy = Writes(bench, cluster), cluster.peers[2], bench.directory / 'stolen'
        writes.write()
        old.kill()
        shutil.copytree(old.directory, copy)
        cluster.dismiss(old)
        cluster.admit(cluster.new_server().start())
        client = cluster.client()
        client.run('peers', 'drain', old.name)
        client.run('status', '--wait', '90s')
        expect('cluster secret' in client.run('peers', 'rm', old.name)[1], 'peers rm does not mention the secret')
        start_all(cluster)
        credentials = dict(cluster.s3_credentials)
        expect(all((before := access_of(copy, credentials, cluster)).values()), 'before the rotation: %s', before)
        with writes.continuing():
            Rotation(cluster).rotate()
        expect(not any((after := access_of(copy, credentials, cluster)).values()), 'after the rotation: %s', after)
        expect_note(cluster.peers[0], None)
        bench.note = f'{writes.expect_stored()} uploads and S3 writes'


@mark('full')
def a_rotation_survives_kills_and_a_server_that_is_down(bench):
    with SecureServers(bench) as cluster:
        writes, rotation, absent = Writes(bench, cluster), Rotation(cluster), cluster.peers[2]
        writes.write()
        absent.kill()
        rotation.rotate(after_restart=writes.write, kills=True)
        rotation.apply_to_stopped(absent)
        start_all(cluster)
        expect_note(absent, None)
        writes.expect_stored()


@mark('full')
def mistakes_in_a_rotation_are_reversible(bench):
    with SecureServers(bench) as cluster:
        writes, rotation, (first, second, third) = Writes(bench, cluster), Rotation(cluster), cluster.peers
        rotation.create_secret()
        expect('secret add' in first.ingestd('secret', 'use', rotation.new_secret, status=None), 'use precedes add')
        rotation.step(ADD, first)
        expect_note(second, 'secret add NEW_FILE` on')
        cluster.distribute_authority(first)
        expect(len(list(first.directory.glob('api-ca-*.crt'))) == 2, 'the CAs are not in files of their own')

        # `use` before the others have added the secret
        refusal = first.ingestd('secret', 'use', rotation.new_secret, status=None)
        expect('would exclude' in refusal and (second.name in refusal or third.name in refusal), 'use: %s', refusal)
        first.ingestd('secret', 'use', '--force', rotation.new_secret)
        first.stop()
        first.spawn()
        first.wait_until_listening(ready=False)
        writes.write()
        logged = [line for line in first.log if 'etcd did not respond' in line or 'cluster information' in line]
        shown = first.api.get('/health/report').body.decode() + ''.join(logged)
        expect('BoringSSL' not in shown, 'source files of a library are shown: %s', shown)
        first.ingestd('secret', 'use', cluster.secret_file)
        first.restart()

        # Two different new secrets
        second.ingestd('secret', 'add', make_secret(bench.directory / 'other.secret'))
        second.restart()
        expect_note(third, 'different new secrets')
        writes.write()
        expect('secret drop' in second.ingestd('secret', 'add', rotation.new_secret, status=None), 'a third secret')
        second.ingestd('secret', 'drop')
        for server in second, third:
            rotation.step(ADD, server)
        expect_note(third, 'secret use NEW_FILE` on')

        # `drop` before the others use the secret
        first.ingestd('secret', 'use', rotation.new_secret)
        expect('secret use' in first.ingestd('secret', 'drop', status=None), 'drop precedes use')
        first.ingestd('secret', 'drop', '--force')
        first.stop()
        first.spawn()
        for server in second, third:
            rotation.step(USE, server)
        start_all(cluster)
        expect_note(first, 'secret drop` on')
        rotation.distribute_s3_keys()
        for server in second, third:
            rotation.step(DROP, server)
        start_all(cluster)
        expect_note(first, None)
        expect(not list(first.directory.glob('api-ca-*.crt')), 'the file of the old CA stays')
        writes.write()
        writes.expect_stored()
        trail = third.api.get_json('/audit?limit=1000')['entries']
        entries = [entry for entry in trail if 'secret' in entry['action']]
        steps = [entry['action'] for entry in entries if entry['details']['name'] == third.name]
        expect(sorted(steps) == ['peer.secret-add', 'peer.secret-drop', 'peer.secret-use'], 'audited: %s', entries)


@expects_errors(DISK_FAULTS)
@mark('full', reduced=True)
def old_backups_and_disks_recover_after_a_rotation(bench):
    with SecureServers(bench) as cluster:
        shell = Shell(bench)
        writes, rotation, (first, *others) = Writes(bench, cluster), Rotation(cluster, shell), cluster.peers
        writes.write()
        first.ingestd('backup', backup := bench.directory / 'backup')
        # This disk never sees the new secret.
        disk_id = (old_disk := others[0].disks[0]).id
        old_disk.unmount()
        others[0].expect_disks('failed', [disk_id])
        rotation.rotate_stopped()
        writes.write()
        review = Runbook(shell, 'A server was stolen', 'keys')
        expect('operator' in review.follow(0, first), 'the review lists no tokens')

        cluster.lose_ssd(first)
        first.ingestd('restore', backup)
        rotation.apply_to_stopped(first)
        start_all(cluster)
        writes.expect_stored()

        for server in cluster.peers:
            cluster.lose_ssd(server)
        old_disk.mount()
        for server in cluster.peers:
            # The file has only the secret, without the name of the cluster.
            flags = '--secret-file', rotation.new_secret, *server.init_flags, *server.disk_flags()
            server.ingestd('init', '--adopt', '--cluster', *flags)
        surveys = [bench.directory / f'{server.name}.survey' for server in others]
        for server, survey in zip(others, surveys, strict=True):
            server.ingestd('recover', '--survey', survey)
        first.ingestd('recover', '--from-disks', '--from-backup', backup, *[f'--with={path}' for path in surveys])
        first.start()
        for server in others:
            server.ingestd('recover', '--join', first.address)
            server.start()
        first.expect_disks(disks=cluster.disks)
        writes.expect_stored()


@mark('full')
def a_released_installation_rotates_after_its_upgrade(bench):
    with SecureServers(bench, program=released_daemon()) as cluster:
        writes, rotation = Writes(bench, cluster), Rotation(cluster)
        rotation.create_secret()
        for server in cluster.peers:
            writes.write()
            server.stop()
            server.program = str(bench.options.daemon)
            start_all(cluster)
        expect_newest_version(cluster.peers[0])
        writes.expect_stored()
        rotation.rotate()
        writes.write()
        writes.expect_stored()


@mark('ci')
def the_secret_rotates_with_an_external_etcd(bench):
    with Cluster(bench, peers=2) as cluster:
        files, new = dataset('before', 100_000), make_secret(bench.directory / 'new.secret')
        root, old = cluster.add(files, **copies(2)), shutil.copy(cluster.secret_file, bench.directory / 'old.secret')
        for peer in cluster.peers:
            expect_newest_version(peer)
            peer.arguments[1] = str(shutil.copy(old, peer.directory / 'own.secret'))
        for step, peer in itertools.product([['add', new], ['use', new], ['drop']], cluster.peers):
            words = [peer.program, 'secret', *step, '--data', peer.directory, *peer.arguments[:4]]
            done = subprocess.run(words, capture_output=True, text=True)
            expect(done.returncode == 0, '%s: %s', step, done.stderr)
            peer.restart()
            cluster.expect_up()
        cluster.peers.append(cluster.make_peer('late', secret_file=cluster.peers[0].arguments[1]))
        cluster.start()
        cluster.expect_reads(root, files)
        cluster.add(dataset('after', 100_000), through=2, **copies(3))


CHECKS = [
    a_rotation_under_load_expels_a_removed_server,
    a_rotation_survives_kills_and_a_server_that_is_down,
    mistakes_in_a_rotation_are_reversible,
    old_backups_and_disks_recover_after_a_rotation,
    a_released_installation_rotates_after_its_upgrade,
    the_secret_rotates_with_an_external_etcd,
]
