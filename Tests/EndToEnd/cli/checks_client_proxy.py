"""ingest-cli behind reverse proxies, forward proxies and TLS."""
import base64
import contextlib
import http.client
import http.server
import select
import socket
import ssl
import threading

from catalog import mark
from operations.checks_lifecycle import make_certificate
from client import LOCAL, Client
from daemon import expect
from forms import random_bytes
from nginx import nginx

MIB = 1 << 20
PREFIX = '/ingest'
HOP_HEADERS = ('host', 'connection', 'content-length', 'transfer-encoding')


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'

    def respond(self, status, body=b'', headers=()):
        self.send_response_only(status)
        for name, value in [*headers, ('Content-Length', len(body)), ('Connection', 'close')]:
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)


class ReverseProxy(Handler):
    """Serves the daemon under a prefix and rejects bodies above `server.limit`."""

    def relay(self):
        body = bytearray(self.rfile.read(int(self.headers.get('Content-Length', 0))))
        while 'Transfer-Encoding' in self.headers:
            size = int(self.rfile.readline(), 16)
            body += self.rfile.read(size + 2)[:-2]
            if not size:
                break
        if not self.path.startswith(PREFIX + '/'):
            return self.respond(404)
        if len(body) > self.server.limit:
            return self.respond(413, b'<html>too large</html>')
        self.server.relayed.append(len(body))
        with contextlib.closing(http.client.HTTPConnection(*self.server.target)) as connection:
            headers = {name: value for name, value in self.headers.items() if name.lower() not in HOP_HEADERS}
            connection.request(self.command, self.path.removeprefix(PREFIX), body, headers)
            response = connection.getresponse()
            kept = [pair for pair in response.getheaders() if pair[0].lower() not in HOP_HEADERS]
            return self.respond(response.status, response.read(), kept)

    do_GET = do_HEAD = do_POST = do_PATCH = do_DELETE = relay


class ForwardProxy(Handler):
    """Tunnels every authenticated CONNECT to the daemon."""

    def do_CONNECT(self):
        if self.headers['Proxy-Authorization'] != 'Basic ' + base64.b64encode(b'user:s@cret').decode():
            self.respond(407)
            return
        self.server.relayed.append(self.path)
        self.close_connection = True
        self.wfile.write(b'HTTP/1.1 200 OK\r\n\r\n')
        with socket.create_connection(self.server.target) as upstream, contextlib.suppress(ConnectionError):
            other = {upstream: self.connection, self.connection: upstream}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                other[ready].sendall(data)


@contextlib.contextmanager
def serving(handler, daemon):
    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), handler) as server:
        server.target, server.relayed = ('127.0.0.1', daemon.api.port), []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


@mark('ci')
def the_client_adapts_to_a_body_limit_under_a_prefix(bench):
    source, archive = bench.directory / 'file', bench.directory / 'file.car'
    with bench.daemon() as daemon, serving(ReverseProxy, daemon) as proxy:
        client = Client(bench, daemon.api)
        client.address = f'http://127.0.0.1:{proxy.server_port}{PREFIX}/'
        # Below and above the size at which uploads become resumable.
        for size, proxy.limit in (MIB + 5, 300_000), (17 * MIB, 10 * MIB):
            source.write_bytes(random_bytes('limit', size))
            root = client.add('--only-hash', source)
            expect(client.add(source) == root, 'the root differs behind the proxy')
            archive.write_bytes(daemon.api.get(f'/ipfs/{root}?format=car').body)
            for path, words in ((source, ['-']), (archive, ['--format', 'car', '-']),
                                (archive, ['--format', 'car', archive])):
                proxy.relayed.clear()
                with open(path, 'rb') as stdin:
                    out, error = client.run('add', '-Q', *words, stdin=stdin)
                expect(out.split() == [root] and 'retrying' not in error, '%s printed %s', words, out + error)
                is_efficient = size < sum(proxy.relayed) < size + 4096 and max(proxy.relayed) > proxy.limit / 2
                expect(is_efficient, '%s sent requests of %s bytes', words, proxy.relayed)
        client.run('verify', root)
        source.write_bytes(bytes(20_000))
        proxy.limit = 1000
        for mode in 'auto', 'never':
            error = client.run('add', '--resume', mode, source, status=LOCAL)[1]
            expect('raise its body size limit' in error, 'unexpected error: %s', error)
        expect(not daemon.api.get_lines('/uploads'), 'an upload remains open')


@mark('ci')
def the_client_adapts_to_the_default_body_limit_of_nginx(bench):
    """nginx responds with 413 while the client is still sending."""
    source = bench.directory / 'file'
    with bench.daemon() as daemon:
        location = f'location /limited/ {{ client_max_body_size 1m; proxy_pass {daemon.api.url}/; }}'
        with nginx(bench, daemon, location) as api:
            client = Client(bench, api)
            client.address += '/limited'
            for size, argument in (3 * MIB, source), (20 * MIB, source), (21 * MIB, '-'):
                source.write_bytes(random_bytes('nginx', size))
                with open(source, 'rb') as stdin:
                    out, error = client.run('add', '-Q', argument, stdin=stdin)
                expect('sending 1 MiB per request' in error, 'unexpected messages: %s', error)
                daemon.expect_reads(out.strip(), source.read_bytes())


@contextlib.contextmanager
def tls_daemon(bench):
    certificate, key = make_certificate(bench.directory)
    trust = ssl.create_default_context(cafile=str(certificate))
    with bench.daemon('--tls-certificate', str(certificate), '--tls-key', str(key), tls=trust) as daemon:
        client = Client(bench, daemon.api)
        client.address = f'https://localhost:{daemon.api.port}'
        yield daemon, client, certificate


def the_client_honours_proxy_variables(bench):
    with tls_daemon(bench) as (daemon, client, certificate), serving(ForwardProxy, daemon) as proxy:
        def run(password, no_proxy='', **settings):
            url = f'http://user:{password}@127.0.0.1:{proxy.server_port}'
            return client.run('add', '--ca-file', certificate, certificate, HTTPS_PROXY=url, NO_PROXY=no_proxy,
                              https_proxy='', no_proxy='', **settings)[1]

        run('s%40cret', 'localhost')
        expect(not proxy.relayed, 'NO_PROXY was ignored')
        run('s%40cret')
        expect(set(proxy.relayed) == {f'localhost:{daemon.api.port}'}, 'the tunnels were %s', proxy.relayed)
        error = run('mistyped', status=LOCAL)
        expect('proxy authentication failed' in error and 'mistyped' not in error, 'unexpected error: %s', error)


def tls_mistakes_get_clear_errors(bench):
    with tls_daemon(bench) as (daemon, client, certificate):
        saved = bench.directory / 'saved.pem'
        saved.write_bytes(certificate.read_text().replace('\n', '\r\n  ').encode('utf-16'))
        client.run('version', INGEST_CA_FILE=str(saved), no_proxy='*')
        error = client.run('version', status=LOCAL, no_proxy='*')[1]
        expect('INGEST_CA_FILE' in error, 'unexpected error: %s', error)
        for content in b'', b'not a certificate':
            saved.write_bytes(content)
            error = client.run('version', '--ca-file', saved, status=LOCAL)[1]
            expect('no valid certificate' in error, 'unexpected error: %s', error)
        saved.write_bytes(bytes(4 * MIB))
        for words in ['pin', 'ls'], ['add', '--retry-for', '1s', saved]:
            error = client.run(*words, address=f'http://localhost:{daemon.api.port}', status=LOCAL)[1]
            expect(f'use {client.address}' in error and 'retrying' not in error, 'unexpected error: %s', error)


CHECKS = [
    the_client_adapts_to_a_body_limit_under_a_prefix, the_client_honours_proxy_variables,
    the_client_adapts_to_the_default_body_limit_of_nginx, tls_mistakes_get_clear_errors]
