"""The attributes and change times of versions, as sync tools, mirrors and operators depend on them."""
import contextlib
import itertools
import os
import subprocess
import time

from calls import call
from catalog import mark
from client import Client
from daemon import eventually, expect
from disks.servers import server
from packages import install
from s3_clients import AWS, listening, rclone
from s3_requests import S3Client, metadata_of
from standing import CORRUPTION, expects_errors
from trees import read_tree, synchronize

PATHS = [folder + name for folder in ('', 'd/', 'd/e/') for name in 'ab']


@contextlib.contextmanager
def serving(bench):
    """A daemon, its command line client and its S3 client."""
    environment, listener = listening()
    with bench.daemon(environment=environment) as daemon:
        yield daemon, Client(bench, daemon.api), S3Client(listener)


class Changes:
    """Operations on the dataset `set`, whose files all have one size. Each returns False if it does not apply."""

    def __init__(self, bench, daemon, client, s3):
        self._api, self._client, self._s3, self._random = daemon.api, client, s3, bench.random
        self._source, self._numbers = bench.directory / 'source', itertools.count()

    def make_way(self, operation):
        """A new version is refused where an uncommitted object would hide it."""
        writers = self.add, self.put, self.put_through_a_draft, self.move, self.copy, self.roll_back
        if operation in writers and self._api.get_lines('/drafts'):
            call(self._api, 'POST', '/drafts/commit', name='set', draft='s3')

    def add(self):
        tree = self._tree() if self._versions() else {path: self._content() for path in PATHS}
        tree |= {path: self._content() for path in self._random.sample(PATHS, 2)}
        self._client.add('--name', 'set', synchronize(self._source, tree))

    def put(self, *words):
        source = synchronize(self._source, {'file': self._content()}) / 'file'
        self._client.run('put', *words, source, 'set/' + self._random.choice(PATHS))

    def put_through_a_draft(self):
        self.put('--draft', 'work')
        call(self._api, 'POST', '/drafts/commit', name='set', draft='work')

    def move(self, verb='move', prefix=''):
        if len(paths := sorted(self._tree())) < 2:
            return False
        source, target = self._random.sample(paths, 2)
        call(self._api, 'POST', '/edits/' + verb, name='set', to=target, **{'from': prefix + source})
        return True

    def copy(self):
        return self.move('copy', 'set/')

    def put_object(self):
        self._s3.request('PUT', 'set/' + self._random.choice(PATHS), body=self._content())

    def delete_object(self):
        self._s3.request('DELETE', 'set/' + self._random.choice(PATHS))

    def commit(self):
        self.put_object()
        call(self._api, 'POST', '/drafts/commit', name='set', draft='s3')

    def roll_back(self):
        if not (older := self._versions()[1:]):
            return False
        self._client.run('pin', 'add', '--name', 'set', f'set@{self._random.choice(older)["version"]}')
        return True

    def withdraw(self):
        if len(self._versions()) < 2:
            return False
        call(self._api, 'DELETE', '/catalog/set/versions/latest')
        return True

    def prune(self):
        call(self._api, 'POST', '/catalog/set/prune', keep_last=self._random.randint(1, 2))

    def _content(self):
        return b'%08d' % next(self._numbers)

    def _versions(self):
        response = self._api.get('/catalog/set/versions')
        return [] if response.status == 404 else response.lines

    def _tree(self):
        return read_tree(self._api, self._versions()[0]['pin']['root'])


def sync_commands(s3):
    """The environment of the tools, and their commands without the target directory."""
    endpoint = f'http://127.0.0.1:{s3.api.port}'
    environment = {
        'PATH': os.environ['PATH'], 'AWS_EC2_METADATA_DISABLED': 'true', 'AWS_CONFIG_FILE': os.devnull,
        'AWS_SHARED_CREDENTIALS_FILE': os.devnull, 'AWS_ACCESS_KEY_ID': 'any', 'AWS_SECRET_ACCESS_KEY': 'any',
        'AWS_DEFAULT_REGION': 'us-east-1', 'RCLONE_CONFIG': os.devnull, 'RCLONE_CONFIG_PEER_TYPE': 's3',
        'RCLONE_CONFIG_PEER_PROVIDER': 'Other', 'RCLONE_CONFIG_PEER_ENDPOINT': endpoint,
        'RCLONE_CONFIG_PEER_ACCESS_KEY_ID': 'any', 'RCLONE_CONFIG_PEER_SECRET_ACCESS_KEY': 'any'}
    aws = install(*AWS).parent / 'aws'
    return environment, {
        'rclone': [*rclone().split(), 'sync', 'peer:set'],
        'rclone-checksum': [*rclone().split(), 'sync', '--checksum', 'peer:set'],
        'aws': [aws, '--endpoint-url', endpoint, 's3', 'sync', '--exact-timestamps', '--delete', 's3://set']}


@mark('full', reduced=True)
def sync_tools_download_exactly_the_bucket_after_every_change(bench):
    with serving(bench) as (daemon, client, s3):
        changes, history, last_second = Changes(bench, daemon, client, s3), [], 0
        environment, commands = sync_commands(s3)

        def step(operation):
            nonlocal last_second
            # LastModified has whole seconds, as on Amazon S3.
            eventually(lambda: int(time.time()) > last_second, 'the clock stands')
            changes.make_way(operation)
            if operation() is False:
                return False
            last_second = int(time.time())
            history.append(operation.__name__)
            wanted = {key: s3.request('GET', 'set/' + key).body for key in s3.objects('set') if key[-1] != '/'}
            for name, command in commands.items():
                target = bench.directory / name
                done = subprocess.run([*command, target], env=environment, capture_output=True, text=True)
                expect(done.returncode == 0, '%s failed after %s: %s', name, history, done.stderr)
                files = [path for path in target.rglob('*') if path.is_file()]
                found = {str(path.relative_to(target)): path.read_bytes() for path in files}
                expect(found == wanted, 'after %s, %s has %s instead of %s', history, name, found, wanted)
            return True

        operations = [
            changes.add, changes.put, changes.put_through_a_draft, changes.move, changes.copy, changes.put_object,
            changes.delete_object, changes.commit, changes.roll_back, changes.withdraw, changes.prune,
        ] * bench.scaled(6, reduced=1)
        bench.random.shuffle(operations)
        for operation in [changes.add, *operations]:
            while not step(operation):
                step(changes.add)


def write_many_objects(daemon, s3):
    """The dataset `set` with 1,280 objects that have metadata, so that its versions share attribute nodes."""
    s3.request('PUT', 'set')
    for number in range(20):
        s3.request('PUT', f'set/d/{number}', headers={'x-amz-meta-note': f'note {number}'}, body=b'x')
    call(daemon.api, 'POST', '/drafts/commit', name='set')
    for number in range(6):
        call(daemon.api, 'POST', '/edits/copy', name='set', to=f'd/c{number}', **{'from': 'set/d'})


def commit_note(daemon, s3, key, note):
    s3.request('PUT', 'set/' + key, headers={'x-amz-meta-note': note}, body=key.encode())
    call(daemon.api, 'POST', '/drafts/commit', name='set')


def note_of(s3, path):
    return metadata_of(s3.request('GET', path)).get('note')


def shards_with(daemon, text):
    found = []
    for path in daemon.shard_paths:
        with contextlib.suppress(FileNotFoundError):
            found += [path] * (text.encode() in path.read_bytes())
    return found


@mark('ci')
def compaction_erases_the_attributes_of_deleted_objects(bench):
    with serving(bench) as (daemon, client, s3):
        write_many_objects(daemon, s3)
        s3.request('PUT', 'set/z', headers={'x-amz-meta-note': 'kept'}, body=b'z')
        commit_note(daemon, s3, 'a', 'confidential')
        for number in range(5):
            commit_note(daemon, s3, f'd/c3/new{number}', 'later')
        client.run('rm', 'set/a')
        client.run('prune', 'set', '--keep-last', 1, '--now')

        def is_erased():
            client.run('compact', '--all', status=(0, 3))
            return not shards_with(daemon, 'confidential')
        eventually(is_erased, 'a shard still has the metadata of a deleted object')
        notes = [note_of(s3, 'set/' + key) for key in ('z', 'd/c5/c4/7', 'd/c3/new0')]
        expect(notes == ['kept', 'note 7', 'later'], 'the other objects have the notes %s', notes)


@mark('ci')
def a_mirror_copies_attributes_and_times(bench):
    with serving(bench) as (source, client, s3), serving(bench) as (destination, _, copies):
        def mirror(*words):
            client.run('mirror', '--from', source.api.url, '--to', destination.api.url, *words, 'set')
            expect(copies.objects('set--latest') == s3.objects('set--latest'), 'the copy has other ETags or times')
        write_many_objects(source, s3)
        mirror('--latest')
        commit_note(source, s3, 'a', 'new')
        client.run('mv', 'set/d/c0', 'set/moved')
        client.run('put', synchronize(bench.directory / 'files', {'b': b'b'}) / 'b', 'set/b')
        mirror()
        expect(copies.objects('set')['d/4'] == s3.objects('set')['d/4'], 'an unchanged object has a new time')
        notes = [note_of(copies, path) for path in ('set/a', 'set/moved/3', 'set--1/d/4')]
        expect(notes == ['new', 'note 3', 'note 4'], 'the copies have the notes %s', notes)


@expects_errors(CORRUPTION)
@mark('ci')
def lost_attributes_are_given_up_only_on_request(bench):
    with serving(bench) as (daemon, _, s3):
        s3.request('PUT', 'set')
        commit_note(daemon, s3, 'a', 'doomed')
        # The shard of the write, which the version lists, has the note too.
        listed = daemon.pins('shard-pin')
        shard, = (path for path in shards_with(daemon, 'doomed') if path.name.split('.')[0] not in listed)
        daemon.stop()
        shard.unlink()
        daemon.start()
        expect(s3.request('GET', 'set--1/a').body == b'a' and not note_of(s3, 'set/a'), 'the object is not served')
        eventually(lambda: '.attributes of set' in str(daemon.api.get_json('/health/report')), 'nothing is reported')
        s3.request('PUT', 'set/b', headers={'x-amz-meta-note': 'new'}, body=b'b')
        for request in 'POST /drafts/commit?name=set', 'GET /catalog/set/versions/1/attributes':
            refused = daemon.api.request(*request.split(), [])
            expect(refused.status == 409 and b'.attributes' in refused.body, '%s: %d', request, refused.status)
        Client(bench, daemon.api).run('draft', 'discard', 'set', '--draft', '.attributes')
        call(daemon.api, 'POST', '/drafts/commit', name='set')
        expect(note_of(s3, 'set--2/b') == 'new', 'the new version has no attributes')
        eventually(lambda: '.attributes' not in str(daemon.api.get_json('/health/report')), 'the loss stays reported')


@mark('ci')
def a_pin_that_needs_more_replicas_carries_attributes(bench):
    environment, listener = listening()
    with server(bench, 3, '--copies', '1', environment=environment) as daemon:
        client, s3 = Client(bench, daemon.api), S3Client(listener)
        s3.request('PUT', 'set')
        for note in 'old', 'new':
            s3.request('PUT', 'set/a', body=note.encode(), headers={'x-amz-meta-note': note})
            client.run('commit', 'set', '--draft', 's3')
        root = daemon.api.get_json('/catalog/set/versions/1')['pin']['root']
        for name, copies, source in ('other', '2', 'set@1'), ('set', '3', root):
            client.run('pin', 'add', '--name', name, '--rmin', copies, '--rmax', copies, source)
            expect(note_of(s3, name + '/a') == 'old', '%s has the note %s', name, note_of(s3, name + '/a'))


CHECKS = [
    a_pin_that_needs_more_replicas_carries_attributes,
    sync_tools_download_exactly_the_bucket_after_every_change, compaction_erases_the_attributes_of_deleted_objects,
    a_mirror_copies_attributes_and_times, lost_attributes_are_given_up_only_on_request,
]
