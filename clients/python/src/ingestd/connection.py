"""Requests to a service, with retries and failover between its addresses."""

import asyncio
import contextlib
import dataclasses
import errno
import json
import logging
import math
import os
import random
import ssl
import time
import uuid
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import quote, urlencode

import aiohttp
from aiohttp.abc import AbstractStreamWriter
from yarl import URL

from . import credentials, errors
from .errors import UnavailableError
from .names import require_utf8
from .pool import Pool
from .proxies import proxy_for
from .seen import SeenDatasets
from .settings import Account
from .sources import Source

Query = Mapping[str, str | int | list[str] | None]
Headers = Mapping[str, str]
# Receives the headers of a successful response, and returns the function that takes its body.
Sink = Callable[[Headers], Callable[[bytes], object]]

log = logging.getLogger('ingestd')

_PROBE_INTERVAL_SECONDS = 15
_PROBE_TIMEOUT_SECONDS = 10
# How long the cleanup after an error retries.
CLEANUP_SECONDS = 3


@dataclasses.dataclass
class Request:
    """`path` is percent-encoded. Parameters with the value `None` are omitted."""

    method: str
    path: str
    query: Query = dataclasses.field(default_factory=dict)
    headers: Headers = dataclasses.field(default_factory=dict)
    body: Source | None = None
    # The body is sent from this offset on.
    start: int = 0
    # Is called with the offset in the body up to which it has been sent.
    on_sent: Callable[[int], object] | None = None
    # A response that declares more bytes is returned without its body.
    reply_limit: float = math.inf


@dataclasses.dataclass
class Reply:
    """A successful response."""

    headers: Headers
    body: bytes

    def lines(self) -> list[dict[str, Any]]:
        """The JSON objects of the body."""
        return json_lines(self.body)


def json_lines(body: bytes) -> list[dict[str, Any]]:
    """Parses one JSON object per line."""
    try:
        return [json.loads(line) for line in body.splitlines() if line]
    except ValueError:
        raise OSError(errno.EIO, f'{body[:40]!r} is no response of ingestd; check api or INGEST_API') from None


class Connection:
    """Sends requests to the address that last worked."""

    def __init__(self, account: Account, timeout: float, retry_for: float) -> None:
        self.account = account
        self.timeout = timeout
        self.retry_for = retry_for
        self.has_responded = False
        self._address = account.addresses[0]
        self.seen = SeenDatasets(account)
        self.proxies = {address: proxy_for(address) for address in account.addresses}
        self._token_file = credentials.token_file(account.token_file) if account.token_file else None
        self._ca_file = credentials.ca_file(account.ca_file) if account.ca_file else None
        for file in self._token_file, self._ca_file:
            if file:
                file.load()

    async def get(self, path: str, query: Query) -> dict[str, Any]:
        """Reads one JSON object."""
        return (await self.call(Request('GET', path, query))).lines()[0]

    async def pages(self, path: str, query: Query) -> list[dict[str, Any]]:
        """Reads the JSON lines of all pages of a list."""
        lines, after = [], None
        while True:
            reply = await self.call(Request('GET', path, {**query, 'after': after}))
            lines += reply.lines()
            if not (after := reply.headers.get('X-Next-After')):
                return lines

    async def call_once(self, request: Request) -> Reply:
        """Like `call`, for a write. The service applies it at most once, however often it arrives."""
        headers = {**request.headers, 'Idempotency-Key': uuid.uuid4().hex}
        return await self.call(dataclasses.replace(request, headers=headers))

    async def call(self, request: Request, retry_for: float | None = None) -> Reply:
        """Repeats a request until a server handles it."""
        retries = Retries(self, retry_for)
        while True:
            try:
                return await self.attempt(request)
            except UnavailableError as error:
                await retries.wait(error)

    async def attempt(self, request: Request, sink: Sink | None = None) -> Reply:
        """Sends a request once. After an `UnavailableError`, the next one goes to another address."""
        pool = await Pool.current()
        async with pool.uploads if request.body else contextlib.nullcontext(), pool.requests, pool.session() as session:
            address, token = self._address, self._token()
            try:
                return await _Exchange(self, session, address, request).run(token, sink)
            except UnavailableError:
                addresses = self.account.addresses
                if self._address == address:
                    self._address = addresses[(addresses.index(address) + 1) % len(addresses)]
                raise
            except PermissionError as error:
                if errors.code_of(error) != 'unauthorized':
                    raise
                # The token may have been rotated meanwhile.
                if token == (self._token_file.load() if self._token_file else self.account.token):
                    error.add_note('Set INGEST_TOKEN_FILE or token_file to a file with a valid token.')
                    raise
        return await self.attempt(request, sink)

    def authorities(self) -> ssl.SSLContext:
        """The certificates to trust now."""
        if self._ca_file:
            return self._ca_file.current()
        return credentials.system_authorities(os.environ.get('SSL_CERT_FILE'), os.environ.get('SSL_CERT_DIR'))

    def _token(self) -> str | None:
        return self._token_file.current() if self._token_file else self.account.token


class Retries:
    """The pauses between the attempts of one operation."""

    def __init__(self, connection: Connection, retry_for: float | None = None) -> None:
        self._connection = connection
        self._limit = connection.retry_for if retry_for is None else min(retry_for, connection.retry_for)
        self.note_progress()

    def note_progress(self) -> None:
        """Restarts the time limit."""
        self._count = 0
        self._deadline = 0.0

    async def wait(self, error: UnavailableError) -> None:
        """Pauses once every address has failed. Raises `error` at the time limit, or if none has ever responded."""
        if self._count == 0:
            self._deadline = time.monotonic() + self._limit
        self._count += 1
        rounds, position = divmod(self._count, len(self._connection.account.addresses))
        remaining = self._deadline - time.monotonic()
        if position == 0 and (remaining <= 0 or not self._connection.has_responded):
            raise error
        log.info('retrying after: %s', error)
        if position == 0:
            await asyncio.sleep(min(remaining, 0.1 * 2 ** min(rounds, 6) * random.uniform(0.5, 1.5)))


class _Exchange:
    """One request and its response, which fail if the server hangs."""

    def __init__(self, connection: Connection, session: aiohttp.ClientSession, address: str, request: Request) -> None:
        self._connection = connection
        self._session = session
        self._address = address
        self._proxy = connection.proxies[address]
        self.request = request
        self.active_at = time.monotonic()
        # aiohttp would report it as a failure of the connection.
        self.body_error: Exception | None = None

    async def run(self, token: str | None, sink: Sink | None) -> Reply:
        try:
            async with asyncio.timeout(None) as deadline:
                watch = asyncio.create_task(self._watch(deadline))
                try:
                    return await self._send(token, sink)
                finally:
                    watch.cancel()
        except aiohttp.ClientConnectorCertificateError as error:
            raise ConnectionError(
                f'cannot trust {self._address}: {error.certificate_error}; '
                "set INGEST_CA_FILE or ca_file to the service's api-ca.crt"
            ) from None
        except (aiohttp.ClientError, TimeoutError) as error:
            if self.body_error:
                raise self.body_error from None
            # Some of aiohttp's errors hold the request's headers, and thus the token.
            reason = error.message if isinstance(error, aiohttp.ClientResponseError) else str(error)
            advice = '' if self._connection.has_responded else '; check INGEST_API or api'
            route = f'{self._address} through HTTPS_PROXY {self._proxy.url}' if self._proxy else self._address
            raise UnavailableError(f'no response from {route}: {reason or "timeout"}{advice}') from None

    def _route(self) -> dict[str, Any]:
        options = {'proxy': self._proxy.url, 'proxy_headers': self._proxy.headers} if self._proxy else {}
        return {**options, 'ssl': self._connection.authorities()} if self._address.startswith('https:') else {}

    async def _send(self, token: str | None, sink: Sink | None) -> Reply:
        request = self.request
        query = {name: value for name, value in request.query.items() if value is not None}
        parameters = urlencode(query, doseq=True, quote_via=_quote_parameter)
        url = URL(f'{self._address}{request.path}?{parameters}', encoded=True)
        body = _Body(self, request.body) if request.body else None
        async with self._session.request(
            request.method,
            url,
            headers={**request.headers, **({'Authorization': f'Bearer {token}'} if token else {})},
            data=body,
            allow_redirects=False,
            expect100=request.body is not None and request.body.size > 1 << 20,
            **self._route(),
        ) as response:
            self._connection.has_responded = True
            if response.status >= 300:
                raise errors.from_response(response.status, await response.read())
            if (response.content_length or 0) > request.reply_limit:
                return Reply(response.headers, b'')
            chunks: list[bytes] = []
            receive = sink(response.headers) if sink else chunks.append
            async for chunk in response.content.iter_any():
                receive(chunk)
                self.active_at = time.monotonic()
            return Reply(response.headers, b''.join(chunks))

    async def _watch(self, deadline: asyncio.Timeout) -> None:
        """A commit can take minutes, so a silent server is left early only if it also ignores a probe."""
        has_alternative = len(self._connection.account.addresses) > 1
        while True:
            await asyncio.sleep(min(_PROBE_INTERVAL_SECONDS, self._connection.timeout) / 2)
            silence = time.monotonic() - self.active_at
            if silence >= self._connection.timeout:
                break
            if has_alternative and silence >= _PROBE_INTERVAL_SECONDS and not await self._is_alive():
                break
        deadline.reschedule(0)

    async def _is_alive(self) -> bool:
        try:
            async with asyncio.timeout(_PROBE_TIMEOUT_SECONDS):
                async with self._session.get(f'{self._address}/livez', **self._route()):
                    return True
        except (aiohttp.ClientError, TimeoutError):
            return False


class _Body(aiohttp.Payload):
    """A body with a length, which starts again if aiohttp repeats the request on a new connection."""

    _autoclose = True

    def __init__(self, exchange: _Exchange, source: Source) -> None:
        super().__init__(source)
        self._exchange = exchange
        self._size = source.size - exchange.request.start

    async def write(self, writer: AbstractStreamWriter) -> None:
        request = self._exchange.request
        offset = request.start
        chunks = self._value.chunks(offset)
        while True:
            try:
                chunk = await anext(chunks, None)
                if chunk is None:
                    return
                offset += len(chunk)
                if request.on_sent:
                    request.on_sent(offset)
            except Exception as error:
                self._exchange.body_error = error
                raise
            await writer.write(chunk)
            self._exchange.active_at = time.monotonic()

    def decode(self, encoding: str = 'utf-8', errors: str = 'strict') -> str:
        raise TypeError('an upload is not text')


def _quote_parameter(text: Any, *_: object) -> str:
    return quote(require_utf8(text), safe='')
