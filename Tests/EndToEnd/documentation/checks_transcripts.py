"""Runs the manual's transcripts on a terminal of 80 columns, and compares the output.

`REWRITE_TRANSCRIPTS=1` replaces them with the real output; use optimized programs, because some show durations. A last
line `…` stands for the rest of the output.
"""
import contextlib
import os
import re
import shlex

from catalog import mark
from cluster import MIB, expect_in_time
from cluster_version import expect_newest_version
from daemon import CheckFailed, expect
from disks.servers import Disk, Servers, server
from forms import random_bytes
from imports.sources import settings as import_settings
from manual import REPOSITORY, Shell, examples
from ports import free_port

# Times, durations, ports, and amounts that depend on the timing of streams and of background jobs.
VOLATILE = r'\d{4}-\d\d-\d\dT[\d:.]+Z| in [\d.]+ s\b|:\d{4,5}\b|sent [\d.]+ \w+|\d+ shards?\b|[\d.]+ ms'
# In a view of a placement, also the numbers, the CIDs, the cells, the names of servers and plurals.
PLACED = VOLATILE + r'|(?<![a-z])\d[\d.]*( bytes| [KMG]iB)?|bafy\w+|events and |[█▌·■◆]+|\b(one|two|three|is|are)\b'
# The note that the disks of a check share a file system.
SHARED_DISKS = r'(?m)^note: disks .*\n( {6}.*\n)*'
IS_REWRITING = bool(os.environ.get('REWRITE_TRANSCRIPTS'))


def masked(text, pattern):
    return [' '.join(re.sub(pattern, ' ', line).split()) for line in text.splitlines()]


def unwrapped(text):
    """Joins the lines of a paragraph, whose breaks depend on the length of its figures."""
    return re.sub(r'(?m)^([A-Z].{68,}[a-z])\n(?=[a-z\d])', r'\1 ', text)


def abridged(real, shown):
    """Cuts the real output where the transcript ends with `…`."""
    if not shown.endswith('\n…\n'):
        return real
    return ''.join(real.splitlines(keepends=True)[:shown.count('\n') - 1]) + '…\n'


def rewrite(page, shown, real):
    path = REPOSITORY / page
    path.write_text(path.read_text().replace(shown, real))


class Transcripts:
    def __init__(self, bench, daemon):
        expect_newest_version(daemon)
        self.shell = Shell(bench, daemon)
        self.replacements = {}

    def write(self, files):
        for name, content in files.items():
            path = self.shell.directory / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)

    def expect(self, page, command):
        """The transcript that begins with `command` must be the real one."""
        shown, real = self._run(page, command)
        if IS_REWRITING:
            rewrite(page, shown, abridged(real, shown))
            return
        expect(masked(shown, VOLATILE) == masked(abridged(real, shown), VOLATILE),
               '%s shows:\n%s\nbut it is:\n%s', page, shown, real)

    def expect_form(self, page, command, mask=PLACED):
        """For output that depends on the placement: each of its lines must occur, apart from the figures."""
        shown = real = None

        def find():
            nonlocal shown, real
            shown, real = self._run(page, command)
            missing = set(masked(unwrapped(shown), mask)) - {*masked(unwrapped(real), mask), '…'}
            return f'{page} shows {missing}, but it is:\n{real}' if missing else None
        if not IS_REWRITING:
            expect_in_time(find)
            return
        # The cluster may still be on its way to the state that the transcript shows.
        with contextlib.suppress(CheckFailed):
            expect_in_time(find)
        rewrite(page, shown, abridged(real, shown))

    def _run(self, page, command):
        shown = next(text for text in examples(page, None, ['console']) if text.startswith('$ ' + command))
        real = ''.join(f'$ {line}\n{self._on_terminal(line)}' for line in re.findall(r'(?m)^\$ (.*)', shown))
        return shown, re.sub(SHARED_DISKS, '', real)

    def _on_terminal(self, line):
        for shown, real in self.replacements.items():
            line = line.replace(shown, real)
        # Status 3 reports the state of the cluster.
        script = shlex.quote(f'stty columns 80; {line} || [ $? = 3 ]')
        return self.shell.run(f'TERM=dumb script --quiet --return --command {script} /dev/null </dev/null')


def photos(directory):
    notes = ''.join(f'{number}\n' for number in range(1, 1001)).encode()
    images = {f'{directory}/2025/img{number}.jpg': random_bytes(f'photo {number}', 3_000_000) for number in (1, 2)}
    return images | {f'{directory}/notes.txt': notes}


def three_servers(bench, disks, sizes, environment=None, **settings):
    cluster = Servers(bench, peers=0, **settings)
    for name, count, size in zip(('one', 'two', 'three'), disks, sizes, strict=True):
        peer = cluster.make_peer(name, '--capacity', size, host=name, environment=environment)
        (mounts := cluster.directory / f'{name}-disks').mkdir()
        peer.disks = [Disk(mounts / f'd{number + 1}') for number in range(count)]
        cluster.peers.append(peer)
    return cluster


@mark('ci')
def the_transcripts_of_a_dataset_and_its_cluster_are_real(bench):
    with three_servers(bench, [2] * 3, ['1GiB'] * 3, erasure='2+1') as cluster:
        manual = Transcripts(bench, cluster.peers[0])
        manual.write(photos('dataset') | {'a.txt': b'a\n', 'b.txt': b'b\n'})
        for page, command in (
                ('versions', 'add'), ('versions', 'versions'), ('reading', 'ls'), ('reading', 'verify'),
                ('versions', 'prune'), ('pins', 'pin rm')):
            manual.expect(f'docs/guides/{page}.md', 'ingest-cli ' + command)
        manual.expect('docs/guides/reading.md', 'echo changed')
        manual.expect_form('docs/guides/versions.md', 'ingest-cli dataset rm --now')
        manual.expect('docs/guides/editing.md', 'ingest-cli put a.txt')
        manual.expect('docs/guides/editing.md', 'ingest-cli put --draft')
        manual.expect_form('docs/operations/monitoring.md', 'ingest-cli status')
        cluster.peers[2].kill()
        manual.expect_form('docs/operations/monitoring.md', 'ingest-cli health')
        manual.expect_form('docs/operations/monitoring.md', 'ingest-cli peers connections')


@mark('ci')
def the_transcripts_of_one_server_are_real(bench):
    share = bench.directory / 'checkout/share'
    environment = import_settings(bench, f'http://127.0.0.1:{free_port()}', f'file://{share}/')
    with server(bench, 6, '--erasure', '4+2', environment=environment) as daemon:
        manual = Transcripts(bench, daemon)
        manual.replacements['/mnt/share'] = str(share)
        log = ''.join(f'GET /data/{number % 1000} 200\n' for number in range(150_000)).encode()
        manual.write(photos('dataset') | photos('share') | {f'logs/day{day}.log': log[day:] for day in (1, 2, 3)})
        manual.shell.run('find share -exec touch -d 2026-01-01Z {} +')
        manual.expect('docs/guides/uploading.md', 'ingest-cli add')
        manual.expect('docs/guides/importing.md', 'ingest-cli import')
        # The compressed size depends on the release of libzstd.
        manual.expect_form('docs/operations/compression.md', 'ingest-cli add')


@mark('ci')
def the_transcripts_of_a_placement_are_real(bench):
    page, environment = 'docs/guides/placement.md', {'INGESTD_CLUSTER_SHARD_SIZE': '4MiB'}
    with three_servers(bench, [2, 3, 3], ['10MiB', '64MiB', '64MiB'], environment, erasure='4+2') as cluster:
        manual = Transcripts(bench, cluster.peers[0])
        manual.write({f'photos/{number}.jpg': random_bytes(number, 3 * MIB) for number in range(12)})
        manual.expect_form(page, 'ingest-cli add --dry-run')
        manual.shell.run('ingest-cli add --streams 1 --shard-size 4MiB --name photos photos')
        for command in 'shards photos\n', 'shards photos --map':
            manual.expect_form(page, 'ingest-cli ' + command)
        # The allocator chooses among equal disks.
        manual.expect_form(page, 'ingest-cli shards why', PLACED + r'|\bd\d\b')


@mark('ci')
def the_transcript_of_sizing_a_cluster_is_real(bench):
    with bench.daemon('--name', 'laptop') as daemon:
        Transcripts(bench, daemon).expect('docs/operations/sizing.md', 'ingest-cli capacity')


CHECKS = [
    the_transcripts_of_a_dataset_and_its_cluster_are_real, the_transcripts_of_one_server_are_real,
    the_transcripts_of_a_placement_are_real, the_transcript_of_sizing_a_cluster_is_real]
