"""The failures that a shard survives, found by trying them. It shares no code or formula with the daemon."""

import collections
import functools
import itertools
from typing import NamedTuple


class Site(NamedTuple):
    disk: str
    server: str
    zone: str


class Tolerance(NamedTuple):
    """The number of failures of each kind that a shard survives in the worst case; -1 if it is unreadable."""

    disks: int
    servers: int
    zones: int

    def covers(self, other):
        return all(own >= wanted for own, wanted in zip(self, other))


class Form(NamedTuple):
    """Any `needed` of its `count` files restore a shard. Three replicas are (1, 3), and the code 4+2 is (4, 6)."""

    needed: int
    count: int

    @classmethod
    def of_code(cls, text):
        data, parity = map(int, text.split('+'))
        return cls(data, data + parity)


class File(NamedTuple):
    site: Site
    form: Form
    # Files with the same form and number have the same content.
    number: int


def replica(site):
    return File(site, Form(1, 1), 0)


def weakest(tolerances):
    return Tolerance(*map(min, zip(*tolerances)))


def strongest(tolerances):
    return Tolerance(*map(max, zip(*tolerances)))


@functools.cache
def tolerance_of(files):
    """`files`: a frozenset of all files of one shard."""
    return Tolerance(*(_survived_failures(files, kind) for kind in Site._fields))


@functools.cache
def best_tolerance(form, sites):
    """Of the placement on these sites that survives the most servers, and then the most zones. Space is unlimited."""
    count = min(form.count, len(sites))
    placements = (
        frozenset(File(site, form, number) for number, site in enumerate(chosen))
        for chosen in _selections(sites, count)
    )
    return max(map(tolerance_of, placements), key=lambda found: (found.servers, found.zones, found.disks))


def _selections(sites, count):
    """One choice of `count` disks for each way to divide that number among the servers."""
    servers = collections.defaultdict(list)
    for site in sorted(sites):
        servers[site.server].append(site)
    for numbers in itertools.product(*(range(len(disks) + 1) for disks in servers.values())):
        if sum(numbers) == count:
            yield [site for disks, number in zip(servers.values(), numbers) for site in disks[:number]]


def _survived_failures(files, kind):
    domains = {getattr(file.site, kind) for file in files}
    for count in itertools.count():
        for failed in itertools.combinations(domains, count):
            if not _is_readable(file for file in files if getattr(file.site, kind) not in failed):
                return count - 1


def _is_readable(files):
    numbers = collections.defaultdict(set)
    for file in files:
        numbers[file.form].add(file.number)
    return any(len(found) >= form.needed for form, found in numbers.items())
