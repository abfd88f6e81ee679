"""Daemons that serve many disks: codes that span them, and disks that come, go and are swapped."""
import os
import re
import shutil

from catalog import mark
from client import PARTIAL, Client
from cluster import copies, dataset, expect_in_time
from cluster_version import expect_newest_version
from daemon import eventually, expect
from disks.servers import Server, Servers, server
from forms import random_bytes
from s3_clients import listening
from s3_requests import S3Client
from standing import CORRUPTION, DISK_FAULTS, expects_errors
from uploads.checks_resume import MIB, Resumable

QUICK_PROBES = {'INGESTD_TIMERS_DISK_PROBE': '2s'}
NO_SCRUB = {'INGESTD_STORAGE_SCRUB_RATE': '0'}
SIZES = (1_500_000, 300_000, 5)


def stamps(disks):
    return [disk.shard_stamps() for disk in disks]


def fullest(disks, count):
    return sorted(disks, key=lambda disk: -len(disk.shard_paths))[:count]


def lose(daemon, disks):
    ids = [disk.id for disk in disks]
    for disk in disks:
        disk.unmount()
    daemon.expect_disks('failed', ids)


def expect_fault(daemon, disk_id, kind, words):
    def find():
        fault = daemon.listed_disks()[disk_id].get('fault', {})
        return None if fault.get('kind') == kind and words in fault['detail'] else f'the fault is {fault}'
    expect_in_time(find)


def expect_s3_write(s3, key):
    content = random_bytes(key, 200_000)
    s3.request('PUT', f'bucket/{key}', body=content)
    expect(s3.request('GET', f'bucket/{key}').body == content, 'the object %s differs', key)


def expect_healthy(bench, daemon):
    client = Client(bench, daemon.api)
    client.run('status', '--wait', '3m')
    client.run('health')


@expects_errors(DISK_FAULTS)
@mark('full', reduced=True)
def three_servers_survive_a_server_or_four_disks(bench):
    disks, parity = (3, 2) if bench.is_reduced else (12, 4)
    with Servers(bench, peers=3, disks=disks, erasure=f'{2 * parity}+{parity}', environment=QUICK_PROBES) as cluster:
        first, second, third = cluster.peers
        environment, api = listening()
        first.environment |= environment
        first.restart()
        first.expect_disks(disks=cluster.disks)
        cluster.expect_voters(3)
        s3, files = S3Client(api), dataset('before', *SIZES)
        s3.request('PUT', 'bucket')
        stored = {cluster.add(files, shard_size=MIB): files}
        counts = [sum(len(disk.shard_paths) for disk in peer.disks) for peer in cluster.peers]
        expect(min(counts) >= 2 * parity and not any(peer.shard_paths for peer in cluster.peers), 'files: %s', counts)

        # The others write before they know that the server is down.
        third.kill()
        files = dataset('meanwhile', *SIZES)
        stored[cluster.add(files, through=1, shard_size=MIB)] = files
        expect_s3_write(s3, 'unnoticed')
        first.expect_disks('down', third.disks)
        expect_s3_write(s3, 'noticed')
        for root, files in stored.items():
            cluster.expect_reads(root, files)
        third.start()
        first.expect_disks(disks=cluster.disks)
        expect_healthy(bench, first)

        for peer in second, first:
            peer.kill()
            for root, files in stored.items():
                cluster.expect_reads(root, files)
            peer.start()
            third.expect_disks(disks=cluster.disks)

        on_two_servers = fullest(first.disks, parity // 2) + fullest(third.disks, parity // 2)
        for lost in fullest(cluster.disks, parity), on_two_servers:
            lose(first, lost)
            for root, files in stored.items():
                cluster.expect_reads(root, files)
            for disk in lost:
                disk.mount()
            first.expect_disks(disks=cluster.disks)
        expect_healthy(bench, first)


@expects_errors(DISK_FAULTS)
def a_standalone_server_survives_two_disks(bench):
    environment, api = listening()
    with server(bench, 12, '--erasure', '8+2', environment=environment | QUICK_PROBES) as daemon:
        s3, files = S3Client(api), dataset('before', *SIZES)
        s3.request('PUT', 'bucket')
        root = daemon.add(files, shard_size=MIB)
        expect(not daemon.shard_paths, 'the data directory has shards')
        lost = fullest(daemon.disks, 2)
        before = stamps(lost)

        # The upload meets the missing disks before a probe does.
        for disk in lost:
            disk.unmount()
        later = dataset('meanwhile', *SIZES)
        later_root = daemon.add(later, shard_size=MIB)
        expect_s3_write(s3, 'object')
        daemon.expect_files(root, files)

        daemon.restart()
        daemon.expect_files(root, files)
        daemon.expect_files(later_root, later)
        Client(bench, daemon.api).run('health', status=PARTIAL)

        for disk in lost:
            disk.mount()
        daemon.expect_disks()
        expect_healthy(bench, daemon)
        for old, new in zip(before, stamps(lost), strict=True):
            expect(old.items() <= new.items(), 'files were rewritten: %s, then %s', old, new)


@expects_errors(DISK_FAULTS, 'cannot reload storage.disks')
def disks_are_added_and_unlisted_while_the_daemon_runs(bench):
    with server(bench, 2, environment=QUICK_PROBES) as daemon:
        added = daemon.new_disk('added')
        daemon.add_disks(added)
        daemon.expect_disks()
        files = dataset('added', 300_000)
        root = daemon.add(files, **copies(3))
        before = added.shard_stamps()
        expect(before, 'the new disk is not used')

        settings = daemon.directory / 'ingestd.yaml'
        listed = settings.read_text()
        settings.write_text('')
        eventually(lambda: 'keeping the current disks' in daemon.log_text, 'the truncated file is not reported')
        expect('disk is offline' not in daemon.log_text, 'a truncated file took disks offline')
        settings.write_text(re.sub(', *' + re.escape(str(added.path)), '', listed))
        expect_fault(daemon, added.id, 'missing', 'storage.disks')
        report = Client(bench, daemon.api).health()
        expect('ingestd disks add' in report, 'the report is %s', report)
        daemon.expect_files(root, files)
        settings.write_text(listed)
        daemon.expect_disks()
        expect(added.shard_stamps() == before, 'files were rewritten')

        # A removed disk stays out, also after a restart, until it is added again.
        client = Client(bench, daemon.api)
        daemon.unpin(root)
        client.run('disks', 'drain', added.id, '--wait', '1m')
        client.run('disks', 'rm', added.id)
        daemon.restart()
        expect(added.id not in daemon.listed_disks(), 'the removed disk has come back')
        daemon.add_disks(added)
        daemon.expect_disks()


@expects_errors(DISK_FAULTS)
@mark('ci')
def swapped_and_foreign_disks_are_told_apart(bench):
    with server(bench, 3, '--erasure', '2+1', environment=QUICK_PROBES | NO_SCRUB) as daemon:
        files = dataset('swapped', 400_000)
        root = daemon.add(files)
        first, second, _ = daemon.disks
        ids, before = [first.id, second.id], stamps([first, second])

        def swap(left, right):
            aside = bench.directory / 'aside'
            for source, target in (left, aside), (right, left), (aside, right):
                source.rename(target)

        stranger = Server(bench, 1, name='stranger').disks[0]
        swap(first.path, stranger.path)
        expect_fault(daemon, ids[0], 'foreign', 'another cluster')
        daemon.expect_files(root, files)
        swap(first.path, stranger.path)
        expect(not stranger.shard_paths and not (stranger.path / 'probe').exists(), 'the foreign disk was used')
        daemon.expect_disks()

        swap(first.path, second.path)
        paths = [str(second.path), str(first.path)]
        eventually(lambda: [daemon.listed_disks()[one]['path'] for one in ids] == paths, 'the paths are not updated')
        daemon.expect_disks()
        daemon.expect_files(root, files)
        expect(stamps([second, first]) == before, 'files were rewritten')


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('ci')
def an_emptied_disk_is_filled_again(bench):
    with server(bench, 3, '--erasure', '2+1', environment=QUICK_PROBES) as daemon:
        files = dataset('emptied', 400_000)
        root = daemon.add(files)
        for disk, is_running in zip(daemon.disks, (True, False), strict=False):
            count = len(disk.shard_paths)
            if not is_running:
                daemon.stop()
            for name in 'shards', 'staging', 'received':
                shutil.rmtree(disk.path / name)
            if not is_running:
                daemon.start()
            daemon.expect_files(root, files)
            eventually(lambda disk=disk, count=count: len(disk.shard_paths) == count, 'the files are not rebuilt')
            expect_healthy(bench, daemon)


@mark('ci')
def an_upload_to_disks_resumes_after_a_crash(bench):
    content = random_bytes('resumed', 5 * MIB)
    with server(bench, 4) as daemon:
        for number, redundancy in enumerate([{'erasure': '2+1'}, {'replication-min': 2, 'replication-max': 2}]):
            data, offset = content[number:], 3 * MIB + MIB // 2
            upload = Resumable(daemon, filename='f', **{'shard-size': str(MIB)}, **redundancy)
            expect(upload.patch(0, data[:offset]).status == 204, 'the first part is refused')
            daemon.kill()
            daemon.start()
            expect(upload.head()[0] == offset, 'the upload stands at %s', upload.head())
            answer = upload.patch(offset, data[offset:], is_last=True)
            expect(answer.status == 200, 'the last part is refused: %s', answer)
            daemon.expect_reads(answer.headers['upload-root'], data)
        expect_healthy(bench, daemon)
        for folder in [daemon.directory / 'staging', *[disk.path / 'received' for disk in daemon.disks]]:
            eventually(lambda folder=folder: not os.listdir(folder), f'{folder} is not empty')


@mark('ci')
def disks_serve_without_quorum(bench):
    with Servers(bench, peers=1, disks=0) as cluster:
        old, = cluster.peers
        new = cluster.make_peer('p1', disks=2, environment=QUICK_PROBES)
        cluster.peers.append(new.start())
        expect_newest_version(new)
        new.expect_disks()
        expect(new.id not in new.listed_disks(), 'the data directory stores shards')

        files = dataset('quorum', 300_000)
        root = cluster.add(files, through=1, user_allocations=new.id, **copies(1))
        new.stop()
        old.stop()
        new.spawn()
        new.wait_until_listening(ready=False)
        cluster.expect_reads(root, files, [new])
        old.start()
        cluster.expect_up()


@mark('ci')
def a_restore_lists_the_disks_that_a_cluster_peer_has_gained(bench):
    with Servers(bench, peers=1, disks=1, environment=QUICK_PROBES) as cluster:
        peer, backup = cluster.peers[0], bench.directory / 'backup'
        peer.ingestd('backup', backup)
        added = peer.new_disk('added')
        peer.add_disks(added)
        peer.expect_disks()
        peer.stop()
        (peer.directory / 'ingestd.yaml').unlink()
        peer.ingestd('restore', backup, '--disk', bench.directory / 'mistyped', status=None)
        peer.ingestd('restore', backup, '--disk', added.path)
        cluster.start()


def a_daemon_exits_when_its_data_directory_vanishes(bench):
    daemon = bench.make_daemon(environment=QUICK_PROBES).start()
    daemon.directory.rename(daemon.directory.with_name('detached'))
    daemon.directory.mkdir()
    expect(daemon.wait() != 0, 'the daemon has exited without an error')
    expect('the data directory no longer has' in daemon.log_text, 'the log is %s', daemon.log_text)
    expect(not (names := os.listdir(daemon.directory)), 'the mount point has %s', names)


CHECKS = [
    three_servers_survive_a_server_or_four_disks,
    a_standalone_server_survives_two_disks,
    disks_are_added_and_unlisted_while_the_daemon_runs,
    swapped_and_foreign_disks_are_told_apart,
    an_emptied_disk_is_filled_again,
    an_upload_to_disks_resumes_after_a_crash,
    disks_serve_without_quorum,
    a_restore_lists_the_disks_that_a_cluster_peer_has_gained,
    a_daemon_exits_when_its_data_directory_vanishes,
]
