"""Compares the daemons with the model, and records the results of writes in the model."""
import dataclasses

from calls import Refused
from cluster import expect_in_time
from daemon import CheckFailed, expect
from edit_model.disks import is_traceable
from edit_model.inputs import is_bulk
from edit_model.model import Version, applied, attributes_of, option_of
from s3_requests import S3Client, metadata_of


def expect_equal(what, found, wanted, shows_values=True):
    """Compares two dictionaries."""
    keys = [key for key in sorted(found.keys() | wanted.keys()) if found.get(key) != wanted.get(key)]
    if keys:
        key = keys[0]
        values = (found.get(key), wanted.get(key)) if shows_values else (_size(found, key), _size(wanted, key))
        expect(False, '%s: %d differ, such as %s: found %s, expected %s', what, len(keys), key, *values)


def _size(tree, path):
    return f'{len(tree[path])} bytes' if path in tree else 'no file'


def _markers(tree):
    """The bytes that identify the attributes of a tree on the disks."""
    return {
        f'the attributes of {path}': attributes_of(content).metadata['marker'].encode()
        for path, content in tree.items() if attributes_of(content) and attributes_of(content).metadata}


class Comparison:
    def __init__(self, service, datasets, disks=None):
        """Without `disks`, the daemon is standalone and redundancy is not compared."""
        self.service, self.datasets, self.disks = service, datasets, disks
        # Datasets that the model does not describe.
        self.other_names = set()

    # Contents

    def expect_catalog(self):
        names = sorted(entry['name'] for entry in self.service.get('/catalog') if entry['name'] not in self.other_names)
        expect(names == sorted(dataset.name for dataset in self.datasets), 'the datasets are %s', names)
        for dataset in self.datasets:
            self.expect_listings(dataset)

    def expect_listings(self, dataset):
        for is_removed in False, True:
            listed = self._versions(dataset, removed=is_removed)
            versions = {n: version for n, version in dataset.versions.items() if version.is_removed == is_removed}
            expect_equal(
                f'the {"removed " * is_removed}versions of {dataset.name}',
                {n: (line['pin']['root'], set(line['tags']), 'locked_until' in line) for n, line in listed.items()},
                {n: (version.root, version.tags, version.is_locked) for n, version in versions.items()})
            if self.disks:
                expect_equal(
                    f'the redundancy of the versions of {dataset.name}',
                    {n: line['pin']['redundancy'] for n, line in listed.items()},
                    {n: version.redundancy.description for n, version in versions.items()})
        entry, = self.service.get('/catalog/' + dataset.name)
        drafts = sorted(entry.get('drafts') or [])
        expect(drafts == sorted(dataset.drafts), '%s has the drafts %s', dataset.name, drafts)
        compresses = entry['policy'].get('compress', False)
        expect(dataset.compresses in (None, compresses), 'the compression of %s is %s', dataset.name, compresses)
        if self.disks:
            found, wanted = entry['policy'].get('redundancy'), dataset.redundancy.description
            expect(found == wanted, 'the policy of %s is %s, expected %s', dataset.name, found, wanted)

    def expect_version(self, dataset, number):
        version = dataset.versions[number]
        expect_equal(f'the files of {dataset.name}@{number}', self.service.tree(version.root), version.tree, False)

    def expect_bucket(self, dataset, keys=(), number=None):
        """Compares the listing, and downloads `keys`."""
        bucket, objects = f'{dataset.name}--{number}' if number else dataset.name, dataset.objects(number)
        listed = {key: item for key, item in self.service.s3_read(S3Client.objects, bucket).items() if key[-1] != '/'}
        expect_equal(
            f'the listing of the bucket {bucket}',
            # The ETag of a file without attributes is its CID, which is longer than an MD5.
            {key: (int(item['Size']), item['ETag'].strip('"') if len(item['ETag']) < 42 else None)
             for key, item in listed.items()},
            {key: (len(content), attributes and attributes.etag) for key, (content, attributes) in objects.items()})
        for key in keys:
            content, attributes = objects[key]
            response = self.service.s3_read(S3Client.request, 'GET', f'{bucket}/{key}')
            expect(response.body == content, '%s/%s has other content', bucket, key)
            found = metadata_of(response)
            expect(found == (attributes.metadata if attributes else {}), '%s/%s has %s', bucket, key, found)
            is_tagged = 'x-amz-tagging-count' in response.headers
            tags = self.service.s3_read(S3Client.tags, f'{bucket}/{key}') if is_tagged else {}
            expect(tags == (attributes.tags if attributes else {}), '%s/%s has the tags %s', bucket, key, tags)

    def expect_everything(self):
        self.expect_catalog()
        for dataset in self.datasets:
            for number in dataset.live:
                self.expect_version(dataset, number)
            self.expect_bucket(dataset, [key for key in dataset.view('s3') if not is_bulk(key)])
            self.expect_bucket(dataset, number=dataset.live[len(dataset.live) // 2])

    # Redundancy

    def expect_stored(self, items, redundancy):
        """The bytes of a write that has just been acknowledged must have this redundancy already."""
        shortfall = self._shortfall(items, redundancy)
        expect(not shortfall, 'a write was acknowledged too early: %s', shortfall)

    def expect_protected(self, dataset):
        """Drafts and parts must reach the dataset's redundancy, and each version and its attributes their own."""
        items = {f'part {n}': part for n, part in enumerate(dataset.upload.parts, 1)} if dataset.upload else {}
        for draft, changes in dataset.drafts.items():
            tree = applied(changes, {})
            items |= {f'{path} in the draft {draft}': content for path, content in tree.items()} | _markers(tree)
        expect_in_time(lambda: self._shortfall(items, dataset.redundancy))
        for number in dataset.live:
            version = dataset.versions[number]
            expect_in_time(lambda: self._weak_shard(version.root, version.redundancy))
            expect_in_time(lambda: self._shortfall(_markers(version.amended or version.tree), version.redundancy))

    def _shortfall(self, items, redundancy):
        """`items`: {description: bytes}."""
        items = {name: data for name, data in items.items() if is_traceable(data)}
        for name, found in zip(items, self.disks.tolerated_failures(items.values())) if self.disks else ():
            if found < redundancy.tolerated_failures:
                return f'{name} survives {found} failures, but the redundancy is {redundancy.description}'
        return None

    def _weak_shard(self, root, redundancy):
        for shard in self.service.get('/shards/' + root)[0]['shards']:
            holders = [holder for holder in shard['peers'] if holder['state'] == 'stored']
            fragments = {holder['fragment'] for holder in holders if 'fragment' in holder}
            replicas = [holder for holder in holders if 'fragment' not in holder]
            data_count = int(shard.get('erasure', '1').partition('+')[0])
            if max(len(replicas) - 1, len(fragments) - data_count) < redundancy.tolerated_failures:
                return f'shard {shard["number"]} of {root} has {shard["peers"]}, but needs {redundancy.description}'
        return None

    # The order of writes

    def make_way(self, dataset, paths):
        """Commits the objects that may hide a new version at these paths. Returns whether there were any."""
        if not dataset.may_hide(paths):
            return False
        self.service.change('POST', '/drafts/commit', name=dataset.name, draft='s3')
        self.record_commit(dataset, 's3')
        return True

    def prepare_commit(self, dataset, draft):
        """Returns the parameters with which the commit of a draft must succeed."""
        parameters = {'name': dataset.name, 'draft': draft}
        if draft != 's3':
            self.make_way(dataset, [change.path for change in dataset.drafts[draft]])
        if not dataset.may_conflict(draft):
            return parameters
        if dataset.conflicts(draft):
            self.expect_refusal('commit-conflict', '/drafts/commit', **parameters)
        return parameters | {'overwrite': 'true'}

    def expect_refusal(self, code, path, /, **parameters):
        try:
            self.service.change('POST', path, **parameters)
        except Refused as refusal:
            expect(refusal.status == 409 and code.encode() in refusal.body, 'the refusal is not %s: %s', code, refusal)
        else:
            raise CheckFailed(f'{path} {parameters} has succeeded instead of getting {code}')

    # Acknowledged writes. `minimum` replaces the dataset's redundancy if that changed during the write.

    def record_version(self, dataset, tree, option=None, minimum=None):
        """A write creates one version, or none if the root stays the same. `option` is its redundancy option."""
        number, line = max(self._versions(dataset).items())
        dataset.redundancy, tree = option or dataset.redundancy, dataset.inheriting(tree)
        if number != dataset.last_number + 1:
            expect(dataset.live and number == dataset.live[-1] and tree == dataset.view(),
                   '%s should have version %d, but the newest is %d', dataset.name, dataset.last_number + 1, number)
            dataset.newest.redundancy, dataset.newest.amended = option or dataset.newest.redundancy, tree
            return
        root = line['pin']['root']
        if self.disks and not self.service.is_disrupted:
            shard = self._weak_shard(root, minimum or dataset.redundancy)
            expect(not shard, '%s@%d was acknowledged too early: %s', dataset.name, number, shard)
        dataset.versions[number], dataset.last_number = Version(tree, root, dataset.redundancy), number
        self.expect_version(dataset, number)

    def record_edit(self, dataset, draft, changes, minimum=None):
        if draft:
            tree = dataset.view()
            dataset.drafts.setdefault(draft, []).extend(
                dataclasses.replace(change, basis=(dataset.newest.root, tree.get(change.path))) for change in changes)
        else:
            self.record_version(dataset, applied(changes, dataset.view()), option_of(changes), minimum)

    def record_commit(self, dataset, draft, count=None, minimum=None):
        self.record_version(dataset, *dataset.commit(draft, count), minimum)

    def _versions(self, dataset, **parameters):
        return {line['version']: line for line in self.service.get(f'/catalog/{dataset.name}/versions', **parameters)}
