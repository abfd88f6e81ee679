"""The local side of `put` and `get`."""

import contextlib
import errno
import functools
import os
import shutil
import stat
import tempfile
import uuid
from collections.abc import Callable
from glob import has_magic
from typing import Any, BinaryIO

from fsspec.callbacks import Callback
from fsspec.implementations.local import LocalFileSystem, trailing_sep

from .entries import Entry, require_file
from .errors import LinkError
from .names import is_within
from .reading import Reader, RemoteFile
from .selection import Pair, require_distinct
from .sources import LocalFile
from .tasks import in_thread


def absolute(path: Any) -> Any:
    """Normalizes a path, or a list of them, as fsspec does. A final slash remains."""
    if isinstance(path, list):
        return [absolute(item) for item in path]
    return LocalFileSystem._strip_protocol(path).rstrip('/') + '/' * trailing_sep(path)


class LocalFiles:
    """Lists the sources of `put`. Unlike fsspec's listing, it raises for whatever it cannot read."""

    async def stat(self, path: str, follow: bool = True) -> Entry:
        # Windows rejects a star as invalid, rather than as missing.
        if has_magic(os.path.basename(path)) and not os.path.lexists(path):
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)
        kind = _type(os.stat(path or '/', follow_symlinks=follow).st_mode)
        return Entry(path, kind, path=os.path.realpath(path or '/') if kind == 'directory' else path)

    async def follow(self, entry: Entry) -> Entry:
        return entry.leading_to(await self.stat(entry.name)) if entry.type == 'link' else entry

    async def walk(
        self, directory: Entry, depth: int | None, may_enter: Callable[[str], bool] = lambda name: True
    ) -> list[Entry]:
        return await in_thread(functools.partial(_walk, directory, depth, may_enter))


def _walk(top: Entry, depth: int | None, may_enter: Callable[[str], bool]) -> list[Entry]:
    found = []
    pending = [(top, 1)]
    while pending:
        directory, level = pending.pop()
        with os.scandir(directory.name or '/') as children:
            for child in children:
                kind = 'link' if child.is_symlink() else 'directory' if child.is_dir() else 'file'
                found.append(entry := directory.child(child.name, type=kind))
                if kind == 'directory' and level != depth and may_enter(entry.name):
                    pending.append((entry, level + 1))
    return found


def _type(mode: int) -> str:
    """`LocalFile` refuses the files that are not regular."""
    return 'link' if stat.S_ISLNK(mode) else 'directory' if stat.S_ISDIR(mode) else 'file'


def source_of(entry: Entry) -> LocalFile | None:
    """`None` for a directory."""
    if entry.type == 'link' and os.path.isdir(entry.name):
        raise LinkError(errno.ELOOP, 'put does not follow links to directories; upload it separately', entry.name)
    return None if entry.type == 'directory' else LocalFile(entry.name)


def check_destinations(pairs: list[Pair], source: str | list[str], target: str | list[str]) -> None:
    """Refuses a download in which files would overwrite each other, or a stored name would lead out of `target`."""
    real = [_real_destination(entry, path) for entry, path in pairs]
    require_distinct((entry.name, path, entry.type == 'directory') for (entry, _), path in zip(pairs, real))
    if isinstance(target, list):
        return
    named = {path.rstrip('/') for path in ([source] if isinstance(source, str) else source)}
    # The caller knows where the named sources go. Below them, an earlier download may have left any link.
    tops = {os.path.realpath(target)} | {path for (entry, _), path in zip(pairs, real) if entry.name in named}
    for (entry, _), path in zip(pairs, real):
        if path not in tops and not any(is_within(_posix(path), _posix(top)) for top in tops):
            raise OSError(errno.EINVAL, f'this would be written to {path}, which is outside of {target}', entry.name)


def _real_destination(entry: Entry, path: str) -> str:
    if entry.type != 'link':
        return os.path.realpath(path)
    return os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path))


def _posix(path: str) -> str:
    return path.replace(os.sep, '/')


async def save(reader: Reader, entry: Entry, path: str, callback: Callback) -> None:
    """Downloads one entry. A regular file is created or overwritten only when the download is complete."""
    if entry.type == 'directory':
        os.makedirs(path, exist_ok=True)
        return
    directory = os.path.dirname(os.path.abspath(path))
    os.makedirs(directory, exist_ok=True)
    if entry.type == 'link' or not os.path.lexists(path):
        return await _create(reader, entry, path, callback)
    require_file(entry)
    # An existing destination keeps its mode, its owner and its readers.
    if os.path.exists(path) and not os.path.isfile(path):
        with await in_thread(lambda: open(path, 'wb')) as stream:
            await write_to(reader, entry, stream, callback)
        return
    with _temporary_file(directory) as file:
        callback.set_size(entry.size)
        await reader.download(entry, 0, entry.size, file, callback.relative_update)
        await in_thread(functools.partial(_overwrite, path, file))


async def write_to(reader: Reader, entry: Entry, output: BinaryIO, callback: Callback) -> None:
    """Downloads a file in order. `output` may block, or be a file of this package."""
    source = RemoteFile(reader, entry)
    callback.set_size(entry.size)
    async for chunk in source.chunks(0):
        await in_thread(functools.partial(output.write, chunk))
        callback.relative_update(len(chunk))


async def _create(reader: Reader, entry: Entry, path: str, callback: Callback) -> None:
    partial = os.path.join(os.path.dirname(os.path.abspath(path)), f'.ingestd-{uuid.uuid4().hex}')
    try:
        if entry.type == 'link':
            os.symlink(await reader.link_target(entry), partial)
        else:
            require_file(entry)
            callback.set_size(entry.size)
            with open(partial, 'xb') as file:
                await reader.download(entry, 0, entry.size, file, callback.relative_update)
        os.replace(partial, path)
    except BaseException:
        with contextlib.suppress(FileNotFoundError):
            os.remove(partial)
        raise


def _temporary_file(directory: str) -> BinaryIO:
    """The system's temporary directory is often small. But `directory` may be read-only, or be `/dev/fd`."""
    try:
        return tempfile.TemporaryFile(dir=directory)
    except OSError:
        return tempfile.TemporaryFile()


def _overwrite(path: str, content: BinaryIO) -> None:
    content.seek(0)
    with open(path, 'wb') as file:
        shutil.copyfileobj(content, file, 1 << 20)
