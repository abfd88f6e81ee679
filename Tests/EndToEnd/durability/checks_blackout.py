"""All peers lose power at once. Each has its own ext4 file system, so that SQLite and etcd lose data too."""

import contextlib
import fcntl
import os
import shutil
import struct
import subprocess

from catalog import mark
from cluster import MIB, VotingCluster, dataset, expect_in_time
from cluster_version import expect_newest_version
from daemon import expect
from datasets.checks_edits import edit, put
from durability.checks_restore import expect_report
from durability.journal import NO_CHECKPOINTS
from forms import random_bytes
from s3_clients import listening
from s3_requests import S3Client
from standing import ANY_ERROR, expects_errors
from uploads.checks_space import small_disk

# Stops a file system without writing its dirty pages or its journal.
EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004_587D, struct.pack('I', 2)


class Blackout:
    """Three voters with three replicas of everything, and what they have acknowledged."""

    def __init__(self, bench, stack):
        self.cluster = VotingCluster(bench, environment=NO_CHECKPOINTS | {'INGESTD_CLUSTER_COPIES': '3'})
        self._mounts, self._s3, self._roots, self._objects = [], {}, {}, {}
        for number, peer in enumerate(self.cluster.peers):
            self._mounts.append(stack.enter_context(small_disk(bench, 1024 * MIB, f'disk-{number}')))
            peer.directory = self._mounts[-1] / 'data'
            environment, api = listening()
            peer.environment |= environment
            self._s3[peer] = S3Client(api)
        # An etcd that is still exiting would keep its file system busy.
        stack.callback(lambda: [peer.kill() for peer in self.cluster.peers if peer.process])
        stack.enter_context(self.cluster).expect_voters(3)
        expect_newest_version(self.cluster.peers[0])
        self._s3[self.cluster.peers[0]].request('PUT', 'bucket')

    def write(self, name):
        """A large shard, a small one, and objects through every peer."""
        for size in 2 * MIB, 10_000:
            files = dataset(name, size)
            self._roots[self.cluster.add(files)] = files
        for number, s3 in enumerate(self._s3.values()):
            key = f'bucket/{name}-{number}'
            self._objects[key] = random_bytes(key, 16_000)
            s3.request('PUT', key, body=self._objects[key])

    def cut_power(self):
        for mount in self._mounts:
            expect(os.path.ismount(mount), '%s is not a file system of this check', mount)
            descriptor = os.open(mount, os.O_RDONLY)
            try:
                fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH)
            finally:
                os.close(descriptor)
        for peer in self.cluster.peers:
            peer.kill()
        for mount in self._mounts:
            subprocess.run(['umount', mount], check=True)
            # A copy, because another mount namespace may keep the stopped file system alive.
            image, copy = mount.with_suffix('.image'), mount.with_suffix('.copy')
            subprocess.run(['cp', '--sparse=always', image, copy], check=True)
            subprocess.run(['mount', '-o', 'loop', copy.replace(image), mount], check=True)

    def expect_everything(self, peer):
        for root, files in self._roots.items():
            self.cluster.expect_reads(root, files, [peer])
        for key, content in self._objects.items():
            expect(self._s3[peer].request('GET', key).body == content, '%s has other content', key)


@expects_errors(ANY_ERROR)
@mark('ci')
def a_power_cut_on_all_peers_and_the_loss_of_two_loses_nothing(bench):
    with contextlib.ExitStack() as stack:
        blackout = Blackout(bench, stack)
        cluster = blackout.cluster
        blackout.write('first')
        blackout.cut_power()
        for peer in cluster.start().peers:
            blackout.expect_everything(peer)
        expect_in_time(cluster.digest_disagreement)

        blackout.write('second')
        # Only the leader is certain to have received every command.
        survivor = cluster.leader
        blackout.cut_power()
        status, output = survivor.command('recover', '--force-new-cluster')
        expect(status == 0, 'the recovery failed: %s', output)
        blackout.expect_everything(survivor.start())


@expects_errors(ANY_ERROR)
@mark('ci')
def a_recovery_from_the_state_first_applies_the_log(bench):
    with contextlib.ExitStack() as stack:
        blackout = Blackout(bench, stack)
        blackout.write('last')
        survivor = blackout.cluster.leader
        blackout.cut_power()
        status, output = survivor.command('recover', '--force-new-cluster', '--from-state')
        expect(status == 0 and 'root record' not in output, 'the log did not supply the writes: %s', output)
        blackout.expect_everything(survivor.start())


@expects_errors(ANY_ERROR)
@mark('ci')
def a_lagging_survivor_gets_edits_and_puts_back_from_root_records(bench):
    cluster, clients = VotingCluster(bench, environment={'INGESTD_CLUSTER_ERASURE': '2+1'}), {}
    for number, peer in enumerate(cluster.peers):
        environment, api = listening()
        peer.environment |= environment | {'INGESTD_PEER_HOST': f'host-{number}'}
        clients[peer] = S3Client(api)
    with cluster:
        survivor, other, _ = cluster.peers
        cluster.expect_voters(3)
        expect_newest_version(survivor)
        # Enough blocks for later versions to share this one's layer.
        files = {f'small-{number}': b'%d' % number for number in range(1100)}
        put(survivor.api, files, name='set', target='/')
        put(survivor.api, {'drafted': b'drafted'}, name='set', target='/', draft='night')
        clients[survivor].request('PUT', 'bucket')
        survivor.stop()
        earlier = shutil.copytree(survivor.directory, bench.directory / 'earlier')
        cluster.start()

        later = {'edited': random_bytes('edited', 2 * MIB)}
        put(survivor.api, later, name='set', target='/')
        root = edit(survivor.api, '/drafts/commit', name='set', draft='night')['root']
        objects = {f'bucket/{size}': random_bytes(size, size) for size in (16_000, 200_000, 2 * MIB)}
        for key, content in objects.items():
            clients[other].request('PUT', key, body=content)
        for peer in cluster.peers:
            peer.kill()
        for path in survivor.directory.glob('state.sqlite*'):
            path.unlink()
        shutil.copy(earlier / 'state.sqlite', survivor.directory)
        shutil.rmtree(survivor.directory / 'etcd')
        shutil.copytree(earlier / 'etcd', survivor.directory / 'etcd')
        collected = survivor.directory / 'collected/other'
        shutil.copytree(other.directory / 'roots', collected / 'roots')
        shutil.copy(other.directory / 'journal', collected)

        status, output = survivor.command('recover', '--force-new-cluster')
        expect(status == 0, 'the recovery failed: %s', output)
        expect_report(output, 'restored "set@2"', 'restored "set@3"', 'restored writes of draft "s3" of "bucket"')
        survivor.start()
        status, output = other.command('recover', '--join', survivor.address)
        expect(status == 0, 'the other survivor cannot join: %s', output)
        other.start()
        cluster.expect_reads(root, later | {'drafted': b'drafted', 'small-7': b'7'})
        for key, content in objects.items():
            expect(clients[survivor].request('GET', key).body == content, '%s has other content', key)
        report = survivor.api.get_json('/health/report')
        expect('unrecovered_data' not in str(report), 'data is still missing: %s', report)


CHECKS = [
    a_power_cut_on_all_peers_and_the_loss_of_two_loses_nothing,
    a_recovery_from_the_state_first_applies_the_log,
    a_lagging_survivor_gets_edits_and_puts_back_from_root_records,
]
