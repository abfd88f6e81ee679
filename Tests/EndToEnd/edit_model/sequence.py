"""Performs steps on a cluster and on its model, compares the two after each, and records what it has done."""
import collections
import contextlib
import time

from daemon import CheckFailed
from edit_model.comparison import Comparison
from edit_model.faults import Faults
from edit_model.held_writes import HeldWrites
from edit_model.management import Management
from edit_model.model import Dataset
from edit_model.races import Races
from edit_model.service import Service
from edit_model.writes import Writes


class Sequence:
    """A step takes a dataset. It returns a description, or None if it does not apply."""

    def __init__(self, bench, cluster, endpoints, inputs, disks, comparison_type=Comparison):
        """`endpoints`: {peer: its endpoint}, which may change later."""
        self.bench, self.inputs = bench, inputs
        self.comparison = comparison = comparison_type(Service(bench, endpoints.values()), [], disks)
        self.writes = writes = Writes(bench, comparison, inputs)
        self.management = Management(comparison, inputs, writes)
        self.races = Races(comparison, inputs, writes, self.management, HeldWrites(comparison, inputs, writes))
        self.faults = Faults(cluster, endpoints, comparison, inputs, [
            writes.add, writes.put, writes.put_with_option, writes.move, writes.copy, writes.put_objects,
            writes.multipart, writes.commit, writes.commit, self.management.compact])
        # Those to which any step may be applied.
        self.datasets = []
        # Its last entry is the step in progress.
        self.history = [f'chunks of {inputs.chunk_bytes} bytes']
        self.counts = collections.Counter()

    @property
    def weights(self):
        """{step: its relative frequency}"""
        writes, management, races = self.writes, self.management, self.races
        return {
            writes.add: 3, writes.add_with_option: 1, writes.put: 5, writes.put_with_option: 1,
            writes.draft_with_option: 2, writes.remove: 4, writes.move: 3, writes.copy: 6, writes.put_objects: 5,
            writes.delete_object: 3, writes.multipart: 3, writes.commit: 7,
            management.discard: 1, management.discard_weak_draft: 1, management.prune: 5, management.remove_version: 2,
            management.restore: 3, management.tag: 1, management.rename: 1, management.compact: 5,
            management.set_policy: 2, management.update_newest: 1, management.update_any: 1,
            management.await_protection: 3,
            races.change_during_write: 8, races.removal_during_write: 2, races.swap_during_edit: 2,
            races.policy_during_commit: 2, races.commit_during_writes: 2,
            self.faults.outage: 1, self.faults.crash: 5}

    def create(self, name, redundancy, endpoint, is_option):
        """The first dataset shares layers, except in a reduced form.

        `redundancy` is an option of the add, or else the endpoint's default.
        """
        self.history.append(f'create {name}')
        is_large = self.bench.scaled(not self.datasets or self.inputs.chance(0.3), reduced=False)
        self.comparison.datasets.append(dataset := Dataset(name, redundancy))
        self.datasets.append(dataset)
        with self.comparison.service.through([endpoint]):
            self.writes.create(dataset, is_large, option=redundancy if is_option else None)

    def perform(self, step, dataset=None):
        """Returns whether the step applied."""
        dataset = dataset or self.inputs.random.choice(self.datasets[:1] + self.datasets)
        self.history.append(f'{step.__name__} {dataset.name}')
        start = time.monotonic()
        if not (description := step(dataset)):
            self.history.pop()
            return False
        self.history[-1] = f'{description} ({time.monotonic() - start:.1f} s)'
        self.comparison.expect_catalog()
        with open(self.bench.directory / 'steps', 'a') as progress:
            print(self.history[-1], file=progress)
        self.counts[step.__name__] += 1
        return True

    @contextlib.contextmanager
    def reporting(self, summary):
        """Real timing does not replay, so a failure lists the steps and keeps the directories."""
        try:
            yield
        except (Exception, KeyboardInterrupt) as failure:
            self.bench.keep_evidence()
            steps = '\n    '.join([f'{failure}, at the end of:', summary, *self.history])
            raise (CheckFailed if isinstance(failure, CheckFailed) else RuntimeError)(steps) from failure
