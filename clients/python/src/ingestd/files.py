"""The file objects of `open`."""

import io
import os
import sys
import warnings
from types import TracebackType
from typing import TYPE_CHECKING, Any

from fsspec.caching import ReadAheadCache
from fsspec.compression import compr
from fsspec.spec import AbstractBufferedFile

from .changes import Change
from .drafts import Location
from .reading import Entry, Reader
from .sources import Memory, bytes_of
from .tasks import Job
from .uploads import Upload, store

if TYPE_CHECKING:
    from .filesystem import IngestdFileSystem


class ReadFile(AbstractBufferedFile):
    """A file that keeps the content that it had when it was opened, also in a pickled copy.

    Without a `block_size`, it reads further ahead for as long as the reads are sequential.
    """

    DEFAULT_BLOCK_SIZE = 2 << 20
    _LARGEST_BLOCK_SIZE = 64 << 20

    def __init__(self, fs: 'IngestdFileSystem', entry: Entry, options: dict[str, Any], position: int = 0) -> None:
        self._entry = entry
        self._options = options
        self._fetched_end: int | None = None
        self._details = fs.describe(entry)
        super().__init__(fs, entry.name, 'rb', **{**options, 'size': entry.size})
        self.loc = position

    def _fetch_range(self, start: int, end: int) -> bytes:
        cache = getattr(self, 'cache', None)
        if isinstance(cache, ReadAheadCache) and not self._options.get('block_size'):
            is_sequential = start == self._fetched_end
            cache.blocksize = min(4 * cache.blocksize, self._LARGEST_BLOCK_SIZE) if is_sequential else self.blocksize
        self._fetched_end = end
        return Job(Reader(self.fs.connection, None).read(self._entry, start, end), self.fs.loop).result()

    def __reduce__(self) -> tuple[Any, ...]:
        return ReadFile, (self.fs, self._entry, self._options, self.loc)


class WriteFile(AbstractBufferedFile):
    """A file that is stored when it is closed, unless an exception has interrupted its writer.

    It holds two parts of `block_size` bytes: one is being sent while the next one fills.
    """

    DEFAULT_BLOCK_SIZE = 32 << 20
    _has_ended = True

    def __init__(self, fs: 'IngestdFileSystem', change: Change, location: Location, **options: Any) -> None:
        self._change = change
        self._location = location
        self._process = os.getpid()
        self._part = bytearray()
        self._upload: Upload | None = None
        self._sending: Job | None = None
        self._failure: BaseException | None = None
        self._handled_at_open = sys.exception()
        super().__init__(fs, str(location), **options)
        self._query = change.begin()
        self._has_ended = False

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
        """Stores the file, unless this happens during an exception that was raised since it was opened.

        Wrappers such as `fsspec.open`, `gzip` and pandas call it in the same way after a success and a failure.
        """
        if not self.closed and sys.exception() not in (None, self._handled_at_open):
            self.discard()
            warnings.warn(f'{self.path} was not stored, because it was closed during an exception', RuntimeWarning, 2)
        self.__exit__(None, None, None)

    def __exit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> None:
        if error:
            self.discard()
        elif self._failure and sys.exception() is None:
            failure, self._failure = self._failure, None
            raise OSError(f'{self.path} was not stored, because an earlier write failed') from failure
        elif self.autocommit and not self._has_ended:
            self.commit()
        self.closed = True

    def __del__(self) -> None:
        # A forked process must leave its parent's upload alone.
        if self._has_ended or self._process != os.getpid():
            return
        message = f'{self.path} was not stored, because it was never closed'
        self._change.draft.failure = OSError(message)
        if not sys.is_finalizing():
            self._end()
            # The collector can run in the event loop's thread, which must not wait.
            Job(self._abort(None), self.fs.loop)
        warnings.warn(message, RuntimeWarning)

    def commit(self) -> None:
        """Stores the file and closes it."""
        if self._has_ended:
            raise ValueError('the file has been stored or discarded already')
        self._await_part()
        self._end()
        Job(self._store(), self.fs.loop).result()

    def discard(self) -> None:
        """Closes the file without storing it."""
        if not self._has_ended:
            self._end()
            Job(self._abort(None), self.fs.loop).result()

    def _end(self) -> None:
        self._has_ended = self.closed = True
        self._handled_at_open = None
        if self._sending:
            self._sending.cancel()

    def _send_part(self) -> None:
        self._await_part()
        part, self._part = self._part, bytearray()
        self._sending = Job(self._append(part), self.fs.loop)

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
        self._upload = self._upload or await Upload.open(self._change.draft, self._location, self._query)
        await self._upload.append(Memory(part))

    async def _store(self) -> None:
        part, self._part = self._part, bytearray()
        try:
            if self._change.draft.has_ended:
                raise self._change.draft.gone()
            if self._upload:
                await self._append(part)
                await self._upload.complete()
            else:
                await store(self._change.draft, {self._location: Memory(part)}, self._query)
        except BaseException as error:
            await self._abort(error)
            raise
        await self._change.finish()

    async def _abort(self, error: BaseException | None) -> None:
        self._part = bytearray()
        if self._upload:
            await self._upload.abort()
        await self._change.abandon(error)


class CompressedFile(io.BufferedIOBase):
    """Compresses into a file and closes it, which most compressors do not."""

    def __init__(self, file: WriteFile, compression: str) -> None:
        self._file = file
        self._stream = compr[compression](file, mode='w')

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        self._stream.write(data)
        return memoryview(data).nbytes

    def close(self) -> None:
        super().close()
        self._stream.close()
        self._file.close()

    def __del__(self) -> None:
        """Does not close the file, which may be incomplete."""


class TextFile(io.TextIOWrapper):
    """A text file for writing."""

    def __del__(self) -> None:
        """Does not close the file, which may be incomplete."""
