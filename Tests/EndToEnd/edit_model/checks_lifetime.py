"""The lifetime test: teams, hardware and the operator take random steps on one ageing installation.

The seed determines the steps, but neither their timing nor the placement of shards.
"""
import contextlib
import functools
import os
import random

from catalog import mark
from daemon import Daemon, expect
from dataset_model import REDUNDANCIES, WIDE_CODE
from edit_model.access import Access
from edit_model.advice import Advice
from edit_model.continuity import Continuity
from edit_model.disks import Disks
from edit_model.growing_installation import GrowingInstallation
from edit_model.growth import Growth
from edit_model.hardware import Hardware
from edit_model.inputs import CompressibleInputs
from edit_model.installation import Installation
from edit_model.judges import Judges
from edit_model.maintenance import Maintenance
from edit_model.moves import Moves
from edit_model.recoveries import Recoveries
from edit_model.runbooks import Runbooks
from edit_model.sequence import Sequence
from edit_model.teams import Teams
from imports.sources import Source
from releases.checks_release import released_daemon
from standing import CORRUPTION, DISK_FAULTS, expects_errors

# The reduced form. With its fixed seed, each of these steps applies.
SHORT_SEED = 1
SHORT_STEPS = [
    'put_objects', 'commit', 'import_directory', 'add_team', 'change_during_write', 'lock_version',
    'server_misses_the_log', 'set_compression', 'import_bucket', 'tag_committed_object',
    'replace_token', 'prune', 'adopt_disks',
    'change_during_write', 'recover_in_place', 'commit_during_writes', 'upload_in_one_request', 'write_to_foreign_name']
# The steps that run on the previous release before its upgrade.
RELEASE_STEP_COUNT = 15


class Lifetime:
    def __init__(self, bench, installation, bucket, generator):
        self._installation, self._random = installation, generator
        self.sequence = sequence = Sequence(
            bench, installation, installation.endpoints, CompressibleInputs(generator, [*REDUNDANCIES, WIDE_CODE]),
            Disks(lambda: [disk.path for disk in installation.disks]))
        advice, runbooks = Advice(bench, installation), Runbooks(bench, installation)
        access = Access(sequence)
        hardware = Hardware(sequence, installation, advice)
        self._judges = judges = Judges(sequence, installation, hardware, access)
        self._maintenance = Maintenance(sequence, installation, runbooks, hardware, judges)
        self._recoveries = Recoveries(sequence, installation, runbooks, hardware, access, judges)
        self._teams = Teams(sequence, installation, bucket)
        added = [sequence.management.set_compression, *self._teams.steps, *access.steps]
        self._ordinary = sequence.weights | dict.fromkeys(added, 3)
        disruptive = hardware.steps + self._maintenance.steps + self._recoveries.steps + judges.steps
        disruptive += Moves(sequence, installation, hardware, self._maintenance, judges).steps
        disruptive += Continuity(sequence, installation, runbooks, hardware, self._maintenance, self._recoveries).steps
        self._weights = self._ordinary | dict.fromkeys(map(self._healed, disruptive), 1)

    def begin(self):
        for name, endpoint in zip(['alpha', 'beta'], self._installation.endpoints.values()):
            self.sequence.create(name, WIDE_CODE, endpoint, is_option=False)
        self.sequence.perform(self._recoveries.back_up)

    def upgrade(self):
        """Ages the release, and upgrades it."""
        for step in self._random.choices([*self._ordinary], [*self._ordinary.values()], k=RELEASE_STEP_COUNT):
            self.sequence.perform(step)
        self.sequence.perform(self._healed(self._maintenance.upgrade))

    def take_named_steps(self, names):
        steps = {step.__name__: step for step in self._weights}
        for name in names:
            expect(name in steps, 'there is no step %s', name)
            applied = any(self._perform(steps[name], dataset) for dataset in self.sequence.datasets)
            expect(applied, '%s does not apply; select another seed', name)

    def take_random_steps(self, count):
        """Every kind of step is dealt once if `count` allows. One that does not apply is tried again later."""
        kinds = list(self._weights)
        pending = kinds + self._random.choices(kinds, list(self._weights.values()), k=max(0, count - len(kinds)))
        self._random.shuffle(pending)
        while count:
            step = pending.pop(0)
            if self._perform(step):
                count -= 1
            else:
                pending.insert(min(5, len(pending)), step)
                # Some other step must change the datasets, or the last ones would never apply.
                if len(pending) <= 5:
                    self._perform(self._random.choice(list(self._ordinary)))

    def finish(self):
        self.sequence.history.append('finish')
        self._judges.after_healing()
        for dataset in self.sequence.comparison.datasets:
            self.sequence.comparison.expect_protected(dataset)

    @property
    def summary(self):
        counts = self.sequence.counts
        unused = [step.__name__ for step in self._weights if not counts[step.__name__]]
        return (f'{counts.total()} steps: {", ".join(f"{name} {count}" for name, count in sorted(counts.items()))}; '
                f'{len(unused)} kinds did not run')

    def _perform(self, step, dataset=None):
        applied = self.sequence.perform(step, dataset)
        self._installation.protection.end_excuses()
        return applied

    def _healed(self, step):
        replaces_state = step in self._recoveries.steps_of_several_servers

        @functools.wraps(step)
        def perform(dataset):
            with self._installation.protection.paused() if replaces_state else contextlib.nullcontext():
                description = step(dataset)
                self.sequence.history[-1] = f'{description}, and then healing'
                self._judges.after_healing()
            return description
        return perform


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('full', reduced=True, timeout=3600)
def an_ageing_installation_agrees_with_its_model(bench):
    _run(bench, bench.options.daemon)


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('full', release_build=True, timeout=3600)
def an_installation_of_the_previous_release_is_upgraded_and_ages(bench):
    _run(bench, released_daemon())


def _run(bench, program):
    Daemon.longest_poll_seconds = 1
    generator = bench.scaled(bench.random, reduced=random.Random(SHORT_SEED))
    # With the short grace period, the files of an absent disk are repaired elsewhere and become surplus afterwards.
    grace = generator.choice(['2s', '5m'])
    with Source({}) as bucket, Installation(bench, bucket, grace, program) as installation:
        lifetime = Lifetime(bench, installation, bucket, generator)
        sequence, endpoints = lifetime.sequence, installation.balanced or installation.endpoints.values()
        with sequence.reporting(f'grace period {grace}'), sequence.comparison.service.through(endpoints):
            lifetime.begin()
            if program != bench.options.daemon:
                lifetime.upgrade()
            with installation.protection:
                if names := os.environ.get('LIFETIME_STEPS'):
                    lifetime.take_named_steps(names.split(','))
                elif bench.is_reduced:
                    lifetime.take_named_steps(SHORT_STEPS)
                else:
                    lifetime.take_random_steps(bench.options.steps)
                lifetime.finish()
    bench.note = '' if bench.is_reduced else lifetime.summary


@expects_errors(DISK_FAULTS)
@mark('full', reduced=True, timeout=3600)
def a_growing_installation_is_protected_by_default(bench):
    Daemon.longest_poll_seconds = 1
    generator = bench.scaled(bench.random, reduced=random.Random(SHORT_SEED))
    grace = generator.choice(['2s', '5m'])
    with GrowingInstallation(bench, grace) as installation:
        growth = Growth(bench, installation, generator)
        with growth.sequence.reporting(f'grace period {grace}'), installation.protection, growth.conversions:
            if bench.is_reduced:
                growth.take_short_steps()
            else:
                growth.take_random_steps(bench.options.steps)
            expect(growth.conversions.count, 'no conversion was seen')
    bench.note = growth.summary


CHECKS = [
    an_ageing_installation_agrees_with_its_model, an_installation_of_the_previous_release_is_upgraded_and_ages,
    a_growing_installation_is_protected_by_default]
