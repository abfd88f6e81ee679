"""Shards that are sent to their peers while they fill, as replicas and as fragments."""
import contextlib
import pathlib
import shutil
import signal

from catalog import mark
from durability.checks_disk import debug_daemon
from uploads.checks_resume import open_form
from cluster import MIB, Cluster, copies, dataset, entries
from cluster_version import expect_newest_version
from daemon import eventually, expect
from forms import Added, Form, add
from standing import ANY_ERROR, expects_errors
from wire import Exchange, query

CODED = {'erasure': '2+1'}
ONE_SHARD = {'shard_size': 100 * MIB}


@contextlib.contextmanager
def streaming_cluster(bench, count):
    """Peers on distinct hosts, at the newest cluster version."""
    cluster = Cluster(bench, peers=count)
    for peer in cluster.peers:
        peer.environment['INGESTD_PEER_HOST'] = peer.directory.name
    with cluster:
        expect_newest_version(cluster.peers[0])
        yield cluster


def metric(peer, name):
    lines = peer.api.get('/metrics').body.decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(name + ' '))


def deliveries(peer, source):
    return metric(peer, f'ingestd_shard_deliveries_total{{source="{source}"}}')


def disk_reads(peer):
    return int(pathlib.Path(f'/proc/{peer.process.pid}/io').read_text().split('read_bytes:')[1].split()[0])


def receivers(cluster):
    """The peers other than the coordinator that have a partial shard."""
    return [peer for peer in cluster.peers[1:] if any('/' in name for name in peer.names('staging'))]


class PausedUpload:
    """An upload through the first peer that pauses inside its only shard, once a stream has started."""

    def __init__(self, cluster, seed, size=40 * MIB, **parameters):
        self.cluster, self.files = cluster, dataset(seed, size)
        form = Form(entries(self.files))
        self.body = form.bytes
        self.exchange = Exchange(
            cluster.peers[0].api, 'POST', query('/add', **ONE_SHARD, **parameters),
            [form.header, ('Content-Length', str(len(self.body)))])
        self.sent, self.limit = 0, size - 4 * MIB
        self.send_until(16 * MIB)
        self.receiver = eventually(self.find_receivers, 'the open shard is not streamed')[0]

    def find_receivers(self):
        """Continues the upload while there are none: hashed batches advance only when more input arrives."""
        if not (found := receivers(self.cluster)):
            self.send_until(min(self.sent + MIB // 4, self.limit))
        return found

    def send_until(self, end):
        if end > self.sent:
            self.exchange.send(self.body[self.sent:end])
            self.sent = end

    def send_rest(self):
        self.send_until(len(self.body))

    def expect_stored(self):
        with self.exchange:
            added = Added(self.exchange.answer())
        expect(added.root, 'the upload failed: %s', added)
        self.cluster.expect_reads(added.root, self.files, self.cluster.running[-1:])


@mark('ci')
def a_healthy_upload_streams_every_replica_and_fragment(bench):
    with streaming_cluster(bench, 3) as cluster:
        coordinator = cluster.peers[0]
        for redundancy in copies(3), CODED:
            files = dataset(redundancy, 7 * MIB)
            cluster.expect_reads(cluster.add(files, **redundancy), files, cluster.peers[-1:])
        streamed, spooled = deliveries(coordinator, 'stream'), deliveries(coordinator, 'spool')
        expect(streamed >= 10 and not spooled, '%d files were streamed and %d read from the spool', streamed, spooled)
        for peer, direction in (coordinator, 'send'), (cluster.peers[1], 'receive'):
            name = f'ingestd_shard_transfer_duration_seconds_count{{direction="{direction}"}}'
            expect(metric(peer, name) >= 4, '%s is %s', name, metric(peer, name))
        cluster.expect_agreement()


@mark('full')
def a_receiver_killed_during_a_stream_is_replaced(bench):
    with streaming_cluster(bench, 4) as cluster:
        for redundancy in copies(2), CODED:
            upload = PausedUpload(cluster, redundancy, **redundancy)
            upload.receiver.kill()
            upload.send_rest()
            upload.expect_stored()
            cluster.start().expect_agreement()


@mark('full')
def receivers_follow_the_reservation_of_a_growing_shard(bench):
    with streaming_cluster(bench, 3) as cluster:
        coordinator = cluster.peers[0]
        for redundancy in copies(3), CODED:
            files, before = dataset(redundancy, 150 * MIB), disk_reads(coordinator)
            added = add(coordinator.api, entries(files), is_chunked=True, shard='false', **redundancy)
            expect(added.root, 'the upload failed: %s', added)
            read = disk_reads(coordinator) - before
            expect(read < 30 * MIB and not deliveries(coordinator, 'spool'), 'the coordinator read %d bytes', read)
            cluster.expect_reads(added.root, files, cluster.peers[-1:])


@mark('full')
def idle_and_stalled_streams_fall_back_to_the_spool(bench):
    with streaming_cluster(bench, 3) as cluster:
        coordinator = cluster.peers[0]
        upload = PausedUpload(cluster, 'idle', **CODED)
        eventually(lambda: not receivers(cluster), 'an idle stream stays open')
        upload.send_rest()
        upload.expect_stored()
        expect(any('the upload is idle' in line for line in coordinator.log), 'the idle stream is not logged')
        cluster.expect_agreement()

        upload = PausedUpload(cluster, 'stalled', size=90 * MIB, **copies(3))
        upload.receiver.process.send_signal(signal.SIGSTOP)
        upload.send_rest()
        eventually(lambda: any('receives too slowly' in line for line in coordinator.log), 'the stream stays open')
        upload.receiver.process.send_signal(signal.SIGCONT)
        upload.expect_stored()
        cluster.expect_agreement()


@mark('full')
def an_interrupted_stream_leaves_no_file(bench):
    with streaming_cluster(bench, 3) as cluster:
        for redundancy in copies(3), CODED:
            PausedUpload(cluster, 'disconnected', **redundancy).exchange.close()
            cluster.expect_empty()
            with PausedUpload(cluster, 'killed', **redundancy).exchange:
                cluster.peers[0].kill()
            eventually(lambda: not receivers(cluster), 'partial shards outlive their coordinator')
            cluster.start().expect_empty()


@mark('full')
def a_streamed_upload_resumes_after_its_coordinator_is_killed(bench):
    with streaming_cluster(bench, 3) as cluster:
        coordinator = cluster.peers[0]
        for redundancy in copies(3), CODED:
            # The open shard must exceed the batches of rows that the encoder may still hold.
            files, offset = dataset(redundancy, 36 * MIB), 30 * MIB
            upload, body = open_form(coordinator, entries(files), shard_size=16 * MIB, **redundancy)
            expect(upload.patch(0, body[:offset]).status == 204, 'the first part is rejected')
            eventually(lambda: receivers(cluster), 'the open shard is not streamed')
            coordinator.kill()
            cluster.start()
            expect(upload.head()[0] == offset, 'acknowledged bytes are lost')
            answer = upload.patch(offset, body[offset:], is_last=True)
            expect(answer.status == 200, 'the upload does not resume: %s', answer)
            expect(deliveries(coordinator, 'spool') and deliveries(coordinator, 'stream'),
                   'the resumed shard must use the spool, and the next one a stream')
            cluster.expect_reads(answer.headers['upload-root'], files)
            cluster.expect_agreement()


def inject_disk_faults(bench, faults):
    """Runs one upload per (peer number, fault, redundancy). Each must succeed and survive a restart of that peer."""
    program, undo, points = debug_daemon(bench), bench.directory / 'undo', bench.directory / 'points'
    with streaming_cluster(bench, 4) as cluster:
        for number, fault, redundancy in faults:
            victim, files = cluster.peers[number], dataset(fault, 5 * MIB)
            victim.stop()
            undo.mkdir()
            healthy = victim.environment
            victim.program, victim.environment = str(program), healthy | {
                'INGESTD_DISK_ROOT': str(victim.directory), 'INGESTD_DISK_UNDO': str(undo),
                'INGESTD_DISK_POINTS': str(points), 'INGESTD_DISK_FAULT': fault}
            root = cluster.start().add(files, **ONE_SHARD, **redundancy)
            expect(fault.partition('@')[2] in points.read_text().splitlines(), '%s was not reached', fault)
            if fault.startswith('eio'):
                victim.stop()
            else:
                victim.kill()
            victim.environment = healthy
            cluster.start().expect_reads(root, files, [victim])
            cluster.expect_agreement()
            cluster.expect_sound()
            victim.unpin(root)
            cluster.expect_empty()
            shutil.rmtree(undo)
            points.unlink()


# All four peers are allocated, and the upload can commit without one of them.
THREE_OF_FOUR = ({'replication_min': 3, 'replication_max': 4}, {'erasure': '2+2', 'erasure_min': 3})
INTAKE_STEPS = (
    'write /staging/ID/0 1', 'synchronize /staging/ID/0 0', 'rename /received/ID.0 0', 'synchronize /shards 1')


@expects_errors(ANY_ERROR)
@mark('full')
def a_disk_error_during_a_stream_is_retried(bench):
    faults = [(1, f'eio@{step}', THREE_OF_FOUR[index % 2]) for index, step in enumerate(INTAKE_STEPS)]
    own_fragment = (0, 'eio@write /staging/ID/0.fragment 0', THREE_OF_FOUR[1])
    inject_disk_faults(bench, [*faults, own_fragment, (1, f'full@{INTAKE_STEPS[0]}', THREE_OF_FOUR[1])])


@expects_errors(ANY_ERROR)
@mark('full', reduced=True)
def a_power_loss_during_a_stream_loses_nothing(bench):
    faults = [(1, f'lost@{step}', THREE_OF_FOUR[1 - index % 2]) for index, step in enumerate(INTAKE_STEPS)]
    inject_disk_faults(bench, bench.sample(faults, reduced=2))


CHECKS = [
    a_healthy_upload_streams_every_replica_and_fragment, a_receiver_killed_during_a_stream_is_replaced,
    receivers_follow_the_reservation_of_a_growing_shard, idle_and_stalled_streams_fall_back_to_the_spool,
    an_interrupted_stream_leaves_no_file, a_streamed_upload_resumes_after_its_coordinator_is_killed,
    a_disk_error_during_a_stream_is_retried, a_power_loss_during_a_stream_loses_nothing]
