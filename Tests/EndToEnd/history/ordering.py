"""S3, direct writes, drafts and commits on the same paths, and the judge of their order (RFC 0058)."""
import concurrent.futures
import itertools
import random
import time

from daemon import expect
from datasets.checks_edits import parts
from forms import add
from history import judge
from history.linearizability import FAILED, OK, Operation
from wire import query

DATASET = 'shared'
KEYS = ('a', 'dir/b')
UNCOMMITTED, CONFLICT = 'uncommitted-objects', 'commit-conflict'


def _code(problem):
    return problem['type'].rpartition(':')[2]


class Ordering:
    """The operations of all clients. A read is one of the bucket, and a job's write takes effect at its commit."""

    def __init__(self, endpoints):
        """`endpoints`: pairs of an API and its S3 listener."""
        self.endpoints, self.history = endpoints, []
        # The commits of the draft `s3`, and those of jobs with the write to their draft.
        self.bucket_commits, self.job_commits = [], []
        self.numbers = itertools.count()

    def run(self, generator, client_count, step_count):
        """One client first tries every pair of an earlier and a later write. Then all of them race."""
        expect(self.endpoints[0][1].request('PUT', '/' + DATASET).status == 200, 'cannot create the bucket')
        first = Client(self, generator)
        first.add(None)
        first.try_pairs()
        clients = [Client(self, random.Random(generator.random())) for _ in range(client_count)]
        with concurrent.futures.ThreadPoolExecutor(client_count) as pool:
            list(pool.map(lambda client: client.run(step_count), clients))
        first.commit_bucket(None)
        for key in KEYS:
            first.s3_get(key)
            first.read_version(key)

    def judge(self):
        judge.expect_linearizable([operation for operation in self.history if operation.kind != 'draft'], KEYS)
        for drafted, commit in self.job_commits:
            self._expect_no_newer_write_is_replaced(drafted, commit)
        for refused in self.history:
            if refused.detail.endswith(UNCOMMITTED):
                self._expect_pending_object(refused)

    def _expect_no_newer_write_is_replaced(self, drafted, commit):
        others = [
            other for other in self._writes(commit.key)
            if other is not commit and other.returned > drafted.start and other.start < commit.returned]
        if commit.detail.endswith(CONFLICT):
            # An earlier object changes the version at its commit.
            overlaps = any(other.returned > drafted.start for other in self.bucket_commits)
            expect(others or overlaps, 'nothing conflicts with\n%s\n%s', drafted, commit)
        # A removal can return a path to the state that the draft has seen.
        elif commit.outcome == OK and all(other.value for other in others):
            for other in others:
                expect(other.start < drafted.returned or other.returned > commit.start,
                       'the commit of an older write has replaced a newer one:\n%s\n%s\n%s', drafted, other, commit)

    def _expect_pending_object(self, refused):
        committed = max((commit.start for commit in self.bucket_commits if commit.returned < refused.start), default=0)
        keys = KEYS if refused.detail.startswith('add') else [refused.key]
        expect(
            any(write.detail.startswith('S3') and write.returned > committed and write.start < refused.returned
                for key in keys for write in self._writes(key)),
            'no object was pending for\n%s', refused)

    def _writes(self, key):
        return [other for other in self.history if (other.key, other.kind, other.outcome) == (key, 'write', OK)]


class Client:
    """Each step takes a key. Nothing fails here, so a request succeeds or gets one of its own refusals."""

    def __init__(self, ordering, generator):
        self._ordering, self._random = ordering, generator
        # The write in this client's draft, whose tag also names the draft.
        self._drafted = None

    def try_pairs(self):
        pairs = [(self.s3_put, self.put), (self.s3_delete, self.put), (self.s3_put, self.add),
                 (self.s3_put, self.remove), (self.job, self.put), (self.job, self.s3_put)]
        for earlier, later in self._random.sample(pairs, 3):
            key = self._random.choice(KEYS)
            earlier(key)
            later(key)
            if self._drafted:
                self.job(key)
            self.s3_get(key)
            self.commit_bucket(key)

    def run(self, step_count):
        weights = {
            self.s3_put: 4, self.s3_delete: 1, self.s3_get: 4, self.commit_bucket: 4, self.put: 4, self.remove: 1,
            self.add: 1, self.job: 6}
        for step in self._random.choices(list(weights), list(weights.values()), k=step_count):
            step(self._random.choice(KEYS))

    # S3

    def s3_put(self, key):
        write = self._begin(key, 'S3 PUT')
        self._end(write, self._s3.request('PUT', f'/{DATASET}/{key}', body=write.value.encode()))

    def s3_delete(self, key):
        self._end(self._begin(key, 'S3 DELETE', stores=False), self._s3.request('DELETE', f'/{DATASET}/{key}'))

    def s3_get(self, key):
        self._read(key, self._s3, f'/{DATASET}/{key}')

    def commit_bucket(self, _):
        """It never conflicts."""
        commit = Operation('commit', DATASET, 'commit', time.monotonic())
        self._end(commit, self._call('POST', '/drafts/commit', draft='s3'), 'draft-not-found')
        self._ordering.bucket_commits.append(commit)

    # Versions

    def put(self, key):
        write = self._begin(key, 'put')
        self._end(write, self._api.request('PUT', f'/add/{DATASET}/{key}', body=write.value.encode()), UNCOMMITTED)

    def remove(self, key):
        write = self._begin(key, 'remove', stores=False)
        self._end(write, self._call('POST', '/edits/remove', path=key), UNCOMMITTED, 'not-found')

    def add(self, _):
        writes = [self._begin(key, 'add') for key in KEYS]
        files = parts({write.key: write.value.encode() for write in writes})
        added = add(self._api, files, name=DATASET, wrap_with_directory=True)
        expect(added.root or _code(added.error) == UNCOMMITTED, '%s: %s', writes[0], added.error)
        for write in writes:
            self._record(write, None if added.root else UNCOMMITTED)

    def read_version(self, key):
        """Only while no object is pending."""
        self._read(key, self._api, f'/ipfs/{DATASET}/{key}')

    def job(self, key):
        """Writes to a new draft, or else commits the draft."""
        if not (drafted := self._drafted):
            self._drafted = drafted = self._begin(key, 'draft', kind='draft')
            target = query(f'/add/{DATASET}/{key}', draft=drafted.tag)
            self._end(drafted, self._api.request('PUT', target, body=drafted.value.encode()))
            return
        commit = self._begin(drafted.key, 'job commit')
        commit.value, self._drafted = drafted.value, None
        self._end(commit, self._call('POST', '/drafts/commit', draft=drafted.tag), UNCOMMITTED, CONFLICT)
        self._ordering.job_commits.append((drafted, commit))

    # Requests

    @property
    def _api(self):
        return self._random.choice(self._ordering.endpoints)[0]

    @property
    def _s3(self):
        return self._random.choice(self._ordering.endpoints)[1]

    def _call(self, method, path, /, **parameters):
        return self._api.request(method, query(path, name=DATASET, **parameters))

    def _read(self, key, listener, target):
        read = self._begin(key, 'GET ' + target, kind='read', stores=False)
        response = listener.request('GET', target)
        expect(response.status in (200, 404), '%s: %s', read, response)
        read.value = response.body.decode() if response.status == 200 else None
        self._record(read)

    def _begin(self, key, detail, kind='write', stores=True):
        tag = f'write-{next(self._ordering.numbers)}'
        self._ordering.history.append(operation := Operation(tag, key, kind, time.monotonic(), detail=detail))
        operation.value = tag if stores else None
        return operation

    def _end(self, operation, response, *refusals):
        if response.status < 300:
            return self._record(operation)
        expect(refusals and _code(response.json) in refusals, '%s: %s', operation, response)
        self._record(operation, _code(response.json))

    @staticmethod
    def _record(operation, refusal=None):
        operation.end = operation.returned = time.monotonic()
        operation.outcome = FAILED if refusal else OK
        if refusal:
            operation.detail += ' ' + refusal
