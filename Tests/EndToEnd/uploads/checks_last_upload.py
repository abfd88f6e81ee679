"""The upload that continues another sends the inner nodes, which its journal keeps for the dataset index."""

import collections
import hashlib
import struct

import archives
from catalog import mark
from daemon import eventually, expect
from forms import random_bytes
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


def skeleton_nodes(daemon):
    """{digest: bytes} of the nodes in the daemon's only index (RFC 0018)."""
    pages = sorted(page for path in daemon.index_paths for page in archives.Shard(path.read_bytes()).blocks.values())
    index = b''.join(page[8:] for page in pages)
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
        last = Resumable(
            daemon, [('Upload-Continues', first.path.rpartition('/')[2])], format='car', shard_size=2 * MIB)
        cut = 14 * MIB
        answer = last.patch(0, body[:cut])
        expect(answer.status == 204, 'the nodes are refused: %s', answer)
        lengths = list(frame_lengths(daemon.directory / 'uploads' / f'{last.path.rpartition("/")[2]}.journal'))
        expect(max(lengths) < 9 * MIB, 'the daemon held the records of these frames in memory: %s', lengths)
        daemon.kill()
        daemon.start()
        answer = last.patch(cut, body[cut:], is_last=True)
        expect(answer.headers.get('upload-root') == root, 'the commit failed: %s', answer)
        expect('cannot store the dataset index' not in daemon.log_text, 'the commit stored no index')
        wanted = {hashlib.sha256(data).digest(): data for _, data in nodes}
        expect(skeleton_nodes(daemon) == wanted, 'the index has other nodes')
        daemon.expect_reads(root, top.content)


CHECKS = [the_index_has_the_nodes_of_a_last_upload_that_was_restarted]
