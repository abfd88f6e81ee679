"""The step that makes an earlier version the newest one again."""
from daemon import expect
from edit_model.management import ONE_REPLICA


class Rollbacks:
    def __init__(self, comparison, inputs):
        self._comparison, self._service, self._inputs = comparison, comparison.service, inputs

    def rollback(self, dataset):
        """The new version must not need the earlier one, so that is often deleted."""
        if len(dataset.live) == 1 or dataset.drafts:
            return None
        number, previous = self._inputs.random.choice(dataset.live[:-1]), dataset.newest
        source, options = dataset.versions[number], self._cid_options(dataset, number)
        self._service.cli('dataset', 'rollback', f'{dataset.name}@{number}')
        # A rollback sends no data, so repair provides the dataset's redundancy afterwards.
        self._comparison.record_version(dataset, source.tree, minimum=ONE_REPLICA)
        # Unlike other writes, it keeps no attributes of the version before it.
        if dataset.newest is previous:
            previous.amended = source.tree
        else:
            dataset.newest.tree = source.tree
        expect(dataset.newest.root == source.root, 'the rollback has the root %s', dataset.newest.root)

        is_deleted = not source.is_protected and self._inputs.chance(0.6)
        if is_deleted:
            self._service.change('DELETE', f'/catalog/{dataset.name}/versions/{number}', keep_for='none')
            dataset.remove([number], is_permanent=True)
        found = self._cid_options(dataset, dataset.live[-1])
        expect(options and found == options, 'the rollback has the CID options %s, not %s', found, options)
        self._comparison.expect_bucket(dataset)
        return f'roll {dataset.name} back to {number}, deleted={is_deleted}'

    def _cid_options(self, dataset, number):
        return self._service.get(f'/catalog/{dataset.name}/versions/{number}')[0].get('cid_options')
