"""The daemon and `get` on XFS and Btrfs."""

import os
import signal

from catalog import mark
from cli.checks_client_versions import write_tree
from client import NO_SPACE, Client
from cluster import MIB
from daemon import expect
from forms import random_bytes
from standing import ANY_ERROR, expects_errors
from systems.volumes import run, volumes

FILES = {'a/f': random_bytes('f', 3 * MIB), 'raw/g': b'g', 'z': b'z'}
SETTINGS = {'INGESTD_STORAGE_HEADROOM': '8MiB'}


def contents(tree):
    return {str(path.relative_to(tree)): path.read_bytes() for path in tree.rglob('*') if path.is_file()}


def expect_copy(copy, event):
    found = contents(copy)
    wrong = [name for name in {*FILES, *found} if found.get(name) != FILES.get(name)]
    expect(not wrong, '%s differ in %s after %s', wrong, copy, event)


def publish(bench, daemon, *options):
    client = Client(bench, daemon.api)
    client.add('--name', 'set', *options, write_tree(bench.directory / 'source', FILES))
    return client


def start_on(bench, volume):
    return bench.make_daemon(directory=volume.path / 'data', environment=SETTINGS).start()


@mark('ci')
def acknowledged_uploads_survive_a_shutdown_of_the_file_system(bench):
    for volume in volumes(bench):
        daemon, stored = start_on(bench, volume), {}
        for size in 1000, 300_000, 5 * MIB:
            content = random_bytes(size, size)
            stored[Client(bench, daemon.api).add(write_tree(bench.directory / 'source', {'f': content}))] = content
            daemon.process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, daemon.process.pid, os.WSTOPPED)
            volume.shut_down()
            daemon.kill()
            volume.remount()
            daemon.start()
            for root, content in stored.items():
                daemon.expect_reads(f'{root}/f', content)
        daemon.stop()


@expects_errors(ANY_ERROR)
@mark('ci')
def a_daemon_outlives_a_full_volume(bench):
    for volume in volumes(bench):
        daemon = start_on(bench, volume)
        client = publish(bench, daemon)
        client.add('--name', 'old', write_tree(bench.directory / 'old', {'f': random_bytes('old', MIB)}))
        filler = volume.fill()
        volume.fill()
        client.run('dataset', 'rm', '--now', 'old')
        daemon.expect_reads('set/a/f', FILES['a/f'])
        filler.unlink()
        volume.synchronize()
        daemon.stop()


@expects_errors(ANY_ERROR)
@mark('ci')
def a_daemon_exits_when_its_file_system_has_shut_down(bench):
    volume, = volumes(bench, ['xfs'])
    daemon = start_on(bench, volume)
    volume.shut_down()
    expect(daemon.wait() != 0, 'the daemon ended as if all were well')
    volume.remount()


@mark('ci')
def a_successful_get_survives_a_power_failure(bench):
    mounted = volumes(bench)
    with bench.daemon() as daemon:
        client = publish(bench, daemon, '--preserve-mode')
        for volume in mounted:
            copy = volume.path / 'copy'
            client.run('get', '--resume', 'set', '-o', copy)
            volume.lose_power()
            expect_copy(copy, 'a download')
            mode = (copy / 'z').stat().st_mode
            (copy / 'z').chmod(0o777)
            (copy / 'a/withdrawn').write_bytes(b'x')
            volume.synchronize()
            client.run('get', '--update', '--delete', 'set', '-o', copy)
            volume.lose_power()
            expect_copy(copy, 'an update')
            expect((copy / 'z').stat().st_mode == mode, 'the old mode is back on %s', volume.kind)
            expect(os.listdir(volume.path) == ['copy'], 'a temporary file is back on %s', volume.kind)


@mark('ci')
def no_record_of_a_copy_outlives_its_content(bench):
    volume, = volumes(bench, ['xfs'])
    with bench.daemon() as daemon:
        client = publish(bench, daemon)
        for number, command in enumerate(['diff set --local', 'get --update set -o', 'get --resume set -o']):
            copy = write_tree(volume.path / f'copy{number}', FILES | {'a/f': bytes(len(FILES['a/f']))})
            volume.synchronize()
            with open(copy / 'a/f', 'r+b') as file:
                file.write(FILES['a/f'])
            # It waits until the file is old enough for a record.
            write_tree(copy, {})
            client.run(*command.split(), copy)
            volume.commit_metadata()
            volume.lose_power()
            client.run('get', '--update', 'set', '-o', copy)
            expect_copy(copy, command)


@mark('ci')
def get_crosses_boundaries_and_reports_a_full_volume(bench):
    mounted = volumes(bench)
    with bench.daemon() as daemon:
        client = publish(bench, daemon)
        for volume in mounted:
            (copy := volume.path / 'copy').mkdir()
            volume.make_boundary(copy / 'raw')
            client.run('get', 'set', '-o', copy)
            expect_copy(copy, 'a merge')
            (copy / 'a/f').write_bytes(b'old')
            volume.synchronize()
            filler = volume.fill()
            client.run('get', '--update', 'set', '-o', copy, status=NO_SPACE)
            expect((copy / 'a/f').read_bytes() == b'old', 'a failed update has changed a file')
            filler.unlink()
            volume.remount()
            client.run('get', '--update', 'set', '-o', copy)
            expect_copy(copy, 'a second update')


@mark('ci')
def an_add_names_the_subvolume_that_a_snapshot_lacks(bench):
    volume, = volumes(bench, ['btrfs'])
    for path in 'live', 'live/scans':
        volume.make_boundary(volume.path / path)
    run('btrfs', 'subvolume', 'snapshot', '-r', volume.path / 'live', volume.path / 'snapshot')
    with bench.daemon() as daemon:
        notices = Client(bench, daemon.api).run('add', volume.path / 'snapshot')[1]
        expect('scans' in notices and 'subvolume' in notices, 'the client says: %s', notices)


CHECKS = [
    acknowledged_uploads_survive_a_shutdown_of_the_file_system,
    a_daemon_outlives_a_full_volume,
    a_daemon_exits_when_its_file_system_has_shut_down,
    a_successful_get_survives_a_power_failure,
    no_record_of_a_copy_outlives_its_content,
    get_crosses_boundaries_and_reports_a_full_volume,
    an_add_names_the_subvolume_that_a_snapshot_lacks,
]
