"""The file system: its options, transactions, open files and versions."""

import asyncio
import dataclasses
import datetime
import sys
from collections.abc import AsyncIterator, Iterator
from typing import Any

from fsspec.core import get_compression
from fsspec.utils import stringify_path

from . import settings
from . import transaction as transactions
from .changes import Change
from .connection import Connection, Request, log
from .drafts import Draft
from .editing import EditingFileSystem
from .entries import require_file
from .errors import UnavailableError, VersionNotFoundError
from .files import CompressedFile, ReadFile, TextFile, WriteFile
from .loop import get_loop
from .names import quote
from .reading import Reader
from .settings import Account
from .sources import Memory
from .tasks import Job, blocking, iterate
from .transaction import Ticket, Transaction

# Shorter than the time for which proxies usually let a request be silent.
_POLL_SECONDS = 25
# Libraries pass these to any file system. This one has its own loop, and no cache of listings.
_IGNORED_OPTIONS = {'loop', 'use_listings_cache', 'listings_expiry_time', 'max_paths'}


@dataclasses.dataclass(frozen=True)
class Version:
    """One version of a dataset. `root` is its CID, and `author` the owner of the token that added it."""

    number: int
    root: str
    created: datetime.datetime
    message: str
    tags: tuple[str, ...]
    author: str | None = None


class IngestdFileSystem(EditingFileSystem):
    """The datasets of a service. A path is `NAME/path`, or for reads also `NAME@7/path` or `NAME@TAG/path`.

    Outside a transaction, each call that writes makes one version. As usual in fsspec, a method's coroutine has the
    same name with a leading underscore.

    Args:
        api: The service's URL, or those of several servers. Default: `INGEST_API`, or `http://127.0.0.1:9094`.
        token_file: A file with the token. Default: `INGEST_TOKEN_FILE`.
        token: The token itself. It then becomes part of a pickled instance.
        ca_file: A PEM file with the certificates to trust. Default: `INGEST_CA_FILE`, or the system's.
        insecure_http: Sends the token over `http://` beyond loopback. Default: `INGEST_INSECURE_HTTP`.
        owner: Selects among datasets of several owners that have the same name.
        retry_for: The seconds for which a request is retried without progress.
        timeout: The seconds for which a server may be silent during a request.
        session: Instances with different values have separate transactions.
        ticket: Internal. The transaction that an instance was in when it was pickled.
    """

    transaction_type = Transaction
    _environment = settings.Environment()
    _extra_tokenize_attributes = ('_environment',)

    def __init__(
        self,
        api: str | list[str] | None = None,
        *,
        token_file: str | None = None,
        token: str | None = None,
        ca_file: str | None = None,
        insecure_http: bool | None = None,
        owner: str | None = None,
        retry_for: float = 600,
        timeout: float = 3600,
        session: str | None = None,
        ticket: Ticket | None = None,
        asynchronous: bool = False,
        batch_size: int | None = None,
        **ignored: Any,
    ) -> None:
        if unknown := ignored.keys() - _IGNORED_OPTIONS:
            raise TypeError(f'unknown options for ingestd://: {", ".join(sorted(unknown))}')
        timeout, retry_for = settings.number('timeout', timeout), settings.number('retry_for', retry_for)
        if timeout <= 0 or retry_for < 0:
            raise ValueError('timeout must be positive, and retry_for must not be negative')
        batch_size = None if batch_size is None else int(settings.number('batch_size', batch_size))
        asynchronous = settings.flag('asynchronous', asynchronous)
        super().__init__(asynchronous=asynchronous, loop=self.loop, batch_size=batch_size)
        account = settings.account_from(api, token, token_file, ca_file, owner)
        settings.check_protects_token(account, insecure_http)
        self.connection = Connection(account, timeout, retry_for)
        self.transaction_key = transactions.key_of(account, session)
        self._joined = transactions.joined_draft(self.connection, ticket) if ticket else None
        self._retired_by: Draft | None = None

    def __repr__(self) -> str:
        return f'<IngestdFileSystem {",".join(self.connection.account.addresses)}>'

    def __reduce__(self) -> tuple[Any, ...]:
        draft = self.current_draft()
        options = {name: value for name, value in self.storage_options.items() if name not in ('ticket', 'loop')}
        ticket, seen = draft and transactions.ticket_of(draft), sorted(self.connection.seen.names.copy())
        return _restore, (type(self), self.storage_args, options, self.connection.account, ticket, seen)

    def to_dict(self, *, include_password: bool = True) -> dict[str, Any]:
        """Zarr clones an instance from this, possibly after the environment has changed."""
        pinned = settings.options_for(self.connection.account, self.storage_args, self.storage_options)
        return super().to_dict(include_password=include_password) | pinned

    @property
    def loop(self) -> asyncio.AbstractEventLoop | None:
        """The loop of the blocking methods. Once it has stopped, `None` makes those of fsspec raise instead of wait."""
        return None if sys.is_finalizing() else get_loop()

    # Transactions

    @property
    def transaction(self) -> Transaction:
        """Use it as `with fs.transaction:`, or as `with fs.transaction(message=..., if_version=...):`."""
        return transactions.active(self.transaction_key) or Transaction(self)

    def start_transaction(self) -> Transaction:
        """Begins a transaction, which `end_transaction` commits."""
        transaction = Transaction(self)
        transaction.start()
        return transaction

    def current_draft(self) -> Draft | None:
        """The draft of the transaction that this instance is in."""
        return self._joined or transactions.draft_for(self.transaction_key, self.connection)

    def retire(self, draft: Draft) -> None:
        """Makes a clone refuse writes after its transaction has failed. Later URLs get a new instance."""
        self._retired_by = draft
        type(self)._cache.pop(self._fs_token, None)

    def _reader(self) -> Reader:
        return Reader(self.connection, self.current_draft())

    def _change(self) -> Change:
        transaction = transactions.active(self.transaction_key)
        if transaction and self.asynchronous and self is not transaction.fs:
            transaction.clones[id(self)] = self
        return Change(self.connection, self._retired_by or self.current_draft())

    # Files

    def open(
        self,
        path: str,
        mode: str = 'rb',
        block_size: int | None = None,
        cache_options: dict[str, Any] | None = None,
        compression: str | None = None,
        **kwargs: Any,
    ) -> Any:
        """Opens a file for reading (`r`), writing (`w`) or exclusive creation (`x`), as text or with `b` as bytes."""
        if 'r' in mode:
            return super().open(path, mode, block_size, cache_options, compression, **kwargs)
        text = {name: kwargs.pop(name, None) for name in ('encoding', 'errors', 'newline')}
        compression = get_compression(stringify_path(path), compression)
        file = super().open(path, mode.replace('t', '').replace('b', '') + 'b', block_size or None, **kwargs)
        if compression:
            file = CompressedFile(file, compression)
        return file if 'b' in mode else TextFile(file, **text)

    def _open(self, path: str, mode: str = 'rb', **options: Any) -> ReadFile | WriteFile:
        if mode == 'rb':
            entry = Job(self._reader().stat(self._require_path(path))).result()
            require_file(entry)
            return ReadFile(self, entry, options)
        if mode not in ('wb', 'xb'):
            raise NotImplementedError(f"a stored file cannot be changed in place with mode {mode!r}; use 'wb'")
        change = self._change()
        (location,) = Job(self._prepare(change, [(path, path, Memory(b''))], mode == 'xb')).result()
        return WriteFile(self, change, location, mode=mode, **options)

    # Versions

    async def _versions(self, dataset: str) -> list[Version]:
        """Lists the versions of a dataset, newest first."""
        query = {'owner': self.connection.account.owner}
        try:
            return [_version(line) for line in await self.connection.pages(f'{self._catalog(dataset)}/versions', query)]
        except VersionNotFoundError as error:
            raise self.connection.seen.explain(self._require_path(dataset), error) from None

    async def _follow(self, dataset: str, since: int | None = None) -> AsyncIterator[Version]:
        """Yields the versions after the number `since`, oldest first, and then each new one. It outlasts any outage.

        Without `since`, it begins after the version that is the newest when the iteration starts. With `since=0`,
        it also waits for a dataset that does not exist yet.
        """
        catalog, owner = self._catalog(dataset), {'owner': self.connection.account.owner}
        # A silent server is given up after `timeout`.
        wait = f'{int(min(_POLL_SECONDS, max(1, self.connection.timeout // 2)))}s'
        try:
            last = (await self.connection.get(catalog, owner))['last_version'] if since is None else since
            reported = None
            while True:
                request = Request('GET', f'{catalog}/versions', {**owner, 'since': last, 'wait': wait})
                try:
                    lines = (await self.connection.call(request)).lines()
                except (UnavailableError, VersionNotFoundError) as error:
                    if isinstance(error, VersionNotFoundError) and last > 0:
                        raise
                    if str(error) != reported:
                        log.warning('still following %s, after: %s', dataset, reported := str(error))
                    await asyncio.sleep(1)
                    continue
                reported = None
                for version in map(_version, lines):
                    if version.number > last + 1:
                        log.warning('%s no longer has the versions between %d and %d', dataset, last, version.number)
                    last = version.number
                    yield version
        except VersionNotFoundError as error:
            raise self.connection.seen.explain(self._require_path(dataset), error) from None

    def follow(self, dataset: str, since: int | None = None) -> Iterator[Version]:
        """The blocking form of `_follow`."""
        return iterate(self._follow(dataset, since))

    async def _tag(self, dataset: str, tag: str, version: int | str = 'latest') -> Version:
        """Tags a version, given by its number or another tag. This is not part of a transaction."""
        catalog, query = self._catalog(dataset), {'owner': self.connection.account.owner}
        # A repeated request must not take a newer version.
        number = (await self.connection.get(f'{catalog}/versions/{quote(str(version), safe="")}', query))['version']
        request = Request('PUT', f'{catalog}/tags/{quote(tag, safe="")}', {**query, 'version': number})
        return _version((await self.connection.call(request)).lines()[0])

    def _catalog(self, dataset: str) -> str:
        return f'/catalog/{quote(self._require_path(dataset), safe="")}'

    versions = blocking(_versions)
    tag = blocking(_tag)


def _version(line: dict[str, Any]) -> Version:
    created = datetime.datetime.fromisoformat(line['pin']['created'])
    author = line.get('author_name') or line.get('author')
    return Version(line['version'], line['pin']['root'], created, line['message'], tuple(line['tags']), author)


def _restore(
    cls: type[IngestdFileSystem],
    args: tuple[Any, ...],
    options: dict[str, Any],
    account: Account,
    ticket: Ticket | None,
    seen: list[str],
) -> IngestdFileSystem:
    """Unpickles an instance. In the process of its transaction, it joins like any other."""
    options = options | settings.options_for(account, args, options)
    if ticket and not transactions.is_own(ticket):
        fs = cls(*args, **options, ticket=ticket)
    else:
        fs = cls(*args, **options)
        transactions.forget_inherited(fs.transaction_key)
    fs.connection.seen.names.update(seen)
    return fs
