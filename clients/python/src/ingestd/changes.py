"""The writes of one call, which take effect together or not at all."""

import contextlib
import functools
from collections.abc import Awaitable, Callable, Iterator

from fsspec.callbacks import Callback

from . import uploads
from .connection import Connection, Query, Request
from .drafts import Draft, report_warning
from .entries import Entry, Location
from .errors import UnavailableError
from .names import basename, is_utf8, join, quote, require_utf8
from .reading import Reader, RemoteFile
from .sources import Symlink
from .tasks import each
from .uploads import Files

# One atomic write. It receives the parameters that select a draft, if any.
Step = Callable[[Query], Awaitable[None]]

# Gives the callback of one file for the duration of its upload.
Progress = contextlib.AbstractContextManager[Callback]

# Servers and proxies limit the length of a URL.
_QUERY_BYTES = 4000


class Change:
    """Collects steps, and applies them to a transaction's draft, or else as one version."""

    def __init__(self, connection: Connection, transaction: Draft | None) -> None:
        self.draft = transaction or Draft(connection)
        self._connection = connection
        self.is_in_transaction = transaction is not None
        self._uses_draft = self.is_in_transaction
        self._steps: list[Step] = []
        self._created: list[Location] = []

    @property
    def needs_opening(self) -> bool:
        """Whether it is in a transaction that has written nothing, which workers on other machines cannot join yet."""
        return self.is_in_transaction and self.draft.id is None

    async def locate(self, paths: list[str]) -> list[Location]:
        """Splits the paths that the change writes to."""
        if self.draft.has_ended:
            raise self.draft.gone()
        return await self.draft.locate(paths) if paths else []

    async def create_exclusively(self, locations: list[Location]) -> None:
        """Raises `FileExistsError` if a path exists, now or at the commit."""
        try:
            for location in locations:
                await self.draft.require_absent(location)
                self._created.append(location)
        except BaseException:
            self._release(has_stored=False)
            raise

    def store(self, files: Files, progress: Callable[[Location], Progress] | None = None) -> None:
        """Adds files and directories."""
        self._steps += [functools.partial(self._store, bundle, progress) for bundle in uploads.bundles(files)]

    def remove(self, locations: list[Location]) -> None:
        """Removes files and whole directories."""
        for paths in _batches([require_utf8(location.path) for location in locations]):
            self._edit('remove', {'path': paths})

    def move(self, source: Location, target: Location) -> None:
        """Moves a file or a whole directory."""
        self._edit('move', {'from': require_utf8(source.path) or '.', 'to': require_utf8(target.path) or '.'})

    async def copy(self, reader: Reader, source: Entry, target: Location) -> None:
        """Copies a file, a link or a whole directory. What no parameter can name passes through the client."""
        if is_utf8(source.path + target.path) and (reference := await self._reference(source)):
            self._edit('copy', {'from': reference, 'from-owner': source.tree.owner, 'to': target.path or '.'})
        elif source.type == 'link':
            self.store({target: Symlink((await reader.link_target(source)).encode(errors='surrogateescape'))})
        elif source.type != 'directory':
            self.store({target: RemoteFile(reader, source)})
        elif children := await reader.walk(source, 1):
            await each(lambda child: self.copy(reader, child, target / basename(child.name)), children)
        else:
            self.store({target: None})

    async def apply(self, concurrency: int = 8) -> None:
        """Runs the steps."""
        if not self._steps:
            return
        self.begin()
        try:
            query = await self.query()
            await each(lambda step: step(query), self._steps, concurrency)
        except BaseException as error:
            await self.abandon(error)
            raise
        await self.finish()

    def begin(self) -> None:
        """Precedes the writes. `finish` or `abandon` must follow."""
        self._uses_draft = self.is_in_transaction or len(self._steps) > 1 or bool(self._created)
        self.draft.running.add(self)
        if self.draft.has_ended:
            self._release(has_stored=False)
            raise self.draft.gone()

    async def query(self) -> Query:
        """The parameters of a write."""
        if not self._uses_draft:
            return {}
        await self.draft.open()
        return self.draft.query

    async def finish(self) -> None:
        """Ends a change whose writes have all succeeded."""
        try:
            if self.draft.has_ended:
                raise self.draft.gone()
            if not self._uses_draft and self.draft.dataset:
                self._connection.seen.names.add(self.draft.dataset)
            self._release(has_stored=True)
            if self._uses_draft and not self.is_in_transaction:
                await self.draft.commit()
        except BaseException as error:
            self.draft.failure = error
            await self.abandon(error)
            raise

    async def abandon(self, error: BaseException | None) -> None:
        """Ends a change after a failure, or with `None` before its only write."""
        was_refused = isinstance(error, OSError) and not isinstance(error, UnavailableError)
        if error and (len(self._steps) > 1 or not was_refused):
            self.draft.failure = error
        self._release(has_stored=False)
        # A worker has no other way to prevent the commit.
        is_failed_worker = self.draft.is_joined and self.draft.failure
        if self._uses_draft and (self.draft.has_ended or not self.is_in_transaction or is_failed_worker):
            await self.draft.discard()

    async def _reference(self, source: Entry) -> str | None:
        """The name of an entry in a version. `None` if only the draft has its content."""
        tree, version = source.tree, source.tree.version
        if tree.draft:
            version, committed = await self.draft.committed_entry(source.location)
            if not committed or committed != (await self.draft.describe(source.location)).get('entry'):
                return None
        return join(f'{tree.dataset}@{version}' if version else f'{tree.root}', source.path)

    def _release(self, has_stored: bool) -> None:
        for location in self._created:
            self.draft.claimed.discard(location)
            if not has_stored:
                self.draft.forget_creation(location)
        self._created = []
        self.draft.running.discard(self)

    async def _store(self, files: Files, progress: Callable[[Location], Progress] | None, query: Query) -> None:
        with contextlib.ExitStack() as stack:
            sizes = [
                (stack.enter_context(progress(location)), source.size)
                for location, source in files.items()
                if source and progress
            ]
            for callback, size in sizes:
                callback.set_size(size)
            await uploads.store(self.draft, files, query, sizes[0][0].absolute_update if sizes else None)
            for callback, size in sizes:
                callback.absolute_update(size)

    def _edit(self, operation: str, parameters: Query) -> None:
        async def step(query: Query) -> None:
            request = Request('POST', f'/edits/{operation}', {**query, **parameters, 'name': self.draft.dataset})
            report_warning((await self._connection.call_once(request)).lines()[0])

        self._steps.append(step)


def _batches(paths: list[str]) -> Iterator[list[str]]:
    batch: list[str] = []
    total = 0
    for path in paths:
        size = len(f'&path={quote(path, safe="")}')
        if batch and total + size > _QUERY_BYTES:
            yield batch
            batch, total = [], 0
        batch.append(path)
        total += size
    if batch:
        yield batch
