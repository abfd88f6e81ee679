"""The file objects of `open`."""

import atexit
import contextlib
import io
import os
import sys
import weakref
from types import TracebackType
from typing import Any

from fsspec.caching import BaseCache, ReadAheadCache
from fsspec.compression import compr
from fsspec.spec import AbstractBufferedFile

from . import shutdown
from .browsing import BrowsingFileSystem
from .changes import Change
from .connection import log
from .entries import Entry, Location, describe
from .reading import Reader
from .sources import Memory, bytes_of
from .tasks import Job
from .uploads import Upload

# The parts that files are sending in the background.
_parts: 'weakref.WeakSet[Job]' = weakref.WeakSet()
_EXIT_SECONDS = 30


class ReadFile(AbstractBufferedFile):
    """A file that keeps the content that it had when it was opened, also in a pickled copy.

    Without a `block_size`, it reads further ahead for as long as the reads are sequential.
    """

    DEFAULT_BLOCK_SIZE = 2 << 20
    _LARGEST_BLOCK_SIZE = 64 << 20
    _cache: BaseCache | None = None

    def __init__(self, fs: BrowsingFileSystem, entry: Entry, options: dict[str, Any], position: int = 0) -> None:
        self._entry = entry
        self._options = options
        self._fetched_end: int | None = None
        self._details = describe(entry)
        super().__init__(fs, entry.name, 'rb', **{**options, 'size': entry.size})
        self.loc = position

    @property
    def cache(self) -> BaseCache | None:
        """fsspec sets it, and its caching file systems replace it."""
        return self._cache

    @cache.setter
    def cache(self, cache: BaseCache | None) -> None:
        if cache is not None:
            # That function would bypass `_fetch_range`, and read whatever the path has at the time.
            cache.multi_fetcher = None
        self._cache = cache

    def _fetch_range(self, start: int, end: int) -> bytes:
        cache = self.cache
        if isinstance(cache, ReadAheadCache) and not self._options.get('block_size'):
            is_sequential = start == self._fetched_end
            cache.blocksize = min(4 * cache.blocksize, self._LARGEST_BLOCK_SIZE) if is_sequential else self.blocksize
        self._fetched_end = end
        return Job(Reader(self.fs.connection, None).read(self._entry, start, end)).result()

    def __reduce__(self) -> tuple[Any, ...]:
        return ReadFile, (self.fs, self._entry, self._options, self.loc)


class WriteFile(AbstractBufferedFile):
    """A file that is stored when it is closed, unless an exception has interrupted its writer.

    It holds two parts of `block_size` bytes: one is being sent while the next one fills.
    """

    DEFAULT_BLOCK_SIZE = 32 << 20
    _has_ended = True

    def __init__(self, fs: BrowsingFileSystem, change: Change, location: Location, **options: Any) -> None:
        self._change = change
        self._location = location
        self._process = os.getpid()
        self._part = bytearray()
        self._upload: Upload | None = None
        self._sending: Job | None = None
        self._failure: BaseException | None = None
        self._handled_at_open = sys.exception()
        super().__init__(fs, str(location), **options)
        change.begin()
        self._has_ended = False
        self._is_wrapper_collected = False
        self._loss = f'{location} was not stored, because it was never closed; close or discard each file'
        # A transaction refuses to commit without the file.
        is_watched = change.is_in_transaction and not change.draft.is_joined
        self._unstored = None if is_watched else shutdown.expect(self._loss)

    def write(self, data: bytes | bytearray | memoryview) -> int:
        """Blocks while both parts are full."""
        if self.closed:
            raise ValueError('I/O operation on closed file.') from self._failure
        rest = bytes_of(data)
        count = len(rest)
        while rest:
            space = self.blocksize - len(self._part)
            self._part += rest[:space]
            rest = rest[space:]
            if len(self._part) == self.blocksize:
                self._send_part()
        self.loc += count
        return count

    def flush(self, force: bool = False) -> None:
        """Does nothing, because no reader sees a part of a file."""

    def close(self) -> None:
        """Stores the file. During an exception that was raised since it was opened, it raises that again instead.

        Wrappers such as `fsspec.open`, `gzip` and pandas call it in the same way after a success and a failure.
        """
        error = sys.exception()
        if self.closed or error is self._handled_at_open or shutdown.is_normal_end(error):
            return self.__exit__(None, None, None)
        assert error
        with shutdown.reporting(f'{self.path} was not stored', self._is_wrapper_collected):
            self.discard()
            message = f'{self.path} was not stored. To store it during an exception, call its commit().'
            # The caller's loop would take these for its normal end.
            if isinstance(error, (StopIteration, StopAsyncIteration)):
                raise OSError(message)
            error.add_note(message)
            raise error

    def __exit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> None:
        with shutdown.reporting(f'{self.path} was not stored', self._is_wrapper_collected):
            if self._process != os.getpid() and sys.exception() not in (None, self._handled_at_open):
                # A forked process that exits must leave its parent's upload alone.
                self._has_ended = True
            elif not shutdown.is_normal_end(error):
                self.discard()
            elif self._failure and shutdown.is_normal_end(sys.exception()):
                failure, self._failure = self._failure, None
                raise OSError(f'{self.path} was not stored, because an earlier write failed') from failure
            elif self.autocommit and not self._has_ended:
                self.commit()
        self.closed = True

    def __del__(self) -> None:
        if self._has_ended or self._process != os.getpid():
            return
        self._change.draft.failure = OSError(self._loss)
        self._has_ended = self.closed = True
        if not sys.is_finalizing():
            log.error('%s', self._loss)
            if self._sending:
                self._sending.cancel()
            # The collector can run in the event loop's thread, which must not wait.
            Job(self._abort(None))

    def _dealloc_warn(self, wrapper: object) -> None:
        """The wrappers of `io` call this before their finalizer closes the file."""
        self._is_wrapper_collected = True

    def ignore_current_exception(self) -> None:
        """Makes `close` store the file during the exception that is being handled."""
        self._handled_at_open = sys.exception()

    @property
    def is_pending(self) -> bool:
        """Whether it has been neither stored nor discarded."""
        return not self._has_ended

    def commit(self) -> None:
        """Stores the file and closes it."""
        if self._has_ended:
            raise ValueError('the file has been stored or discarded already')
        self._await_part()
        self._end()
        Job(self._store()).result()

    def discard(self) -> None:
        """Closes the file without storing it."""
        if not self._has_ended:
            self._end()
            Job(self._abort(None)).result()

    def _end(self) -> None:
        self._has_ended = self.closed = True
        self._handled_at_open = None
        shutdown.settle(self._unstored)
        if self._sending:
            self._sending.cancel()

    def _send_part(self) -> None:
        self._await_part()
        part, self._part = self._part, bytearray()
        self._sending = Job(self._append(part))
        _parts.add(self._sending)

    def _await_part(self) -> None:
        sending, self._sending = self._sending, None
        try:
            if sending:
                sending.result()
        except BaseException as error:
            self._failure = error
            self.discard()
            raise

    async def _append(self, part: bytearray) -> None:
        if not self._upload:
            self._upload = await Upload.open(self._change.draft, self._location, await self._change.query())
        await self._upload.append(Memory(part))

    async def _store(self) -> None:
        part, self._part = self._part, bytearray()
        try:
            if self._change.draft.has_ended:
                raise self._change.draft.gone()
            if self._upload:
                await self._append(part)
                await self._change.draft.flush()
                await self._upload.complete()
            else:
                await self._change.write({self._location: Memory(part)})
        except BaseException as error:
            await self._abort(error)
            raise
        await self._change.finish()

    async def _abort(self, error: BaseException | None) -> None:
        self._part = bytearray()
        if self._upload:
            await self._upload.abort()
        await self._change.abandon(error)


class _Wrapper:
    """What the wrappers of a `WriteFile` have in common. Their `close` closes that file."""

    _file: WriteFile

    def close(self) -> None:
        """Writes what the wrapper holds, and closes the file."""
        raise NotImplementedError

    def commit(self) -> None:
        """Stores the file and closes it, also during an exception."""
        if not self._file.closed:
            self._file.ignore_current_exception()
            self.close()
            if not self._file.is_pending:
                return
        self._file.commit()

    def discard(self) -> None:
        """Closes the file without storing it."""
        self._file.discard()

    def __exit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> None:
        if not shutdown.is_normal_end(error):
            return self.discard()
        if error is None:
            self._file.ignore_current_exception()
        self.close()

    def __del__(self) -> None:
        """Does not close the file, which may be incomplete."""


class CompressedFile(_Wrapper, io.BufferedIOBase):
    """Compresses into a file and closes it, which most compressors do not."""

    def __init__(self, file: WriteFile, compression: str) -> None:
        self._file = file
        self._stream = compr[compression](file, mode='w')
        self._position = 0

    @property
    def closed(self) -> bool:
        return self._file.closed

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        if self.closed:
            raise ValueError('I/O operation on closed file.')
        self._stream.write(data)
        self._position += (count := memoryview(data).nbytes)
        return count

    def tell(self) -> int:
        """The number of bytes before their compression."""
        return self._position

    def close(self) -> None:
        if not self.closed:
            self._stream.close()
        self._file.close()

    def discard(self) -> None:
        try:
            if not self.closed:
                # Otherwise the compressor's finalizer would fail to write its trailer. Some also close the file.
                self._file.autocommit = False
                self._file.ignore_current_exception()
                with contextlib.suppress(OSError):
                    self._stream.close()
        finally:
            self._file.discard()


class TextFile(_Wrapper, io.TextIOWrapper):
    """A text file for writing."""

    def __init__(self, buffer: WriteFile | CompressedFile, **options: Any) -> None:
        self._file = buffer._file if isinstance(buffer, CompressedFile) else buffer
        self._discard = buffer.discard
        super().__init__(buffer, **options)  # type: ignore[arg-type]

    def close(self) -> None:
        io.TextIOWrapper.close(self)
        # That does nothing after a failed write, which must be reported.
        self._file.close()

    def discard(self) -> None:
        self._discard()


@atexit.register
def _finish_parts() -> None:
    """A finalizer may still close the file, but the loop that sends its part stops before that."""
    for part in list(_parts):
        part.wait(_EXIT_SECONDS)


if hasattr(os, 'register_at_fork'):
    os.register_at_fork(after_in_child=_parts.clear)
