"""Judges the guarantee "Protected by default": the policies by `protection.choices`, and the data by its files."""

import dataclasses

from cluster import expect_in_time
from daemon import expect
from dataset_model import Redundancy
from edit_model.comparison import Comparison
from edit_model.disks import is_traceable
from edit_model.judges import Judges
from forms import Entry, add
from protection.choices import ONE_REPLICA, automatic_form, form_of, grown_form, protection_of
from protection.tolerances import Form, Tolerance, weakest

# What a write survives at least if it is acknowledged during an outage.
DEGRADED = Tolerance(disks=1, servers=0, zones=0)


@dataclasses.dataclass
class Automatic(Redundancy):
    form: Form
    tolerance: Tolerance

    @classmethod
    def on(cls, sites, form, description=None):
        tolerance = protection_of(form, sites)
        return cls([], description, tolerance.disks, form, tolerance)


class AutomaticComparison(Comparison):
    """Its `disks` are `Holdings`, so that a write must also survive a server."""

    def _shortfall(self, items, redundancy):
        wanted = weakest([redundancy.tolerance, DEGRADED]) if self.service.is_disrupted else redundancy.tolerance
        items = {name: data for name, data in items.items() if is_traceable(data)}
        for name, found in zip(items, self.disks.tolerances(items.values())):
            if not found.covers(wanted):
                return f'{name} has {found} instead of {wanted}'
        return None


class AutomaticJudges(Judges):
    def __init__(self, sequence, installation, conversions):
        super().__init__(sequence, installation, hardware=None, access=None)
        self._service, self._conversions = self._comparison.service, conversions

    def create(self, name):
        """Adds a dataset to the model. It must get the choice for the present disks."""
        sites = self._installation.sites
        choice = automatic_form(sites)
        self._sequence.create(name, Automatic.on(sites, choice), self._service.endpoint(), is_option=False)
        self._adopt_policy(self._sequence.datasets[-1], lambda form: form == choice)

    def after_growth(self):
        """Waits for the policies that must change. The others are compared with the model after every later step."""
        sites = self._installation.sites
        for dataset in self._comparison.datasets:
            old = dataset.redundancy.form
            if old == ONE_REPLICA and len(sites) > 1:
                # It is raised immediately, perhaps while only some of the new disks are known.
                self._adopt_policy(dataset, lambda form: protection_of(form, sites).disks > 0)
            else:
                self._adopt_policy(dataset, grown_form(old, sites).__eq__)

    def after_healing(self):
        installation = self._installation
        installation.start_all()
        # The plans of growth are such that every policy can follow.
        wanted = Tolerance(disks=int(len(installation.disks) > 1), servers=int(len(installation.peers) > 1), zones=0)
        expect_in_time(lambda: self._comparison.disks.find_weak_shard(wanted))
        self.await_health()
        self.await_idleness()
        for dataset in self._comparison.datasets:
            self._comparison.expect_protected(dataset)
        self._comparison.expect_everything()
        self._conversions.expect_no_return()

    def default_redundancy(self):
        """A new dataset gets the same choice through every server, also during an outage."""
        choice = automatic_form(self._installation.sites)
        for server in self._installation.running:
            content = self._random.randbytes(100_000)
            added = add(server.api, [Entry('file', content)], name='probe')
            expect(added.root, 'an upload through %s failed: %s', server.name, added)
            found = form_of(self._policy('probe'))
            expect(found == choice, 'a new dataset has %s through %s, expected %s', found, server.name, choice)
            self._comparison.expect_stored({'the probe': content}, Automatic.on(self._installation.sites, choice))
            self._service.change('DELETE', '/catalog/probe', keep_for='none')

    def _adopt_policy(self, dataset, is_expected):
        def find():
            policy = self._policy(dataset.name)
            return None if is_expected(form_of(policy)) else f'{dataset.name} has the redundancy {policy}'

        expect_in_time(find)
        policy = self._policy(dataset.name)
        dataset.set_policy(Automatic.on(self._installation.sites, form_of(policy), policy))

    def _policy(self, name):
        return self._service.get('/catalog/' + name)[0]['policy']['redundancy']
