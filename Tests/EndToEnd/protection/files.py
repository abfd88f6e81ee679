"""Follows the protection of acknowledged files through a merge, duplicate blocks, a commit and a prune."""

from cluster import MIB
from daemon import eventually, expect
from protection.holdings import LOST
from protection.tolerances import weakest
from s3_requests import S3Client

# A merge takes at least eight writes, so neither those before the outage nor those during it suffice.
OBJECT_COUNT = 5
OBJECT_BYTES = 100_000
# Each has one block, because a node would keep its shard on the disks. Every edit copies the small one.
FILE_BYTES = {'first': 200_000, 'second': 200_000, 'small': 5000}


class FileWatch:
    """Compares what each file survives, judged from the disks, with what it did when it was acknowledged."""

    def __init__(self, holdings, attainable):
        """`attainable`: the tolerance that the policy can get. A file need not keep more."""
        self._holdings, self._attainable = holdings, attainable
        # {name: (content, the tolerance that it must keep)}
        self._files = {}

    def follow(self, name, content):
        (found,) = self._holdings.tolerances([content])
        expect(found != LOST, '%s is on no disk', name)
        self._files[name] = content, weakest([found, self._attainable])

    def expect_kept(self, event):
        tolerances = self._holdings.tolerances([content for content, _ in self._files.values()])
        weakened = [
            f'{name} survived {due}, and now {found}'
            for (name, (_, due)), found in zip(self._files.items(), tolerances)
            if not found.covers(due)
        ]
        expect(not weakened, 'after %s: %s', event, '; '.join(weakened))

    def await_deletion(self, content, event):
        eventually(lambda: self._holdings.tolerances([content]) == [LOST], f'{event} deletes no shard')


class Rewrites:
    """A new dataset whose files are stored before an outage, and are not touched during it."""

    def __init__(self, service, name, watch, generator):
        self._service, self._name, self._watch, self._random = service, name, watch, generator
        self._files = {}
        # Their shards are deleted together with those that the merge and the prune may wrongly release.
        self._overwritten, self._removed = generator.randbytes(OBJECT_BYTES), generator.randbytes(2 * MIB)

    def store(self):
        self._service.s3_write(S3Client.request, 'PUT', self._name)
        self._put('removed', self._removed)
        for path, size in FILE_BYTES.items():
            self._put(path, self._new_content(path, size))
        self._put_object('overwritten', self._overwritten)
        for number in range(OBJECT_COUNT):
            self._put_object(f'old{number}', self._new_content(f'old{number}', OBJECT_BYTES))
        for path, content in self._files.items():
            self._watch.follow(path, content)

    def merge_draft(self):
        for path in ['overwritten', *(f'new{number}' for number in range(OBJECT_COUNT))]:
            self._put_object(path, content := self._new_content(path, OBJECT_BYTES))
            self._watch.follow(path, content)
        self._watch.await_deletion(self._overwritten, 'the merge')
        self._watch.expect_kept('the merge of the draft')

    def add_and_prune_duplicates(self):
        # With exactly the same blocks, the object would get the same shard.
        self._put_object('duplicates/first', self._random.randbytes(MIB) + self._files['first'])
        self._service.change('POST', '/drafts/commit', name=self._name, draft='s3')
        self._put('duplicates/second?no-base=true', self._files['second'])
        for path in 'duplicates', 'removed':
            self._service.change('POST', '/edits/remove', name=self._name, path=path)
        self._service.change('POST', f'/catalog/{self._name}/prune', keep_last=1, keep_for='none')
        self._watch.await_deletion(self._removed, 'the prune')
        self._watch.expect_kept('the prune')
        root = self._service.get('/resolve', ref=self._name)[0]['root']
        expect(self._service.tree(root).items() >= self._files.items(), '%s lacks a file', self._name)

    def _new_content(self, path, size):
        self._files[path] = self._random.randbytes(size)
        return self._files[path]

    def _put(self, path, content):
        self._service.upload('PUT', f'/add/{self._name}/{path}', content)

    def _put_object(self, path, content):
        self._service.s3_write(S3Client.request, 'PUT', f'{self._name}/{path}', body=content)
