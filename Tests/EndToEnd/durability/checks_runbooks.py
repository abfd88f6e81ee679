"""Follows the runbooks of docs/operations/recovery.md after the loss of disks, peers and states."""
import itertools
import re
import shlex
import shutil

from catalog import mark
from durability.checks_damage import flip, forget_state
from durability.checks_erasure import SETTINGS, expect_form, fragment_path, shards
from durability.checks_restore import expect_report, run
from client import VERIFICATION_FAILED, Client
from cluster import MIB, Cluster, VotingCluster, copies, dataset, entries
from daemon import eventually, expect
from forms import add
from manual import Shell, examples
from standing import CORRUPTION, expects_errors

SHARD_BYTES = 700_000


class Runbook:
    """The command blocks of one section."""

    def __init__(self, shell, section, page='recovery'):
        self._shell, self._steps = shell, examples(f'docs/operations/{page}.md', section)

    def follow(self, number, peer=None, replacing=None):
        """Runs a block with `peer` as DIR and as the API, and returns its output. The check starts daemons itself."""
        script, starts = re.subn(r'(?m)^ingestd --data DIR$', '', self._steps[number])
        for old, new in {'DIR': peer and peer.directory, '--wait 48h': '--wait 90s', **(replacing or {})}.items():
            script = script.replace(old, str(new))
        variables = peer.environment | ({'INGEST_API': peer.api.url} if peer.api else {}) if peer else {}
        lines = [*(f'export {name}={shlex.quote(value)}' for name, value in variables.items()), script]
        output = self._shell.run('\n'.join(lines))
        if starts:
            peer.start()
        return output


def expect_files(daemon, roots):
    for root, files in roots.items():
        for name, content in files.items():
            daemon.expect_reads(f'{root}/{name}', content)


def expect_records(peers, count):
    eventually(lambda: all(len(list(peer.directory.glob('roots/*.car'))) == count for peer in peers),
               f'not every peer has {count} root records')


def retire(bench, cluster, peer):
    cluster.peers.remove(peer)
    client = Client(bench, cluster.peers[0].api)
    client.run('peers', 'drain', peer.id)
    client.run('status', '--wait', '90s')
    client.run('peers', 'rm', peer.id)
    peer.kill()


@mark('ci')
def any_disks_but_one_rebuild_all_roots_after_every_peer_was_replaced(bench):
    arguments = ['--grace-period', '2s']
    with Cluster(bench, arguments=arguments, environment=SETTINGS) as cluster:
        roots = {}
        for number, (name, policy) in enumerate({'replicated': copies(2), 'coded': {'erasure': '2+1'}}.items()):
            first = dataset(name, 600_000, 600_000)
            second = first | dataset(name + ' changed', 600_000)
            base = cluster.add(first, number, SHARD_BYTES, name=name, **policy)
            version = cluster.add(second, number + 1, SHARD_BYTES, name=name, base=base, **policy)
            shared = {shard['cid'] for shard in shards(cluster, base)} & {s['cid'] for s in shards(cluster, version)}
            expect(shared, 'the version of %s reuses no shard', name)
            roots |= {base: first, version: second}
        for number, original in enumerate(list(cluster.peers)):
            cluster.peers.append(cluster.make_peer(f'new{number}', *arguments, environment=SETTINGS))
            cluster.start()
            if number != 1:
                original.kill()
            retire(bench, cluster, original)
        expect_records(cluster.peers, len(roots))
        pins = cluster.peers[0].pins()
    for survivors in itertools.combinations(cluster.peers, 2):
        rescue = bench.make_daemon()
        run(rescue, 'init')
        for peer, folder in itertools.product(survivors, ('shards', 'roots')):
            shutil.copytree(peer.directory / folder, rescue.directory / 'collected' / peer.directory.name / folder)
        report = run(rescue, 'rebuild')
        expect('missing' not in report, 'the rebuild is incomplete:\n%s', report)
        names = {root: pin['name'] for root, pin in rescue.start().pins().items()}
        expect(names == {root: pin['name'] for root, pin in pins.items()}, 'the pins are %s', names)
        expect_files(rescue, roots)
        rescue.stop()


@mark('ci')
def one_backup_restores_a_cluster_that_lost_all_state(bench):
    shell, backup = Shell(bench), bench.directory / 'backup'
    files, later_files = dataset('moved', *[600_000] * 3), dataset('later', 600_000)
    with VotingCluster(bench, arguments=['--grace-period', '2s'], environment=SETTINGS) as cluster:
        gone, first, second = cluster.peers
        root = cluster.add(files, shard_size=SHARD_BYTES, name='moved', **copies(1))
        expect(gone.shard_paths, 'the peer that leaves has no shard')
        cluster.expect_voters(3)
        cluster.expect_agreement()
        run(second, 'backup', backup)
        # The backup knows neither where these shards go nor the later root.
        retire(bench, cluster, gone)
        later = cluster.add(later_files, name='later', **copies(2))
        expect_records(cluster.peers, 2)
        for peer in cluster.peers:
            peer.kill()
            forget_state(peer)
            for name in 'etcd', 'snapshots':
                shutil.rmtree(peer.directory / name, ignore_errors=True)
        for flags in [], ['--from-state']:
            status, output = first.command('recover', '--force-new-cluster', *flags)
            expect(status == 1 and '--from-backup' in output, 'an empty state was not refused: %s', output)

        # The backup's own state lacks the later root, which a recovery in place then adds.
        status, output = first.command('recover', '--force-new-cluster', '--from-backup', backup)
        expect(status == 0 and 'roots pinned: 1' in output, 'status %d: %s', status, output)
        expect_report(output, 'changes that this state lacks', '--from-disks')
        advice = run(second, 'restore', backup)
        expect('--from-disks' in advice and '--force-new-cluster' not in advice, 'restore advises: %s', advice)
        runbook = Runbook(shell, 'Recover in place')
        first.start()
        runbook.follow(3, second, {'one:9096': first.address})
        eventually(lambda: 'later@1' in Client(bench, first.api).health(status=(0, 3, 4)),
                   'health does not list the later root')
        for peer in cluster.peers:
            peer.stop()
        runbook.follow(1, second)
        expect_report(
            runbook.follow(2, first, {' --with three.survey': '', '/backups/monday': backup}), '2 roots pinned')
        runbook.follow(3, second, {'one:9096': first.address})
        cluster.expect_up()
        expect_report(Runbook(shell, 'Finish a recovery').follow(0, first), 'finished the recovery on 2 peers')
        expect_files(second, {root: files, later: later_files})


@expects_errors(CORRUPTION)
@mark('ci')
def deleted_files_and_a_replaced_disk_are_refilled(bench):
    backup, files = bench.directory / 'backup', dataset('refilled', MIB)
    with Cluster(bench, environment=SETTINGS | {'INGESTD_STORAGE_SCRUB_RATE': '0'}) as cluster:
        observer, peer, _ = cluster.peers
        client = Client(bench, observer.api)
        run(peer, 'backup', backup)
        root = cluster.add(files, erasure='2+1')
        expect_records(cluster.peers, 1)

        def expect_refilled():
            eventually(lambda: peer.shard_paths, 'the fragment is not rebuilt')
            expect_form(cluster, root, fragments=3)
            expect_records(cluster.peers, 1)
            # Three cells, the trailer and the list node.
            expect_report(client.run('verify', root, '--from', peer.id)[0], 'intact (partial check): 5 blocks')
        expect_refilled()
        for path in [*peer.shard_paths, *peer.directory.glob('roots/*')]:
            path.unlink()
        expect_refilled()

        peer.stop()
        shutil.rmtree(peer.directory)
        runbook = Runbook(Shell(bench), "Replace a server's only disk")
        runbook.follow(0, peer, {
            '/backups/monday': f'{backup} --etcd {cluster.etcd.url} --cluster-secret {cluster.secret_file}'})
        runbook.follow(1, observer)
        expect_refilled()

        shard, = shards(cluster, root)
        parity = next(holder for holder in shard['peers'] if holder['fragment'] == 2)
        flip(fragment_path(cluster, shard, 2), 100_000)
        output, _ = client.run('verify', root, '--from', parity['id'], status=VERIFICATION_FAILED)
        expect_report(output, 'damaged ')


def a_start_sets_aside_the_shards_that_a_restored_state_does_not_know(bench):
    daemon, backup, files = bench.make_daemon().start(), bench.directory / 'backup', dataset('newer', 1000)
    run(daemon, 'backup', backup)
    root = add(daemon.api, entries(files)).root
    daemon.stop()
    old = daemon.directory.rename(bench.directory / 'old')
    run(daemon, 'restore', backup)
    shutil.copytree(old / 'shards', daemon.directory / 'shards', dirs_exist_ok=True)
    client = Client(bench, daemon.start().api)
    eventually(lambda: 'has set aside 1 shard file' in client.health(status=0), 'health does not mention the file')
    daemon.stop()
    shutil.copytree(daemon.directory / 'unknown', daemon.directory / 'collected/unknown')
    shutil.copytree(old / 'roots', daemon.directory / 'collected/old/roots')
    run(daemon, 'rebuild')
    expect_files(daemon.start(), {root: files})
    daemon.stop()

    (daemon.directory / 'storage.id').unlink()
    daemon.spawn()
    expect(daemon.wait() != 0 and '--replace-storage' in daemon.log_text, 'no remedy is named: %s', daemon.log_text)


CHECKS = [
    any_disks_but_one_rebuild_all_roots_after_every_peer_was_replaced,
    one_backup_restores_a_cluster_that_lost_all_state, deleted_files_and_a_replaced_disk_are_refilled,
    a_start_sets_aside_the_shards_that_a_restored_state_does_not_know]
