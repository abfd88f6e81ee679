"""A real nginx in front of a daemon, with default proxy settings except for the body limit."""
import contextlib
import os
import shutil
import subprocess

from daemon import CheckSkipped, eventually, expect
from manual import examples
from ports import free_port
from wire import API, WireError

PREFIX = '/storage/ingest'


def nginx(bench, daemon, directives=''):
    """Yields a client of a proxy that serves the daemon both at / and at PREFIX."""
    return _proxy(bench, daemon.api, directives)


def behind_recipe(bench, api):
    """The address of `api` behind the manual's recipe, until the end of the check."""
    recipe, = examples('docs/operations/proxies.md', 'Reverse proxy', ['nginx'])
    proxy = bench.resources.enter_context(_proxy(bench, api, recipe.replace('http://127.0.0.1:9094', api.url)))
    return proxy.url + '/ingest'


@contextlib.contextmanager
def _proxy(bench, target, directives):
    program = shutil.which('nginx', path=os.environ['PATH'] + ':/usr/sbin')
    if not program:
        raise CheckSkipped('nginx is not installed; run Scripts/prerequisites nginx-light')
    api = API('127.0.0.1', free_port(), target.headers)
    directory = bench.directory / f'nginx-{api.port}'
    directory.mkdir()
    paths = ' '.join(f'{kind}_temp_path {kind};' for kind in ('client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'))
    (directory / 'nginx.conf').write_text(f"""
        daemon off; master_process off; pid nginx.pid; error_log error.log;
        events {{}}
        http {{
            access_log off; {paths}
            server {{
                listen 127.0.0.1:{api.port};
                client_max_body_size 0; {directives}
                location / {{ proxy_pass {target.url}; }}
                location {PREFIX}/ {{ proxy_pass {target.url}/; }}
            }}
        }}""")

    def is_ready():
        if process.poll() is not None:
            expect(False, 'nginx exited: %s', (directory / 'error.log').read_text())
        try:
            api.connect().close()
            return True
        except WireError:
            return False

    with subprocess.Popen([program, '-p', directory, '-c', 'nginx.conf', '-e', 'error.log']) as process:
        try:
            eventually(is_ready, 'nginx does not respond')
            yield api
        finally:
            process.kill()
