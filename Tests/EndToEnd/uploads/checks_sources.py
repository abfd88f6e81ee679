"""Every kind of source ends as a multipart upload of its content does, whatever fails meanwhile (RFC 0060).

SOURCE_SEEDS sets the number of seeds, of which the first is --seed.
"""

import concurrent.futures
import contextlib
import os
import random
import shutil
import signal
import subprocess
import threading

from calls import call
from catalog import mark
from cli.checks_resume_client import CountingProxy
from client import DONE, INTERRUPTED, PARTIAL, REFUSED, Client
from cluster import MIB, Cluster
from daemon import CheckFailed, eventually, expect
from forms import Entry, add, random_bytes
from uploads.losses import LossyProxy, is_write
from uploads.sources import KINDS, PROFILE, tar

CLIENT_FAULTS = ['interrupt', 'kill', 'kill and change', 'kill after the commit']
FAULTS = ['none', 'cut', 'lost response', 'restart', 'lost server', *CLIENT_FAULTS]
# In MiB: one request, one upload, and streams.
SIZES = [1, 18, 36, 36, 40]
UNCHANGED_MIB = 3


class Link(CountingProxy):
    def __init__(self, peer, links):
        self._links = links
        super().__init__(peer)

    def _count(self, count):
        self._links.count(self, count)


class Links:
    """A proxy for each peer. All of them pause once the client has sent a given number of bytes."""

    def __init__(self, cluster, pause_at):
        self.sent, self.busy_peer, self._pause_at = 0, None, pause_at
        self.paused, self.proceed, self._lock = threading.Event(), threading.Event(), threading.Lock()
        self.all = [Link(peer, self) for peer in cluster.peers]
        self.address = ','.join(link.address for link in self.all)

    def count(self, link, count):
        with self._lock:
            self.sent += count
            if self.sent >= self._pause_at and not self.paused.is_set():
                self.busy_peer = link.target
                self.paused.set()
        if self.paused.is_set():
            self.proceed.wait()

    def cut(self):
        for link in self.all:
            link.cut()

    def lose_responses_after(self, words):
        """`None` lets them pass again."""
        for link in self.all:
            link.last_words, link.to_lose = words, 0

    def close(self):
        self.proceed.set()
        for link in self.all:
            link.__exit__(None)


class Case:
    def __init__(self, bench, cluster, reference, seed):
        self.bench, self.cluster, self.reference = bench, cluster, reference
        draw = random.Random(seed)
        # The two lengths have no common factor, so consecutive seeds cover all pairs.
        self.label, self.fault = list(KINDS)[seed % len(KINDS)], FAULTS[seed % len(FAULTS)]
        self.kind, self.name, self.size = KINDS[self.label], f'set{seed}', draw.choice(SIZES)
        if self.kind.is_piped and self.fault == 'lost server':
            self.fault = 'restart'
        self.has_base = draw.random() < 0.5
        self.target = 'part' if self.kind.layout != 'mirror' and draw.random() < 0.3 else None
        self.pause_at = int(self.size * MIB * draw.uniform(0.5, 0.9))
        self.path = bench.directory / self.name
        self.client = Client(bench, cluster.peers[0].api)

    def __str__(self):
        return f'{self.name}: {self.label} of {self.size} MiB, {self.fault}, base {self.has_base}, target {self.target}'

    def run(self):
        files = self.make_files('a', UNCHANGED_MIB if self.has_base else 0)
        if self.has_base:
            self.write(files)
            self.start(self.client.address).end()
        files |= self.make_files('b', self.size)
        self.write(files)
        has_pause = self.fault not in ('none', 'lost response', 'kill after the commit')
        with contextlib.closing(Links(self.cluster, self.pause_at if has_pause else 1 << 60)) as links:
            self.upload(links, files)
        self.cluster.start()
        self.compare()
        self.expect_little_sent_again(links.sent)
        self.remove()

    def make_files(self, prefix, count):
        return {
            f'{prefix}{number % 3}/f{number:02}': random_bytes(f'{self.name} {prefix} {number}', MIB)
            for number in range(count)
        }

    def write(self, files):
        """Writes the source, and uploads its content to the reference."""
        api, target = self.reference.api, {'target': self.target} if self.target else {}
        added = self.kind.upload_as_form(api, files, name=self.name, **target)
        expect(added.root, 'the reference refuses the form: %s', added)
        entry = added.lines[-1]['edit']['entry'] if self.target else added.root
        self.kind.write(self.path, files, lambda: api.get(f'/ipfs/{entry}?format=car').body)

    def start(self, address):
        options = ['--retry-for', '120s', '--shard-size', '4MiB', '--rmin', 2, '--rmax', 2]
        if self.kind.layout == 'mirror':
            urls = ['--from', self.reference.api.url, '--to', address]
            return self.client.start('mirror', '--latest', self.name, *urls, *options)
        options += ['-Q', '--api', address]
        if self.target:
            return self.kind.start(self.client, ['put', *options], self.path, [f'{self.name}/{self.target}'])
        return self.kind.start(self.client, ['add', '--name', self.name, *options], self.path)

    def upload(self, links, files):
        if self.fault in ('lost response', 'kill after the commit'):
            links.lose_responses_after(b'POST /add?' if self.size == SIZES[0] else b'Upload-Root: ')
        command = self.start(links.address)
        if self.fault in ('lost response', 'kill after the commit'):
            eventually(lambda: len(self.versions()) > self.has_base, 'nothing is committed')
        elif self.fault != 'none':
            while not links.paused.wait(0.05):
                expect(command.process.poll() is None, 'the client has exited early: %s', links.sent)
        if self.fault in ('restart', 'lost server'):
            links.busy_peer.kill()
        elif self.fault == 'interrupt':
            command.process.send_signal(signal.SIGINT)
        elif self.fault in CLIENT_FAULTS:
            command.process.kill()
        if self.fault != 'none':
            links.cut()
        links.lose_responses_after(None)
        links.proceed.set()
        if self.fault == 'restart':
            self.cluster.start()
        if self.fault in CLIENT_FAULTS:
            command.end((INTERRUPTED, -signal.SIGKILL))
            command = self.rerun(links, files)
        command.end()

    def rerun(self, links, files):
        if self.fault != 'kill after the commit':
            expect(len(self.versions()) == self.has_base, 'an incomplete source was committed')
        if self.kind.is_piped and self.fault != 'interrupt':
            self.abort_uploads()
        if self.fault == 'kill and change':
            number = 1 + self.has_base
            call(self.reference.api, 'DELETE', f'/catalog/{self.name}/versions/{number}', keep_for='none')
            self.write(files | {'b0/f00': random_bytes(f'{self.name} changed', MIB)})
            if self.kind.layout == 'mirror':
                # Its upload was for another root.
                self.abort_uploads()
        return self.start(links.address)

    def abort_uploads(self):
        for upload in self.uploads():
            self.client.run('uploads', 'abort', upload['id'], status=(0, REFUSED))

    def uploads(self):
        return self.cluster.running[0].api.get_lines('/uploads')

    def versions(self):
        response = self.cluster.running[0].api.get(f'/catalog/{self.name}/versions')
        return response.lines if response.status == 200 else []

    def compare(self):
        api = self.cluster.peers[0].api
        found, wanted = (one.get_json(f'/datasets/{self.name}') for one in (api, self.reference.api))
        # Only the sender of a CAR could count its files.
        keys = ['root'] if self.kind.format == 'car' else ['root', 'files', 'logical_bytes']
        expect(all(found[key] == wanted[key] for key in keys), 'the version is %s, not %s', found, wanted)
        expect(len(self.versions()) == 1 + self.has_base, 'the versions are %s', self.versions())
        # A shard may keep the leaf that has changed.
        excess = found['stored_bytes'] - wanted['stored_bytes']
        allowed = MIB // 8 + (MIB if self.fault == 'kill and change' else 0)
        expect(abs(excess) <= allowed, '%d bytes more are stored than for the form', excess)
        self.client.address = api.url
        self.client.run('verify', self.name)
        eventually(lambda: not self.uploads(), 'an upload stays open')

    def expect_little_sent_again(self, sent):
        is_kept = self.size > 32 and not self.kind.is_piped
        is_kept &= self.kind.layout != 'mirror' or self.fault != 'kill and change'
        if self.fault in ('none', 'lost response') and self.size > 1 or self.fault == 'none':
            again = 0
        elif self.fault in CLIENT_FAULTS and is_kept or self.fault == 'cut' and self.size > 1:
            # Each of three streams can end within a block, and one file may have changed.
            again = 8 * MIB
        else:
            again = self.size * MIB * (2 if self.size == 1 else 1)
        expect(sent <= self.size * MIB + again + MIB // 2, '%d bytes were sent', sent)

    def remove(self):
        for daemon in self.cluster.peers[0], self.reference:
            call(daemon.api, 'DELETE', f'/catalog/{self.name}', keep_for='none')
        if self.path.is_dir():
            shutil.rmtree(self.path)
        self.path.unlink(missing_ok=True)


@mark('full', reduced=True, timeout=7200)
def every_source_ends_as_a_multipart_upload_does(bench):
    count = int(os.environ.get('SOURCE_SEEDS', bench.scaled(2 * len(KINDS), reduced=4)))
    with Cluster(bench, arguments=['--grace-period', '1h']) as cluster, bench.daemon() as reference:
        for seed in range(bench.options.seed, bench.options.seed + count):
            case = Case(bench, cluster, reference, seed)
            try:
                case.run()
            except CheckFailed as error:
                raise CheckFailed(f'{case}: {error}') from error
    bench.note = f'{count} seeds'


class Pipe:
    """One upload from a pipe. Its base is a version with the first part of the content."""

    # The words, with the path that then has the content.
    COMMANDS = {
        'add': ('add --name {} -', ''),
        'put': ('put - {}/f', '/f'),
        'tar': ('add --name {} --format tar -', '/f'),
        'car': ('put --format car - {}', '/f'),
        'command': ('put --stdin-from-command {}/f -- cat', '/f'),
    }
    # New MiB: without streams, and with them.
    SMALL, STREAMED = 2, 34

    def __init__(self, bench, daemon, command, size, *, has_base=True, **options):
        self.daemon, self.client, self.options = daemon, Client(bench, daemon.api), options
        self.name = f'{command}-{size}' + '-based' * has_base
        words, self.path = self.COMMANDS[command]
        self.words = words.format(self.name).split()
        self.old = random_bytes(f'{self.name} old', UNCHANGED_MIB * MIB)
        self.content = self.old + random_bytes(f'{self.name} new', size * MIB)
        self.input = tar({'f': self.content}) if command == 'tar' else self.content
        if command == 'car':
            root = self.store(self.content)
            self.input = daemon.api.get(f'/ipfs/{root}?format=car').body
            self.remove()
        self.base = self.store(self.old) if has_base else None

    def store(self, content):
        """Adds a version, and returns its root."""
        wrap = {'wrap-with-directory': 'true'} if self.path else {}
        entries = [Entry('f', content)]
        return add(self.daemon.api, entries, name=self.name, profile=PROFILE, **wrap, **self.options).root

    def run(self, address=None, midway=lambda: None, after=-MIB // 2):
        """Calls `midway` at the offset `after` of the input."""
        command = self.client.start(*self.words, address=address, stdin=subprocess.PIPE)
        # The client's exit status says why it has stopped reading.
        with contextlib.suppress(BrokenPipeError):
            # The pipes hold less than this, so the client has chosen its base.
            command.process.stdin.write(self.input[:after])
            command.process.stdin.flush()
            midway()
            command.process.stdin.write(self.input[after:])
        command.end()

    def expect_stored(self, version):
        numbers = [line['version'] for line in self.daemon.api.get_lines(f'/catalog/{self.name}/versions')]
        expect(numbers[0] == version, 'the versions of %s are %s', self.name, numbers)
        self.daemon.expect_reads(self.name + self.path, self.content)

    def remove(self):
        call(self.daemon.api, 'DELETE', f'/catalog/{self.name}', keep_for='none')


@mark('ci')
def a_pipe_survives_the_loss_of_each_response(bench):
    kinds = [(Pipe.SMALL, False), (Pipe.SMALL, True), (Pipe.STREAMED, True)]
    cases = [(command, *kind) for kind in kinds for command in Pipe.COMMANDS] + [('put', Pipe.STREAMED, False)]

    def check(command, size, has_base):
        pipe = Pipe(bench, daemon, command, size, has_base=has_base)
        with LossyProxy(daemon.api) as proxy:
            pipe.run(proxy.api.url)
        expect(bool(proxy.lost_seal_count) == (size == Pipe.STREAMED), '%s has other streams', pipe.name)
        pipe.expect_stored(version=1 + has_base)
        pipe.remove()

    # The clients spend most of their time waiting to retry.
    with bench.daemon() as daemon, concurrent.futures.ThreadPoolExecutor(8) as pool:
        for run in [pool.submit(check, *case) for case in cases]:
            run.result()
        daemon.expect_empty()


@mark('ci')
def a_pipe_survives_a_restart_after_each_write(bench):
    """The writes include the seals of its streams. Its base is deleted too, so the hold must outlast the restarts."""
    with bench.daemon() as daemon:
        listen = f'{daemon.api.host}:{daemon.api.port}'

        def restart():
            daemon.kill()
            daemon.start(listen)

        def delete_base():
            pipe.store(b'other')
            unpin(pipe)

        pipe = Pipe(bench, daemon, 'command', Pipe.STREAMED)
        with LossyProxy(daemon.api, is_write, restart) as proxy:
            # No write, and thus no restart, is in progress at this offset.
            pipe.run(proxy.api.url, delete_base, after=len(pipe.old))
        expect(proxy.lost_seal_count, 'the pipe has no streams')
        pipe.expect_stored(version=3)
        daemon.expect_agreement()


def prune(pipe):
    pipe.client.run('prune', pipe.name, '--keep-last', 1, '--now')


def apply_retention(pipe):
    pipe.client.run('dataset', 'set', pipe.name, '--keep-last', 1, '--keep-for', '1s')
    eventually(lambda: pipe.daemon.api.get(f'/bases/{pipe.base}').status == 404, 'retention keeps the base')


def unpin(pipe):
    pipe.client.run('pin', 'rm', '--now', f'{pipe.name}@1')


def remove_restorably(pipe):
    pipe.client.run('pin', 'rm', f'{pipe.name}@1')


@mark('ci')
def a_pipe_outlives_the_removal_of_its_base(bench):
    """It has not sent the blocks of the base, and cannot read them again."""
    cases = [
        ('put', Pipe.SMALL, prune), ('add', Pipe.STREAMED, prune), ('tar', Pipe.SMALL, apply_retention),
        ('command', Pipe.STREAMED, apply_retention), ('car', Pipe.SMALL, unpin), ('add', Pipe.SMALL, remove_restorably),
    ]

    def check(command, size, removal):
        def midway():
            pipe.store(pipe.old[:MIB])
            removal(pipe)
            pipe.client.run('compact', '--all', status=(DONE, PARTIAL))

        pipe = Pipe(bench, daemon, command, size)
        pipe.run(midway=midway)
        prune(pipe)
        pipe.client.run('compact', '--all')
        pipe.expect_stored(version=3)
        pipe.remove()

    with bench.daemon() as daemon:
        for case in cases:
            check(*case)
        daemon.expect_empty()


@mark('ci')
def another_server_commits_a_pipe_whose_base_is_deleted(bench):
    """The server that has opened the hold is lost, with its journal."""
    with Cluster(bench, arguments=['--grace-period', '1h']) as cluster:
        first, second, _ = cluster.peers

        def midway():
            pipe.store(b'other')
            unpin(pipe)
            first.kill()

        pipe = Pipe(bench, second, 'put', Pipe.SMALL, replication=2)
        pipe.run(f'{first.api.url},{second.api.url}', midway)
        pipe.expect_stored(version=3)
        cluster.start()


CHECKS = [
    every_source_ends_as_a_multipart_upload_does,
    a_pipe_survives_the_loss_of_each_response,
    a_pipe_survives_a_restart_after_each_write,
    a_pipe_outlives_the_removal_of_its_base,
    another_server_commits_a_pipe_whose_base_is_deleted,
]
