"""What each call should do, in terms of a local directory. It uses neither fsspec nor the package.

A tree maps relative paths to bytes, to a `Link`, or to `None` for a directory.
"""
import dataclasses
import errno
import io
import os
import posixpath
import shutil
import tarfile


@dataclasses.dataclass(frozen=True)
class Link:
    target: str


def tree_at(path):
    """The entry at a path under the key '', and those below it. No link is followed."""
    if os.path.islink(path):
        return {'': Link(os.readlink(path))}
    if not os.path.isdir(path):
        with open(path, 'rb') as file:
            return {'': file.read()}
    children = {name: tree_at(f'{path}/{name}') for name in os.listdir(path)}
    return {'': None} | {join(name, key): value for name, tree in children.items() for key, value in tree.items()}


def write_tree(tree, top):
    """Merges directories, and replaces files and links."""
    for key, value in sorted(tree.items()):
        path = join(str(top), key)
        if value is None:
            if os.path.islink(path):
                raise NotADirectoryError(path)
            os.makedirs(path, exist_ok=True)
            continue
        os.makedirs(os.path.dirname(path), exist_ok=True)
        if os.path.lexists(path):
            os.unlink(path)
        if isinstance(value, Link):
            os.symlink(value.target, path)
        else:
            with open(path, 'wb') as file:
                file.write(value)


def tar_of(tree):
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode='w', format=tarfile.GNU_FORMAT) as tar:
        for path, value in sorted(tree.items()):
            member = tarfile.TarInfo(path or '.')
            if value is None:
                member.type = tarfile.DIRTYPE
            elif isinstance(value, Link):
                member.type, member.linkname = tarfile.SYMTYPE, value.target
            else:
                member.size = len(value)
            tar.addfile(member, io.BytesIO(value) if member.size else None)
    return archive.getvalue()


def tree_of_tar(archive):
    """The archive has one top directory."""
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        return {
            member.name.partition('/')[2]:
            None if member.isdir() else Link(member.linkname) if member.issym() else tar.extractfile(member).read()
            for member in tar
        }


def join(parent, name):
    return f'{parent}/{name}' if parent and name else parent or name


def is_within(path, top):
    return not top or f'{path}/'.startswith(f'{top}/')


class LocalModel:
    """Each method raises `OSError` if the package must raise, and sets `may_refuse` if the guide allows it to."""

    def __init__(self, root):
        self.root = os.path.realpath(root)
        self.may_refuse = False

    @property
    def tree(self):
        return tree_at(self.root)

    @tree.setter
    def tree(self, tree):
        shutil.rmtree(self.root, ignore_errors=True)
        write_tree(tree, self.root)

    def paths(self):
        """Every entry, and the entries of the directories that links lead to."""
        paths = sorted(self.tree)
        links = [path for path in paths if os.path.islink(self._at(path)) and os.path.isdir(self._at(path))]
        inside = [path for path in links if is_within(os.path.realpath(self._at(path)), self.root)]
        return paths + [f'{path}/{name}' for path in inside for name in sorted(os.listdir(self._at(path)))]

    # Reads

    def cat(self, path):
        if isinstance(path, list):
            return {member: self.cat(member) for member in path}
        with open(self._follow(path), 'rb') as file:
            return file.read()

    def info(self, path):
        real = self._follow(path)
        return ('directory', 0) if os.path.isdir(real) else ('file', os.path.getsize(real))

    def exists(self, path):
        return os.path.exists(self._follow(path))

    def ls(self, path):
        """Maps paths to their types. An unreadable link is a file, so that libraries try to open it."""
        if self.info(path)[0] == 'file':
            return {path: 'file'}
        children = [join(path, name) for name in os.listdir(self._follow(path))]
        return {child: self.info(child)[0] if self._is_readable(child) else 'file' for child in children}

    def find(self, path, ancestors=()):
        if not self.exists(path):
            return []
        if (real := self._follow(path)) in ancestors:
            raise OSError(errno.ELOOP, 'a cycle', path)
        if not os.path.isdir(real):
            return [path]
        return sorted(
            name for child in self.ls(path)
            for name in (self.find(child, (*ancestors, real)) if self._is_readable(child) else [child]))

    def glob(self, directory):
        """The matches of `directory/*`."""
        if os.path.lexists(self._at(literal := join(directory, '*'))):
            self.may_refuse |= not self._is_readable(literal)
            return [literal]
        return sorted(self.ls(directory)) if os.path.isdir(self._follow(directory)) else []

    def get(self, sources):
        """The tree of an empty directory after a recursive download into it."""
        trees = {posixpath.basename(source): tree_at(self._follow(source)) for source in sources}
        if len(trees) < len(set(sources)):
            raise OSError(errno.EINVAL, 'two sources have one destination')
        return {'': None} | {join(name, key): value for name, tree in trees.items() for key, value in tree.items()}

    # Changes

    def write(self, path, tree):
        write_tree(tree, self._changed(path))

    def put(self, name, tree, target):
        self.write(self._destinations(name, target)[0], tree)

    def makedirs(self, path):
        if not os.path.isdir(self._follow(path)):
            self.write(path, {'': None})

    def mkdir(self, path):
        os.makedirs(self._changed(path))

    def rmdir(self, path):
        os.rmdir(self._edited(path))

    def rm(self, paths, recursive):
        removed = [self._edited(path) for path in ([paths] if isinstance(paths, str) else paths)]
        for path in removed:
            if tree_at(path)[''] is None and not recursive:
                raise IsADirectoryError(path)
        for path in removed:
            self._delete(path)

    def cp(self, sources, targets):
        pairs = self._pairs(sources, targets)
        trees = [tree_at(self._follow(source)) for source, _ in pairs]
        for tree, (_, target) in zip(trees, pairs):
            self.write(target, tree)

    def mv(self, sources, targets):
        if isinstance(sources, str) and sources == targets.rstrip('/'):
            tree_at(self._edited(sources))
            return
        pairs = [(self._edited(source), self._edited(target)) for source, target in self._pairs(sources, targets)]
        trees = [tree_at(source) for source, _ in pairs]
        if any(source != target and is_within(target, source) for source, target in pairs):
            raise OSError(errno.EINVAL, 'a move into itself')
        for number, (source, _) in enumerate(pairs):
            others = [path for index, pair in enumerate(pairs) if index != number for path in pair]
            self.may_refuse |= any(is_within(source, path) or is_within(path, source) for path in others)
        # The entries of a directory may replace that directory, or each other.
        self.may_refuse |= any(is_within(source, target) for source, target in pairs)
        for source, _ in pairs:
            self._delete(source)
        for tree, (_, target) in zip(trees, pairs):
            write_tree(tree, target)

    def _pairs(self, sources, targets):
        targets = targets if isinstance(targets, list) else self._destinations(sources, targets)
        pairs = list(dict.fromkeys(zip([sources] if isinstance(sources, str) else sources, targets)))
        for source, target in pairs:
            if any(is_within(target, other[1]) for other in pairs if other != (source, target)):
                raise OSError(errno.EINVAL, 'two sources have one destination')
        return pairs

    def _destinations(self, sources, target):
        if isinstance(sources, list):
            return [join(target.rstrip('/'), posixpath.basename(source)) for source in sources]
        if target.endswith('/') or os.path.isdir(self._follow(target)):
            return self._destinations([sources], target)
        return [target]

    def _delete(self, path):
        if os.path.isdir(path) and not os.path.islink(path):
            shutil.rmtree(path)
        elif os.path.lexists(path):
            os.unlink(path)

    def _at(self, path):
        return join(self.root, path)

    def _is_readable(self, path):
        return os.path.exists(self._at(path)) and is_within(os.path.realpath(self._at(path)), self.root)

    def _follow(self, path):
        names = path.split('/')
        for count in range(1, len(names) + 1):
            prefix = '/'.join(names[:count])
            if os.path.islink(self._at(prefix)) and not self._is_readable(prefix):
                raise OSError(errno.ELOOP, 'an unreadable link', prefix)
        return os.path.realpath(self._at(path))

    def _changed(self, path):
        """A change does not follow links."""
        parent = posixpath.dirname(path)
        if self._follow(parent) != self._at(parent):
            raise OSError(errno.ELOOP, 'behind a link', path)
        return self._at(path)

    def _edited(self, path):
        """The service removes and moves only UTF-8 paths."""
        self.may_refuse |= any('\udc80' <= character <= '\udcff' for character in path)
        return self._changed(path)
