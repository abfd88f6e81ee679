"""Reads the content of files."""

import errno
import io
import re
from collections.abc import Callable
from typing import BinaryIO

from .connection import Headers, Request, Retries, Sink
from .entries import Entry, Tree, require_file
from .errors import UnavailableError, code_of
from .lookup import Lookup, is_absent_from_directory
from .names import quote
from .sources import Chunks
from .tasks import each

# A longer read is split into ranges of this size, of which several are downloaded concurrently.
_RANGE_BYTES = 32 << 20
_CONCURRENT_RANGES = 4


class _Replaced(Exception):
    """The draft has another file at the path now."""


class Reader(Lookup):
    """Reads by CID, so that a file does not change while it is read."""

    async def cat(self, path: str, start: int | None, end: int | None) -> bytes:
        """Reads a slice of a file."""
        if content := await self._cat_short(path, start or 0, end):
            return content
        entry = await self.stat(path)
        return await self.read(entry, *slice(start, end).indices(entry.size)[:2])

    async def read(self, file: Entry, start: int, end: int) -> bytes:
        """Reads a range of a file."""
        output = io.BytesIO()
        await self.download(file, start, min(end, file.size), output)
        return output.getvalue()

    async def download(
        self, file: Entry, start: int, end: int, output: BinaryIO, on_received: Callable[[int], object] | None = None
    ) -> None:
        """Writes a range of a file to the beginning of a seekable `output`."""
        require_file(file)

        def write(offset: int, chunk: bytes) -> None:
            output.seek(offset - start)
            output.write(chunk)
            if on_received:
                on_received(len(chunk))

        starts = range(start, end, _RANGE_BYTES)
        await each(
            lambda first: self._fetch(file, first, min(end, first + _RANGE_BYTES), write), starts, _CONCURRENT_RANGES
        )

    async def _cat_short(self, path: str, start: int, end: int | None) -> bytes:
        """Takes one request. The result is empty for anything but a short range of a file."""
        if end is not None and not 0 <= start < end:
            return b''
        last = '' if end is None else end - 1
        headers = {'Range': f'bytes={start}' if start < 0 else f'bytes={start}-{last}'}
        dataset = self._connection.seen.containing(path)

        async def send(request: Request) -> bytes:
            request.reply_limit = _RANGE_BYTES
            try:
                reply = await self._connection.call(request)
            except FileNotFoundError as error:
                # If the name has a slash, a dataset with a shorter name may have responded.
                if is_absent_from_directory(error) and dataset and '/' not in dataset:
                    raise
                return b''
            except OSError as error:
                if code_of(error) not in ('bad-request', 'range-not-satisfiable', 'pin-not-found', 'bad-cid'):
                    raise
                return b''
            return reply.body if 'Content-Range' in reply.headers else b''

        async def in_version() -> bytes:
            # The first read of a dataset must learn its name. A CID needs none.
            if not dataset and not re.match('(baf[a-z2-7]{56}|Qm[a-zA-Z1-9]{44})/', path):
                return b''
            return await send(Request('GET', f'/ipfs/{quote(path)}', {'owner': self._owner}, headers))

        return await self._at(path, lambda tree, below: send(_draft_request(tree, below, headers)), in_version)

    async def _fetch(self, file: Entry, start: int, end: int, write: Callable[[int, bytes], None]) -> None:
        """Resumes at the first missing byte after a failure."""
        retries = Retries(self._connection)

        def receive(chunk: bytes) -> None:
            nonlocal start
            write(start, chunk)
            start += len(chunk)
            retries.note_progress()

        def accept(headers: Headers) -> Callable[[bytes], None]:
            if headers.get('Content-Range') != f'bytes {start}-{end - 1}/{file.size}':
                raise OSError(errno.EIO, 'the response ignores the requested range; check the reverse proxy', file.name)
            return receive

        def accept_if_same(headers: Headers) -> Callable[[bytes], None]:
            if headers.get('ETag') != f'"{file.cid}"':
                raise _Replaced
            return accept(headers)

        async def repeat(request: Request, sink: Sink) -> None:
            while start < end:
                request.headers = {'Range': f'bytes={start}-{end - 1}'}
                try:
                    await self._connection.attempt(request, sink)
                except UnavailableError as error:
                    await retries.wait(error)

        if file.tree.draft:
            try:
                return await repeat(_draft_request(file.tree, file.path, {}), accept_if_same)
            except (_Replaced, OSError) as error:
                # The draft has changed or ended, but the service may still find the content by its CID.
                if isinstance(error, UnavailableError) or isinstance(error, OSError) and not code_of(error):
                    raise
        await self._by_cid(file, lambda root: repeat(Request('GET', f'/ipfs/{file.cid}', {'root': root}), accept))


class RemoteFile:
    """A stored file as the source of an upload."""

    def __init__(self, reader: Reader, file: Entry) -> None:
        require_file(file)
        self._reader = reader
        self._file = file
        self.size = file.size

    async def chunks(self, start: int) -> Chunks:
        step = 4 << 20
        for offset in range(start, self.size, step):
            yield await self._reader.read(self._file, offset, offset + step)


def _draft_request(tree: Tree, path: str, headers: Headers) -> Request:
    return Request('GET', f'/drafts/content/{quote(path)}', {'name': tree.dataset, 'draft': tree.draft}, headers)
