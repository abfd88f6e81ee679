"""The upload that continues another sends the inner nodes, which its journal keeps for the dataset index."""

import collections
import hashlib
import itertools
import pathlib
import re
import struct

import archives
from catalog import mark
from client import Client
from daemon import eventually, expect
from forms import random_bytes
from trees import synchronize
from uploads.checks_resume import Resumable

MIB = 1 << 20


def field(number, value):
    if isinstance(value, int):
        return archives.write_varint(number << 3) + archives.write_varint(value)
    return archives.write_varint(number << 3 | 2) + archives.write_varint(len(value)) + value


Subtree = collections.namedtuple('Subtree', 'block content total_bytes')


def leaf(content):
    return Subtree(archives.block_of(archives.RAW, content), content, len(content))


def file_node(own, children):
    """A UnixFS file node with content of its own before that of its children."""
    content = own + b''.join(child.content for child in children)
    links = b''.join(
        field(2, field(1, child.block[0]) + field(2, b'') + field(3, child.total_bytes)) for child in children)
    sizes = b''.join(field(4, len(child.content)) for child in children)
    data = links + field(1, field(1, 2) + field(2, own) + field(3, len(content)) + sizes)
    total_bytes = len(data) + sum(child.total_bytes for child in children)
    return Subtree(archives.block_of(archives.DAG_PB, data), content, total_bytes)


def frame_lengths(journal):
    data, position = journal.read_bytes(), 0
    while position < len(data):
        length, = struct.unpack_from('<I', data, position)
        yield length
        position += 16 + length


def only_index(daemon):
    pages = sorted(page for path in daemon.index_paths for page in archives.Shard(path.read_bytes()).blocks.values())
    return b''.join(page[8:] for page in pages)


def skeleton_nodes(daemon):
    """{digest: bytes} of the nodes in the daemon's only index (RFC 0018)."""
    index = only_index(daemon)
    shard_count, entry_count, skeleton_bytes = struct.unpack_from('>3Q', index, 8)
    skeleton, nodes = index[len(index) - skeleton_bytes:], {}
    for number in range(entry_count):
        key, length, last = struct.unpack_from('>32s12xI8xQ', index, 64 + 36 * shard_count + 64 * number)
        if offset := last % (1 << 42):
            nodes[key] = skeleton[offset - 1:offset - 1 + length]
    expect(sum(map(len, nodes.values())) == skeleton_bytes, 'the skeleton has unused bytes')
    return nodes


@mark('ci')
def the_index_has_the_nodes_of_a_last_upload_that_was_restarted(bench):
    """Nodes with content of their own stand in for those of millions of blocks."""
    leaves = [leaf(random_bytes(f'leaf {number}', 50_000)) for number in range(32)]
    inner = [file_node(random_bytes(f'node {number}', MIB // 2), [child]) for number, child in enumerate(leaves)]
    top = file_node(b'', inner)
    nodes = [node.block for node in [top, *inner]]
    # One node is omitted too, so that the commit reads it from a shard.
    omitted = [nodes[1]] + [child.block for child in leaves]
    filler = [leaf(random_bytes(f'filler {number}', MIB)).block for number in range(4)]
    root, body = archives.archive_of_blocks(top.block, *nodes[2:])
    with bench.daemon() as daemon:
        first = Resumable(daemon, format='car', shard_size=2 * MIB)
        answer = first.patch(0, archives.archive_of_blocks(*omitted, *filler)[1])
        expect(answer.status == 204, 'the leaves are refused: %s', answer)
        eventually(lambda: len(daemon.shard_paths) >= 2, 'the leaves are not sealed')
        # A restart lets the seals in progress end.
        daemon.restart()
        first.head()
        last = Resumable(daemon, [('Upload-Continues', upload_id(first))], format='car', shard_size=2 * MIB)
        cut = 14 * MIB
        answer = last.patch(0, body[:cut])
        expect(answer.status == 204, 'the nodes are refused: %s', answer)
        lengths = list(frame_lengths(daemon.directory / 'uploads' / f'{upload_id(last)}.journal'))
        # A checkpoint begins at 4 MiB of records, and includes the four slabs that are being verified.
        expect(max(lengths) < 13 * MIB, 'the daemon held the records of these frames in memory: %s', lengths)
        daemon.kill()
        daemon.start()
        answer = last.patch(cut, body[cut:], is_last=True)
        expect(answer.headers.get('upload-root') == root, 'the commit failed: %s', answer)
        expect('cannot store the dataset index' not in daemon.log_text, 'the commit stored no index')
        wanted = {hashlib.sha256(data).digest(): data for _, data in nodes}
        expect(skeleton_nodes(daemon) == wanted, 'the index has other nodes')
        daemon.expect_reads(root, top.content)


def upload_id(upload):
    return upload.path.rpartition('/')[2]


def sealed_upload(daemon, blocks, in_stream, **parameters):
    """An open upload whose sealed shards have these blocks."""
    first = Resumable(daemon, format='car', shard_size=2 * MIB, **parameters)
    filler = [leaf(random_bytes(f'filler {number}', MIB)).block for number in range(8)]
    body = archives.archive_of_blocks(leaf(b'root').block, *blocks, *filler)[1]
    writer = first
    if in_stream:
        writer = Resumable(daemon, [('Upload-Joins', upload_id(first))], format='car', shard_size=2 * MIB, **parameters)
    answer = writer.patch(0, body, is_last=in_stream)
    expect(answer.status < 300, 'the blocks are refused: %s', answer)
    digest = hashlib.sha256(blocks[-1][1]).digest()
    eventually(lambda: digest in daemon.api.get(f'{first.path}/blocks').body, 'the blocks are not sealed')
    return first


@mark('ci')
def a_link_with_a_wrong_size_does_not_hide_the_children_of_an_omitted_node(bench):
    """Some DAG builders give a link the size of its target alone, as if that were a leaf."""
    with bench.daemon() as daemon:
        for case in itertools.product([False, True], repeat=3):
            in_stream, is_compressed, has_child = case
            parameters = {'compress': 'true'} if is_compressed else {}
            child = leaf(random_bytes(f'child {case}', 50_000))
            inner = file_node(b'', [child])
            top = file_node(b'', [inner._replace(total_bytes=len(inner.block[1]))])
            first = sealed_upload(daemon, [child.block] * has_child + [inner.block], in_stream, **parameters)
            last = Resumable(daemon, [('Upload-Continues', upload_id(first))], format='car', **parameters)
            root, body = archives.archive_of_blocks(top.block)
            answer = last.patch(0, body, is_last=True)
            if has_child:
                expect(answer.headers.get('upload-root') == root, 'the commit of %s failed: %s', case, answer)
                daemon.expect_reads(root, top.content)
            else:
                missing = archives.text_of_cid(child.block[0]).encode()
                expect(answer.status >= 400 and missing in answer.body, 'the commit of %s: %s', case, answer)


@mark('ci')
def a_link_with_another_cid_and_a_wrong_size_is_not_trusted(bench):
    """A digest index lists a block by its digest alone, and with the length of its CID included."""
    with bench.daemon() as daemon:

        def commit(stored, linked):
            first = sealed_upload(daemon, [stored], in_stream=True)
            last = Resumable(daemon, [('Upload-Continues', upload_id(first))], format='car')
            # A small version gets no dataset index.
            others = [leaf(b'%d' % number) for number in range(2000)]
            top = file_node(b'', [linked, *others])
            body = archives.archive_of_blocks(top.block, *(other.block for other in others))[1]
            return last.patch(0, body, is_last=True), top.content

        # A CIDv0 is two bytes shorter than the link's CID.
        child = file_node(random_bytes('leaf', 50_000), [])
        cid, data = child.block
        answer, content = commit((cid[2:], data), child._replace(total_bytes=len(data) - 2))
        expect(answer.status == 200, 'the commit failed: %s', answer)
        daemon.expect_reads(answer.headers['upload-root'], content)
        index = only_index(daemon)
        (length,) = struct.unpack_from('>32x12xI', index, index.index(cid[4:]))
        expect(length == len(data), 'the index has the length %d for a block of %d bytes', length, len(data))

        inner = file_node(b'', [leaf(b'never sent')])
        data = inner.block[1]
        answer, _ = commit(archives.block_of(archives.RAW, data), inner._replace(total_bytes=len(data)))
        expect(answer.status >= 400, 'a node without its child is committed: %s', answer)


def read_bytes(daemon):
    return int(re.search(r'rchar: (\d+)', pathlib.Path(f'/proc/{daemon.process.pid}/io').read_text())[1])


@mark('ci')
def unused_blocks_do_not_cause_a_scan_of_a_plain_shard(bench):
    leaves = [leaf(random_bytes(f'small {number}', 100 + 20 * number)) for number in range(400)]
    top = file_node(b'', leaves[::2])
    root, body = archives.archive_of_blocks(top.block)
    with bench.daemon() as daemon:
        first = sealed_upload(daemon, [child.block for child in leaves], in_stream=True)
        last = Resumable(daemon, [('Upload-Continues', upload_id(first))], format='car')
        before = read_bytes(daemon)
        answer = last.patch(0, body, is_last=True)
        expect((read := read_bytes(daemon) - before) < MIB / 2, 'the commit has read %d bytes', read)
        expect(answer.headers.get('upload-root') == root, 'the commit failed: %s', answer)
        daemon.expect_reads(root, top.content)


@mark('ci')
def the_commit_does_not_read_the_dag_pb_leaves_of_streams(bench):
    """A scan reads all of a shard whose blocks are small."""
    size = 36 * MIB
    tree = synchronize(bench.directory / 'tree', {'a/small': b'small', 'large': random_bytes('streams', size)})
    (tree / 'empty').mkdir()
    (tree / 'link').symlink_to('large')
    with bench.daemon() as daemon:
        old = ['--profile', 'unixfs-v0-2015']
        cases = {'v1': [], 'v0': old, 'raw v0': [*old, '--raw-leaves']}
        read = {}
        for name, options in cases.items():
            before = read_bytes(daemon)
            Client(bench, daemon.api).add(*options, '--chunker', 'size-4096', '--name', name, tree)
            read[name] = read_bytes(daemon) - before
        bench.note = f'bytes read: {read}'
        # The daemon reads the data once in any case.
        expect(max(read.values()) < 1.4 * size, '%s', bench.note)


CHECKS = [
    unused_blocks_do_not_cause_a_scan_of_a_plain_shard,
    a_link_with_another_cid_and_a_wrong_size_is_not_trusted,
    the_commit_does_not_read_the_dag_pb_leaves_of_streams,
    the_index_has_the_nodes_of_a_last_upload_that_was_restarted,
    a_link_with_a_wrong_size_does_not_hide_the_children_of_an_omitted_node,
]
