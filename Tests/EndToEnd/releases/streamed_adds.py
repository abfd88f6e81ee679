"""The part of a release fixture that needs cluster version 7: a streamed version, and an interrupted streamed add.

From cluster version 8, one shard of the interrupted add is released, so that the rerun must send it again.
"""
import hashlib
import shutil

from archives import write_varint
from calls import call, successful
from client import Client
from cluster import MIB
from daemon import eventually, expect
from trees import synchronize

FILE_COUNT = 34
SHARD_BYTES = 4 * MIB


def write_source(bench, name):
    """The blocks differ from each other, but take little space in the fixture's archive."""
    files = {f'f{number:02}': f'{name} {number}'.encode().ljust(MIB, b'\0') for number in range(FILE_COUNT)}
    return synchronize(bench.directory / f'source-{name}', files)


def add_words(bench, name):
    return ['add', '-Q', '--name', name, '--shard-size', SHARD_BYTES, write_source(bench, name)]


def origin(bench, upload):
    """How release 0.7.0 labels the resume state of the interrupted add. It depends on the path of the source."""
    words = [
        f'profile=unixfs-v1-2025&name=interrupted&shard-size={SHARD_BYTES}', 'false false false', 'rules', 'paths',
        str(bench.directory / 'source-interrupted')]
    digest = hashlib.sha256(b''.join(write_varint(len(word.encode())) + word.encode() for word in words))
    return f'{digest.hexdigest()[:32]} {upload}'


def client_state(daemon):
    return daemon.directory.parent / 'client-state'


def populate(bench, daemon):
    client = Client(bench, daemon.api)
    root = client.run(*add_words(bench, 'streamed'))[0].strip()
    command = client.start(*add_words(bench, 'interrupted'), '--limit-upload', '2MiB')

    def group():
        uploads = daemon.api.get_lines('/uploads')
        return next((upload for upload in uploads if upload.get('streams') and upload['shards_sealed'] >= 2), None)
    leader = eventually(group, 'the streams seal no shards')['id']
    command.process.kill()
    command.process.communicate()
    label, = bench.directory.glob('state/ingest-cli/uploads/*/origin')
    expect(label.read_text() == origin(bench, leader), 'the release labels its state %s', label.read_text())
    shutil.move(label.parent, client_state(daemon))
    return {'root': root, 'leader': leader, 'released': release_shard(daemon, leader)}


def shard_keys(daemon, upload):
    """Of its sealed shards. A record has a key and a size, which is 0 for a shard."""
    listing = call(daemon.api, 'GET', f'/uploads/{upload}/blocks', by_shard=True).body
    records = [listing[start:start + 36] for start in range(0, len(listing), 36)]
    return [record[:32].hex() for record in records if not any(record[32:])]


def release_shard(daemon, upload):
    key, *kept = shard_keys(daemon, upload)
    successful('release a shard', daemon.api.request('POST', f'/uploads/{upload}/blocks', body=bytes.fromhex(key)))
    return {'key': key, 'kept': kept}


def expect_resumed(bench, daemon, saved):
    client = Client(bench, daemon.api)
    daemon.expect_reads(f'{saved["root"]}/f33', b'streamed 33'.ljust(MIB, b'\0'))
    if released := saved.get('released'):
        keys = set(shard_keys(daemon, saved['leader']))
        expect(released['key'] not in keys and keys >= set(released['kept']), 'the add has the shards %s', keys)
    state = shutil.copytree(client_state(daemon), bench.directory / 'state/ingest-cli/uploads/released')
    (state / 'origin').write_text(origin(bench, saved['leader']))
    words = add_words(bench, 'interrupted')
    output, notices = client.run(*words)
    expect(f'upload {saved["leader"]}' in notices and 'starting over' not in notices, 'the rerun says: %s', notices)
    expect(output.strip() == client.add('--only-hash', words[-1]), 'the resumed add has another root')
    expect(not any(upload.get('streams') for upload in daemon.api.get_lines('/uploads')), 'the group stays open')
