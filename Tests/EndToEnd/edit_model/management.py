"""Operations that change the name, policy or history of a dataset. Each changes the daemons and the model, and returns
a description, or None if it does not apply."""
from client import DONE, PARTIAL
from dataset_model import Redundancy

ONE_REPLICA = Redundancy(['--rmin', 1, '--rmax', 1], {'replicas_min': 1, 'replicas_max': 1}, 0)


def undo_window(is_permanent):
    return {'keep_for': 'none' if is_permanent else '1h'}


class Management:
    def __init__(self, comparison, inputs, writes):
        self._comparison, self._service, self._inputs = comparison, comparison.service, inputs
        self._random, self._writes = inputs.random, writes

    # Names

    def rename(self, dataset, name=None):
        previous, name = dataset.name, name or self._inputs.new_name('renamed')
        self._service.change('POST', f'/catalog/{previous}/rename', to=name)
        dataset.name = name
        return f'rename {previous} to {name}'

    def swap(self, dataset, other=None):
        other = other or self.other_dataset(dataset)
        first, second = dataset.name, other.name
        self.rename(dataset)
        self.rename(other, first)
        self.rename(dataset, second)
        return f'swap {first} and {second}'

    def other_dataset(self, dataset):
        return self._random.choice([other for other in self._comparison.datasets if other is not dataset])

    # Policies

    def set_policy(self, dataset):
        redundancy = self._inputs.other_redundancy(dataset.redundancy)
        self._service.cli('dataset', 'set', dataset.name, *redundancy.flags)
        dataset.set_policy(redundancy)
        return f'set {dataset.name} to {redundancy.description}'

    def update_newest(self, dataset):
        return self.update(dataset, dataset.live[-1], self._inputs.other_redundancy(dataset.redundancy))

    def update_any(self, dataset):
        number = self._random.choice(dataset.live)
        return self.update(dataset, number, self._inputs.other_redundancy(dataset.versions[number].redundancy))

    def update(self, dataset, number, redundancy):
        self._service.cli('pin', 'update', f'{dataset.name}@{number}', *redundancy.flags)
        dataset.update(number, redundancy)
        return f'update {dataset.name}@{number} to {redundancy.description}'

    def await_protection(self, dataset):
        self._comparison.expect_protected(dataset)
        return f'wait for the redundancy of {dataset.name}'

    # Drafts

    def discard(self, dataset, draft=None):
        if not dataset.drafts:
            return None
        draft = draft or self._random.choice(sorted(dataset.drafts))
        self._service.change('DELETE', '/drafts', name=dataset.name, draft=draft)
        del dataset.drafts[draft]
        return f'discard {dataset.name} draft={draft}'

    def discard_weak_draft(self, dataset):
        """A draft that requests one replica has the dataset's redundancy, and does not change the policy."""
        description = self._writes.put_files(dataset, 'weak', ONE_REPLICA)
        self._comparison.expect_listings(dataset)
        return f'{description}, and {self.discard(dataset, "weak")}'

    # History

    def prune(self, dataset):
        count, is_permanent = self._random.randint(1, 2), self._inputs.chance(0.6)
        self._service.change('POST', f'/catalog/{dataset.name}/prune', keep_last=count, **undo_window(is_permanent))
        dataset.remove(dataset.prunable(count), is_permanent)
        return f'prune {dataset.name} to {count}, permanent={is_permanent}'

    def remove_version(self, dataset):
        """Possibly the newest, so that the drafts lie over an older one."""
        number, is_permanent = self._random.choice(dataset.live[-2:]), self._inputs.chance(0.5)
        if len(dataset.live) == 1 or dataset.versions[number].is_protected:
            return None
        self._service.change('DELETE', f'/catalog/{dataset.name}/versions/{number}', **undo_window(is_permanent))
        dataset.remove([number], is_permanent)
        return f'remove {dataset.name}@{number}, permanent={is_permanent}'

    def restore(self, dataset):
        if not (removed := sorted(set(dataset.versions) - set(dataset.live))):
            return None
        number = self._random.choice(removed)
        self._service.change('POST', f'/catalog/{dataset.name}/versions/{number}/restore')
        dataset.versions[number].is_removed = False
        self._comparison.expect_version(dataset, number)
        return f'restore {dataset.name}@{number}'

    def tag(self, dataset):
        number, tag = self._random.choice(dataset.live), self._inputs.new_name('tag')
        self._service.change('PUT', f'/catalog/{dataset.name}/tags/{tag}', version=number)
        dataset.versions[number].tags.add(tag)
        return f'tag {dataset.name}@{number}'

    def set_compression(self, dataset):
        """Later operations overlap with the conversion, so datasets mix both forms."""
        flag = self._random.choice(['--compress', '--compress', '--no-compress'])
        self._service.cli('dataset', 'set', dataset.name, flag)
        dataset.compresses = flag == '--compress'
        return f'set {dataset.name} {flag}'

    def compact(self, _=None):
        words = ['--all'] * self._inputs.chance(0.7)
        # PARTIAL: drafts or repairs hold some shards.
        self._service.cli('compact', *words, status=(DONE, PARTIAL))
        self._comparison.expect_everything()
        return f'compact {words}'
