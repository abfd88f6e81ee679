"""The file system: its options, and the part of the fsspec interface that writes."""

import asyncio
import contextlib
import dataclasses
import datetime
import errno
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from glob import has_magic
from typing import Any
from urllib.parse import quote

from fsspec.asyn import get_loop
from fsspec.callbacks import DEFAULT_CALLBACK, Callback
from fsspec.core import get_compression
from fsspec.utils import stringify_path

from . import transaction as transactions
from . import transfers
from .browsing import BrowsingFileSystem, outermost
from .changes import Change, Progress
from .connection import Connection, Request, account_from
from .drafts import Draft, Location
from .files import CompressedFile, ReadFile, TextFile, WriteFile
from .reading import Entry, Reader, require_file
from .sources import Memory, Source
from .tasks import Job, blocking, each
from .transaction import Transaction
from .transfers import Paths, destinations, texts


@dataclasses.dataclass(frozen=True)
class Version:
    """One version of a dataset. `root` is its CID."""

    number: int
    root: str
    created: datetime.datetime
    message: str
    tags: tuple[str, ...]


class IngestdFileSystem(BrowsingFileSystem):
    """The datasets of a service. A path is `NAME/path`, or for reads also `NAME@7/path` or `NAME@TAG/path`.

    Outside a transaction, each call that writes makes one version. As usual in fsspec, a method's coroutine has the
    same name with a leading underscore.

    Args:
        api: The service's URL, or those of several servers. Default: `INGEST_API`, or `http://127.0.0.1:9094`.
        token_file: A file with the token. Default: `INGEST_TOKEN_FILE`.
        token: The token itself. It then becomes part of a pickled instance.
        ca_file: A PEM file with the certificates to trust. Default: `INGEST_CA_FILE`, or the system's.
        owner: Selects among datasets of several owners that have the same name.
        retry_for: The seconds for which a request is retried without progress.
        timeout: The seconds for which a server may be silent during a request.
        session: Instances with different values have separate transactions.
        ticket: Internal. The transaction that an instance was in when it was pickled.
    """

    transaction_type = Transaction

    def __init__(
        self,
        api: str | list[str] | None = None,
        *,
        token_file: str | None = None,
        token: str | None = None,
        ca_file: str | None = None,
        owner: str | None = None,
        retry_for: float = 600,
        timeout: float = 3600,
        session: str | None = None,
        ticket: Sequence[Any] | None = None,
        asynchronous: bool = False,
        loop: asyncio.AbstractEventLoop | None = None,
        batch_size: int | None = None,
        **ignored: Any,
    ) -> None:
        # Libraries pass these options of fsspec's cache of listings to any file system. This one has no such cache.
        if unknown := ignored.keys() - {'use_listings_cache', 'listings_expiry_time', 'max_paths'}:
            raise TypeError(f'unknown options for ingestd://: {", ".join(sorted(unknown))}')
        if timeout <= 0 or retry_for < 0:
            raise ValueError('timeout must be positive, and retry_for must not be negative')
        super().__init__(asynchronous=asynchronous, loop=loop, batch_size=batch_size)
        self.connection = Connection(account_from(api, token, token_file, ca_file, owner), timeout, retry_for)
        self.transaction_key = (self.connection.account, session)
        self._joined = transactions.joined_draft(self.connection, ticket) if ticket else None
        self._retired_by: Draft | None = None

    def __repr__(self) -> str:
        return f'<IngestdFileSystem {",".join(self.connection.account.addresses)}>'

    def __reduce__(self) -> tuple[Any, ...]:
        draft = self.current_draft()
        options = {name: value for name, value in self.storage_options.items() if name not in ('ticket', 'loop')}
        return _restore, (type(self), self.storage_args, options, draft and transactions.ticket_of(draft))

    @property
    def loop(self) -> asyncio.AbstractEventLoop:
        """The loop of the blocking methods. A forked process has its own."""
        return self._loop if self._loop and self._pid == os.getpid() else get_loop()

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
        transaction = transactions.active(self.transaction_key)
        return self._joined or transaction and transaction.draft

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
            entry = Job(self._reader().stat(self._require_path(path)), self.loop).result()
            require_file(entry)
            return ReadFile(self, entry, options)
        if mode not in ('wb', 'xb'):
            raise NotImplementedError(f"a stored file cannot be changed in place with mode {mode!r}; use 'wb'")
        change = self._change()
        (location,) = Job(self._prepare(change, {path: Memory(b'')}, mode == 'xb'), self.loop).result()
        return WriteFile(self, change, location, mode=mode, **options)

    # Uploads

    async def _prepare(self, change: Change, files: Mapping[str, Source | None], is_exclusive: bool) -> list[Location]:
        locations = await change.locate([self._require_path(path) for path in files])
        written = [location for location, source in zip(locations, files.values()) if source]
        for location in written:
            if not location.path:
                raise IsADirectoryError(errno.EISDIR, 'a file needs a path in its dataset', location.dataset)
        if is_exclusive:
            await change.create_exclusively(written)
        return locations

    async def _store(
        self,
        files: Mapping[str, Source | None],
        mode: str = 'overwrite',
        progress: Callable[[str], Progress] | None = None,
    ) -> None:
        if mode not in ('overwrite', 'create'):
            raise ValueError(f"mode must be 'overwrite' or 'create', not {mode!r}")
        change = self._change()
        locations = await self._prepare(change, files, mode == 'create')
        paths = dict(zip(locations, files))
        located_progress = (lambda location: progress(paths[location])) if progress else None
        change.store(dict(zip(locations, files.values())), located_progress)
        await change.apply()

    async def _pipe_file(self, path: str, value: bytes, mode: str = 'overwrite', **kwargs: Any) -> None:
        """Stores bytes as a file. With `mode='create'`, it must not exist."""
        await self._store({path: Memory(value)}, mode)

    async def _pipe(self, path: Any, value: Any = None, mode: str = 'overwrite', **kwargs: Any) -> None:
        """Stores one file, or a dictionary of paths and their bytes."""
        contents = path if isinstance(path, Mapping) else {path: value}
        await self._store({name: Memory(content) for name, content in contents.items()}, mode)

    async def _put_file(
        self, lpath: str, rpath: str, callback: Callback = DEFAULT_CALLBACK, mode: str = 'overwrite', **kwargs: Any
    ) -> None:
        """Uploads one local file. `callback` counts its bytes."""
        await self._store({rpath: transfers.source_at(lpath)}, mode, lambda _: contextlib.nullcontext(callback))

    async def _put(
        self,
        lpath: Paths,
        rpath: Paths,
        recursive: bool = False,
        callback: Callback = DEFAULT_CALLBACK,
        maxdepth: int | None = None,
        mode: str = 'overwrite',
        **kwargs: Any,
    ) -> None:
        """Uploads local files as one version. `callback` counts files, and its branches count their bytes."""
        source, target = texts(lpath), texts(rpath)
        if isinstance(source, list) and isinstance(target, list):
            names = source
        else:
            names = await asyncio.to_thread(transfers.local_sources, source, recursive, maxdepth)
        local = dict(zip(await self._destinations(source, names, target), names))
        files = {path: transfers.source_at(name) for path, name in local.items()}

        @contextlib.contextmanager
        def progress(path: str) -> Iterator[Callback]:
            with callback.branched(local[path], path) as child:
                yield child
            callback.relative_update(1)

        callback.set_size(sum(content is not None for content in files.values()))
        await self._store(files, mode, progress)

    async def _destinations(self, source: str | list[str], names: list[str], target: str | list[str]) -> list[str]:
        is_directory = isinstance(target, str) and (target.endswith('/') or await self._isdir(target))
        return destinations(source, names, self._strip_protocol(target), is_directory)

    # Directories

    async def _mkdir(self, path: str, create_parents: bool = True, **kwargs: Any) -> None:
        """Creates an empty directory or dataset."""
        if await self._exists(path):
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), path)
        if not create_parents:
            await self._info(self._parent(path))
        await self._store({path: None})

    async def _makedirs(self, path: str, exist_ok: bool = False) -> None:
        """With `exist_ok` it does nothing: writes create their parents, and fsspec calls it before each of them."""
        if not exist_ok:
            await self._mkdir(path)

    async def _rmdir(self, path: str) -> None:
        """Removes an empty directory."""
        if (await self._info(path))['type'] != 'directory':
            raise NotADirectoryError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), path)
        if await self._ls(path):
            raise OSError(errno.ENOTEMPTY, os.strerror(errno.ENOTEMPTY), path)
        await self._remove([await self._reader().stat(self._require_path(path))], recursive=True)

    # Edits

    async def _rm(self, path: Paths, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> None:
        """Removes paths as one version. Removing a dataset's name empties it, and keeps its versions."""
        entries = await self._select(texts(path), recursive and maxdepth is not None, maxdepth)
        if recursive and maxdepth is not None:
            entries = [entry for entry in entries if entry.type != 'directory']
        await self._remove(outermost(entries), recursive)

    async def _rm_file(self, path: str, **kwargs: Any) -> None:
        await self._remove([await self._reader().stat(self._require_path(path))], recursive=False)

    async def _remove(self, entries: list[Entry], recursive: bool) -> None:
        change, removed = self._change(), []
        for entry, location in zip(entries, await change.locate([entry.name for entry in entries])):
            if entry.type == 'directory' and not recursive:
                raise IsADirectoryError(errno.EISDIR, 'removing a directory needs recursive=True', entry.name)
            if location.path or entry.type != 'directory':
                removed.append(location)
            else:
                removed += [location / child.name.rpartition('/')[2] for child in await self._reader().walk(entry, 1)]
        change.remove(removed)
        await change.apply()

    async def _pairs(
        self, source: str | list[str], target: str | list[str], recursive: bool, maxdepth: int | None
    ) -> list[tuple[Entry, str]]:
        """The files and whole directories that a copy or a move takes, and their destinations."""
        if isinstance(source, list) and isinstance(target, list):
            entries = await each(self._reader().stat, map(self._require_path, source))
        else:
            # fsspec derives the destinations of a pattern from everything below its matches.
            is_pattern = isinstance(source, str) and has_magic(source)
            entries = await self._select(source, recursive and (is_pattern or maxdepth is not None), maxdepth)
            if not recursive or maxdepth is not None:
                entries = [entry for entry in entries if entry.type != 'directory']
        paths = await self._destinations(source, [entry.name for entry in entries], target)
        taken = set(outermost(entries) if isinstance(source, str) else entries)
        return [(entry, self._require_path(path)) for entry, path in zip(entries, paths) if entry in taken]

    async def _copy(
        self, path1: Paths, path2: Paths, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any
    ) -> None:
        """Copies on the server as one version, from any dataset and version."""
        change, reader = self._change(), self._reader()
        pairs = await self._pairs(texts(path1), texts(path2), recursive, maxdepth)
        for (entry, _), location in zip(pairs, await change.locate([path for _, path in pairs])):
            if entry.type == 'directory' and not recursive:
                raise IsADirectoryError(errno.EISDIR, 'copying a directory needs recursive=True', entry.name)
            await change.copy(reader, entry, location)
        await change.apply()

    async def _cp_file(self, path1: str, path2: str, **kwargs: Any) -> None:
        await self._copy([path1], [path2])

    async def _mv(
        self, path1: Paths, path2: Paths, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any
    ) -> None:
        """Moves on the server as one version, within one dataset."""
        change, source = self._change(), texts(path1)
        is_literal = isinstance(source, str) and not has_magic(source)
        if is_literal and self._strip_protocol(source) == self._strip_protocol(texts(path2)):
            return
        pairs = await self._pairs(source, texts(path2), recursive or is_literal, maxdepth)
        locations = await change.locate([name for entry, path in pairs for name in (entry.name, path)])
        for old, new in zip(locations[::2], locations[1::2]):
            change.move(old, new)
        await change.apply(concurrency=1)

    async def _mv_file(self, path1: str, path2: str) -> None:
        await self._mv([path1], [path2])

    # Versions

    async def _versions(self, dataset: str) -> list[Version]:
        """Lists the versions of a dataset, newest first."""
        query = {'owner': self.connection.account.owner}
        return [_version(line) for line in await self.connection.pages(f'{self._catalog(dataset)}/versions', query)]

    async def _tag(self, dataset: str, tag: str, version: int | str = 'latest') -> Version:
        """Tags a version, given by its number or another tag. This is not part of a transaction."""
        catalog, query = self._catalog(dataset), {'owner': self.connection.account.owner}
        # A repeated request must not take a newer version.
        number = (await self.connection.get(f'{catalog}/versions/{quote(str(version), safe="")}', query))['version']
        request = Request('PUT', f'{catalog}/tags/{quote(tag, safe="")}', {**query, 'version': number})
        return _version((await self.connection.call(request)).lines()[0])

    def _catalog(self, dataset: str) -> str:
        return f'/catalog/{quote(self._require_path(dataset), safe="")}'

    pipe = blocking(_pipe)
    pipe_file = blocking(_pipe_file)
    put = blocking(_put)
    put_file = blocking(_put_file)
    rmdir = blocking(_rmdir)
    rm = blocking(_rm)
    copy = blocking(_copy)
    mv = blocking(_mv)
    versions = blocking(_versions)
    tag = blocking(_tag)


def _version(line: dict[str, Any]) -> Version:
    created = datetime.datetime.fromisoformat(line['pin']['created'])
    return Version(line['version'], line['pin']['root'], created, line['message'], tuple(line['tags']))


def _restore(
    cls: type[IngestdFileSystem], args: tuple[Any, ...], options: dict[str, Any], ticket: Sequence[Any] | None
) -> IngestdFileSystem:
    """Unpickles an instance. In the process of its transaction, it joins like any other."""
    if ticket and not transactions.is_own(ticket):
        return cls(*args, **options, ticket=ticket)
    fs = cls(*args, **options)
    transactions.forget_inherited(fs.transaction_key)
    return fs
