"""Uploads outlive their coordinator, and clients outlive one of their addresses."""

import contextlib
import os
import pathlib
import random
import re
import signal
import time

import archives
from calls import call
from catalog import mark
from client import INTERRUPTED, LOCAL, PARTIAL, Client
from cluster import MIB, Cluster, copies, expect_in_time
from cluster_version import expect_newest_version
from daemon import eventually, expect
from disks.secure_servers import QUICK_TIMERS, SecureServers
from edit_model.faults import start_all
from forms import random_bytes
from trees import synchronize
from uploads.checks_resume import Resumable
from uploads.relays import SEALED_BYTES, Relays

# Too small for streams, so that the upload has one coordinator.
SIZE = 30 * MIB
# Requests, TLS records and inner nodes.
OVERHEAD_BYTES = MIB


def tree(label):
    return {f'd{number % 3}/f{number}': random_bytes(f'{label} {number}', MIB) for number in range(SIZE // MIB)}


class Handover:
    """Runs one command, and kills its coordinator in mid-upload."""

    def __init__(self, bench, cluster, name):
        self.cluster, self.name, self.source = cluster, name, bench.directory / name

    def run(self, *words, between=None, returns=False, unsent_bytes=0):
        """`between`: if set, the client is interrupted, this is called, and the client is rerun at another address."""
        cluster, words = self.cluster, (*words, '--shard-size', '2MiB')
        with Relays(cluster) as relays:
            relays.pause_at(SIZE * 3 // 4)
            command = relays.client(cluster.peers[:1] if between else cluster.peers).start(*words)
            coordinator, status = relays.await_sealed(command, SEALED_BYTES)
            coordinator.kill()
            first = relays.sent
            if between:
                command.process.send_signal(signal.SIGINT)
                command.end(INTERRUPTED)
                between()
                command = relays.client(cluster.running[:1]).start(*words)
            relays.pause_at(first + 2 * MIB if returns else None)
            if returns:
                uploads = cluster.running[0].api.get_lines
                eventually(lambda: any(u['id'] != status['id'] for u in uploads('/uploads')), 'no other upload')
                start_all(cluster)
                relays.pause_at(None)
            output = command.end()[0]
            limit = SIZE + unsent_bytes + OVERHEAD_BYTES - status['sealed_bytes']
            expect(relays.sent - first < limit, '%s: %d bytes were sent afterwards', self.name, relays.sent - first)
        start_all(cluster)
        expect_in_time(lambda: cluster.peers[0].api.get_lines('/uploads') or None)
        return output

    def expect_version(self, number, root):
        versions = call(self.cluster.peers[0].api, 'GET', f'/catalog/{self.name}/versions').lines
        found = sorted((version['version'], version['pin']['root']) for version in versions)
        expect(found[number - 1 :] == [(number, root)], '%s has the versions %s, not %s', self.name, found, root)
        self.cluster.client().run('verify', self.name)

    def hash(self, *words):
        return self.cluster.client().add('--only-hash', '--rehash', *words)


def directory_whose_coordinator_returns(case):
    synchronize(case.source, tree(case.name))
    output = case.run('add', '--name', case.name, case.source, returns=True)
    case.expect_version(1, case.hash(case.source))
    expect(len(set(lines := output.splitlines())) == len(lines), 'entries were reported twice: %s', output)


def file_with_replicas_and_a_rerun(case):
    case.source.write_bytes(random_bytes(case.name, SIZE))
    case.run('add', '--name', case.name, '--rmin', 2, '--rmax', 2, case.source, between=lambda: None)
    case.expect_version(1, case.hash(case.source))


def car_file(case):
    root, archive = archives.archive_of_file(random_bytes(case.name, SIZE), MIB // 4)
    case.source.write_bytes(archive)
    case.run('add', '--name', case.name, '--format', 'car', case.source)
    case.expect_version(1, root)


def compressed_version_with_a_base(case):
    old = {f'old{number}': random_bytes(f'{case.name} old {number}', MIB) for number in range(8)}
    case.cluster.client().add('--name', case.name, '--compress', synchronize(case.source, old))
    # Whole chunks are compressible, and the files still fill as many shards.
    new = {path: content[:-150_000] + bytes(150_000) for path, content in tree(case.name).items()}
    case.run('add', '--name', case.name, synchronize(case.source, old | new))
    case.expect_version(2, case.hash(case.source))


def put_into_a_dataset(case):
    first = {'first': b'first'}
    case.cluster.client().add('--name', case.name, synchronize(case.source, first))
    synchronize(case.source, first | {f'new/{path}': content for path, content in tree(case.name).items()})
    case.run('put', case.source / 'new', f'{case.name}/new')
    case.expect_version(2, case.hash(case.source))


def source_that_changes(case):
    files = tree(case.name)
    synchronize(case.source, files)

    def change():
        synchronize(case.source, files | {'d0/f0': random_bytes('changed', MIB)})
        uploads = case.cluster.running[0].api.get_lines
        eventually(lambda: any('waiting' in upload for upload in uploads('/uploads')), 'the upload does not wait')

    case.run('add', '--name', case.name, case.source, between=change, unsent_bytes=MIB)
    case.expect_version(1, case.hash(case.source))


CASES = [
    directory_whose_coordinator_returns,
    file_with_replicas_and_a_rerun,
    car_file,
    compressed_version_with_a_base,
    put_into_a_dataset,
    source_that_changes,
]


@mark('full', reduced=True)
def uploads_continue_through_another_peer(bench):
    with SecureServers(bench) as cluster:
        for case in bench.sample(CASES, reduced=2):
            case(Handover(bench, cluster, case.__name__.replace('_', '-')))


def disk_reads(servers):
    """{process: bytes}, including the kernel's read-ahead."""
    texts = {server.process.pid: pathlib.Path(f'/proc/{server.process.pid}/io').read_text() for server in servers}
    return {pid: int(re.search(r'read_bytes: (\d+)', text)[1]) for pid, text in texts.items()}


def evict_shards(cluster):
    os.sync()
    for path in [path for disk in cluster.disks for path in disk.path.glob('shards/*')]:
        with contextlib.suppress(FileNotFoundError), open(path, 'rb') as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@mark('full')
def one_command_survives_the_loss_of_two_coordinators(bench):
    size, generator, source = 1024 * MIB, random.Random(1), bench.directory / 'source'
    source.mkdir()
    for number in range(256):
        (source / f'f{number}').write_bytes(generator.randbytes(size // 256))
    with SecureServers(bench, disks=6, erasure='8+4') as cluster, Relays(cluster) as relays:
        relays.pause_at(size * 3 // 8)
        # A second stream would idle during a pause and then read its spool, which counts as a disk read.
        options = '--name', 'set', '--shard-size', '32MiB', '--streams', 1
        command = relays.client(cluster.peers).start('add', '-Q', *options, source)
        relays.await_sealed(command, size // 4)
        first = _server_of_a_stream(cluster)
        first.kill()
        relays.pause_at(size * 6 // 8)
        relays.await_sealed(command, size // 2)
        second = _server_of_a_stream(cluster)
        start_all(cluster)
        deadline = time.monotonic() + 600
        while found := _misplaced(cluster):
            expect(time.monotonic() < deadline, 'repair does not finish: %s', found)
            time.sleep(2)
        second.kill()
        sealed = max(upload.get('sealed_bytes', 0) for upload in first.api.get_lines('/uploads'))
        evict_shards(cluster)
        # The server that has returned reads its spool, to seal the shard that was open when it was killed.
        # A scan of the stored shards would read equally from both servers, so the other one stands for both.
        survivor = [server for server in cluster.running if server is not first]
        before = disk_reads(survivor)
        relays.pause_at(None)
        root = command.end()[0].strip()
        read = 2 * sum(count - before[pid] for pid, count in disk_reads(survivor).items())
        bench.note = (
            f'sent {relays.sent / size:.3f} GiB; the second handover read {read / sealed:.2%} of {sealed} bytes'
        )
        expect(relays.sent <= 1.25 * size and read <= 0.02 * sealed, '%s', bench.note)
        client = cluster.client()
        expect(root == client.add('--only-hash', '--rehash', source), 'the root differs')
        client.run('verify', 'set')


def _server_of_a_stream(cluster):
    api = cluster.running[0].api

    def find():
        streams = [stream for upload in api.get_lines('/uploads') for stream in upload.get('streams', [])]
        statuses = [api.get_json(f'/uploads/{stream}') for stream in streams]
        # Only a stream that is being written has space reserved.
        coordinators = {status['coordinator'] for status in statuses if status.get('reserved_bytes')}
        return next((server for server in cluster.running if server.id in coordinators), None)
    return eventually(find, 'no running server has a stream')


def _misplaced(cluster):
    report = cluster.peers[0].api.get_json('/health/report')
    busy = [
        w for peer in cluster.peers for w in peer.api.get_lines('/workers') if w['name'] == 'repair' and w['backlog']
    ]
    return report['issues'] or [note for note in report['notes'] if 'misplaced' in note] or busy or None


@mark('ci')
def an_upload_waits_for_its_coordinator(bench):
    """Beyond the grace period, and while a peer with its shards is drained and removed."""
    content, options = random_bytes('waiting', 8 * MIB), {'filename': 'file', 'shard_size': 2 * MIB, **copies(2)}
    with Cluster(bench, peers=4, arguments=['--grace-period', '1s']) as cluster:
        coordinator, other, _, leaving = cluster.peers
        expect_newest_version(coordinator)
        kept, released = Resumable(coordinator, name='kept', **options), Resumable(coordinator, **options)
        expiring = Resumable(coordinator, [('Upload-Lease', '10')], **options)
        for upload in kept, released, expiring:
            expect(upload.patch(0, content[: 7 * MIB]).status == 204, 'a part was refused')
        eventually(lambda: other.api.get_json(kept.path)['shards_sealed'] == 3, 'no shards are sealed')
        coordinator.kill()
        client = Client(bench, other.api)
        eventually(lambda: 'waiting' in other.api.get_json(released.path), 'the upload does not wait')
        client.run('uploads', 'abort', released.path[-32:])
        eventually(lambda: len(other.api.get_lines('/uploads')) == 1, 'an upload outlives its lease')
        eventually(lambda: other.api.get_json(kept.path)['reserved_bytes'] == 0, 'its open shard is still reserved')
        response = other.api.request('HEAD', kept.path)
        expect(response.status == 503 and 'retry-after' in response.headers, 'another peer responds %s', response)
        for text in client.health(), ''.join(client.run('uploads')):
            expect("of 'kept' waits" in text and f'uploads abort {kept.path[-32:]}' in text, '%s', text)
        client.run('peers', 'drain', leaving.id)
        eventually(lambda: ' drained ' in client.run('peers')[0], 'the drain does not finish')
        leaving.stop()
        cluster.peers.remove(leaving)
        client.run('peers', 'rm', leaving.id)
        cluster.start()
        expect(kept.head()[0] == 7 * MIB, 'the offset is %d', kept.head()[0])
        response = kept.patch(7 * MIB, content[7 * MIB :], is_last=True)
        expect(response.status == 200, 'the upload does not resume: %s', response)
        other.expect_reads(response.headers['upload-root'], content)
        cluster.expect_agreement()


@mark('ci')
def commands_move_to_another_address(bench):
    content, source = random_bytes('addresses', 24 * MIB), bench.directory / 'file'
    source.write_bytes(content)
    with Cluster(bench, environment=QUICK_TIMERS) as cluster:
        client, first = Client(bench, cluster.peers[0].api), cluster.peers[0]
        client.address = ','.join(peer.api.url for peer in cluster.peers)
        client.add('--name', 'set', '--rmin', 2, '--rmax', 2, source)
        expect(client.run('doctor')[0].count('connected to') == 3, 'doctor skips an address')
        # The pipe is full, so the download is in progress.
        download = client.start('cat', 'set')
        start = os.read(download.process.stdout.fileno(), 1000)
        first.kill()
        rest, errors = download.process.communicate()
        expect(download.process.returncode == 0 and start + rest == content, 'cat did not continue: %s', errors)
        expect(f'{first.api.url} does not work' in client.run('doctor', status=PARTIAL)[0], 'doctor misses a failure')
        expect('using peer' in client.run('workers')[1], 'workers does not name its peer')
        client.run('dataset', 'tag', 'set@1', 'kept')
        client.run('peers', address=first.api.url, status=LOCAL)
        with bench.daemon() as target:
            client.run('mirror', 'set', '--from', client.address, '--to', f'{first.api.url},{target.api.url}')
            target.expect_reads('set', content)


CHECKS = [
    uploads_continue_through_another_peer,
    one_command_survives_the_loss_of_two_coordinators,
    an_upload_waits_for_its_coordinator,
    commands_move_to_another_address,
]
