"""What a dataset must contain after a sequence of acknowledged operations. Empty directories are not modelled.

A tree is a dictionary from the path of each file to its content.
"""
import dataclasses
import itertools

from dataset_model import Redundancy


@dataclasses.dataclass
class Attributes:
    etag: str
    metadata: dict
    tags: dict = dataclasses.field(default_factory=dict)


class Object(bytes):
    """Content with the attributes of an S3 write, which follow it through copies and moves."""
    attributes: Attributes


def attributes_of(content):
    return getattr(content, 'attributes', None)


@dataclasses.dataclass
class Change:
    path: str
    # None removes the path and everything below it.
    content: bytes | None = None
    # Only for an object that was written through S3.
    attributes: Attributes | None = None
    # The option of the request.
    redundancy: Redundancy | None = None
    # In a draft: the root of the newest version at the write, and its content at the path.
    basis: tuple | None = None


@dataclasses.dataclass
class Version:
    tree: dict
    root: str
    redundancy: Redundancy
    tags: set = dataclasses.field(default_factory=set)
    is_removed: bool = False
    is_locked: bool = False
    # The tree after edits that changed only attributes.
    amended: dict | None = None

    @property
    def is_protected(self):
        return bool(self.tags) or self.is_locked


@dataclasses.dataclass
class Multipart:
    key: str
    id: str
    metadata: dict
    parts: list = dataclasses.field(default_factory=list)


@dataclasses.dataclass(eq=False)
class Dataset:
    name: str
    # Of its policy.
    redundancy: Redundancy
    # {number: version}
    versions: dict = dataclasses.field(default_factory=dict)
    last_number: int = 0
    # {name: changes, oldest first}
    drafts: dict = dataclasses.field(default_factory=dict)
    upload: Multipart | None = None
    # None until it has been set.
    compresses: bool | None = None

    @property
    def live(self):
        return sorted(number for number, version in self.versions.items() if not version.is_removed)

    @property
    def newest(self):
        return self.versions[self.live[-1]]

    def view(self, draft=None):
        """The tree of the newest version with a draft over it."""
        tree = (self.newest.amended or self.newest.tree) if self.live else {}
        return self.inheriting(applied(self.drafts[draft], tree)) if draft in self.drafts else dict(tree)

    def objects(self, number=None):
        """{key: (content, attributes or None)} of the dataset's bucket, or of the bucket of one version."""
        tree = self.versions[number].tree if number else self.view('s3')
        return {key: (data, attributes_of(data)) for key, data in tree.items()}

    def inheriting(self, tree):
        """A new tree, in which files that are written again without attributes keep those that they had."""
        old = self.view()
        kept = [path for path, data in tree.items() if old.get(path) == data and not attributes_of(data)]
        return tree | {path: old[path] for path in kept}

    def may_hide(self, paths):
        """Whether an object may be pending at one of the paths. Empty directories can matter too, so this is coarse."""
        tops = {path.partition('/')[0] for path in paths}
        return any(change.path.partition('/')[0] in tops for change in self.drafts.get('s3', []))

    def hides(self, changes):
        """Whether an object is certainly pending where the changes put other content."""
        pending = applied(self.drafts.get('s3', []), {})
        committed = self.view()
        # The model keeps a new tag as a write of the committed content.
        return any(
            pending.get(change.path) not in (None, change.content, committed.get(change.path))
            for change in changes if change.content is not None)

    def may_conflict(self, draft):
        """Whether a version has changed beneath a write of the draft."""
        roots = {change.basis[0] for change in self.drafts[draft] if change.basis}
        return draft != 's3' and bool(roots - {self.newest.root})

    def conflicts(self, draft):
        """Whether a file that the draft writes has certainly changed since."""
        last, current = {change.path: change for change in self.drafts[draft]}, self.view()
        return self.may_conflict(draft) and any(
            change.basis and change.content is not None and current.get(path) not in (change.basis[1], change.content)
            and not any(path.startswith(other + '/') for other in last) for path, change in last.items())

    def commit(self, draft, count=None):
        """Takes the first `count` changes from a draft, or all. Returns the resulting tree and redundancy option."""
        pending = self.drafts.pop(draft)
        changes = pending[:count]
        if rest := pending[len(changes):]:
            self.drafts[draft] = rest
        return applied(changes, self.view()), option_of(changes)

    def set_policy(self, redundancy):
        """Also overrides the options that drafts have deferred."""
        self.redundancy = redundancy
        for version in self.versions.values():
            version.redundancy = redundancy
        for change in itertools.chain.from_iterable(self.drafts.values()):
            change.redundancy = None

    def update(self, number, redundancy):
        self.versions[number].redundancy = redundancy
        if number == self.live[-1]:
            self.redundancy = redundancy

    def remove(self, numbers, is_permanent):
        for number in numbers:
            self.versions[number].is_removed = True
            if is_permanent:
                del self.versions[number]

    def prunable(self, keep_last):
        newest_with_files = [number for number in self.live if self.versions[number].tree][-1:]
        return [n for n in self.live[:-keep_last] if not self.versions[n].is_protected and n not in newest_with_files]


def option_of(changes):
    """The last redundancy that the changes request, or None."""
    return next((change.redundancy for change in reversed(changes) if change.redundancy), None)


def without_attributes(tree):
    """The files as a client uploads them."""
    return {path: bytes(content) for path, content in tree.items()}


def below(tree, path):
    """The files at and below a path, by the rest of their paths."""
    return {name[len(path):]: content for name, content in tree.items() if name == path or name.startswith(path + '/')}


def copied(tree, source, destination):
    return [Change(destination + rest, content) for rest, content in below(tree, source).items()]


def applied(changes, tree):
    tree = dict(tree)
    for change in changes:
        if change.attributes:
            tree[change.path] = Object(change.content)
            tree[change.path].attributes = change.attributes
        elif change.content is not None:
            tree[change.path] = change.content
        else:
            for rest in below(tree, change.path):
                del tree[change.path + rest]
    return tree
