"""The lifetime of an installation that names no redundancy, and grows from one disk to several servers."""

import functools

from edit_model.automatic import AutomaticComparison, AutomaticJudges
from edit_model.faults import Faults
from edit_model.inputs import Inputs
from edit_model.outages import Outages
from edit_model.sequence import Sequence
from edit_model.teams import Teams
from protection.conversions import Conversions
from protection.holdings import Holdings

# One step in so many is an outage or a kill.
OUTAGE_PERIOD = 5


class Growth:
    def __init__(self, bench, installation, generator):
        self._installation, self._random = installation, generator
        self.sequence = sequence = Sequence(
            bench,
            installation,
            installation.endpoints,
            Inputs(generator),
            Holdings(installation.folders),
            AutomaticComparison,
        )
        self.conversions = Conversions(Holdings(installation.folders).shards)
        self._judges = AutomaticJudges(sequence, installation, self.conversions)
        self._outages = Outages(sequence, installation, self._judges)
        writes, management, races = sequence.writes, sequence.management, sequence.races
        teams = Teams(sequence, installation, bucket=None)
        repeatable = [writes.add, writes.put, writes.move, writes.copy, writes.put_objects, writes.multipart]
        repeatable += [writes.commit, management.compact]
        self._faults = Faults(installation, installation.endpoints, sequence.comparison, sequence.inputs, repeatable)
        # The usual steps, without those that name a redundancy or need a setting.
        usual = repeatable + [writes.remove, writes.delete_object, races.commit_during_writes]
        usual += [management.discard, management.prune, management.remove_version, management.restore]
        usual += [management.tag, management.rename]
        self._weights = {step: sequence.weights[step] for step in usual} | dict.fromkeys(
            [teams.upload_in_one_request, teams.write_in_parallel, teams.put_archive, teams.apply_retention], 2
        )

    def take_short_steps(self):
        """Converts one replica to a code, and the code 4+2 to 2+2."""
        writes, outages = self.sequence.writes, self._outages
        self._judges.create('set0')
        self._use(writes.put_objects)
        self._grow(self._add_disks(5))
        self._disrupt(outages.disk_outage, self.sequence.datasets[-1])
        self._become_cluster()
        self._grow(self._add_server(3))
        self._grow(self._add_server(3))
        self._disrupt(outages.server_outage, self.sequence.datasets[-1])

    def take_random_steps(self, count):
        """Spreads the steps over the stages, each of which begins with real failures.

        A server gets at least three disks, because with fewer no choice would be as strong as the first server's code.
        """
        choose = self._random.choice
        stages = [self._add_disks(count) for count in choose([(1, 2), (1, 4), (2, 3), (3, 2), (5, 1)])]
        stages += [self._add_server(choose([3, 4, 5])), self._add_server(choose([3, 4]))]
        stages.append(choose([self._add_disks(1), self._add_server(3)]))
        self._judges.create('set0')
        self._work(share := count // (len(stages) + 1))
        for number, stage in enumerate(stages):
            if number == 2:
                self._become_cluster()
            self._grow(stage)
            for step in self._outages.steps:
                self._disrupt(step)
            self._work(share)
        self._judges.after_healing()

    @property
    def summary(self):
        sizes = '+'.join(str(len(server.disks)) for server in self._installation.peers)
        return f'{self.sequence.counts.total()} steps, {sizes} disks, {self.conversions.count} conversions'

    def _work(self, count):
        while count:
            if self._random.randrange(OUTAGE_PERIOD):
                count -= self._use(self._random.choices(list(self._weights), list(self._weights.values()))[0])
            else:
                count -= self._disrupt(self._random.choice([*self._outages.steps, self._crash]))

    def _use(self, step, dataset=None):
        self._excuse_sharing()
        return self.sequence.perform(step, dataset)

    def _excuse_sharing(self):
        """A shard follows the datasets that share it, so users can make it return to another dataset's policy."""
        forms = {dataset.redundancy.form for dataset in self.sequence.datasets}
        self.conversions.excuse(forms if len(forms) > 1 else [])

    def _crash(self, dataset):
        self._excuse_sharing()
        return self._faults.crash(dataset)

    def _disrupt(self, step, dataset=None):
        @functools.wraps(step)
        def perform(dataset):
            self._judges.await_idleness()
            self.conversions.expect_no_return()
            self.conversions.excuse([])
            if description := step(dataset):
                self.sequence.history[-1] = f'{description}, and then healing'
                self._judges.after_healing()
            return description

        return self.sequence.perform(perform, dataset)

    def _grow(self, change):
        """A write does not wait for the conversions. Afterwards, a new dataset gets the new choice."""

        def grow(dataset):
            description = change()
            self.sequence.writes.put(dataset)
            self._judges.after_growth()
            return description

        self._disrupt(grow)
        self._judges.create(f'set{len(self.sequence.datasets)}')

    def _become_cluster(self):
        def become_cluster(_):
            self._installation.become_cluster()
            return 'become a cluster'

        self._disrupt(become_cluster)

    def _add_disks(self, count):
        def change():
            self._installation.add_disks(server := self._installation.peers[-1], count)
            return f'add {count} disks to {server.name}'

        return change

    def _add_server(self, disk_count):
        def change():
            self._installation.add_server(disk_count)
            return f'add a server with {disk_count} disks'

        return change
