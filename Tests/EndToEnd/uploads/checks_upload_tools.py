"""Uploads as other tools send them: CARs, Kubo's add and dag import, and tus clients."""
import contextlib
import shutil
import signal

from archives import DAG_CBOR, RAW, block_of, text_of_cid, write_varint
from catalog import mark
from durability.checks_disk import debug_daemon
from ipfs.checks_kubo import Kubo
from uploads.checks_resume import Resumable
from datasets.checks_reuse import blocks_of, expect_error
from daemon import CheckFailed, eventually, expect
from forms import Entry, Form, add, random_bytes
from standing import ANY_ERROR, expects_errors
from wire import API, WireError

TUS = ('Tus-Resumable', '1.0.0')


def links(*blocks):
    return bytes([0x80 + len(blocks)]) + b''.join(b'\xd8\x2a\x58\x25\x00' + cid for cid, _ in blocks)


def car(roots, blocks):
    frames = [b'\xa2\x65roots' + links(*roots) + b'\x67version\x01', *(cid + data for cid, data in blocks)]
    return b''.join(write_varint(len(frame)) + frame for frame in frames)


ONE, TWO, THREE = (block_of(RAW, text) for text in (b'one', b'two', b'three'))
FIRST, SECOND = block_of(DAG_CBOR, links(ONE, TWO)), block_of(DAG_CBOR, links(TWO, THREE))


def add_cars(api, *cars, **parameters):
    return add(api, [Entry(f'{number}.car', data) for number, data in enumerate(cars)], format='car', **parameters)


def every_root_of_several_cars_is_pinned(bench):
    first, second = text_of_cid(FIRST[0]), text_of_cid(SECOND[0])
    with bench.daemon() as daemon:
        pieces = [car([], [SECOND, ONE]), car([FIRST, SECOND], [FIRST, TWO]), car([FIRST], [THREE])]
        expect_error(add_cars(daemon.api, *pieces[:2]).answer, 400, 'bad-car')
        expect_error(add_cars(daemon.api, pieces[0][:-1], *pieces[1:]).answer, 400, 'bad-car')
        daemon.expect_empty()
        added = add_cars(daemon.api, *pieces, name='data')
        expect([line['cid'] for line in added.lines] == [second, first], '%s', added)
        expect({cid: pin['name'] for cid, pin in daemon.pins().items()} == {first: 'data', second: ''}, 'other pins')
        daemon.unpin(first)
        expect(blocks_of(daemon.restart(), second) == dict([SECOND, TWO, THREE]), 'the second root is incomplete')

        # TWO and THREE come from the pinned root.
        response = Resumable(daemon, format='car').patch(0, car([FIRST, THREE], [FIRST, ONE]), is_last=True)
        expect(response.json.get('other_roots') == [text_of_cid(THREE[0])], '%s', response)
        daemon.unpin(second)
        expect(blocks_of(daemon.restart(), first) == dict([FIRST, ONE, TWO]), 'a stored block was not kept')
        for root in daemon.pins():
            daemon.unpin(root)
        daemon.expect_empty()


@expects_errors(ANY_ERROR)
@mark('full')
def a_power_cut_pins_all_roots_of_a_car_or_none(bench):
    archive = car([FIRST, SECOND, THREE], [FIRST, SECOND, ONE, TWO, THREE])
    dags = {text_of_cid(dag[0][0]): dict(dag) for dag in ([FIRST, ONE, TWO], [SECOND, TWO, THREE], [THREE])}
    saved, undo, log = (bench.directory / name for name in ('saved', 'undo', 'points'))
    with bench.daemon() as daemon:
        upload = Resumable(daemon, format='car', shard_size=100)
        expect(upload.patch(0, archive).status == 204, 'the CAR was rejected')
    shutil.copytree(daemon.directory, saved)
    daemon.program = str(debug_daemon(bench))
    seam = {'INGESTD_DISK_ROOT': str(daemon.directory), 'INGESTD_DISK_UNDO': str(undo)}

    def commit(**variables):
        """Returns the number of disk changes that preceded the request."""
        for directory in daemon.directory, undo:
            shutil.rmtree(directory, ignore_errors=True)
        shutil.copytree(saved, daemon.directory)
        undo.mkdir()
        log.write_text('')
        daemon.environment = seam | variables | {'INGESTD_DISK_POINTS': str(log)}
        try:
            daemon.start()
        except CheckFailed:
            # The first scrub may reach the point of the power cut before the daemon listens.
            if not variables or daemon.wait() != -signal.SIGKILL:
                raise
            return None
        startup = len(log.read_text().splitlines())
        with contextlib.suppress(WireError):
            upload.patch(len(archive), b'', is_last=True)
        return startup

    startup = commit()
    daemon.kill()
    outcomes = []
    for point in log.read_text().splitlines()[startup:]:
        bench.note = point
        commit(INGESTD_DISK_FAULT='lost@' + point)
        daemon.kill()
        daemon.environment = {}
        pinned = set(daemon.start().pins())
        expect(pinned in (set(), set(dags)), 'only these roots are pinned: %s', pinned)
        outcomes.append(bool(pinned))
        if not pinned:
            expect(upload.patch(len(archive), b'', is_last=True).status == 200, 'the upload cannot resume')
        for root, blocks in dags.items():
            expect(blocks_of(daemon, root) == blocks, 'the blocks of %s differ', root)
            daemon.unpin(root)
        daemon.expect_empty()
        daemon.kill()
    bench.note = f'{outcomes.count(False)} power cuts before the commit, {outcomes.count(True)} after it'
    expect(set(outcomes) == {False, True}, bench.note)


@expects_errors(ANY_ERROR)
def stored_blocks_complete_a_car_only_with_access(bench):
    tokens = bench.directory / 'tokens'
    tokens.write_text(f'{"r" * 32} read,ingest\n{"w" * 32} ingest\n')
    tokens.chmod(0o600)
    with bench.daemon(environment={'INGESTD_API_TOKEN_FILE': str(tokens)}) as daemon:
        reader, writer = (
            API(daemon.api.host, daemon.api.port, [('Authorization', 'Bearer ' + letter * 32)]) for letter in 'rw')
        add_cars(reader, car([TWO], [TWO]))
        expect_error(add_cars(writer, car([FIRST], [FIRST, ONE])).answer, 400, 'bad-car')
        expect(add_cars(reader, car([FIRST], [FIRST, ONE])).root, 'a readable block was not used')


@expects_errors(ANY_ERROR)
@mark('ci')
def kubo_adds_and_imports_several_roots(bench):
    kubo, paths = Kubo(bench), [bench.directory / name for name in ('a', 'd', 'z')]
    paths[1].mkdir()
    for path, size in (paths[0], 5), (paths[1] / 'f', 1_500_000), (paths[2], 0):
        path.write_bytes(random_bytes('kubo', size))
    words = ['add', '-r', '--progress=false', '--cid-base=base36', *map(str, paths)]
    with bench.daemon() as daemon:
        remote = f'--api=/ip4/{daemon.api.host}/tcp/{daemon.api.port}'
        expect(kubo.run(remote, *words) == kubo.run('--offline', *words), 'the output of add differs')
        expect(len(daemon.pins()) == 3, 'pins: %s', list(daemon.pins()))
        paths[0].write_bytes(car([FIRST], [FIRST, ONE]))
        paths[2].write_bytes(car([SECOND], [SECOND, TWO, THREE]))
        words = ['dag', 'import', '--stats', str(paths[0]), str(paths[2])]
        outputs = [sorted(kubo.run(option, *words).splitlines()) for option in (remote, '--offline')]
        expect(outputs[0] == outputs[1], 'the output of dag import differs: %s', outputs)
        form = Form([Entry('a', b'1'), Entry('b', b'2')])
        expect_error(daemon.api.request('POST', '/add', [form.header], form.bytes), 400, 'several-roots')


@expects_errors(ANY_ERROR)
def tus_clients_can_retry_and_terminate(bench):
    headers = [TUS, ('Upload-Length', '1'), ('Content-Type', 'application/offset+octet-stream')]
    with bench.daemon(environment={'INGESTD_API_MAX_UPLOADS': '1'}) as daemon:
        api = daemon.api
        for field in ('Upload-Concat', 'partial'), ('Upload-Checksum', 'sha1 AAAA'):
            expect_error(api.request('POST', '/uploads', [*headers, field], b'x'), 400, 'bad-request')
        done = api.request('POST', '/uploads', headers, b'x').headers
        statuses = [api.request(method, done['location'], [TUS]).status for method in ('DELETE', 'HEAD')]
        expect(statuses == [204, 410] and done['upload-root'] in daemon.pins(), 'termination: %s', statuses)

        upload = Resumable(daemon, [('Content-Disposition', 'attachment; filename="d/a.txt"')])
        api.request('PATCH', upload.path, [('Upload-Draft-Interop-Version', '5'), ('Upload-Offset', '0')], b'a')
        expect(api.get(upload.path).headers.get('upload-offset') == '1', 'GET has no offset')
        with upload.begin_patch(1, 2, is_last=True) as exchange:
            exchange.send(b'b')
            eventually(lambda: b'\ningestd_uploads_active 1\n' in api.get('/metrics').body, 'the upload is idle')
            expect_error(api.request('POST', '/uploads', headers, b'y'), 503, 'unavailable')
            exchange.send(b'c')
            expect(exchange.answer().json['name'] == 'a.txt', 'the file name is ignored')
        expect('upload-limit' in api.request('HEAD', upload.path).headers, 'HEAD has no limit')


CHECKS = [
    every_root_of_several_cars_is_pinned, a_power_cut_pins_all_roots_of_a_car_or_none,
    stored_blocks_complete_a_car_only_with_access, kubo_adds_and_imports_several_roots,
    tus_clients_can_retry_and_terminate]
