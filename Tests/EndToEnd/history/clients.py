"""The clients of the history test. Each call is one `Operation`, and each written value is the tag of its call."""
import contextlib
import itertools
import random
import re
import threading
import time

from client import Client
from daemon import expect
from datasets.checks_edits import parts
from forms import add
from history.linearizability import ANY, FAILED, OK, UNKNOWN, Operation
from wire import API, WireError

# In the draft of a bucket, which is committed now and then.
OBJECT_KEYS = ('objects/a', 'objects/b', 'objects/c')
# The only path of a job's draft, so a discard deletes it.
JOB_KEY = 'job_draft_work/x'
# A dataset that gets versions and loses its newest one. The key of its operations is no register.
VERSIONS = 'versions'
# Clients give up long before a peer is marked down.
TIMEOUT_SECONDS = 4
ATTEMPTS = 3


class Workload:
    def __init__(self, bench, site):
        self.history, self._bench, self._site = [], bench, site
        self._numbers, self._stop = itertools.count(), threading.Event()
        self._threads, self._errors = [], []
        self._client = Client(bench, site.nodes[0].daemon.api)

    def try_each_call(self):
        """A call that cannot succeed even without a fault would only add unknown outcomes."""
        calls = (self.s3_put, self.s3_put_if, self.s3_delete, self.http_post, self.http_put, self.http_create,
                 self.cli_put, self.cli_commit, self.cli_put_to_job, self.cli_discard, self.cli_add, self.cli_remove)
        for call in calls:
            call(self._site.routes[0], self._bench.random)
            expect(self.history[-1].outcome == OK, 'this call fails without a fault:\n%s', self.history[-1])

    def start(self):
        s3 = [self.s3_put] * 4 + [self.s3_get] * 4 + [self.s3_delete, self.s3_put_if, self.s3_put_if]
        put = [self.cli_put] * 3 + [self.http_post, self.http_put, self.http_create, self.cli_add, self.cli_put_to_job]
        manage = [self.cli_commit, self.cli_discard, self.cli_remove, self.cli_add, self.cli_put_to_job]
        self._start([s3] * 4 + [[self.s3_get], put, put, manage])

    def start_contention(self):
        """Only the writes that peers forward to each other."""
        self._start([[self.s3_put]] * 10)

    def _start(self, clients):
        """One client for each list, which picks its calls from that list."""
        self._stop.clear()
        for calls in clients:
            arguments = calls, random.Random(self._bench.random.random())
            self._threads.append(threading.Thread(target=self._run, args=arguments, daemon=True))
            self._threads[-1].start()

    def stop(self):
        """Returns once every client has a result, or has given up."""
        self._stop.set()
        while self._threads:
            self._threads.pop().join()
        if self._errors:
            raise self._errors[0]

    def read_everything(self, node):
        """Returns whether every read succeeded."""
        route = [node.api.port], node.s3.port
        return all(self.s3_get(route, None, key).outcome == OK for key in (*OBJECT_KEYS, JOB_KEY))

    def _run(self, calls, generator):
        try:
            while not self._stop.wait(generator.uniform(0, 0.3)):
                generator.choice(calls)(generator.choice(self._site.routes), generator)
        except Exception as error:
            self._errors.append(error)

    @contextlib.contextmanager
    def _operation(self, key, kind, stores=False, **fields):
        tag = f'history-{next(self._numbers)}-tag'
        operation = Operation(tag, key, kind, time.monotonic(), tag if stores else None, **fields)
        self.history.append(operation)
        yield operation
        operation.returned = time.monotonic()
        if operation.outcome != UNKNOWN:
            operation.end = operation.returned

    # ---- S3 and HTTP

    def _s3(self, route, operation, method, headers=(), body=None):
        """The response, or None without one."""
        api = API('127.0.0.1', route[1], [('X-History', operation.tag)], timeout=TIMEOUT_SECONDS)
        try:
            response = api.request(method, '/' + operation.key, headers, body)
        except WireError as error:
            operation.detail = f'S3 {method} {error}'
            return None
        operation.detail = f'S3 {method} {response.status}'
        if b'may or may not have been stored' in response.body:
            # The peer has forwarded the write, and has given up.
            operation.end = time.monotonic()
        return None if response.cut else response

    def _s3_write(self, route, key, method, read=None):
        """An SDK repeats the request. S3 has no idempotency key, so each attempt is an operation of its own.

        read: The write applies only if the key is as this operation found it.
        """
        headers, value, expected = [], None, read.value if read else ANY
        if read:
            headers = [('If-Match', read.etag) if read.value else ('If-None-Match', '*')]
        for _ in range(ATTEMPTS):
            with self._operation(key, 'write', expected=expected) as operation:
                operation.value = value = value or (operation.tag if method == 'PUT' else None)
                response = self._s3(route, operation, method, headers, value and value.encode())
                if response and response.status in (200, 204):
                    operation.outcome = OK
                elif response and expected is not ANY and response.status in (404, 412):
                    operation.kind, operation.outcome = 'refused', OK
            if operation.outcome == OK or self._stop.is_set():
                return

    def s3_put(self, route, generator):
        self._s3_write(route, generator.choice(OBJECT_KEYS), 'PUT')

    def s3_delete(self, route, generator):
        self._s3_write(route, generator.choice(OBJECT_KEYS), 'DELETE')

    def s3_put_if(self, route, generator):
        read = self.s3_get(route, generator, generator.choice(OBJECT_KEYS))
        if read.outcome == OK:
            self._s3_write(route, read.key, 'PUT', read)

    def s3_get(self, route, generator, key=None):
        with self._operation(key or generator.choice((*OBJECT_KEYS, JOB_KEY)), 'read', outcome=FAILED) as operation:
            response = self._s3(route, operation, 'GET')
            if response and response.status in (200, 404):
                operation.outcome = OK
                operation.value = response.body.decode() if response.status == 200 else None
                operation.etag = response.headers.get('etag', '')
        return operation

    def http_post(self, route, generator):
        def send(api, key, content):
            name, _, path = key.partition('/')
            return add(api, parts({path: content}), name=name, target='/', draft='s3').root
        self._http_write(route, generator, 'POST /add', send)

    def http_put(self, route, generator):
        def send(api, key, content):
            return api.request('PUT', f'/add/{key}?draft=s3', body=content).status == 200
        self._http_write(route, generator, 'PUT /add', send)

    def http_create(self, route, generator):
        with self._operation(generator.choice(OBJECT_KEYS), 'write', stores=True, expected=None) as operation:
            api = API('127.0.0.1', route[0][0], [('X-History', operation.tag)], timeout=TIMEOUT_SECONDS)
            with contextlib.suppress(WireError):
                target = f'/add/{operation.key}?draft=s3'
                status = api.request('PUT', target, [('If-None-Match', '*')], operation.tag.encode()).status
                operation.detail = f'PUT /add if absent {status}'
                if status in (200, 412):
                    operation.kind, operation.outcome = 'write' if status == 200 else 'refused', OK

    def _http_write(self, route, generator, detail, send):
        with self._operation(generator.choice(OBJECT_KEYS), 'write', stores=True) as operation:
            headers = [('X-History', operation.tag), ('Idempotency-Key', operation.tag)]
            api = API('127.0.0.1', route[0][0], headers, timeout=TIMEOUT_SECONDS)
            operation.detail = detail
            for _ in range(ATTEMPTS):
                with contextlib.suppress(WireError):
                    if send(api, operation.key, operation.tag.encode()):
                        operation.outcome = OK
                if operation.outcome == OK or self._stop.is_set():
                    break

    # ---- ingest-cli

    def _cli(self, route, operation, *words, retries=True):
        """Returns the output. A daemon without tokens ignores the token, which marks the requests of this call."""
        (token := self._bench.directory / f'{operation.tag}.token').write_text(operation.tag)
        options = ['--timeout', f'{TIMEOUT_SECONDS}s'] + ['--retry-for', f'{TIMEOUT_SECONDS}s'] * retries
        address = ','.join(f'http://127.0.0.1:{port}' for port in route[0])
        command = self._client.start(
            *words, *options, address=address, INGEST_TOKEN_FILE=str(token))
        output = b''.join(command.process.communicate()).decode()
        status = command.process.returncode
        operation.detail = f'ingest-cli {words[0]} exit {status}: {" ".join(output.split())[:300]}'
        if status == 0:
            operation.outcome = OK
        return output

    def _file(self, operation):
        (path := self._bench.directory / operation.tag).write_text(operation.tag)
        return path

    def cli_put(self, route, generator):
        with self._operation(generator.choice(OBJECT_KEYS), 'write', stores=True) as operation:
            self._cli(route, operation, 'put', '--draft', 's3', self._file(operation), operation.key)

    def cli_put_to_job(self, route, _):
        with self._operation(JOB_KEY, 'write', stores=True) as operation:
            self._cli(route, operation, 'put', '--draft', 'work', self._file(operation), 'job/x')

    def cli_discard(self, route, _):
        with self._operation(JOB_KEY, 'write') as operation:
            output = self._cli(route, operation, 'draft', 'discard', 'job', '--draft', 'work', retries=False)
            if 'has no draft' in output or 'nothing was changed' in output:
                operation.outcome = FAILED

    def cli_commit(self, route, _):
        """It must change no key."""
        with self._operation('objects', 'commit') as operation:
            self._cli(route, operation, 'commit', 'objects', '--draft', 's3', '--if-pending')

    def cli_add(self, route, _):
        with self._operation(VERSIONS, 'add', stores=True) as operation:
            self._cli(route, operation, 'add', '--name', VERSIONS, self._file(operation))

    def cli_remove(self, route, _):
        with self._operation(VERSIONS, 'remove') as operation:
            output = self._cli(route, operation, 'pin', 'rm', VERSIONS, retries=False)
            if operation.outcome == OK:
                operation.value = int(re.search(rf'removed {VERSIONS}@(\d+)', output)[1])
            elif 'nothing was removed' in output:
                operation.outcome = FAILED
