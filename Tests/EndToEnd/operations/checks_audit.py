"""The audit trail through every peer, and the log lines that complement it."""
import json
import shutil
import signal

from catalog import mark
from client import REFUSED, Client
from cluster import Cluster
from daemon import eventually, expect
from disks.servers import Servers, server
from wire import API

ADMIN = 'a-token-of-the-operator'
SHORT_LOG = {'INGESTD_CLUSTER_KEPT_COMMANDS': '10'}
# The second character is the one-byte form of a terminal's escape sequence.
LABEL = '<b>\u009b31m"bob"'


def join(cluster, name, token_file):
    peer = cluster.make_peer(name, '--token-file', str(token_file), environment=SHORT_LOG)
    peer.headers = [('Authorization', 'Bearer ' + ADMIN)]
    cluster.peers.append(peer)
    cluster.start()
    return peer


def holder_of(token, peer):
    return API(peer.api.host, peer.api.port, [('Authorization', 'Bearer ' + token['token'])])


def documents(output):
    return [json.loads(line) for line in output[0].splitlines()]


def changes(bench, peer):
    """The entries, without those that peers add by themselves while the check runs."""
    entries = documents(Client(bench, peer.api).run('audit', '--enc', 'json'))
    return [entry for entry in entries if not entry['action'].startswith(('peer.', 'disk.'))]


def upload_through_two_peers(token, first, second, content):
    """The second peer forwards the request that commits the version."""
    path = holder_of(token, first).request('POST', '/uploads?name=photos').headers['location']
    last = [('Content-Type', 'application/partial-upload'), ('Upload-Offset', '0'), ('Upload-Complete', '?1')]
    response = holder_of(token, second).request('PATCH', path, last, content)
    expect(response.status == 200, 'cannot complete the upload: %s', response)


@mark('ci')
def every_peer_names_the_actors_of_a_prune_a_retention_run_and_a_revocation(bench):
    token_file = bench.directory / 'tokens'
    token_file.write_text(ADMIN)
    with Cluster(bench, peers=0) as cluster:
        first, second = (join(cluster, name, token_file) for name in ('p0', 'p1'))
        eventually(lambda: first.api.get('/audit').status == 200, 'cluster version 4 is not activated')
        alice, bob = (
            documents(Client(bench, first.api).run(
                'tokens', 'add', 'ingest,manage', '--name', 'lab', '--label', label, '--enc', 'json'))[0]
            for label in ('alice', LABEL))
        for number in range(4):
            upload_through_two_peers(alice, first, second, b'%d' % number)
        Client(bench, holder_of(bob, second)).run('prune', 'photos', '--keep-last', '3')
        Client(bench, holder_of(bob, second)).run('tokens', 'rm', alice['id'], status=REFUSED)
        eventually(lambda: any('refused request' in line and bob['id'] in line for line in second.log),
                   'the refused request is not logged')

        admin = Client(bench, first.api)
        follower = admin.start('audit', '--follow', '--enc', 'json', '--dataset', 'photos', '--since', '1h')
        admin.run('dataset', 'set', 'photos', '--keep-last', '2')
        next(line for line in follower.process.stdout if json.loads(line)['actor'].get('job') == 'retention')
        follower.process.send_signal(signal.SIGINT)
        follower.end(status=130)
        admin.run('tokens', 'rm', bob['id'])

        eventually(lambda: int(cluster.etcd.value('/trimmed-to') or 0) > 0, 'the log is not shortened')
        late = join(cluster, 'late', token_file)
        expect('installed a state snapshot' in late.log_text, 'the new peer began with the log')
        entries = changes(bench, late)
        for peer in first, second:
            expect(changes(bench, peer) == entries, 'the trails differ: %s and %s', changes(bench, peer), entries)
        found = [(entry['action'], [version['version'] for version in entry['versions']],
                  entry['actor'].get('label') or entry['actor'].get('job'), entry['actor'].get('address'))
                 for entry in entries if entry['action'] in ('version.add', 'version.remove', 'token.revoke')]
        expect(found == [*[('version.add', [number], 'alice', '127.0.0.1') for number in (1, 2, 3, 4)],
                         ('version.remove', [1], LABEL, '127.0.0.1'), ('version.remove', [2], 'retention', None),
                         ('token.revoke', [], None, '127.0.0.1')], 'the trail has %s', found)
        expect(entries[-1]['details']['token'] == bob['id'] and entries[-1]['actor']['token'] != bob['id'],
               'the revocation is %s', entries[-1])

        for command in ['audit'], ['versions', 'photos', '--removed']:
            text = Client(bench, late.api).run(*command)[0]
            expect('job:retention' in text and 'lab/<b>' in text and '\u009b' not in text,
                   '%s prints %r', command, text)


@mark('ci')
def the_trail_returns_from_the_disks_after_each_loss_of_the_data_directory(bench):
    with server(bench, 4, '--erasure', '2+1') as daemon:
        for number in range(2):
            for content in b'first', b'second':
                daemon.add({'file': content + b'%d' % number}, name='set')
            client = Client(bench, daemon.api)
            client.run('prune', 'set', '--keep-last', '1')
            before = changes(bench, daemon)
            daemon.kill()
            shutil.rmtree(daemon.directory)
            daemon.ingestd('rebuild', *daemon.disk_flags())
            client = Client(bench, daemon.start().api)
            client.run('recovery', 'finish')
            after = changes(bench, daemon)
            expect(after[:len(before)] == before, 'the trail was %s, and is %s', before, after)
            # A rebuild chooses the lowest cluster version that holds its data.
            added = [entry['action'] for entry in after[len(before):] if entry['action'] != 'cluster.upgrade']
            expect(added == ['recovery.start', 'recovery.finish'], 'the recovery added %s', added)
            removed = documents(client.run('versions', 'set', '--removed', '--enc', 'json'))
            expect(removed and all('prune' in version['removed_by']['request'] for version in removed),
                   'the removed versions are %s', removed)


@mark('ci')
def every_server_has_the_trail_after_the_loss_of_all_ssds_and_a_disk(bench):
    with Servers(bench, peers=3, disks=2, erasure='2+1') as cluster:
        first, *others = cluster.peers
        for content in b'first', b'second':
            first.expect_disks()
            cluster.add({'file': content}, name='set')
        # Only the peer that serves a removal has it on its disks when it responds.
        Client(bench, others[0].api).run('prune', 'set', '--keep-last', '1')
        before = changes(bench, others[0])
        for peer in cluster.peers:
            peer.kill()
            shutil.rmtree(peer.directory)
        shutil.rmtree(others[0].disks.pop().path)
        for peer in cluster.peers:
            peer.ingestd('init', '--adopt', '--cluster', '--secret-file', cluster.secret_file, *peer.init_flags,
                         *peer.disk_flags())
        surveys = []
        for peer in others:
            surveys += ['--with', peer.directory.with_suffix('.survey')]
            peer.ingestd('recover', '--survey', surveys[-1])
        first.ingestd('recover', '--from-disks', *surveys)
        first.start()
        for peer in others:
            peer.ingestd('recover', '--join', first.address)
            peer.start()
        for peer in cluster.peers:
            after = changes(bench, peer)
            expect(after[:len(before)] == before and after[len(before)]['action'] == 'recovery.start',
                   'the trail was %s, and is %s', before, after)
        cluster.gives_up_copies = True


CHECKS = [
    every_server_has_the_trail_after_the_loss_of_all_ssds_and_a_disk,
    every_peer_names_the_actors_of_a_prune_a_retention_run_and_a_revocation,
    the_trail_returns_from_the_disks_after_each_loss_of_the_data_directory]
