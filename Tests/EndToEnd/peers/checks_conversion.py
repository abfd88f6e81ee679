"""`init --cluster` converts a standalone daemon in place into the first server of a cluster."""
import json
import shutil
import signal

from calls import bearer, call
from catalog import mark
from client import Client
from cluster import MIB, Peer, dataset, entries
from daemon import expect
from disks.servers import Server, Servers, WithDisks
from durability.checks_damage import forget_state
from durability.checks_disk import debug_daemon
from forms import add
from ports import free_port
from release_fixtures import expect_usable
from releases.checks_release import server_fixture, standalone_fixture
from s3_requests import S3Client
from uploads.checks_resume import Resumable
from wire import API, trusting

FILES = dataset('conversion', 5 * MIB, 100)


class Convertible(Server, Peer):
    """A standalone daemon that may later listen for peers too."""


class Released(WithDisks, Peer):
    """The same for a directory that a release has written."""


def listen_for_peers(daemon):
    daemon.environment |= {
        f'INGESTD_CLUSTER{name}_LISTEN': f'127.0.0.1:{free_port()}' for name in ('', '_ETCD_CLIENT', '_ETCD_PEER')}


def s3_of(server, credentials):
    port = int(server.environment['INGESTD_S3_LISTEN'].rpartition(':')[2])
    return S3Client(API('127.0.0.1', port, tls=server.tls), credentials)


def audit_trail(server):
    return server.api.get_json('/audit?limit=1000')['entries']


def start_standalone(server):
    """Starts a server with TLS, and gives its client a token that the state holds."""
    server.ingestd('init', *server.init_flags, *server.disk_flags())
    server.tls = trusting(server.directory / 'api-ca.crt')
    server.headers = bearer((server.directory / 'admin.token').read_text().strip())
    server.start().expect_disks()
    token = call(server.api, 'POST', '/tokens', name='operator', scopes='admin').json['token']
    server.headers = server.api.headers = bearer(token)


def secure_servers(bench, count, disks):
    cluster = Servers(bench, peers=count, disks=disks)
    for server in cluster.peers:
        server.init_flags += ['--tls', 'localhost']
        server.environment['INGESTD_S3_LISTEN'] = f'127.0.0.1:{free_port()}'
    return cluster


@mark('ci')
def one_server_grows_to_three_and_keeps_its_data_keys_and_uploads(bench):
    cluster = secure_servers(bench, 3, disks=4)
    first = cluster.peers[0]
    start_standalone(first)
    root = add(first.api, entries(FILES), name='set').root
    credentials = first.api.get_json('/s3/credentials')
    s3 = s3_of(first, credentials)
    s3.request('PUT', 'bucket')
    # A standalone log of this length is continued with an offset, and a shorter one by advancing etcd.
    objects = {f'key-{number}': b'uncommitted %d' % number for number in range(64)}
    for key, content in objects.items():
        s3.request('PUT', f'bucket/{key}', body=content)
    multipart = s3.begin_upload('bucket/parts', {})
    s3.put_part('bucket/parts', multipart, 1, objects.setdefault('parts', b'one part'))
    upload, streamed = Resumable(first, name='streamed'), FILES['file-0'][::-1]
    expect(upload.patch(0, streamed[:3 * MIB]).status == 204, 'the first piece is refused')
    trail, identity = audit_trail(first), first.id

    expect('stop the daemon' in first.ingestd('init', '--cluster', status=None), 'a running daemon was converted')
    first.kill()
    expect('erasure 2+2 (automatic)' in (output := first.ingestd('init', '--cluster')), 'init printed %s', output)
    stamps = [disk.shard_stamps() for disk in first.disks]
    first.start().expect_disks()
    for disk, before in zip(first.disks, stamps, strict=True):
        large = {name: stamp for name, stamp in before.items() if stamp[1]}
        expect(large and large.items() <= disk.shard_stamps().items(), 'the shards on %s were rewritten', disk.path)
    expect(first.id == identity, 'the peer ID has changed')

    shutil.copy(first.directory / 'cluster.secret', cluster.secret_file)
    for server in cluster.peers:
        server.headers, server.tls = first.headers, first.tls
    with cluster:
        cluster.expect_voters(3)
        offset = upload.head()[0]
        answer = upload.patch(offset, streamed[offset:], is_last=True)
        expect(offset > 0 and answer.status == 200, 'cannot resume the upload at %d: %s', offset, answer)
        s3_of(cluster.peers[2], credentials).complete_upload('bucket/parts', multipart, [objects['parts']])
        for server in cluster.peers:
            for name, content in FILES.items():
                server.expect_reads(f'{root}/{name}', content)
            server.expect_reads(answer.headers['upload-root'], streamed)
            s3 = s3_of(server, credentials)
            expect((keys := set(s3.objects('bucket'))) == set(objects), 'the bucket has %s', keys)
            for key in 'key-0', 'key-63', 'parts':
                expect((body := s3.request('GET', f'bucket/{key}').body) == objects[key], '%s has %s', key, body)
            found = audit_trail(server)
            expect(trail and all(entry in found for entry in trail), 'the audit trail is %s', found)
            expect(not (server.directory / 'recovery').exists(), 'a recovery is pending')
        Client(bench, cluster.peers[1].api).run('commit', 'bucket')
    expect('already a data directory' in first.ingestd('init', '--cluster', status=None), 'it was converted twice')


@mark('ci')
def a_converted_server_is_recovered_from_its_disks_and_an_earlier_backup(bench):
    cluster, backup = secure_servers(bench, 1, disks=4), bench.directory / 'backup'
    [server] = cluster.peers
    start_standalone(server)
    before, credentials = add(server.api, entries(FILES), name='before').root, server.api.get_json('/s3/credentials')
    server.stop()
    server.ingestd('backup', backup)
    server.ingestd('init', '--cluster')
    shutil.copy(server.directory / 'cluster.secret', cluster.secret_file)
    server.start().expect_disks()
    later = dataset('later', 2 * MIB)
    after = add(server.api, entries(later), name='after').root
    server.stop()

    shutil.rmtree(server.directory)
    output = server.ingestd('restore', backup, status=None)
    expect('another cluster' in output, 'the backup of the standalone daemon was not refused: %s', output)
    shutil.rmtree(server.directory)
    server.ingestd(
        'init', '--adopt', '--cluster', '--secret-file', cluster.secret_file, *server.init_flags, *server.disk_flags())
    server.ingestd('recover', '--from-disks', '--from-backup', backup)
    with cluster:
        for root, files in (before, FILES), (after, later):
            for name, content in files.items():
                server.expect_reads(f'{root}/{name}', content)
        expect(server.api.get_json('/s3/credentials') == credentials, 'the S3 keys have changed')


@mark('ci')
def a_state_that_lacks_stored_roots_is_not_converted(bench):
    server = Convertible(bench, 0).start()
    root = server.add(FILES)
    server.stop()
    forget_state(server)
    expect('ingestd rebuild' in server.ingestd('init', '--cluster', status=None), 'the lost state is not reported')
    server.ingestd('rebuild')
    server.ingestd('init', '--cluster')
    listen_for_peers(server)
    server.start().expect_files(root, FILES)
    server.stop()


class Interruptions:
    """A stopped standalone daemon with data, whose directories can be put back for each fault."""

    def __init__(self, bench):
        (folder := bench.directory / 'machine').mkdir()
        self.server = Convertible(bench, 2, name='machine/server', program=debug_daemon(bench)).start()
        self.server.expect_disks()
        self.root = self.server.add(FILES)
        self.server.stop()
        listen_for_peers(self.server)
        self._settings = dict(self.server.environment)
        self._folder, self._saved, self._undo = folder, bench.directory / 'saved', bench.directory / 'undo'
        self._log = bench.directory / 'points'

    def save(self):
        shutil.copytree(self._folder, self._saved)

    def reset(self, fault=None):
        """Puts the saved directories back. The next process has the fault, or else lists its changes of the disk."""
        for directory in self._folder, self._undo:
            shutil.rmtree(directory, ignore_errors=True)
        shutil.copytree(self._saved, self._folder)
        self._undo.mkdir()
        seam = {'INGESTD_DISK_FAULT': fault} if fault else {'INGESTD_DISK_POINTS': str(self._log)}
        self.server.environment = self._settings | seam | {
            'INGESTD_DISK_ROOT': str(self._folder), 'INGESTD_DISK_UNDO': str(self._undo)}

    def heal(self):
        self.server.environment = dict(self._settings)

    @property
    def points(self):
        return self._log.read_text().splitlines()


def expect_converted(server):
    """Everything that `init --cluster --tls` writes is there and agrees."""
    directory = server.directory
    expect(json.loads((directory / 'cluster.json').read_text())['conversion'] == 'prepared', 'it is not prepared')
    token = (directory / 'admin.token').read_text().strip()
    expect((directory / 'api.tokens').read_text().startswith(token), 'the admin token is not valid')
    for disk in server.disks:
        expect(disk.label == json.loads((disk.path / 'disk.id.copy').read_text()), 'the label differs from its copy')
    # It loads the secret and the certificate, and compares the labels with the secret.
    server.ingestd('check-config')


@mark('ci')
def a_conversion_can_be_repeated_after_a_power_cut_at_any_step(bench):
    faults, convert = Interruptions(bench), ('init', '--cluster', '--tls', 'localhost')
    server = faults.server
    faults.save()
    faults.reset()
    server.ingestd(*convert)
    # Each file gets its name by a rename, so other points leave the same files as the next one of these.
    points = [point for point in faults.points if point.startswith(('rename', 'remove'))]
    expect(len(points) > 10, 'the conversion has only these steps: %s', points)
    for point in points:
        bench.note = point
        faults.reset('lost@' + point)
        server.ingestd(*convert, status=-signal.SIGKILL)
        faults.heal()
        if not (file := server.directory / 'cluster.json').exists():
            expect(all(disk.label['cluster'] == disk.label['owner'] for disk in server.disks), 'a label has changed')
        elif json.loads(file.read_text())['conversion'] == 'started':
            expect('repeat' in server.ingestd('run', status=None), 'the daemon does not name the remedy')
        server.ingestd(*convert)
        expect_converted(server)
    server.tls = trusting(server.directory / 'api-ca.crt')
    server.headers = bearer((server.directory / 'admin.token').read_text().strip())
    server.start().expect_files(faults.root, FILES)
    server.stop()


@mark('ci')
def a_kill_while_the_first_start_begins_the_log_loses_nothing(bench):
    faults = Interruptions(bench)
    server = faults.server
    server.ingestd('init', '--cluster')
    faults.save()
    faults.reset()
    server.start().stop()
    # After etcd has begun the log, and after the state has recorded that. The second cluster.json is the last step.
    steps = [
        point for point in faults.points
        if point.startswith('commit') or point.startswith('rename') and 'cluster.json' in point]
    last = [number for number, point in enumerate(steps) if 'cluster.json' in point][1]
    for point in steps[:last + 1]:
        bench.note = point
        faults.reset('kill@' + point)
        server.ingestd('run', '--listen', '127.0.0.1:0', status=-signal.SIGKILL)
        faults.heal()
        server.start().expect_disks()
        server.expect_files(faults.root, FILES)
        server.add(dataset(point, 100))
        server.stop()
        expect('conversion' not in (server.directory / 'cluster.json').read_text(), 'the conversion is not complete')


@mark('ci')
def released_standalone_directories_are_converted_with_their_open_uploads(bench):
    for make, release in (standalone_fixture, '0.1.0'), (server_fixture, '0.9.0'), (server_fixture, '0.10.0'):
        bench.note = release
        old, manifest = make(bench, release)
        daemon = Released(old.program, old.directory, old.arguments, old.environment, old.headers, old.tls)
        bench._daemons.append(daemon)
        listen_for_peers(daemon)
        daemon.ingestd('init', '--cluster')
        daemon.start()
        expect((daemon.directory / 'joined').exists(), 'it is not a member of a cluster')
        expect_usable(bench, [daemon], manifest)
        daemon.stop()


CHECKS = [
    one_server_grows_to_three_and_keeps_its_data_keys_and_uploads,
    a_converted_server_is_recovered_from_its_disks_and_an_earlier_backup,
    a_state_that_lacks_stored_roots_is_not_converted,
    a_conversion_can_be_repeated_after_a_power_cut_at_any_step,
    a_kill_while_the_first_start_begins_the_log_loses_nothing,
    released_standalone_directories_are_converted_with_their_open_uploads]
