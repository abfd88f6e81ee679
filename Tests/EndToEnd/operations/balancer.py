"""The manual's HAProxy recipe in front of three daemons."""
import contextlib
import re
import shutil
import subprocess

from daemon import CheckSkipped, eventually, expect
from manual import examples
from ports import free_port
from wire import API, WireError


@contextlib.contextmanager
def balancer(bench, servers, tls=None):
    """Yields its API port and its S3 port.

    servers: The API port and the S3 port of each daemon.
    """
    if not (program := shutil.which('haproxy') or shutil.which('/usr/sbin/haproxy')):
        raise CheckSkipped('haproxy is not installed; run Scripts/prerequisites haproxy')
    api, s3 = free_port(), free_port()
    recipe, = examples('docs/operations/three-servers.md', 'One address for S3 clients and browsers', ['haproxy'])
    recipe = recipe.replace(' port 9094', '')
    if not tls:
        recipe = recipe.replace(' check-ssl verify none', '')
        # The probe has no Host header otherwise, which only a daemon with tokens accepts.
        recipe = re.sub(r'(GET /readyz.*)', r'\1\n    http-check send hdr Host localhost', recipe)
    recipe = recipe.replace('bind :9094', f'bind 127.0.0.1:{api}').replace('bind :9099', f'bind 127.0.0.1:{s3}')
    for name, (api_port, s3_port) in zip(('one', 'two', 'three'), servers, strict=True):
        recipe = recipe.replace(f'{name}:9094', f'127.0.0.1:{api_port}')
        recipe = recipe.replace(f'{name}:9099', f'127.0.0.1:{s3_port} port {api_port}')
    expect(not re.search(r'\b909\d\b|bind :', recipe), 'the recipe has an unknown address:\n%s', recipe)
    (path := bench.directory / 'haproxy.cfg').write_text(recipe)
    process = subprocess.Popen([program, '-db', '-q', '-f', path], stderr=subprocess.DEVNULL)

    def is_ready():
        expect(process.poll() is None, 'haproxy refuses this configuration:\n%s', recipe)
        with contextlib.suppress(WireError):
            return API('127.0.0.1', api, tls=tls).get('/readyz').status == 200
    try:
        eventually(is_ready, 'the load balancer does not respond')
        yield api, s3
    finally:
        process.kill()
        process.wait()
