"""What the buckets of one dataset must show, by the rules of RFC 0033."""

import dataclasses

LIVE, JOB = 's3', 'job'


@dataclasses.dataclass(frozen=True)
class File:
    content: bytes
    mtime: int | None = None
    # The user metadata `note`, and each tag under its own name.
    fields: dict = dataclasses.field(default_factory=dict)
    # The fields that the source had at the last import.
    imported: dict | None = None
    # It has never had attributes, not even an ETag.
    is_bare: bool = False

    @property
    def identity(self):
        """What its CID depends on."""
        return self.content, self.mtime

    @property
    def tags(self):
        return {name: value for name, value in self.fields.items() if name != 'note'}

    def but(self, **changes):
        return dataclasses.replace(self, **changes)


@dataclasses.dataclass(frozen=True)
class Amendment:
    """Attributes in a draft, which apply only to the file that they were set on."""

    file: File


def identities(tree):
    return {key: file.identity for key, file in tree.items()}


def _identity(file):
    return file and file.identity


class Dataset:
    def __init__(self):
        # By number: the tree of each live version, and that tree with its amendments.
        self.versions, self.amended = {}, {}
        self.drafts = {LIVE: {}, JOB: {}}
        # By key, the identity that the newest version had when the job wrote there.
        self._bases = {}
        self._last_number = 0

    @property
    def current(self):
        return self.amended[max(self.versions)] if self.versions else {}

    def view(self, draft):
        tree = dict(self.current)
        for key, change in self.drafts[draft].items():
            if not isinstance(change, Amendment):
                tree[key] = change
            elif key in tree and tree[key].identity == change.file.identity:
                tree[key] = change.file
        return {key: file for key, file in tree.items() if file}

    def stage(self, draft, key, file):
        """`None` deletes the key."""
        self.drafts[draft][key] = file
        if draft == JOB:
            self._bases[key] = _identity(self.current.get(key))

    def writes(self, draft):
        """The files that a draft puts, with `None` for those that it deletes."""
        return {key: change for key, change in self.drafts[draft].items() if not isinstance(change, Amendment)}

    def hides(self, writes):
        """Whether a pending object would hide one of these writes to the versions (RFC 0058)."""
        pending = self.writes(LIVE)
        return any(_identity(pending[key]) != _identity(writes[key]) for key in pending.keys() & writes.keys())

    @property
    def job_conflicts(self):
        return any(
            _identity(self.current.get(key)) not in (self._bases[key], _identity(file))
            for key, file in self.writes(JOB).items()
        )

    def amend(self, draft, key, fields):
        file = self.view(draft)[key].but(fields=fields, is_bare=False)
        self.drafts[draft][key] = file if isinstance(self.drafts[draft].get(key), File) else Amendment(file)

    def edit(self, tree, is_new_version=False):
        """An edit that keeps the root only amends."""
        if is_new_version or not self.versions or identities(tree) != identities(self.current):
            self._last_number += 1
            self.versions[self._last_number] = tree
        self.amended[max(self.versions)] = tree

    def commit(self, draft, is_new_version):
        self.edit(self.view(draft), is_new_version)
        self.drafts[draft] = {}

    def write(self, key, file, removing=None):
        old = self.current.get(key)
        if file.is_bare and old and old.content == file.content:
            file = old.but(mtime=file.mtime)
        self.edit({other: kept for other, kept in self.current.items() if other != removing} | {key: file})

    def move(self, key, target):
        for changes in self.drafts.values():
            if not isinstance(moved := changes.get(key), Amendment):
                continue
            hidden = changes.get(target, moved)
            if isinstance(hidden, Amendment):
                changes[target] = moved
            elif hidden and hidden.identity == moved.file.identity:
                changes[target] = moved.file
        self.write(target, self.current[key], removing=key)

    def import_from(self, source):
        self.edit(self.current | {key: _imported(file, self.current.get(key)) for key, file in source.items()})


def _imported(theirs, ours):
    fields = theirs.fields
    if ours and ours.content == theirs.content:
        if ours.imported is None:
            fields = ours.tags | theirs.fields
        else:
            names = {*ours.imported, *theirs.fields}
            changed = {name for name in names if ours.imported.get(name) != theirs.fields.get(name)}
            fields = {name: value for name, value in ours.fields.items() if name not in changed}
            fields |= {name: value for name, value in theirs.fields.items() if name in changed}
    return File(theirs.content, fields=fields, imported=theirs.fields)
