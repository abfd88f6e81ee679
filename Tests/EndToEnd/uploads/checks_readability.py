"""The differential test of damage: every route writes the same file while shards are lost or corrupt (RFC 0050).

What succeeded must read back, unless the damage was unknown and a base was allowed. What failed must have replaced
nothing, and must succeed when it is repeated. TERMS_SEEDS sets the number of seeds, of which the first is --seed.
"""

import collections
import concurrent.futures
import contextlib
import dataclasses
import os
import random
import shutil
import threading
import time

from calls import Refused, call, successful
from catalog import mark
from client import Client
from daemon import CheckFailed, eventually, expect
from disks.servers import Server, server
from forms import Entry, Form, add, random_bytes
from history.links import Link
from imports.sources import Source, settings
from s3_clients import listening
from s3_requests import S3Client
from standing import ANY_ERROR, CORRUPTION, DISK_FAULTS, expects_errors
from trees import synchronize
from wire import API, WireError, query

ROUTES = 'form', 'file', 'draft', 'resumable', 'put', 'put to a draft', 'add', 's3', 'import'
DRAFTS = {'draft': 'job', 'put to a draft': 'job', 's3': 's3'}
LAYOUT = {'profile': 'unixfs-v1-2025', 'chunker': 'size-1024', 'shard_size': '96KiB'}
KIB = 1 << 10


@dataclasses.dataclass
class Case:
    seed: int
    route: str
    fault: str
    is_during: bool
    allows_base: bool
    is_stack: bool
    has_length: bool
    change: str
    size: int

    @classmethod
    def draw(cls, seed):
        draw, route = random.Random(seed), ROUTES[seed % len(ROUTES)]
        fault = draw.choice(['failed disk', 'found corrupt', 'silent'] * 2 + ['new on failed disk', 'new silent'])
        # S3 has no base, and an import always has one.
        allows_base = {'s3': False, 'import': True}.get(route, draw.random() < (0.2 if fault == 'silent' else 0.85))
        is_new = fault.startswith('new')
        return cls(
            seed,
            route,
            fault,
            is_during=is_new or draw.random() < 0.75,
            allows_base=allows_base,
            is_stack=draw.random() < 0.5,
            has_length=draw.random() < 0.3,
            change='mostly new' if is_new else draw.choice(['none', 'appended', 'mostly new']),
            size=draw.choice([300, 300, 1100]) * KIB,
        )

    def __post_init__(self):
        self.name = f'set{self.seed}'
        # A version of more than 1024 blocks shares its layers with the next one.
        self.other = random_bytes(f'other {self.seed}', self.size + 900 * KIB if self.is_stack else 100 * KIB)
        self.old = random_bytes(f'old {self.seed}', self.size)
        added = {'none': 0, 'appended': 20 * KIB, 'mostly new': 2 * self.size}[self.change]
        self.new = self.old + random_bytes(f'new {self.seed}', added)


def append(api, url, content, start, end):
    headers = {
        'Content-Type': 'application/partial-upload',
        'Upload-Offset': start,
        'Upload-Complete': f'?{int(end == len(content))}',
    }
    return successful(url, api.request('PATCH', url, headers.items(), content[start:end]))


def contents(paths):
    """Omits the files that were deleted meanwhile, such as those of an earlier seed."""
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            yield path, path.read_bytes()


class Site:
    """One server for all seeds. Each route returns whether its write has succeeded."""

    def __init__(self, bench, source):
        environment, s3 = listening()
        environment |= settings(bench, source.url, 's3://b') | {'INGESTD_TIMERS_DISK_PROBE': '250ms'}
        self.daemon = Server(bench, 6, '--copies', 1, environment=environment).start()
        self.daemon.expect_disks()
        self.bench, self.source = bench, source
        self.links = Link(self.daemon.api.port), Link(s3.port)
        self.api, self.s3 = API('127.0.0.1', self.links[0].port), S3Client(API('127.0.0.1', self.links[1].port))
        self.client = Client(bench, self.api)

    def write(self, case):
        route = {'draft': self.file, 'put to a draft': self.put, 's3': self.object, 'import': self.bucket}
        with contextlib.suppress(Refused, WireError):
            return (route.get(case.route) or getattr(self, case.route))(case)
        return False

    def _send(self, case, method, path, headers, body):
        draft = {'draft': DRAFTS[case.route]} if case.route in DRAFTS else {}
        target = query(f'/add/{case.name}/{path}', no_base=not case.allows_base, **draft)
        return successful(target, self.api.request(method, target, headers, body if case.has_length else [body]))

    def form(self, case):
        form = Form([Entry('file', case.new)])
        return self._send(case, 'POST', '', [form.header], form.bytes)

    def file(self, case):
        return self._send(case, 'PUT', 'file', [], case.new)

    def resumable(self, case):
        base = {'base': case.name} if case.allows_base else {}
        url = call(self.api, 'POST', '/uploads', name=case.name, target='file', **base).headers['location']
        middle = len(case.new) - 10 * KIB
        append(self.api, url, case.new, 0, middle)
        return append(self.api, url, case.new, middle, len(case.new))

    def _run(self, case, *words):
        command = self.client.start(*words, '--retry-for', '2s', *['--no-base'] * (not case.allows_base))
        command.end(tuple(range(7)))
        return command.process.returncode == 0

    def _tree(self, case):
        return synchronize(self.bench.directory / 'tree' / case.name, {'file': case.new, 'extra': case.other})

    def put(self, case):
        draft = ['--draft', DRAFTS[case.route]] if case.route in DRAFTS else []
        return self._run(case, 'put', *draft, self._tree(case) / 'file', f'{case.name}/file')

    def add(self, case):
        options = '--profile', LAYOUT['profile'], '--chunker', LAYOUT['chunker']
        return self._run(case, 'add', '--name', case.name, *options, self._tree(case))

    def object(self, case):
        return self.s3.request('PUT', f'{case.name}/file', body=case.new)

    def bucket(self, case):
        self.source.files = {'file': case.new}
        command = self.client.start('import', 's3://b/', case.name)
        command.end(tuple(range(7)))
        return command.process.returncode == 0

    @contextlib.contextmanager
    def pausing(self, case):
        """Yields an event for a write that has sent nearly everything. The write waits until the block ends."""
        reached, proceed = threading.Event(), threading.Event()
        sends_nothing = case.route in ('put', 'put to a draft', 'add') and case.allows_base and case.change == 'none'
        marker = b'format=car' if sends_nothing else case.new[-100:-80]

        def hold(is_there):
            if is_there:
                reached.set()
                proceed.wait()
            return 0

        for link in self.links:
            link.on_request = lambda data: hold(marker in data)
        self.source.hook = lambda _, key: hold(key == 'file')
        try:
            yield reached
        finally:
            proceed.set()

    def shard_files(self):
        return {path: disk for disk in self.daemon.disks for path in disk.shard_paths}

    def read(self, target):
        with contextlib.suppress(WireError):
            return successful(target, self.daemon.api.get(target)).body


class Trial:
    def __init__(self, site, case):
        self.site, self.case, self.api = site, case, site.daemon.api
        self.failed_disk = None
        known = site.shard_files()
        # Only redundancy can make up for a new shard that is silently damaged.
        copies = 2 if case.fault == 'new silent' else 1
        # The file comes second, so that a write of it alone makes other shards.
        entries = [Entry('d/extra', case.other), Entry('d/file', case.old)]
        self.root = add(self.api, entries, name=case.name, replication=copies, **LAYOUT).root
        self.files = {path: disk for path, disk in site.shard_files().items() if path not in known}
        self.known = {*known, *self.files}

    def run(self):
        """Returns the outcome."""
        site, case = self.site, self.case
        if not case.is_during:
            self.damage()
        with concurrent.futures.ThreadPoolExecutor() as pool, site.pausing(case) as reached:
            writing = pool.submit(site.write, case)
            while not reached.wait(0.01) and not writing.done():
                pass
            if case.is_during and reached.is_set():
                self.damage()
        if writing.result():
            self.expect_readable()
            return 'stored'
        newest = self.api.get_json(f'/catalog/{case.name}')
        expect(newest['latest']['pin']['root'] == self.root and not newest.get('drafts'), 'a failure left %s', newest)
        expect(case.is_during, 'the write fails, although the damage was there before it began')
        expect(site.write(case), 'the write fails again')
        self.expect_readable()
        return 'repeated'

    def expect_readable(self):
        case = self.case
        if case.fault == 'silent' and case.allows_base:
            return
        if draft := DRAFTS.get(case.route):
            target = query('/drafts/content/file', name=case.name, draft=draft)
            expect(self.site.read(target) == case.new, 'the file in the draft cannot be read')
            call(self.api, 'POST', '/drafts/commit', name=case.name, draft=draft)
        expect(self.site.read(f'/ipfs/{case.name}/file') == case.new, 'the file cannot be read')
        if case.fault == 'silent':
            # The next version is flat, and keeps only one copy of each block.
            call(self.api, 'POST', '/edits/remove', name=case.name, path='extra')
            expect(self.site.read(f'/ipfs/{case.name}/file') == case.new, 'a later edit has lost the file')

    def damage(self):
        case = self.case
        is_new = case.fault.startswith('new')
        files = self.new_files() if is_new else self.files
        content = case.new[case.size :] if is_new else case.old
        markers = [content[offset + 100 :][:32] for offset in range(0, len(content), 64 * KIB)]
        found = [(path, marker) for path, data in contents(files) for marker in markers if marker in data]
        if 'failed disk' in case.fault:
            # The write needs the directory and the index of the version.
            needed = {self.files[path] for path, data in contents(self.files) if b'extra' in data}
            found = [(path, marker) for path, marker in found if files[path] not in needed]
        if not found:
            return
        path, marker = random.Random(case.seed).choice(found)
        if 'failed disk' in case.fault:
            self.failed_disk, identity = files[path], files[path].id
            self.failed_disk.unmount()
            return self.site.daemon.expect_disks('failed', [identity])
        with path.open('r+b') as file:
            file.seek(file.read().find(marker))
            file.write(bytes(8))
        if case.fault == 'found corrupt':
            eventually(self.is_damage_known, 'reads do not find the damage')

    def is_damage_known(self):
        with contextlib.suppress(Refused):
            self.site.read(f'/ipfs/{self.root}/file')
        return self.api.get_json(f'/shards/{self.root}')['health'] != 'healthy'

    def new_files(self):
        """Some routes store nothing before the body has ended."""
        deadline = time.monotonic() + 0.5
        while True:
            files = {path: disk for path, disk in self.site.shard_files().items() if path not in self.known}
            if files or time.monotonic() > deadline:
                return files
            time.sleep(0.05)

    def close(self):
        if self.failed_disk:
            self.failed_disk.mount()
            self.site.daemon.expect_disks()
        for upload in self.api.get_lines('/uploads'):
            self.api.request('DELETE', f'/uploads/{upload["id"]}')
        for draft in self.api.get_json(f'/catalog/{self.case.name}').get('drafts', []):
            call(self.api, 'DELETE', '/drafts', name=self.case.name, draft=draft)
        call(self.api, 'DELETE', f'/catalog/{self.case.name}', keep_for='none')
        shutil.rmtree(self.site.bench.directory / 'tree', ignore_errors=True)


@expects_errors(ANY_ERROR)
@mark('full', reduced=True)
def every_route_stores_a_readable_file_or_nothing(bench):
    count = int(os.environ.get('TERMS_SEEDS', bench.scaled(100, reduced=2 * len(ROUTES))))
    outcomes, failures = collections.Counter(), []
    with Source({}) as source:
        site = Site(bench, source)
        for seed in range(bench.options.seed, bench.options.seed + count):
            with contextlib.closing(Trial(site, case := Case.draw(seed))) as trial:
                try:
                    outcomes[trial.run()] += 1
                except CheckFailed as error:
                    failures.append(f'{case}: {error}')
        site.daemon.stop()
    expect(not failures, '%d of %d seeds failed: %s', len(failures), count, '\n'.join(failures))
    bench.note = f'{count} seeds: {dict(outcomes)}'


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('ci')
def an_upload_stops_reusing_a_lost_shard_also_after_a_restart(bench):
    """The disk returns before the restart, so only the journal can tell which blocks were stored again."""
    content = random_bytes('file', 600 * KIB)
    with server(bench, 4, '--copies', 1, environment={'INGESTD_TIMERS_DISK_PROBE': '250ms'}) as daemon:
        add(daemon.api, [Entry('d/file', content)], name='set', **LAYOUT)
        url = call(daemon.api, 'POST', '/uploads', name='set', target='copy', base='set').headers['location']
        marker = content[300 * KIB + 100 :][:32]
        (disk,) = (disk for disk in daemon.disks if any(marker in path.read_bytes() for path in disk.shard_paths))
        append(daemon.api, url, content, 0, 100 * KIB)
        identity = disk.id
        disk.unmount()
        daemon.expect_disks('failed', [identity])
        append(daemon.api, url, content, 100 * KIB, 500 * KIB)
        daemon.stop()
        disk.mount()
        daemon.start().expect_disks()
        result = append(daemon.api, url, content, 500 * KIB, len(content)).json
        expect(result['stored_bytes'] > 64 * KIB < result['reused_bytes'], 'the result is %s', result)
        daemon.expect_reads('set/copy', content)


CHECKS = [every_route_stores_a_readable_file_or_nothing, an_upload_stops_reusing_a_lost_shard_also_after_a_restart]
