"""Sources for imports on loopback: a scripted server, MinIO and nginx."""
import collections
import contextlib
import hashlib
import hmac
import http.server
import json
import os
import shutil
import subprocess
import threading
import time
import urllib.parse

from client import DONE, PARTIAL, Client
from cluster_version import expect_newest_version
from daemon import CheckSkipped, eventually, expect
from packages import conda_program
from ports import free_port
from s3_requests import S3Client
from wire import API, WireError

ACCESS_KEY, SECRET_KEY = 'importer', 'secret-of-the-importer'
RCLONE = 'rclone=1.73.3'
MINIO = 'minio-server=2025.01.20.14.49.07'


def settings(bench, endpoint, *prefixes, **others):
    """The environment of a daemon whose only S3 service is `endpoint`."""
    return {
        'INGESTD_IMPORT_SOURCES': ','.join(map(str, prefixes)), 'AWS_ENDPOINT_URL_S3': endpoint,
        'AWS_ACCESS_KEY_ID': ACCESS_KEY, 'AWS_SECRET_ACCESS_KEY': SECRET_KEY, 'AWS_SESSION_TOKEN': '',
        'AWS_REGION': 'us-east-1', 'AWS_EC2_METADATA_DISABLED': 'true',
        'AWS_CONFIG_FILE': str(bench.directory / 'no-config'),
        'AWS_SHARED_CREDENTIALS_FILE': str(bench.directory / 'no-credentials'),
        **{f'INGESTD_IMPORT_{name.upper()}': str(value) for name, value in others.items()}}


class Importer(Client):
    def __init__(self, bench, daemon, api=None):
        expect_newest_version(daemon)
        super().__init__(bench, api or daemon.api)

    def job(self, *arguments, status=DONE):
        """The document of an import that has ended with that exit status."""
        return json.loads(self.run('import', '--enc=json', *arguments, status=status)[0])

    def detach(self, *arguments):
        return self.run('import', '--detach', *arguments)[0].strip()

    def watch(self, job, status=DONE):
        return json.loads(self.run('imports', 'watch', '--enc=json', job, status=status)[0])

    def root_of(self, directory, *arguments):
        """What an add gives, which may leave out special files."""
        words = 'add', '-Q', '--only-hash', '--hidden', *arguments, directory
        return self.run(*words, status=(DONE, PARTIAL))[0].strip()


def expect_fields(job, **wanted):
    found = {name: job.get(name) for name in wanted}
    expect(found == wanted, 'expected %s in %s', wanted, job)


class Source(http.server.ThreadingHTTPServer):
    """Serves `files` as the bucket `b`, which is also a web directory, and counts the GETs of each.

    `hook(handler, key)` is called first for each GET, with the key '' for a listing. It returns True if it has
    responded.
    """
    request_queue_size = 512

    def __init__(self, files, page_size=7):
        super().__init__(('127.0.0.1', 0), _Handler)
        self.files, self.page_size = files, page_size
        self.hook, self.hooks_head = lambda handler, key: False, False
        self.has_ranges = self.has_lengths = self.has_etags = True
        self.requests, self.paths, self.lock = collections.Counter(), [], threading.Lock()
        self.url = f'http://127.0.0.1:{self.server_port}'
        # Hooks wait for it to hold a response.
        self.released = threading.Event()

    def __enter__(self):
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.released.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, request, client_address):
        """Cancelled and killed imports close their connections."""

    def fetched(self):
        """The GETs of objects since the last call."""
        with self.lock:
            counts, self.requests = self.requests, collections.Counter()
        return {key: count for key, count in counts.items() if key}


def etag(content):
    return '"%s"' % hashlib.md5(content).hexdigest()


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        key = urllib.parse.unquote(url.path).removeprefix('/b/')
        with self.server.lock:
            self.server.paths.append(url.path)
            if self.command == 'GET':
                self.server.requests[key] += 1
        if (self.command == 'GET' or self.server.hooks_head) and self.server.hook(self, key):
            return
        if key:
            self.send_object(key)
        else:
            self.send_listing(dict(urllib.parse.parse_qsl(url.query)))

    do_HEAD = do_GET

    def respond(self, status, body=b'', headers=(), cut=None):
        self.send_response(status)
        for name, value in dict(headers).items():
            self.send_header(name, value)
        if self.server.has_lengths:
            self.send_header('Content-Length', str(len(body)))
        else:
            self.send_header('Connection', 'close')
        self.end_headers()
        if self.command == 'GET':
            self.wfile.write(body[:cut])
        self.close_connection = self.close_connection or cut is not None
        return True

    def send_object(self, key, cut=None):
        content, server = self.server.files.get(key), self.server
        if content is None:
            return self.respond(404)
        headers = {'ETag': etag(content)} if server.has_etags else {}
        if self.headers.get('If-Match', etag(content)) != etag(content):
            return self.respond(412)
        if server.has_ranges:
            headers['Accept-Ranges'] = 'bytes'
            if 'Range' in self.headers:
                first, last = self.headers['Range'].removeprefix('bytes=').split('-')
                first, last = int(first), int(last or len(content) - 1)
                headers['Content-Range'] = f'bytes {first}-{last}/{len(content)}'
                return self.respond(206, content[first:last + 1], headers, cut)
        return self.respond(200, content, headers, cut)

    def send_listing(self, query):
        files = self.server.files
        keys = sorted(key for key in list(files) if key.startswith(query.get('prefix', '')))
        start = int(query.get('continuation-token', 0))
        end = start + self.server.page_size
        entries = ''.join(
            f'<Contents><Key>{urllib.parse.quote_plus(key)}</Key><Size>{len(files[key])}</Size>'
            f'<ETag>{etag(files[key])}</ETag></Contents>' for key in keys[start:end])
        self.respond(200, (
            f'<ListBucketResult><EncodingType>url</EncodingType>{entries}'
            f'<IsTruncated>{str(end < len(keys)).lower()}</IsTruncated>'
            f'<NextContinuationToken>{end}</NextContinuationToken></ListBucketResult>').encode())


@contextlib.contextmanager
def _serving(command, api, path, **environment):
    def is_ready():
        expect(process.poll() is None, '%s has exited', command[0])
        try:
            return api.get(path).status < 500
        except WireError:
            return False

    with subprocess.Popen(command, env=os.environ | environment, stdout=subprocess.DEVNULL) as process:
        try:
            eventually(is_ready, f'{command[0]} does not respond')
            yield
        finally:
            process.kill()


@contextlib.contextmanager
def minio(bench):
    """Yields a client of a MinIO server."""
    api = API('127.0.0.1', free_port())
    command = [
        conda_program(MINIO, 'minio'), 'server', '--address', f'127.0.0.1:{api.port}', '--certs-dir',
        bench.directory / 'minio-certs', bench.directory / 'minio']
    with _serving(command, api, '/minio/health/cluster', MINIO_ROOT_USER=ACCESS_KEY, MINIO_ROOT_PASSWORD=SECRET_KEY,
                  MINIO_UPDATE='off', MINIO_BROWSER='off', MINIO_CI_CD='1'):
        yield S3Client(api, {'access_key': ACCESS_KEY, 'secret_key': SECRET_KEY, 'region': 'us-east-1'})


@contextlib.contextmanager
def rclone_s3(bench, root):
    """Yields the URL of `rclone serve s3` for the buckets in a directory."""
    api = API('127.0.0.1', free_port())
    command = [
        conda_program(RCLONE, 'rclone'), 'serve', 's3', '--quiet', '--addr', f'127.0.0.1:{api.port}', '--auth-key',
        f'{ACCESS_KEY},{SECRET_KEY}', '--config', bench.directory / 'rclone.conf', root]
    with _serving(command, api, '/'):
        yield api.url


def presigned(url, path):
    """A URL for GET that is valid for an hour."""
    now = time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())
    scope = f'{now[:8]}/us-east-1/s3/aws4_request'
    query = urllib.parse.urlencode({
        'X-Amz-Algorithm': 'AWS4-HMAC-SHA256', 'X-Amz-Credential': f'{ACCESS_KEY}/{scope}', 'X-Amz-Date': now,
        'X-Amz-Expires': 3600, 'X-Amz-SignedHeaders': 'host'})
    request = f'GET\n{path}\n{query}\nhost:{urllib.parse.urlsplit(url).netloc}\n\nhost\nUNSIGNED-PAYLOAD'
    key = f'AWS4{SECRET_KEY}'.encode()
    for text in *scope.split('/'), f'AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}':
        key = hmac.digest(key, text.encode(), 'sha256')
    return f'{url}{path}?{query}&X-Amz-Signature={key.hex()}'


@contextlib.contextmanager
def web_server(bench, root, directives=''):
    """Yields the URL of an nginx that serves a directory."""
    program = shutil.which('nginx', path=os.environ['PATH'] + ':/usr/sbin')
    if not program:
        raise CheckSkipped('nginx is not installed; run Scripts/prerequisites nginx-light')
    api, directory = API('127.0.0.1', free_port()), bench.directory / 'nginx'
    directory.mkdir()
    paths = ' '.join(f'{kind}_temp_path {kind};' for kind in ('client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'))
    (directory / 'nginx.conf').write_text(f"""
        daemon off; master_process off; pid nginx.pid; error_log error.log; events {{}}
        http {{ access_log off; {paths} {directives}
            server {{ listen 127.0.0.1:{api.port}; root {root}; }} }}""")
    with _serving([program, '-p', directory, '-c', 'nginx.conf', '-e', 'error.log'], api, '/'):
        yield api.url
