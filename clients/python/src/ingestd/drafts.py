"""The draft that collects the writes of a transaction, or of one call that needs several requests."""

import contextlib
import errno
import os
import threading
import time
import uuid
from collections.abc import Mapping
from typing import Any

from .batch import Batch
from .connection import CLEANUP_SECONDS, Connection, Query, Request, log
from .entries import Location
from .errors import VersionConflictError, code_of
from .journal import Journal, Record
from .names import quote, split_utf8
from .sources import Form, Source
from .tasks import each


class Draft:
    """A draft with a unique name. Its first write selects its dataset.

    Every process learns its ID before it writes. The service refuses a write or a commit with that ID once the draft
    has ended, and a commit whose data cannot be read.
    """

    def __init__(
        self, connection: Connection, message: str | None = None, if_version: int | None = None, overwrite: bool = False
    ) -> None:
        self.connection = connection
        self.name = f'python-{uuid.uuid4().hex}'
        self.dataset: str | None = None
        self.id: int | None = None
        # The process that commits it.
        self.process: int | None = os.getpid()
        # Whether other processes may write to it.
        self.is_shared = False
        # If it was shared before it had an ID.
        self.journal: Journal | None = None
        # The files that a transaction has yet to send.
        self.batch: Batch | None = None
        self.has_ended = False
        # Whether the commit replaces what others have written to its paths meanwhile.
        self.overwrites = overwrite
        # A failure that may have left a part of a call's writes in the draft.
        self.failure: BaseException | None = None
        self.running: set[object] = set()
        # Exclusive creations in progress.
        self.claimed: set[Location] = set()
        self._sharing = threading.Lock()
        self._message = message
        self._if_version = if_version
        self._is_bound = False
        self._directories: dict[str, Location] = {}
        # For each exclusive creation, the committed entry that the draft had removed before, if any.
        self._created: dict[Location, object] = {}

    @property
    def is_joined(self) -> bool:
        """Whether the transaction belongs to another process."""
        return self.process != os.getpid()

    @property
    def query(self) -> Query:
        """The parameters that send a write to this draft, once it is open."""
        return {'draft': self.name, 'draft-id': self.id}

    def share(self) -> None:
        """Prepares for writes of other processes."""
        if self.is_joined:
            return
        with self._sharing:
            self.is_shared = True
            # Without a journal, the other processes refuse to write.
            with contextlib.suppress(OSError):
                if self.id is None and not self.journal and not self.has_ended:
                    self.journal = Journal.create()
        # The others must see the writes so far, and their own must not be replaced by those.
        if self.batch and not self.batch.wait():
            self.failure = OSError(errno.EBUSY, "the transaction was passed on from within the package's event loop")

    async def flush(self) -> None:
        """Precedes each request that reads the draft or writes to it."""
        if self.batch and not self.is_joined:
            await self.batch.flush()

    async def open(self) -> None:
        """Creates the draft with a write that changes nothing, and learns its ID. It must have a dataset."""
        self._read_journal()
        if self.id is not None or self.dataset is None:
            return
        request = form_request(self.dataset, {'': None}, {'draft': self.name, 'temporary': 'true'})
        summary = (await self.connection.call_once(request)).lines()[-1]
        if 'draft_id' not in summary:
            raise self.gone()
        record = (self.dataset, summary['draft_id'])
        if self.journal:
            try:
                self.journal.append(record)
            except OSError:
                raise self.gone() from None
        self._identify([record])

    async def describe(self, location: Location, *, committed: bool = False) -> dict[str, Any]:
        """The dataset's newest version and its entry at a path, by default with this draft applied."""
        if not committed:
            await self.flush()
        query = {'name': location.dataset, 'target': location.path or '.', 'own': 'true'}
        return await self.connection.get('/edits/target', {**query, 'draft': None if committed else self.name})

    async def committed_entry(self, location: Location) -> tuple[int, Any]:
        """The number of the newest version, or 0, and its entry at a path, or `None`."""
        try:
            target = await self.describe(location, committed=True)
        except NotADirectoryError:
            target = {**await self.describe(Location(location.dataset, ''), committed=True), 'entry': None}
        return target.get('version', 0), target.get('entry')

    async def locate(self, paths: list[str]) -> list[Location]:
        """Splits the paths of a write, and checks that they are all in this draft's dataset."""
        if '' in paths:
            raise OSError(errno.EINVAL, 'a path must begin with the name of a dataset')
        if not self._is_bound:
            await self._bind(split_utf8(paths[0])[0])
        # One request for each directory.
        await each(self._split, {path.rpartition('/')[0]: path for path in paths}.values())
        locations = [await self._split(path) for path in paths]
        for location in locations:
            self._require_dataset(location.dataset)
        return locations

    async def view(self, path: str) -> Location | None:
        """The location of a path whose reads must see this draft."""
        if self.dataset is None:
            if not self.is_shared:
                return None
        elif not f'{path}/'.startswith((f'{self.dataset}/', f'{self.dataset}@latest/')):
            return None
        await self.flush()
        try:
            location = await self._split(path)
        except NotADirectoryError:
            # A parent is a file, or a link that a read follows.
            parent, _, name = path.rpartition('/')
            return (above := await self.view(parent)) and above / name
        except OSError as error:
            # The path names a version.
            if code_of(error) == 'bad-parameter':
                return None
            raise
        return location if self.dataset in (None, location.dataset) else None

    async def require_absent(self, location: Location) -> None:
        """Begins an exclusive creation. Returns once the path is in `claimed`."""
        if location in self.claimed:
            raise _exists(location)
        self.claimed.add(location)
        try:
            # In this order, a file that appears in between is never taken for one that the draft has removed.
            _, removed = await self.committed_entry(location)
            if 'entry' in await self.describe(location):
                raise _exists(location)
        except BaseException:
            self.claimed.discard(location)
            raise
        self._created[location] = removed

    def forget_creation(self, location: Location) -> None:
        """For an exclusive creation that has stored nothing."""
        del self._created[location]

    async def commit(self) -> int | None:
        """Returns the dataset's newest version afterwards, or `None` if nothing was written."""
        self.has_ended = True
        if self.failure:
            raise OSError(errno.EIO, 'nothing was committed, because a write failed midway') from self.failure
        if self.running:
            raise OSError(errno.EBUSY, 'nothing was committed, because a file is still open or being written')
        await self.flush()
        try:
            records = self._close_journal()
        except OSError as error:
            raise OSError(errno.EIO, 'nothing was committed, because the record of the workers is lost') from error
        self._identify(records)
        if self.id is None:
            return None
        if self._if_version is not None or not self._created:
            return await self._send_commit(self._if_version)
        deadline = time.monotonic() + self.connection.retry_for
        while True:
            try:
                return await self._send_commit(min(await each(self._check_creation, self._created)))
            except VersionConflictError as error:
                if code_of(error) != 'version-conflict' or time.monotonic() > deadline:
                    raise

    async def discard(self) -> None:
        """Deletes the draft. It only logs a failure, which must not hide the caller's error."""
        self.has_ended = True
        if self.batch and not self.is_joined:
            self.batch.discard()
        datasets = {self.dataset} if self.dataset else set()
        with contextlib.suppress(OSError):
            datasets.update(dataset for dataset, _ in self._close_journal())
        for dataset in datasets:
            try:
                request = Request('DELETE', '/drafts', {'name': dataset, 'draft': self.name})
                await self.connection.call(request, CLEANUP_SECONDS)
            except OSError as error:
                if code_of(error) not in ('draft-not-found', 'pin-not-found'):
                    log.warning('cannot discard the draft %s of %s; it will expire: %s', self.name, dataset, error)

    async def _split(self, path: str) -> Location:
        """Only the service knows where a dataset's name ends, because the name can contain slashes."""
        parent, _, name = path.rpartition('/')
        if parent in self._directories:
            return self._directories[parent] / name
        head, rest = split_utf8(path)
        target = await self._target(head)
        if self.batch and not self.is_joined and self.batch.blocks(Location(target['dataset'], target['path'])):
            await self.flush()
            target = await self._target(head)
        return self._remember(head, target) / rest

    async def _target(self, path: str) -> dict[str, Any]:
        return await self.connection.get('/edits/target', {'ref': path, 'own': 'true', 'draft': self.name})

    def _remember(self, path: str, target: dict[str, Any]) -> Location:
        location = Location(target['dataset'], '' if target['path'] == '.' else target['path'])
        if location.path:
            self._directories[path.rpartition('/')[0]] = Location(location.dataset, location.path.rpartition('/')[0])
        return location

    async def _bind(self, path: str) -> None:
        target = await self._target(path)
        dataset, owner = target['dataset'], self.connection.account.owner
        if owner or not target['exists']:
            # The write would go to a dataset of the caller, which would then hide the one that it reads.
            seen = await self.connection.get('/edits/target', {'ref': path, 'owner': owner})
            if seen['exists'] and seen.get('id') != (await self._target(path)).get('id'):
                raise PermissionError(errno.EACCES, f"the dataset '{seen['dataset']}' belongs to another owner", path)
        self.connection.seen.require_none_vanished(path, dataset, has_version='version' in target)
        if self._if_version not in (None, newest := target.get('version', 0)):
            raise VersionConflictError(f"the newest version of '{dataset}' is {newest}, not {self._if_version}")
        self._read_journal()
        self._require_dataset(dataset)
        self._is_bound = True
        self._remember(path, target)

    def _require_dataset(self, dataset: str) -> None:
        self.dataset = self.dataset or dataset
        if dataset != self.dataset:
            message = f"a call or transaction changes one dataset, but this one has '{self.dataset}' and '{dataset}'"
            raise OSError(errno.EXDEV, message)

    def _read_journal(self) -> None:
        """Learns whether another process has created the draft."""
        if self.id is not None or not self.journal and not self.is_joined:
            return
        with contextlib.suppress(FileNotFoundError, PermissionError):
            if self.journal:
                return self._identify(self.journal.read())
        raise OSError(
            errno.ESTALE,
            'the transaction has ended, or it had written nothing when it was passed to this machine; '
            'pass fs as an argument to a worker that is reused, and call makedirs in the block before a worker '
            'on another machine gets it',
        )

    def _close_journal(self) -> list[Record]:
        if not self.journal or self.is_joined:
            return []
        journal, self.journal = self.journal, None
        return journal.close()

    def _identify(self, records: list[Record]) -> None:
        for dataset, identifier in records:
            self._require_dataset(dataset)
            if self.id not in (None, identifier):
                raise self.gone()
            self.id = identifier

    def gone(self) -> OSError:
        """The error for a use of the draft after its end."""
        return OSError(errno.ESTALE, f'the transaction has ended, or its draft {self.name} was discarded or expired')

    async def _check_creation(self, location: Location) -> int:
        version, entry = await self.committed_entry(location)
        if entry not in (None, self._created[location]):
            raise _exists(location)
        return version

    async def _send_commit(self, if_version: int | None) -> int | None:
        query = {**self.query, 'name': self.dataset, 'message': self._message, 'if-version': if_version}
        query['overwrite'] = 'true' if self.overwrites else None
        (edit,) = (await self.connection.call_once(Request('POST', '/drafts/commit', query))).lines()
        report_warning(edit)
        self.connection.seen.names.add(edit['dataset'])
        return edit.get('version')


def form_request(dataset: str, files: Mapping[str, Source | None], query: Query) -> Request:
    """The request that merges files and directories into a dataset."""
    form = Form(files)
    return Request('POST', f'/add/{quote(dataset, safe="")}/', query, {'Content-Type': form.content_type}, form)


def report_warning(edit: dict[str, Any]) -> None:
    """Logs that a new version is stored less safely than usual."""
    if 'warning' in edit and 'version' in edit:
        log.warning('%s: %s', edit['dataset'], edit['warning'])


def _exists(location: Location) -> FileExistsError:
    return FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), str(location))
