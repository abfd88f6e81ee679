"""Transactions, and how other instances and processes join them."""

import dataclasses
import functools
import hashlib
import multiprocessing
import os
import threading
import uuid
from collections.abc import Sequence
from types import TracebackType
from typing import Any, Protocol

import fsspec.transaction

from . import shutdown, uploads
from .batch import Batch
from .connection import Connection
from .drafts import Draft
from .journal import Journal
from .settings import Account
from .tasks import Job

# What another process needs to join a transaction.
Ticket = Sequence[Any]

# The transactions in progress, by `key_of`. A forked process inherits them.
_active: dict[str, 'Transaction'] = {}
# The drafts for the tickets that this process was started with.
_inherited: dict[str, Draft] = {}
_lock = threading.Lock()
# With the process ID, it tells this process from all others.
_INTERPRETER = uuid.uuid4().hex


class Participant(Protocol):
    """What a transaction needs of a file system."""

    connection: Connection
    transaction_key: str

    def current_draft(self) -> Draft | None:
        """The draft of the transaction that it is in."""

    def retire(self, draft: Draft) -> None:
        """Makes it refuse further writes."""


class Transaction(fsspec.transaction.Transaction):
    """Makes one version from all writes of a `with` or `async with` block, or none after an exception."""

    def __init__(
        self, fs: Participant, message: str | None = None, if_version: int | None = None, overwrite: bool = False
    ) -> None:
        super().__init__(fs)
        if message and len(message.encode()) > 4096:
            raise ValueError('a message has at most 4096 bytes')
        self.draft = Draft(fs.connection, message, if_version, overwrite)
        self.draft.batch = Batch(functools.partial(uploads.store_all, self.draft))
        #: After the commit, the number of the dataset's newest version. `None` if nothing was written.
        self.version: int | None = None
        # The other instances that have written to it.
        self.clones: dict[int, Participant] = {}
        self._unstored: object = None

    def __call__(
        self, message: str | None = None, if_version: int | None = None, *, overwrite: bool = False
    ) -> 'Transaction':
        """A transaction with options.

        Args:
            message: The message of the version.
            if_version: The transaction fails unless this version, or 0 for none, is the newest.
            overwrite: Replaces what others have written to the transaction's paths meanwhile, instead of failing.
        """
        return Transaction(self.fs, message, if_version, overwrite)

    def start(self) -> None:
        """Begins the transaction, for all instances with the same account."""
        with _lock:
            if self.fs.current_draft() or self.draft.has_ended:
                raise RuntimeError('transactions cannot be nested or reused; for a concurrent one, set session')
            _active[self.fs.transaction_key] = self
        _pass_tickets_to_children()
        self._unstored = shutdown.expect('a transaction was not committed, because it was never ended')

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
            Job(self._complete(commit)).result()

    def __exit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> None:
        with shutdown.reporting('a transaction was not committed'):
            self.complete(commit=shutdown.is_normal_end(error))

    async def __aenter__(self) -> 'Transaction':
        self.start()
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> None:
        with shutdown.reporting('a transaction was not committed'):
            await self._complete(commit=shutdown.is_normal_end(error))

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
            shutdown.settle(self._unstored)

    def _retire_clones(self) -> None:
        """After an exception, Zarr keeps writing its queued chunks, which would each become a version."""
        self.draft.has_ended = True
        for clone in list(self.clones.values()):
            clone.retire(self.draft)


def key_of(account: Account, session: str | None) -> str:
    """The instances with the same key share their transaction. It does not reveal the token."""
    return hashlib.sha256(ascii((dataclasses.astuple(account), session)).encode()).hexdigest()


def active(key: str) -> Transaction | None:
    """The transaction in progress for the instances with this key."""
    return _active.get(key)


def draft_for(key: str, connection: Connection) -> Draft | None:
    """The draft of this process's transaction, or of the one in which its parent has started it."""
    if transaction := active(key):
        return transaction.draft
    if not (ticket := _process_settings().get('ingestd', {}).get(key)):
        return None
    return _inherited.get(key) or _inherited.setdefault(key, joined_draft(connection, ticket))


def forget_inherited(key: str) -> None:
    """For a child process that has learned that its parent has left the transaction."""
    _process_settings().get('ingestd', {}).pop(key, None)
    if key in _active and _active[key].draft.is_joined:
        del _active[key]


def ticket_of(draft: Draft) -> Ticket:
    """Shares a draft."""
    draft.share()
    issuer = None if draft.is_joined else [_INTERPRETER, os.getpid()]
    return issuer, draft.name, draft.dataset, draft.id, draft.journal and draft.journal.path


def joined_draft(connection: Connection, ticket: Ticket) -> Draft:
    """The draft of another process's transaction."""
    draft = Draft(connection)
    _, draft.name, draft.dataset, draft.id, journal = ticket
    draft.journal = Journal(journal) if journal else None
    draft.process = None
    draft.is_shared = True
    return draft


def is_own(ticket: Ticket) -> bool:
    """Whether this process has issued the ticket."""
    return ticket[0] == [_INTERPRETER, os.getpid()]


class _Tickets(dict[str, Ticket]):
    """The tickets that this process has inherited. A pickled copy also has those of its own transactions."""

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, ({**self, **{key: ticket_of(transaction.draft) for key, transaction in _active.copy().items()}},)


def _process_settings() -> dict[str, Any]:
    """`multiprocessing` copies these to each child. Environment variables would miss those of a running fork server."""
    return vars(multiprocessing.current_process())['_config']


def _pass_tickets_to_children() -> None:
    settings = _process_settings()
    settings['ingestd'] = _Tickets(settings.get('ingestd', {}))


def _share_all() -> None:
    for transaction in list(_active.values()):
        transaction.draft.share()


_pass_tickets_to_children()
if hasattr(os, 'register_at_fork'):
    os.register_at_fork(before=_share_all)
