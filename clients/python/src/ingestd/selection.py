"""Which entries the paths of a call select, in a dataset or on this machine, and where each of them goes."""

import dataclasses
import errno
import fnmatch
import os
import re
from collections.abc import Callable, Iterable
from glob import has_magic
from typing import Protocol

from fsspec.utils import glob_translate, other_paths, stringify_path

from .entries import Entry, require_readable
from .errors import LinkError
from .lookup import levels_below
from .names import ancestors, basename, is_within, join
from .tasks import each

Paths = str | os.PathLike[str] | list[str]
# An entry and its destination.
Pair = tuple[Entry, str]


class Files(Protocol):
    """The datasets, or the local file system. `Lookup` describes the methods."""

    async def stat(self, path: str, follow: bool = True) -> Entry: ...

    async def follow(self, entry: Entry) -> Entry: ...

    async def walk(
        self, directory: Entry, depth: int | None, may_enter: Callable[[str], bool] = lambda name: True
    ) -> list[Entry]: ...


def texts(paths: Paths) -> str | list[str]:
    """Converts path objects."""
    return [stringify_path(path) for path in paths] if isinstance(paths, (list, tuple)) else stringify_path(paths)


def require_depth(maxdepth: int | None) -> None:
    """Checks an argument."""
    if maxdepth is not None and maxdepth < 1:
        raise ValueError('maxdepth must be at least 1')


async def find(
    files: Files,
    top: Entry,
    depth: int | None,
    may_enter: Callable[[str], bool] = lambda name: True,
    should_follow: Callable[[str], bool] = lambda name: True,
    links: tuple[str, ...] = (),
) -> list[Entry]:
    """The entries below a directory, also behind links. It raises where an unreadable entry could hide some.

    A link that is broken or leaves the dataset hides none, and remains a link. A link that it does not enter is
    followed only if `should_follow` accepts it.
    """

    async def visit(entry: Entry) -> list[Entry]:
        remaining = None if depth is None else depth - levels_below(top, entry)
        enters = (remaining is None or remaining > 0) and may_enter(entry.name)
        try:
            target = await files.follow(entry) if enters or should_follow(entry.name) else entry
        except LinkError:
            return [entry]
        if not enters:
            return [target]
        require_readable(target)
        if target.type != 'directory':
            return [target]
        entered = (*links, entry.path)
        if depth is None and any(is_within(link, target.path) for link in entered):
            raise cycle_error(entry)
        return [target, *await find(files, target, remaining, may_enter, should_follow, entered)]

    entries = await files.walk(top, depth, may_enter)
    found = [entry for entry in entries if entry.type in ('file', 'directory')]
    for visited in await each(visit, [entry for entry in entries if entry.type not in ('file', 'directory')]):
        found += visited
    return sorted(found, key=lambda entry: entry.name)


def cycle_error(link: Entry) -> LinkError:
    """For a listing that would never end."""
    return LinkError(errno.ELOOP, 'the symbolic link leads to a directory that contains it; set maxdepth', link.name)


class Pattern:
    """The literal start of a path, and the names after it."""

    def __init__(self, base: str, names: list[str], is_for_directories: bool) -> None:
        self._base = base
        self._names = names
        self._appends_slash = is_for_directories or names[-1] == '**'
        self._expression = re.compile(glob_translate('/'.join(names) + '/' * is_for_directories))

    @classmethod
    async def of(cls, files: Files, path: str) -> 'Pattern | None':
        """`None` for a literal path. A name that exists is literal, because libraries pass listed names back."""
        names = path.rstrip('/').split('/')
        for index, name in enumerate(names):
            try:
                if has_magic(name):
                    await files.stat('/'.join(names[: index + 1]), follow=False)
            except FileNotFoundError:
                return cls('/'.join(names[:index]), names[index:], path.endswith('/'))
        return None

    @property
    def has_star(self) -> bool:
        """The other special characters are common in names."""
        return any('*' in name for name in self._names)

    async def matches(self, files: Files, maxdepth: int | None, follow: bool = True) -> list[Entry]:
        """As in fsspec, `maxdepth` limits `**`."""
        try:
            top = await files.stat(self._base)
        except FileNotFoundError:
            return []
        require_readable(top)
        if top.type != 'directory':
            return []
        depth: int | None = len(self._names)
        if '**' in self._names:
            depth = maxdepth and self._names.index('**') + maxdepth
        found = await find(files, top, depth, self._may_enter, lambda name: follow and self._matches(name, None))
        return [entry for entry in [top, *found] if entry.name and self._matches(entry.name, entry.type)]

    def _matches(self, name: str, kind: str | None) -> bool:
        """Without `kind`, it tests whether a file or a directory would match."""
        path = self._relative(name)
        as_directory = f'{path}/' if path and self._appends_slash else path
        forms = [path, as_directory] if kind is None else [as_directory if kind == 'directory' else path]
        return any(self._expression.match(form) for form in forms)

    def _may_enter(self, name: str) -> bool:
        names = self._relative(name).split('/')
        for actual, wanted in zip(names, self._names):
            if wanted == '**':
                return True
            if not fnmatch.fnmatchcase(actual, wanted):
                return False
        return len(names) < len(self._names)

    def _relative(self, name: str) -> str:
        return name[len(self._base) :].lstrip('/')


@dataclasses.dataclass(frozen=True)
class Selector:
    """fsspec's rules for the sources of a call. A selected link is followed, and one below a directory is not."""

    files: Files
    recursive: bool
    maxdepth: int | None = None
    # For `rm` and `mv`, which take a link itself, and only a path with a star as a pattern.
    is_destructive: bool = False
    ignores_missing: bool = False

    def __post_init__(self) -> None:
        require_depth(self.maxdepth)

    async def match(self, path: str) -> tuple[list[Entry], bool]:
        """The entries that a path selects, and whether it is a pattern."""
        pattern = await Pattern.of(self.files, path)
        if not pattern or self.is_destructive and not pattern.has_star:
            try:
                return await self._literal(path), False
            except FileNotFoundError as error:
                if pattern:
                    error.add_note('rm and mv take a path as a pattern only if it has a star. Use glob for others.')
                raise
        entries = await pattern.matches(self.files, self.maxdepth, follow=not self.is_destructive)
        if not entries and not self.ignores_missing:
            raise FileNotFoundError(errno.ENOENT, 'nothing matches this pattern', path)
        return entries, True

    async def with_contents(self, matches: list[Entry], is_pattern: bool) -> list[Entry]:
        """Adds what `recursive` selects. Directories remain only if they are selected completely."""
        depth = self._depth(is_pattern)
        tops = outermost(matches) + [entry for entry in matches if entry.is_link] if depth is None else matches
        directories = [entry for entry in dict.fromkeys(tops) if self._enters(entry) and self.recursive and depth != 0]
        trees = await each(lambda directory: self.files.walk(directory, depth), directories)
        found = {entry.name: entry for entries in [*trees, matches] for entry in entries}
        is_complete = self.recursive and self.maxdepth is None
        return [found[name] for name in sorted(found) if is_complete or not self._enters(found[name])]

    async def pairs(
        self, source: str | list[str], target: str | list[str], is_directory: bool, whole: bool = False
    ) -> list[Pair]:
        """Where each entry goes. `is_directory` describes `target`. With `whole`, a directory includes its contents."""
        if isinstance(source, str):
            return await self._pairs_of_path(source, target, is_directory, whole)
        if isinstance(target, list):
            _require_count(source, target)

        async def member(index: int) -> list[Pair]:
            if isinstance(target, list):
                entries = await self._literal(source[index])
                return [pair for entry in entries for pair in await self._place(entry, target[index], False, whole)]
            entries, is_pattern = await self.match(source[index])
            pairs = []
            for entry in outermost(entries) if self.recursive else entries:
                if self._enters(entry) and not self._takes_directory(is_pattern):
                    if is_pattern:
                        continue
                    raise IsADirectoryError(errno.EISDIR, 'a directory needs recursive=True', entry.name)
                pairs += await self._place(entry, _inside(target, entry), is_pattern, whole)
            return pairs

        return list(dict.fromkeys(pair for pairs in await each(member, range(len(source))) for pair in pairs))

    async def _pairs_of_path(self, source: str, target: str | list[str], is_directory: bool, whole: bool) -> list[Pair]:
        entries, is_pattern = await self.match(source)
        if not entries:
            return []
        if is_pattern or isinstance(target, list):
            # fsspec derives the destinations of a pattern from everything below its matches.
            entries = await self.with_contents(entries, is_pattern)
            names = [entry.name for entry in entries]
            if isinstance(target, list):
                _require_count(names, target)
            paths = other_paths(names, target, exists=len(names) == 1) if names else []
            taken = set(outermost(entries) if whole else entries)
            return [(entry, path) for entry, path in zip(entries, paths) if entry in taken]
        (entry,) = entries
        if self._enters(entry) and not self._takes_directory(is_pattern=False):
            return []
        keeps_name = is_directory and not (self._enters(entry) and source.endswith('/'))
        return await self._place(entry, _inside(target, entry) if keeps_name else target, False, whole)

    async def _place(self, entry: Entry, path: str, is_pattern: bool, whole: bool) -> list[Pair]:
        if not self._enters(entry) or not self._takes_directory(is_pattern) or whole and self.maxdepth is None:
            return [(entry, path)]
        contents = await dataclasses.replace(self, recursive=True).with_contents([entry], is_pattern)
        return [(child, path.rstrip('/') + child.name[len(entry.name) :] or path) for child in contents]

    async def _literal(self, path: str) -> list[Entry]:
        try:
            return [await self.files.stat(path.rstrip('/'), follow=not self.is_destructive)]
        except FileNotFoundError:
            if self.ignores_missing:
                return []
            raise

    def _depth(self, is_pattern: bool) -> int | None:
        return self.maxdepth - 1 if self.maxdepth and is_pattern else self.maxdepth

    def _enters(self, entry: Entry) -> bool:
        return entry.type == 'directory' and not (self.is_destructive and entry.is_link)

    def _takes_directory(self, is_pattern: bool) -> bool:
        """As in a local file system, `mv` of a named directory needs no `recursive`."""
        return self.recursive or self.is_destructive and not is_pattern


def outermost(entries: list[Entry]) -> list[Entry]:
    """Omits the entries that are below another one."""
    by_name = {entry.name: entry for entry in entries}
    return [entry for name, entry in by_name.items() if not any(parent in by_name for parent in ancestors(name))]


def require_distinct(destinations: Iterable[tuple[str, str, bool]]) -> None:
    """Refuses a call in which one source would overwrite another.

    Each item has a source, its destination, and whether other destinations may be below that.
    """
    sources: dict[str, str] = {}
    closed: dict[str, str] = {}
    for source, path, is_open in destinations:
        if sources.setdefault(path, source) != source:
            raise _collision(sources[path], source, path)
        if not is_open:
            closed[path] = source
    for path, source in sources.items():
        for parent in ancestors(path):
            if parent in closed:
                raise _collision(closed[parent], source, parent)


def _collision(first: str, second: str, path: str) -> OSError:
    return OSError(errno.EINVAL, f'{first!r} and {second!r} would overwrite each other; give each its own path', path)


def _inside(directory: str, entry: Entry) -> str:
    return join(directory.rstrip('/'), basename(entry.name)) if directory != '/' else f'/{basename(entry.name)}'


def _require_count(sources: list[str], targets: list[str]) -> None:
    if len(sources) != len(targets):
        raise ValueError(f'{len(sources)} sources need as many destinations, not {len(targets)}')
