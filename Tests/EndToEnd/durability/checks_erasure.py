"""Erasure-coded roots on real peers: lost peers, damaged fragments, moves, conversion and offline recovery."""
import itertools
import pathlib
import re
import shutil
import subprocess

from catalog import mark
from durability.checks_damage import cut, flip, scrub, swap
from durability.checks_restore import expect_report, run
from client import VERIFICATION_FAILED, Client
from cluster import MIB, Cluster, copies, dataset, expect_in_time
from daemon import eventually, expect
from forms import random_bytes
from standing import CORRUPTION, FAILED_REQUESTS, expects_errors

SETTINGS = {
    'INGESTD_TIMERS_LIVENESS': '1s', 'INGESTD_TIMERS_REPAIR': '1s', 'INGESTD_TIMERS_REPAIR_RETRY': '5s',
    'INGESTD_TIMERS_CONNECT': '20s', 'INGESTD_STORAGE_SCRUB_RATE': '100GiB',
}
SOURCES = pathlib.Path(__file__).resolve().parents[3] / 'Sources'


def shards(cluster, root):
    return cluster.running[0].api.get_json('/shards/' + root)['shards']


def expect_form(cluster, root, *, fragments=0, replicas=0, without=()):
    """Waits until each shard has exactly these files, intact and on distinct running peers."""
    wanted = [-1] * replicas + list(range(fragments))
    running = {peer.id for peer in cluster.running}
    allowed = running - {peer.id for peer in without}

    def find():
        for shard in shards(cluster, root):
            holders = [holder for holder in shard['peers'] if holder['id'] in allowed]
            numbers = sorted(holder.get('fragment', -1) for holder in holders if holder['state'] == 'stored')
            if numbers != wanted or len(holders) != len(wanted) or len({one['id'] for one in holders}) != len(wanted):
                return f'shard {shard["number"]} has {shard["peers"]}'
        return None
    expect_in_time(find)


def fragment_path(cluster, shard, number):
    holder, = [holder for holder in shard['peers'] if holder.get('fragment') == number]
    peer, = [peer for peer in cluster.peers if peer.id == holder['id']]
    path, = (peer.directory / 'shards').glob(holder['file'] + '.*')
    return path


def contents(peers):
    return {path.name.split('.')[0]: path.read_bytes() for peer in peers for path in peer.shard_paths}


def tree(directory):
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob('*') if path.is_file()}


def received_bytes(peers, senders):
    """What `peers` have received on their pooled connections to `senders`, as the kernel counts it."""
    ports = ' or '.join(f'dport = :{sender.peer_address[1]}' for sender in senders)
    sockets = subprocess.run(['ss', '-tinpOH', ports], capture_output=True, text=True, check=True).stdout
    pids = '|'.join(str(peer.process.pid) for peer in peers)
    return sum(map(int, re.findall(rf'pid=(?:{pids}),.* bytes_received:(\d+)', sockets)))


def add_peers(cluster, *names, arguments=()):
    added = [cluster.make_peer(name, *arguments, environment=SETTINGS) for name in names]
    cluster.peers += added
    cluster.start()
    return added


@expects_errors(FAILED_REQUESTS)
@mark('full', reduced=True)
def any_two_of_six_peers_may_stop(bench):
    source, output = bench.directory / 'source', bench.directory / 'output'
    shutil.copytree(SOURCES / 'ClusterCore', source)
    (source / 'large').write_bytes(random_bytes('pairs', 5 * MIB + 123))
    files = tree(source)
    with Cluster(bench, peers=6, environment=SETTINGS) as cluster:
        root = Client(bench, cluster.peers[0].api).run(
            'add', '-Q', '-r', '--erasure', '4+2', '--shard-size', '4MiB', str(source))[0].strip()
        expect_form(cluster, root, fragments=6)
        pairs = bench.sample(itertools.combinations(cluster.peers, 2), reduced=2)
        for number, pair in enumerate(pairs):
            for peer in pair:
                peer.stop()
            Client(bench, cluster.running[number % 4].api).run('get', root, '-o', str(output))
            expect(tree(output) == files, 'wrong content without %s', [peer.directory.name for peer in pair])
            shutil.rmtree(output)
            cluster.start()
        # Without fragments 0 to 2, the first bytes of the shard are gone.
        holders = {holder['id'] for holder in shards(cluster, root)[0]['peers'] if holder['fragment'] < 3}
        for peer in cluster.peers:
            if peer.id in holders:
                peer.stop()
        errors = []
        for name, content in files.items():
            answer = cluster.running[0].api.get(f'/ipfs/{root}/{name}')
            if answer.status == 200:
                expect(content.startswith(answer.body) and (answer.cut or answer.body == content), '%s is wrong', name)
            else:
                expect(answer.status == 503 and b'fragment' in answer.body, '%s: %s', name, answer)
                errors.append(name)
        expect(errors, 'no request failed with three of six peers stopped')
        cluster.start()
        bench.note = f'{len(files)} files, {len(pairs)} pairs; {len(errors)} files rejected without three peers'


@mark('full')
def fragments_take_one_and_a_half_times_the_space(bench):
    pieces = (random_bytes(f'space {number}', MIB) for number in range(1024))
    with Cluster(bench, peers=6, environment=SETTINGS) as cluster:
        root = cluster.add({'large': pieces}, shard_size=100_000_000, erasure='4+2')
        cluster.expect_agreement()
        stored = sum(sum(peer.shard_files().values()) for peer in cluster.peers)
        ratio = stored / sum(shard['file_bytes'] for shard in shards(cluster, root))
        expect(1.5 <= ratio <= 1.52, 'fragments take %.4f times the shard files', ratio)
        bench.note = f'{ratio:.4f} times the shard files on 1 GiB'


@mark('full')
def spare_peers_rebuild_two_lost_peers_from_k_fragments(bench):
    files, grace = dataset('spares', 60 * MIB), ['--grace-period', '2s']
    with Cluster(bench, peers=6, arguments=grace, environment=SETTINGS) as cluster:
        root = cluster.add(files, shard_size=16 * MIB, erasure='4+2')
        cluster.expect_agreement()
        spares = add_peers(cluster, 'spare1', 'spare2', arguments=grace)
        lost = contents(cluster.peers[4:6])
        for peer in cluster.peers[4:6]:
            peer.kill()
        expect_form(cluster, root, fragments=6)
        ratio = received_bytes(spares, cluster.running) / sum(map(len, lost.values())) / 4
        expect(contents(spares) == lost, 'the rebuilt fragments differ from the lost ones')
        expect(0.99 <= ratio <= 1.05, 'repair read %.3f k fragments for each one that it rebuilt', ratio)
        for peer in cluster.peers[:2]:
            peer.stop()
        cluster.expect_reads(root, files, spares[:1])
        cluster.start()
        expect_form(cluster, root, fragments=6)
        cluster.expect_agreement()
        bench.note = f'{len(lost)} fragments rebuilt, reading {ratio:.3f} k fragments each'


@expects_errors(CORRUPTION)
@mark('ci')
def damaged_fragments_are_detected_and_rebuilt(bench):
    damage_fragments(bench, SETTINGS)


@expects_errors(CORRUPTION)
@mark('ci')
def damaged_fragments_of_format_1_are_detected_and_rebuilt(bench):
    damage_fragments(bench, SETTINGS | {'INGESTD_CLUSTER_MAX_VERSION': '10'})


def damage_fragments(bench, environment):
    files = dataset('fragments', *[MIB] * 7)
    with Cluster(bench, environment=environment) as cluster:
        root = cluster.add(files, shard_size=MIB + 100_000, erasure='2+1')
        cluster.expect_agreement()
        intact = contents(cluster.peers)
        paths = [[fragment_path(cluster, shard, number) for number in range(3)] for shard in shards(cluster, root)]
        flip(paths[0][0], 300_000)
        flip(paths[1][2], 300_000)
        cut(paths[2][1], 100_000)
        paths[3][0].unlink()
        swap(paths[4][0], paths[5][0])
        # More than m fragments, but in different rows.
        flip(paths[6][0], 1000)
        flip(paths[6][2], 300_000)
        for peer in cluster.peers:
            scrub(Client(bench, peer.api), status=(0, VERIFICATION_FAILED))
        expect_form(cluster, root, fragments=3)
        cluster.expect_agreement()
        expect(contents(cluster.peers) == intact, 'the fragments differ from the original ones')
        cluster.expect_reads(root, files, cluster.peers[:1])


@mark('full')
def a_root_converts_to_fragments_and_back(bench):
    files = dataset('conversion', MIB, MIB)
    with Cluster(bench, peers=4, environment=SETTINGS) as cluster:
        root = cluster.add(files, shard_size=MIB + 100_000, **copies(2))
        original = contents(cluster.peers)
        client = Client(bench, cluster.peers[0].api)
        for flags, form in (
                (['--erasure', '2+1'], {'fragments': 3}), (['--erasure', '2+2'], {'fragments': 4}),
                (['--replication-min', '2', '--replication-max', '2'], {'replicas': 2})):
            client.run('pin', 'update', root, *flags)
            expect_form(cluster, root, **form)
            cluster.expect_agreement()
            cluster.expect_reads(root, files, cluster.peers[:1])
        expect(contents(cluster.peers) == original, 'the decoded shards differ from the original ones')
        cluster.peers[0].unpin(root)
        cluster.expect_empty()


def convert_and_kill(cluster, root, flags, step):
    """Updates a pin, and kills the next peer that stages a file (`step` is None) or logs `step`."""
    starts = [len(peer.log) for peer in cluster.peers]
    Client(cluster.bench, cluster.peers[0].api).run('pin', 'update', root, *flags)

    def find():
        for peer, start in zip(cluster.peers, starts, strict=True):
            if any(step in line for line in peer.log[start:]) if step else peer.names('staging'):
                return peer
        return None
    eventually(find, f'no peer reached the step {step or "staging"}').kill()


@mark('full', reduced=True)
def a_kill_during_a_conversion_loses_nothing(bench):
    files = dataset('kills', *[4 * MIB] * 3)
    coded = ['--erasure', '2+1'], {'fragments': 3}
    replicated = ['--replication-min', '2', '--replication-max', '2'], {'replicas': 2}
    staged = [(coded, None), (replicated, None)]
    stored = [(coded, 'encoded a shard'), (replicated, 'created a replica')]
    converted = [(coded, 'converted a shard'), (replicated, 'converted a shard')]
    with Cluster(bench, environment=SETTINGS) as cluster:
        root = cluster.add(files, shard_size=4 * MIB + 100_000, **copies(2))
        for (flags, form), step in bench.scaled(staged + stored + converted, reduced=stored):
            convert_and_kill(cluster, root, flags, step)
            # Both forms tolerate one failure, and so does every step between them.
            cluster.expect_reads(root, files, cluster.running[:1])
            cluster.start()
            expect_form(cluster, root, **form)
            cluster.expect_agreement()
        cluster.expect_reads(root, files)
        cluster.checked_states()


@mark('full')
def fragments_are_rebalanced_and_drained(bench):
    files = dataset('moves', *[MIB] * 16)
    with Cluster(bench, capacities=['40MiB'] * 3, environment=SETTINGS) as cluster:
        root = cluster.add(files, shard_size=MIB + 100_000, erasure='2+1')
        original = contents(cluster.peers)
        late, = add_peers(cluster, 'late', arguments=['--capacity', '40MiB'])
        client = Client(bench, late.api)
        client.run('rebalance', '--apply')

        def find():
            counts = [len(peer.shard_paths) for peer in cluster.peers]
            is_even = sum(counts) == len(original) and max(counts) - min(counts) <= 4
            return None if is_even else f'the peers hold {counts} fragments'
        expect_in_time(find)
        expect_form(cluster, root, fragments=3)
        leaving = cluster.peers[2]
        client.run('peers', 'drain', leaving.id)
        expect_form(cluster, root, fragments=3, without=[leaving])
        leaving.stop()
        eventually(lambda: late.api.request('DELETE', '/peers/' + leaving.id).status < 300, 'the peer is still needed')
        cluster.peers.remove(leaving)
        cluster.expect_agreement()
        expect(contents(cluster.peers) == original, 'the moved fragments differ from the original ones')


@expects_errors(CORRUPTION)
@mark('full')
def a_peer_restored_without_its_shards_gets_its_fragments_back(bench):
    files, backup = dataset('restore', MIB, MIB), bench.directory / 'backup'
    with Cluster(bench, environment=SETTINGS) as cluster:
        root = cluster.add(files, shard_size=MIB + 100_000, erasure='2+1')
        cluster.expect_agreement()
        peer = cluster.peers[1]
        original = contents([peer])
        run(peer, 'backup', backup)
        peer.stop()
        shutil.rmtree(peer.directory)
        run(peer, 'restore', backup, '--etcd', cluster.etcd.url, '--cluster-secret', cluster.secret_file)
        cluster.start()
        expect_form(cluster, root, fragments=3)
        cluster.expect_agreement()
        expect(contents([peer]) == original, 'the rebuilt fragments differ from the lost ones')


@mark('full')
def a_coded_root_is_rebuilt_from_the_disks_of_k_peers(bench):
    files = dataset('disks', MIB, MIB)
    with Cluster(bench, environment=SETTINGS) as cluster:
        root = cluster.add(files, shard_size=MIB + 100_000, erasure='2+1', name='coded')
        small = cluster.add({'small': b'replicated'}, erasure='2+1')
    daemon = bench.make_daemon()
    run(daemon, 'init')

    def rebuild(peers):
        for peer, folder in itertools.product(peers, ('shards', 'roots')):
            shutil.copytree(peer.directory / folder, daemon.directory / folder, dirs_exist_ok=True)
        return run(daemon, 'rebuild')
    expect_report(rebuild(cluster.peers[:1]), '2 distinct intact fragments are required', '2 of 2 shards missing')
    output = rebuild(cluster.peers[:2])
    expect_report(output, 'reassembled 2 erasure-coded shards', f'recovered pin {root} "coded@1"')
    expect('missing' not in output, 'the rebuild is incomplete:\n%s', output)
    daemon.start()
    cluster.expect_reads(root, files, [daemon])
    daemon.expect_reads(small + '/small', b'replicated')
    daemon.stop()
    run(daemon, 'state', 'check')


CHECKS = [
    any_two_of_six_peers_may_stop,
    fragments_take_one_and_a_half_times_the_space,
    spare_peers_rebuild_two_lost_peers_from_k_fragments,
    damaged_fragments_are_detected_and_rebuilt,
    damaged_fragments_of_format_1_are_detected_and_rebuilt,
    a_root_converts_to_fragments_and_back,
    a_kill_during_a_conversion_loses_nothing,
    fragments_are_rebalanced_and_drained,
    a_peer_restored_without_its_shards_gets_its_fragments_back,
    a_coded_root_is_rebuilt_from_the_disks_of_k_peers,
]
