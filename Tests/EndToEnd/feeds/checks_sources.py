"""`put --remove-source` deletes a file only for a good copy, and one file stops no other (RFC 0063)."""

import functools
import os
import shutil
import subprocess
import time
from pathlib import Path

from catalog import mark
from cli.checks_client_views import admin_settings
from client import DONE, LOCAL, PARTIAL, Client, Command
from daemon import CheckFailed, CheckSkipped, InputMissing, eventually, expect
from feeds import sources
from feeds.sources import HOUR, files_in
from feeds.trial import Trial, stored_files
from forms import random_bytes
from manual import Shell, examples
from standing import ANY_ERROR, expects_errors

SOURCES = [
    sources.local,
    functools.partial(sources.share, seconds_ahead=-3 * HOUR),
    sources.overlay,
    sources.small_disk,
    functools.partial(sources.share, seconds_ahead=3 * HOUR),
]
FEED = ('put', '--min-age', '0', '--remove-source')


@expects_errors(ANY_ERROR)
@mark('full', reduced=True, timeout=7200)
def a_source_is_deleted_only_for_a_good_copy(bench):
    count = int(os.environ.get('FEED_SEEDS', bench.scaled(30, reduced=len(SOURCES))))
    omitted = []
    with bench.daemon() as daemon:
        for seed in range(bench.options.seed, bench.options.seed + count):
            try:
                with SOURCES[seed % len(SOURCES)](bench.directory / f'seed-{seed}') as source:
                    Trial(bench, daemon, source, seed).run()
            except InputMissing as reason:
                omitted.append(reason)
            except CheckFailed as error:
                raise CheckFailed(f'seed {seed}: {error}') from error
    bench.note = f'{count - len(omitted)} seeds' + (f'; {len(omitted)} omitted: {omitted[0]}' if omitted else '')


def write(folder, files):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)


def run_unprivileged(client, *words, status):
    """Root could read and delete every file."""
    prefix = [] if os.geteuid() else ['setpriv', '--bounding-set=-dac_override,-dac_read_search']
    command = [*prefix, str(client.program), *map(str, words)]
    return Command(command, client.environment, subprocess.DEVNULL, subprocess.PIPE).end(status)[1]


@mark('ci')
def a_file_that_cannot_be_moved_is_named_and_stops_no_other(bench):
    folder, latin = bench.directory / 'incoming', os.fsdecode('Zähler.csv'.encode('latin-1'))
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        write(folder, {latin: b'monday', 'was-file': b'1', 'was-directory/inner': b'1'})
        client.run(*FEED, folder, 'scope/raw')
        (folder / 'was-directory').rmdir()
        write(folder, {latin: b'tuesday', 'was-file/inner': b'2', 'was-directory': b'2', 'secret': b'2'})
        write(folder, {'read-only/scan': b'2'})
        (folder / 'secret').chmod(0)
        (folder / 'read-only').chmod(0o555)
        bench.resources.callback((folder / 'read-only').chmod, 0o755)
        (folder / 'link').symlink_to(bench.directory)
        os.mkfifo(folder / 'fifo')
        always = ['was-file/inner', 'was-directory', 'secret', 'fifo']
        removal = [*always, 'link', 'read-only/scan']
        for number, (options, named) in enumerate([
            (['--remove-source'], [*removal, 'Z\\xe4hler.csv']),
            (['--remove-source', '--keep-going', '--overwrite'], removal),
            (['--keep-going'], always),
        ]):
            write(folder, {f'fresh-{number}': b'fresh'})
            notes = run_unprivileged(client, 'put', '--min-age', '0', *options, folder, 'scope/raw', status=PARTIAL)
            unnamed = [name for name in named if f'{folder}/{name}' not in notes]
            expect(not unnamed, '%s does not name %s: %s', options, unnamed, notes)
            expect(' --dereference' not in notes, 'it advises an option that it refuses: %s', notes)
            expect(client.run('cat', f'scope/raw/fresh-{number}')[0] == 'fresh', '%s stores nothing', options)
            is_deleted = not (folder / f'fresh-{number}').exists()
            expect(is_deleted == ('--remove-source' in options), '%s has left %s', options, os.listdir(folder))


def expect_that_the_small_files_are_moved(bench, client):
    folder = bench.directory / 'incoming'
    small = {f'scan-{number}': random_bytes(number, 1 << 20) for number in range(6)}
    large = {'a-movie': random_bytes('a', 48 << 20), 'z-movie': random_bytes('z', 50 << 20)}
    write(folder, large)
    for delivered in small, {'later': b'later'}:
        write(folder, delivered)
        notes = client.run(*FEED, '--shard-size', '4MiB', folder, 'scope/raw', status=PARTIAL)[1]
        expect(all(f'{folder}/{name}' in notes for name in large), 'the large files are not named: %s', notes)
        expect(files_in(folder) == large, 'the source has %s', sorted(files_in(folder)))
    expect(stored_files(bench, client, 'scope/raw') == small | {'later': b'later'}, 'the small files are not stored')


@expects_errors(ANY_ERROR)
@mark('ci')
def a_file_that_exceeds_the_space_stops_no_other(bench):
    with bench.daemon(environment={'INGESTD_STORAGE_CAPACITY': '40MiB'}) as daemon:
        expect_that_the_small_files_are_moved(bench, Client(bench, daemon.api))


@mark('ci')
def a_file_that_exceeds_the_quota_stops_no_other(bench):
    environment, headers = admin_settings(bench)
    with bench.daemon(environment=environment, headers=headers) as daemon:
        client = Client(bench, daemon.api)
        token = client.run('tokens', 'add', 'read,ingest', '--name', 'lab', '--quota', '40MiB')[0].strip()
        Path(client.environment['INGEST_TOKEN_FILE']).write_text(token)
        expect_that_the_small_files_are_moved(bench, client)


@mark('ci')
def links_globs_and_repeated_deliveries_are_moved_under_their_names(bench):
    folder, link = bench.directory / 'disk', bench.directory / 'incoming'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        write(folder, {'a.tif': b'a'})
        notes = client.run(*FEED, folder / 'a.tif', 'scope/raw', status=LOCAL)[1]
        expect("'scope/raw/'" in notes, 'a single match is not sent to the directory: %s', notes)
        link.symlink_to(folder)
        notes = client.run(*FEED, link, 'scope/raw', status=PARTIAL)[1]
        expect(f'write {link}/ ' in notes, 'a linked folder gets the advice %s', notes)

        for name in 'bcd':
            os.link(folder / 'a.tif', folder / f'{name}.tif')
        client.run(*FEED, '--preserve-mtime', f'{link}/', 'scope/raw')
        expect(not files_in(folder), 'hard links stay: %s', files_in(folder))
        write(folder, {'a.tif': b'a', 'b.tif': b'b', 'e.tif': b'e'})
        client.run(*FEED, folder / 'e.tif', 'scope/raw')
        client.run(*FEED, folder, 'scope/raw', status=PARTIAL)
        expect(files_in(folder) == {'b.tif': b'b'}, 'after a second delivery, the source has %s', files_in(folder))
        stored = stored_files(bench, client, 'scope/raw')
        expect(stored == {f'{name}.tif': b'a' for name in 'abcd'} | {'e.tif': b'e'}, 'the dataset has %s', stored)


@expects_errors(ANY_ERROR)
@mark('ci')
def a_resumed_upload_is_read_back_before_its_source_is_deleted(bench):
    folder, content = bench.directory / 'incoming', random_bytes('movie', 48 << 20)
    write(folder, {'movie': content})
    words = (*FEED, '--shard-size', '4MiB', folder, 'scope/raw')
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        first = client.start(*words, '--limit-upload', '4MiB')
        eventually(lambda: len(daemon.shard_paths) >= 3, 'no shard is stored')
        first.process.kill()
        first.process.communicate()
        for path in daemon.shard_paths:
            with open(path, 'r+b') as shard:
                shard.seek(100_000)
                shard.write(bytes(64))
        client.run(*words)
        expect(not files_in(folder), 'the file stays at the source')
        expect(stored_files(bench, client, 'scope/raw') == {'movie': content}, 'the stored file cannot be read')


@mark('ci')
def a_run_watches_the_files_of_a_share_whose_clock_it_cannot_read(bench):
    with bench.daemon() as daemon, sources.share(bench.directory / 'share', -HOUR, is_full=True) as source:
        write(source.written, {'scan': b'first half'})
        run = Client(bench, daemon.api).start('put', '--min-age', '10m', '--remove-source', source.folder, 'scope')
        try:
            notice = run.process.stderr.readline().decode()
        finally:
            run.process.kill()
            run.process.communicate()
        expect('waiting up to 600s' in notice and files_in(source.written), 'it trusts its own clock: %s', notice)


@mark('ci')
def an_add_reports_no_move_when_inode_numbers_change(bench):
    with bench.daemon() as daemon, sources.share(bench.directory / 'share', seconds_ahead=HOUR) as source:
        write(source.written, {f'd{number % 20}/{number}': b'%d' % number for number in range(1000)})
        Client(bench, daemon.api).run('add', '-Q', source.folder)


@mark('full', reduced=True)
def the_feed_of_the_guide_leaves_rsync_and_a_slow_writer_unharmed(bench):
    if not shutil.which('rsync'):
        raise CheckSkipped('there is no rsync; run Scripts/prerequisites rsync')
    [command] = examples('docs/guides/feeds.md', 'Empty a folder')
    command = bench.scaled(command, reduced=command.replace('--min-age 2m', '--min-age 5s'))
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)
        folder, sent = shell.directory / 'incoming', {'a.tif': b'staged', 'b.tif': random_bytes('b', 1 << 20)}
        write(folder, {'earlier': b'earlier'})
        write(bench.directory / 'sent', sent)
        # The first file stays staged for longer than the feed's age.
        rate = f'--bwlimit={bench.scaled(7, reduced=100)}'
        rsync = subprocess.Popen(['rsync', '-a', '--delay-updates', rate, f'{bench.directory}/sent/', folder])
        # It has its file open only for moments.
        script = f'for n in $(seq {bench.scaled(140, reduced=10)}); do echo $n >> "$0"; sleep 1; done'
        writer = subprocess.Popen(['sh', '-c', script, folder / 'log'])
        while rsync.poll() is None or writer.poll() is None or any(path.is_file() for path in folder.iterdir()):
            shell.run(command)
            time.sleep(bench.scaled(5, reduced=0.5))
        expect(rsync.returncode == writer.returncode == DONE, 'rsync exited with %d', rsync.returncode)
        log = b''.join(b'%d\n' % (number + 1) for number in range(bench.scaled(140, reduced=10)))
        stored = stored_files(bench, Client(bench, daemon.api), 'scope/raw')
        expect(stored == {**sent, 'earlier': b'earlier', 'log': log}, 'the dataset has %s', sorted(stored))


CHECKS = [
    a_source_is_deleted_only_for_a_good_copy,
    a_file_that_cannot_be_moved_is_named_and_stops_no_other,
    a_file_that_exceeds_the_space_stops_no_other,
    a_file_that_exceeds_the_quota_stops_no_other,
    links_globs_and_repeated_deliveries_are_moved_under_their_names,
    a_resumed_upload_is_read_back_before_its_source_is_deleted,
    a_run_watches_the_files_of_a_share_whose_clock_it_cannot_read,
    an_add_reports_no_move_when_inode_numbers_change,
    the_feed_of_the_guide_leaves_rsync_and_a_slow_writer_unharmed,
]
