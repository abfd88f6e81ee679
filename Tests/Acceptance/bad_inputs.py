#!/usr/bin/env python3
"""Malformed and hostile requests against a running daemon. None may kill it, block it, or leave a pin behind.

  bad_inputs.py --api http://127.0.0.1:9094 --daemon-pid PID [--only REGEX] [--json]         ingestd
  bad_inputs.py --api http://127.0.0.1:9094 --daemon-pid PID --upstream                      ipfs-cluster
  bad_inputs.py --api http://127.0.0.1:5001 --daemon-pid PID --dialect kubo                  Kubo: only what it has

What each case expects, besides the checks after every case (process alive, GET /id within 2 s, no new pin):
  error   4xx (or 507) with JSON {code, message}; or, once streaming began, 200 whose last NDJSON object has both
  broken  not valid HTTP: any 4xx, 501 or 505, with any body, or the connection closed
  gone    the client went away or is incomplete: an error as above, any 4xx, or the connection closed
  path    as error, or a redirect
  valid   odd but right: 200, and the last NDJSON object has a CID (a pin is made and removed again)
  either  error or valid: a choice of the implementation, but never anything else
"""

import argparse
import gzip
import hashlib
import json
import os
import re
import socket
import struct
import subprocess
import sys
import threading
import time
import urllib.parse
import zlib

import acclib
from acclib import API, HTTPError, cid_text

B = 'acceptance-boundary'
FORM = 'Content-Type: multipart/form-data; boundary=' + B
CASES, GROUP = [], ['']


# ---- building blocks of requests --------------------------------------------------------------------------------


def part(filename, data=b'data', kind='application/octet-stream', field='file', quote=True):
    name = urllib.parse.quote_plus(filename) if quote else filename
    head = 'Content-Disposition: form-data; name="%s"; filename="%s"\r\nContent-Type: %s\r\n\r\n' % (field, name, kind)
    return head.encode('latin-1') + data


def form(*parts, final=True, boundary=B):
    out = b''.join(b'--' + boundary.encode() + b'\r\n' + p + b'\r\n' for p in parts)
    return out + (b'--' + boundary.encode() + b'--\r\n' if final else b'')


ONE = form(part('f'))


def varint(n):
    out = b''
    while n > 127:
        out, n = out + bytes([n & 127 | 128]), n >> 7
    return out + bytes([n])


def raw_cid(data):
    return b'\x01\x55\x12\x20' + hashlib.sha256(data).digest()


def pb_cid(data):
    return b'\x01\x70\x12\x20' + hashlib.sha256(data).digest()


def section(cid, data):
    return varint(len(cid) + len(data)) + cid + data


def car_header(roots, version=1):
    body = b'\xa2\x65roots' + bytes([0x80 | len(roots)])
    for r in roots:
        body += b'\xd8\x2a\x58' + bytes([len(r) + 1]) + b'\0' + r
    body += b'\x67version' + bytes([version])
    return varint(len(body)) + body


LEAF = b'one leaf'
MISSING = b'a leaf that is not in the archive'


def pb_dir(*links):
    out = b''
    for name, cid, size in links:
        link = b'\x0a' + varint(len(cid)) + cid + b'\x12' + varint(len(name)) + name + b'\x18' + varint(size)
        out += b'\x12' + varint(len(link)) + link
    return out + b'\x0a\x02\x08\x01'


TREE = pb_dir((b'a', raw_cid(LEAF), len(LEAF)), (b'b', raw_cid(MISSING), len(MISSING)))
GOOD_CAR = car_header([raw_cid(LEAF)]) + section(raw_cid(LEAF), LEAF)


def gz_pieces(pieces):
    z = zlib.compressobj(6, 8, 31)
    for p in pieces:
        out = z.compress(p)
        if out:
            yield out
    yield z.flush()


# ---- one exchange -----------------------------------------------------------------------------------------------


class Outcome:
    status, length = None, 0
    body, headers, trailers, fault = b'', {}, {}, ''


class Target:
    def __init__(self, api, limit, add_path):
        self.api, self.limit, self.add_path = api, limit, add_path

    def raw(self, pieces, half_close=False, reset_after=None, close_after=None, limit=None):
        """Sends bytes as they are and reads the answer. reset_after and close_after: seconds until we go away."""
        o, limit = Outcome(), limit or self.limit
        s = self.api.connect(limit)

        def send():
            try:
                for p in [pieces] if isinstance(pieces, bytes) else pieces:
                    s.sendall(p)
                if half_close:
                    s.shutdown(socket.SHUT_WR)
            except OSError:
                pass

        sender = threading.Thread(target=send, daemon=True)
        sender.start()
        try:
            if reset_after is not None or close_after is not None:
                time.sleep(reset_after if reset_after is not None else close_after)
                if reset_after is not None:
                    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
                o.fault = 'left'
                return o
            deadline = time.monotonic() + limit
            r = acclib.Response(s, limit)
            o.status, o.headers = r.status, r.headers
            for p in r.pieces():
                o.length += len(p)
                o.body = (o.body + p)[-(1 << 20) :]  # only the end matters, and some answers are huge
                if time.monotonic() > deadline:
                    raise socket.timeout()
            o.trailers = r.trailers
        except (TimeoutError, socket.timeout):
            o.fault = 'timeout'
        except (HTTPError, OSError, ValueError) as e:
            o.fault = str(e) or type(e).__name__
        finally:
            s.close()
        return o

    def send(self, method, path, headers=(), body=b'', **kw):
        h = list(headers) + ['Connection: close', 'Content-Length: %d' % len(body)]
        return self.raw(self.api.head(method, path, h) + body, **kw)

    def chunked(self, path, headers, pieces, end=b'0\r\n\r\n', **kw):
        def stream():
            yield self.api.head('POST', path, list(headers) + ['Connection: close', 'Transfer-Encoding: chunked'])
            for p in pieces:
                for i in range(0, len(p), 1 << 16):
                    q = p[i : i + (1 << 16)]
                    yield b'%x\r\n' % len(q) + q + b'\r\n'
            yield end

        return self.raw(stream(), **kw)

    def add(self, body, query='', headers=(FORM,), **kw):
        path = self.add_path + '&stream-channels=true' + ('&' + query if query else '')
        if isinstance(body, bytes):
            return self.send('POST', path, headers, body, **kw)
        return self.chunked(path, headers, body, **kw)

    def car(self, car, query='', **kw):
        return self.add(form(part('x.car', car)), 'format=car' + ('&' + query if query else ''), **kw)


def case(name, expect, run, ours=False):
    CASES.append((GROUP[0], name, expect, run, ours))


# ---- the cases --------------------------------------------------------------------------------------------------


def content_type_cases():
    case('type-missing', 'error', lambda t: t.add(ONE, headers=()))
    case('type-json', 'error', lambda t: t.add(b'{}', headers=('Content-Type: application/json',)))
    case('type-garbage', 'error', lambda t: t.add(ONE, headers=('Content-Type: ;;;=',)))
    case(
        'type-urlencoded',
        'error',
        lambda t: t.add(b'a=b', headers=('Content-Type: application/x-www-form-urlencoded',)),
    )
    case('boundary-missing', 'error', lambda t: t.add(ONE, headers=('Content-Type: multipart/form-data',)))
    case('boundary-empty', 'error', lambda t: t.add(ONE, headers=('Content-Type: multipart/form-data; boundary=""',)))
    case(
        'boundary-differs',
        'error',
        lambda t: t.add(ONE, headers=('Content-Type: multipart/form-data; boundary=other',)),
    )
    long = 'x' * 300
    case(
        'boundary-300-bytes',
        'either',
        lambda t: t.add(
            form(part('f'), boundary=long), headers=('Content-Type: multipart/form-data; boundary=' + long,)
        ),
    )
    case(
        'boundary-quoted-odd',
        'valid',
        lambda t: t.add(
            form(part('f'), boundary="a'()+_,-./:=?z"),
            headers=('Content-Type: multipart/form-data; boundary="a\'()+_,-./:=?z"',),
        ),
    )


def body_cases():
    case('body-empty', 'error', lambda t: t.add(b''))
    case('body-only-end', 'error', lambda t: t.add(b'--' + B.encode() + b'--\r\n'))
    case('body-no-final-boundary', 'error', lambda t: t.add(form(part('f'), final=False)))
    case('body-no-final-boundary-1MiB', 'error', lambda t: t.add(form(part('f', bytes(1 << 20)), final=False)[:-2]))
    case('body-cut-in-part-head', 'error', lambda t: t.add(b'--' + B.encode() + b'\r\nContent-Dispo'))
    case('body-cut-in-boundary', 'error', lambda t: t.add(ONE[:-12]))
    case('body-cut-after-second-head', 'error', lambda t: t.add(form(part('f'), part('g'), final=False)[:-30]))
    case('body-lf-only-lines', 'either', lambda t: t.add(ONE.replace(b'\r\n', b'\n')))
    case('body-preamble-and-epilogue', 'valid', lambda t: t.add(b'preamble\r\n' + ONE + b'epilogue'))
    case('part-no-disposition', 'either', lambda t: t.add(form(b'Content-Type: application/octet-stream\r\n\r\ndata')))
    case('part-no-headers', 'either', lambda t: t.add(form(b'\r\ndata')))
    case(
        'part-plain-field',
        'either',
        lambda t: t.add(form(b'Content-Disposition: form-data; name="comment"\r\n\r\nhello')),
    )
    case('part-head-1MiB', 'error', lambda t: t.add(form(b'X-Long: ' + b'a' * (1 << 20) + b'\r\n' + part('f'))))
    case(
        'part-head-20000-fields',
        'error',
        lambda t: t.add(form(b''.join(b'X-%d: y\r\n' % i for i in range(20000)) + part('f'))),
    )
    case('part-head-no-colon', 'error', lambda t: t.add(form(b'not a header field\r\n' + part('f'))))
    case(
        'part-head-nul',
        'error',
        lambda t: t.add(form(b'Content-Disposition: form-data; name="file"; filename="a\0b"\r\n\r\ndata')),
    )
    case('part-type-garbage', 'error', lambda t: t.add(form(part('f', kind='/;;'))))
    case(
        'part-unterminated-quote',
        'error',
        lambda t: t.add(
            form(
                b'Content-Disposition: form-data; name="file"; filename="abc\r\n'
                b'Content-Type: application/octet-stream\r\n\r\ndata'
            )
        ),
    )
    case(
        'part-bad-mode-and-mtime',
        'either',
        lambda t: t.add(
            form(part('f', field='file?mode=zz&mtime=never&mtime-nsecs=-7')), 'preserve-mode=true&preserve-mtime=true'
        ),
    )
    case(
        'part-mtime-overflow',
        'either',
        lambda t: t.add(form(part('f', field='file?mtime=99999999999999999999999')), 'preserve-mtime=true'),
    )
    case('parts-100000-then-cut', 'error', lambda t: t.add((part_line(i) for i in range(100000)), limit=180))


def part_line(i):
    return b'--' + B.encode() + b'\r\n' + part('d/%06d' % i, b'x') + b'\r\n'


def framing_cases():
    def head(t, *h):
        return t.api.head('POST', t.add_path, (FORM, 'Connection: close') + h)

    case(
        'length-too-long',
        'gone',
        lambda t: t.raw(head(t, 'Content-Length: %d' % (len(ONE) + 1000)) + ONE[:-20], half_close=True),
    )
    case('length-too-short', 'gone', lambda t: t.raw(head(t, 'Content-Length: 60') + ONE))
    case('length-negative', 'broken', lambda t: t.raw(head(t, 'Content-Length: -5') + ONE))
    case('length-twice', 'broken', lambda t: t.raw(head(t, 'Content-Length: 5', 'Content-Length: 500') + ONE))
    case(
        'length-overflow',
        'broken',
        lambda t: t.raw(head(t, 'Content-Length: 99999999999999999999999') + ONE, half_close=True),
    )
    case(
        'chunk-size-garbage', 'gone', lambda t: t.raw(head(t, 'Transfer-Encoding: chunked') + b'zz\r\nabc\r\n0\r\n\r\n')
    )
    case(
        'chunk-size-overflow',
        'gone',
        lambda t: t.raw(head(t, 'Transfer-Encoding: chunked') + b'fffffffffffffffff\r\nabc\r\n', half_close=True),
    )
    case(
        'chunk-longer-than-said',
        'gone',
        lambda t: t.raw(head(t, 'Transfer-Encoding: chunked') + b'3\r\nabcdefgh\r\n0\r\n\r\n'),
    )
    case('chunks-without-end', 'gone', lambda t: t.chunked(t.add_path, (FORM,), [ONE[:-30]], end=b'', half_close=True))
    case(
        'transfer-encoding-unknown',
        'broken',
        lambda t: t.raw(head(t, 'Transfer-Encoding: brotli, chunked') + b'0\r\n\r\n'),
    )
    case('half-close-after-headers', 'gone', lambda t: t.raw(head(t, 'Content-Length: 500'), half_close=True))
    case(
        'half-close-in-file',
        'gone',
        lambda t: t.raw(
            head(t, 'Content-Length: 3000000') + form(part('f', bytes(1 << 20)), final=False), half_close=True
        ),
    )
    case(
        'reset-in-file',
        'gone',
        lambda t: t.raw(
            head(t, 'Content-Length: 3000000') + form(part('f', bytes(1 << 20)), final=False), reset_after=0.5
        ),
    )
    case(
        'reset-before-answer',
        'gone',
        lambda t: t.raw(head(t, 'Content-Length: %d' % len(ONE)) + ONE[:-40], reset_after=0.2),
    )
    case('close-in-headers', 'gone', lambda t: t.raw(head(t)[:-3], close_after=0.3))
    case(
        'slow-drip-body', 'gone', lambda t: t.raw(drip(head(t, 'Content-Length: 5000'), ONE, 30, 0.1), close_after=3.5)
    )
    case('slow-drip-headers', 'gone', lambda t: t.raw(drip(b'', head(t), 30, 0.1), close_after=3.5))
    case(
        'never-reads-answer',
        'gone',
        lambda t: t.raw(
            b''.join([head(t, 'Content-Length: 90000000')] + [part_line(i) for i in range(3000)]), close_after=3
        ),
    )
    case('200-idle-connections', 'gone', idle_connections)


def drip(first, rest, n, pause):
    yield first
    for i in range(n):
        time.sleep(pause)
        yield rest[i : i + 1]


def idle_connections(t):
    socks = []
    try:
        for _ in range(200):
            s = t.api.connect(5)
            s.sendall(b'POST /add HTTP/1.1\r\nHost: x\r\n')
            socks.append(s)
        t.alive()
    except (OSError, HTTPError) as e:
        o = Outcome()
        o.status, o.fault = 0, 'with 200 idle connections: %s' % e
        return o
    finally:
        for s in socks:
            s.close()
    o = Outcome()
    o.fault = 'left'
    return o


def http_cases():
    case('header-1MiB', 'broken', lambda t: t.add(ONE, headers=(FORM, 'X-Long: ' + 'a' * (1 << 20))))
    case('headers-20000', 'broken', lambda t: t.add(ONE, headers=[FORM] + ['X-%d: y' % i for i in range(20000)]))
    case('uri-1MiB', 'broken', lambda t: t.send('GET', '/allocations/' + 'a' * (1 << 20)))
    case('query-1MiB', 'broken', lambda t: t.add(ONE, 'name=' + 'a' * (1 << 20)))
    case('method-unknown', 'error', lambda t: t.send('FROB', '/add', (FORM,), ONE))
    for m, p in (
        ('GET', '/add'),
        ('PUT', '/add'),
        ('DELETE', '/add'),
        ('POST', '/id'),
        ('DELETE', '/allocations'),
        ('PUT', '/pins'),
    ):
        case('method-%s-%s' % (m.lower(), p[1:]), 'error', lambda t, m=m, p=p: t.send(m, p))
    case('path-unknown', 'error', lambda t: t.send('GET', '/no/such/path'))
    case('path-dots', 'path', lambda t: t.send('GET', '/../../../etc/passwd'))
    case('path-encoded-dots', 'path', lambda t: t.send('GET', '/ui/%2e%2e/%2e%2e/etc/passwd'))
    case('path-bad-percent', 'broken', lambda t: t.send('GET', '/allocations/%zz'))
    case('path-nul', 'error', lambda t: t.send('GET', '/allocations/a%00b'))
    case('target-without-slash', 'broken', lambda t: t.raw(b'GET id HTTP/1.1\r\nHost: x\r\n\r\n'))
    case('version-9', 'broken', lambda t: t.raw(b'GET /id HTTP/9.9\r\nHost: x\r\n\r\n'))
    case('host-missing', 'broken', lambda t: t.raw(b'GET /id HTTP/1.1\r\nConnection: close\r\n\r\n'))
    case('garbage-bytes', 'broken', lambda t: t.raw(bytes(range(256)) * 16 + b'\r\n\r\n', half_close=True))
    case(
        'tls-hello-on-plain-port',
        'broken',
        lambda t: t.raw(bytes.fromhex('16030100310100002d0303') + bytes(43), half_close=True),
    )
    case('http2-preface', 'broken', lambda t: t.raw(b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', half_close=True))
    case(
        'header-space-before-colon',
        'broken',
        lambda t: t.raw(b'GET /id HTTP/1.1\r\nHost: x\r\nFoo : bar\r\nConnection: close\r\n\r\n'),
    )
    case(
        'header-nul',
        'broken',
        lambda t: t.raw(b'GET /id HTTP/1.1\r\nHost: x\r\nFoo: a\0b\r\nConnection: close\r\n\r\n'),
    )


def option_cases():
    for q in (
        'shard=true&shard-size=0',
        'shard=true&shard-size=-1',
        'shard=true&shard-size=abc',
        'shard=true&shard-size=200',
        'shard=true&shard-size=18446744073709551616',
        'shard=true&shard-size=1e6',
        'cid-version=0&hash=blake3',
        'cid-version=2',
        'cid-version=-1',
        'cid-version=abc',
        'hash=nonsense',
        'hash=md5&cid-version=1',
        'hash=murmur3-x64-64&cid-version=1',
        'chunker=size-0',
        'chunker=size-3000000',
        'chunker=size--1',
        'chunker=size-abc',
        'chunker=size-99999999999999999999',
        'chunker=rabin-1-2',
        'chunker=rabin-100-50-10',
        'chunker=rabin-a-b-c',
        'chunker=rabin-8-16-32',
        'chunker=rabin-99999999999',
        'chunker=bogus',
        'layout=bogus',
        'format=bogus',
        'raw-leaves=maybe',
        'shard=perhaps',
        'stream-channels=x',
        'hidden=si',
        'replication-min=abc',
        'replication-min=3&replication-max=2',
        'replication-min=50&replication-max=50',
        'user-allocations=notapeer',
        'expire-in=1ms',
        'expire-in=soon',
        'expire-at=2001-01-01T00:00:00Z',
        'expire-at=tomorrow',
    ):
        case(
            'option-' + q.replace('&', '-').replace('=', '-'),
            'error',
            lambda t, q=q: t.add(form(part('f', b'12345678' * 128)), q),
        )
    case(
        'option-hash-identity-1KiB',
        'error',
        lambda t: t.add(form(part('f', b'12345678' * 128)), 'hash=identity&cid-version=1'),
    )
    # Without the name, because the later versions of a dataset inherit its shard size.
    huge_shards = '?shard=true&shard-size=9223372036854775807'
    case('option-shard-size-8EiB', 'either',
         lambda t: t.send('POST', t.add_path.split('?')[0] + huge_shards, (FORM,), ONE))
    case('option-unknown-name', 'either', lambda t: t.add(ONE, 'no-such-option=1'))
    case('option-name-3000-bytes', 'either', lambda t: t.send('POST', '/add?name=' + 'n' * 3000, (FORM,), ONE))
    case('option-rmin-larger-than-rmax', 'error', lambda t: t.add(ONE, 'replication-min=2&replication-max=1'))
    for q in (
        'max-file-links=0',
        'max-file-links=1',
        'max-hamt-fanout=7',
        'max-hamt-fanout=4096',
        'max-directory-links=-1',
        'inline=true&inline-limit=500',
        'raw-leaves=true&preserve-mode=true',
        'mtime-nsecs=5',
        'mode=99999',
        'profile=bogus',
        'hamt-directory-size-threshold=abc',
        'hamt-directory-size-estimation=guess',
    ):
        case('option-' + q.replace('&', '-').replace('=', '-'), 'error', lambda t, q=q: t.add(ONE, q), ours=True)


def name_cases():
    dir_ = 'application/x-directory'
    case('name-dot-dot', 'either', lambda t: t.add(form(part('../../../etc/passwd'))))
    case('name-dot-dot-encoded', 'either', lambda t: t.add(form(part('%252e%252e%2Fpasswd', quote=False))))
    case('name-backslash-dots', 'either', lambda t: t.add(form(part('..\\..\\windows\\x'))))
    case('name-absolute', 'either', lambda t: t.add(form(part('/etc/passwd'))))
    case('name-nul', 'either', lambda t: t.add(form(part('a\0b'))))
    case('name-newline', 'either', lambda t: t.add(form(part('a\r\nb: c'))))
    case('name-not-utf8', 'either', lambda t: t.add(form(part('d/%ff%fe%80', quote=False))))
    case('name-raw-latin1', 'either', lambda t: t.add(form(part('d/\xe9t\xe9', quote=False))))
    case('name-bad-percent', 'either', lambda t: t.add(form(part('100%zz', quote=False))))
    case('name-empty', 'either', lambda t: t.add(form(part(''))))
    case('name-dot', 'either', lambda t: t.add(form(part('.'))))
    case('name-slashes', 'either', lambda t: t.add(form(part('a////b'))))
    case('name-100KiB', 'either', lambda t: t.add(form(part('n' * 100000))))
    case('name-depth-10000', 'either', lambda t: t.add(form(part('a/' * 10000 + 'f')), limit=60))
    case('same-file-twice', 'error', lambda t: t.add(form(part('d', b'', dir_), part('d/f', b'1'), part('d/f', b'2'))))
    case(
        'file-then-directory',
        'error',
        lambda t: t.add(form(part('d', b'', dir_), part('d/x', b'1'), part('d/x', b'', dir_))),
    )
    case(
        'directory-then-file',
        'error',
        lambda t: t.add(form(part('d', b'', dir_), part('d/x', b'', dir_), part('d/x', b'1'))),
    )
    case(
        'file-then-child-of-it',
        'error',
        lambda t: t.add(form(part('d', b'', dir_), part('d/x', b'1'), part('d/x/y', b'2'))),
    )
    case(
        'same-file-apart', 'error', lambda t: t.add(form(part('d/a/f', b'1'), part('d/b/f', b'2'), part('d/a/f', b'3')))
    )
    case('symlink-1MiB-target', 'either', lambda t: t.add(form(part('l', b'x' * (1 << 20), 'application/symlink'))))
    case('symlink-empty-target', 'either', lambda t: t.add(form(part('l', b'', 'application/symlink'))))
    case(
        'symlink-then-child-of-it',
        'error',
        lambda t: t.add(form(part('d/l', b'/etc', 'application/symlink'), part('d/l/passwd', b'x'))),
    )
    case('directory-with-body', 'either', lambda t: t.add(form(part('d', b'not empty', dir_))))


def gzip_cases():
    gz = (FORM, 'Content-Encoding: gzip')
    case('gzip-not-gzip', 'error', lambda t: t.add(ONE, headers=gz))
    case('gzip-cut', 'error', lambda t: t.add(gzip.compress(form(part('f', os.urandom(100000))))[:-5000], headers=gz))
    case('gzip-wrong-checksum', 'error', lambda t: t.add(gzip.compress(ONE)[:-8] + b'\0' * 8, headers=gz))
    case('encoding-unknown', 'error', lambda t: t.add(ONE, headers=(FORM, 'Content-Encoding: br')))
    case(
        'gzip-bomb-part-head-256MiB',
        'error',
        lambda t: t.add(gz_pieces([b'--' + B.encode() + b'\r\nX: '] + [b'a' * (1 << 20)] * 256), headers=gz, limit=60),
    )
    case(
        'gzip-bomb-file-1GiB-cut',
        'error',
        lambda t: t.add(
            gz_pieces([form(part('f', b''), final=False)[:-2]] + [bytes(1 << 20)] * 1024), headers=gz, limit=120
        ),
    )
    case('gzip-good', 'valid', lambda t: t.add(gzip.compress(ONE), headers=gz), ours=True)


def car_cases():
    leaf = raw_cid(LEAF)
    case('car-garbage', 'error', lambda t: t.car(b'this is not an archive'))
    case('car-empty', 'error', lambda t: t.car(b''))
    case('car-header-only-root-missing', 'error', lambda t: t.car(car_header([leaf])))
    case('car-no-roots', 'error', lambda t: t.car(car_header([]) + section(leaf, LEAF)))
    case(
        'car-second-root-missing', 'error', lambda t: t.car(car_header([leaf, raw_cid(MISSING)]) + section(leaf, LEAF))
    )
    case('car-section-cut', 'error', lambda t: t.car(GOOD_CAR[:-4]))
    case('car-section-cut-in-cid', 'error', lambda t: t.car(car_header([leaf]) + section(leaf, LEAF)[:20]))
    case('car-wrong-hash', 'error', lambda t: t.car(car_header([leaf]) + section(leaf, b'other bytes')))
    case(
        'car-missing-child',
        'error',
        lambda t: t.car(car_header([pb_cid(TREE)]) + section(pb_cid(TREE), TREE) + section(leaf, LEAF)),
    )
    case(
        'car-bad-dag-pb',
        'error',
        lambda t: t.car(car_header([pb_cid(b'\xff\xff')]) + section(pb_cid(b'\xff\xff'), b'\xff\xff')),
    )
    case('car-version-3', 'error', lambda t: t.car(car_header([leaf], 3) + section(leaf, LEAF)))
    case('car-header-not-cbor', 'error', lambda t: t.car(varint(20) + b'\xff' * 20))
    case('car-header-1GiB', 'error', lambda t: t.car(varint(1 << 30) + b'\xa2'))
    case('car-varint-overflow', 'error', lambda t: t.car(car_header([leaf]) + b'\xff' * 12))
    case('car-section-1TiB', 'error', lambda t: t.car(car_header([leaf]) + varint(1 << 40) + leaf + LEAF))
    case('car-zero-length-section', 'error', lambda t: t.car(car_header([leaf]) + b'\0' + b'\0'))
    case(
        'car-cid-unknown-hash', 'error', lambda t: t.car(car_header([leaf]) + section(b'\x01\x55\x99\x7f\x02ab', LEAF))
    )
    case(
        'car-block-8MiB',
        'error',
        lambda t: t.car(car_header([raw_cid(bytes(8 << 20))]) + section(raw_cid(bytes(8 << 20)), bytes(8 << 20))),
    )
    case(
        'car-v2-offset-beyond-end',
        'error',
        lambda t: t.car(b'\x0a\xa1\x67version\x02' + bytes(16) + struct.pack('<QQQ', 1 << 40, 100, 0)),
    )
    case('car-wrapped', 'error', lambda t: t.car(GOOD_CAR, 'wrap-with-directory=true'))
    case('car-good', 'valid', lambda t: t.car(GOOD_CAR))


def call_name(method, path, unknown):
    return ('call-%s-%s' % (method.lower(), re.sub('[^A-Za-z0-9]+', '-', path[1:].replace(unknown, 'CID'))))[:60]


def endpoint_cases():
    unknown = cid_text(raw_cid(b'nobody has pinned this'))
    peer = '12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp'
    for m, p in (
        ('POST', '/pins/notacid'),
        ('GET', '/pins/notacid'),
        ('DELETE', '/pins/notacid'),
        ('GET', '/allocations/notacid'),
        ('GET', '/allocations/' + unknown),
        ('DELETE', '/pins/' + unknown),
        ('GET', '/allocations?filter=bogus'),
        ('GET', '/pins?filter=bogus'),
        ('POST', '/pins/' + unknown + '?replication-min=x'),
        ('POST', '/pins/' + unknown + '?replication-min=3&replication-max=1'),
        ('POST', '/pins/' + unknown + '?expire-in=1ms'),
        ('POST', '/pins/notacid/recover'),
        ('GET', '/pins/' + 'b' + 'a' * 3000),
        ('GET', '/allocations/' + unknown[:-1] + '1'),
        ('GET', '/allocations/Qm' + '0' * 44),
        ('POST', '/pins/ipfs/notacid/x'),
        ('DELETE', '/peers/notapeer'),
        ('GET', '/pins?cids=a,b,c'),
    ):
        case(call_name(m, p, unknown), 'error', lambda t, m=m, p=p: t.send(m, p))
    case(
        'call-peers-not-json',
        'error',
        lambda t: t.send('POST', '/peers', ('Content-Type: application/json',), b'{not json'),
    )
    case('call-peers-no-body', 'error', lambda t: t.send('POST', '/peers'))
    case(
        'call-peers-bad-id',
        'error',
        lambda t: t.send('POST', '/peers', ('Content-Type: application/json',), b'{"peer_id":"nobody"}'),
    )
    case(
        'call-peers-nested-json',
        'error',
        lambda t: t.send('POST', '/peers', ('Content-Type: application/json',), b'[' * 500000),
    )
    case(
        'call-peers-8MiB',
        'error',
        lambda t: t.send('POST', '/peers', ('Content-Type: application/json',), b'{"peer_id":"' + b'a' * (8 << 20)),
    )
    case('call-peers-delete-stranger', 'error', lambda t: t.send('DELETE', '/peers/' + peer))
    for m, p in (
        ('HEAD', '/uploads/none'),
        ('PATCH', '/uploads/none'),
        ('DELETE', '/uploads/none'),
        ('GET', '/shards/notacid'),
        ('GET', '/shards/%s' % unknown),
        ('GET', '/shards/%s/why' % unknown),
        ('GET', '/ipfs/notacid?format=raw'),
        ('GET', '/ipfs/%s?format=bogus' % unknown),
        ('GET', '/ipfs/%s?format=raw' % unknown),
        ('GET', '/ipfs/%s?format=car&entity-bytes=x:y' % unknown),
        ('GET', '/ipfs/%s?format=car&dag-scope=some' % unknown),
        ('GET', '/allocations?limit=-1'),
        ('GET', '/allocations?limit=abc'),
        ('GET', '/receipts/notacid'),
        ('POST', '/peers/notapeer/drain'),
    ):
        case(call_name(m, p, unknown), 'error', lambda t, m=m, p=p: t.send(m, p), ours=True)


for make in (
    content_type_cases,
    body_cases,
    framing_cases,
    http_cases,
    option_cases,
    name_cases,
    gzip_cases,
    car_cases,
    endpoint_cases,
):
    GROUP[0] = make.__name__[: -len('_cases')]
    make()
NOT_KUBO = re.compile(
    r'option-(shard|stream|format|layout|replication|user|expire|name|rmin|profile|hamt)'
    r'|method-|call-|car-|gzip-good|path-|header-1MiB-get'
)


# ---- judging ----------------------------------------------------------------------------------------------------


def error_object(data):
    """The {code, message} object of an error body, or None."""
    try:
        o = json.loads(data)
    except ValueError:
        return None
    if not isinstance(o, dict):
        return None
    code, message = o.get('code', o.get('Code')), o.get('message', o.get('Message'))  # capitals: Kubo
    return o if isinstance(code, int) and isinstance(message, str) and message else None


def judge(expect, o, method_is_head=False):
    """(kind of outcome, None when it meets the expectation, else why not)"""
    if o.fault == 'left':
        return 'left', None
    if o.fault == 'timeout':
        return 'timeout', 'no complete answer in time (status so far: %s)' % o.status
    if o.status is None:
        return 'closed', None if expect in ('broken', 'gone') else 'connection closed without an answer: ' + o.fault
    if o.fault:
        return (
            'cut',
            None
            if expect == 'gone' or expect == 'broken' and o.status >= 400
            else 'answer %s cut short: %s' % (o.status, o.fault),
        )
    lines = [item for item in o.body.split(b'\n') if item.strip()]
    if o.status == 200:
        if lines and error_object(lines[-1]):
            return 'streamed-error', None if expect in ('error', 'gone', 'either') else 'an error: %r' % lines[-1][:160]
        if o.trailers.get('x-stream-error'):
            return 'trailer-only', 'error only in the trailer X-Stream-Error: ' + o.trailers['x-stream-error'][:160]
        try:
            added = [json.loads(item) for item in (lines if o.length == len(o.body) else lines[-1:])]
            good = bool(added) and isinstance(added[-1], dict) and ('cid' in added[-1] or 'Hash' in added[-1])
            hidden = [a for a in added if '..' in str(a.get('name', '')).split('/')] if good else []
        except (ValueError, AttributeError):
            good, hidden = False, []
        if hidden:
            return 'accepted', 'a name in the answer contains "..": %s' % hidden[:1]
        if not good:
            return 'accepted', 'status 200 with a body that is neither a result nor an error: %r' % o.body[:120]
        return 'accepted', None if expect in ('valid', 'either') else 'accepted (last line %r)' % lines[-1][:120]
    if o.status < 400:
        return (
            'redirected' if 300 <= o.status < 309 else 'accepted',
            None if expect == 'path' and o.status > 300 else 'status %d' % o.status,
        )
    in_class = 400 <= o.status < 500 or o.status == 507 or expect == 'broken' and o.status in (501, 505)
    if not in_class:
        return 'server-error', 'status %d: %r' % (o.status, o.body[:160])
    if expect == 'valid':
        return 'refused', 'refused with %d: %r' % (o.status, o.body[:160])
    if expect in ('error', 'either', 'path') and not method_is_head and not error_object(o.body):
        return 'no-json', 'status %d without {code, message}: %r' % (o.status, o.body[:120])
    return 'refused', None


class Watch:
    """The daemon from outside: its process, its answers, its pins."""

    def __init__(self, api, pid, kubo):
        self.api, self.pid, self.kubo, self.known = api, pid, kubo, None
        self.files, self.memory = self.open_files(), self.resident()

    def alive(self):
        try:
            os.kill(self.pid, 0)
            return open('/proc/%d/stat' % self.pid).read().rsplit(')', 1)[1].split()[0] != 'Z'
        except OSError:
            return False

    def resident(self, field='VmRSS'):
        try:
            m = re.search(field + r':\s+(\d+)', open('/proc/%d/status' % self.pid).read())
            return int(m[1]) // 1024 if m else 0
        except OSError:
            return 0

    def open_files(self):
        try:
            return len(os.listdir('/proc/%d/fd' % self.pid))
        except OSError:
            return 0

    def pins(self):
        if self.kubo:
            keys = self.api.json('POST', '/api/v0/pin/ls?type=recursive', 20)['Keys']
            return {c: {'cid': c, 'type': 'pin'} for c in keys}
        return {p['cid']: p for p in self.api.ndjson('GET', '/allocations', 20)}

    def unpin(self, cid):
        r = (
            self.api.request('POST', '/api/v0/pin/rm?arg=' + cid)
            if self.kubo
            else self.api.request('DELETE', f'/pins/{cid}?keep-for=none&all=true')
        )
        r.read()
        r.sock.close()

    def answers(self, timeout):
        return self.api.json('POST', '/api/v0/id', timeout) if self.kubo else self.api.json('GET', '/id', timeout)

    def settle(self):
        """A process that is just dying still looks alive: waits until it is gone, or answers again."""
        for _ in range(50):
            time.sleep(0.1)
            if not self.alive():
                return ['the daemon is gone']
            try:
                self.answers(2)
                return ['it answered again later']
            except (OSError, HTTPError, ValueError):
                pass
        return ['it has not answered for 5 s']

    def after(self, may_pin):
        """Problems seen after a case; new pins are removed again."""
        if not self.alive():
            return ['the daemon is gone']
        out, start = [], time.monotonic()
        try:
            self.answers(5)
            if time.monotonic() - start > 2:
                out.append('GET /id took %.1f s' % (time.monotonic() - start))
        except (OSError, HTTPError, ValueError) as e:
            return ['GET /id failed: %s' % e] + self.settle()
        try:
            now = self.pins()
            new = [p for c, p in now.items() if c not in self.known]
            if new and not may_pin:
                out.append(
                    'left %d new pins: %s' % (len(new), ', '.join('%s %s' % (p['type'], p['cid']) for p in new[:3]))
                )
            for p in new:
                if p['type'] in ('pin', 'meta-pin'):
                    self.unpin(p['cid'])
            self.known = set(self.pins()) if new else self.known
        except (OSError, HTTPError, ValueError, KeyError) as e:
            out.append('GET /allocations failed: %s' % e)
        return out


def main():
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument('--api', required=True)
    ap.add_argument('--daemon-pid', type=int, required=True)
    ap.add_argument('--only', help='regular expression on the case name')
    ap.add_argument(
        '--upstream', action='store_true', help='the daemon is ipfs-cluster: leave out what only ingestd has'
    )
    ap.add_argument('--dialect', choices=['cluster', 'kubo'], default='cluster')
    ap.add_argument(
        '--restart',
        metavar='COMMAND',
        help='shell command that starts the daemon again after it died and prints its PID',
    )
    ap.add_argument('--limit', type=float, default=20, help='seconds one case may take to be answered')
    ap.add_argument('--memory-mib', type=int, default=512, help='growth of resident memory that counts as a failure')
    ap.add_argument('--header', action='append', default=[])
    ap.add_argument('--list', action='store_true')
    ap.add_argument('--json', action='store_true', help='one JSON object per case')
    args = ap.parse_args()
    if args.list:
        for _, name, expect, _, ours in CASES:
            print('%-7s %s%s' % (expect, name, '  (not in ipfs-cluster)' if ours else ''))
        return 0
    kubo = args.dialect == 'kubo'
    api = API(args.api, args.header, args.limit)
    t = Target(api, args.limit, '/api/v0/add?pin=true&progress=false' if kubo else '/add?name=bad-input')
    watch = Watch(api, args.daemon_pid, kubo)
    t.alive = lambda: watch.answers(2)
    watch.known = set(watch.pins())
    count, kinds, survived, died, peak = {'passed': 0, 'failed': 0, 'skipped': 0}, {}, 0, [], watch.memory
    for group, name, expect, run, ours in CASES:
        if args.only and not re.search(args.only, name):
            continue
        if ours and (args.upstream or kubo) or kubo and NOT_KUBO.match(name):
            count['skipped'] += 1
            continue
        start = time.monotonic()
        try:
            kind, why = judge(expect, run(t), 'call-head' in name)
        except OSError as e:
            kind, why = 'no-connection', 'cannot connect: %s' % e
        if kind == 'left':
            time.sleep(0.3)
        problems = ([why] if why else []) + watch.after(expect in ('valid', 'either') and kind == 'accepted')
        peak = max(peak, watch.resident())
        alive = watch.alive()
        survived += alive
        kinds[kind] = kinds.get(kind, 0) + 1
        verdict = 'failed' if problems else 'passed'
        count[verdict] += 1
        if args.json:
            print(
                json.dumps(
                    {
                        'group': group,
                        'name': name,
                        'expect': expect,
                        'outcome': kind,
                        'verdict': verdict,
                        'why': problems,
                        'alive': alive,
                        'seconds': round(time.monotonic() - start, 2),
                        'resident_mib': watch.resident(),
                    }
                )
            )
        elif problems:
            print('failed  %s (expects %s): %s' % (name, expect, '; '.join(problems)))
        sys.stdout.flush()
        if not alive:
            died.append(name)
            if not args.restart or not restart(watch, args.restart):
                print('the daemon died in case %s' % name)
                break
    time.sleep(2)
    files = watch.open_files()
    for bad, what in (
        (files > watch.files + 20, 'open files: %d before, %d after' % (watch.files, files)),
        (
            peak > watch.memory + args.memory_mib,
            'resident memory: %d MiB before, %d MiB at most after a case' % (watch.memory, peak),
        ),
    ):
        count['failed' if bad else 'passed'] += 1
        print(('failed  ' if bad else 'note    ') + what)
    print(
        'note    survived %d cases, died in %d%s; outcomes: %s'
        % (
            survived,
            len(died),
            ': ' + ', '.join(died) if died else '',
            ', '.join('%s %d' % k for k in sorted(kinds.items())),
        )
    )
    return acclib.report(*count.values())


def restart(watch, command):
    """Brings a dead daemon back, so that the remaining cases can be tried too."""
    watch.pid = int(subprocess.run(command, shell=True, capture_output=True, text=True).stdout.split()[-1])
    for _ in range(60):
        try:
            watch.answers(2)
            watch.known = set(watch.pins())
            return True
        except (OSError, HTTPError, ValueError):
            time.sleep(0.5)
    return False


if __name__ == '__main__':
    sys.exit(main())
