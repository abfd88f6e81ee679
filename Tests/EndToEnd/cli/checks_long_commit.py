"""ingest-cli waits for a commit that outlasts its request, for as long as the commit advances."""

import contextlib
import http.client
import http.server
import json
import threading
import time

from catalog import mark
from client import Client
from daemon import expect
from forms import random_bytes

MIB = 1 << 20
PATIENCE_SECONDS = 2
POLL_COUNT = 3 * PATIENCE_SECONDS
HOP_HEADERS = ('host', 'connection', 'content-length', 'transfer-encoding')


class SlowCommit(http.server.BaseHTTPRequestHandler):
    """Answers the commit with 504, reports its progress for some polls, and only then passes it on."""

    protocol_version = 'HTTP/1.1'

    def relay(self):
        server = self.server
        body = self.rfile.read(int(self.headers.get('Content-Length', 0)))
        headers = {name: value for name, value in self.headers.items() if name.lower() not in HOP_HEADERS}
        request = (self.command, self.path, body, headers)
        if 'Upload-Root' in self.headers and not server.held_at:
            server.commit, server.held_at = request, time.monotonic()
            return self.respond(504, [], b'')
        is_poll = self.command == 'GET' and self.path.startswith('/uploads/')
        if server.commit and (not is_poll or server.poll_count == POLL_COUNT):
            server.waited_seconds = time.monotonic() - server.held_at
            server.was_interrupted = not is_poll
            commit, server.commit = server.commit, None
            self.forward(*commit)
        status, headers, body = self.forward(*request)
        if server.commit:
            server.poll_count += 1
            progress = {'step': 'verifying', 'done': server.poll_count * server.advances, 'total': POLL_COUNT}
            body = json.dumps(json.loads(body) | {'commit': progress}).encode()
        return self.respond(status, headers, body)

    do_GET = do_HEAD = do_POST = do_PATCH = do_DELETE = do_OPTIONS = relay

    def forward(self, *request):
        with contextlib.closing(http.client.HTTPConnection(*self.server.target)) as connection:
            connection.request(*request)
            response = connection.getresponse()
            headers = [pair for pair in response.getheaders() if pair[0].lower() not in HOP_HEADERS]
            return response.status, headers, response.read()

    def respond(self, status, headers, body):
        self.send_response_only(status)
        for name, value in [*headers, ('Content-Length', len(body)), ('Connection', 'close')]:
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)


@contextlib.contextmanager
def slow_commit(daemon, advances):
    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), SlowCommit) as server:
        server.target, server.advances = ('127.0.0.1', daemon.api.port), advances
        server.commit, server.held_at, server.poll_count = None, None, 0
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


@mark('ci')
def the_client_waits_for_a_commit_while_it_advances(bench):
    source = bench.directory / 'file'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for advances in True, False:
            content = random_bytes(f'commit {advances}', 40 * MIB)
            source.write_bytes(content)
            with slow_commit(daemon, advances) as proxy:
                client.address = f'http://127.0.0.1:{proxy.server_port}'
                command = client.start('add', '-Q', '--retry-for', f'{PATIENCE_SECONDS}s', source)
                if advances:
                    daemon.expect_reads(command.end()[0].strip(), content)
                    expect(not proxy.was_interrupted, 'the client interrupted a commit that was advancing')
                    expect(proxy.waited_seconds > PATIENCE_SECONDS, 'the commit took %.1f s', proxy.waited_seconds)
                else:
                    command.process.communicate()
                    expect(0 < proxy.poll_count < POLL_COUNT, 'a stalled commit got %d polls', proxy.poll_count)


CHECKS = [the_client_waits_for_a_commit_while_it_advances]
