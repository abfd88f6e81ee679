"""Finds and lists entries in the versions of datasets, and in the draft of a transaction."""

import contextlib
import dataclasses
import errno
import os
import posixpath
import warnings
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, TypeVar

from .connection import Connection, Request, json_lines
from .drafts import Draft
from .entries import Entry, Tree
from .errors import LinkError, VersionNotFoundError, code_of, problem_of
from .names import join, quote, split_utf8, unquote
from .tasks import each

Result = TypeVar('Result')

_TYPES = {'file': 'file', 'directory': 'directory', 'symlink': 'link'}
_ANY_DEPTH = 1 << 20
# As in Linux.
_LINK_LIMIT = 40
# A listing replaces the lookups of this many of its entries, for each of its pages that it may read.
_LOOKUPS_PER_PAGE = 4
# The directory of all datasets.
_TOP = Entry('', 'directory')


class Lookup:
    """Sees a transaction's draft if there is one. It serves one call, so no result is stale."""

    def __init__(self, connection: Connection, draft: Draft | None) -> None:
        self._connection = connection
        self._draft = draft
        self._owner = connection.account.owner
        self._listed: dict[str, Entry] = {}

    async def datasets(self) -> list[str]:
        """The names of the datasets that have a version."""
        lines = await self._connection.pages('/catalog', {'owner': self._owner})
        return sorted({line['name'] for line in lines if 'latest' in line})

    async def stat(self, path: str, follow: bool = True) -> Entry:
        """Finds the entry at a path, in the version that the path means now. `follow` is about its last name."""

        async def find(tree: Tree, below: str) -> Entry:
            entry = dataclasses.replace(await self._find(tree, below, ()), name=path)
            return await self.follow(entry) if follow else entry

        async def in_version() -> Entry:
            tree, below = await self._resolve(path)
            try:
                return await find(tree, below)
            except FileNotFoundError:
                self._connection.seen.require_none_vanished(path, tree.dataset, has_version=True)
                raise

        if listed := self._listed.get(path):
            return await self.follow(listed) if follow else listed
        return await self._at(path, find, in_version) if path else _TOP

    async def prefetch(self, paths: list[str]) -> None:
        """Saves the requests of `stat` for paths that share a directory."""
        siblings: dict[str, set[str]] = {}
        for path in paths:
            parent, _, name = path.rpartition('/')
            # The others may name a dataset or a version.
            if parent and '@' not in name and path not in self._connection.seen.names:
                siblings.setdefault(parent, set()).add(name)
        await each(lambda item: self._prefetch(*item), siblings.items())

    async def _prefetch(self, path: str, names: set[str]) -> None:
        if len(names) < _LOOKUPS_PER_PAGE:
            return
        # `stat` then reports the error for the path that the caller has named.
        with contextlib.suppress(FileNotFoundError, NotADirectoryError, LinkError):
            directory = await self.stat(path)
            if directory.type != 'directory':
                return
            pages = self._pages(directory)
            for _ in range(len(names) // _LOOKUPS_PER_PAGE):
                for node in await anext(pages, []):
                    if (name := _name(node)) in names:
                        self._listed[f'{path}/{name}'] = directory.child(name, **_fields(node))

    async def _pages(self, directory: Entry) -> AsyncIterator[list[dict[str, Any]]]:
        """The entries of a directory, with their exact names."""
        tree, path = directory.tree, quote(directory.path)
        route = f'/drafts/entries/{path}' if tree.draft else f'/entries/{tree.root}/{path}'
        query: dict[str, Any] = {'name': tree.dataset, 'draft': tree.draft} if tree.draft else {'offset': 0}
        while True:
            reply = await self._connection.call(Request('GET', route, query))
            (page,) = reply.lines()
            yield page['entries']
            if tree.draft and (after := reply.headers.get('X-Next-After')):
                query['after'] = after
            elif not tree.draft and page['truncated']:
                query['offset'] += len(page['entries'])
            else:
                return

    async def follow(self, entry: Entry, links: tuple[str, ...] = ()) -> Entry:
        """The file or directory that a link leads to. `links` are those that are being followed already."""
        if entry.type != 'link':
            return entry
        target = await self.link_target(entry)
        try:
            if entry.path in links or len(links) == _LINK_LIMIT:
                raise LinkError
            return entry.leading_to(await self._find_target(entry, target, (*links, entry.path)))
        except (FileNotFoundError, LinkError):
            message = f'a symbolic link points to {target!r}, which is not a file or directory of the dataset'
            raise LinkError(errno.ELOOP, message, entry.name) from None

    async def link_target(self, link: Entry) -> str:
        """Reads the block of a link, because the plain response replaces bytes that are not UTF-8."""
        block = await self._get_by_cid(link, Request('GET', f'/ipfs/{link.cid}', {'format': 'raw'}))
        return _protobuf_field(_protobuf_field(block, 1), 2).decode(errors='surrogateescape')

    async def walk(
        self, directory: Entry, depth: int | None, may_enter: Callable[[str], bool] = lambda name: True
    ) -> list[Entry]:
        """The entries below a directory, down to `depth` levels, without following links.

        It may omit those in the directories that `may_enter` rejects.
        """
        found: list[Entry] = []
        pending = [(directory, depth or _ANY_DEPTH)]
        while pending:
            listings = await each(lambda item: self._list(*item), pending)
            parents, pending = pending, []
            for (parent, levels), listing in zip(parents, listings):
                for entry, is_listed in listing:
                    found.append(entry)
                    remaining = levels - levels_below(parent, entry)
                    if entry.type == 'directory' and remaining > 0 and not is_listed and may_enter(entry.name):
                        pending.append((entry, remaining))
        return sorted(found, key=lambda entry: entry.name)

    async def _at(
        self, path: str, in_draft: Callable[[Tree, str], Awaitable[Result]], in_version: Callable[[], Awaitable[Result]]
    ) -> Result:
        draft = self._draft
        try:
            if draft and (location := await draft.view(path)):
                was_created = draft.id is not None and not draft.is_joined
                try:
                    return await in_draft(Tree(location.dataset, draft=draft.name), location.path)
                except OSError as error:
                    if code_of(error) not in ('draft-not-found', 'pin-not-found'):
                        raise
                    if was_created:
                        raise draft.gone() from None
            return await in_version()
        except FileNotFoundError as error:
            error.filename = path
            raise

    async def _resolve(self, path: str) -> tuple[Tree, str]:
        head, rest = split_utf8(path)
        try:
            found = await self._connection.get('/resolve', {'ref': head, 'path': 'true', 'owner': self._owner})
        except VersionNotFoundError as error:
            raise self._connection.seen.explain(path, error) from None
        if 'name' in found:
            self._connection.seen.names.add(found['name'])
        if found.get('incomplete'):
            warnings.warn(
                f"'{found['name']}' has uncommitted S3 objects, which its newest version lacks; run `ingest-cli "
                f"commit {found['name']}` first, or read {found['name']}@latest to ignore them",
                stacklevel=1,
            )
        tree = Tree(found.get('name', ''), found['root'], found.get('version'), found.get('owner'))
        return tree, join(found['path'], rest)

    async def _find(self, tree: Tree, path: str, links: tuple[str, ...]) -> Entry:
        """Follows the links among the parents. The service follows none, and reports such a path as missing."""
        parent_path, _, name = path.rpartition('/')
        try:
            return await self._node(tree, path)
        except FileNotFoundError as error:
            if not path:
                raise VersionNotFoundError(errno.ESTALE, error.strerror) from None
            if is_absent_from_directory(error) or tree.draft and not parent_path:
                raise
        parent = await self.follow(await self._find(tree, parent_path, links), links)
        if parent.type != 'directory' or parent.path == parent_path:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))
        return dataclasses.replace(await self._node(tree, join(parent.path, name)), is_behind_link=True)

    async def _find_target(self, link: Entry, target: str, links: tuple[str, ...]) -> Entry:
        if target.startswith('/'):
            raise LinkError
        path, is_resolved = posixpath.dirname(link.path), True
        for name in target.split('/'):
            if name == '..':
                if not is_resolved:
                    directory = await self.follow(await self._find(link.tree, path, links), links)
                    path = directory.path if directory.type == 'directory' else ''
                if not path:
                    raise LinkError
                path, is_resolved = posixpath.dirname(path), True
            elif name not in ('', '.'):
                path, is_resolved = join(path, name), False
        return await self.follow(await self._find(link.tree, path, links), links)

    async def _node(self, tree: Tree, path: str) -> Entry:
        if tree.draft:
            query = {'name': tree.dataset, 'draft': tree.draft, 'limit': '1'}
            page = await self._connection.get(f'/drafts/entries/{quote(path)}', query)
        else:
            page = await self._connection.get(f'/entries/{tree.root}/{quote(path)}', {'limit': 1})
        return Entry(join(tree.dataset, path), tree=tree, path=path, **_fields(page['node']))

    async def _list(self, directory: Entry, depth: int) -> list[tuple[Entry, bool]]:
        """The service may list fewer levels. The flag marks the directories whose entries it includes."""
        if directory == _TOP:
            names = await self.datasets()
            return [(entry, False) for entry in await each(self._dataset, names) if entry]
        nodes = await (self._list_exactly(directory) if directory.tree.draft else self._list_version(directory, depth))
        entries = []
        for node in nodes:
            name = _name(node)
            if name in ('', '.', '..') or '/' in name:
                raise OSError(errno.EINVAL, f'the directory has the invalid name {name!r}', directory.name)
            entries.append((directory.child(join(node.get('parent', ''), name), **_fields(node)), 'listed' in node))
        return entries

    async def _dataset(self, name: str) -> Entry | None:
        try:
            return dataclasses.replace(await self.stat(f'{name}@latest', follow=False), name=name)
        except FileNotFoundError:
            # It was removed after it had been listed.
            return None

    async def _list_exactly(self, directory: Entry) -> list[dict[str, Any]]:
        return [node async for page in self._pages(directory) for node in page]

    async def _list_version(self, directory: Entry, depth: int) -> list[dict[str, Any]]:
        request = Request('GET', f'/ipfs/{directory.cid}', {'list-depth': depth}, {'Accept': 'application/x-ndjson'})
        nodes = json_lines(await self._get_by_cid(directory, request))
        inexact = [node for node in nodes if '\ufffd' in node['name']]
        if not inexact:
            return nodes
        if all('parent' in node for node in inexact):
            return await self._list_version(directory, 1)
        return await self._list_exactly(directory)

    async def _get_by_cid(self, entry: Entry, request: Request) -> bytes:
        async def get(root: str | None) -> bytes:
            request.query = {**request.query, 'root': root}
            return (await self._connection.call(request)).body

        return await self._by_cid(entry, get)

    async def _by_cid(self, entry: Entry, read: Callable[[str | None], Awaitable[Result]]) -> Result:
        """Calls `read` with a root that has the entry. Without one, the service searches its roots, which is slow."""
        tree = entry.tree
        try:
            if tree.draft:
                newest = await self._connection.get('/edits/target', {'name': tree.dataset, 'own': 'true'})
                try:
                    return await read(newest.get('root'))
                except OSError as error:
                    if 'root' not in newest or code_of(error) != 'block-not-found':
                        raise
            return await read(tree.root)
        except FileNotFoundError as error:
            raise VersionNotFoundError(errno.ESTALE, error.strerror, entry.name) from None


def levels_below(directory: Entry, entry: Entry) -> int:
    """1 for a child."""
    return entry.name[len(directory.name) :].lstrip('/').count('/') + 1


def is_absent_from_directory(error: FileNotFoundError) -> bool:
    """Whether the service has reached a directory that lacks the next name. That saves the search for a link."""
    return problem_of(error).get('message', '').startswith('no entry named ')


def _name(node: dict[str, Any]) -> str:
    return unquote(node['segment']) if 'segment' in node else node['name']


def _fields(node: dict[str, Any]) -> dict[str, Any]:
    size = node.get('file_size', node.get('size', 0)) if node['type'] == 'file' else 0
    return {'type': _TYPES.get(node['type'], 'other'), 'size': size, 'cid': node['cid']}


def _protobuf_field(message: bytes, number: int) -> bytes:
    """The bytes of a field. The nodes of dag-pb and UnixFS have only varints and fields with a length."""
    position = 0
    while position < len(message):
        key, position = _varint(message, position)
        value, position = _varint(message, position)
        if key & 7 == 2:
            if key >> 3 == number:
                return message[position : position + value]
            position += value
    return b''


def _varint(message: bytes, start: int) -> tuple[int, int]:
    """The value, and the position after it."""
    end = next(position for position in range(start, len(message)) if message[position] < 0x80) + 1
    return sum((byte & 0x7F) << 7 * index for index, byte in enumerate(message[start:end])), end
