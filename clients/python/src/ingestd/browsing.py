"""The part of the fsspec interface that lists and reads."""

import errno
from glob import has_magic
from typing import Any

from fsspec.asyn import AsyncFileSystem
from fsspec.callbacks import DEFAULT_CALLBACK, Callback
from fsspec.utils import isfilelike, stringify_path

from . import transfers
from .reading import Entry, Reader, RemoteFile
from .tasks import blocking, each
from .transfers import Paths, texts


class _Info(dict[str, Any]):
    """fsspec's description of an entry."""

    entry: Entry


class BrowsingFileSystem(AsyncFileSystem):
    """Lists and reads through the `Reader` of a subclass."""

    protocol = 'ingestd'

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

    # Listing

    @staticmethod
    def describe(entry: Entry) -> dict[str, Any]:
        """The result of `info`. Equal CIDs mean equal content."""
        info = _Info(name=entry.name, type=entry.type, size=entry.size, cid=entry.cid or None)
        info.entry = entry
        return info

    async def _info(self, path: str, **kwargs: Any) -> dict[str, Any]:
        path = self._strip_protocol(path)
        return self.describe(await self._reader().stat(path) if path else Entry('', 'directory', 0, ''))

    async def _type(self, path: str) -> str | None:
        """Unlike fsspec's tests, it does not take a refusal or an outage for a missing path."""
        try:
            return (await self._info(path))['type']
        except FileNotFoundError:
            return None

    async def _isfile(self, path: str) -> bool:
        return await self._type(path) == 'file'

    async def _isdir(self, path: str) -> bool:
        return await self._type(path) == 'directory'

    async def _ls(self, path: str, detail: bool = True, **kwargs: Any) -> list[Any]:
        """Lists a directory, or with an empty path the datasets."""
        path, reader = self._strip_protocol(path), self._reader()
        if not path:
            entries = [Entry(name, 'directory', 0, '') for name in await reader.datasets()]
        else:
            entry = await reader.stat(path)
            entries = await reader.walk(entry, 1) if entry.type == 'directory' else [entry]
        return [self.describe(entry) if detail else entry.name for entry in entries]

    async def _find(
        self, path: str, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **kwargs: Any
    ) -> Any:
        """Lists the files below a path, all from one version."""
        if maxdepth is not None and maxdepth < 1:
            raise ValueError('maxdepth must be at least 1')
        path, reader = self._strip_protocol(path), self._reader()

        async def tree(top: str, depth: int | None) -> list[Entry]:
            try:
                entry = await reader.stat(top)
            except FileNotFoundError:
                return []
            return [entry, *await reader.walk(entry, depth)] if entry.type == 'directory' and depth != 0 else [entry]

        if path:
            trees = [await tree(path, maxdepth)]
        else:
            trees = await each(lambda name: tree(name, maxdepth and maxdepth - 1), await reader.datasets())
        entries = [entry for found in trees for entry in found if withdirs or entry.type != 'directory']
        return {entry.name: self.describe(entry) for entry in entries} if detail else [entry.name for entry in entries]

    async def _du(self, path: str, total: bool = True, maxdepth: int | None = None, **kwargs: Any) -> Any:
        found = await self._find(path, maxdepth, **{**kwargs, 'detail': True})
        sizes = {name: info['size'] for name, info in found.items()}
        return sum(sizes.values()) if total else sizes

    async def _select(self, source: str | list[str], recursive: bool, maxdepth: int | None) -> list[Entry]:
        """The entries that paths or patterns match, and with `recursive` those below them."""
        if maxdepth is not None and maxdepth < 1:
            raise ValueError('maxdepth must be at least 1')
        reader = self._reader()

        async def select(pattern: str) -> list[Entry]:
            depth = maxdepth
            if has_magic(pattern):
                matches = [info.entry for info in (await self._glob(pattern, maxdepth, detail=True)).values()]
                depth = maxdepth and maxdepth - 1
            else:
                matches = [await reader.stat(self._require_path(pattern))]
            if not matches:
                raise FileNotFoundError(errno.ENOENT, 'nothing matches this pattern', pattern)
            tops = outermost(matches) if depth is None else matches
            directories = [entry for entry in tops if entry.type == 'directory' and recursive and depth != 0]
            trees = await each(lambda directory: reader.walk(directory, depth), directories)
            found = {entry.name: entry for entries in [matches, *trees] for entry in entries}
            return [found[name] for name in sorted(found)]

        selected = await each(select, [source] if isinstance(source, str) else source)
        return [entry for entries in selected for entry in entries]

    def _require_path(self, path: str) -> str:
        if not (path := self._strip_protocol(path)):
            raise OSError(errno.EINVAL, 'a path must begin with the name of a dataset')
        return path

    # Reading

    async def _cat_file(self, path: str, start: int | None = None, end: int | None = None, **kwargs: Any) -> bytes:
        return await self._reader().cat(self._require_path(path), start, end)

    async def _cat(self, path: Paths, recursive: bool = False, on_error: str = 'raise', **kwargs: Any) -> Any:
        """Reads one file, or several into a dictionary. Patterns and `recursive` select only files."""
        source = texts(path)
        if not recursive and not (isinstance(source, str) and has_magic(source)):
            return await super()._cat(source, on_error=on_error, **kwargs)
        reader = self._reader()
        entries = await self._select(source, recursive, None)
        files = [entry for entry in entries if entry.type != 'directory']
        wanted = slice(kwargs.get('start'), kwargs.get('end'))

        async def read(file: Entry) -> bytes | OSError:
            try:
                return await reader.read(file, *wanted.indices(file.size)[:2])
            except OSError as error:
                if on_error == 'raise':
                    raise
                return error

        results = dict(zip((file.name for file in files), await each(read, files)))
        if isinstance(source, str) and list(results) == [self._strip_protocol(source)]:
            return results.popitem()[1]
        return {name: data for name, data in results.items() if on_error != 'omit' or isinstance(data, bytes)}

    async def _get_file(self, rpath: str, lpath: Any, callback: Callback = DEFAULT_CALLBACK, **kwargs: Any) -> None:
        """Downloads a file to a local path or a file object."""
        reader = self._reader()
        entry = await reader.stat(self._require_path(rpath))
        if not isfilelike(lpath):
            return await transfers.save(reader, entry, stringify_path(lpath), callback)
        callback.set_size(entry.size)
        async for chunk in RemoteFile(reader, entry).chunks(0):
            lpath.write(chunk)
            callback.relative_update(len(chunk))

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
        source, target, reader = texts(rpath), texts(lpath), self._reader()
        if isinstance(source, list) and isinstance(target, list):
            entries = await each(reader.stat, map(self._require_path, source))
        else:
            entries = await self._select(source, recursive, maxdepth)
            if not recursive or maxdepth is not None:
                entries = [entry for entry in entries if entry.type != 'directory']
        pairs = list(zip(entries, transfers.local_destinations(source, entries, target)))

        async def save(pair: tuple[Entry, str]) -> None:
            with callback.branched(pair[0].name, pair[1]) as child:
                await transfers.save(reader, *pair, child)
            callback.relative_update(1)

        callback.set_size(len(pairs))
        limit = max(0, batch_size or self.batch_size or 0) or 16
        # Links come last, so that no file is written through one.
        await each(save, [pair for pair in pairs if pair[0].type != 'link'], limit)
        await each(save, [pair for pair in pairs if pair[0].type == 'link'], 1)

    get = blocking(_get)
    get_file = blocking(_get_file)


def outermost(entries: list[Entry]) -> list[Entry]:
    """Omits the entries that are below another one."""
    by_name = {entry.name: entry for entry in entries}

    def has_ancestor(name: str) -> bool:
        return any(name[:end] in by_name for end, character in enumerate(name) if character == '/')

    return [entry for name, entry in by_name.items() if not has_ancestor(name)]
