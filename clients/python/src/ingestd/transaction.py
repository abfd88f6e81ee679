"""Transactions, and how other instances and processes join them."""

import os
import threading
import uuid
from collections.abc import Hashable, Sequence
from types import TracebackType
from typing import TYPE_CHECKING, Any

import fsspec.transaction

from .connection import Connection
from .drafts import Draft
from .tasks import Job

if TYPE_CHECKING:
    from .filesystem import IngestdFileSystem

# The transactions in progress, by the options that their instances have in common. A forked process inherits them.
_active: dict[Hashable, 'Transaction'] = {}
_lock = threading.Lock()
# With the process ID, it tells this process from all others.
_INTERPRETER = uuid.uuid4().hex


class Transaction(fsspec.transaction.Transaction):
    """Makes one version from all writes of a `with` or `async with` block, or none after an exception."""

    def __init__(self, fs: 'IngestdFileSystem', message: str | None = None, if_version: int | None = None) -> None:
        super().__init__(fs)
        if message and len(message.encode()) > 4096:
            raise ValueError('a message has at most 4096 bytes')
        self.draft = Draft(fs.connection, message, if_version)
        #: After the commit, the number of the dataset's newest version. `None` if nothing was written.
        self.version: int | None = None
        # The other instances that have written to it.
        self.clones: dict[int, IngestdFileSystem] = {}

    def __call__(self, message: str | None = None, if_version: int | None = None) -> 'Transaction':
        """A transaction with a message. With `if_version`, it fails unless that version, or 0 for none, is newest."""
        return Transaction(self.fs, message, if_version)

    def start(self) -> None:
        """Begins the transaction, for all instances with the same account."""
        with _lock:
            if self.fs.current_draft() or self.draft.has_ended:
                raise RuntimeError('transactions cannot be nested or reused; for a concurrent one, set session')
            _active[self.fs.transaction_key] = self

    def complete(self, commit: bool = True) -> None:
        """Commits or discards the transaction, with its files that were opened with `autocommit=False`."""
        try:
            for file in self.files:
                if commit:
                    file.commit()
                else:
                    file.discard()
        except BaseException:
            commit = False
            raise
        finally:
            Job(self._complete(commit), self.fs.loop).result()

    def __exit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> None:
        self.complete(commit=error is None)

    async def __aenter__(self) -> 'Transaction':
        self.start()
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> None:
        await self._complete(commit=error is None)

    async def _complete(self, commit: bool) -> None:
        if active(self.fs.transaction_key) is not self:
            raise RuntimeError('the transaction is not in progress')
        # A forked process that leaves the block must not end its parent's transaction.
        if self.draft.is_joined:
            return
        try:
            if commit:
                self.version = await self.draft.commit()
            else:
                self._retire_clones()
                await self.draft.discard()
        except BaseException:
            await self.draft.discard()
            raise
        finally:
            del _active[self.fs.transaction_key]

    def _retire_clones(self) -> None:
        """After an exception, Zarr keeps writing its queued chunks, which would each become a version."""
        self.draft.has_ended = True
        for clone in list(self.clones.values()):
            clone.retire(self.draft)


def active(key: Hashable) -> Transaction | None:
    """The transaction in progress for the instances with this key."""
    return _active.get(key)


def forget_inherited(key: Hashable) -> None:
    """For a forked process that has learned that its parent has left the transaction."""
    if key in _active and _active[key].draft.is_joined:
        del _active[key]


def ticket_of(draft: Draft) -> tuple[Any, ...]:
    """What another process needs to join a transaction."""
    draft.is_shared = True
    return (None if draft.is_joined else [_INTERPRETER, os.getpid()], draft.name, draft.dataset, draft.id)


def joined_draft(connection: Connection, ticket: Sequence[Any]) -> Draft:
    """The draft of another process's transaction."""
    draft = Draft(connection)
    _, draft.name, draft.dataset, draft.id = ticket
    draft.process = None
    draft.is_shared = True
    return draft


def is_own(ticket: Sequence[Any]) -> bool:
    """Whether this process has issued the ticket."""
    return ticket[0] == [_INTERPRETER, os.getpid()]


def _share_all() -> None:
    for transaction in list(_active.values()):
        transaction.draft.is_shared = True


if hasattr(os, 'register_at_fork'):
    os.register_at_fork(before=_share_all)
