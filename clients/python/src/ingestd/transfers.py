"""The local side of `put` and `get`, and fsspec's rules for the destinations of a copy."""

import contextlib
import errno
import os
import uuid
from glob import has_magic

from fsspec.callbacks import Callback
from fsspec.implementations.local import LocalFileSystem, make_path_posix, trailing_sep
from fsspec.utils import other_paths, stringify_path

from .reading import Entry, Reader, require_file
from .sources import LocalFile

Paths = str | os.PathLike[str] | list[str]


def texts(paths: Paths) -> str | list[str]:
    """Converts path objects."""
    return [stringify_path(path) for path in paths] if isinstance(paths, (list, tuple)) else stringify_path(paths)


def destinations(source: str | list[str], names: list[str], target: str | list[str], is_directory: bool) -> list[str]:
    """Where each of the `names` that `source` has selected goes. `is_directory` describes `target`."""
    if isinstance(target, list):
        if len(target) != len(names):
            raise ValueError(f'{len(names)} sources need as many destinations, not {len(target)}')
        return target
    if isinstance(source, list):
        return other_paths(names, target, flatten=True)
    keeps_name = len(names) == 1 if has_magic(source) else is_directory and not trailing_sep(source)
    return other_paths(names, target, exists=keeps_name) if names else []


def local_sources(source: str | list[str], recursive: bool, maxdepth: int | None) -> list[str]:
    """The local paths that `put` uploads. fsspec's expansion skips what it cannot read, so this checks for that."""
    for path in [source] if isinstance(source, str) else source:
        if not has_magic(path):
            os.stat(make_path_posix(path))
    names = LocalFileSystem().expand_path(source, recursive=recursive, maxdepth=maxdepth)
    if not recursive or maxdepth is not None:
        return [name for name in names if not os.path.isdir(name)]
    for name in set(names) - {os.path.dirname(name) for name in names}:
        if os.path.isdir(name) and os.listdir(name):
            raise OSError(errno.ELOOP, 'put does not follow links to directories; upload it separately', name)
    return names


def source_at(path: str) -> LocalFile | None:
    """`None` for a directory."""
    path = make_path_posix(path)
    return None if os.path.isdir(path) else LocalFile(path)


def local_destinations(source: str | list[str], entries: list[Entry], target: str | list[str]) -> list[str]:
    """The local paths that `get` writes."""
    names = [entry.name for entry in entries]
    if isinstance(target, list):
        return destinations(source, names, target, False)
    directory = make_path_posix(target)
    paths = destinations(source, names, directory, trailing_sep(target) or os.path.isdir(target))
    inside = os.path.join(os.path.abspath(directory), '')
    for name, path in zip(names, paths):
        # On Windows, a name can contain a separator.
        if not os.path.join(os.path.abspath(path), '').startswith(inside):
            raise OSError(errno.EINVAL, f'this name leads out of {target}', name)
    return paths


async def save(reader: Reader, entry: Entry, path: str, callback: Callback) -> None:
    """Downloads one entry. A file appears under its name only when it is complete."""
    if entry.type == 'directory':
        os.makedirs(path, exist_ok=True)
        return
    directory = os.path.dirname(os.path.abspath(path))
    os.makedirs(directory, exist_ok=True)
    partial = os.path.join(directory, f'.ingestd-{uuid.uuid4().hex}')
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
