#!/usr/bin/env python3
"""An implementation of the fragment format (RFC 0021) that shares no code with ingestd or ISA-L.

Run it to regenerate Tests/ErasureCodingTests/Vectors/fragments.json.
"""

import ctypes
import functools
import hashlib
import json
import struct

CELL = 256 << 10
HEADER = 110
SHA2_256, XXH3_128 = 0x12, 0xB3E4


def multiply(a, b):
    """Multiplies in GF(256) modulo x^8 + x^4 + x^3 + x^2 + 1."""
    product = 0
    for bit in range(8):
        if b >> bit & 1:
            product ^= a
        a = a << 1 ^ (0x11D if a & 0x80 else 0)
    return product


@functools.cache
def division_table(divisor):
    return bytes(sorted(range(256), key=lambda quotient: multiply(quotient, divisor)))


def parity(cells, number):
    total = 0
    for column, cell in enumerate(cells):
        total ^= int.from_bytes(cell.translate(division_table(number ^ column)), 'big')
    return total.to_bytes(len(cells[0]), 'big')


def varint(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def cid(codec, block):
    return bytes([1, codec, 0x12, 32]) + hashlib.sha256(block).digest()


class Hash128(ctypes.Structure):
    _fields_ = [('low', ctypes.c_uint64), ('high', ctypes.c_uint64)]


def xxh3_128(data):
    function = ctypes.CDLL('libxxhash.so.0').XXH3_128bits
    function.argtypes, function.restype = [ctypes.c_char_p, ctypes.c_size_t], Hash128
    digest = function(data, len(data))
    return struct.pack('>QQ', digest.high, digest.low)


def checksum_cid(block):
    return bytes([1, 0x55]) + varint(XXH3_128) + bytes([16]) + xxh3_128(block)


def link(name):
    head = bytes([0x41 + len(name)] if len(name) < 23 else [0x58, len(name) + 1])
    return b'\xd8\x2a' + head + b'\0' + name


def shard_file(blocks, checksum_count=0):
    """Returns the shard file of fewer than 256 raw blocks. The first `checksum_count` are cells of format 2."""
    names = [*map(checksum_cid, blocks[:checksum_count]), *(cid(0x55, block) for block in blocks[checksum_count:])]
    sections = list(zip(names, blocks, strict=True))
    node = bytes([0xA0 + len(blocks)] if len(blocks) < 24 else [0xB8, len(blocks)])
    for position, (name, _) in enumerate(sections):
        key = str(position).encode()
        node += bytes([0x60 + len(key)]) + key + link(name)
    root = cid(0x71, node)
    payload = b'\x3a\xa2\x65roots\x81' + link(root) + b'\x67version\x01'
    entries = {}
    for name, block in [*sections, (root, node)]:
        function, digest = (SHA2_256, name[4:]) if name[2] == SHA2_256 else (XXH3_128, name[6:])
        entries.setdefault(function, []).append(digest + struct.pack('<Q', len(payload)))
        payload += varint(len(name) + len(block)) + name + block
    header = b'\x0a\xa1\x67version\x02' + struct.pack('<16xQQQ', 51, len(payload), 51 + len(payload))
    index = varint(0x401) + struct.pack('<I', len(entries))
    for function, rows in sorted(entries.items()):
        index += struct.pack('<QIIQ', function, 1, len(rows[0]), len(rows[0]) * len(rows)) + b''.join(sorted(rows))
    return header + payload + index


def fragment_file(shard, k, m, number, version=2):
    identity = bytes([version, k, m, number])
    coded = bytes(HEADER) + shard[HEADER:]
    blocks = []
    for row, start in enumerate(range(0, len(coded), k * CELL)):
        data = coded[start : start + k * CELL]
        width = -(-len(data) // k)
        cells = [data[column * width : (column + 1) * width].ljust(width, b'\0') for column in range(k)]
        blocks.append(identity + struct.pack('<I', row) + (cells[number] if number < k else parity(cells, number)))
    trailer = b'ingestd-fragment' + identity + struct.pack('<IQ', CELL, len(shard)) + shard[:HEADER]
    return shard_file([*blocks, trailer], len(blocks) if version == 2 else 0)


def code_of(fragment):
    """Returns the code in the trailer of a fragment file, such as '4+2'."""
    _, k, m = fragment.rpartition(b'ingestd-fragment')[2][:3]
    return f'{k}+{m}'


def format_of(fragment):
    return fragment.rpartition(b'ingestd-fragment')[2][0]


def vector(k, m, size, version):
    """The shard has one block that repeats the bytes 0 to 250."""
    shard = shard_file([(bytes(range(251)) * (size // 251 + 1))[:size]])
    digests = [hashlib.sha256(fragment_file(shard, k, m, number, version)).hexdigest() for number in range(k + m)]
    return {'k': k, 'm': m, 'format': version, 'blockByteCount': size, 'shardByteCount': len(shard), 'sha256': digests}


if __name__ == '__main__':
    FULL_ROW = 2 * CELL - 340
    CASES = [(1, 1, 5), (4, 2, 5), (2, 1, FULL_ROW), (2, 2, FULL_ROW + 1), (4, 2, 1_500_000), (10, 4, 9999), (24, 8, 1)]
    VECTORS = [vector(*case, version) for version in (1, 2) for case in CASES]
    print(json.dumps({'program': 'Tests/EndToEnd/fragments.py', 'cases': VECTORS}, indent=1))
