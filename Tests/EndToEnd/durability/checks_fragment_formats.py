"""Fragments of both formats in one installation, and the checksums of format 2 (RFC 0021)."""

import struct

from archives import RAW, archive_of_blocks, block_of, read_cid, read_varint, text_of_cid
from catalog import mark
from client import VERIFICATION_FAILED, Client
from cluster import MIB, dataset, expect_in_time
from cluster_version import expect_newest_version
from daemon import expect
from disks.servers import server
from durability.checks_damage import flip, scrub
from durability.checks_erasure import SETTINGS
from forms import Entry, add, random_bytes
from fragments import CELL, HEADER, format_of
from standing import CORRUPTION, expects_errors

HOLD_BACK = 'INGESTD_CLUSTER_MAX_VERSION'
# The first half of the keys with which XXH3 combines the first word of a block's first two stripes.
STRIPE_KEYS = bytes.fromhex('b8fe6c39'), bytes.fromhex('7c01812c')


def fragments(daemon):
    """{CID: content}, without the small shards, which are replicas."""
    files = {path.name.split('.')[0]: path.read_bytes() for disk in daemon.disks for path in disk.shard_paths}
    return {name: content for name, content in files.items() if len(content) > CELL}


def expect_fragments(daemon, condition):
    def find():
        try:
            found = fragments(daemon)
        except FileNotFoundError as error:
            return str(error)
        return None if condition(found) else f'the fragments are {sorted(found)}'

    expect_in_time(find)


def formats(files):
    return sorted(map(format_of, files.values()))


@expects_errors(CORRUPTION)
@mark('ci')
def a_version_with_both_formats_is_repaired_recovered_and_uploaded_again(bench):
    old = dataset('format 1', 2 * MIB)
    both = old | {'new': random_bytes('format 2', 2 * MIB)}
    with server(bench, 3, '--erasure', '2+1', environment=SETTINGS | {HOLD_BACK: '10'}) as daemon:
        daemon.add(old, shard_size=8 * MIB, name='data')
        del daemon.environment[HOLD_BACK]
        daemon.restart()
        expect_newest_version(daemon)
        daemon.expect_disks()
        client = Client(bench, daemon.api)
        root = daemon.api.request('PUT', '/add/data/new', body=both['new']).json['root']
        stored = fragments(daemon)
        expect(formats(stored) == [1, 1, 1, 2, 2, 2], 'the formats are %s', formats(stored))

        for path in daemon.disks[0].shard_paths:
            flip(path, path.stat().st_size // 2)
        scrub(client, status=(0, VERIFICATION_FAILED))
        expect_fragments(daemon, stored.__eq__)

        daemon.stop()
        for path in daemon.disks[1].shard_paths:
            path.unlink()
        (daemon.directory / 'state.sqlite').write_bytes(b'corrupt')
        daemon.ingestd('recover', '--from-disks')
        daemon.start().expect_disks()
        daemon.expect_files(root, both)
        expect_fragments(daemon, stored.__eq__)

        Client(bench, daemon.api).run('recovery', 'finish')
        again = daemon.add(old, shard_size=8 * MIB, name='again')
        expect_fragments(daemon, lambda found: formats(found) == [2] * 6)
        daemon.expect_files(again, old)
        daemon.expect_files(root, both)
        Client(bench, daemon.api).run('verify', 'data', '--from', 'server')


def colliding_files():
    """Two files of one raw block, which differ only in their second cell and give it the same checksum.

    A word that equals its key in the low half adds only itself to the state, so two such words can trade a value.
    """
    # The shard has its headers and the block's length and CID before the file; the cell has a prefix of 8 bytes.
    start = CELL + 1024 - 8 - (HEADER + 3 + 36)
    files = []
    for values in (1, 2), (2, 1):
        content = bytearray(random_bytes('collision', 3 * CELL))
        for stripe, (key, value) in enumerate(zip(STRIPE_KEYS, values, strict=True)):
            struct.pack_into('<4sI', content, start + 64 * stripe, key, value)
        files.append(bytes(content))
    return files


def first_cell(fragment):
    """(CID, block)"""
    length, start = read_varint(fragment, HEADER)
    cid, position = read_cid(fragment, start)
    return cid, fragment[position : start + length]


@expects_errors(CORRUPTION)
@mark('ci')
def colliding_cell_checksums_replace_and_expose_nothing(bench):
    with server(bench, 3, '--erasure', '2+1', environment=SETTINGS) as daemon:
        roots = {
            daemon.add({'file': content}, chunker=f'size-{MIB}', raw_leaves='true'): content
            for content in colliding_files()
        }
        stored = fragments(daemon)
        cells = {name: first_cell(content) for name, content in stored.items()}
        colliding = {name: cell for name, cell in cells.items() if cell[1][3] == 1}
        (cid, block), (other_cid, other_block) = colliding.values()
        expect(cid == other_cid and block != other_block, 'the cells do not collide')

        answer = daemon.api.get(f'/ipfs/{text_of_cid(cid)}?format=raw')
        expect(answer.status == 404, 'a checksum selects a cell: %s', answer)
        _, archive = archive_of_blocks(block_of(RAW, b'root'), (cid, block))
        added = add(daemon.api, [Entry('archive', archive)], format='car')
        expect(not added.root and '0xb3e4' in str(added), 'a CAR names a block by its checksum: %s', added)

        for disk in daemon.disks:
            for path in disk.shard_paths:
                if path.name.split('.')[0] in colliding:
                    path.unlink()
        scrub(Client(bench, daemon.api), status=(0, VERIFICATION_FAILED))
        expect_fragments(daemon, stored.__eq__)
        for root, content in roots.items():
            daemon.expect_files(root, {'file': content})


CHECKS = [
    a_version_with_both_formats_is_repaired_recovered_and_uploaded_again,
    colliding_cell_checksums_replace_and_expose_nothing,
]
