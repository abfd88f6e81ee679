"""Operations that write files. Each changes the daemons and the model, and returns a description, or None if it does
not apply. A client can repeat each of them safely."""
from cluster import MIB
from edit_model.inputs import DIRECTORIES, KIB, LARGE_FILE, is_bulk
from edit_model.model import Attributes, Change, Multipart, below, copied, without_attributes
from s3_requests import S3Client, etag_of_parts, metadata_headers
from trees import synchronize


class Writes:
    def __init__(self, bench, comparison, inputs):
        self._comparison, self._service, self._inputs = comparison, comparison.service, inputs
        self._random, self._sources = inputs.random, bench.directory / 'sources'

    # The client

    def create(self, dataset, is_large, option=None):
        shard_bytes = self._random.choice([1100 * KIB, 3000 * KIB, 20 * MIB])
        self._add(dataset, self._inputs.tree(is_large), option, '--shard-size', shard_bytes)

    def add(self, dataset, option=None):
        start = self._random.choice([dataset.live[-1], self._random.choice(list(dataset.versions))])
        tree = dict(dataset.versions[start].tree)
        if self._inputs.chance(0.3):
            tree = self._random.choice(self._comparison.datasets).view()
        tree |= {self._inputs.file_path(): self._inputs.content() for _ in range(self._random.randrange(3))}
        self._add(dataset, tree, option, *['--no-base'] * self._inputs.chance(0.1))
        return f'add {dataset.name} {option.flags if option else ""}'

    def add_with_option(self, dataset):
        return self.add(dataset, self._inputs.other_redundancy(dataset.redundancy))

    def put(self, dataset):
        return self.put_files(dataset, self._inputs.draft())

    def put_with_option(self, dataset):
        return self.put_files(dataset, None, self._inputs.other_redundancy(dataset.redundancy))

    def draft_with_option(self, dataset):
        return self.put_files(dataset, 'work', self._inputs.other_redundancy(dataset.redundancy))

    def put_files(self, dataset, draft, option=None):
        folder, files = self._random.choice(DIRECTORIES[1:4]), {}
        if self._inputs.chance(0.4):
            # The client omits the blocks that the newest version has.
            files = {rest[1:]: content for rest, content in below(dataset.view(), folder[:-1]).items()}
        *others, new = (f'f{self._random.randrange(4)}' for _ in range(self._random.randint(1, 3)))
        files |= {name: self._inputs.content() for name in others} | {new: self._inputs.new_content()}
        words = ['--draft', draft] * bool(draft) + (option.flags if option else [])
        if not draft:
            self._comparison.make_way(dataset, [folder])
        self._service.cli('put', *words, synchronize(self._sources / 'put', files), f'{dataset.name}/{folder[:-1]}')
        changes = [Change(folder + name, bytes(content), redundancy=option) for name, content in files.items()]
        self._comparison.record_edit(dataset, draft, changes)
        self._comparison.expect_stored({folder + new: files[new]}, dataset.redundancy)
        return f'put {words} {dataset.name}/{folder} {sorted(files)}'

    def _add(self, dataset, tree, option, *words):
        source = synchronize(self._sources / str(self._comparison.datasets.index(dataset)), tree)
        words += ('--chunker', f'size-{self._inputs.chunk_bytes}', *(option.flags if option else ()))
        self._comparison.make_way(dataset, [*tree, *dataset.view()])
        self._service.cli('add', '--name', dataset.name, *words, source)
        self._comparison.record_version(dataset, without_attributes(tree), option)

    # Edits without content

    def remove(self, dataset):
        draft = self._inputs.draft()
        if not (entry := self._inputs.entry(dataset.view(draft))):
            return None
        return self._edit('remove', dataset, draft, [Change(entry[0])], path=entry[0])

    def move(self, dataset):
        tree = dataset.view(draft := self._inputs.draft())
        if not (entry := self._inputs.entry(tree)) or entry[0] == entry[1]:
            return None
        changes = [Change(entry[0]), *copied(tree, *entry)]
        return self._edit('move', dataset, draft, changes, **{'from': entry[0], 'to': entry[1]})

    def copy(self, dataset):
        source = self._random.choice(self._comparison.datasets)
        number = self._random.choice(source.live)
        tree = source.versions[number].tree
        is_large = LARGE_FILE in tree and self._inputs.chance(0.3)
        if not (entry := (LARGE_FILE, self._inputs.file_path()) if is_large else self._inputs.entry(tree)):
            return None
        parameters = {'from': f'{source.name}@{number}/{entry[0]}', 'to': entry[1]}
        return self._edit('copy', dataset, self._inputs.draft(), copied(tree, *entry), **parameters)

    def commit(self, dataset):
        if not dataset.drafts:
            return None
        draft = self._random.choice(sorted(dataset.drafts))
        self._service.change('POST', '/drafts/commit', **self._comparison.prepare_commit(dataset, draft))
        self._comparison.record_commit(dataset, draft)
        self._comparison.expect_bucket(dataset)
        return f'commit {dataset.name} draft={draft}'

    def _edit(self, verb, dataset, draft, changes, **parameters):
        parameters |= {'draft': draft} if draft else {}
        if not draft and dataset.hides(changes):
            self._comparison.expect_refusal('uncommitted-objects', '/edits/' + verb, name=dataset.name, **parameters)
        # The commit can change the source, so the operation is chosen again.
        if not draft and self._comparison.make_way(dataset, [change.path for change in changes]):
            return f'commit {dataset.name} draft=s3, and {getattr(self, verb)(dataset)}'
        self._service.change('POST', '/edits/' + verb, name=dataset.name, **parameters)
        self._comparison.record_edit(dataset, draft, changes)
        return f'{verb} {dataset.name} {parameters}'

    # S3

    def put_objects(self, dataset):
        # Eight writes start a merge.
        changes = [self._inputs.object() for _ in range(self._random.choice([1, 2, 9]))]
        for change in changes:
            self.store(dataset, change)
        self._comparison.expect_stored({change.path: change.content}, dataset.redundancy)
        self._comparison.expect_bucket(dataset, [change.path])
        return f'S3 PUT {dataset.name} {[change.path for change in changes]}'

    def store(self, dataset, change):
        path, headers = f'{dataset.name}/{change.path}', metadata_headers(change.attributes.metadata)
        self._service.s3_write(S3Client.request, 'PUT', path, headers=headers, body=change.content)
        self._comparison.record_edit(dataset, 's3', [change])

    def delete_object(self, dataset):
        if not (keys := sorted(key for key in dataset.view('s3') if not is_bulk(key))):
            return None
        key = self._random.choice(keys)
        self._service.s3_write(S3Client.request, 'DELETE', f'{dataset.name}/{key}')
        self._comparison.record_edit(dataset, 's3', [Change(key)])
        self._comparison.expect_bucket(dataset)
        return f'S3 DELETE {dataset.name}/{key}'

    def multipart(self, dataset):
        """Sends the first part of an upload, or else the second one and completes it."""
        upload = dataset.upload or self.begin_upload(dataset)
        path = f'{dataset.name}/{upload.key}'
        part = self._inputs.content() if upload.parts else self._inputs.first_part()
        upload.parts.append(part)
        self._service.s3_write(S3Client.put_part, path, upload.id, len(upload.parts), part)
        self._comparison.expect_stored({f'a part of {path}': part}, dataset.redundancy)
        if len(upload.parts) == 1:
            return f'S3 begin multipart {path}'
        self._service.s3_write(S3Client.complete_upload, path, upload.id, upload.parts)
        attributes = Attributes(etag_of_parts(upload.parts), upload.metadata)
        self._comparison.record_edit(dataset, 's3', [Change(upload.key, b''.join(upload.parts), attributes)])
        dataset.upload = None
        self._comparison.expect_bucket(dataset, [upload.key])
        return f'S3 complete multipart {path}'

    def begin_upload(self, dataset):
        key, metadata = self._inputs.file_path(), self._inputs.metadata()
        upload = self._service.s3_write(S3Client.begin_upload, f'{dataset.name}/{key}', metadata_headers(metadata))
        dataset.upload = Multipart(key, upload, metadata)
        return dataset.upload
