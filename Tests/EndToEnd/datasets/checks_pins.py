"""Adding a root again, pin update and names, the cluster version gate, and clock jumps."""
import base64
import datetime
import glob
import hashlib
import json
import time

from calls import call
from catalog import mark
from client import REFUSED, Client
from cluster import Cluster, copies
from daemon import CheckSkipped, eventually, expect
from forms import Entry, add, random_bytes
from wire import API


def upload(api, content, **options):
    added = add(api, [Entry('f', content)], **options)
    expect(added.root, 'the upload failed: %s', added)
    return added.root


def holders(cluster):
    return {peer.id for peer in cluster.peers if peer.shard_paths}


def names_select_the_newest_version(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        first, second, _ = (upload(daemon.api, content, name='a/b c') for content in (b'A', b'B', b'A'))
        rows = [line.split() for line in client.run('pin', 'ls', '--name', 'a/b c')[0].splitlines()[1:]]
        expect([row[0] for row in rows] == [first, second] and 'healthy' in rows[0], 'pin ls shows %s', rows)
        response = daemon.api.get('/ipfs/a%2Fb%20c')
        expect(response.body == b'A' and 'no-cache' in response.headers['cache-control'], '%s', response)
        for route in 'pins', 'allocations', 'shards', 'receipts':
            expect(first.encode() in daemon.api.get(f'/{route}/a%2Fb%20c').body, '/%s ignores names', route)
        expect('shard size  104857600' in client.run('pin', 'ls', 'a/b c')[0], 'the shard size is wrong')
        expect('nothing to restore' in client.run('pin', 'restore', first)[0], 'a pinned root was restored')
        client.run('pin', 'rm', 'a/b c')
        expect(client.run('pin', 'restore', 'a/b c')[0] == f'restored {first}\n', 'the wrong version was restored')
        client.run('pin', 'rm', 'a/b c')
        for words in ('pin', 'rm', 'a/b c'), ('dataset', 'rm', 'a/b c@latest'):
            error = client.run(*words, '--now', status=REFUSED)[1]
            expect('already removed' in error, 'an ambiguous %s gives: %s', words, error)
        client.run('pin', 'rm', '--now', '--removed', 'a/b c')
        expect(daemon.api.get('/ipfs/a%2Fb%20c').body == b'B', 'the previous version was removed')
        expect(set(daemon.pins()) == {first, second}, 'the first version went with the third, which has its root')
        expect('no dataset is named' in client.run('pin', 'ls', 'missing', status=REFUSED)[1], 'unclear error')


def only_the_owner_or_an_admin_changes_a_pin(bench):
    tokens = bench.directory / 'tokens'
    tokens.write_text(f'{"r" * 32} admin\n{"a" * 32} ingest\n{"b" * 32} ingest\n')
    tokens.chmod(0o600)
    headers = {letter: [('Authorization', 'Bearer ' + letter * 32)] for letter in 'rab'}
    settings = {'INGESTD_API_TOKEN_FILE': str(tokens), 'INGESTD_CLUSTER_UNIQUE_NAMES': 'false'}
    with bench.daemon(environment=settings, headers=headers['r']) as daemon:
        alice, bob = (API(daemon.api.host, daemon.api.port, headers[letter]) for letter in 'ab')
        root = upload(alice, b'A', name='data', meta_team='north')
        before = daemon.pins()[root]
        upload(bob, b'A', name='other', meta_team='south')
        kept = daemon.api.get_json('/allocations/data')
        expect(kept == before, 'another token changed the version: %s', kept)
        bob.request('POST', f'/pins/{root}?update=true&meta-team=east')
        expect(daemon.api.get_json('/allocations/data') == before, 'another token updated the version')
        for api, target, status in (
                (bob, 'data?update=true', 400),
                (alice, 'data?update=true&expire-in=1h', 403), (daemon.api, 'data?update=true&meta-token=x', 400),
                (daemon.api, 'data?update=true&unset=size', 400), (daemon.api, 'data?unset=name', 400),
                (daemon.api, 'data?update=true&name=x&unset=name', 400), (daemon.api, 'data?name=x', 409)):
            response = api.request('POST', '/pins/' + target)
            expect(response.status == status, '%s: %s', target, response)
        upload(alice, b'A', name='data', meta_site='lab')
        upload(bob, b'B', name='data')
        client, owner = Client(bench, daemon.api), before['metadata']['token']
        expect('--owner' in client.run('pin', 'ls', 'data', status=REFUSED)[1], 'an ambiguous name was resolved')
        pin = json.loads(client.run(
            'pin', 'update', 'data', '--owner', owner, '--name', 'new', '--unset-metadata', 'team', '--enc', 'json')[0])
        expect((pin['cid'], pin['name'], pin['metadata']) == (root, 'new', {'token': owner, 'site': 'lab'}), '%s', pin)


def car_pieces_with_one_root_keep_their_blocks(bench):
    header = b'\xa2\x65roots\x81\xd8\x2a\x45\x00\x01\x55\x00\x00\x67version\x01'  # The root is bafkqaaa.
    blocks = {b'\x01\x55\x12\x20' + hashlib.sha256(block).digest(): block for block in (b'one', b'two')}
    with bench.daemon() as daemon:
        for cid, block in blocks.items():
            archive = b''.join(bytes([len(section)]) + section for section in (header, cid + block))
            root = upload(daemon.api, archive, format='car')
        daemon.restart()
        for cid, block in blocks.items():
            daemon.expect_reads('b' + base64.b32encode(cid).decode().lower().rstrip('='), block)
        daemon.unpin(root)
        daemon.expect_empty()


def replicas_follow_updates_and_survive_a_plain_add(bench):
    with Cluster(bench, peers=2) as cluster:
        first, second = cluster.peers
        client = Client(bench, second.api)
        root = upload(first.api, b'A', name='data', user_allocations=first.id)
        client.run('pin', 'update', 'data', '--allocations', second.id)
        eventually(lambda: holders(cluster) == {second.id}, 'the replica did not move')
        client.run('pin', 'update', 'data', '--no-allocations', '--rmin', 2, '--rmax', 2)
        eventually(lambda: len(holders(cluster)) == 2, 'no replica was added')
        upload(first.api, b'A', name='data')
        expect(first.pins()[root]['replication_factor_min'] == 2, 'a plain add lowered the replication')
        upload(first.api, b'A', name='data', **copies(1))
        eventually(lambda: len(holders(cluster)) == 1, 'an explicit factor was ignored')


def one_peer_holds_back_the_cluster_version(bench):
    setting = 'INGESTD_CLUSTER_MAX_VERSION'
    with Cluster(bench, peers=2, environment={setting: '9'}) as cluster:
        first, second = cluster.peers
        del first.environment[setting]
        first.restart()
        root = upload(first.api, b'A', name='data')
        client = Client(bench, first.api)
        update = 'pin', 'update', 'data', '--name', 'new', '--copies', 'auto'
        message = client.run(*update, status=REFUSED)[1]
        expect(second.id in message and first.id not in message, 'the wrong peers are named: %s', message)
        del second.environment[setting]
        second.restart()
        client.run(*update)
        expect(second.pins()[root]['name'] == 'new', 'the pin is %s', second.pins())


@mark('ci')
def a_clock_jump_neither_freezes_time_nor_expires_pins(bench):
    libraries = glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')
    if not libraries:
        raise CheckSkipped('libfaketime is not installed')
    offset = bench.directory / 'offset'
    offset.write_text('+0d\n')

    def jump(text):
        with offset.open('r+') as file:  # Truncating it would expose an empty file.
            file.write(text)

    with Cluster(bench) as cluster:
        peer = min(cluster.peers, key=lambda peer: peer.id)  # This one expires pins.
        # libfaketime's first setenv hides a Swift program's arguments; let it happen in env instead.
        peer.prefix = ('env',)
        peer.environment.update(
            LD_PRELOAD=libraries[0], FAKETIME_TIMESTAMP_FILE=str(offset), FAKETIME_NO_CACHE='1',
            FAKETIME_DONT_FAKE_MONOTONIC='1', FAKETIME_FORCE_MONOTONIC_FIX='0')
        peer.restart()
        kept = upload(peer.api, b'A', expire_in='1h', user_allocations=peer.id)
        jump('+5d')
        upload(peer.api, b'B', user_allocations=peer.id)
        eventually(lambda: any('has been reset' in line for one in cluster.peers for line in one.log), 'no reset')
        jump('+0d')
        brief = upload(peer.api, b'C', expire_in='1s', user_allocations=peer.id)
        eventually(lambda: brief not in peer.pins(), 'the cluster time is frozen')
        expect(kept in peer.pins(), 'a pin expired early')
        for pin in peer.pins().values():
            expect(datetime.datetime.fromisoformat(pin['timestamp']).timestamp() < time.time() + 60, '%s', pin)


def every_removal_can_be_undone_by_default(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        content = random_bytes('removed', 100_000)
        root = add(daemon.api, [Entry('f', content)], name='data').root
        for method, path in (
                ('DELETE', '/catalog/data'), ('DELETE', '/catalog/data/versions/1'), ('DELETE', '/pins/data'),
                ('DELETE', f'/pins/{root}'), ('DELETE', f'/pinning/pins/{root}'),
                ('POST', f'/api/v0/pin/rm?arg={root}')):
            call(daemon.api, method, path)
            expect(not daemon.pins(), '%s %s removed nothing', method, path)
            client.run('dataset', 'restore', 'data')
            daemon.expect_reads('data', content)
        call(daemon.api, 'DELETE', '/catalog/data', keep_for='none')
        daemon.expect_empty()


CHECKS = [
    every_removal_can_be_undone_by_default,
    names_select_the_newest_version, only_the_owner_or_an_admin_changes_a_pin,
    car_pieces_with_one_root_keep_their_blocks, replicas_follow_updates_and_survive_a_plain_add,
    one_peer_holds_back_the_cluster_version, a_clock_jump_neither_freezes_time_nor_expires_pins]
