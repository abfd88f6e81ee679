"""The daemon under a low limit of open files, and without any free descriptor."""
import collections
import contextlib
import http.client
import resource
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from catalog import mark
from cluster import MIB, dataset
from daemon import eventually, expect
from disks.servers import Servers, server
from ports import free_port
from standing import ANY_ERROR, expects_errors

LIMIT = 1024
# Covers several disk probes, and several rounds of libdispatch's monitor.
SHORTAGE_SECONDS = 6
CLIENT_COUNT = 16
SETTINGS = {'INGESTD_TIMERS_DISK_PROBE': '1s'}


def a_low_limit_of_open_files_is_refused_at_the_start(bench):
    daemon = bench.make_daemon()
    daemon.prefix = ('prlimit', '--nofile=256')
    daemon.spawn()
    status = daemon.wait()
    expect(status == 1 and 'limit is 256, but this daemon needs at least' in daemon.log_text, 'the limit is accepted')


def idle_connections_beyond_the_limit_of_open_files_lock_no_upload_out(bench):
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    s3_port = free_port()
    daemon = bench.make_daemon(environment={'INGESTD_S3_LISTEN': f'127.0.0.1:{s3_port}'})
    daemon.prefix = ('prlimit', f'--nofile={LIMIT}')
    daemon.start()
    with contextlib.ExitStack() as idle:
        for port in [daemon.api.port, s3_port] * (LIMIT // 2 + 25):
            idle.enter_context(socket.create_connection(('127.0.0.1', port)))
        content = bench.random.randbytes(2 * MIB)
        answer = daemon.api.request('PUT', '/add/set/file', body=content)
        expect(answer.status == 200, 'the upload got %s', answer)
        daemon.expect_reads('set/file', content)
    daemon.stop()


def send_until(deadline, connection, method, path):
    """The statuses of requests on a connection that is open already, until the daemon closes it."""
    statuses = collections.Counter()
    with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
        while time.monotonic() < deadline and connection.sock:
            connection.request(method, path, b'content' if method == 'PUT' else None)
            response = connection.getresponse()
            statuses[method, response.status] += 1
            response.read()
    return statuses


def exhaust_descriptors(daemon, path, meanwhile):
    """Lets every call that needs a descriptor fail for a while, as clients write and read `path`."""
    connections = [http.client.HTTPConnection('127.0.0.1', daemon.api.port, timeout=20) for _ in range(CLIENT_COUNT)]
    for connection in connections:
        connection.request('GET', '/livez')
        connection.getresponse().read()
    deadline = time.monotonic() + SHORTAGE_SECONDS
    limits = resource.prlimit(daemon.process.pid, resource.RLIMIT_NOFILE)
    with ThreadPoolExecutor(CLIENT_COUNT) as pool:
        requests = [('PUT', '/add/during/file'), ('GET', '/ipfs/' + path), ('GET', '/metrics'), ('GET', '/disks')]
        clients = [pool.submit(send_until, deadline, connection, *requests[number % len(requests)])
                   for number, connection in enumerate(connections)]
        resource.prlimit(daemon.process.pid, resource.RLIMIT_NOFILE, (0, limits[1]))
        meanwhile()
        time.sleep(SHORTAGE_SECONDS)
        expect(daemon.process.poll() is None, 'the daemon exited with %s', daemon.process.poll())
        resource.prlimit(daemon.process.pid, resource.RLIMIT_NOFILE, limits)
    return sum((client.result() for client in clients), collections.Counter())


def expect_survival(daemon, root, files, meanwhile=lambda: None):
    statuses = exhaust_descriptors(daemon, f'{root}/{next(iter(files))}', meanwhile)
    expect({status for _, status in statuses} <= {200, 503}, 'the statuses do not ask for a retry: %s', statuses)
    expect(statuses['PUT', 503], 'no upload was refused: %s', statuses)
    daemon.expect_disks()
    eventually(lambda: daemon.api.request('PUT', '/add/after/file', body=b'later').status == 200, 'uploads still fail')
    for name, content in files.items():
        daemon.expect_reads(f'{root}/{name}', content)
    blame = [line for line in daemon.log if ' error ' in line and ('disk is offline' in line or 'corrupt' in line)]
    expect(not blame, 'the daemon blames its disks:\n%s', ''.join(blame))


@mark('ci')
@expects_errors(ANY_ERROR)
def a_daemon_without_free_descriptors_keeps_its_disks(bench):
    files = dataset('shortage', 100_000, 2 * MIB)
    with server(bench, 3, '--erasure', '2+1', environment=SETTINGS) as daemon:
        expect_survival(daemon, daemon.add(files), files)


@mark('full')
@expects_errors(ANY_ERROR)
def a_peer_without_free_descriptors_keeps_its_disks(bench):
    files = dataset('shortage', 100_000, 2 * MIB)
    with Servers(bench, peers=3, disks=2, erasure='2+1', environment=SETTINGS) as cluster:
        starved, other, _ = cluster.peers
        unwanted = cluster.add(dataset('unwanted', 1000))
        # Every peer syncs its state after a removal.
        expect_survival(starved, cluster.add(files), files, meanwhile=lambda: other.unpin(unwanted))


CHECKS = [
    a_low_limit_of_open_files_is_refused_at_the_start,
    idle_connections_beyond_the_limit_of_open_files_lock_no_upload_out,
    a_daemon_without_free_descriptors_keeps_its_disks,
    a_peer_without_free_descriptors_keeps_its_disks,
]
