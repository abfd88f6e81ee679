"""What a server keeps when its data directory is lost or rolled back."""
import shutil

from calls import bearer, call, with_token
from catalog import mark
from cluster import copies
from daemon import eventually, expect
from disks.checks_recovery import ADMIN, SETTINGS, Operator, catalog, servers, write
from disks.servers import Server, Servers
from durability.checks_restore import expect_report
from standing import DISK_FAULTS, expects_errors



@mark('ci')
def an_adopted_server_has_its_default_and_the_tokens_of_the_newest_backup(bench):
    (tokens := bench.directory / 'tokens').write_text(ADMIN)
    backups = bench.directory / 'backups'
    daemon = Server(bench, 3, '--erasure', '2+1', arguments=['--token-file', str(tokens)],
                    environment=SETTINGS | {'INGESTD_TIMERS_HOUSEKEEPING': '1s'})
    daemon.environment['INGESTD_BACKUP_DIRECTORY'] = str(backups)
    daemon.headers = bearer(ADMIN)
    daemon.start().expect_disks()

    def digests():
        return {path.read_bytes() for path in backups.glob('*/tokens.digest')}
    first = eventually(digests, 'there is no backup')
    token = call(daemon.api, 'POST', '/tokens', name='lab', scopes='read').json['token']
    eventually(lambda: digests() - first, 'no backup follows the new token')
    daemon.kill()
    shutil.rmtree(daemon.directory)
    del daemon.environment['INGESTD_BACKUP_DIRECTORY']

    expect_report(daemon.ingestd('init', '--adopt', *daemon.disk_flags()), 'set again', 'backup.directory')
    expect_report(daemon.ingestd('recover', '--from-disks', '--from-backup', backups), 'using the backup')
    daemon.start().expect_disks()
    expect(with_token(daemon, token).get('/catalog').status == 200, 'the token is lost')
    write(daemon.api, 'new', {'new': b'1'})
    redundancy = daemon.api.get_json('/catalog/new')['policy']['redundancy']
    expect(redundancy == {'erasure': '2+1'}, 'the default is %s', redundancy)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_write_through_a_server_without_online_disks_is_recorded_elsewhere(bench):
    with servers(bench, disks=1) as cluster:
        operator, (first, *others) = Operator(bench, cluster), cluster.peers
        cluster.expect_voters(3)
        lost = first.disks.pop()
        lost_id = lost.id
        lost.unmount()
        first.expect_disks('failed', [lost_id])
        write(first.api, 'set', {'file': b'content'}, **copies(2))
        operator.lose_data_directories(others)
        first.kill()
        cluster.peers.remove(first)
        operator.recover(others)
        expect('set' in catalog(others[0]), 'the write is lost')


@expects_errors('etcd')
@mark('ci')
def a_voter_whose_etcd_was_rolled_back_rejoins(bench):
    with Servers(bench, disks=1, erasure='2+1', environment=SETTINGS) as cluster:
        cluster.expect_voters(3)
        voter = next(peer for peer in cluster.peers if peer is not cluster.leader)
        voter.stop()
        shutil.copytree(voter.directory / 'etcd', snapshot := bench.directory / 'snapshot')
        voter.start().expect_disks()
        write(voter.api, 'before', {'file': b'1'})
        voter.stop()
        shutil.rmtree(voter.directory / 'etcd')
        snapshot.rename(voter.directory / 'etcd')
        voter.start().expect_disks()
        cluster.expect_voters(3)
        write(voter.api, 'after', {'file': b'2'})
        expect(set(catalog(voter)) == {'before', 'after'}, 'the catalog is %s', catalog(voter))


@mark('ci')
def health_notes_that_default_redundancies_differ(bench):
    cluster = Servers(bench, peers=2, disks=2, erasure='2+1', environment=SETTINGS)
    cluster.peers[1].init_flags += ['--copies', '2']
    with cluster:
        eventually(lambda: 'cluster.erasure differs' in str(cluster.peers[0].api.get_json('/health/report')),
                   'there is no note')


CHECKS = [
    an_adopted_server_has_its_default_and_the_tokens_of_the_newest_backup,
    a_write_through_a_server_without_online_disks_is_recorded_elsewhere, a_voter_whose_etcd_was_rolled_back_rejoins,
    health_notes_that_default_redundancies_differ,
]
