"""A recovery, a restore or a mistake with a disk must not take more than the failure has taken."""
import contextlib
import os
import pathlib
import re
import shutil

from calls import call, with_token
from catalog import mark
from client import Client
from cluster import MIB, Cluster, copies, dataset, expect_in_time
from daemon import eventually, expect, is_index
from datasets.checks_edits import put
from disks.checks_recovery import SETTINGS, Operator, cli, issues, servers
from disks.servers import Server, Servers, server
from forms import random_bytes
from releases.checks_release import released_daemon
from s3_clients import listening
from s3_requests import S3Client
from salvage import DamagedDataset
from standing import CORRUPTION, DISK_FAULTS, expects_errors


def replace_ssd(daemon):
    """Recovers a standalone daemon in place. Returns the report."""
    if daemon.process.poll() is None:
        daemon.kill()
    shutil.rmtree(daemon.directory)
    daemon.ingestd('init', '--adopt', *daemon.disk_flags())
    report = daemon.ingestd('recover', '--from-disks')
    daemon.start().expect_disks()
    return report


def await_records(daemon):
    def names(directory):
        return {path.name for path in directory.glob('roots/*.car')}
    eventually(lambda: all(names(daemon.directory) <= names(disk.path) for disk in daemon.disks),
               'a disk lacks a record')


def read_byte_count(daemon):
    return int(re.search(r'rchar: (\d+)', pathlib.Path(f'/proc/{daemon.process.pid}/io').read_text())[1])


def expect_cheap_read(daemon, path, content):
    before = read_byte_count(daemon)
    daemon.expect_reads(path, content)
    count = read_byte_count(daemon) - before
    expect(count < MIB, 'the daemon read %d bytes for a file of %d', count, len(content))


@expects_errors(CORRUPTION)
@mark('ci')
def a_recovery_keeps_the_readable_files_of_a_damaged_dataset(bench):
    with server(bench, 3, '--erasure', '2+1', environment=SETTINGS) as daemon:
        damaged = DamagedDataset(bench, daemon.api, 'damaged')
        intact = daemon.add(dataset('intact', 4, 8 * MIB), name='intact')
        daemon.stop()
        damaged.lose_shards([disk.path for disk in daemon.disks])
        daemon.start().expect_disks()
        damaged.note_what_can_be_saved(Client(bench, daemon.api))
        replace_ssd(daemon)
        expect_cheap_read(daemon, f'{intact}/file-0', dataset('intact', 4)['file-0'])
        damaged.expect_no_further_loss(client := Client(bench, daemon.api))
        damaged.expect_removal_heals(client)
        expect_in_time(lambda: issues(daemon) or None)


@expects_errors(CORRUPTION)
@mark('full', release_build=True)
def indexes_of_several_files_are_recovered_from_the_disks_of_a_release(bench):
    """Both have three files of equal lengths, and the second boundary is in the skeleton."""
    daemon = Server(bench, 3, '--erasure', '2+1', environment=SETTINGS, program=released_daemon())
    daemon.start().expect_disks()
    roots = {
        name: daemon.add({'large': random_bytes(name, 640_000 * 16), 'small': name.encode()}, shard_size=16 * MIB,
                         name=name, chunker='size-16', cid_version=1)
        for name in ('one', 'two')}
    damaged = DamagedDataset(bench, daemon.api, 'damaged')
    daemon.stop()
    indexes = {path.name.partition('.')[0] for path in daemon.disks[0].path.glob('shards/*') if is_index(path)}
    expect(len(indexes) >= 7, 'there are only %d index files', len(indexes))
    damaged.lose_shards([disk.path for disk in daemon.disks])
    daemon.start().expect_disks()
    damaged.note_what_can_be_saved(Client(bench, daemon.api))
    daemon.stop()
    daemon.program = str(bench.options.daemon)
    # The backfill would replace the recovered indexes.
    daemon.environment['INGESTD_TIMERS_REPAIR'] = '1h'
    replace_ssd(daemon)
    aside = [path for disk in daemon.disks for path in disk.path.glob('unknown/shards/*')]
    expect(not aside, 'these files were not attached: %s', aside)
    for name, root in roots.items():
        expect_cheap_read(daemon, f'{root}/small', name.encode())
        cli(bench, daemon, 'dataset', 'rm', '--now', name)
    daemon.stop()
    del daemon.environment['INGESTD_TIMERS_REPAIR']
    daemon.start().expect_disks()
    damaged.expect_no_further_loss(client := Client(bench, daemon.api))
    damaged.expect_removal_heals(client)
    daemon.stop()


@mark('ci')
def a_write_that_has_ended_does_not_return_without_its_shards(bench):
    """Only three of the disks follow each change of the records immediately."""
    variables, listener = listening()
    with server(bench, 6, '--erasure', '2+1', environment=SETTINGS | variables) as daemon:
        s3, parts = S3Client(listener), [random_bytes('one', 5 * MIB), b'two']
        s3.request('PUT', 'photos')
        upload = s3.begin_upload('photos/key', {})
        for number, part in enumerate(parts, 1):
            s3.put_part('photos/key', upload, number, part)
        daemon.stop()
        daemon.start().expect_disks()
        await_records(daemon)
        # Begin just after a periodic pass has written the facts.
        mark_file = daemon.disks[0].path / 'facts/mark'
        daemon.add({'tick': b'tick'})
        written = mark_file.read_bytes()
        eventually(lambda: mark_file.read_bytes() != written, 'the facts are not written')

        def files():
            return {path for disk in daemon.disks for path in disk.path.glob('shards/*')}
        before = files()
        s3.complete_upload('photos/key', upload, parts)
        eventually(lambda: before - files(), 'the shards of the multipart upload stay')
        daemon.kill()
        report = replace_ssd(daemon)
        expect('missing' not in report, 'the recovery reports:\n%s', report)
        expect(s3.request('GET', 'photos/key').body == b''.join(parts), 'the object has other content')
        s3.request('PUT', 'empty')
        replace_ssd(daemon)
        s3.request('HEAD', 'empty')


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_removed_disk_is_replaced_as_the_keeper_of_root_records(bench):
    """With one replica, only one disk has each record immediately."""
    with server(bench, 3, '--copies', '1', environment=SETTINGS) as daemon:
        daemon.add({'first': b'first'})
        await_records(daemon)
        daemon.add(dataset('kept', *[100_000] * 6), name='kept', shard_size=110_000)
        keeper = max(daemon.disks, key=lambda disk: len(list(disk.path.glob('roots/*.car'))))
        keeper_id = keeper.id
        daemon.kill()
        shutil.rmtree(keeper.path)
        daemon.disks.remove(keeper)
        daemon.start().expect_disks()
        cli(bench, daemon, 'disks', 'rm', '--accept-loss', keeper_id)
        report = replace_ssd(daemon)
        expect([entry['name'] for entry in daemon.api.get_lines('/catalog')] == ['kept'], 'it is lost:\n%s', report)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_recovery_without_any_disk_lowers_no_redundancy(bench):
    with server(bench, 4, '--erasure', '2+2', environment=SETTINGS) as daemon:
        daemon.add(dataset('kept', MIB), name='kept')
        daemon.kill()
        for disk in daemon.disks:
            disk.unmount()
        (daemon.directory / 'state.sqlite').write_bytes(b'corrupt')
        daemon.ingestd('recover', '--from-disks', '--skip-missing-disks')
        daemon.start()
        for disk in daemon.disks:
            disk.mount()
        daemon.expect_disks()
        expect_in_time(lambda: issues(daemon) or None)
        status = cli(bench, daemon, 'status', 'kept')
        expect('survives 2 disks' in status, 'the version has lost redundancy:\n%s', status)


@mark('ci')
def a_restore_keeps_the_default_redundancy_that_the_disks_have(bench):
    variables, listener = listening()
    with server(bench, 4, '--copies', '1', environment=SETTINGS | variables) as daemon:
        daemon.ingestd('backup', backup := bench.directory / 'backup')
        S3Client(listener).request('PUT', 'weak')
        S3Client(listener).request('PUT', 'weak/key', body=b'one replica')
        daemon.stop()
        settings = daemon.directory / 'ingestd.yaml'
        text = settings.read_text().replace('  copies: 1', '  #copies: auto')
        settings.write_text(re.sub(r'(?m)^  #?erasure: .*', "  erasure: '2+2'", text))
        daemon.start().expect_disks()
        # A change to a dataset waits for the facts.
        call(daemon.api, 'POST', '/catalog/weak', keep_last=5)
        daemon.kill()
        shutil.rmtree(daemon.directory)
        expect('cluster.erasure: 2+2' in daemon.ingestd('restore', backup), 'the restore does not name the setting')
        daemon.start().expect_disks()
        daemon.add(dataset('after', MIB), name='after')
        status = cli(bench, daemon, 'status', 'after')
        expect('survives 2 disks' in status, 'a new dataset has the default of the backup:\n%s', status)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_recovery_keeps_the_tokens_of_a_surveyed_server_and_names_unseen_disks(bench):
    with servers(bench) as cluster:
        first, second, third = cluster.peers
        tokens = {name: call(first.api, 'POST', '/tokens', name=name, scopes='read').json['token']
                  for name in ('kept', 'revoked')}
        put(first.api, {'file': b'content'}, name='set', target='/')
        expect_in_time(cluster.digest_disagreement)
        # Its state still has the token that is revoked next.
        third.stop()
        call(first.api, 'DELETE', '/tokens/revoked')
        second.stop()
        operator = Operator(bench, cluster)
        unseen = second.disks.pop()
        operator.lose_data_directories([first, second])
        operator.recover(cluster.peers)
        statuses = {name: with_token(first, token).get('/catalog').status for name, token in tokens.items()}
        expect(statuses == {'kept': 200, 'revoked': 401}, 'the tokens get %s', statuses)
        warnings = Client(bench, third.api).run('recovery', 'finish')[1]
        expect(f'has not seen the disk p1:{unseen.path}' in warnings, '`recovery finish` warns of: %s', warnings)


def await_refusal(peer, path, reason):
    def find():
        messages = [issue['message'] for issue in peer.api.get_json('/health/report')['issues']]
        return None if any(reason in text and str(path) in text for text in messages) else f'health reports {messages}'
    expect_in_time(find)


def copy_while_in_use(disk, destination):
    def copy_unless_renamed(source, target):
        with contextlib.suppress(FileNotFoundError):
            shutil.copy2(source, target)
    shutil.copytree(disk.path, destination.path, copy_function=copy_unless_renamed)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_copy_of_a_disk_never_replaces_its_original(bench):
    with Servers(bench, disks=1, environment=SETTINGS) as cluster:
        first, second, _ = cluster.peers
        original, = second.disks
        current, outdated = first.new_disk('current'), first.new_disk('outdated')
        copy_while_in_use(original, outdated)
        files = dataset('only', 1000)
        root = cluster.add(files, user_allocations=second.id, **copies(1))
        copy_while_in_use(original, current)

        def expect_original_returns():
            second.start().expect_disks()
            cluster.expect_reads(root, files)
            listed = first.listed_disks()[original.id]
            expect(listed['path'] == str(original.path), 'the copy has taken over: %s', listed)

        second.stop()
        first.add_disks(outdated)
        await_refusal(first, outdated.path, "it lacks 1 of that disk's shard files")
        expect_original_returns()

        cluster.peers[2].add_disks(current)
        await_refusal(first, current.path, 'stayed in use after this one was added')
        second.stop()
        # The copy is refused even after a restart of its own server.
        cluster.peers[2].stop()
        cluster.peers[2].start()
        await_refusal(first, current.path, 'stayed in use after this one was added')
        expect_original_returns()


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_disk_with_two_corrupt_labels_is_added_again_with_its_files(bench):
    with server(bench, 2, environment=SETTINGS) as daemon:
        files = dataset('labels', *[100_000] * 4)
        root = daemon.add(files, name='set', shard_size=110_000, **copies(1))
        disk = max(daemon.disks, key=lambda disk: len(disk.shard_paths))

        def corrupt_labels():
            for name in 'disk.id', 'disk.id.copy':
                (disk.path / name).write_text('rot')
        disk_id = disk.id
        daemon.stop()
        corrupt_labels()
        daemon.start().expect_disks('failed', [disk_id])
        expect('label restored' in daemon.add_disks(disk) and disk.id == disk_id, 'the disk has another ID')
        daemon.expect_disks()
        daemon.expect_files(root, files)

        # Without a state, nothing tells its ID.
        daemon.kill()
        corrupt_labels()
        shutil.rmtree(daemon.directory)
        expect('ingestd disks add' in daemon.ingestd('init', '--adopt', *daemon.disk_flags(), status=None), 'no remedy')
        daemon.disks.remove(disk)
        daemon.ingestd('init', '--adopt', *daemon.disk_flags())
        daemon.add_disks(disk)
        daemon.ingestd('recover', '--from-disks')
        daemon.start().expect_disks()
        daemon.expect_files(root, files)


@expects_errors(DISK_FAULTS, CORRUPTION, 'the daemon is exiting')
@mark('ci')
def shards_of_a_folder_that_has_become_a_file_are_repaired_elsewhere(bench):
    with Cluster(bench, environment={'INGESTD_CLUSTER_GRACE_PERIOD': '2s'}) as cluster:
        files = dataset('folder', 1000)
        root = cluster.add(files, **copies(2))
        broken = next(peer for peer in cluster.peers if peer.names('shards'))
        os.rename(broken.directory / 'shards', broken.directory / 'former')
        (broken.directory / 'shards').touch()
        expect(broken.wait() != 0 and 'Not a directory' in broken.log_text, 'the log has:\n%s', broken.log_text)
        broken.is_meant_to_run = False
        others = cluster.running
        eventually(lambda: all(peer.names('shards') for peer in others), 'the shard is not repaired')
        others[0].expect_reads(f'{root}/file-0', files['file-0'])


CHECKS = [
    a_recovery_keeps_the_readable_files_of_a_damaged_dataset,
    indexes_of_several_files_are_recovered_from_the_disks_of_a_release,
    a_write_that_has_ended_does_not_return_without_its_shards, a_recovery_without_any_disk_lowers_no_redundancy,
    a_removed_disk_is_replaced_as_the_keeper_of_root_records,
    a_restore_keeps_the_default_redundancy_that_the_disks_have,
    a_recovery_keeps_the_tokens_of_a_surveyed_server_and_names_unseen_disks,
    a_copy_of_a_disk_never_replaces_its_original, a_disk_with_two_corrupt_labels_is_added_again_with_its_files,
    shards_of_a_folder_that_has_become_a_file_are_repaired_elsewhere]
