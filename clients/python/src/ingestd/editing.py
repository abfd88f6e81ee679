"""The part of the fsspec interface that uploads, removes, copies and moves."""

import contextlib
import errno
import os
import sys
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from fsspec.callbacks import DEFAULT_CALLBACK, Callback

from . import local
from .browsing import BrowsingFileSystem
from .changes import Change, Progress
from .entries import Entry, Location
from .errors import LinkError
from .names import ancestors, basename
from .reading import Reader
from .selection import Paths, Selector, outermost, require_distinct, texts
from .sources import Memory, Source
from .tasks import blocking, each

# The name of a source for errors and callbacks, its destination, and its content, or `None` for a directory.
Write = tuple[str, str, Source | None]


class EditingFileSystem(BrowsingFileSystem):
    """Makes one `Change` of a subclass from each call. No change follows a link in a dataset."""

    def _change(self) -> Change:
        raise NotImplementedError

    # Uploads

    async def _prepare(self, change: Change, writes: list[Write], is_exclusive: bool) -> list[Location]:
        locations = await change.locate([self._require_path(path) for _, path, _ in writes])
        require_distinct((name, str(place), not source) for (name, _, source), place in zip(writes, locations))
        written = [location for location, (_, _, source) in zip(locations, writes) if source]
        for location in written:
            if not location.path:
                raise IsADirectoryError(errno.EISDIR, 'a file needs a path in its dataset', location.dataset)
        if is_exclusive:
            await change.create_exclusively(written)
        return locations

    async def _store(
        self, writes: list[Write], mode: str = 'overwrite', progress: Callable[[Write], Progress] | None = None
    ) -> None:
        if mode not in ('overwrite', 'create'):
            raise ValueError(f"mode must be 'overwrite' or 'create', not {mode!r}")
        change = self._change()
        located = dict(zip(await self._prepare(change, writes, mode == 'create'), writes))
        located_progress = (lambda location: progress(located[location])) if progress else None
        change.store({location: source for location, (_, _, source) in located.items()}, located_progress)
        await change.apply()

    async def _pipe_file(self, path: str, value: bytes, mode: str = 'overwrite', **kwargs: Any) -> None:
        """Stores bytes as a file. With `mode='create'`, it must not exist."""
        await self._store([(path, path, Memory(value))], mode)

    async def _pipe(self, path: Any, value: Any = None, mode: str = 'overwrite', **kwargs: Any) -> None:
        """Stores one file, or a dictionary of paths and their bytes."""
        contents = path if isinstance(path, Mapping) else {path: value}
        await self._store([(name, name, Memory(content)) for name, content in contents.items()], mode)

    async def _put_file(
        self, lpath: str, rpath: str, callback: Callback = DEFAULT_CALLBACK, mode: str = 'overwrite', **kwargs: Any
    ) -> None:
        """Uploads one local file. `callback` counts its bytes."""
        entry = await local.LocalFiles().stat(local.absolute(texts(lpath)))
        write = (entry.name, rpath, local.source_of(entry))
        await self._store([write], mode, lambda _: contextlib.nullcontext(callback))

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
        source, target = local.absolute(texts(lpath)), self._paths(rpath)
        selector = Selector(local.LocalFiles(), recursive, maxdepth)
        pairs = await selector.pairs(source, target, await self._is_target_directory(source, target))
        writes: list[Write] = [(entry.name, path, local.source_of(entry)) for entry, path in pairs]

        @contextlib.contextmanager
        def progress(write: Write) -> Iterator[Callback]:
            with callback.branched(write[0], write[1]) as child:
                yield child
            callback.relative_update(1)

        callback.set_size(sum(content is not None for _, _, content in writes))
        await self._store(writes, mode, progress)

    async def _is_target_directory(self, source: str | list[str], target: str | list[str]) -> bool:
        if isinstance(target, list):
            return False
        return isinstance(source, list) or target.endswith('/') or await self._isdir(target)

    # Directories

    async def _mkdir(self, path: str, create_parents: bool = True, **kwargs: Any) -> None:
        """Creates an empty directory or dataset, also one that has vanished."""
        path = self._require_path(path)
        self.connection.seen.names.discard(path.removesuffix('@latest'))
        if await self._lexists(path):
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), path)
        if not create_parents:
            await self._info(self._parent(path))
        await self._store([(path, path, None)])

    async def _makedirs(self, path: str, exist_ok: bool = False) -> None:
        """Creates a directory and its parents. In a transaction it is a write even if they exist."""
        if not exist_ok:
            return await self._mkdir(path)
        entry, change = await self._entry(path), self._change()
        if not entry:
            await self._store([(path, path, None)])
        elif entry.type != 'directory':
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), path)
        elif entry.tree.dataset and change.needs_opening:
            await self._store([(path, f'{entry.tree.dataset}@latest', None)])

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        """The blocking form of `_makedirs`.

        `fsspec.open` and mappers call it for the parent of each file that they write. That write creates the parent,
        so those calls must not make a version of their own.
        """
        is_before_write = sys._getframe(1).f_globals.get('__name__') in ('fsspec.core', 'fsspec.mapping')
        if not (exist_ok and is_before_write) or self._change().needs_opening:
            blocking(type(self)._makedirs)(self, path, exist_ok)

    async def _rmdir(self, path: str) -> None:
        """Removes an empty directory."""
        reader = self._reader()
        entry = await reader.stat(self._require_path(path), follow=False)
        if entry.type != 'directory':
            raise NotADirectoryError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), path)
        if await reader.walk(entry, 1):
            raise OSError(errno.ENOTEMPTY, os.strerror(errno.ENOTEMPTY), path)
        await self._remove([entry], recursive=True)

    # Edits

    async def _reader_of(self, paths: Paths) -> Reader:
        """A reader for one call, which finds the members of a list in the listings of their directories."""
        reader, given = self._reader(), self._paths(paths)
        if isinstance(given, list):
            await reader.prefetch(given)
        return reader

    async def _rm(self, path: Paths, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> None:
        """Removes paths as one version. Removing a dataset's name empties it, and keeps its versions."""
        source = self._paths(path)
        selector = Selector(await self._reader_of(source), recursive, maxdepth, is_destructive=True)

        async def select(path: str) -> list[Entry]:
            entries, is_pattern = await selector.match(path)
            entries = outermost(
                await selector.with_contents(entries, is_pattern) if recursive and maxdepth else entries
            )
            _require_direct(entries)
            return entries

        selected = await each(select, [source] if isinstance(source, str) else source)
        await self._remove(outermost([entry for entries in selected for entry in entries]), recursive)

    async def _rm_file(self, path: str, **kwargs: Any) -> None:
        await self._remove([await self._reader().stat(self._require_path(path), follow=False)], recursive=False)

    async def _remove(self, entries: list[Entry], recursive: bool) -> None:
        change, removed = self._change(), []
        _require_direct(entries)
        for entry, location in zip(entries, await change.locate([entry.name for entry in entries])):
            is_directory = entry.type == 'directory' and not entry.is_link
            if is_directory and not recursive:
                raise IsADirectoryError(errno.EISDIR, 'removing a directory needs recursive=True', entry.name)
            if location.path or not is_directory:
                removed.append(location)
            else:
                removed += [location / basename(child.name) for child in await self._reader().walk(entry, 1)]
        change.remove(removed)
        await change.apply()

    async def _pairs(
        self, change: Change, selector: Selector, source: Paths, target: Paths
    ) -> list[tuple[Entry, Location]]:
        """The files and whole directories that a copy or a move takes, and their destinations."""
        sources, targets = self._paths(source), self._paths(target)
        pairs = await selector.pairs(sources, targets, await self._is_target_directory(sources, targets), whole=True)
        locations = await change.locate([self._require_path(path) for _, path in pairs])
        located = list(dict.fromkeys((entry, location) for (entry, _), location in zip(pairs, locations)))
        require_distinct((entry.name, str(location), False) for entry, location in located)
        return located

    async def _copy(
        self,
        path1: Paths,
        path2: Paths,
        recursive: bool = False,
        maxdepth: int | None = None,
        on_error: str | None = None,
        **kwargs: Any,
    ) -> None:
        """Copies on the server as one version, from any dataset and version. `on_error` can ignore missing paths."""
        change, reader = self._change(), await self._reader_of(path1)
        selector = Selector(reader, recursive, maxdepth, ignores_missing=on_error == 'ignore')
        pairs = await self._pairs(change, selector, path1, path2)
        for entry, _ in pairs:
            if entry.type == 'directory' and not recursive:
                raise IsADirectoryError(errno.EISDIR, 'copying a directory needs recursive=True', entry.name)
        await each(lambda pair: change.copy(reader, *pair), pairs)
        await change.apply()

    async def _cp_file(self, path1: str, path2: str, **kwargs: Any) -> None:
        await self._copy([path1], [path2])

    async def _mv(
        self, path1: Paths, path2: Paths, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any
    ) -> None:
        """Moves on the server as one version, within one dataset."""
        change, source = self._change(), texts(path1)
        if isinstance(source, str) and self._strip_protocol(source) == self._strip_protocol(texts(path2)):
            _require_direct([await self._reader().stat(self._require_path(source), follow=False)])
            return
        selector = Selector(await self._reader_of(source), recursive, maxdepth, is_destructive=True)
        pairs = await self._pairs(change, selector, source, path2)
        _require_direct([entry for entry, _ in pairs])
        sources = await change.locate([entry.name for entry, _ in pairs])
        moves = [(old, new) for old, (_, new) in zip(sources, pairs)]
        _require_independent(moves)
        for old, new in moves:
            if old != new:
                change.move(old, new)
        await change.apply()

    async def _mv_file(self, path1: str, path2: str) -> None:
        await self._mv([path1], [path2])

    pipe = blocking(_pipe)
    pipe_file = blocking(_pipe_file)
    put = blocking(_put)
    put_file = blocking(_put_file)
    mkdirs = makedirs
    rmdir = blocking(_rmdir)
    rm = blocking(_rm)
    copy = blocking(_copy)
    mv = blocking(_mv)


def _require_direct(entries: list[Entry]) -> None:
    """The service would report a path behind a link as missing, which libraries ignore in a removal."""
    for entry in entries:
        if entry.is_behind_link:
            raise LinkError(errno.ELOOP, f'changes do not follow links; use {str(entry.location)!r}', entry.name)


def _require_independent(moves: list[tuple[Location, Location]]) -> None:
    """The moves of a call take effect together, so none may touch the source of another."""
    sources = {old.path: number for number, (old, _) in enumerate(moves)}
    targets = {new.path: number for number, (_, new) in enumerate(moves)}
    for number, (old, new) in enumerate(moves):
        for path, others in (old.path, sources), (old.path, targets), (new.path, sources):
            for shared in path, *ancestors(path):
                if others.get(shared, number) != number:
                    message = 'another move of this call also affects this path; use separate calls in a transaction'
                    raise OSError(errno.EINVAL, message, str(Location(old.dataset, shared)))
