"""Recovery in place and the adoption of disks, as docs/operations/recovery.md describes them."""
import os
import pathlib
import shutil
import subprocess

from calls import bearer, call, with_token
from catalog import mark
from client import PARTIAL, Client
from cluster import MIB, copies, dataset, entries, expect_in_time
from daemon import eventually, expect
from disks.servers import Server, Servers, server
from durability.checks_restore import expect_report
from durability.checks_runbooks import Runbook
from forms import Entry, add, random_bytes
from manual import Shell
from s3_clients import listening
from s3_requests import S3Client
from standing import DISK_FAULTS, expects_errors
from trees import read_tree

ADMIN = 'a-token-of-the-operator'
SETTINGS = {'INGESTD_TIMERS_DISK_PROBE': '1s', 'INGESTD_STORAGE_SCRUB_RATE': '0'}


def servers(bench, disks=2, erasure='2+1'):
    (tokens := bench.directory / 'tokens').write_text(ADMIN)
    cluster = Servers(bench, disks=disks, erasure=erasure, arguments=['--token-file', str(tokens)],
                      environment=SETTINGS)
    for peer in cluster.peers:
        peer.headers = bearer(ADMIN)
    return cluster


class Operator:
    def __init__(self, bench, cluster):
        self._bench, self._cluster, self.shell = bench, cluster, Shell(bench)
        self._runbook = Runbook(self.shell, 'Recover in place')
        (bench.directory / 'admin').write_text(ADMIN)

    def follow(self, step, peer, replacing=None, runbook=None):
        token = f'export INGEST_TOKEN_FILE={self._bench.directory / "admin"}; ingest-cli status'
        flags = {
            'cluster.secret': self._cluster.secret_file,
            '--tls one --host one': ' '.join(peer.init_flags),
            '--tls two --host two': ' '.join(peer.init_flags), '--disk=/mnt/d{1..12}': ' '.join(peer.disk_flags()),
            'one:9096': self._cluster.peers[0].address, 'ingest-cli status': token}
        return (runbook or self._runbook).follow(step, peer, flags | (replacing or {}))

    def lose_data_directories(self, peers):
        for peer in peers:
            if peer.is_meant_to_run:
                peer.kill()
        for peer in peers:
            shutil.rmtree(peer.directory)
            self.follow(0, peer)

    def recover(self, peers, backup=None):
        """Steps 2 to 4. Returns the report."""
        first, *others = peers
        for peer in others:
            self.follow(1, peer, {'two.survey': peer.directory.name})
        report = self.follow(2, first, {
            '--with two.survey --with three.survey': ' '.join(f'--with {peer.directory.name}' for peer in others),
            '--from-backup /backups/monday': f'--from-backup {backup}' if backup else ''})
        for peer in others:
            self.follow(3, peer)
        first.expect_disks(disks=[disk for peer in peers for disk in peer.disks])
        return report


def cli(bench, peer, *words, **options):
    return Client(bench, peer.api).run(*words, **options)[0]


def catalog(peer):
    """{name: (policy, the versions)}, without what depends on the layout."""
    fields = 'version', 'tags', 'locked_until', 'message'
    return {
        entry['name']: (entry.get('owner'), entry['policy'], [
            [version['pin']['root'], *map(version.get, fields)]
            for version in call(peer.api, 'GET', f'/catalog/{entry["name"]}/versions').lines])
        for entry in call(peer.api, 'GET', '/catalog').lines}


def issues(peer):
    return [issue['code'] for issue in peer.api.get_json('/health/report')['issues']]


def write(api, name, files, **parameters):
    added = add(api, [Entry(path, content) for path, content in files.items()], name=name, target='/', **parameters)
    expect(added.root, 'a write failed: %s', added)
    return added.root


def bytes_read_by(peer, *words):
    """Runs `ingestd`, and returns what its system calls have read."""
    process = subprocess.Popen(
        [peer.program, *map(str, words), '--data', peer.directory], stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL, env=os.environ | peer.environment)
    os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
    count = int(pathlib.Path(f'/proc/{process.pid}/io').read_text().split()[1])
    expect(process.wait() == 0, 'ingestd %s failed', words)
    return count


@expects_errors(DISK_FAULTS)
@mark('ci')
def three_servers_that_lose_all_ssds_and_a_disk_are_recovered_in_place(bench):
    cluster, backup = servers(bench, disks=3, erasure='4+2'), bench.directory / 'backup'
    first, second, third = cluster.peers
    variables, s3_api = listening()
    first.environment |= variables
    with cluster:
        operator = Operator(bench, cluster)
        tokens = {name: call(first.api, 'POST', '/tokens', name=name, scopes='read,ingest').json['token']
                  for name in ('lab', 'revoked')}
        lab = with_token(first, tokens['lab'])
        coded, replicated = dataset('coded', 48 * MIB), dataset('replicated', MIB)
        roots = {cluster.add(coded, shard_size=16 * MIB, name='coded'): coded}
        added = add(lab, entries(replicated), name='before', **copies(2))
        roots[added.root] = replicated
        pruned = write(first.api, 'edited', {'pruned': random_bytes('pruned', 200_000)})
        write(first.api, 'edited', {'x': b'old'}, draft='work')
        write(first.api, 'edited', {'discarded': b'discarded'}, draft='scratch')
        write(first.api, 'reused', {'first': b'first'})
        third.ingestd('backup', backup)
        stale = third.disks.pop()
        stale_id = stale.id
        eventually(lambda: list(stale.path.glob('facts/catalog-*')), 'the disk has no facts')
        stale.unmount()
        first.expect_disks('failed', [stale_id])

        # All of this is newer than the backup and the unmounted disk.
        call(first.api, 'POST', '/drafts/commit', name='edited', draft='work')
        write(second.api, 'edited', {'x': b'new'})
        write(second.api, 'edited', {'y': b'pending'}, draft='work')
        for words in (
                ['draft', 'discard', 'edited', '--draft', 'scratch'], ['prune', 'edited', '--keep-last', '1', '--now'],
                ['compact', '--all'], ['dataset', 'rename', 'before', 'after'], ['dataset', 'rm', 'reused', '--now'],
                ['dataset', 'tag', 'coded@1', 'paper'], ['dataset', 'lock', 'after@1', '--for', '30d']):
            cli(bench, second, *words, status=(0, PARTIAL))
        write(first.api, 'reused', {'second': b'second'})
        call(second.api, 'DELETE', '/tokens/revoked')
        s3 = S3Client(s3_api, call(lab, 'GET', '/s3/credentials').json)
        s3.request('PUT', 'empty')
        upload, part = s3.begin_upload('after/parted', {}), random_bytes('part', 300_000)
        s3.put_part('after/parted', upload, 1, part)
        before, stamps = catalog(first), [disk.shard_stamps() for disk in cluster.disks]

        def expect_everything():
            for peer in cluster.peers:
                expect(catalog(peer) == before, 'the catalog is %s, and was %s', catalog(peer), before)
            expect(pruned not in first.pins(), 'a pruned version is back')
            found = {name: with_token(second, token).get('/catalog').status for name, token in tokens.items()}
            expect(found == {'lab': 200, 'revoked': 401}, 'the tokens get %s', found)
            drafts = call(first.api, 'GET', '/drafts', name='edited').lines
            expect([draft.get('name') for draft in drafts] == ['work'], 'the drafts are %s', drafts)
            for root, files in roots.items():
                cluster.expect_reads(root, files, [third])

        operator.lose_data_directories(cluster.peers)
        first.spawn()
        expect(first.wait() != 0 and 'ingestd recover' in first.log_text, 'it started without a state')
        first.is_meant_to_run = False
        # The replay of the journals, and the program's libraries and settings, do not grow with the payload.
        survey = 'recover', '--survey', bench.directory / 'measured'
        second.ingestd(*survey)
        read = bytes_read_by(second, *survey) - bytes_read_by(second, 'check-config')
        stored = sum(path.stat().st_size for disk in second.disks for path in disk.shard_paths)
        bench.note = f'a survey read {read} bytes of {stored}'
        expect(read < stored / 100, bench.note)
        report = operator.recover(cluster.peers, backup)
        expect_report(report, f'unseen disk {stale_id}', 'revoked token')
        expect('missing' not in report and 'conflict' not in report, 'the report: %s', report)
        expect_everything()
        for disk, earlier in zip(cluster.disks, stamps):
            now = disk.shard_stamps()
            expect(all(now.get(name, stamp) == stamp for name, stamp in earlier.items()), 'files were rewritten')
        operator.follow(4, first)
        expect_in_time(lambda: issues(first) or None)

        stale.mount()
        third.add_disks(stale)
        first.expect_disks(disks=[stale])
        expect_everything()
        expect_in_time(lambda: issues(first) or None)

        operator.lose_data_directories(cluster.peers)
        operator.recover(cluster.peers, backup)
        expect_everything()
        s3.complete_upload('after/parted', upload, [part])
        expect(s3.request('GET', 'after/parted').body == part, 'the multipart upload has other content')
        tree = read_tree(first.api, call(first.api, 'POST', '/drafts/commit', name='edited', draft='work').json['root'])
        expect((tree['x'], tree['y']) == (b'new', b'pending') and 'discarded' not in tree, 'the files: %s', list(tree))


@mark('ci')
def a_late_server_brings_what_the_recovery_has_not_seen(bench):
    backup = bench.directory / 'backup'
    with servers(bench, disks=1) as cluster:
        operator = Operator(bench, cluster)
        first, second, third = cluster.peers
        cluster.expect_voters(3)
        token = call(first.api, 'POST', '/tokens', name='revoked', scopes='read').json['token']
        files = dataset('locked', MIB)
        root = cluster.add(files, name='locked')
        for name in 'removed', 'grown':
            write(first.api, name, {name: b'1'}, **copies(3))
        first.ingestd('backup', backup)
        first.kill()
        cli(bench, second, 'dataset', 'lock', 'locked@1', '--for', '30d')
        cli(bench, second, 'dataset', 'rm', 'removed', '--now')
        call(second.api, 'DELETE', '/tokens/revoked')
        write(second.api, 'new', {'new': b'2'}, **copies(2))
        before = catalog(second)

        # The first server alone has one fragment of three.
        operator.lose_data_directories(cluster.peers)
        expect_report(operator.recover([first], backup), 'missing shard', 'unseen disk', 'removed@1')
        for peer in second, third:
            operator.follow(3, peer)
        first.expect_disks(disks=cluster.disks)
        cluster.expect_reads(root, files)
        found = catalog(first)
        expect(found['locked'] == before['locked'] and 'removed' not in found, 'the catalog is %s', found)
        eventually(lambda: with_token(first, token).get('/catalog').status == 401, 'the revoked token is valid')
        eventually(lambda: 'unrecovered_data' in issues(first), 'the new version is not reported')

        for peer in cluster.peers:
            peer.kill()
        operator.recover(cluster.peers, backup)
        expect(catalog(first) == before, 'the catalog is %s, and was %s', catalog(first), before)
        operator.follow(4, first)


@mark('ci')
def a_disk_that_returns_after_a_standalone_recovery_is_taken_in(bench):
    with server(bench, 3, '--erasure', '2+1', environment=SETTINGS) as daemon:
        files = dataset('late', MIB)
        root = daemon.add(files, name='set')
        eventually(lambda: all(list(disk.path.glob('roots/*.car')) for disk in daemon.disks), 'a disk has no record')
        daemon.kill()
        shutil.rmtree(daemon.directory)
        daemon.disks, late = daemon.disks[:1], daemon.disks[1:]
        daemon.ingestd('init', '--adopt', *daemon.disk_flags())
        expect_report(daemon.ingestd('recover', '--from-disks'), 'missing shard', 'warning: this data directory has')
        daemon.start().add_disks(*late)
        daemon.expect_disks()
        daemon.expect_files(root, files)
        cli(bench, daemon, 'recovery', 'finish')
        expect_in_time(lambda: issues(daemon) or None)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_repeated_recovery_returns_what_health_lists_of_a_late_disk(bench):
    (tokens := bench.directory / 'tokens').write_text(ADMIN)
    daemon = Server(bench, 2, '--copies', '1', arguments=['--token-file', str(tokens)], environment=SETTINGS)
    daemon.headers = bearer(ADMIN)
    stale, late = daemon.start().disks
    daemon.expect_disks()
    for name in 'grown', 'before':
        write(daemon.api, name, {name: b'1'}, replication_min=1, replication_max=2)
    eventually(lambda: len(list(stale.path.glob('roots/*.car'))) >= 2, 'the disk lacks a record')
    cli(bench, daemon, 'dataset', 'set', 'before', '--keep-last', '5')
    stale_id = stale.id
    stale.unmount()
    daemon.expect_disks('failed', [stale_id])
    write(daemon.api, 'grown', {'late': b'2'})
    eventually(lambda: len(list(late.path.glob('roots/*.car'))) >= 3, 'the disk lacks a record')
    cli(bench, daemon, 'dataset', 'rename', 'before', 'after')
    daemon.stop()
    shutil.rmtree(daemon.directory)
    stale.mount()
    daemon.disks = [stale]
    daemon.ingestd('init', '--adopt', *daemon.disk_flags())
    expect_report(daemon.ingestd('recover', '--from-disks'), 'has datasets but no name')
    daemon.start()
    token = call(daemon.api, 'POST', '/tokens', name='lab', scopes='read').json['token']
    write(daemon.api, 'new', {'new': b'3'})
    add(daemon.api, [Entry('other', b'4')], name='grown', replace=True)
    daemon.add_disks(late)
    eventually(lambda: 'audit entries, settings of before' in str(daemon.api.get_json('/health/report')),
               'the late changes are not reported')

    daemon.stop()
    expect_report(daemon.ingestd('recover', '--from-disks'), 'grown.recovered@2')
    daemon.start().expect_disks()
    expect(set(catalog(daemon)) == {'after', 'grown', 'grown.recovered', 'new'}, 'the catalog is %s', catalog(daemon))
    expect('dataset.rename' in str(call(daemon.api, 'GET', '/audit').body), 'the late audit entries are missing')
    expect(with_token(daemon, token).get('/catalog').status == 200, 'the token is lost')
    expect_in_time(lambda: issues(daemon) or None)
    cli(bench, daemon, 'recovery', 'finish')


@mark('ci')
def a_rolled_back_data_directory_starts_only_after_a_recovery(bench):
    snapshot = bench.directory / 'snapshot'
    with server(bench, 3, '--erasure', '2+1', environment=SETTINGS) as daemon:
        write(daemon.api, 'first', {'first': b'1'})
        daemon.stop()
        shutil.copytree(daemon.directory, snapshot)
        daemon.start().expect_disks()
        write(daemon.api, 'later', {'later': b'2'})
        cli(bench, daemon, 'dataset', 'rm', 'first', '--now')
        before = catalog(daemon)
        daemon.kill()
        shutil.rmtree(daemon.directory)
        snapshot.rename(daemon.directory)
        daemon.spawn()
        expect(daemon.wait() != 0 and 'older than the disks' in daemon.log_text, 'it started with an old state')
        daemon.ingestd('recover', '--from-disks')
        daemon.start().expect_disks()
        expect(catalog(daemon) == before, 'the catalog is %s, and was %s', catalog(daemon), before)


@mark('ci')
def a_recovery_keeps_the_intact_one_of_two_files_of_a_shard(bench):
    """A crash leaves a file in unknown/, and the repeated upload stores the same shard again."""
    with server(bench, 3, '--erasure', '2+1', environment=SETTINGS) as daemon:
        write(daemon.api, 'coded', dataset('coded', 3 * MIB))
        write(daemon.api, 'replicated', dataset('replicated', 3 * MIB), **copies(3))
        daemon.stop()

        def contents():
            return [sorted(path.read_bytes() for path in disk.shard_paths) for disk in daemon.disks]
        before = contents()
        for disk, corrupt in zip(daemon.disks, ['shards', 'unknown/shards', None]):
            (disk.path / 'unknown/shards').mkdir(parents=True)
            for path in disk.shard_paths:
                shutil.copy(path, disk.path / 'unknown/shards')
                if corrupt:
                    content = bytearray(path.read_bytes())
                    content[200] ^= 1
                    (disk.path / corrupt / path.name).write_bytes(content)
        for _ in range(2):
            daemon.ingestd('recover', '--from-disks')
            daemon.start().expect_disks()
            expect(contents() == before, 'the disks have second or corrupt files')
            aside = [len(list(disk.path.glob('unknown/shards/*'))) for disk in daemon.disks]
            expect(aside == list(map(len, before)), '%s files are set aside', aside)
            daemon.stop()
        cli(bench, daemon.start(), 'recovery', 'finish')


CHECKS = [
    a_recovery_keeps_the_intact_one_of_two_files_of_a_shard,
    a_rolled_back_data_directory_starts_only_after_a_recovery,
    three_servers_that_lose_all_ssds_and_a_disk_are_recovered_in_place,
    a_late_server_brings_what_the_recovery_has_not_seen,
    a_disk_that_returns_after_a_standalone_recovery_is_taken_in,
    a_repeated_recovery_returns_what_health_lists_of_a_late_disk]
