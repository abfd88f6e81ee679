"""Lists and reads the versions of datasets, and the draft of a transaction."""

import dataclasses
import errno
import io
import os
from collections.abc import Awaitable, Callable
from typing import Any, BinaryIO, TypeVar
from urllib.parse import quote

from .connection import Connection, Headers, Request, Retries
from .drafts import Draft, Location
from .errors import UnavailableError, code_of
from .sources import Chunks
from .tasks import each

Result = TypeVar('Result')

# A longer read is split into ranges of this size, of which several are downloaded concurrently.
_RANGE_BYTES = 32 << 20
_CONCURRENT_RANGES = 4
_TYPES = {'file': 'file', 'directory': 'directory', 'symlink': 'link'}
_ANY_DEPTH = 1 << 20


@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """A file, directory or link. Its CID keeps naming the same content when the dataset changes."""

    name: str
    type: str
    size: int
    cid: str
    # In a version: its root, the entry's path with the version's number, and the dataset's owner.
    root: str | None = None
    reference: str | None = None
    owner: str | None = None
    # In a draft, whose directories have no CID.
    location: Location | None = None
    draft: str | None = None

    def child(self, path: str, node: dict[str, Any]) -> 'Entry':
        """The entry of a node at a path below this one."""
        return dataclasses.replace(
            self,
            name=f'{self.name}/{path}',
            reference=self.reference and f'{self.reference}/{path}',
            location=self.location and self.location / path,
            **_fields(node),
        )


class _Replaced(Exception):
    """The draft has another file at the path now."""


class Reader:
    """Reads through a transaction's draft if there is one. Nothing is cached, so no read is stale."""

    def __init__(self, connection: Connection, draft: Draft | None) -> None:
        self._connection = connection
        self._draft = draft
        self._owner = connection.account.owner

    async def datasets(self) -> list[str]:
        """The names of the datasets that have a version."""
        lines = await self._connection.pages('/catalog', {'owner': self._owner})
        return sorted({line['name'] for line in lines if 'latest' in line})

    async def stat(self, path: str) -> Entry:
        """Finds the entry at a path, in the version that the path means now."""

        async def in_draft(location: Location, draft: str) -> Entry:
            query = {'name': location.dataset, 'draft': draft, 'limit': '1'}
            page = await self._connection.get(f'/drafts/entries/{quote(location.path)}', query)
            return Entry(path, **_fields(page['node']), location=location, draft=draft)

        async def in_version() -> Entry:
            found = await self._connection.get('/resolve', {'ref': path, 'path': 'true', 'owner': self._owner})
            root, below = found['root'], found['path']
            page = await self._connection.get(f'/entries/{root}/{quote(below)}', {'limit': 1})
            version = f'{found["name"]}@{found["version"]}' if 'version' in found else root
            reference = f'{version}/{below}'.rstrip('/')
            return Entry(path, **_fields(page['node']), root=root, reference=reference, owner=found.get('owner'))

        return await self._at(path, in_draft, in_version)

    async def walk(self, directory: Entry, depth: int | None) -> list[Entry]:
        """The entries below a directory, down to `depth` levels."""
        found: list[Entry] = []
        pending = [(directory, depth or _ANY_DEPTH)]
        while pending:
            listings = await each(lambda item: self._list(*item), pending)
            parents, pending = pending, []
            for (parent, levels), nodes in zip(parents, listings):
                for node in nodes:
                    if node['name'] in ('', '.', '..') or '/' in node['name']:
                        raise OSError(errno.EINVAL, f'the directory has the invalid name {node["name"]!r}', parent.name)
                    path = f'{node["parent"]}/{node["name"]}' if 'parent' in node else node['name']
                    found.append(parent.child(path, node))
                    remaining = levels - 1 - path.count('/')
                    if node['type'] == 'directory' and remaining > 0 and not node.get('listed'):
                        pending.append((found[-1], remaining))
        return sorted(found, key=lambda entry: entry.name)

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

    async def link_target(self, link: Entry) -> str:
        """Reads a symbolic link."""
        return os.fsdecode((await self._connection.call(Request('GET', f'/ipfs/{link.cid}', {'root': link.root}))).body)

    async def _cat_short(self, path: str, start: int, end: int | None) -> bytes:
        """Takes one request. The result is empty for anything but a short range of a file."""
        if end is not None and not 0 <= start < end:
            return b''
        last = '' if end is None else end - 1
        headers = {'Range': f'bytes={start}' if start < 0 else f'bytes={start}-{last}'}

        async def send(request: Request) -> bytes:
            request.reply_limit = _RANGE_BYTES
            try:
                reply = await self._connection.call(request)
            except OSError as error:
                if code_of(error) not in ('bad-request', 'range-not-satisfiable'):
                    raise
                return b''
            return reply.body if 'Content-Range' in reply.headers else b''

        return await self._at(
            path,
            lambda location, draft: send(_draft_request(location, draft, headers)),
            lambda: send(Request('GET', f'/ipfs/{quote(path)}', {'owner': self._owner}, headers)),
        )

    async def _at(
        self,
        path: str,
        in_draft: Callable[[Location, str], Awaitable[Result]],
        in_version: Callable[[], Awaitable[Result]],
    ) -> Result:
        draft = self._draft
        try:
            if draft and (location := await draft.view(path)):
                was_created = draft.id is not None and not draft.is_joined
                try:
                    return await in_draft(location, draft.name)
                except OSError as error:
                    if code_of(error) not in ('draft-not-found', 'pin-not-found'):
                        raise
                    if was_created:
                        raise draft.gone() from None
            return await in_version()
        except FileNotFoundError as error:
            error.filename = path
            raise

    async def _list(self, directory: Entry, depth: int) -> list[dict[str, Any]]:
        """The service may list fewer levels. It marks the directories whose entries it includes."""
        if directory.location:
            query = {'name': directory.location.dataset, 'draft': directory.draft}
            pages = await self._connection.pages(f'/drafts/entries/{quote(directory.location.path)}', query)
            return [node for page in pages for node in page['entries']]
        options = {'root': directory.root, 'list-depth': str(depth)}
        request = Request('GET', f'/ipfs/{directory.cid}', options, {'Accept': 'application/x-ndjson'})
        return (await self._connection.call(request)).lines()

    async def _fetch(self, file: Entry, start: int, end: int, write: Callable[[int, bytes], None]) -> None:
        """Resumes at the first missing byte after a failure."""
        retries = Retries(self._connection)
        location = file.location

        def receive(chunk: bytes) -> None:
            nonlocal start
            write(start, chunk)
            start += len(chunk)
            retries.note_progress()

        def accept(headers: Headers) -> Callable[[bytes], None]:
            if location and headers.get('ETag') != f'"{file.cid}"':
                raise _Replaced
            if headers.get('Content-Range') != f'bytes {start}-{end - 1}/{file.size}':
                raise OSError(errno.EIO, 'the response ignores the requested range; check the reverse proxy', file.name)
            return receive

        while start < end:
            headers = {'Range': f'bytes={start}-{end - 1}'}
            request = Request('GET', f'/ipfs/{file.cid}', {'root': file.root}, headers)
            if location:
                request = _draft_request(location, file.draft, headers)
            try:
                await self._connection.attempt(request, accept)
            except UnavailableError as error:
                await retries.wait(error)
            except (_Replaced, OSError) as error:
                if not location or not (isinstance(error, _Replaced) or code_of(error)):
                    raise
                # The draft has changed or ended, but the service may still find the content by its CID.
                location = None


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


def require_file(entry: Entry) -> None:
    """Raises the error for reading anything but a file."""
    if entry.type == 'directory':
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), entry.name)
    if entry.type == 'link':
        raise OSError(errno.ELOOP, 'symbolic links are not followed; read its target', entry.name)
    if entry.type != 'file':
        raise OSError(errno.EIO, 'the entry is unreadable or not a file; run ingest-cli status', entry.name)


def _fields(node: dict[str, Any]) -> dict[str, Any]:
    size = node.get('file_size', node.get('size', 0)) if node['type'] == 'file' else 0
    return {'type': _TYPES.get(node['type'], 'other'), 'size': size, 'cid': node['cid']}


def _draft_request(location: Location, draft: str | None, headers: Headers) -> Request:
    query = {'name': location.dataset, 'draft': draft}
    return Request('GET', f'/drafts/content/{quote(location.path)}', query, headers)
