"""A model of datasets and plain pins: the claims that a sequence of acknowledged operations implies."""
import dataclasses

from daemon import expect


@dataclasses.dataclass
class Redundancy:
    flags: list
    # As the API reports it.
    description: dict
    tolerated_failures: int

    @property
    def parameters(self):
        """As the API accepts it."""
        return {name.replace('replicas', 'replication'): value for name, value in self.description.items()}


DEFAULT = Redundancy(['--rmin', 2, '--rmax', 2], {'replicas_min': 2, 'replicas_max': 2}, 1)
THREE_REPLICAS = Redundancy(['--rmin', 3, '--rmax', 3], {'replicas_min': 3, 'replicas_max': 3}, 2)
CODED = Redundancy(['--erasure', '2+1'], {'erasure': '2+1'}, 1)
WIDE_CODE = Redundancy(['--erasure', '4+2'], {'erasure': '4+2'}, 2)
REDUNDANCIES = [DEFAULT, THREE_REPLICAS, CODED]


@dataclasses.dataclass(eq=False)
class Claim:
    root: str
    # Empty for a plain pin, which has no number.
    name: str
    number: int
    redundancy: Redundancy
    expires: bool
    tags: set = dataclasses.field(default_factory=set)
    # {CID: content} of the blocks of its CARs that the root does not link to.
    extra_blocks: dict = dataclasses.field(default_factory=dict)
    # 0 while it is live, and otherwise the position of its removal among all removals.
    removal: int = 0

    @property
    def reference(self):
        return f'{self.name}@{self.number}' if self.name else self.root


@dataclasses.dataclass
class Dataset:
    redundancy: Redundancy = None
    last_number: int = 0


class Model:
    def __init__(self):
        # {root: files} of every root that was ever added.
        self.contents = {}
        # Oldest first.
        self.claims = []
        self.datasets = {}
        self._removal_count = 0

    @property
    def live(self):
        return [claim for claim in self.claims if not claim.removal]

    @property
    def pinned_roots(self):
        return list(dict.fromkeys(claim.root for claim in self.live))

    def versions(self, name, removed=False):
        """Newest first."""
        return [claim for claim in reversed(self.claims) if claim.name == name and bool(claim.removal) == removed]

    def repeated(self, root, name):
        """The claim that an add of the root would change instead of creating one."""
        candidates = self.versions(name)[:1] if name else self.versions('')
        return next((claim for claim in candidates if claim.root == root), None)

    def add(self, root, name, files, redundancy, expires):
        for other, content in self.contents.items():
            expect((other == root) == (content == files), '%s does not identify its content', root)
        self.contents[root] = dict(files)
        dataset = self.datasets.setdefault(name, Dataset()) if name else Dataset()
        dataset.redundancy = redundancy or dataset.redundancy
        if claim := self.repeated(root, name):
            claim.redundancy, claim.expires = redundancy or claim.redundancy, claim.expires and expires
            return claim
        dataset.last_number += 1
        self.claims.append(Claim(root, name, dataset.last_number, dataset.redundancy or DEFAULT, expires))
        return self.claims[-1]

    def update(self, claim, redundancy):
        claim.redundancy = redundancy
        if claim.name and claim is self.versions(claim.name)[0]:
            self.datasets[claim.name].redundancy = redundancy

    def set_policy(self, name, redundancy):
        self.datasets[name].redundancy = redundancy
        for claim in self.claims:
            if claim.name == name:
                claim.redundancy = redundancy

    def rename(self, name, new_name):
        self.datasets[new_name] = self.datasets.pop(name)
        for claim in self.claims:
            if claim.name == name:
                claim.name = new_name

    def remove(self, claims, is_permanent):
        self._removal_count += 1
        for claim in claims:
            claim.removal = self._removal_count
            if is_permanent:
                self.claims.remove(claim)

    def restore(self, claims):
        """Restores those of the claims that were removed last."""
        last = max(claim.removal for claim in claims)
        for claim in claims:
            if claim.removal == last:
                claim.removal = 0

    def prunable(self, name, keep_last):
        versions = self.versions(name)
        kept = versions[:keep_last] + [claim for claim in versions if not claim.expires][:1]
        return [claim for claim in versions if claim not in kept and not claim.tags]
