"""The HTTP connections of this process, which all instances share."""

import asyncio
import atexit
import os
import ssl
from collections.abc import AsyncIterator

import aiohttp


class _Connector(aiohttp.TCPConnector):
    def __del__(self, _warnings: object = None) -> None:
        """Leaves the sockets to the exiting process. Closing them would disturb the parent of a forked one."""


class Pool:
    """The connections of one event loop. They are closed with that loop."""

    def __init__(self, ca_file: str | None) -> None:
        try:
            context = ssl.create_default_context(cafile=ca_file)
        except OSError as error:
            raise OSError(f'cannot load the CA file {ca_file}: {error}') from None
        self.session = aiohttp.ClientSession(
            connector=_Connector(ssl=context, limit=0),
            timeout=aiohttp.ClientTimeout(total=None, sock_connect=10),
            headers={'Accept-Encoding': 'identity', 'User-Agent': 'ingestd-python'},
            cookie_jar=aiohttp.DummyCookieJar(),
            read_bufsize=1 << 20,
        )
        self.requests = asyncio.Semaphore(32)
        # By default, a server takes 12 concurrent uploads from one owner.
        self.uploads = asyncio.Semaphore(8)
        self._lifetime: AsyncIterator[None] | None = None

    @classmethod
    async def current(cls, ca_file: str | None) -> 'Pool':
        """The pool of the running loop. A forked process keeps those of its parent, but never uses them."""
        key = (os.getpid(), asyncio.get_running_loop(), ca_file)
        if key not in _pools:
            pool = _pools[key] = cls(ca_file)
            pool._lifetime = pool._live(key)
            await anext(pool._lifetime)
        return _pools[key]

    async def _live(self, key: object) -> AsyncIterator[None]:
        """A loop that shuts down closes its generators, and offers no other notification."""
        try:
            yield
        finally:
            del _pools[key]
            await self.session.close()


_pools: dict[object, Pool] = {}


@atexit.register
def _detach() -> None:
    """The loops of fsspec and Zarr never shut down, and aiohttp would warn of their sessions."""
    for pool in list(_pools.values()):
        pool.session.detach()
