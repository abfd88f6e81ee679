"""The HTTP connections of this process, which all instances share."""

import asyncio
import functools
import os
import socket
from collections.abc import AsyncIterator
from typing import Any

import aiohttp
from aiohttp.abc import AbstractResolver

from .tasks import in_thread

# How long a large request waits for an early refusal. An intermediary may drop the `100 Continue`.
_CONTINUE_SECONDS = 1
# Responses repeat the request's path, which has up to 32 KiB before it is percent-encoded.
_HEADER_BYTES = 128 << 10


class Pool:
    """The connections of one event loop. They are closed with that loop."""

    def __init__(self) -> None:
        self._connector = _Connector(limit=0, resolver=_Resolver())
        self.requests = asyncio.Semaphore(32)
        # By default, a server takes 12 concurrent uploads from one owner.
        self.uploads = asyncio.Semaphore(8)
        self._lifetime: AsyncIterator[None] | None = None

    @classmethod
    async def current(cls) -> 'Pool':
        """The pool of the running loop. A forked process keeps those of its parent, but never uses them."""
        key = (os.getpid(), asyncio.get_running_loop())
        if key not in _pools:
            pool = _pools[key] = cls()
            pool._lifetime = pool._live(key)
            await anext(pool._lifetime)
        return _pools[key]

    def session(self) -> aiohttp.ClientSession:
        """For one request. Loops such as Zarr's never shut down, so nothing could close a longer session."""
        return aiohttp.ClientSession(
            connector=self._connector,
            connector_owner=False,
            request_class=_Request,
            timeout=aiohttp.ClientTimeout(total=None, sock_connect=10),
            headers={'Accept-Encoding': 'identity', 'User-Agent': 'ingestd-python'},
            cookie_jar=aiohttp.DummyCookieJar(),
            read_bufsize=1 << 20,
            max_line_size=_HEADER_BYTES,
            max_field_size=_HEADER_BYTES,
        )

    async def _live(self, key: object) -> AsyncIterator[None]:
        """A loop that shuts down closes its generators, and offers no other notification."""
        try:
            yield
        finally:
            del _pools[key]
            await self._connector.close()


_pools: dict[object, Pool] = {}


class _Connector(aiohttp.TCPConnector):
    def __del__(self, _warnings: object = None) -> None:
        """Leaves the sockets to the exiting process. Closing them would disturb the parent of a forked one."""


class _Request(aiohttp.ClientRequest):
    async def send(self, conn: aiohttp.connector.Connection) -> aiohttp.ClientResponse:
        """aiohttp itself waits indefinitely for `100 Continue`, contrary to RFC 9110, 10.1.1."""
        if waiter := self._continue:
            timer = self.loop.call_later(_CONTINUE_SECONDS, _stop_waiting, waiter)
            waiter.add_done_callback(lambda _: timer.cancel())
        return await super().send(conn)


def _stop_waiting(waiter: asyncio.Future[bool]) -> None:
    if not waiter.done():
        waiter.set_result(True)


class _Resolver(AbstractResolver):
    """Unlike aiohttp's, it also works while Python exits."""

    async def resolve(self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_INET) -> list[Any]:
        found = await in_thread(functools.partial(socket.getaddrinfo, host.encode(), port, family, socket.SOCK_STREAM))
        return [
            {
                'hostname': host,
                # This keeps the scope of a link-local address.
                'host': socket.getnameinfo(address, socket.NI_NUMERICHOST | socket.NI_NUMERICSERV)[0],
                'port': address[1],
                'family': kind,
                'proto': protocol,
                'flags': socket.AI_NUMERICHOST | socket.AI_NUMERICSERV,
            }
            for kind, _, protocol, _, address in found
        ]

    async def close(self) -> None:
        pass
