"""The part of a release fixture that needs cluster version 2: versions, CARs with several roots, and erasure coding.

`populate` returns a description for the manifest, and `expect_complete` compares a daemon with it.
"""
import hashlib

from archives import DAG_CBOR, RAW, block_of, text_of_cid
from datasets.checks_reuse import blocks_of, edited, first_version, upload
from uploads.checks_upload_tools import add_cars, car, links
from client import Client
from cluster import copies
from daemon import eventually, expect

# About 170 years, so that nothing in a fixture expires.
LIFETIME = '1500000h'
# Shards below 64 KiB would be replicated instead of erasure-coded.
CODED = {'erasure': '2+1', 'shard_size': 100_000, 'chunker': 'size-40000'}


def populate(bench, daemons):
    """Returns {'dags': {root: digest}, 'unreachable': CIDs, 'restorable': roots}."""
    first = daemons[0]
    client, replicated = Client(bench, first.api), copies(min(2, len(daemons)))
    erased, removed, *versions = add_versions(first.api, replicated)
    roots, unreachable = add_several_roots(first.api, replicated)
    roots += [removed, *versions]
    if len(daemons) > 1:
        roots += add_coded(first.api) + add_allocated(daemons)
    dags = {root: digest_of(first, root) for root in roots}
    # The later versions keep using shards of both.
    client.run('pin', 'rm', '--now', erased)
    client.run('pin', 'rm', '--keep-for', LIFETIME, removed)
    client.run('pin', 'update', versions[0], '--metadata', 'reviewed=yes')
    eventually(
        lambda: all(dataset['health'] == 'healthy' for dataset in first.api.get_lines('/datasets')),
        'a dataset is not healthy')
    return {'dags': dags, 'unreachable': unreachable, 'restorable': [removed]}


def add_versions(api, redundancy):
    """Four versions. Each changes a file in another shard, which stays mostly live and so is not compacted."""
    files, roots = first_version('versions', count=12, size=1000), []
    for number in range(4):
        base = {'base': roots[-1]} if roots else {}
        line = upload(api, files, name='versioned', shard_size=4500, **base, **redundancy)
        expect(not base or line['reused_bytes'], 'the version reuses nothing: %s', line)
        roots.append(line['cid'])
        files = edited(files, f'version {number}', [4 * number % 12])
    return roots


def add_several_roots(api, redundancy):
    """A CAR with three overlapping roots and a block that none of them reaches. Returns the CIDs of both kinds."""
    one, two, three, stray = (block_of(RAW, text * 20) for text in (b'one', b'two', b'three', b'unreachable'))
    roots = [block_of(DAG_CBOR, links(one, two)), block_of(DAG_CBOR, links(two, three)), three]
    added = add_cars(api, car(roots, [*roots, one, stray, two]), name='several', shard_size=300, **redundancy)
    expect(added.root, 'cannot add the CAR: %s', added)
    return [text_of_cid(cid) for cid, _ in roots], [text_of_cid(stray[0])]


def add_coded(api):
    """Two erasure-coded versions that share fragments. The content compresses well, which keeps the archive small."""
    files = {f'file-{number}': b'%07d\n' % number * 5000 for number in range(4)}
    base = upload(api, files, name='coded', **CODED)['cid']
    root = upload(api, files | {'file-0': b'changed'}, name='coded', base=base, **CODED)['cid']
    shards = api.get_json('/shards/' + root)['shards']
    expect(any('fragment' in holder for shard in shards for holder in shard['peers']), 'no fragments: %s', shards)
    return [base, root]


def add_allocated(daemons):
    """A root that only the last two peers may store."""
    files, allowed = first_version('allocated', count=2, size=1000), ','.join(daemon.id for daemon in daemons[-2:])
    return [upload(daemons[0].api, files, name='allocated', user_allocations=allowed, **copies(2))['cid']]


def digest_of(daemon, root):
    """Identifies the set of blocks that a root reaches. Reading verifies each block against its CID."""
    return hashlib.sha256(b''.join(sorted(blocks_of(daemon, root)))).hexdigest()


def expect_complete(daemon, features):
    """Reads every block. The restorable roots must have been restored."""
    for root, digest in features['dags'].items():
        expect(digest_of(daemon, root) == digest, '%s has other blocks than the release stored', root)
    for cid in features['unreachable']:
        expect(text_of_cid(block_of(RAW, daemon.read_back(cid))[0]) == cid, 'the block %s has other bytes', cid)
