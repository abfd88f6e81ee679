"""Drains that would weaken data, and repair beside many misplaced shards."""

import re
import time
from concurrent.futures import ThreadPoolExecutor

from catalog import mark
from client import PARTIAL, REFUSED, Client
from cluster import MIB, copies, expect_in_time
from cluster_version import expect_newest_version
from daemon import eventually, expect
from datasets.checks_edits import put
from disks.servers import Servers
from edit_model.advice import WAIT
from forms import random_bytes
from protection.surveys import Watch, expect_tolerance, take_survey
from standing import expects_errors
from protection.tolerances import Tolerance
from trees import read_tree
from workers import is_idle

KIB = 1 << 10
GRACE_SECONDS = 15
MISPLACED_COUNT = 400
REMOVED_DISK = r'it was removed.*disk is offline'


def store(cluster, byte_count, **redundancy):
    """Returns the root and its files."""
    expect_newest_version(cluster.peers[0])
    files = {'file': random_bytes('drained', byte_count)}
    options = {'shard_size': 600 * KIB, 'chunker': f'size-{128 * KIB}', **redundancy}
    return put(cluster.peers[0].api, files, name='data', target='/', **options).root, files


def await_copies(cluster, root, disks):
    """Waits until the root has as many files without these draining disks as it had with them."""
    api, ids = cluster.peers[0].api, {disk.id for disk in disks}

    def are_copied():
        survey = take_survey(api)
        form, cids = survey.roots[root]
        return survey.tolerance(cids, without=ids).disks == form.count - form.needed

    eventually(lambda: are_copied() and all(map(is_idle, cluster.running)), 'the drain does not copy every file')


def expect_stall(cluster, client, full):
    """`full`: the name of the server that needs space."""
    advice = re.compile(rf'add space to (peer )?{full}\b')

    def find():
        issues = cluster.peers[0].api.get_json('/health/report')['issues']
        remedies = [issue['remedy'] for issue in issues if issue['code'] == 'drain_stalled']
        return None if any(map(advice.search, remedies)) else f'health reports {issues}'

    expect_in_time(find)
    expect(advice.search(report := client.health()), 'health prints: %s', report)


def expect_refused(client, api, words, path):
    _, error = client.run(*words, status=REFUSED)
    expect('--accept-weaker' in error, 'the refusal does not name the flag: %s', error)
    response = api.request('DELETE', path)
    expect(response.status == 409, 'DELETE %s returned %s', path, response)


@expects_errors(REMOVED_DISK)
@mark('ci')
def a_disk_is_not_drained_while_its_server_lacks_space(bench):
    """The disks of p2 are 80 % full, so two of them cannot take the files of the third."""
    with Servers(bench, peers=3, disks=3, erasure='4+2', capacities=[64 * MIB] * 3) as cluster:
        api, full = cluster.peers[0].api, cluster.peers[2]
        client, (first, second, _) = Client(bench, api), full.disks
        root, files = store(cluster, 4 * MIB)
        expect_tolerance(api, root, Tolerance(disks=2, servers=1, zones=0))
        full.stop()
        used = max(disk['used_bytes'] for disk in cluster.peers[0].listed_disks().values() if disk['peer'] == full.id)
        full.arguments[full.arguments.index('--capacity') + 1] = str(used * 5 // 4)
        cluster.start()

        def expect_stalled_drain(disk):
            client.run('disks', 'drain', disk.id)
            await_copies(cluster, root, [disk])
            expect_stall(cluster, client, 'p2')
            client.run('disks', 'drain', disk.id, '--wait', '1s', status=PARTIAL)
            expect('drained' not in (table := client.run('disks')[0]), 'the disk is shown as drained: %s', table)
            expect_refused(client, api, ['disks', 'rm', disk.id], f'/disks/{disk.id}')

        with Watch(lambda: [api]):
            expect_stalled_drain(first)
            full.add_disks(full.new_disk('added'))
            client.run('disks', 'drain', first.id, '--wait', WAIT)
            client.run('disks', 'rm', first.id)
        expect_tolerance(api, root, Tolerance(disks=2, servers=1, zones=0))

        expect_stalled_drain(second)
        client.run('disks', 'rm', '--accept-weaker', second.id)
        expect_tolerance(api, root, Tolerance(disks=2, servers=0, zones=0))
        expect(read_tree(api, root) == files, 'the files differ')


@expects_errors(REMOVED_DISK)
@mark('ci')
def a_server_is_not_drained_while_another_lacks_space(bench):
    """The replicas of p1 can only join those on p0, because p2 is too small for any."""
    with Servers(bench, peers=3, disks=2, capacities=[64 * MIB, 64 * MIB, 64 * KIB]) as cluster:
        api, leaving = cluster.peers[0].api, cluster.peers[1]
        client = Client(bench, api)
        root, files = store(cluster, MIB, **copies(2))
        cluster.expect_voters(3)
        client.run('peers', 'drain', 'p1')
        await_copies(cluster, root, leaving.disks)
        expect_stall(cluster, client, 'p2')
        expect('drained' not in (table := client.run('peers')[0]), 'the server is shown as drained: %s', table)
        expect_refused(client, api, ['peers', 'rm', 'p1'], f'/peers/{leaving.id}')
        expect_tolerance(api, root, Tolerance(disks=2, servers=1, zones=0))
        remove_peer(cluster, client, leaving, '--accept-weaker')
        expect_tolerance(api, root, Tolerance(disks=1, servers=0, zones=0))
        expect(read_tree(api, root) == files, 'the files differ')


@expects_errors(REMOVED_DISK)
@mark('ci')
def a_drain_warns_if_no_space_could_keep_the_protection(bench):
    with Servers(bench, peers=2, disks=2) as cluster:
        api, leaving = cluster.peers[0].api, cluster.peers[1]
        client = Client(bench, api)
        root, files = store(cluster, MIB, **copies(2))
        _, drain_notices = client.run('peers', 'drain', 'p1')
        eventually(lambda: 'drained' in client.run('peers')[0], 'the server is not drained')
        removal_notices = remove_peer(cluster, client, leaving)
        for notices in drain_notices, removal_notices:
            warnings = [line for line in notices.splitlines() if 'warning:' in line]
            expect(any('server' in line for line in warnings), 'there is no warning of the loss: %r', notices)
        expect_tolerance(api, root, Tolerance(disks=1, servers=0, zones=0))
        expect(read_tree(api, root) == files, 'the files differ')


def remove_peer(cluster, client, peer, *flags):
    """Returns what the command printed on standard error."""
    _, notices = client.run('peers', 'rm', *flags, peer.id)
    cluster.peers.remove(peer)
    peer.is_meant_to_run = False
    peer.wait()
    return notices


def files_on(*servers):
    """The CIDs of the replicas and fragments on their disks."""
    disks = [disk for server in servers for disk in server.disks]
    return {path.name.partition('.')[0] for disk in disks for path in disk.path.glob('shards/*')}


@mark('full', exclusive=True)
def repair_starts_on_time_beside_hundreds_of_misplaced_shards(bench):
    """The first shards fill p2, and all later ones are misplaced. The timers are those of production."""
    settings = {'INGESTD_CLUSTER_GRACE_PERIOD': f'{GRACE_SECONDS}s', 'INGESTD_CLUSTER_REFUSE_WEAKER_PLACEMENT': 'false'}
    sizes = [64 * MIB, 64 * MIB, 64 * KIB]
    with Servers(bench, peers=3, disks=12, erasure='8+4', capacities=sizes, environment=settings) as cluster:
        first, second, full = cluster.peers
        expect_newest_version(first)

        def store_shards(number):
            files = {'file': random_bytes(number, (MISPLACED_COUNT // 8 + 4) * 64 * KIB)}
            put(first.api, files, name=f'data{number}', target='/', shard_size=70 * KIB, chunker=f'size-{64 * KIB}')

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(store_shards, range(8)))
        shards = {shard['cid']: shard for table in first.api.get_lines('/shards') for shard in table['shards']}
        misplaced = sum(bool(shard.get('misplaced')) for shard in shards.values())
        expect(misplaced >= MISPLACED_COUNT, 'only %d shards are misplaced', misplaced)
        full.kill()
        fragments = {holder.get('file') for shard in shards.values() for holder in shard['peers']}
        lost = (fragments & files_on(full)) - files_on(first, second)
        expect(lost, 'no fragment is only on the small server')
        eventually(lambda: first.states()[full.id] == 'down', 'the server is not marked down', is_transient=True)
        end_of_grace = time.monotonic() + GRACE_SECONDS
        eventually(lambda: lost & files_on(first, second), 'no fragment is rebuilt')
        delay = time.monotonic() - end_of_grace
        bench.note = f'{misplaced} misplaced shards; the first fragment came {delay:.1f} s after the grace period'
        expect(delay <= 5, bench.note)


CHECKS = [
    a_disk_is_not_drained_while_its_server_lacks_space,
    a_server_is_not_drained_while_another_lacks_space,
    a_drain_warns_if_no_space_could_keep_the_protection,
    repair_starts_on_time_beside_hundreds_of_misplaced_shards,
]
