"""The draft that collects the writes of a transaction, or of one call that needs several requests."""

import dataclasses
import errno
import os
import time
import uuid
from typing import Any

from .connection import CLEANUP_SECONDS, Connection, Query, Request, log
from .errors import VersionConflictError, code_of
from .tasks import each


@dataclasses.dataclass(frozen=True)
class Location:
    """A path in one of the caller's datasets. It is empty for the top directory."""

    dataset: str
    path: str

    def __truediv__(self, name: str) -> 'Location':
        return Location(self.dataset, f'{self.path}/{name}'.lstrip('/'))

    def __str__(self) -> str:
        return f'{self.dataset}/{self.path}'.rstrip('/')


class Draft:
    """A draft with a unique name. Its first write creates it on the service, and selects its dataset."""

    def __init__(self, connection: Connection, message: str | None = None, if_version: int | None = None) -> None:
        self.connection = connection
        self.name = f'python-{uuid.uuid4().hex}'
        self.dataset: str | None = None
        # The service's ID. It differs if the draft was deleted, and a later write has created it again.
        self.id: int | None = None
        # The process that commits it.
        self.process: int | None = os.getpid()
        # Whether other processes may write to it.
        self.is_shared = False
        self.has_ended = False
        # A failure that may have left a part of a call's writes in the draft.
        self.failure: BaseException | None = None
        self.running: set[object] = set()
        # Exclusive creations in progress.
        self.claimed: set[Location] = set()
        self._message = message
        self._if_version = if_version
        self._is_temporary: bool | None = None
        self._directories: dict[str, Location] = {}
        # For each exclusive creation, the committed entry that the draft had removed before, if any.
        self._created: dict[Location, object] = {}

    @property
    def is_joined(self) -> bool:
        """Whether the transaction belongs to another process."""
        return self.process != os.getpid()

    @property
    def query(self) -> Query:
        """The parameters that send a write to this draft."""
        return {'draft': self.name, 'temporary': 'true' if self._is_temporary else None}

    async def describe(self, location: Location, *, committed: bool = False) -> dict[str, Any]:
        """The dataset's newest version and its entry at a path, by default with this draft applied."""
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
        if self._is_temporary is None:
            await self._bind(paths[0])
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
        try:
            location = await self._split(path)
        except NotADirectoryError as error:
            raise FileNotFoundError(errno.ENOENT, 'a parent of this path is a file', path) from error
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

    async def confirm_write(self) -> None:
        """Learns the draft's ID. Another process compares it each time, since it cannot see the transaction end."""
        if self.id is None or self.is_joined:
            self._identify(await self._stored(self.dataset))

    async def commit(self) -> int | None:
        """Returns the dataset's newest version afterwards, or `None` if nothing was written."""
        self.has_ended = True
        if self.failure:
            raise OSError(errno.EIO, 'nothing was committed, because a write failed midway') from self.failure
        if self.running:
            raise OSError(errno.EBUSY, 'nothing was committed, because a file is still open or being written')
        self._identify(await self._all_stored())
        if self.id is None:
            return None
        if self._if_version is not None or not self._created:
            return await self._send_commit(self._if_version)
        deadline = time.monotonic() + self.connection.retry_for
        while True:
            try:
                return await self._send_commit(min(await each(self._check_creation, self._created)))
            except VersionConflictError:
                if time.monotonic() > deadline:
                    raise

    async def discard(self) -> None:
        """Deletes the draft. It only logs a failure, which must not hide the caller's error."""
        self.has_ended = True
        try:
            for draft in await self._all_stored(CLEANUP_SECONDS):
                request = Request('DELETE', '/drafts', {'name': draft['dataset'], 'draft': self.name})
                await self.connection.call(request, CLEANUP_SECONDS)
        except OSError as error:
            if code_of(error) in ('draft-not-found', 'pin-not-found'):
                return
            advice = 'it will expire' if self._is_temporary else 'remove it with ingest-cli draft discard'
            log.warning('cannot discard the draft %s of %s; %s: %s', self.name, self.dataset, advice, error)

    async def _split(self, path: str) -> Location:
        """Only the service knows where a dataset's name ends, because the name can contain slashes."""
        parent, _, name = path.rpartition('/')
        if parent in self._directories:
            return self._directories[parent] / name
        return self._remember(path, await self._target(path))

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
        if self._if_version not in (None, newest := target.get('version', 0)):
            raise VersionConflictError(f"the newest version of '{dataset}' is {newest}, not {self._if_version}")
        if self.dataset is None and self.is_shared:
            self._identify(await self._stored(None))
        self._require_dataset(dataset)
        self._is_temporary = target.get('temporary_drafts', False)
        self._remember(path, target)

    def _require_dataset(self, dataset: str) -> None:
        self.dataset = self.dataset or dataset
        if dataset != self.dataset:
            message = f"a call or transaction changes one dataset, but this one has '{self.dataset}' and '{dataset}'"
            raise OSError(errno.EXDEV, message)

    async def _stored(self, dataset: str | None, retry_for: float | None = None) -> list[dict[str, Any]]:
        """The drafts with this name in one dataset, or in all."""
        try:
            reply = await self.connection.call(Request('GET', '/drafts', {'name': dataset}), retry_for)
        except FileNotFoundError:
            return []
        return [draft for draft in reply.lines() if draft['name'] == self.name]

    async def _all_stored(self, retry_for: float | None = None) -> list[dict[str, Any]]:
        if self.dataset is None and not self.is_shared:
            return []
        return await self._stored(None if self.is_shared else self.dataset, retry_for)

    def _identify(self, stored: list[dict[str, Any]]) -> None:
        for draft in stored:
            self._require_dataset(draft['dataset'])
        current = stored[0].get('id', 0) if stored else None
        if self.id not in (None, current):
            raise self.gone()
        self.id = current

    def gone(self) -> OSError:
        """The error for a use of the draft after its end."""
        return OSError(errno.ESTALE, f'the transaction has ended, or its draft {self.name} was discarded or expired')

    async def _check_creation(self, location: Location) -> int:
        version, entry = await self.committed_entry(location)
        if entry not in (None, self._created[location]):
            raise _exists(location)
        return version

    async def _send_commit(self, if_version: int | None) -> int | None:
        query = {'name': self.dataset, 'draft': self.name, 'message': self._message, 'if-version': if_version}
        headers = {'If-Match': f'"{self.id}"'} if self.id else {}
        (edit,) = (await self.connection.call_once(Request('POST', '/drafts/commit', query, headers))).lines()
        report_warning(edit)
        return edit.get('version')


def report_warning(edit: dict[str, Any]) -> None:
    """Logs that a new version is stored less safely than usual."""
    if 'warning' in edit and 'version' in edit:
        log.warning('%s: %s', edit['dataset'], edit['warning'])


def _exists(location: Location) -> FileExistsError:
    return FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), str(location))
