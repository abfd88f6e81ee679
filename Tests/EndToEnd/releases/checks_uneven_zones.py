"""Upgrades of clusters with uneven zones, whose data moves meanwhile."""

from catalog import mark
from client import Client
from cluster import MIB, expect_in_time
from cluster_version import active_version, expect_newest_version
from daemon import eventually, expect
from datasets.checks_edits import put
from disks.servers import Servers
from edit_model.advice import WAIT
from forms import random_bytes
from protection.surveys import Watch, expect_tolerance
from release_fixtures import unpack
from release_servers import run_ingestd
from releases import uneven_zones
from releases.checks_release import released_daemon, released_version, switch
from releases.uneven_zones import duplicated, list_files
from standing import DISK_FAULTS, expects_errors
from protection.tolerances import Tolerance
from trees import read_tree
from workers import is_idle


def watch(cluster):
    return Watch(lambda: [peer.api for peer in cluster.running if peer.api])


def is_settled(shard):
    """A fragment with two copies does not change the state of its shard."""
    fragments = [holder['file'] for holder in shard['peers'] if 'file' in holder]
    return shard['state'] == 'healthy' and not shard.get('misplaced') and len(set(fragments)) == len(fragments)


def await_health(cluster):
    """Also waits until no file is being moved or is surplus."""

    def find():
        api = cluster.peers[0].api
        shards = [shard for table in api.get_lines('/shards') for shard in table['shards']]
        irregular = [shard for shard in shards if not is_settled(shard)]
        if problems := irregular or api.get_json('/health/report')['issues']:
            return f'the cluster has {problems}'
        return None if all(map(is_idle, cluster.running)) else 'a worker is busy'

    expect_in_time(find)


def expect_fixture_reads(peer, roots):
    for name, root in roots.items():
        expect(read_tree(peer.api, root) == uneven_zones.files_of(name), '%s has other files than it had', name)


@mark('ci')
def a_released_cluster_finishes_its_moves_and_comes_to_survive_a_zone(bench):
    cluster = uneven_zones.make_cluster(bench)
    manifest = unpack('0.8.0-zones', cluster.directory)
    roots, saved, first, last = manifest['roots'], manifest['files'], cluster.peers[0], cluster.peers[-1]
    for peer in cluster.peers:
        run_ingestd(peer, 'state', 'check')
    with cluster:
        uneven_zones.expect_disks_up(cluster)
        with watch(cluster):
            expect_newest_version(first)
            await_health(cluster)
            expect_tolerance(first.api, roots['wide'], Tolerance(disks=4, servers=1, zones=1))
            found, moved = list_files(first.api), duplicated(saved['moving'])
            targets = {disk['id'] for disk in first.api.get_lines('/disks') if disk['peer'] == last.id}
            kept = [[cid, disk] for cid, disk in saved['moving'] if cid not in moved or disk in targets]
            expect(found['moving'] == kept, 'the files are %s, expected %s', found['moving'], kept)
            expect(found['replicated'] == saved['replicated'], 'the upgrade has moved replicas')
            expect_fixture_reads(first, roots)
            expect_fixture_reads(last, roots)


@expects_errors(DISK_FAULTS)
@mark('full')
def mixed_peers_agree_across_a_rebalance_and_drains(bench):
    """Released peers may weaken data or leave both copies of a move. That must be repaired after the upgrade."""
    settings = {'INGESTD_TIMERS_REPAIR': '500ms', 'INGESTD_TIMERS_LIVENESS': '1s', 'INGESTD_TIMERS_CAPACITY': '2s'}
    # Each release plans its own moves, and a released peer waits for ever for a move that a newer one withholds.
    # The released peers are therefore the fullest, so that their plans begin with their own moves.
    sizes = [3 * MIB, 4 * MIB, 3 * MIB, 64 * MIB]
    cluster = Servers(bench, peers=4, disks=4, capacities=sizes, zones='abca', environment=settings)
    for peer in cluster.peers[::2]:
        peer.program = released_daemon()
    contents = {code: {'file': random_bytes(code, 2 * MIB)} for code in ('4+2', '8+4')}
    late = cluster.peers.pop()
    with cluster:
        client, api = Client(bench, cluster.peers[1].api), cluster.peers[1].api
        expect_newest_version(cluster.peers[1], released_version())
        roots = {
            code: put(api, files, name=code.replace('+', '-'), target='/', erasure=code, shard_size=MIB).root
            for code, files in contents.items()
        }

        def expect_agreement():
            expect_in_time(cluster.digest_disagreement)
            for peer in cluster.peers:
                for code, root in roots.items():
                    expect(read_tree(peer.api, root) == contents[code], 'the files of %s differ', code)

        cluster.peers.append(late)
        cluster.start()
        client.run('rebalance', '--apply')
        eventually(lambda: any(disk.shard_paths for disk in late.disks), 'the rebalance copies no file')
        eventually(lambda: all(map(is_idle, cluster.running)), 'the rebalance does not come to rest')
        client.run('rebalance', '--pause')
        expect_agreement()
        # A released peer may copy the files to a weaker place, and only it then calls the disk drained.
        released = Client(bench, cluster.peers[0].api)
        for peer, remover, flags in (cluster.peers[2], released, []), (late, client, ['--accept-weaker']):
            disk = max(peer.disks, key=lambda disk: len(disk.shard_paths))
            peer.add_disks(peer.new_disk('spare'))
            peer.expect_disks()
            released.run('disks', 'drain', disk.id, '--wait', WAIT)
            remover.run('disks', 'rm', *flags, disk.id)
            disk.unmount()
            peer.add_disks(disk)
            peer.expect_disks()
            expect_agreement()
        expect(active_version(late) == released_version(), 'a newer cluster version is active')
        for peer in cluster.peers[::2]:
            switch(peer, bench.options.daemon)
            cluster.start()
        expect_newest_version(late)
        await_health(cluster)
        expect_agreement()
        expect_tolerance(api, roots['4+2'], Tolerance(disks=2, servers=1, zones=1))
        expect_tolerance(api, roots['8+4'], Tolerance(disks=4, servers=1, zones=1))
        cluster.checked_states()


CHECKS = [
    a_released_cluster_finishes_its_moves_and_comes_to_survive_a_zone,
    mixed_peers_agree_across_a_rebalance_and_drains,
]
