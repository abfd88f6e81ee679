"""The daemons under test as their clients see them: any peer serves a request, and transient failures are retried."""
import contextlib
import dataclasses
import random
import time
import uuid

from calls import Refused, call, successful
from client import DONE, Client
from daemon import SETTLE_SECONDS, CheckFailed
from ports import free_port
from s3_clients import listening
from s3_requests import S3Client
from trees import read_tree
from wire import API, WireError


@dataclasses.dataclass
class Endpoint:
    """The addresses of a daemon, which stay the same across restarts."""
    api: API
    s3: S3Client

    @classmethod
    def configure(cls, daemon):
        """The daemon must not have started yet."""
        port, (variables, s3) = free_port(), listening()
        daemon.arguments += ['--listen', f'127.0.0.1:{port}']
        daemon.environment |= variables
        return cls(API('127.0.0.1', port), S3Client(s3))


class Service:
    def __init__(self, bench, endpoints):
        self._bench, self._endpoints = bench, endpoints
        # Retries draw from this generator, so that they do not change the sequence of operations.
        self._routing = random.Random(bench.options.seed)
        # Whether a peer is being killed. Only then may a read or a command of the client fail.
        self.is_disrupted = False

    @contextlib.contextmanager
    def through(self, endpoints, is_disrupted=False):
        """Sends the requests of the context only to these endpoints."""
        previous = self._endpoints, self.is_disrupted
        self._endpoints, self.is_disrupted = endpoints, is_disrupted
        try:
            yield
        finally:
            self._endpoints, self.is_disrupted = previous

    def endpoint(self):
        return self._routing.choice(list(self._endpoints))

    def get(self, path, /, **parameters):
        return self._attempt(lambda endpoint: call(endpoint.api, 'GET', path, **parameters).lines)

    def change(self, method, path, /, **parameters):
        key = 'Idempotency-Key', uuid.uuid4().hex
        return self._attempt(lambda endpoint: call(endpoint.api, method, path, key, **parameters).lines, is_write=True)

    def upload(self, method, target, body, *headers):
        """Sends the body in chunks, as a client with a pipe does."""
        headers += (('Idempotency-Key', uuid.uuid4().hex),)
        return self._attempt(
            lambda endpoint: successful(target, endpoint.api.request(method, target, headers, [body])), is_write=True)

    def tree(self, root):
        return self._attempt(lambda endpoint: read_tree(endpoint.api, root))

    def cli(self, *words, status=DONE):
        return self._attempt(lambda endpoint: Client(self._bench, endpoint.api).run(*words, status=status))

    def s3_read(self, method, *arguments):
        """Calls a method of `S3Client`."""
        return self._attempt(lambda endpoint: method(endpoint.s3, *arguments))

    def s3_write(self, method, *arguments, **options):
        return self._attempt(lambda endpoint: method(endpoint.s3, *arguments, **options), is_write=True)

    def _attempt(self, request, is_write=False):
        deadline = time.monotonic() + SETTLE_SECONDS
        while True:
            try:
                return request(self.endpoint())
            except (CheckFailed, WireError) as error:
                if not self._may_retry(error, is_write) or time.monotonic() > deadline:
                    raise
            time.sleep(0.2)

    def _may_retry(self, error, is_write):
        if not isinstance(error, Refused):
            return self.is_disrupted
        if self.is_disrupted:
            return error.status in (410, 429) or error.status >= 500
        return is_write and error.status in (429, 503)
