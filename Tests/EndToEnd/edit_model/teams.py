"""Steps of the lifetime test that teams take beyond edits: archives, imports, tags, locks, retention and mirrors."""
import dataclasses
import io
import tarfile
import zipfile
from concurrent.futures import ThreadPoolExecutor

from calls import call
from client import REFUSED, Client
from cluster import expect_in_time
from daemon import expect
from dataset_model import DEFAULT, WIDE_CODE
from datasets.checks_edits import put
from edit_model.comparison import expect_equal
from edit_model.inputs import DIRECTORIES, is_bulk
from edit_model.model import Attributes, Change, Dataset, applied, attributes_of, without_attributes
from s3_requests import S3Client, etag_of, etag_of_parts, metadata_headers
from trees import read_tree, synchronize


class Teams:
    def __init__(self, sequence, installation, bucket):
        self._sequence, self._installation, self._bucket = sequence, installation, bucket
        self._comparison, self._service = sequence.comparison, sequence.comparison.service
        self._inputs, self._random, self._bench = sequence.inputs, sequence.inputs.random, sequence.bench
        # The only dataset with locks, because they would refuse the other steps' policy changes.
        self._vault = None

    @property
    def steps(self):
        return [
            self.put_archive, self.import_directory, self.import_bucket, self.tag_object, self.tag_committed_object,
            self.import_over_object, self.lock_version, self.apply_retention, self.mirror_and_back,
            self.write_in_parallel, self.upload_in_one_request]

    def upload_in_one_request(self, dataset):
        """A tar stream and then a file, through `/add/NAME/PATH`."""
        folder, files = self._new_files()
        self._comparison.make_way(dataset, [folder])
        self._service.upload('POST', f'/add/{dataset.name}/{folder}?format=tar', _pack('tar', files))
        self._comparison.record_edit(dataset, None, [Change(folder + name, data) for name, data in files.items()])
        path, content = self._inputs.file_path(), bytes(self._inputs.new_content())
        self._comparison.make_way(dataset, [path])
        self._service.upload('PUT', f'/add/{dataset.name}/{path}', content)
        self._comparison.record_edit(dataset, None, [Change(path, content)])
        self._comparison.expect_stored({path: content}, dataset.redundancy)
        return f'upload {dataset.name}/{folder} and {path} in one request each'

    def write_in_parallel(self, dataset):
        """Small objects through all servers, which forward them, and parts that share a shard on one."""
        prefix, write = self._inputs.new_name('d2/parallel'), self._service.s3_write
        changes = [self._inputs.object(f'{prefix}-{number}', self._random.randbytes(500)) for number in range(40)]
        path, parts = f'{dataset.name}/{prefix}-parts', [self._inputs.first_part() for _ in range(3)]
        upload = write(S3Client.begin_upload, path, {})

        def put_object(change):
            headers = metadata_headers(change.attributes.metadata)
            write(S3Client.request, 'PUT', f'{dataset.name}/{change.path}', headers=headers, body=change.content)

        def put_parts(s3):
            list(pool.map(lambda number: s3.put_part(path, upload, number + 1, parts[number]), range(len(parts))))

        with ThreadPoolExecutor(9) as pool:
            list(pool.map(put_object, changes))
            write(put_parts)
        write(S3Client.complete_upload, path, upload, parts)
        changes.append(Change(f'{prefix}-parts', b''.join(parts), Attributes(etag_of_parts(parts), {})))
        self._comparison.record_edit(dataset, 's3', changes)
        self._comparison.expect_bucket(dataset, [change.path for change in changes[-3:]])
        return f'write {dataset.name}/{prefix}-* in parallel'

    # Archives and imports

    def put_archive(self, dataset):
        folder, files = self._new_files()
        kind = self._random.choice(['tar', 'zip'])
        (archive := self._bench.directory / f'archive.{kind}').write_bytes(_pack(kind, files))
        self._comparison.make_way(dataset, [folder])
        self._service.cli('put', '--format', kind, archive, f'{dataset.name}/{folder[:-1]}')
        self._comparison.record_edit(dataset, None, [Change(folder + name, data) for name, data in files.items()])
        return f'put a {kind} archive into {dataset.name}/{folder}'

    def import_directory(self, dataset):
        folder, files = self._new_files()
        source = synchronize(self._installation.share / self._inputs.new_name('export'), files)
        changes = [Change(folder + name, data) for name, data in files.items()]
        return self._import(f'file://{source}/', dataset, folder, changes)

    def import_bucket(self, dataset):
        (folder, files), prefix = self._new_files(), self._inputs.new_name('prefix')
        self._bucket.files |= {f'{prefix}/{name}': data for name, data in files.items()}
        changes = [Change(folder + name, data, Attributes(etag_of(data), {})) for name, data in files.items()]
        return self._import(f's3://b/{prefix}/', dataset, folder, changes)

    def import_over_object(self, dataset):
        """A share has no attributes, so an import of the same bytes keeps those of the object."""
        change = self._inputs.object()
        self._sequence.writes.store(dataset, change)
        self._service.change('POST', '/drafts/commit', name=dataset.name, draft='s3')
        self._comparison.record_commit(dataset, 's3')
        (source := self._installation.share / self._inputs.new_name('object')).write_bytes(change.content)
        self._service.cli('import', f'file://{source}', f'{dataset.name}/{change.path}')
        self._comparison.record_edit(dataset, None, [change])
        self._comparison.expect_bucket(dataset, [change.path])
        return f'import the content of {dataset.name}/{change.path}'

    def _import(self, source, dataset, folder, changes):
        """The repetition must change nothing."""
        words = ['--delete'] * self._inputs.chance(0.3)
        self._comparison.make_way(dataset, [folder])
        for _ in range(self._random.randint(1, 2)):
            self._service.cli('import', *words, source, f'{dataset.name}/{folder[:-1]}')
            self._comparison.record_edit(dataset, None, [Change(folder[:-1])] * len(words) + changes)
        self._comparison.expect_bucket(dataset, [changes[0].path] * (changes[0].path in dataset.view('s3')))
        return f'import {words} {source} into {dataset.name}/{folder}'

    def _new_files(self):
        names = {f'f{self._random.randrange(4)}' for _ in range(3)}
        return self._random.choice(DIRECTORIES[1:]), {name: self._inputs.new_content() for name in sorted(names)}

    # S3 tags

    def tag_object(self, dataset):
        """Tags an object that is not committed yet."""
        change, tags = self._inputs.object(), {'stage': self._inputs.new_name('stage')}
        self._sequence.writes.store(dataset, change)
        self._service.s3_write(S3Client.put_tags, f'{dataset.name}/{change.path}', tags)
        tagged = dataclasses.replace(change, attributes=dataclasses.replace(change.attributes, tags=tags))
        self._comparison.record_edit(dataset, 's3', [tagged])
        self._comparison.expect_bucket(dataset, [change.path])
        return f'S3 PUT and tag {dataset.name}/{change.path}'

    def tag_committed_object(self, dataset):
        """A tag applies to the content that it was set on, so it does not undo a later write."""
        drafted = applied(dataset.drafts.get('s3', []), {})
        if not (keys := sorted(key for key in dataset.view('s3') if not is_bulk(key) and key not in drafted)):
            return None
        key, tags = self._random.choice(keys), {'stage': self._inputs.new_name('stage')}
        self._service.s3_write(S3Client.put_tags, f'{dataset.name}/{key}', tags)
        outcome = self._random.choice(['replace', 'remove'] + ['keep'] * 2 * bool(attributes_of(dataset.view()[key])))
        dataset.drafts.setdefault('s3', [])
        if outcome == 'keep':
            content = dataset.view()[key]
            attributes = dataclasses.replace(attributes_of(content), tags=tags)
            self._comparison.record_edit(dataset, 's3', [Change(key, bytes(content), attributes)])
        elif outcome == 'remove':
            self._service.cli('rm', f'{dataset.name}/{key}')
            self._comparison.record_edit(dataset, None, [Change(key)])
        else:
            change = Change(key, self._inputs.new_content())
            put(self._service.endpoint().api, {'file': change.content}, name=dataset.name, target=key)
            self._comparison.record_edit(dataset, None, [change])
        self._comparison.expect_bucket(dataset, [key] * (outcome != 'remove'))
        self._service.change('POST', '/drafts/commit', name=dataset.name, draft='s3')
        self._comparison.record_commit(dataset, 's3')
        self._comparison.expect_bucket(dataset, [key] * (outcome != 'remove'))
        return f'tag and then {outcome} {dataset.name}/{key}'

    # Locks and retention

    def lock_version(self, _):
        """A locked version gains redundancy, but neither loses any nor can be removed."""
        writes, management = self._sequence.writes, self._sequence.management
        if not (vault := self._vault):
            self._vault = vault = Dataset('vault', DEFAULT)
            self._comparison.datasets.append(vault)
            writes.create(vault, is_large=False, option=DEFAULT)
        writes.put_files(vault, None)
        reference = f'{vault.name}@{vault.live[-1]}'
        self._service.cli('dataset', 'lock', reference, '--for', '30d')
        vault.newest.is_locked = True
        if self._inputs.chance(0.6):
            self._service.cli('dataset', 'set', vault.name, *WIDE_CODE.flags)
            vault.set_policy(WIDE_CODE)
        for words in ['dataset', 'rm', '--now', reference], ['pin', 'update', reference, '--rmin', 1, '--rmax', 1]:
            _, error = self._service.cli(*words, status=REFUSED)
            expect('lock' in error, '%s failed for another reason: %s', words, error)
        writes.put_files(vault, None)
        return f'lock {reference}, and {management.prune(vault)}'

    def apply_retention(self, dataset):
        count = self._random.randint(1, 2)
        if not (numbers := dataset.prunable(count)):
            return None
        self._service.cli('dataset', 'set', dataset.name, '--keep-last', count)
        dataset.remove(numbers, is_permanent=False)

        def find():
            listed = sorted(line['version'] for line in self._service.get(f'/catalog/{dataset.name}/versions'))
            return None if listed == dataset.live else f'{dataset.name} has the versions {listed}'
        expect_in_time(find)
        self._service.cli('dataset', 'set', dataset.name, '--no-retention')
        return f'let {dataset.name} keep its last {count}'

    # Mirrors

    def mirror_and_back(self, dataset):
        """A standby gets the newest version and a write, which returns with a failback."""
        if dataset.live[-1] != dataset.last_number:
            return None
        if 's3' in dataset.drafts:
            self._service.change('POST', '/drafts/commit', name=dataset.name, draft='s3')
            self._comparison.record_commit(dataset, 's3')
        main, change = self._service.endpoint().api, Change(self._inputs.file_path(), self._inputs.new_content())
        client, token = Client(self._bench, main), self._installation.token_file
        with self._bench.daemon() as standby:
            client.run(
                'mirror', '--latest', '--from', main.url, '--from-token-file', token, '--to', standby.api.url,
                dataset.name)
            root = call(standby.api, 'GET', '/resolve', ref=dataset.name).json['root']
            expect_equal('the mirror', read_tree(standby.api, root), without_attributes(dataset.view()), False)
            put(standby.api, {'file': change.content}, name=dataset.name, target=change.path)
            client.run(
                'mirror', '--latest', '--from', standby.api.url, '--to', main.url, '--to-token-file', token,
                dataset.name)
        self._comparison.record_edit(dataset, None, [change])
        keys = [key for key, content in dataset.newest.tree.items() if attributes_of(content) and not is_bulk(key)]
        self._comparison.expect_bucket(dataset, keys, dataset.last_number)
        return f'mirror {dataset.name}, write {change.path} there, and mirror back'


def _pack(kind, files):
    output = io.BytesIO()
    if kind == 'zip':
        with zipfile.ZipFile(output, 'w', zipfile.ZIP_DEFLATED) as archive:
            for name, data in files.items():
                archive.writestr(name, data)
    else:
        with tarfile.open(fileobj=output, mode='w:gz') as archive:
            for name, data in files.items():
                member = tarfile.TarInfo(name)
                member.size = len(data)
                archive.addfile(member, io.BytesIO(data))
    return output.getvalue()
