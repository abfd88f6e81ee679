#!/usr/bin/env python3
"""An implementation of the fragment format (RFC 0021) that shares no code with ingestd or ISA-L.

Run it to regenerate Tests/ErasureCodingTests/Vectors/fragments.json.
"""

import functools
import hashlib
import json
import struct

CELL = 256 << 10
HEADER = 110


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


def shard_file(blocks):
    """Returns the shard file of fewer than 256 raw blocks."""
    link = b'\xd8\x2a\x58\x25\x00'
    sections = [(cid(0x55, block), block) for block in blocks]
    node = bytes([0xA0 + len(blocks)] if len(blocks) < 24 else [0xB8, len(blocks)])
    for position, (name, _) in enumerate(sections):
        key = str(position).encode()
        node += bytes([0x60 + len(key)]) + key + link + name
    root = cid(0x71, node)
    payload = b'\x3a\xa2\x65roots\x81' + link + root + b'\x67version\x01'
    entries = []
    for name, block in [*sections, (root, node)]:
        entries.append(name[4:] + struct.pack('<Q', len(payload)))
        payload += varint(len(name) + len(block)) + name + block
    header = b'\x0a\xa1\x67version\x02' + struct.pack('<16xQQQ', 51, len(payload), 51 + len(payload))
    index = varint(0x401) + struct.pack('<IQIIQ', 1, 0x12, 1, 40, 40 * len(entries)) + b''.join(sorted(entries))
    return header + payload + index


def fragment_file(shard, k, m, number):
    identity = bytes([1, k, m, number])
    coded = bytes(HEADER) + shard[HEADER:]
    blocks = []
    for row, start in enumerate(range(0, len(coded), k * CELL)):
        data = coded[start : start + k * CELL]
        width = -(-len(data) // k)
        cells = [data[column * width : (column + 1) * width].ljust(width, b'\0') for column in range(k)]
        blocks.append(identity + struct.pack('<I', row) + (cells[number] if number < k else parity(cells, number)))
    trailer = b'ingestd-fragment' + identity + struct.pack('<IQ', CELL, len(shard)) + shard[:HEADER]
    return shard_file([*blocks, trailer])


def code_of(fragment):
    """Returns the code in the trailer of a fragment file, such as '4+2'."""
    _, k, m = fragment.rpartition(b'ingestd-fragment')[2][:3]
    return f'{k}+{m}'


def vector(k, m, size):
    """The shard has one block that repeats the bytes 0 to 250."""
    shard = shard_file([(bytes(range(251)) * (size // 251 + 1))[:size]])
    digests = [hashlib.sha256(fragment_file(shard, k, m, number)).hexdigest() for number in range(k + m)]
    return {'k': k, 'm': m, 'blockByteCount': size, 'shardByteCount': len(shard), 'sha256': digests}


if __name__ == '__main__':
    FULL_ROW = 2 * CELL - 340
    CASES = [(1, 1, 5), (4, 2, 5), (2, 1, FULL_ROW), (2, 2, FULL_ROW + 1), (4, 2, 1_500_000), (10, 4, 9999), (24, 8, 1)]
    print(json.dumps({'program': 'Tests/EndToEnd/fragments.py', 'cases': [vector(*case) for case in CASES]}, indent=1))
