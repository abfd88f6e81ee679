"""`GET /ipfs`: plain bytes with ranges, blocks and archives, each verified here as a client would."""
import contextlib
import http.client
import json
import pathlib
import socket
import threading

import archives
from catalog import mark
from daemon import eventually, expect, resident_bytes
from fixtures import external_fixture
from forms import Entry, add, random_bytes
from standing import CORRUPTION, expects_errors
from wire import Exchange, query

MIB = 1 << 20


@mark('full')
def file_reads_answer_ranges(bench):
    content = random_bytes('ranges', 2_000_003)
    # Three levels of nodes, and chunks that no range below fits.
    options = dict(chunker='size-1021', max_file_links=40, shard_size=300_000)
    with bench.daemon() as daemon:
        root = add(daemon.api, [Entry('f', content)], **options).root
        expect(root, 'the upload failed')
        daemon.expect_reads(root, content)
        length = len(content)
        ranges = {
            'bytes=0-0': (0, 1), 'bytes=0-': (0, length), 'bytes=5-9': (5, 10), 'bytes=-5': (length - 5, length),
            'bytes=%d-' % (length - 1): (length - 1, length), 'bytes=1021-2041': (1021, 2042),
            'bytes=1000-99999999999': (1000, length), 'bytes=-99999999999': (0, length)}
        for _ in range(40):
            first = bench.random.randrange(length)
            last = min(length - 1, first + bench.random.choice((0, 1, 1020, 1021, 50_000, 1_000_000)))
            ranges['bytes=%d-%d' % (first, last)] = (first, last + 1)
        for field, (start, end) in ranges.items():
            answer = daemon.api.get('/ipfs/' + root, ('Range', field))
            expect(answer.status == 206, '%s: %d', field, answer.status)
            told = answer.headers.get('content-range')
            expect(told == 'bytes %d-%d/%d' % (start, end - 1, length), '%s: Content-Range is %s', field, told)
            expect(answer.body == content[start:end], '%s: %d bytes that are not the ones asked for', field, len(answer.body))
        for field in ('bytes=%d-' % length, 'bytes=99999999999-', 'bytes=-0'):
            answer = daemon.api.get('/ipfs/' + root, ('Range', field))
            expect(answer.status == 416, '%s: %s', field, answer.status)
            told = answer.headers.get('content-range')
            expect(told == 'bytes */%d' % length, '%s: a 416 with Content-Range %s', field, told)
        for field in ('bytes=0-1,5-6', 'lines=1-2', 'bytes=x-y', 'bytes='):
            answer = daemon.api.get('/ipfs/' + root, ('Range', field))
            expect((answer.status, answer.body) == (200, content), '%s: %d, %d bytes', field, answer.status, len(answer.body))


def random_ranges_are_those_of_the_source(bench):
    content, count = random_bytes('many ranges', 48 << 20), bench.options.ranges
    with bench.daemon() as daemon:
        root = add(daemon.api, [Entry('f', content)], chunker='size-65537', max_file_links=11, shard_size=9_000_000).root
        with contextlib.closing(http.client.HTTPConnection(daemon.api.host, daemon.api.port, timeout=60)) as connection:
            for _ in range(count):
                first = bench.random.randrange(len(content))
                last = min(len(content) - 1, first + int(bench.random.expovariate(1 / bench.random.choice((1, 10_000, 200_000)))))
                connection.request('GET', '/ipfs/' + root, headers={'Range': 'bytes=%d-%d' % (first, last)})
                answer = connection.getresponse()
                expect((answer.status, answer.read()) == (206, content[first:last + 1]), 'bytes %d to %d are others', first, last)
    bench.note = '%d ranges' % count


def archives_have_the_blocks_of_the_published_vectors(bench):
    inputs = pathlib.Path(__file__).resolve().parents[2] / 'VectorInputs'
    vectors = json.loads((inputs / 'Vectors' / 'gateway.json').read_text())['vectors']
    with bench.daemon() as daemon:
        for fixture in {vector['fixture'] for vector in vectors}:
            added = add(daemon.api, [Entry('archive', external_fixture(fixture))], format='car')
            expect(added.root, '%s is not taken: %s', fixture, added)
        for vector in vectors:
            request, wanted = vector['request'], vector['expect']
            answer = daemon.api.get(query(request['path'], **request['query']))
            expect((answer.status, answer.cut) == (wanted['status'], None), '%s: %s', vector['name'], answer.cut or answer)
            blocks = [archives.text_of_cid(cid) for _, cid, _ in archives.read_carv1(answer.body)[1]]
            expect(len(blocks) == wanted['n_blocks'], '%s: %d blocks', vector['name'], len(blocks))
            expect(wanted['blocks_in_order'] in (None, blocks), '%s: %s', vector['name'], blocks)
    bench.note = '%d vectors' % len(vectors)


@mark('ci')
def files_come_with_the_type_that_their_name_says(bench):
    with bench.daemon() as daemon:
        root = add(daemon.api, [Entry('d', kind='directory'), Entry('d/page.HTML', b'<script>'), Entry('d/data', b'?')]).root
        for path, kind, disposition in (
                ('/page.HTML', 'text/html; charset=utf-8', None), ('/data', 'application/octet-stream', None),
                ('/data?filename=a%22%0Ab.txt', 'text/plain; charset=utf-8', 'inline; filename="ab.txt"'),
                ('/page.HTML?download=true', 'text/html; charset=utf-8', 'attachment'),
                ('?format=car', 'application/vnd.ipld.car; version=1; order=dfs; dups=n', 'attachment; filename="%s.car"' % root)):
            headers = daemon.api.get('/ipfs/' + root + path).headers
            told = headers.get('content-type'), headers.get('content-disposition'), headers.get('content-security-policy')
            expect(told == (kind, disposition, 'sandbox'), '%s: %s', path, told)


@mark('ci')
def known_content_is_not_sent_again(bench):
    with bench.daemon() as daemon:
        root = add(daemon.api, [Entry('d', kind='directory'), Entry('d/f', b'content')]).root
        for path in (root + '/f', root, root + '/f?format=raw', root + '?format=car'):
            answer = daemon.api.get('/ipfs/' + path)
            tag = answer.headers.get('etag')
            expect(answer.status == 200 and tag, '%s: %d without ETag', path, answer.status)
            weak = tag if tag.startswith('W/') else 'W/' + tag
            for field in (tag, weak, '"other", ' + tag, '*'):
                again = daemon.api.get('/ipfs/' + path, ('If-None-Match', field))
                expect((again.status, again.body) == (304, b''), '%s with %s: %d', path, field, again.status)
                expect(again.headers.get('etag') == tag, '%s: a 304 with ETag %s', path, again.headers.get('etag'))
            other = daemon.api.get('/ipfs/' + path, ('If-None-Match', '"other"'))
            expect((other.status, other.body) == (200, answer.body), '%s with another tag: %d', path, other.status)
        tag = daemon.api.get('/ipfs/' + root + '/f').headers['etag']
        for condition, told in (tag, (206, b'on')), ('"other"', (200, b'content')):
            part = daemon.api.get('/ipfs/' + root + '/f', ('Range', 'bytes=1-2'), ('If-Range', condition))
            expect((part.status, part.body) == told, 'a range if it is still %s: %s', condition, part)
        tags = {daemon.api.get('/ipfs/' + path).headers['etag'] for path in (
            root, root + '?format=raw', root + '?format=car', root + '?format=car&dag-scope=block', root + '/f')}
        expect(len(tags) == 5, 'different forms share entity tags: %s', tags)


@mark('ci')
def what_was_removed_is_not_confirmed(bench):
    with bench.daemon() as daemon:
        root = add(daemon.api, [Entry('f', b'soon gone')]).root
        known = [('If-None-Match', '"%s"' % root)]
        expect(daemon.api.request('GET', '/ipfs/' + root, known).status == 304, 'what is there is sent again')
        daemon.unpin(root)
        eventually(lambda: daemon.api.request('GET', '/ipfs/' + root, known).status == 404, 'it is still confirmed')


@mark('ci')
def the_query_goes_before_what_is_accepted(bench):
    car = 'application/vnd.ipld.car'
    with bench.daemon() as daemon:
        path = '/ipfs/' + add(daemon.api, [Entry('f', b'in any form')]).root
        for query, accept, wanted in (
                ('?format=raw', car + '; version=2', 'application/vnd.ipld.raw'),
                ('', '%s; version=2, %s; version=1' % (car, car), car), ('', car + ';q=0, application/vnd.ipld.raw', 'application/vnd.ipld.raw')):
            answer = daemon.api.request('GET', path + query, [('Accept', accept)])
            expect(answer.status == 200 and answer.headers['content-type'].startswith(wanted), '%s %s: %s', query, accept, answer)
        expect(daemon.api.request('GET', path, [('Accept', car + '; version=2')]).status == 406, 'a version that there is not')
        expect(daemon.api.get(path + '/below').status == 404, 'there is something below a file')
        name = daemon.api.get(path + '?filename=%D1%82%D0%B5.txt').headers['content-disposition']
        expect(name == """inline; filename="__.txt"; filename*=UTF-8''%D1%82%D0%B5.txt""", 'a name that is not ASCII: %s', name)


@mark('ci')
def a_former_version_of_http_is_understood(bench):
    """Load balancers look with it whether a service lives."""
    with bench.daemon() as daemon:
        root = add(daemon.api, [Entry('f', b'for old clients')]).root
        for head in 'GET /readyz HTTP/1.0\r\n\r\n', 'GET /ipfs/%s HTTP/1.0\r\n\r\n' % root, 'GET /pins HTTP/1.1\r\nHost: localhost\r\nConnection: Close\r\n\r\n':
            with daemon.api.connect() as connection:
                connection.settimeout(30)
                connection.sendall(head.encode())
                answer = b''.join(iter(lambda: connection.recv(65536), b''))
            expect(b' 200 ' in answer[:20], '%s: %s', head, answer)
            expect('HTTP/1.1' in head or b'chunked' not in answer, 'HTTP/1.0 has no chunks: %s', answer)


@mark('full')
def slow_readers_together_hold_little(bench):
    """Many clients that take nothing: their answers begin, and wait."""
    content = random_bytes('slow', 64 * MIB)
    with bench.daemon() as daemon, contextlib.ExitStack() as readers:
        # In large blocks, of which each reader could have several at hand.
        root = add(daemon.api, [Entry('f', content)], chunker='size-1048576').root
        path = '/ipfs/' + root
        for _ in range(100):
            readers.enter_context(Exchange(daemon.api, 'GET', path))
        daemon.expect_reads(root, content)
        memory = resident_bytes(daemon.process.pid) / MIB
        expect(memory < 750, '100 readers that take nothing hold %d MiB', memory)
        bench.note = '%d MiB' % memory


@mark('full')
def a_root_is_read_while_it_is_added_again_in_other_shards(bench):
    files = [Entry('d/f%d' % number, random_bytes('again %d' % number, 20_000)) for number in range(50)]
    failures, count, ends = [], 0, threading.Event()

    def read():
        nonlocal count
        while not ends.is_set():
            for entry in files:
                answer = daemon.api.request('GET', '/ipfs/' + root + entry.path[1:])
                count += 1
                if answer.status != 200 or answer.body != entry.content:
                    failures.append('%s: %s' % (entry.path, answer))
    with bench.daemon() as daemon:
        root = add(daemon.api, files, shard_size=200_000).root
        reader = threading.Thread(target=read)
        reader.start()
        try:
            for number in range(30):
                expect(add(daemon.api, files, shard_size=200_000 + 50_000 * (number % 3)).root == root, 'another root')
        finally:
            ends.set()
            reader.join()
        expect(not failures, '%d of %d reads failed: %s', len(failures), count, failures[:1])
        bench.note = '%d reads' % count


@mark('ci')
def nothing_follows_an_answer_to_head(bench):
    """Also to one that is an error; the next answer on the connection would begin with it."""
    with bench.daemon() as daemon, socket.create_connection((daemon.api.host, daemon.api.port), 10) as connection:
        for path in '/uploads/' + '0' * 32, '/nothing', '/id':
            connection.sendall(daemon.api.head('HEAD', path, keeps_open=True))
            answer = b''
            while b'\r\n\r\n' not in answer:
                answer += connection.recv(65536)
            expect(answer.startswith(b'HTTP/1.1 ') and answer.endswith(b'\r\n\r\n') and b'chunked' not in answer,
                   'HEAD %s: %r', path, answer)


@mark('ci')
def head_tells_what_get_would_send(bench):
    with bench.daemon() as daemon:
        root = add(daemon.api, [Entry('d', kind='directory'), Entry('d/f', random_bytes('head', 600_000))]).root
        missing = root[:-1] + ('x' if root[-1] != 'x' else 'y')
        for path in (root + '/f', root + '/f?format=raw', root, root + '/nothing', missing):
            get, head = daemon.api.get('/ipfs/' + path), daemon.api.request('HEAD', '/ipfs/' + path)
            expect(head.status == get.status, '%s: HEAD %d, GET %d', path, head.status, get.status)
            expect(head.body == b'', '%s: HEAD has a body', path)
            for name in ('etag', 'content-type', 'accept-ranges'):
                expect(head.headers.get(name) == get.headers.get(name), '%s: %s differs', path, name)
        length = daemon.api.request('HEAD', '/ipfs/%s/f' % root).headers.get('content-length')
        expect(length == '600000', 'HEAD says the file has %s bytes', length)


def raw_and_car_answers_verify(bench):
    content = random_bytes('archive', 1_000_000)
    with bench.daemon() as daemon:
        root = add(
            daemon.api, [Entry('d', kind='directory'), Entry('d/one', content), Entry('d/two', content[:300_000]),
                         Entry('d/inner', kind='directory'), Entry('d/inner/three', b'three')], shard_size=400_000).root
        raw = daemon.api.get('/ipfs/%s?format=raw' % root)
        expect(raw.headers.get('content-type') == 'application/vnd.ipld.raw', 'raw is %s', raw.headers.get('content-type'))
        archives.require_block_matches(archives.cid_from_text(root), raw.body)

        def car(path):
            answer = daemon.api.get('/ipfs/' + path)
            expect(answer.status == 200 and not answer.cut, '%s: %s', path, answer.cut or answer)
            kind = answer.headers.get('content-type', '')
            expect(kind.startswith('application/vnd.ipld.car'), '%s is %s', path, kind)
            roots, sections = archives.read_carv1(answer.body)
            return roots, {cid: block for _, cid, block in sections}, [cid for _, cid, _ in sections]

        roots, blocks, order = car(root + '?format=car')
        binary = archives.cid_from_text(root)
        expect(roots == [binary], 'the CAR has other roots')
        expect(order[0] == binary and len(order) == len(set(order)), 'the CAR is not in depth-first order, each block once')
        wanted, reached = [binary], set()
        while wanted:
            cid = wanted.pop()
            expect(cid in blocks, '%s is not in the CAR', archives.text_of_cid(cid))
            reached.add(cid)
            wanted += archives.links_of(cid, blocks[cid])
        expect(reached == set(blocks), 'the CAR holds blocks that do not belong to the root')
        one = archives.dag_pb_links(blocks[binary])[1]      # inner, one, two
        expect(archives.file_bytes(one, blocks) == content, 'the file in the CAR is not the one uploaded')

        _, blocks, order = car(root + '/one?format=car&dag-scope=entity')
        expect(order[0] == binary, 'the CAR of a path does not begin with the blocks on the way')
        expect(archives.file_bytes(one, blocks) == content, 'the file in the CAR of its path is not the one uploaded')
        _, blocks, _ = car(root + '?format=car&dag-scope=block')
        expect(list(blocks) == [binary], 'dag-scope=block gave %d blocks', len(blocks))
        _, blocks, _ = car(root + '/one?format=car&dag-scope=entity&entity-bytes=300000:300001')
        expect(len(blocks) == 3, 'two bytes of one chunk took %d blocks, not directory, file node and leaf', len(blocks))


@expects_errors(CORRUPTION)
def a_damaged_block_is_never_sent_as_good(bench):
    content = random_bytes('damage', 1_500_000)
    with bench.daemon() as daemon:
        root = add(daemon.api, [Entry('f', content)], shard_size=400_000).root
        daemon.stop()
        path = daemon.shard_paths[bench.random.randrange(2)]
        data = bytearray(path.read_bytes())
        data[200_000] ^= 1
        path.write_bytes(data)
        daemon.start()
        answer = daemon.api.get('/ipfs/' + root)
        expect(answer.status >= 500 or answer.cut, 'a damaged file was sent as if whole: %d, %d bytes', answer.status, len(answer.body))
        if answer.status == 200:
            expect(content.startswith(answer.body), 'damaged bytes were sent before the connection was cut')
        expect('corrupt' in daemon.api.get('/metrics').body.decode(), 'the metrics do not know of damage')
        # An answer of HTTP/1.0 ends with its connection, so one that is cut must end in another way.
        with daemon.api.connect() as connection:
            connection.settimeout(30)
            connection.sendall(b'GET /ipfs/%s?format=car HTTP/1.0\r\n\r\n' % root.encode())
            try:
                got = b''.join(iter(lambda: connection.recv(65536), b''))
            except ConnectionResetError:
                got = None
        expect(got is None, 'a part of an archive looks whole: %d bytes', len(got or b''))


CHECKS = [
    file_reads_answer_ranges, random_ranges_are_those_of_the_source, archives_have_the_blocks_of_the_published_vectors,
    files_come_with_the_type_that_their_name_says, known_content_is_not_sent_again, nothing_follows_an_answer_to_head,
    what_was_removed_is_not_confirmed, the_query_goes_before_what_is_accepted, a_former_version_of_http_is_understood,
    slow_readers_together_hold_little, a_root_is_read_while_it_is_added_again_in_other_shards,
    head_tells_what_get_would_send, raw_and_car_answers_verify, a_damaged_block_is_never_sent_as_good]
