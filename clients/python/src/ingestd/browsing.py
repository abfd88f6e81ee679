"""The part of the fsspec interface that lists and reads."""

import contextlib
import datetime
import errno
import os
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from fsspec.asyn import AsyncFileSystem
from fsspec.callbacks import DEFAULT_CALLBACK, Callback
from fsspec.utils import isfilelike, stringify_path

from . import local
from .connection import Connection
from .entries import Entry, describe, require_file, require_readable
from .names import quote
from .reading import Reader
from .selection import Pair, Paths, Pattern, Selector, cycle_error, find, outermost, require_depth, texts
from .tasks import blocking, each, iterate

# The path of a directory, and its subdirectories and files.
Level = tuple[str, Any, Any]

_ABSENT = (FileNotFoundError, IsADirectoryError, NotADirectoryError)


class BrowsingFileSystem(AsyncFileSystem):
    """Lists and reads through the `Reader` of a subclass. It takes no refusal or outage for a missing path."""

    protocol = 'ingestd'
    connection: Connection

    def _reader(self) -> Reader:
        raise NotImplementedError

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        if isinstance(path, list):
            return [cls._strip_protocol(item) for item in path]
        names = [name for name in super()._strip_protocol(path).split('/') if name not in ('', '.')]
        if '..' in names:
            raise ValueError(f'a path cannot contain "..": {path}')
        return '/'.join(names)

    def _require_path(self, path: str) -> str:
        if not (path := self._strip_protocol(path)):
            raise OSError(errno.EINVAL, 'a path must begin with the name of a dataset')
        return path

    def _paths(self, paths: Paths) -> Any:
        """Normalizes one path or a list. A final slash remains, because it means something in a copy or pattern."""
        given = texts(paths)
        if isinstance(given, list):
            return [self._paths(path) for path in given]
        return self._require_path(given) + '/' * given.endswith('/')

    # Entries

    async def _info(self, path: str, **kwargs: Any) -> dict[str, Any]:
        return describe(await self._reader().stat(self._strip_protocol(path)))

    async def _entry(self, path: str, follow: bool = True) -> Entry | None:
        try:
            return await self._reader().stat(self._strip_protocol(path), follow)
        except FileNotFoundError:
            return None

    async def _isfile(self, path: str) -> bool:
        entry = await self._entry(path)
        return entry is not None and entry.type != 'directory'

    async def _isdir(self, path: str) -> bool:
        entry = await self._entry(path)
        return entry is not None and entry.type == 'directory'

    async def _lexists(self, path: str, **kwargs: Any) -> bool:
        """Like `exists`, but also true for a link that cannot be followed."""
        return await self._entry(path, follow=False) is not None

    async def _modified(self, path: str) -> datetime.datetime:
        """The time of the version that a path is in. A draft is always new, and a CID never changes."""
        tree = (await self._reader().stat(self._require_path(path))).tree
        if tree.draft:
            return datetime.datetime.now(datetime.UTC)
        if tree.version is None:
            return datetime.datetime.fromtimestamp(0, datetime.UTC)
        route = f'/catalog/{quote(tree.dataset, safe="")}/versions/{tree.version}'
        version = await self.connection.get(route, {'owner': tree.owner})
        return datetime.datetime.fromisoformat(version['pin']['created'])

    # Listing

    async def _ls(self, path: str, detail: bool = True, **kwargs: Any) -> list[Any]:
        """Lists a directory, or with an empty path the datasets."""
        path, reader = self._strip_protocol(path), self._reader()
        if not path:
            entries = [Entry(name, 'directory') for name in await reader.datasets()]
        elif (entry := await reader.stat(path)).type == 'directory':
            entries = await find(reader, entry, 1, should_follow=lambda name: detail)
        else:
            entries = [entry]
        return [describe(entry) if detail else entry.name for entry in entries]

    async def _find(
        self, path: str, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **kwargs: Any
    ) -> Any:
        """Lists the files below a path, all from one version."""
        require_depth(maxdepth)
        entries = [top] if (top := await self._entry(path)) and top.name else []
        if top and top.type == 'directory':
            entries += await find(self._reader(), top, maxdepth)
        return _listing([entry for entry in entries if withdirs or entry.type != 'directory'], detail)

    async def _glob(self, path: str, maxdepth: int | None = None, detail: bool = False, **kwargs: Any) -> Any:
        """Lists the matches of a pattern, all from one version. A name that exists is no pattern."""
        require_depth(maxdepth)
        reader, stripped = self._reader(), self._strip_protocol(path)
        if pattern := await Pattern.of(reader, stripped + '/' * stringify_path(path).endswith('/')):
            entries = await pattern.matches(reader, maxdepth)
        else:
            entries = [entry] if (entry := await self._entry(stripped)) else []
        withdirs = kwargs.get('withdirs', True)
        return _listing([entry for entry in entries if withdirs or entry.type != 'directory'], detail)

    async def _du(self, path: str, total: bool = True, maxdepth: int | None = None, **kwargs: Any) -> Any:
        found = await self._find(path, maxdepth, **{**kwargs, 'detail': True})
        sizes = {name: info['size'] for name, info in found.items()}
        return sum(sizes.values()) if total else sizes

    async def _expand_path(
        self, path: Paths, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any
    ) -> list[str]:
        """fsspec's wrappers call it. Without `recursive`, a literal path need not exist."""
        require_depth(maxdepth)
        given, reader = self._paths(path), self._reader()

        async def expand(path: str) -> list[str]:
            pattern, depth = await Pattern.of(reader, path), maxdepth
            names = [entry.name for entry in await pattern.matches(reader, depth)] if pattern else [path.rstrip('/')]
            depth = depth - 1 if depth and pattern else depth
            if not recursive or depth == 0:
                return names
            return [name for found in await each(lambda top: self._find(top, depth, True), names) for name in found]

        expanded = await each(expand, [given] if isinstance(given, str) else given)
        if not any(expanded):
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)
        return sorted({name for names in expanded for name in names})

    async def _walk(
        self,
        path: str,
        maxdepth: int | None = None,
        topdown: bool = True,
        on_error: str | Callable[[OSError], object] = 'omit',
        detail: bool = False,
        **kwargs: Any,
    ) -> AsyncIterator[Level]:
        """Like `os.walk`, in one version. By default it omits only a missing path. A function gets all errors."""
        require_depth(maxdepth)
        reader = self._reader()

        @contextlib.contextmanager
        def handling_errors() -> Iterator[None]:
            try:
                yield
            except OSError as error:
                if callable(on_error):
                    on_error(error)
                elif on_error == 'raise' or not isinstance(error, FileNotFoundError):
                    raise

        async def descend(top: Entry, parents: list[Entry]) -> AsyncIterator[Level]:
            children = None
            with handling_errors():
                if maxdepth is None and any((top.tree, top.path) == (above.tree, above.path) for above in parents):
                    raise cycle_error(top)
                children = await find(reader, top, 1) if top.type == 'directory' else [top]
            if children is None:
                return
            is_last = len(parents) + 1 == maxdepth
            for child in [] if is_last else children:
                if child.type != 'link':
                    with handling_errors():
                        require_readable(child)
            named = {child.name[len(top.name) :].lstrip('/'): child for child in children}
            directories = {name: describe(child) for name, child in named.items() if child.type == 'directory'}
            files = {name: describe(child) for name, child in named.items() if child.type != 'directory'}
            level: Level = (top.name, directories, files) if detail else (top.name, list(directories), list(files))
            if topdown:
                yield level
            # The caller may have removed names.
            for name in [] if is_last else level[1]:
                async for below in descend(named[name], [*parents, top]):
                    yield below
            if not topdown:
                yield level

        start = None
        with handling_errors():
            start = await reader.stat(self._strip_protocol(path))
        if start:
            async for level in descend(start, []):
                yield level

    def walk(self, path: str, *args: Any, **kwargs: Any) -> Iterator[Level]:
        """The blocking form of `_walk`."""
        return iterate(self._walk(path, *args, **kwargs))

    # Reading

    async def _cat_file(self, path: str, start: int | None = None, end: int | None = None, **kwargs: Any) -> bytes:
        return await self._reader().cat(self._require_path(path), start, end)

    async def _cat(
        self,
        path: Paths,
        recursive: bool = False,
        on_error: str = 'raise',
        batch_size: int | None = None,
        start: int | None = None,
        end: int | None = None,
        **kwargs: Any,
    ) -> Any:
        """Reads one file, or several into a dictionary. Patterns and `recursive` select only files."""
        source, reader = self._paths(path), self._reader()

        async def select(path: str) -> dict[str, Entry | None]:
            """`None` stands for a path that the read itself finds, or reports as missing."""
            if pattern := await Pattern.of(reader, path):
                entries = await pattern.matches(reader, None)
            else:
                entries = [entry] if recursive and (entry := await self._entry(path)) else []
            if not entries:
                return {path.rstrip('/'): None}
            tops = [entry for entry in entries if recursive and entry.type == 'directory']
            entries += [entry for top in outermost(tops) for entry in await find(reader, top, None)]
            return {entry.name: entry for entry in entries if entry.type != 'directory'}

        async def read(name: str) -> bytes | OSError:
            try:
                if not (file := files[name]):
                    return await reader.cat(name, start, end)
                return await reader.read(file, *slice(start, end).indices(file.size)[:2])
            except OSError as error:
                # Only a missing file may be omitted, because mappers take an omission for an absent key.
                if on_error == 'raise' or on_error == 'omit' and not isinstance(error, _ABSENT):
                    raise
                return error

        selected = await each(select, [source] if isinstance(source, str) else source)
        files = {name: entry for found in selected for name, entry in found.items()}
        results = dict(zip(files, await each(read, files, self._concurrency(batch_size, 32))))
        if isinstance(source, str) and list(results) == [source.rstrip('/')]:
            return results.popitem()[1]
        return {name: data for name, data in results.items() if on_error != 'omit' or isinstance(data, bytes)}

    async def _get_file(
        self, rpath: str, lpath: Any = None, callback: Callback = DEFAULT_CALLBACK, outfile: Any = None, **kwargs: Any
    ) -> None:
        """Downloads a file to a local path or a file object."""
        reader = self._reader()
        entry = await reader.stat(self._require_path(rpath))
        if isfilelike(lpath) or outfile is not None:
            await local.write_to(reader, entry, lpath if isfilelike(lpath) else outfile, callback)
        else:
            await local.save(reader, entry, local.absolute(stringify_path(lpath)), callback)

    async def _get(
        self,
        rpath: Paths,
        lpath: Paths,
        recursive: bool = False,
        callback: Callback = DEFAULT_CALLBACK,
        maxdepth: int | None = None,
        batch_size: int | None = None,
        **kwargs: Any,
    ) -> None:
        """Downloads files concurrently. A directory or a pattern is read from one version."""
        source, target, reader = self._paths(rpath), local.absolute(texts(lpath)), self._reader()
        is_directory = isinstance(target, str) and (target.endswith('/') or os.path.isdir(target))
        pairs = await Selector(reader, recursive, maxdepth).pairs(source, target, is_directory)
        local.check_destinations(pairs, source, target)
        for entry, _ in pairs:
            if entry.type == 'other' or entry.type == 'link' and not recursive:
                require_file(entry)

        async def save(pair: Pair) -> None:
            with callback.branched(pair[0].name, pair[1]) as child:
                await local.save(reader, *pair, child)
            callback.relative_update(1)

        callback.set_size(len(pairs))
        # Links come last, so that no file is written through one.
        await each(save, [pair for pair in pairs if pair[0].type != 'link'], self._concurrency(batch_size, 16))
        await each(save, [pair for pair in pairs if pair[0].type == 'link'], 1)

    def _concurrency(self, batch_size: int | None, default: int) -> int:
        return max(0, batch_size or self.batch_size or 0) or default

    lexists = blocking(_lexists)
    modified = blocking(_modified)
    get = blocking(_get)
    get_file = blocking(_get_file)


def _listing(entries: list[Entry], detail: bool) -> Any:
    return {entry.name: describe(entry) for entry in entries} if detail else [entry.name for entry in entries]
