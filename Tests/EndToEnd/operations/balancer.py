"""The manual's HAProxy recipe in front of daemons."""

import contextlib
import re
import shutil
import subprocess

from daemon import CheckSkipped, eventually, expect
from edit_model.service import Endpoint
from manual import examples
from ports import free_port
from s3_requests import S3Client
from wire import API, WireError


def configuration(ports, servers, tls):
    """`ports` and each of `servers`: an API port and an S3 port."""
    (recipe,) = examples('docs/operations/three-servers.md', 'One address for S3 clients and browsers', ['haproxy'])
    recipe = re.sub(r' port 9094|\n +server (two|three) .*', '', recipe)
    if not tls:
        recipe = recipe.replace(' check-ssl verify none', '')
        # The probe has no Host header otherwise, which only a daemon with tokens accepts.
        recipe = re.sub(r'(GET /readyz.*)', r'\1\n    http-check send hdr Host localhost', recipe)
    for index, printed in enumerate((9094, 9099)):
        lines = [f'server s{pair[0]} 127.0.0.1:{pair[index]} port {pair[0]}' for pair in servers]
        recipe = recipe.replace(f'server one one:{printed}', '\n    '.join(lines))
        recipe = recipe.replace(f'bind :{printed}', f'bind 127.0.0.1:{ports[index]}')
    expect(not re.search(r'\b909\d\b|bind :', recipe), 'the recipe has an unknown address:\n%s', recipe)
    return recipe


def await_response(port, tls):
    def is_ready():
        with contextlib.suppress(WireError):
            return API('127.0.0.1', port, tls=tls).get('/readyz').status == 200

    eventually(is_ready, 'the load balancer does not respond')


@contextlib.contextmanager
def balancer(bench, servers, tls=None):
    """Yields its API port and its S3 port.

    servers: The API port and the S3 port of each daemon.
    """
    if not (program := shutil.which('haproxy') or shutil.which('/usr/sbin/haproxy')):
        raise CheckSkipped('haproxy is not installed; run Scripts/prerequisites haproxy')
    ports = free_port(), free_port()
    (path := bench.directory / 'haproxy.cfg').write_text(configuration(ports, servers, tls))
    checked = subprocess.run([program, '-c', '-f', path], capture_output=True, text=True)
    expect(checked.returncode == 0, 'haproxy refuses the recipe: %s', checked.stderr)
    process = subprocess.Popen([program, '-db', '-q', '-f', path], stderr=subprocess.DEVNULL)
    try:
        await_response(ports[0], tls)
        yield ports
    finally:
        process.kill()
        process.wait()


class Balanced(contextlib.ExitStack):
    """The endpoints of a `SecureServers` behind the load balancer: only one. It follows changes of the servers."""

    def __init__(self, cluster):
        super().__init__()
        self._cluster = cluster
        self._servers = self._ports = self._processes = None

    def __iter__(self):
        endpoints = list(self._cluster.endpoints.values())
        servers, first = [(endpoint.api.port, endpoint.s3.api.port) for endpoint in endpoints], endpoints[0].api
        if servers != self._servers:
            self.close()
            self._servers = servers
            self._ports = self.enter_context(balancer(self._cluster.bench, servers, first.tls))
        # After a restart of all servers, the load balancer refuses connections until its next probes.
        processes = {server.process for server in self._cluster.running}
        if self._processes and not processes & self._processes:
            await_response(self._ports[0], first.tls)
        self._processes = processes
        api, s3 = self._ports
        yield Endpoint(
            API('127.0.0.1', api, first.headers, first.tls),
            S3Client(API('127.0.0.1', s3, tls=first.tls), self._cluster.s3_credentials),
        )
