"""Pinning by CID: from another daemon, from stored blocks, and from gateways that misbehave."""
import contextlib
import http.server
import json
import os
import ssl
import threading

import archives
from calls import bearer, call
from catalog import mark
from peers.checks_cluster import make_certificate
from durability.checks_restore import expect_report
from client import NO_SPACE, REFUSED, Client
from cluster import MIB, Cluster, dataset, entries
from daemon import eventually, expect
from forms import add, random_bytes
from release_fixtures import ADMIN_TOKEN, require_tokens
from wire import API

CHUNK = 50_000


class Gateway(http.server.ThreadingHTTPServer):
    """Serves one file of raw leaves on loopback. `faults` maps a block's position to what goes wrong with it."""

    request_queue_size = 64

    def __init__(self, leaves=8, certificate=None):
        super().__init__(('127.0.0.1', 0), Handler)
        self.url = f'http://127.0.0.1:{self.server_port}'
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
            self.url = self.url.replace('http:', 'https:')
        self.content = random_bytes('gateway', leaves * CHUNK)
        _, archive = archives.archive_of_file(self.content, CHUNK)
        _, sections = archives.read_carv1(archive)
        self.header = archive[:archive[0] + 1]
        self.blocks = [(cid, block) for _, cid, block in sections]
        self.names = [archives.text_of_cid(cid) for cid, _ in self.blocks]
        self.root = self.names[0]
        self.faults, self.order, self.pause, self.redirect = {}, list(range(len(self.blocks))), 0, None
        self.requests, self.agents, self.closing = [], set(), threading.Event()
        self.sends_close_notify = bool(certificate)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def shutdown_request(self, request):
        # Over TLS, a response without a length is complete only after this alert.
        if self.sends_close_notify:
            with contextlib.suppress(OSError):
                request.unwrap()
        super().shutdown_request(request)

    def __exit__(self, *_):
        self.closing.set()
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        gateway = self.server
        position = gateway.names.index(self.path.partition('?')[0].removeprefix('/ipfs/'))
        gateway.requests.append(position)
        gateway.agents.add(self.headers['User-Agent'])
        is_archive = 'format=car' in self.path
        status = {'omit': 404, 'busy': 503, 'redirect': 302}.get(gateway.faults.get(position), 200)
        self.send_response(406 if is_archive and not gateway.order else status)
        if status == 302:
            self.send_header('Location', gateway.redirect + self.path)
        # The daemon closes a stream that it no longer needs.
        with contextlib.suppress(ConnectionError):
            self.end_headers()
            if status == 200:
                self.send_blocks(gateway.order if is_archive else [position], is_archive)

    def send_blocks(self, positions, is_archive):
        gateway = self.server
        if is_archive:
            self.wfile.write(gateway.header)
        for position in positions:
            (cid, block), fault = gateway.blocks[position], gateway.faults.get(position)
            gateway.closing.wait(None if fault == 'stall' else gateway.pause)
            block = {None: block, 'corrupt': block[::-1], 'huge': bytes(3 * MIB)}.get(fault)
            if block is not None:
                self.wfile.write((archives.write_varint(len(cid + block)) + cid if is_archive else b'') + block)


def start(bench, *sources, timeout='60s', arguments=()):
    environment = {'INGESTD_PIN_SOURCES': ','.join(sources), 'INGESTD_PIN_TIMEOUT': timeout}
    return bench.make_daemon(*arguments, environment=environment).start()


def submit(api, root, **parameters):
    answer = call(api, 'POST', '/pins/' + root, fetch=True, **parameters)
    expect(answer.status == 202, 'queueing a fetch: %s', answer)
    return answer.json['id']


def result(api, job):
    def find():
        found = api.get_json('/fetches/' + job)
        return found if found['state'] not in ('queued', 'fetching') else None
    return eventually(find, 'the fetch does not finish')


def expect_pinned(api, job):
    found = result(api, job)
    expect(found['state'] == 'pinned', 'the fetch ended as %s', found)
    return found


def expect_nothing_left(daemon):
    daemon.expect_empty()
    expect(not daemon.api.get_lines('/uploads') and not daemon.names('uploads'), 'an upload is left')


@mark('full')
def a_cluster_pins_versions_from_another_daemon(bench):
    source = bench.make_daemon()
    require_tokens(bench, [source])
    first = dataset('fetch', 0, 10, MIB, 600_000) | {'copy': random_bytes('fetch 2', MIB)}
    second = first | {'new': b'a new file'}
    source.start()
    roots = [add(source.api, entries(files)).root for files in (first, second)]
    url = source.api.url.replace('//', f'//:{ADMIN_TOKEN}@')
    with Cluster(bench, peers=2, environment={'INGESTD_PIN_SOURCES': url}) as cluster:
        client = Client(bench, cluster.peers[0].api)
        flags = '--name', 'data', '--shard-size', '600KiB', '--rmin', '2', '--rmax', '2'
        expect_report(client.run('pin', 'add', roots[0], *flags)[0], 'pinned ' + roots[0])
        job = json.loads(client.run('pin', 'add', roots[1], '--base', 'data', '--enc', 'json', *flags)[0])
        expect(job['blocks'] == 2, 'the second version needs a directory and a file, but fetched %s', job)
        absent = archives.text_of_cid(archives.block_of(0x55, b'absent')[0])
        error = client.run('pin', 'add', absent, status=REFUSED)[1]
        expect_report(error, absent, source.api.url, '404')
        expect(ADMIN_TOKEN not in error + ''.join(cluster.peers[0].log), 'the token of the source is shown')
        source.stop()
        cluster.expect_reads(roots[1], second)
        cluster.expect_agreement()
        allocations = cluster.allocations().values()
        expect(len(allocations) > 3 and all(len(peers) == 2 for peers in allocations), 'placed as %s', allocations)


@mark('ci')
def a_faulty_source_gives_a_clear_error_and_leaves_nothing(bench):
    with Gateway() as gateway, Gateway() as unlisted:
        gateway.redirect = unlisted.url
        daemon = start(bench, gateway.url, timeout='2s')
        for fault, cause in {
                'omit': 'does not have the block', 'corrupt': 'do not match', 'huge': 'more than',
                'redirect': 'not followed', 'stall': 'timed out'}.items():
            gateway.faults = {6: fault}
            job = result(daemon.api, submit(daemon.api, gateway.root, shard_size=2 * CHUNK))
            expect(job['state'] == 'failed', '%s: %s', fault, job)
            expect_report(job['error'], gateway.names[6], gateway.url, cause)
            expect_nothing_left(daemon)
        expect(not unlisted.requests, 'a gateway that is not configured was contacted')


@mark('ci')
def an_https_source_needs_a_trusted_certificate(bench):
    authority = make_certificate(bench.directory, 'authority')
    with Gateway(certificate=make_certificate(bench.directory, 'gateway', *authority)) as gateway:
        daemon = start(bench, gateway.url, timeout='2s')
        job = result(daemon.api, submit(daemon.api, gateway.root))
        expect(job['state'] == 'failed' and not gateway.requests, 'an untrusted source was used: %s', job)
        expect_report(job['error'], gateway.url, 'pin.ca-file')
        daemon.environment |= {'INGESTD_PIN_CA_FILE': str(authority[0]), 'INGESTD_PIN_TIMEOUT': '60s'}
        if os.geteuid() == 0:
            # The file must suffice on a system without CA certificates.
            daemon.prefix = 'unshare', '--mount', 'sh', '-c', 'mount -t tmpfs none /etc/ssl && exec "$@"', 'sh'
        daemon.restart()
        gateway.order, gateway.sends_close_notify = [], False
        job = submit(daemon.api, gateway.root)
        error = eventually(lambda: daemon.api.get_json('/fetches/' + job).get('error'), 'no retry is shown')
        expect_report(error, gateway.url, 'close_notify')
        gateway.sends_close_notify = True
        expect_pinned(daemon.api, job)
        daemon.expect_reads(gateway.root, gateway.content)


def sources_complement_each_other_in_any_order(bench):
    with Gateway() as first, Gateway() as second:
        daemon = start(bench, first.url, second.url)
        usual = first.order
        for order, faults in (usual, {}), (usual[::-1], {}), ([], {}), (usual, {2: 'corrupt', 3: 'busy'}):
            first.order, first.faults, second.faults = order, faults, {5: 'omit'}
            first.requests.clear()
            expect_pinned(daemon.api, submit(daemon.api, first.root))
            expect(order != usual or faults or first.requests == [0], 'one stream took %s', first.requests)
            daemon.expect_reads(first.root, first.content)
            daemon.unpin(first.root)
            daemon.expect_empty()
        expect(all(str(agent).startswith('ingestd/') for agent in first.agents), 'User-Agent: %s', first.agents)


@mark('ci')
def a_fetch_resumes_after_a_kill_and_an_outage(bench):
    with Gateway(leaves=60) as gateway:
        daemon = start(bench, gateway.url)
        # An upload saves its progress every five seconds.
        gateway.pause, gateway.faults = 0.2, {55: 'busy'}
        job = submit(daemon.api, gateway.root, shard_size=4 * CHUNK)
        expect(submit(daemon.api, gateway.root, shard_size=4 * CHUNK) == job, 'a repeated request is a second job')
        offset = eventually(lambda: daemon.api.get('/uploads/' + job).json.get('offset'), 'no progress is saved')
        daemon.kill()
        gateway.pause, gateway.requests = 0, []
        daemon.start()
        eventually(lambda: '503' in daemon.api.get_json('/fetches/' + job).get('error', ''), 'no retry is shown')
        expect(min(gateway.requests) >= offset // CHUNK > 0, 'after %d bytes: %s', offset, gateway.requests)
        gateway.faults, gateway.requests = {}, []
        found = expect_pinned(daemon.api, job)
        expect(min(gateway.requests) >= 55, 'requested after the outage: %s', gateway.requests)
        expect(found['blocks'] == 61, 'the job reports %s', found)
        daemon.expect_reads(gateway.root, gateway.content)
        daemon.expect_agreement()


@mark('full')
def running_and_queued_fetches_can_be_cancelled(bench):
    with Gateway() as gateway:
        daemon = start(bench, gateway.url, arguments=['--capacity', '64MiB'])
        gateway.faults = {6: 'stall'}
        for number in range(18):
            submit(daemon.api, gateway.root, name=f'job {number}', shard_size=2 * CHUNK)

        def jobs():
            return [(job['state'], job['blocks']) for job in daemon.api.get_lines('/fetches')]

        def are_waiting():
            # Stalled jobs free their slots, so the number of running jobs grows from 4 to 16.
            found = jobs()
            return found[:4] == [('fetching', 6)] * 4 and found[16:] == [('queued', 0)] * 2
        eventually(are_waiting, 'the jobs do not reach the stalled block')
        daemon.restart()
        eventually(are_waiting, 'the queue does not survive a restart')
        expect_report(Client(bench, daemon.api).run('pin', 'jobs')[0], 'job 5', 'queued', 'fetching')
        Client(bench, daemon.api).run('pin', 'cancel', gateway.root)
        expect_nothing_left(daemon)
        daemon.restart()
        expect([state for state, _ in jobs()] == ['cancelled'] * 18, 'after a restart: %s', jobs())


@mark('full')
def a_fetch_that_does_not_fit_leaves_nothing(bench):
    with Gateway(leaves=200) as gateway:
        daemon = start(bench, gateway.url, arguments=['--capacity', '6MiB'])
        Client(bench, daemon.api).run('pin', 'add', gateway.root, '--shard-size', '1MiB', status=NO_SPACE)
        expect_nothing_left(daemon)


def a_stored_dag_needs_no_source_but_needs_access(bench):
    daemon, files = bench.make_daemon(), dataset('stored', 600_000, 10)
    require_tokens(bench, [daemon])
    daemon.start()
    tokens = [call(daemon.api, 'POST', '/tokens', scopes='ingest').json['token'] for _ in range(2)]
    owner, stranger = [API(daemon.api.host, daemon.api.port, bearer(token)) for token in tokens]
    root = add(owner, entries(files), name='parent').root
    child = daemon.api.get(f'/ipfs/{root}/file-0').headers['x-ipfs-roots'].split(',')[-1]
    stored = daemon.shard_paths
    for cid in root, child:
        expect_report(result(stranger, submit(stranger, cid)).get('error', ''), 'pin.sources')
    job = submit(owner, child, name='child')
    expect_pinned(owner, job)
    expect_pinned(daemon.api, submit(daemon.api, root))
    expect(daemon.shard_paths == stored, 'the blocks were stored again')
    expect(daemon.pins()[root]['name'] == 'parent', 'pinning again changed the name')
    expect(stranger.get('/fetches/' + job).status == 404, 'the job of another token is visible')
    expect(len(stranger.get_lines('/fetches')) == 2, 'the jobs of other tokens are listed')
    daemon.unpin(root)
    daemon.expect_reads(child, files['file-0'])
    for query in 'fetch=maybe', 'fetch=true&colour=red', 'fetch=true&update=true':
        expect(owner.request('POST', f'/pins/{child}?{query}').status == 400, '%s is accepted', query)


CHECKS = [
    a_cluster_pins_versions_from_another_daemon,
    a_faulty_source_gives_a_clear_error_and_leaves_nothing,
    an_https_source_needs_a_trusted_certificate,
    sources_complement_each_other_in_any_order,
    a_fetch_resumes_after_a_kill_and_an_outage,
    running_and_queued_fetches_can_be_cancelled,
    a_fetch_that_does_not_fit_leaves_nothing,
    a_stored_dag_needs_no_source_but_needs_access,
]
