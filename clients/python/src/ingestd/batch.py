"""The small files that a transaction has accepted, and sends together later. Only its commit acknowledges them."""

import asyncio
import concurrent.futures
import errno
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Mapping

from . import loop
from .entries import Location
from .names import ancestors
from .sources import Memory

Send = Callable[[Mapping[Location, Memory]], Awaitable[None]]

# A larger write gains nothing from company.
FILE_BYTES = 1 << 20
# Half of a request's limits, so that another write still fits.
_FULL_BYTES = 4 << 20
_FULL_FILES = 500
# The next write sends an older batch, because a draft without writes expires.
_OLDEST_SECONDS = 10
_FAILED = 'the transaction cannot be committed, because one of its earlier writes has failed'


class Batch:
    """Any thread and any event loop can use it. After a failure, every `flush` raises that error."""

    def __init__(self, send: Send) -> None:
        self._send = send
        self._lock = threading.Lock()
        self._sending: concurrent.futures.Future[None] | None = None
        self._clear()

    def accept(self, files: Mapping[Location, Memory]) -> bool:
        """Takes all of the files, or none if one of them is a directory of the batch or lies below one of its files."""
        with self._lock:
            # The caller then flushes, which raises the error.
            if self._sending and self._sending.done() and self._sending.exception():
                return False
            if any(place.path in self._directories or self._blocks(place) for place in files):
                return False
            if not self._files:
                self._started = time.monotonic()
            self._files.update(files)
            self._size += sum(file.size for file in files.values())
            self._directories.update(parent for place in files for parent in ancestors(place.path))
            return True

    @property
    def is_due(self) -> bool:
        """Whether it is full or old."""
        is_old = bool(self._files) and time.monotonic() - self._started > _OLDEST_SECONDS
        return is_old or self._size >= _FULL_BYTES or len(self._files) >= _FULL_FILES

    def blocks(self, location: Location) -> bool:
        """Whether one of its files is among the parents of a path."""
        with self._lock:
            return self._blocks(location)

    async def flush(self) -> None:
        """Returns once the draft has every file that was accepted before the call."""
        if sys.is_finalizing():
            # Python has stopped the thread of the package's loop.
            if self._sending and not self._sending.done():
                raise OSError('Python has exited during a request')
            files = self._files
            self._clear()
            await self._run(files, self._sending)
        elif sending := self._start():
            await asyncio.shield(asyncio.wrap_future(sending))

    def wait(self) -> bool:
        """The blocking form of `flush`, which leaves an error to the next one. It fails in the package's loop."""
        sending = self._start()
        if not sending or sending.done():
            return True
        if loop.is_current():
            return False
        concurrent.futures.wait([sending])
        return True

    def discard(self) -> None:
        """Drops the files that have not been sent."""
        with self._lock:
            self._clear()
            if self._sending:
                self._sending.cancel()
            self._sending = None

    def _blocks(self, location: Location) -> bool:
        return any(Location(location.dataset, parent) in self._files for parent in ancestors(location.path))

    def _clear(self) -> None:
        self._files: dict[Location, Memory] = {}
        self._directories: set[str] = set()
        self._size = 0
        self._started = 0.0

    def _start(self) -> concurrent.futures.Future[None] | None:
        """All batches are sent in the package's loop, so that a caller in another one can block on them."""
        with self._lock:
            if self._files:
                sending = self._run(self._files, self._sending)
                self._sending = asyncio.run_coroutine_threadsafe(sending, loop.get_loop())
                self._clear()
            elif self._sending and self._sending.done() and not self._sending.exception():
                self._sending = None
            return self._sending

    async def _run(self, files: Mapping[Location, Memory], previous: concurrent.futures.Future[None] | None) -> None:
        if previous and not previous.done():
            await asyncio.wrap_future(previous)
        if previous:
            previous.result()
        try:
            await self._send(files)
        except (FileExistsError, FileNotFoundError, IsADirectoryError, NotADirectoryError) as error:
            # These would be taken for facts about the path of the call that has caused the flush.
            raise OSError(errno.EIO, f'{_FAILED}: {error}') from error
        except OSError as error:
            error.add_note(_FAILED)
            raise
