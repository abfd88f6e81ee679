"""Interrupted joins, voter placement, startup without quorum, and etcd versions and logins."""
import os
import shutil
import subprocess
import time

from catalog import mark
from client import Client
from cluster import MIB, Cluster, VotingCluster, copies, dataset, members
from daemon import eventually, expect
from ports import free_port
from standing import FAILED_REQUESTS, expects_errors

PASSWORD = 'pa55-w0rd'


def etcd_script(bench, body):
    """Creates a directory with a shell script named etcd."""
    directory = bench.directory / 'bin'
    directory.mkdir()
    (directory / 'etcd').write_text(f'#!/bin/sh\n{body}\n')
    (directory / 'etcd').chmod(0o755)
    return directory


def start_without_quorum(*peers):
    for peer in peers:
        peer.spawn()
    for peer in peers:
        peer.wait_until_listening(ready=False)


def expect_reads_only(peer, root):
    for path in '/livez', '/metrics', '/id', '/peers', '/pins/' + root, '/shards/' + root:
        expect(peer.api.get(path).status == 200, '%s fails without quorum', path)
    for method, path in ('GET', '/readyz'), ('POST', '/add'), ('POST', '/uploads'), ('DELETE', '/pins/' + root):
        response = peer.api.request(method, path)
        expect(response.status == 503 and b'quorum' in response.body, '%s %s: %s', method, path, response)


@expects_errors(FAILED_REQUESTS)
def a_peer_with_stale_state_serves_reads_and_deletes_nothing(bench):
    old, new, remote = (dataset(name, MIB) for name in ('old', 'new', 'remote'))
    cluster = Cluster(bench, peers=2)
    for peer in cluster.peers:
        # A peer cannot announce a new address without quorum.
        peer.arguments = [*peer.arguments, '--peer-listen', f'127.0.0.1:{free_port()}']
    with cluster:
        stale, other = cluster.peers
        old_root = cluster.add(old, **copies(2))
        remote_root = cluster.add(remote, user_allocations=other.id)
        cluster.expect_agreement()
        stale.stop()
        saved = {path: path.read_bytes() for path in stale.directory.glob('state.sqlite*')}
        cluster.start()
        new_root = cluster.add(new, user_allocations=stale.id)
        cluster.expect_agreement()
        for peer in cluster.peers:
            peer.stop()
        cluster.etcd.kill()
        # The restored state does not list the only replica of the new root.
        for path in stale.directory.glob('state.sqlite*'):
            path.unlink()
        for path, content in saved.items():
            path.write_bytes(content)
        before = stale.shard_files(), stale.names('roots')
        expect(len(before[0]) == 2, 'unexpected shards: %s', before[0])

        start_without_quorum(stale, other)
        cluster.expect_reads(old_root, old)
        cluster.expect_reads(remote_root, remote)
        expect_reads_only(stale, old_root)
        expect(stale.api.get('/ipfs/' + new_root).status == 503, 'an unknown root must not be reported as absent')
        expect((stale.shard_files(), stale.names('roots')) == before, 'files changed without quorum')

        cluster.etcd.start()
        eventually(lambda: all(peer.api.get('/readyz').status == 200 for peer in cluster.peers), 'not ready')
        cluster.expect_up()
        cluster.expect_reads(new_root, new)
        cluster.add({'small': b'after the outage'}, **copies(2))
        cluster.expect_agreement()


@mark('full')
def the_last_voter_restarts_without_quorum(bench):
    files = dataset('last voter', MIB)
    with VotingCluster(bench) as cluster:
        root = cluster.add(files, **copies(3))
        cluster.expect_voters(3)
        cluster.expect_agreement()
        for peer in cluster.peers:
            peer.kill()
        last = cluster.peers[0]
        start_without_quorum(last)
        cluster.expect_reads(root, files)
        expect_reads_only(last, root)
        report = Client(bench, last.api).health()
        expect('has no quorum' in report, 'health reports: %s', report)
        cluster.start()
        eventually(lambda: last.api.get('/readyz').status == 200, 'not ready with quorum')
        cluster.add({'small': b'after the outage'}, **copies(3))


@mark('full')
def an_interrupted_join_heals_within_a_minute(bench):
    # On the wrong port, the learner creates its data but never receives the log.
    script = f'exec {shutil.which("etcd")} "$@" --listen-peer-urls https://127.0.0.1:{free_port()}'
    directory = etcd_script(bench, script)
    environment = {'PATH': f'{directory}:{os.environ["PATH"]}'}
    with VotingCluster(bench, peers=1) as cluster:
        joiners = [cluster.make_peer(name, environment=environment) for name in ('p1', 'p2')]
        cluster.peers += joiners
        cluster.start()
        victim, = eventually(
            lambda: [peer for peer in joiners if (peer.directory / 'etcd/data/member/wal').exists()], 'no etcd starts')
        victim.kill()
        (directory / 'etcd').unlink()
        eventually(lambda: len(members(cluster.peers[0])) == 1, 'the learner is not removed')
        began = time.monotonic()
        cluster.start()
        cluster.expect_voters(3)
        seconds = time.monotonic() - began
        bench.note = f'three voters {seconds:.0f} s after the restart'
        expect(seconds < 60, '%s', bench.note)


@mark('full')
def a_vote_moves_to_a_new_host(bench):
    cluster = VotingCluster(bench, peers=0)
    *cluster.peers, newcomer = (
        cluster.make_peer(f'p{number}', environment={'INGESTD_PEER_HOST': host}) for number, host in enumerate('aabc'))
    with cluster:
        cluster.expect_voters(3)
        cluster.peers.append(newcomer)
        cluster.start()
        eventually(lambda: cluster.voters().get(newcomer.id) is False, 'the new host gets no vote')
        voters = cluster.expect_voters(3)
        expect(set(cluster.ids[2:]) < set(voters), 'the voters are %s', voters)
        cluster.add({'small': b'after the move'}, through=1, **copies(4))


def a_join_with_an_older_etcd_is_rejected(bench):
    directory = etcd_script(bench, 'echo "etcd Version: 3.3.27"')
    with VotingCluster(bench, peers=1) as cluster:
        joiner = cluster.make_peer('old')
        status, output = joiner.command(
            'init', '--join', cluster.peers[0].address, '--secret-file', str(cluster.secret_file), PATH=str(directory))
        expect(status != 0 and 'etcd 3.3, which cannot join' in output, 'status %d: %s', status, output)
        expect(not joiner.directory.exists(), 'the data directory was created')


def recovery_with_etcd_3_6_requires_etcdutl(bench):
    directory = etcd_script(bench, 'echo "etcd Version: 3.6.5"')
    (directory / 'etcdctl').symlink_to('/bin/false')
    with VotingCluster(bench, peers=1) as cluster:
        peer, = cluster.peers
        peer.stop()
        status, output = peer.command('recover', '--force-new-cluster', PATH=str(directory))
        expect(status != 0 and 'requires etcdutl' in output, 'status %d: %s', status, output)
        expect((peer.directory / 'etcd/data').exists(), 'the etcd data was moved')


def variables_of_another_etcd_are_ignored(bench):
    foreign = bench.directory / 'foreign-wal'
    with VotingCluster(bench, peers=1, environment={'ETCD_NAME': 'other', 'ETCD_WAL_DIR': str(foreign)}) as cluster:
        cluster.add({'small': b'content'})
        expect(not foreign.exists(), 'etcd used ETCD_WAL_DIR')


def etcdctl(etcd, command):
    subprocess.run(['etcdctl', '--endpoints', etcd.url, *command.split()], check=True, capture_output=True)


@mark('ci')
def peers_log_in_to_etcd_and_never_show_the_password(bench):
    password_file = bench.directory / 'password'
    password_file.write_text(PASSWORD + '\r\n', encoding='utf-8-sig')
    cluster = Cluster(bench, peers=0)
    etcd = cluster.etcd
    etcd.flags = ['--bcrypt-cost', '4']
    url = etcd.url.replace('//', f'//ingest:{PASSWORD}@')
    with cluster:
        for command in (
                'user add root:root', f'user add ingest:{PASSWORD}', 'role add ingest', 'user grant-role ingest ingest',
                'role grant-permission ingest --prefix readwrite ingestd-', 'auth enable'):
            etcdctl(etcd, command)
        wrong, anonymous = cluster.make_peer('wrong', '--etcd', url.replace('@', 'x@')), cluster.make_peer('anonymous')
        wrong.spawn()
        anonymous.spawn()
        cluster.peers += [
            cluster.make_peer('url', '--etcd', url),
            cluster.make_peer('file', environment={
                'INGESTD_CLUSTER_ETCD_USER': 'ingest', 'INGESTD_CLUSTER_ETCD_PASSWORD_FILE': str(password_file)})]
        cluster.start()
        cluster.add({'small': b'logged in'}, **copies(2))
        # Setting the password invalidates the user's tokens.
        subprocess.run(
            ['etcdctl', '--endpoints', etcd.url, '--user=root:root', 'user', 'passwd', 'ingest', '--interactive=false'],
            input=PASSWORD + '\n', text=True, check=True, capture_output=True)
        cluster.add({'small': b'logged in again'}, **copies(2))
        eventually(lambda: 'check the user name and password' in wrong.log_text, 'a wrong password is not reported')
        eventually(lambda: 'cluster.etcd-user' in anonymous.log_text, 'a missing login is not reported')
        for peer in wrong, *cluster.peers:
            expect(PASSWORD not in ''.join(peer.log), 'the password is in the log')
    command = [wrong.program, 'check-config', '--data', wrong.directory, *wrong.arguments]
    for content in '', f'cluster:\n  etcd: {url}: [\n':
        (wrong.directory / 'ingestd.yaml').write_text(content)
        output = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout
        expect('***@' in output and PASSWORD not in output, 'check-config prints: %s', output)


CHECKS = [
    a_peer_with_stale_state_serves_reads_and_deletes_nothing, the_last_voter_restarts_without_quorum,
    an_interrupted_join_heals_within_a_minute, a_vote_moves_to_a_new_host, a_join_with_an_older_etcd_is_rejected,
    recovery_with_etcd_3_6_requires_etcdutl, variables_of_another_etcd_are_ignored,
    peers_log_in_to_etcd_and_never_show_the_password]
