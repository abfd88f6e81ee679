"""Files, directories and links, and where they are."""

import dataclasses
import errno
import os
from typing import Any

from .errors import LinkError
from .names import join


@dataclasses.dataclass(frozen=True)
class Location:
    """A path in one of the caller's datasets. It is empty for the top directory."""

    dataset: str
    path: str

    def __truediv__(self, name: str) -> 'Location':
        return Location(self.dataset, join(self.path, name))

    def __str__(self) -> str:
        return join(self.dataset, self.path)


@dataclasses.dataclass(frozen=True)
class Tree:
    """A version, a draft, or a root that a path names by its CID."""

    dataset: str = ''
    root: str | None = None
    version: int | None = None
    owner: str | None = None
    draft: str | None = None


@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """What a path names. Its CID keeps naming the same content when the dataset changes."""

    # The path as the caller has spelled it.
    name: str
    # `file`, `directory`, `link` if it has not been followed, or `other` if it is unreadable.
    type: str
    size: int = 0
    # Empty for a local entry, and for a directory of a draft.
    cid: str = ''
    tree: Tree = Tree()
    # The path in the tree, without links.
    path: str = ''
    # Whether `name` is a link that has been followed, or has one among its parents.
    is_link: bool = False
    is_behind_link: bool = False

    @property
    def location(self) -> Location:
        """Where the entry is, after links have been followed."""
        return Location(self.tree.dataset, self.path)

    def child(self, path: str, **fields: Any) -> 'Entry':
        """The entry at a path below this one."""
        is_behind_link = self.is_link or self.is_behind_link
        return Entry(
            f'{self.name}/{path}', tree=self.tree, path=join(self.path, path), is_behind_link=is_behind_link, **fields
        )

    def leading_to(self, target: 'Entry') -> 'Entry':
        """This link, after it has been followed."""
        return dataclasses.replace(target, name=self.name, is_link=True, is_behind_link=self.is_behind_link)


def describe(entry: Entry) -> dict[str, Any]:
    """The result of `info`. An unreadable entry is a file, because libraries skip other types without an error."""
    kind = 'directory' if entry.type == 'directory' else 'file'
    info = {'name': entry.name, 'type': kind, 'size': entry.size, 'islink': entry.is_link or entry.type == 'link'}
    # Caches look for `ETag`.
    return info | ({'cid': entry.cid, 'ETag': entry.cid} if entry.cid else {'cid': None})


def require_file(entry: Entry) -> None:
    """Raises the error for reading anything but a file."""
    if entry.type == 'directory':
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), entry.name)
    require_readable(entry)


def require_readable(entry: Entry) -> None:
    """For an entry that has been followed, if that was possible."""
    if entry.type == 'link':
        raise LinkError(errno.ELOOP, 'the symbolic link leads to no file or directory that can be read', entry.name)
    if entry.type == 'other':
        raise OSError(errno.EIO, 'the entry is unreadable or not a file; run ingest-cli status', entry.name)
