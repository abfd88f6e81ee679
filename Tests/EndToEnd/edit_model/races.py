"""Operations that overlap. Each changes the daemons and the model, and returns a description, or None if it does not
apply."""
import concurrent.futures
import contextlib
import time

from calls import Refused
from daemon import CheckFailed, expect
from dataset_model import DEFAULT
from edit_model.inputs import is_bulk
from edit_model.management import undo_window
from edit_model.model import Change, Dataset, option_of


@contextlib.contextmanager
def in_background(function, *arguments, **options):
    """Yields a future, and waits for it when the context ends."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        yield pool.submit(function, *arguments, **options)


def weaker(first, second):
    return min(first, second, key=lambda redundancy: redundancy.tolerated_failures)


class Races:
    def __init__(self, comparison, inputs, writes, management, held_writes):
        self._comparison, self._service, self._inputs = comparison, comparison.service, inputs
        self._random, self._writes, self._management, self._held = inputs.random, writes, management, held_writes

    def change_during_write(self, dataset, begin=None, change=None):
        """A write follows its dataset to a new name, and to a new policy."""
        management = self._management
        begin = begin or self._random.choice(self._held.kinds)
        change = change or self._random.choice([
            management.rename, management.swap, management.set_policy, management.update_newest,
            self._writes.put_with_option])
        before = dataset.redundancy
        if not (write := begin(dataset)):
            return None
        description = change(dataset)
        write.finish()
        write.record(weaker(before, dataset.redundancy))
        self._comparison.expect_bucket(dataset)
        return f'{description}, during {begin.__name__}'

    def removal_during_write(self, _, begin=None):
        """A write fails if its dataset is removed, even if another dataset has taken the name."""
        begin = begin or self._random.choice(self._held.kinds)
        ending = self._random.choice(['removed', 'restorable', 'replaced'])
        dataset = self._create(self._inputs.new_name('doomed'))
        write = begin(dataset)
        self._remove(dataset, is_permanent=ending != 'restorable')
        if ending == 'replaced':
            dataset = self._create(dataset.name)
        try:
            write.finish()
        except Refused as refusal:
            expect(400 <= refusal.status < 500, 'a write to a removed dataset is not a client error: %s', refusal)
        else:
            raise CheckFailed(f'{begin.__name__} succeeded, although its dataset was {ending}')
        if ending == 'restorable':
            self._service.change('POST', f'/catalog/{dataset.name}/restore')
            self._comparison.datasets.append(dataset)
        self._comparison.expect_catalog()
        if ending != 'removed':
            self._remove(dataset, is_permanent=True)
        return f'{dataset.name} {ending} during {begin.__name__}'

    def swap_during_edit(self, dataset):
        """An edit without a body changes the dataset that had the name when it began, or finds nothing to edit."""
        other = self._management.other_dataset(dataset)
        self._comparison.make_way(dataset, dataset.view())
        if not (paths := sorted(path for path in dataset.view().keys() - other.view().keys() if not is_bulk(path))):
            return None
        path = self._random.choice(paths)
        with in_background(self._service.change, 'POST', '/edits/remove', name=dataset.name, path=path) as edit:
            time.sleep(self._random.random() * 0.02)
            description = self._management.swap(dataset, other)
        if isinstance(edit.exception(), Refused) and edit.exception().status == 404:
            return f'{description}, before the removal of {path}'
        edit.result()
        self._comparison.record_edit(dataset, None, [Change(path)])
        return f'{description}, during the removal of {path}'

    def policy_during_commit(self, dataset):
        """The new version has the new redundancy in either order."""
        if not dataset.drafts:
            return None
        draft = self._random.choice(sorted(dataset.drafts))
        parameters = self._comparison.prepare_commit(dataset, draft)
        before = option_of(dataset.drafts[draft]) or dataset.redundancy
        after = self._inputs.other_redundancy(dataset.redundancy)
        with in_background(self._service.change, 'POST', '/drafts/commit', **parameters) as commit:
            time.sleep(self._random.random() * 0.1)
            self._service.change('POST', '/catalog/' + dataset.name, **after.parameters)
        commit.result()
        dataset.set_policy(after)
        self._comparison.record_commit(dataset, draft, minimum=weaker(before, after))
        return f'set {dataset.name} to {after.description}, during the commit of {draft}'

    def commit_during_writes(self, dataset):
        """A commit takes a prefix of a sequence of writes, and leaves the rest in the draft."""
        prefix = self._inputs.new_name('d2/race')
        first, *others = changes = [self._inputs.object(f'{prefix}-{number}') for number in range(6)]
        self._writes.store(dataset, first)
        earlier = len(dataset.drafts['s3'])
        with in_background(lambda: [self._writes.store(dataset, change) for change in others]) as writer:
            root = self._service.change('POST', '/drafts/commit', name=dataset.name, draft='s3')[0]['root']
        writer.result()
        committed = self._service.tree(root)
        count = sum(change.path in committed for change in others)
        self._comparison.record_commit(dataset, 's3', earlier + count)
        self._comparison.expect_bucket(dataset, [change.path for change in changes])
        return f'commit {dataset.name} with {count} of {len(others)} concurrent writes'

    def _create(self, name):
        self._comparison.datasets.append(dataset := Dataset(name, DEFAULT))
        self._writes.create(dataset, is_large=False, option=DEFAULT)
        return dataset

    def _remove(self, dataset, is_permanent):
        self._service.change('DELETE', '/catalog/' + dataset.name, **undo_window(is_permanent))
        self._comparison.datasets.remove(dataset)
