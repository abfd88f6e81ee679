"""Requests that wait in a daemon that hangs, and peers that wait for it (RFC 0042)."""
import contextlib
import os
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from calls import call, with_token
from catalog import mark
from client import LOCAL, REFUSED, Client
from cluster import MIB, Cluster, copies
from cluster_version import expect_newest_version
from daemon import eventually, expect
from durability.concurrent_writes import listen_on
from forms import random_bytes
from history.links import Link
from ports import free_port
from release_fixtures import as_holder_of, require_tokens
from uploads.checks_resume import Resumable
from wire import Exchange, queued_bytes

# Above the daemon's threshold for a stall.
STALL_SECONDS = 3


@contextlib.contextmanager
def frozen(daemon):
    daemon.process.send_signal(signal.SIGSTOP)
    # On a busy machine, the threads run on until one of them takes the signal.
    os.waitid(os.P_PID, daemon.process.pid, os.WSTOPPED | os.WNOWAIT)
    try:
        yield
    finally:
        daemon.process.send_signal(signal.SIGCONT)


def send_put(s3, key, content):
    """Returns the exchange, whose response is not read yet."""
    exchange = Exchange(s3.api, 'PUT', f'/data/{key}', [('Content-Length', len(content))], keeps_open=True)
    exchange.send(content)
    return exchange


def status_of(exchange):
    with exchange:
        return exchange.answer().status


def a_stalled_daemon_drops_only_the_writes_of_closed_connections(bench):
    daemon = bench.make_daemon()
    s3, = listen_on([daemon])
    daemon.start()
    s3.request('PUT', 'data')

    def half_closed(key):
        exchange = send_put(s3, key, b'content')
        exchange.socket.shutdown(socket.SHUT_WR)
        return exchange
    with frozen(daemon):
        abandoned, awaited = half_closed('abandoned'), send_put(s3, 'awaited', b'content')
        time.sleep(STALL_SECONDS)
    statuses = [status_of(abandoned), status_of(awaited)]
    time.sleep(0.1)
    statuses.append(status_of(half_closed('later')))
    expect(statuses == [503, 200, 200], 'the statuses are %s', statuses)
    expect((keys := list(s3.objects('data'))) == ['awaited', 'later'], 'the bucket has %s', keys)
    daemon.stop()


@mark('ci')
def a_peer_that_was_marked_down_applies_no_earlier_request(bench):
    """An upload that is still arriving survives, and a peer that has forwarded one stops waiting."""
    content = random_bytes('outage', 3 * MIB)
    cluster = Cluster(bench, environment={'INGESTD_CLUSTER_COPIES': '2'})
    s3, healthy_s3, _ = listen_on(cluster.peers)
    with cluster, ThreadPoolExecutor() as pool:
        hung, healthy, _ = cluster.peers
        expect_newest_version(hung)
        s3.request('PUT', 'data')
        arriving, forwarded = (Resumable(hung, filename=name, **copies(2)) for name in ('arriving', 'forwarded'))
        (upload := arriving.begin_patch(0, len(content), is_last=True)).send(content[:MIB])
        through_healthy = Resumable(healthy, path=forwarded.path)
        expect(through_healthy.patch(0, b'forwarded').status == 204, 'the part was not forwarded')
        idle = s3.api.connect()
        with frozen(hung):
            waiting = send_put(s3, 'key', b'late')
            stuck = pool.submit(through_healthy.patch, 9, b'', is_last=True)
            eventually(lambda: healthy.states()[hung.id] == 'down', 'the peer is not marked down')
            eventually(stuck.done, 'the forwarded request outlasts its peer')
            expect(stuck.result().status == 503, 'the forwarded request got %s', stuck.result())
            healthy_s3.request('PUT', 'data/key', body=b'acknowledged')
        expect((status := status_of(waiting)) == 503, 'the request that waited in the socket got %d', status)
        cluster.expect_up()
        with idle, idle.makefile('rb') as stream:
            idle.sendall(s3.api.head('DELETE', '/data/key', keeps_open=True))
            response = stream.read()
        expect(response.startswith(b'HTTP/1.1 503'), 'a connection from before the outage got %s', response)
        expect((found := s3.request('GET', 'data/key').body) == b'acknowledged', 'the key has %s', found)
        with upload:
            upload.send(content[MIB:])
            response = upload.answer()
        expect(response.status == 200, 'the upload that was arriving got %s', response)
        healthy.expect_reads(response.headers['upload-root'], content)
        expect(not forwarded.head()[1], 'the forwarded request has completed its upload late')
        expect(forwarded.patch(9, b'', is_last=True).status == 200, 'a new request cannot complete it')


@mark('ci')
def a_peer_that_was_marked_down_forwards_no_earlier_request(bench):
    """One request waits in a socket as a whole, and of the other only the end does."""
    with Cluster(bench, peers=2) as cluster:
        hung, coordinator = cluster.peers
        expect_newest_version(hung)
        uploads = [Resumable(coordinator, filename=name) for name in ('begun', 'waiting')]
        begun, waiting = (Resumable(hung, path=upload.path) for upload in uploads)
        content = random_bytes('late', MIB)
        (first := begun.begin_patch(0, MIB + 4, is_last=True)).send(content)
        eventually(lambda: not queued_bytes(first.socket), 'the request is not forwarded')
        with frozen(hung):
            first.send(b'late')
            (second := waiting.begin_patch(0, 4, is_last=True)).send(b'late')
            eventually(lambda: coordinator.states()[hung.id] == 'down', 'the peer is not marked down')
        statuses = [status_of(first), status_of(second)]
        expect(statuses == [503, 503], 'the requests got %s', statuses)
        expect(not any(upload.head()[1] for upload in uploads), 'an upload was completed late')
        cluster.expect_up()
        expect(waiting.patch(0, b'new', is_last=True).status == 200, 'a new request is not forwarded')
        expect(hung.api.request('DELETE', begun.path).status == 204, 'the other upload cannot be aborted')


@mark('ci')
def a_forwarded_request_ends_when_its_forwarder_is_marked_down(bench):
    """The last bytes have passed the forwarder's checks, and reach the coordinator late."""
    cluster = Cluster(bench, peers=2)
    hung, coordinator = cluster.peers
    link, sizes, is_open = Link(port := free_port()), [], threading.Event()
    coordinator.arguments += ['--peer-listen', f'127.0.0.1:{port}']
    coordinator.environment['INGESTD_CLUSTER_ADVERTISE'] = f'127.0.0.1:{link.port}'

    def hold(data):
        sizes.append(len(data))
        is_open.wait()
        return 0
    with cluster:
        expect_newest_version(hung)
        upload, tail = Resumable(coordinator), bytes(8000)
        is_open.set()
        link.on_request = hold
        request = Resumable(hung, path=upload.path).begin_patch(0, MIB + len(tail), is_last=True)
        request.send(random_bytes('late', MIB))
        eventually(lambda: sum(sizes) > MIB, 'the request is not forwarded')
        is_open.clear()
        sizes.clear()
        request.send(tail)
        eventually(lambda: sum(sizes) > len(tail), 'the end of the request is not forwarded')
        with frozen(hung):
            eventually(lambda: coordinator.states()[hung.id] == 'down', 'the peer is not marked down')
        cluster.expect_up()
        is_open.set()
        expect((status := status_of(request)) == 503, 'the request got %d', status)
        offset, is_complete = upload.head()[:2]
        expect(not is_complete, 'the upload was completed late')
        rest = (random_bytes('late', MIB) + tail)[offset:]
        expect(upload.patch(offset, rest, is_last=True).status == 200, 'a new request cannot complete it')


@mark('ci')
def a_revocation_ends_the_uploads_that_wait(bench):
    """But not those of a token that only the coordinator's file has."""
    cluster = Cluster(bench, peers=2)
    require_tokens(bench, cluster.peers)
    other, coordinator = cluster.peers
    (path := bench.directory / 'more-tokens').touch(mode=0o600)
    shared, local = (bench.directory / 'tokens').read_text().strip(), 'token-of-the-coordinator-alone'
    path.write_text(f'{shared} admin\n{local} admin\n')
    coordinator.environment['INGESTD_API_TOKEN_FILE'] = str(path)
    with cluster:
        expect_newest_version(coordinator)
        token = call(coordinator.api, 'POST', '/tokens', name='feed', scopes='ingest').json
        revoked, kept = (Resumable(as_holder_of(coordinator, one), filename='f') for one in (token['token'], local))
        coordinator.kill()
        eventually(lambda: 'waiting' in other.api.get_json(revoked.path), 'the upload does not wait')
        call(other.api, 'DELETE', '/tokens/' + token['id'])
        eventually(lambda: 'waiting' not in other.api.get_json(revoked.path), 'the upload outlives its token')
        cluster.start()
        expect(with_token(coordinator, local).request('HEAD', kept.path).status == 200, 'the other upload has ended')


def a_delayed_removal_takes_no_later_version_or_dataset(bench):
    """The request waits in a proxy, so the daemon cannot tell that it is late."""
    (source := bench.directory / 'file').write_text('first')
    with bench.daemon() as daemon:
        client, link, held = Client(bench, daemon.api), Link(daemon.api.port), []
        link.on_request = lambda data: held.append(data) if data.startswith(b'DELETE') else 0
        client.add('--name', 'set', source)
        client.run('dataset', 'rm', '--now', 'set', address=f'http://127.0.0.1:{link.port}', status=(LOCAL, REFUSED))
        for content in 'a later version', 'a later dataset':
            source.write_text(content)
            client.add('--name', 'set', source)
            with daemon.api.connect() as connection, connection.makefile('rb') as stream:
                connection.sendall(held[0])
                expect(b' 409 ' in (line := stream.readline()), 'the removal of %s got %s', content, line)
            expect(client.run('cat', 'set')[0] == content, '%s was removed', content)
            client.run('dataset', 'rm', '--now', 'set')


CHECKS = [
    a_delayed_removal_takes_no_later_version_or_dataset,
    a_stalled_daemon_drops_only_the_writes_of_closed_connections,
    a_peer_that_was_marked_down_forwards_no_earlier_request,
    a_forwarded_request_ends_when_its_forwarder_is_marked_down,
    a_peer_that_was_marked_down_applies_no_earlier_request, a_revocation_ends_the_uploads_that_wait]
