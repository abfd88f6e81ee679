"""Stores content: small files in single requests, and large ones as resumable uploads."""

from collections.abc import Callable, Iterator, Mapping

from .connection import CLEANUP_SECONDS, Connection, Query, Request, Retries, log
from .drafts import Draft, form_request, report_warning
from .entries import Location
from .errors import UnavailableError, problem_of
from .names import is_utf8, quote
from .sources import Source, Symlink

# `None` is a directory.
Files = Mapping[Location, Source | None]

# A request of up to this size is repeated whole. A larger file is resumed.
REQUEST_BYTES = 8 << 20
_REQUEST_FILES = 1000
_PROFILE = 'unixfs-v1-2025'
# How long a file that can be read again waits for the server that has its beginning, if there are others.
_HANDOVER_SECONDS = 60


def bundles(files: Files) -> Iterator[Files]:
    """Groups files into requests. A large file is alone in its group."""
    bundle: dict[Location, Source | None] = {}
    total = 0
    for location, source in files.items():
        size = source.size if source else 0
        if bundle and (total + size > REQUEST_BYTES or len(bundle) == _REQUEST_FILES):
            yield bundle
            bundle, total = {}, 0
        bundle[location] = source
        total += size
    if bundle:
        yield bundle


async def store(draft: Draft, files: Files, query: Query, on_sent: Callable[[int], object] | None = None) -> None:
    """Stores one group of `bundles`. `on_sent` receives the offsets of a large file."""
    location, source = next(iter(files.items()))
    if len(files) > 1 or source is None or isinstance(source, Symlink):
        request = form_request(location.dataset, {place.path: content for place, content in files.items()}, query)
    # A resumable upload takes its path as a parameter.
    elif source.size <= REQUEST_BYTES or not is_utf8(location.path):
        request = Request('PUT', f'/add/{quote(location.dataset, safe="")}/{quote(location.path)}', query, body=source)
    else:
        return await _store_large(draft, location, source, query, on_sent)
    summary = (await draft.connection.call_once(request)).lines()[-1]
    # The other warnings are about empty content or a repeated request, which are intended.
    if 'received_bytes' in summary and any(content.size for content in files.values() if content):
        report_warning(summary)


async def store_all(draft: Draft, files: Files) -> None:
    """Stores any number of files in a draft that is open."""
    for bundle in bundles(files):
        await store(draft, bundle, draft.query)


async def _store_large(
    draft: Draft, location: Location, source: Source, query: Query, on_sent: Callable[[int], object] | None
) -> None:
    for alternatives in reversed(range(len(draft.connection.account.addresses))):
        upload = await Upload.open(draft, location, query, source.size)
        try:
            try:
                await upload.append(source, on_sent, _HANDOVER_SECONDS if alternatives else None)
            except UnavailableError:
                if not alternatives:
                    raise
                # Only `complete` can commit it, so starting over cannot apply the file twice.
                await upload.abort()
                continue
            return await upload.complete()
        except BaseException:
            await upload.abort()
            raise


class Upload:
    """A resumable upload of one file. Each request names its offset, so a retry cannot misplace bytes."""

    def __init__(self, connection: Connection, identifier: str) -> None:
        self._connection = connection
        self._path = f'/uploads/{identifier}'
        # The bytes before it are durable.
        self._offset = 0

    @classmethod
    async def open(cls, draft: Draft, location: Location, query: Query, size: int | None = None) -> 'Upload':
        """Like a single request, the upload does not store the blocks of the newest version again."""
        target = await draft.describe(location)
        query = {**query, 'name': location.dataset, 'target': location.path, 'base': target.get('root')}
        if 'cid_options' not in target:
            query = {**query, 'profile': _PROFILE}
        headers = {'Upload-Complete': '?0', **({} if size is None else {'Upload-Length': str(size)})}
        reply = await draft.connection.call_once(Request('POST', '/uploads', query, headers))
        return cls(draft.connection, reply.headers['Upload-ID'])

    async def append(
        self, source: Source, on_sent: Callable[[int], object] | None = None, retry_for: float | None = None
    ) -> None:
        """Returns once the whole source is durable."""
        first = self._offset
        retries = Retries(self._connection, retry_for)
        is_offset_known = True
        while self._offset < first + source.size:
            request = self._patch(is_last=False)
            if is_offset_known:
                request.body, request.start, request.on_sent = source, self._offset - first, on_sent
            try:
                offset = await self._send(request)
            except UnavailableError as error:
                is_offset_known = False
                await retries.wait(error)
                continue
            if not self._offset <= offset <= first + source.size:
                raise OSError(f'the service has {offset} bytes of the upload, but had acknowledged {self._offset}')
            if offset > self._offset:
                retries.note_progress()
            self._offset, is_offset_known = offset, True

    async def complete(self) -> None:
        """Commits the upload. A repeated request gets the same result."""
        (line,) = (await self._connection.call(self._patch(is_last=True))).lines()
        report_warning(line.get('edit', {}))

    async def abort(self) -> None:
        """Releases the upload's space. It only logs a failure, which must not hide the caller's error."""
        try:
            await self._connection.call(Request('DELETE', self._path), CLEANUP_SECONDS)
        except UnavailableError as error:
            log.warning('cannot abort %s, which keeps its space until it expires: %s', self._path, error)
        except OSError as error:
            log.info('%s has ended already: %s', self._path, error)

    def _patch(self, is_last: bool) -> Request:
        headers = {
            'Content-Type': 'application/partial-upload',
            'Upload-Offset': str(self._offset),
            'Upload-Complete': '?1' if is_last else '?0',
        }
        return Request('PATCH', self._path, headers=headers)

    async def _send(self, request: Request) -> int:
        """Returns the service's offset. Without a body it replaces a HEAD, whose errors would have no message."""
        try:
            return int((await self._connection.attempt(request)).headers['Upload-Offset'])
        except OSError as error:
            if 'expected-offset' not in problem_of(error):
                raise
            return problem_of(error)['expected-offset']
