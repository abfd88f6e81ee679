"""An add in streams ends as one multipart request does, whatever happens meanwhile (RFC 0046).

TERMS_SEEDS sets the number of seeds, of which the first is --seed.
"""

import contextlib
import json
import os
import pathlib
import random
import shutil
import subprocess

from calls import bearer
from catalog import mark
from cli.checks_client_versions import write_tree
from cli.checks_resume_client import CountingProxy
from client import DONE, NO_SPACE, REFUSED, Client
from cluster import MIB
from cluster_version import expect_newest_version
from daemon import expect
from disks.servers import Server, Servers
from forms import Entry, Form
from releases.checks_release import mix_with_release, released_daemon, released_version
from uploads.checks_streams import files
from wire import query

ADMIN = 'a' * 32
EVENTS = {
    'rename': ['dataset rename data moved'],
    'swap': ['dataset rename data moved', 'dataset rename other data'],
    'removal': ['dataset rm data'],
    'transfer': ['dataset transfer data archive'],
    'policy': ['dataset set data --rmin 3 --rmax 3'],
    'competing version': [],
    'read-only': ['read-only on'],
    'tight quota': [],
    'tight store': [],
}


class Site:
    """A server with three disks, on which the token `lab` owns the datasets `data` and `other`."""

    def __init__(self, bench, name, redundancy=(), quota=1 << 40, capacity=3 << 30, is_mixed=False):
        """`is_mixed`: the server has one disk, and two peers that run the release have the others."""
        self.bench, self._running = bench, contextlib.ExitStack()
        tokens = bench.directory / 'tokens'
        tokens.write_text(ADMIN + '\n')
        tokens.chmod(0o600)
        environment = {
            'INGESTD_API_TOKEN_FILE': str(tokens), 'INGESTD_STORAGE_CAPACITY': str(capacity // 3),
            'INGESTD_CLUSTER_SHARD_SIZE': '4MiB'}
        self._daemons = self._start(name, environment, is_mixed)
        self.daemon = self._daemons[0]
        self.admin, self.client = Client(bench, self.daemon.api), Client(bench, self.daemon.api)
        self.home = bench.directory / f'{name}-home'
        self.home.mkdir()
        self.admin.run('tokens', 'add', 'ingest', '--name', 'archive')
        token = self.admin.run('tokens', 'add', 'ingest,read', '--name', 'lab', '--quota', quota)[0]
        (self.home / 'token').write_text(token)
        self.add_small('data', *redundancy)
        self.add_small('other')

    def _start(self, name, environment, is_mixed):
        if not is_mixed:
            daemon = Server(self.bench, 3, name=name, environment=environment)
            daemon.headers = bearer(ADMIN)
            daemon.start().expect_disks()
            self._running.callback(daemon.stop)
            return [daemon]
        cluster = Servers(self.bench, peers=3, disks=1, name=name, environment=environment)
        for peer in cluster.peers:
            peer.headers = bearer(ADMIN)
        mix_with_release(cluster, cluster.peers[1:])
        self._running.enter_context(cluster)
        expect_newest_version(cluster.peers[0], released_version())
        return cluster.peers

    def start_add(self, *words, **settings):
        return self.client.start(
            'add', '-Q', '--retry-for', '5s', *words, INGEST_TOKEN_FILE=str(self.home / 'token'),
            XDG_STATE_HOME=str(self.home / 'state'), XDG_CACHE_HOME=str(self.home / 'cache'), **settings)

    def add_small(self, name, *words, content='first'):
        tree = write_tree(self.home / 'small', {name: content.encode()})
        self.start_add('--name', name, *words, tree).end()

    def add_during(self, event, offset, *words):
        """The exit status and the messages of an add during which the event happens."""
        with CountingProxy(self.daemon) as proxy:
            pause = self._pause(proxy, offset)
            command = self.start_add('--name', 'data', *words, address=proxy.address)
            self._cause(event, command.process, *pause)
            messages = command.end(tuple(range(7)))[1]
        return command.process.returncode, messages

    def send_form_during(self, event, offset, contents, **parameters):
        """The same for one multipart request, with the status that the client has for its response."""
        form = Form(Entry(f'top/{path}', content) for path, content in sorted(contents.items()))
        (body := self.home / 'form').write_bytes(form.bytes)
        headers = [form.header, *bearer((self.home / 'token').read_text().strip())]
        with CountingProxy(self.daemon) as proxy:
            pause = self._pause(proxy, offset)
            url = proxy.address + query('/add', name='data', **parameters)
            words = ['curl', '-sS', '-XPOST', '-T', body, url, *(f'-H{name}: {value}' for name, value in headers)]
            process = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            self._cause(event, process, *pause)
            output, error = process.communicate()
        expect(output, 'the form has no response: %s', error)
        last = json.loads(output.splitlines()[-1])
        return DONE if 'cid' in last else NO_SPACE if last['type'].endswith('no-space') else REFUSED, last

    @staticmethod
    def _pause(proxy, offset):
        proxy.will_fail(1 << 30)
        return proxy.stop_at(offset)

    def _cause(self, event, process, reached, proceed):
        while not reached.wait(0.1) and process.poll() is None:
            pass
        for step in EVENTS[event]:
            self.admin.run(*step.split(), *['--owner', 'lab'] * step.startswith('dataset'))
        if event == 'competing version':
            self.add_small('data', content='second')
        proceed.set()

    def datasets(self):
        return {
            (entry.get('owner_name'), entry['name']): (
                entry['policy']['redundancy'], entry['latest']['version'], entry['latest']['pin']['root'],
                entry['latest']['pin']['redundancy'])
            for entry in self.daemon.api.get_lines('/catalog')}

    def charges(self):
        """In MiB, since each shard has a header."""
        return {row['name']: round(row['used_bytes'] / MIB) for row in self.daemon.api.get_lines('/usage')}

    def close(self):
        self._running.close()
        for disk in (disk for daemon in self._daemons for disk in daemon.disks):
            for path in disk.shard_paths:
                path.unlink()
        shutil.rmtree(self.home)


def difference(bench, seed, program=None, is_mixed=False):
    draw = random.Random(seed)
    event, count = list(EVENTS)[seed % len(EVENTS)], draw.randint(34, 38)
    redundancy, overhead = draw.choice([(['--erasure', '2+1'], 1.5), (['--rmin', 2, '--rmax', 2], 2)])
    options, offset = draw.choice([[], ['--if-version', 1]]), draw.randint(12, 28) * MIB
    limits = {
        'tight quota': {'quota': (count + draw.randint(6, 12)) * MIB},
        'tight store': {'capacity': int((count + draw.randint(10, 16)) * overhead * MIB)},
    }.get(event, {})
    tree = write_tree(bench.directory / f'tree{seed}', files(seed, count))
    results, messages = [], []
    for name in 'single', 'streams':
        site = Site(bench, f'{name}{seed}', redundancy, is_mixed=is_mixed, **limits)
        site.client.program = program or site.client.program
        if name == 'single':
            condition = {'if_version': 1} if options else {}
            status, said = site.send_form_during(event, offset, files(seed, count), **condition)
        else:
            status, said = site.add_during(event, offset, *options, '--streams', draw.randint(2, 4), tree)
        if event in ('removal', 'transfer'):
            # Only a group stays open for a rerun, and is charged meanwhile.
            for upload in site.daemon.api.get_lines('/uploads'):
                site.admin.run('uploads', 'abort', upload['id'])
        results.append((status, site.datasets(), site.charges()))
        messages.append(said)
        site.close()
    shutil.rmtree(tree)
    if results[0] == results[1]:
        return None
    return f'seed {seed}, {event} {options}:\n  one request: {results[0]}\n  streams: {results[1]}\n  {messages}'


@mark('full', reduced=True)
def an_add_in_streams_ends_as_one_request_does(bench):
    count = int(os.environ.get('TERMS_SEEDS', bench.scaled(len(EVENTS), reduced=3)))
    found = [difference(bench, bench.options.seed + number) for number in range(count)]
    expect(not any(found), '%s', '\n'.join(filter(None, found)))
    bench.note = f'{count} seeds'


@mark('full')
def the_service_keeps_the_terms_for_a_released_client(bench):
    program = pathlib.Path(released_daemon()).with_name('ingest-cli')
    for event in 'swap', 'removal', 'read-only':
        found = difference(bench, list(EVENTS).index(event), program)
        expect(not found, '%s', found)


@mark('full')
def an_add_in_streams_ends_as_one_request_does_with_released_peers(bench):
    seeds = range(bench.options.seed, bench.options.seed + len(EVENTS))
    found = [difference(bench, seed, is_mixed=True) for seed in seeds]
    expect(not any(found), '%s', '\n'.join(filter(None, found)))


@mark('ci')
def a_rerun_after_a_removal_reuses_the_stored_shards(bench):
    site, tree = Site(bench, 'server'), write_tree(bench.directory / 'tree', files('removed'))
    status, said = site.add_during('removal', 24 * MIB, tree)
    expect(status == REFUSED, 'the add ended with %d: %s', status, said)
    with CountingProxy(site.daemon) as proxy:
        site.start_add('--name', 'data', tree, address=proxy.address).end()
    expect(proxy.sent < 26 * MIB, '%d bytes were sent again', proxy.sent)
    site.admin.run('verify', 'data')
    expect(not site.daemon.api.get_lines('/uploads'), 'an upload stays open')


@mark('ci')
def unused_shards_do_not_block_a_rerun(bench):
    for name, limit in ('quota', 56 * MIB), ('capacity', 60 * MIB):
        site, tree = Site(bench, name, ['--copies', 1], **{name: limit}), bench.directory / f'tree-{name}'
        write_tree(tree / 'a', files('large', 52))
        write_tree(tree / 'b', files('small', 20))
        site.start_add('--name', 'data', tree).end((REFUSED, NO_SPACE))
        shutil.rmtree(tree / 'a')
        root = site.start_add('--name', 'data', tree).end(DONE)[0].strip()
        expect(root == site.admin.add('--only-hash', tree), 'the root differs')
        site.admin.run('verify', 'data')


CHECKS = [
    an_add_in_streams_ends_as_one_request_does,
    the_service_keeps_the_terms_for_a_released_client,
    an_add_in_streams_ends_as_one_request_does_with_released_peers,
    a_rerun_after_a_removal_reuses_the_stored_shards,
    unused_shards_do_not_block_a_rerun,
]
