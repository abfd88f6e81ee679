"""What `capacity` reports can be stored, with default shard sizes and on real file systems (RFC 0047)."""

import concurrent.futures
import contextlib
import errno
import json
import os
import random
import subprocess

from catalog import mark
from client import DONE, NO_SPACE, Client
from cluster import MIB, expect_in_time
from cluster_version import expect_newest_version
from daemon import CheckFailed, CheckSkipped, eventually, expect
from disks.checks_capacity import expect_words, fitting, on_terminal
from disks.servers import Disk, Server, Servers, server
from forms import random_bytes
from protection.checks_full_server import write_until_refused
from protection.writers import Writers, writer_settings
from uploads.checks_resume import Resumable
from wire import Exchange, WireError

# Shards shrink to this size as the disks fill.
SHARD_BYTES = 5 * MIB
SETTINGS = {'INGESTD_STORAGE_HEADROOM': '32MiB', 'INGESTD_TIMERS_CAPACITY': '200ms'}
LIMITS = 'spool', 'shared', 'no inodes', 'few inodes', 'overfull', 'unequal', 'servers', 'pipes'
KINDS = 'pipe', 'length', 'streams'
# The lowest default of `api.max-uploads`.
PIPE_COUNT = 16
# What the file system of a disk needs besides the disk's capacity.
KEPT_MIB = 64


class Site:
    """A directory with its own small file systems. It is a `bench` for the daemons in it."""

    def __init__(self, bench, name):
        self.options, self._daemons, self.resources = bench.options, bench._daemons, bench.resources
        self.has_valid_state = bench.has_valid_state
        self.directory = bench.directory / name
        self.directory.mkdir()
        self.mounts = bench.resources.enter_context(contextlib.ExitStack())

    def mount(self, name, mebibytes):
        path = self.directory / name
        path.mkdir()
        command = ['mount', '-t', 'tmpfs', '-o', f'size={mebibytes}m,nr_inodes=2000,mode=700', 'tmpfs', path]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise CheckSkipped(f'cannot mount a small file system: {done.stderr.strip()}')
        self.mounts.callback(subprocess.run, ['umount', '--lazy', path], check=True)
        return path

    def start(self, paths, *policy, data='server'):
        """A standalone daemon on these disks, with the shard size of `init --disk`."""
        flags = [word for path in paths for word in ('--disk', path)]
        daemon = Server(self, 0, *policy, *flags, name=data, environment=SETTINGS)
        daemon.disks = [Disk(path) for path in paths]
        daemon.start().expect_disks()
        return daemon


def use_inodes(path, leaving):
    for number in range(os.statvfs(path).f_favail - leaving):
        try:
            (path / f'other-{number}').touch()
        except OSError as error:
            # The daemon has taken the last ones meanwhile.
            expect(error.errno == errno.ENOSPC, 'cannot create a file: %s', error)


def use_bytes(path, leaving):
    space = os.statvfs(path)
    (path / 'other').write_bytes(bytes(space.f_bavail * space.f_frsize - leaving))


def wait_for_measurement(daemon, client, is_measured):
    def find():
        report = json.loads(client.run('capacity', '--enc', 'json')[0])
        disks = daemon.listed_disks()
        return None if is_measured(report, disks) else f'the change is not noticed: {report} {disks}'
    expect_in_time(find)


@contextlib.contextmanager
def limited_installation(site, limit, generator):
    """Yields a daemon that is subject to one of `LIMITS`, and a random policy."""
    if limit == 'servers':
        sizes = [generator.randint(8, 20) * MIB for _ in range(3)]
        cluster = Servers(site, disks=2, erasure='2+1', capacities=sizes)
        daemon = generator.choice(cluster.peers)
        daemon.environment |= writer_settings(site)
        with cluster:
            for peer in cluster.peers:
                expect_newest_version(peer)
            yield daemon
            use_the_rest(Writers(site, daemon), cluster, generator)
        return
    policy, width = generator.choice([(('--erasure', '2+1'), 3), (('--erasure', '4+2'), 6), (('--copies', '2'), 2)])
    count = width + generator.randint(1, 2)
    sizes = [generator.randint(16, 20 if limit != 'unequal' else 40) for _ in range(count)]
    if limit == 'shared':
        pool = site.mount('pool', 32 + sum(sizes) + 32 * count)
        paths = [pool / f'd{number}' for number in range(count)]
    else:
        paths = [site.mount(f'd{number}', KEPT_MIB + size) for number, size in enumerate(sizes)]
    if limit == 'spool':
        site.mount('server', generator.randint(84, 128))
    daemon = site.start(paths, *policy)
    client, first = Client(site, daemon.api), daemon.disks[0].id
    if limit in ('no inodes', 'few inodes'):
        # A disk keeps 32 inodes for its records.
        use_inodes(paths[0], 0 if limit == 'no inodes' else generator.randint(20, 33))
        wait_for_measurement(daemon, client, lambda report, _: report.get('limit') == 'inodes')
    if limit == 'overfull':
        expect(not refusal_of(site, daemon, 'length', 'earlier', 8 * MIB), 'an empty cluster refuses 8 MiB')
        use_bytes(paths[0], 20 * MIB)
        wait_for_measurement(daemon, client, lambda _, disks: disks[first]['capacity_bytes'] == 0)
    yield daemon
    daemon.stop()


def use_the_rest(writers, cluster, generator):
    """Rapid small writes take the last space, and none of them gets less protection than was promised."""
    writers.create('rest')
    for route in generator.sample(writers.draft_routes, 2):
        write_until_refused(route, 'rest', cluster)


def refusal_of(site, daemon, kind, name, size):
    """`None` if the content was stored. The only other outcome is a refusal for lack of space, which it returns."""
    content = random_bytes(name, size)
    if kind == 'streams':
        path = site.directory / name
        path.write_bytes(content)
        command = Client(site, daemon.api).start('add', '-Q', '--streams', 3, '--name', name, path)
        _, error = command.end((DONE, NO_SPACE))
        path.unlink()
        return None if command.process.returncode == DONE else error
    pieces = (content[start:start + MIB] for start in range(0, size, MIB))
    answer = daemon.api.request('PUT', f'/add/{name}/file', body=content if kind == 'length' else pieces)
    expect(answer.status == 200 or 'no-space' in str(answer.body), 'a %s ended with %s', kind, answer)
    return None if answer.status == 200 else str(answer)


def refusals_of_pipes_in_step(daemon, jobs):
    """All pipes hold a reservation at once, and none can end before the others."""
    contents = [random_bytes(name, size) for _, name, size in jobs]
    with contextlib.ExitStack() as stack:
        headers = [('Transfer-Encoding', 'chunked')]
        pipes = [stack.enter_context(Exchange(daemon.api, 'PUT', f'/add/{name}/file', headers)) for _, name, _ in jobs]
        for start in range(0, max(map(len, contents)), MIB // 2):
            for pipe, content in zip(pipes, contents):
                # The response of a refused pipe has the reason.
                with contextlib.suppress(WireError):
                    pipe.send_chunk(content[start:start + MIB // 2])
        for pipe in pipes:
            with contextlib.suppress(WireError):
                pipe.end_chunks()
        answers = [pipe.answer() for pipe in pipes]
    return [None if answer.status == 200 and not answer.cut else str(answer) for answer in answers]


def fill(bench, seed):
    generator, limit = random.Random(seed), LIMITS[seed % len(LIMITS)]
    site = Site(bench, f'seed-{seed}')
    with site.mounts, limited_installation(site, limit, generator) as daemon:
        client = Client(site, daemon.api)
        promised = fitting(client)
        error = max(promised // 20, SHARD_BYTES)
        expect(promised > 2 * error, 'only %d bytes fit', promised)
        count = PIPE_COUNT if limit == 'pipes' else generator.randint(1, 6)
        weights = [generator.uniform(1, 5) for _ in range(count)]
        sizes = [int((promised - error) * weight / sum(weights)) for weight in weights]
        jobs = [(generator.choice(KINDS), f'set-{number}', size) for number, size in enumerate(sizes)]
        if limit == 'pipes':
            refusals = refusals_of_pipes_in_step(daemon, jobs)
        else:
            with concurrent.futures.ThreadPoolExecutor(len(jobs)) as pool:
                refusals = list(pool.map(lambda job: refusal_of(site, daemon, *job), jobs))
        expect(
            not any(refusals), '%d bytes are promised, but %s got %s; the disks are %s', promised, jobs, refusals,
            [(disk['capacity_bytes'], disk['used_bytes']) for disk in daemon.listed_disks().values()])
        _, name, _ = generator.choice(jobs)
        client.run('verify', name)
        misplaced = daemon.api.get_json('/health/report')['shards'].get('misplaced', 0)
        expect(not misplaced, '%d shards lack the promised protection', misplaced)
        expect(refusal_of(site, daemon, 'pipe', 'beyond', 2 * error), 'much more than %d bytes fit', promised)


@mark('full', reduced=True)
def what_capacity_reports_can_be_stored(bench):
    """Within 5 % or one shard. The reduced form has one seed for each limit."""
    first = bench.options.seed
    for seed in range(first, first + bench.scaled(50, reduced=len(LIMITS))):
        try:
            fill(bench, seed)
        except CheckFailed as failure:
            raise CheckFailed(f'seed {seed} ({LIMITS[seed % len(LIMITS)]}): {failure}') from failure


@mark('ci')
def a_small_data_directory_is_reported(bench):
    site = Site(bench, 'site')
    data = site.mount('server', 128)
    daemon = site.start([site.directory / f'd{number}' for number in range(3)], '--erasure', '2+1')
    client = Client(site, daemon.api)
    eventually(lambda: 'write smaller shards' in client.health(DONE), 'health does not report the data directory')
    use_bytes(data, 30 * MIB)
    eventually(lambda: not fitting(client), 'space is still promised')
    expect_words(on_terminal(client, 'capacity'), 'nothing more fits', 'The data directory of server is too full')
    expect_words(client.health(), 'the data directory of server server', 'is full')
    (site.directory / 'file').write_bytes(random_bytes('file', 8 * MIB))
    for options in [], ['--dry-run']:
        expect_words(client.run('add', *options, site.directory / 'file', status=NO_SPACE)[1], 'data directory')
    (data / 'other').unlink()
    eventually(lambda: fitting(client), 'the free space is not noticed')
    expect(not refusal_of(site, daemon, 'pipe', 'later', 10 * MIB), 'a pipe is refused')
    daemon.stop()


@mark('ci')
def a_rebalance_relieves_a_disk_that_other_files_have_filled(bench):
    site = Site(bench, 'site')
    paths = [site.mount(f'd{number}', KEPT_MIB + 40) for number in range(3)]
    daemon = site.start(paths, '--copies', '2')
    client = Client(site, daemon.api)
    expect(not refusal_of(site, daemon, 'length', 'set', 18 * MIB), 'an empty cluster refuses 18 MiB')
    listed = daemon.listed_disks()
    full = max(daemon.disks, key=lambda disk: listed[disk.id]['used_bytes'])
    use_bytes(full.path, 8 * MIB)
    wait_for_measurement(daemon, client, lambda _, disks: disks[full.id]['capacity_bytes'] == 0)
    expect_words(on_terminal(client, 'rebalance'), 'A rebalance would move', 'between the disks of server', '100 %')
    client.run('rebalance', '--apply')
    # The index has a replica on each of the three disks, so that stays.
    eventually(lambda: daemon.listed_disks()[full.id]['used_bytes'] < 65536, 'the disk keeps its files')
    expect('to preview that' not in client.health(), 'health still advises a rebalance')
    expect_words(on_terminal(client, 'rebalance'), 'Nothing to move', 'Rebalancing is on')
    client.run('verify', 'set')
    daemon.stop()


@mark('ci')
def an_upload_whose_shards_ended_early_resumes_after_a_kill(bench):
    content = random_bytes('resumed', 40 * MIB)
    with server(bench, 4, '--erasure', '2+1', arguments=['--capacity', '24MiB']) as daemon:
        upload = Resumable(daemon, filename='file', name='set')
        expect(upload.patch(0, content[:13 * MIB]).status == 204, 'the first part is refused')

        def used():
            return sum(disk['used_bytes'] for disk in daemon.listed_disks().values())
        with upload.begin_patch(13 * MIB, 27 * MIB) as exchange:
            exchange.send_beside([content[13 * MIB:33 * MIB]], is_chunked=False)
            eventually(lambda: used() > 27 * MIB, 'no shard is sealed after the acknowledged offset')
            daemon.kill()
        daemon.start().expect_disks()
        offset, _, _ = upload.head()
        answer = upload.patch(offset, content[offset:], is_last=True)
        expect(answer.status == 200, 'the upload does not resume from %d: %s', offset, answer)
        daemon.expect_reads(upload.head()[2], content)
        Client(bench, daemon.api).run('verify', 'set')


CHECKS = [
    what_capacity_reports_can_be_stored, a_small_data_directory_is_reported,
    a_rebalance_relieves_a_disk_that_other_files_have_filled, an_upload_whose_shards_ended_early_resumes_after_a_kill]
