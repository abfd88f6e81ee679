"""Setting up, adding, moving and merging disks, as the manual describes."""
import fcntl
import os
import pwd
import shutil
import threading

import manual
from catalog import mark
from client import Client
from cluster import MIB, copies, dataset
from daemon import CheckFailed, CheckSkipped, eventually, expect
from disks.servers import Disk, Server, Servers, server
from releases.checks_release import expect_activated, released_daemon, switch
from standing import DISK_FAULTS, expects_errors


def stamps(disks):
    return {disk.path: disk.shard_stamps() for disk in disks}


@expects_errors(DISK_FAULTS)
@mark('ci')
def the_manual_on_disks_works_on_one_server(bench):
    daemon, mounts = Server(bench, 0), bench.directory / 'mnt'
    shutil.rmtree(daemon.directory)
    daemon.disks = [Disk(mounts / f'd{number}') for number in range(1, 13)]
    shell = manual.Shell(bench)
    shell.write_sample_files()

    def run(section, step, page='disks'):
        """The check starts the daemon itself, and has no user ingestd."""
        script = manual.examples(f'docs/operations/{page}.md', section)[step].replace('runuser -u ingestd -- ', '')
        script = script.replace('/var/lib/ingestd', str(daemon.directory)).replace('/mnt/', f'{mounts}/')
        lines = [line for line in script.splitlines() if not line.startswith(('chown', 'systemctl'))]
        return shell.run('\n'.join([f'export INGEST_API={daemon.api.url}' if daemon.api else '', *lines]))

    run('One server', 0, page='three-servers')
    expect('shard-size: 1GiB' in (daemon.directory / 'ingestd.yaml').read_text(), 'the shard size is not 1 GiB')
    daemon.start()
    shell.run(f'export INGEST_API={daemon.api.url}; ingest-cli disks; ingest-cli add --name photos dataset')
    expect(sum(bool(disk.shard_paths) for disk in daemon.disks) >= 10, 'fewer than ten disks have a fragment')
    expect(not daemon.names('shards'), 'the data directory stores shards')

    refusal = daemon.ingestd('disks', 'add', mounts / 'd13', status=None)
    expect('does not exist' in refusal and not (mounts / 'd13').exists(), 'a mistyped path: %s', refusal)
    (mounts / 'd13').mkdir()
    run('Add a disk', 0)
    daemon.expect_disks(disks=[Disk(mounts / 'd13')])
    refusal = daemon.ingestd('disks', 'add', mounts / 'd13', status=None)
    expect('already a disk' in refusal, 'adding a disk twice: %s', refusal)

    failed = daemon.disks[6]
    previous = failed.id
    failed.unmount()
    daemon.expect_disks('failed', [previous])
    expect(f'{failed.path} has no disk.id' in daemon.ingestd('check-config', status=None), 'the disk is not named')
    run('Replace a failed disk', 0)
    daemon.expect_disks()
    eventually(lambda: previous not in daemon.listed_disks(), 'the failed disk is still listed')
    run('Remove a working disk', 0)

    daemon.stop()
    shutil.rmtree(daemon.directory)
    run('Recover a standalone daemon', 0, page='recovery')
    daemon.start()
    run('Recover a standalone daemon', 1, page='recovery')
    shell.run(f'INGEST_API={daemon.api.url} ingest-cli cat photos/notes.txt | cmp - dataset/notes.txt')
    daemon.stop()


@mark('ci')
def a_daemon_without_disks_gains_some_and_gives_up_its_data_directory(bench):
    files = dataset('gain', 2 * MIB)
    with server(bench, 0) as daemon:
        root = daemon.add(files, name='set')
        daemon.add_disks(daemon.new_disk('a'), daemon.new_disk('b'))
        daemon.expect_disks()
        client = Client(bench, daemon.api)
        coded = dataset('coded', MIB)
        daemon.expect_files(daemon.add(coded, erasure='2+1', name='coded'), coded)
        daemon.add_disks(daemon.new_disk('c'))
        daemon.expect_disks()
        client.run('disks', 'drain', 'server', '--wait', '2m')
        client.run('disks', 'rm', 'server')
        eventually(lambda: (daemon.directory / 'no-shards').exists(), 'the removal is not recorded')
        eventually(lambda: not daemon.shard_paths, 'the data directory keeps its files')
        daemon.restart()
        expect(daemon.id not in daemon.listed_disks(), 'the data directory stores shards again')
        daemon.expect_files(root, files)


@mark('ci')
def root_adds_a_disk_for_the_user_of_the_daemon(bench):
    if os.geteuid():
        raise CheckSkipped('changing the owner of files needs root')
    user = pwd.getpwnam('nobody')
    daemon = Server(bench, 1)
    for path in [daemon.directory, *daemon.directory.iterdir()]:
        os.chown(path, user.pw_uid, user.pw_gid)
    disk = daemon.new_disk('new')
    daemon.add_disks(disk)
    paths = [disk.path, *disk.path.iterdir(), *daemon.directory.iterdir()]
    wrong = [path for path in paths if path.stat().st_uid != user.pw_uid]
    expect(not wrong, 'these belong to root: %s', wrong)


@mark('ci')
def disks_move_to_another_peer_and_outlive_a_data_directory(bench):
    files = dataset('move', 3 * MIB)
    with Servers(bench, peers=3, disks=2, erasure='2+1') as cluster:
        first, second, third = cluster.peers
        cluster.expect_voters(3)
        settings = (third.directory / 'ingestd.yaml').read_text()
        expect('failure-domain: disk' in settings and '2+1' in settings, 'the joined peer has not inherited')
        root = cluster.add(files, shard_size=MIB)

        # The data directory of the third server is lost, and a new peer takes over its disks.
        before = stamps(cluster.disks)
        previous = third.id
        third.kill()
        shutil.rmtree(third.directory)
        third.start()
        first.expect_disks(disks=third.disks)
        eventually(
            lambda: all(first.listed_disks()[disk.id]['peer'] == third.id for disk in third.disks),
            'the new peer has not taken over the disks')
        Client(bench, first.api).run('peers', 'rm', previous)
        cluster.expect_up()
        cluster.expect_reads(root, files)
        expect(stamps(cluster.disks) == before, 'shard files were moved or rewritten')

        disk = second.disks[1]
        expect('running daemon' in first.ingestd('disks', 'add', disk.path, status=None), 'an open disk was taken')
        path = second.directory / 'ingestd.yaml'
        path.write_text(path.read_text().replace(f', {disk.path}', ''))
        first.expect_disks('failed', [disk])
        second.disks.remove(disk)
        eventually(lambda: not is_locked(disk.path), 'the previous peer keeps the disk open')
        first.add_disks(disk)
        first.expect_disks()
        expect(first.listed_disks()[disk.id]['peer'] == first.id, 'the disk has not moved')
        cluster.expect_reads(root, files)


def is_locked(directory):
    with open(directory / 'lock') as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


class Reader(threading.Thread):
    """Reads datasets through some peers until the end of the block. Every read must succeed."""

    def __init__(self, cluster, peers, datasets):
        super().__init__()
        self._read = lambda: [cluster.expect_reads(root, files, peers) for root, files in datasets.items()]
        self._done, self._failure, self.rounds = threading.Event(), None, 0

    def run(self):
        try:
            while not self._done.wait(0.2):
                self._read()
                self.rounds += 1
        except CheckFailed as failure:
            self._failure = failure

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self._done.set()
        self.join()
        expect(not self._failure, 'a read failed during the merge: %s', self._failure)


def merge_cluster(bench, hosts, program):
    """Starts two daemons on each host with `program`, upgrades them, and merges each pair."""
    cluster = Servers(bench, peers=0, disks=0)
    for number in range(2 * hosts):
        peer = cluster.make_peer(f'p{number}', '--host-tag', f'h{number % hosts}')
        peer.program, peer.init_flags = str(program), []
        cluster.peers.append(peer)
    kept, merged = cluster.peers[:hosts], cluster.peers[hosts:]
    with cluster:
        cluster.expect_voters(3)
        datasets = {}
        for options in [copies(2), *[{'erasure': '2+1'}] * (hosts >= 3)]:
            files = dataset(str(options), 4 * MIB, 1000)
            datasets[cluster.add(files, shard_size=MIB, **options)] = files
        directories = [Disk(peer.directory) for peer in cluster.peers]
        before = stamps(directories)
        expect(all(before.values()), 'a daemon has no shard')
        if program != bench.options.daemon:
            for peer in cluster.peers:
                switch(peer, bench.options.daemon)
                cluster.start()
        expect_activated(cluster.peers)

        client = Client(bench, kept[0].api)
        with Reader(cluster, kept, datasets) as reader:
            for target, peer in zip(kept, merged, strict=True):
                client.run('peers', 'demote', peer.id)
                peer.stop()
                cluster.peers.remove(peer)
                target.add_disks(Disk(peer.directory))
                cluster.start()
            rounds = reader.rounds
            eventually(lambda: reader.rounds > rounds + 1 or not reader.is_alive(), 'reads make no progress')

        for peer in merged:
            peer.spawn()
            peer.is_meant_to_run = False
            expect(peer.wait() == 7 and 'merged' in peer.log[-1], 'the merged daemon: %s', peer.log_text)
        eventually(lambda: 'nothing is wrong' in client.run('health', status=(0, 3))[0], 'the cluster is not healthy')
        expect(stamps(directories) == before, 'shard files were moved or rewritten')
        files = dataset('later', 4 * MIB)
        cluster.expect_reads(cluster.add(files, shard_size=MIB, **copies(2)), files)
        cluster.expect_sound()
        cluster.checked_states()
    bench.note = f'{reader.rounds} rounds of reads during the merges'


@expects_errors('is a disk of server')
@mark('ci')
def daemons_merge_without_rewriting_a_shard(bench):
    merge_cluster(bench, 2, bench.options.daemon)


@expects_errors('is a disk of server')
@mark('full')
def a_released_cluster_of_six_daemons_becomes_three(bench):
    merge_cluster(bench, 3, released_daemon())


CHECKS = [
    the_manual_on_disks_works_on_one_server, a_daemon_without_disks_gains_some_and_gives_up_its_data_directory,
    root_adds_a_disk_for_the_user_of_the_daemon, disks_move_to_another_peer_and_outlive_a_data_directory,
    daemons_merge_without_rewriting_a_shard, a_released_cluster_of_six_daemons_becomes_three]
