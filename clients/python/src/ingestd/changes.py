"""The writes of one call, which take effect together or not at all."""

import contextlib
import functools
from collections.abc import Awaitable, Callable, Iterator

from fsspec.callbacks import Callback

from . import batch, uploads
from .connection import Connection, Query, Request
from .drafts import Draft, report_warning
from .entries import Entry, Location
from .errors import UnavailableError, code_of
from .names import basename, is_utf8, join, quote, require_utf8
from .reading import Reader, RemoteFile
from .sources import Memory, Symlink
from .tasks import each
from .uploads import Files

# One atomic write.
Step = Callable[[], Awaitable[None]]

# Gives the callback of one file for the duration of its upload.
Progress = contextlib.AbstractContextManager[Callback]

# The parameters of one removal, move or copy.
Edit = dict[str, str]

# Within the limits of a request's body.
_LIST_BYTES = 512 << 10
_LIST_EDITS = 2000


class Change:
    """Collects steps, and applies them to a transaction's draft, or else as one version."""

    def __init__(self, connection: Connection, transaction: Draft | None) -> None:
        self.draft = transaction or Draft(connection, overwrite=True)
        self._connection = connection
        self.is_in_transaction = transaction is not None
        self._uses_draft = self.is_in_transaction
        self._steps: list[Step] = []
        # By operation, and for a copy by the owner of the source.
        self._edits: dict[tuple[str, str | None], list[Edit]] = {}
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
        for location in locations:
            self._edit('remove', {'path': require_utf8(location.path)})

    def move(self, source: Location, target: Location) -> None:
        """Moves a file or a whole directory."""
        if not self.is_in_transaction:
            # The commit would remove a source that has changed since it was moved.
            self.draft.overwrites = False
        self._edit('move', {'from': require_utf8(source.path) or '.', 'to': require_utf8(target.path) or '.'})

    async def copy(self, reader: Reader, source: Entry, target: Location) -> None:
        """Copies a file, a link or a whole directory. What no parameter can name passes through the client."""
        if is_utf8(source.path + target.path) and (reference := await self._reference(source)):
            self._edit('copy', {'from': reference, 'to': target.path or '.'}, source.tree.owner)
        elif source.type == 'link':
            self.store({target: Symlink((await reader.link_target(source)).encode(errors='surrogateescape'))})
        elif source.type != 'directory':
            self.store({target: RemoteFile(reader, source)})
        elif children := await reader.walk(source, 1):
            await each(lambda child: self.copy(reader, child, target / basename(child.name)), children)
        else:
            self.store({target: None})

    async def apply(self) -> None:
        """Runs the steps."""
        for (operation, owner), edits in self._edits.items():
            self._steps += [functools.partial(self._send_edits, operation, owner, part) for part in _lists(edits)]
            # The service moves and copies lists only in a draft.
            self._uses_draft |= len(edits) > 1 and operation != 'remove'
        if not self._steps:
            return
        self.begin()
        try:
            await self.query()
            await each(lambda step: step(), self._steps, 8)
        except BaseException as error:
            await self.abandon(error)
            raise
        await self.finish()

    def begin(self) -> None:
        """Precedes the writes. `finish` or `abandon` must follow."""
        self._uses_draft |= len(self._steps) > 1 or bool(self._created)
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

    async def write(self, files: Files, on_sent: Callable[[int], object] | None = None) -> None:
        """Stores one group of `uploads.bundles`, or leaves it to the transaction's next batch."""
        query, held = await self.query(), await self._for_batch(files)
        if held and self.draft.batch and self.draft.batch.accept(held):
            # Another thread may have shared the draft meanwhile.
            if self.draft.batch.is_due or self.draft.is_shared:
                await self.draft.flush()
            return
        await self.draft.flush()
        await uploads.store(self.draft, files, query, on_sent)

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
        if error and self.draft.is_joined and code_of(error) == 'draft-not-found':
            error.add_note('A worker stays in its first transaction. If it is reused, pass fs to it as an argument.')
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

    async def _for_batch(self, files: Files) -> dict[Location, Memory] | None:
        """Copies of small files, because the caller may reuse its buffers. Workers must see each write immediately."""
        if not self.draft.batch or self.draft.is_shared or self._created:
            return None
        plain = {place: source for place, source in files.items() if source and not isinstance(source, Symlink)}
        if len(plain) < len(files) or sum(source.size for source in plain.values()) > batch.FILE_BYTES:
            return None
        return {place: Memory(b''.join([chunk async for chunk in source.chunks(0)])) for place, source in plain.items()}

    def _release(self, has_stored: bool) -> None:
        for location in self._created:
            self.draft.claimed.discard(location)
            if not has_stored:
                self.draft.forget_creation(location)
        self._created = []
        self.draft.running.discard(self)

    async def _store(self, files: Files, progress: Callable[[Location], Progress] | None) -> None:
        with contextlib.ExitStack() as stack:
            sizes = [
                (stack.enter_context(progress(location)), source.size)
                for location, source in files.items()
                if source and progress
            ]
            for callback, size in sizes:
                callback.set_size(size)
            await self.write(files, sizes[0][0].absolute_update if sizes else None)
            for callback, size in sizes:
                callback.absolute_update(size)

    def _edit(self, operation: str, edit: Edit, owner: str | None = None) -> None:
        self._edits.setdefault((operation, owner), []).append(edit)

    async def _send_edits(self, operation: str, owner: str | None, edits: list[Edit]) -> None:
        query = await self.query()
        await self.draft.flush()
        request = Request('POST', f'/edits/{operation}', {**query, 'name': self.draft.dataset, 'from-owner': owner})
        request.headers = {'Content-Type': 'application/x-www-form-urlencoded'}
        request.body = Memory('&'.join(map(_encode, edits)).encode())
        report_warning((await self._connection.call_once(request)).lines()[0])


def _encode(edit: Edit) -> str:
    return '&'.join(f'{name}={quote(value, safe="")}' for name, value in edit.items())


def _lists(edits: list[Edit]) -> Iterator[list[Edit]]:
    part: list[Edit] = []
    total = 0
    for edit in edits:
        size = len(_encode(edit)) + 1
        if part and (total + size > _LIST_BYTES or len(part) == _LIST_EDITS):
            yield part
            part, total = [], 0
        part.append(edit)
        total += size
    yield part
