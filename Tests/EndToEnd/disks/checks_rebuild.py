"""Offline recovery of a standalone daemon with disks."""
import json
import shutil

from calls import call
from catalog import mark
from client import Client
from cluster import MIB, dataset
from daemon import eventually, expect
from disks.servers import server
from forms import Entry, add
from standing import DISK_FAULTS, expects_errors
from trees import read_tree


def fill(daemon):
    """Three versions of a dataset, the last by an edit, and a draft. Returns {root: files}."""
    roots = {}
    for number in range(2):
        files = dataset(f'version {number}', 2 * MIB, 500)
        roots[daemon.add(files, name='set', shard_size=MIB)] = files
    edit = add(daemon.api, [Entry('edited', b'edit')], name='set', target='/')
    draft = add(daemon.api, [Entry('drafted', b'draft' * 100_000)], name='set', target='/', draft='work')
    expect(edit.root and draft.root, 'an edit failed: %s, %s', edit, draft)
    return roots | {edit.root: files | {'edited': b'edit'}}


def versions(bench, daemon):
    lines = Client(bench, daemon.api).run('versions', 'set', '--enc', 'json')[0].splitlines()
    return [(version['version'], version['root']) for version in map(json.loads, lines)]


def expect_recovered(bench, daemon, roots, listed):
    client = Client(bench, daemon.api)
    expect(versions(bench, daemon) == listed, 'the versions are %s, not %s', versions(bench, daemon), listed)
    for root, files in roots.items():
        daemon.expect_files(root, files)
    client.run('recovery', 'finish')
    eventually(lambda: 'nothing is wrong' in client.run('health', status=(0, 3))[0], 'the daemon is not healthy')
    client.run('verify', '--all')
    unknown = [path for disk in daemon.disks for path in disk.path.glob('unknown/shards/*')]
    expect(not unknown, 'files were set aside: %s', unknown)


def expect_draft(daemon):
    root = call(daemon.api, 'POST', '/drafts/commit', name='set', draft='work').json['root']
    expect(read_tree(daemon.api, root)['drafted'] == b'draft' * 100_000, 'the draft has lost its write')


def lose_state(daemon):
    for path in daemon.directory.glob('state.sqlite*'):
        path.unlink()


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_lost_data_directory_is_rebuilt_in_place_from_the_disks(bench):
    with server(bench, 12, '--erasure', '8+2') as daemon:
        roots = fill(daemon)
        listed = versions(bench, daemon)
        daemon.kill()
        before = [disk.shard_stamps() for disk in daemon.disks]
        lose_state(daemon)
        daemon.spawn()
        expect(daemon.wait() != 0 and 'ingestd rebuild' in daemon.log_text, 'it started without its state')
        daemon.ingestd('rebuild')
        expect_recovered(bench, daemon.start(), roots, listed)
        after = [disk.shard_stamps() for disk in daemon.disks]
        expect(after == before, 'shard files were moved or rewritten')

        # Two of the three disks with root records are lost together with the data directory.
        manifest = daemon.directory / 'roots.json'
        eventually(lambda: len(json.loads(manifest.read_text())['current']) == 3, 'the records are not on three disks')
        daemon.kill()
        current = json.loads(manifest.read_text())['current']
        shutil.rmtree(daemon.directory)
        mirrors = [disk for disk in daemon.disks if disk.id in current]
        expect(len(mirrors) == 3, '%d disks have the root records', len(mirrors))
        daemon.disks = [disk for disk in daemon.disks if disk not in mirrors[:2]]
        expect('--adopt' in daemon.ingestd('init', *daemon.disk_flags(), status=None), 'init took the disks')
        report = daemon.ingestd('rebuild', *daemon.disk_flags())
        expect('missing' not in report, 'the report: %s', report)
        expect_recovered(bench, daemon.start(), roots, listed)
        expect_draft(daemon)

        # Repair has restored the code, and a new version inherits it.
        files = dataset('later', MIB)
        roots[daemon.add(files, name='set')] = files
        daemon.stop()
        daemon.ingestd('state', 'check')
        for disk in daemon.disks[:2]:
            disk.unmount()
        daemon.start()
        for root, files in roots.items():
            daemon.expect_files(root, files)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_backup_restores_a_daemon_with_disks_and_what_was_added_since(bench):
    backup, export = bench.directory / 'backup', bench.directory / 'export'
    with server(bench, 5, '--erasure', '2+1') as daemon:
        daemon.ingestd('backup', backup)
        daemon.ingestd('state', 'export', export)
        roots = fill(daemon)
        listed = versions(bench, daemon)
        daemon.stop()
        expect('older than' in daemon.ingestd('state', 'import', export, status=None), 'an old state was imported')
        lose_state(daemon)
        shutil.copy(backup / 'state.sqlite', daemon.directory)
        daemon.spawn()
        expect(daemon.wait() != 0 and 'older than' in daemon.log_text, 'it started with an old state')

        shutil.rmtree(daemon.directory)
        daemon.disks[0].unmount()
        refusal = daemon.ingestd('restore', backup, status=None)
        expect('--skip-missing-disks' in refusal, 'a missing disk was ignored: %s', refusal)
        daemon.disks[0].mount()
        daemon.ingestd('restore', backup)
        expect_recovered(bench, daemon.start(), roots, listed)
        expect(daemon.id not in daemon.listed_disks(), 'the data directory stores shards')

        # The disks are not part of the storage that is replaced.
        daemon.stop()
        (daemon.directory / 'storage.id').unlink()
        daemon.arguments = ['--replace-storage']
        expect_recovered(bench, daemon.start(), roots, listed)
        expect_draft(daemon)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_disk_that_missed_a_deletion_does_not_undo_it_in_a_rebuild(bench):
    with server(bench, 5, '--erasure', '2+1') as daemon:
        files = dataset('kept', MIB)
        kept = daemon.add(files, name='set')
        deleted = daemon.add(dataset('deleted', MIB))

        def mirrors():
            return json.loads((daemon.directory / 'roots.json').read_text())['current']
        eventually(lambda: len(mirrors()) == 2, 'there are no two mirrors')
        absent = next(disk for disk in daemon.disks if disk.id in mirrors())
        absent_id = absent.id
        absent.unmount()
        daemon.expect_disks('failed', [absent_id])
        daemon.unpin(deleted)

        def is_replaced():
            current = [disk for disk in daemon.disks if disk is not absent and disk.id in mirrors()]
            return [len(list(disk.path.glob('roots/*.car'))) for disk in current] == [1, 1]
        eventually(is_replaced, 'another disk has not replaced the mirror')
        daemon.stop()
        absent.mount()
        shutil.rmtree(daemon.directory)
        daemon.ingestd('rebuild', *daemon.disk_flags())
        daemon.start()
        expect(list(daemon.pins()) == [kept], 'the pins are %s', list(daemon.pins()))
        daemon.expect_files(kept, files)


@expects_errors(DISK_FAULTS)
@mark('ci')
def disks_that_a_rebuild_has_skipped_keep_their_files_for_the_next(bench):
    with server(bench, 3, '--erasure', '2+1', environment={'INGESTD_TIMERS_DISK_PROBE': '1s'}) as daemon:
        files = dataset('late', MIB)
        root = daemon.add(files, name='set')
        daemon.stop()
        late = daemon.disks[1:]
        for disk in late:
            disk.unmount()
        lose_state(daemon)
        daemon.ingestd('rebuild', '--skip-missing-disks')
        daemon.start()
        for disk in late:
            disk.mount()
        daemon.expect_disks()
        daemon.stop()
        lose_state(daemon)
        daemon.ingestd('rebuild')
        daemon.start().expect_files(root, files)


CHECKS = [
    disks_that_a_rebuild_has_skipped_keep_their_files_for_the_next,
    a_lost_data_directory_is_rebuilt_in_place_from_the_disks,
    a_backup_restores_a_daemon_with_disks_and_what_was_added_since,
    a_disk_that_missed_a_deletion_does_not_undo_it_in_a_rebuild]
