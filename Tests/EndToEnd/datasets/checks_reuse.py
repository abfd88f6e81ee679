"""Uploads with a base over HTTP: what is stored, who may reuse it, and how they resume."""
import archives
from catalog import mark
from uploads.checks_resume import Resumable
from client import Client
from cluster import Cluster, copies, dataset, entries
from daemon import eventually, expect
from forms import Entry, Form, add, random_bytes
from wire import API, query

KIB = 1 << 10
SHARD_BYTES = 100 * KIB


def first_version(seed='first', count=16, size=20 * KIB):
    """With the default size, four files fill a shard."""
    return dataset(seed, *[size] * count)


def edited(files, seed, numbers):
    return files | {f'file-{n}': random_bytes(f'{seed} {n}', len(files[f'file-{n}'])) for n in numbers}


def upload(api, files, **parameters):
    """The root line of the response."""
    added = add(api, entries(files), **{'shard_size': SHARD_BYTES, 'cid_version': 1, **parameters})
    expect(added.root, 'the upload failed: %s', added)
    return added.lines[-1]


def expect_files(daemon, root, files):
    for name, content in files.items():
        daemon.expect_reads(f'{root}/{name}', content)


def expect_error(response, status, code):
    expect(response.status == status and response.json['type'].endswith(code), 'expected %s: %s', code, response)


def blocks_of(daemon, root):
    _, sections = archives.read_carv1(daemon.read_back(f'{root}?format=car'))
    return {cid: block for _, cid, block in sections}


def partial_car(root, blocks):
    header = b'\xa2\x65roots\x81\xd8\x2a\x58\x25\x00' + archives.cid_from_text(root) + b'\x67version\x01'
    frames = [header, *(cid + block for cid, block in blocks.items())]
    return b''.join(archives.write_varint(len(frame)) + frame for frame in frames)


def missing_from(daemon, base, blocks):
    body = daemon.api.get(f'/bases/{base}/blocks').body
    keys = {body[start:start + 32] for start in range(0, len(body), 32)}
    return {cid: block for cid, block in blocks.items() if cid[-32:] not in keys}


def a_version_needs_capacity_for_new_blocks_only(bench):
    old = first_version(size=200 * KIB)
    new = edited(old, 'second', [3])
    with bench.daemon('--capacity', '5MiB', '--headroom', '0') as daemon:
        base = upload(daemon.api, old, name='data', shard_size='100MiB')['cid']
        expect(add(daemon.api, entries(new)).answer.status == 507, 'a second full copy fits')
        line = upload(daemon.api, new, base='data', shard_size='100MiB')
        expect(line['reused_bytes'] == 3000 * KIB and line['stored_bytes'] < 202 * KIB, '%s', line)
        expect(upload(daemon.api, new, base=line['cid'])['stored_bytes'] == 0, 'an unchanged tree was stored')
        daemon.unpin(base)
        expect_files(daemon.restart(), line['cid'], new)
        daemon.unpin(line['cid'])
        daemon.expect_empty()


def a_partial_car_commits_only_when_complete(bench):
    old = first_version()
    new = edited(old, 'second', [0, 9])
    with bench.daemon() as daemon:
        root = upload(daemon.api, new, chunker='size-8192')['cid']
        blocks = blocks_of(daemon, root)
        daemon.unpin(root)
        base = upload(daemon.api, old, chunker='size-8192')['cid']
        missing = missing_from(daemon, base, blocks)
        expect(len(missing) == 9, '%d blocks are missing, not a directory and two files', len(missing))
        for omitted in list(missing)[:3]:
            car = partial_car(root, {cid: block for cid, block in missing.items() if cid != omitted})
            rejected = Resumable(daemon, format='car', base=base).patch(0, car, is_last=True)
            expect_error(rejected, 409, 'base-block-missing')
        expect(not daemon.api.get_lines('/uploads'), 'a rejected upload stays open')

        car, resumable = partial_car(root, missing), Resumable(daemon, format='car', base=base)
        resumable.patch(0, car[:30_000])
        daemon.unpin(base)
        daemon.kill()
        daemon.start()
        response = resumable.patch(30_000, car[30_000:], is_last=True)
        expect(response.json.get('stored_bytes') == sum(map(len, missing.values())), '%s', response)
        expect(blocks_of(daemon, root) == blocks, 'the version has other blocks')
        expect(Resumable(daemon, format='car', base=root).send(partial_car(root, {})) == root, 'another root')
        expect_files(daemon, root, new)
        daemon.unpin(root)
        daemon.expect_empty()


def links_are_checked_in_blocks_outside_the_skeleton(bench):
    with bench.daemon() as daemon:
        root, car = archives.archive_of_records([b'one', b'two'])
        Resumable(daemon, format='car', shard_size=85).send(car)
        blocks = blocks_of(daemon, root)
        parent, car = archives.archive_of_blocks(
            archives.block_of(archives.DAG_CBOR, b'\x81\xd8\x2a\x58\x25\x00' + archives.cid_from_text(root)))
        Resumable(daemon, format='car', base=root).send(car)
        daemon.unpin(root)
        daemon.expect_agreement()
        expect(blocks.items() < blocks_of(daemon, parent).items(), 'blocks below a dag-cbor node are lost')

        # The base holds a file node as the content of a raw block, without the node's children.
        file, car = archives.archive_of_file(b'abcdef', 3)
        base = add(daemon.api, [Entry('node', archives.read_carv1(car)[1][0][2])], cid_version=1).root
        rejected = Resumable(daemon, format='car', base=base).patch(0, partial_car(file, {}), is_last=True)
        expect_error(rejected, 409, 'base-block-missing')


def a_base_needs_access_and_counts_once_against_a_quota(bench):
    tokens = bench.directory / 'tokens'
    scopes = {'r': 'admin', 'a': 'ingest quota=400KiB', 'b': 'ingest', 'c': 'read,ingest quota=100KiB'}
    tokens.write_text(''.join(f'{letter * 32} {scope}\n' for letter, scope in scopes.items()))
    tokens.chmod(0o600)
    headers = {letter: [('Authorization', 'Bearer ' + letter * 32)] for letter in scopes}
    with bench.daemon(environment={'INGESTD_API_TOKEN_FILE': str(tokens)}, headers=headers['r']) as daemon:
        owner, writer, reader = (API(daemon.api.host, daemon.api.port, headers[letter]) for letter in 'abc')
        old = first_version()
        base = upload(owner, old, name='data')['cid']
        for reference, status, code in (base, 403, 'forbidden'), ('data', 404, 'pin-not-found'):
            expect_error(writer.request('POST', query('/uploads', base=reference)), status, code)
            expect_error(writer.get(f'/bases/{reference}/blocks'), status, code)
        expect(reader.get_json('/bases/data') == {'root': base, 'complete': True}, 'the name is not resolved')
        upload(owner, edited(old, 'small', [1]), base='data')
        for api, numbers in (owner, range(4)), (reader, [1]):
            added = add(api, entries(edited(old, 'large', numbers)), base=base, cid_version=1)
            expect('quota' in str(added), 'the quota is not enforced: %s', added)


@mark('full')
def resume_repeats_its_decisions_after_shards_return(bench):
    old = first_version()
    new = edited(old, 'second', [15])
    with Cluster(bench, peers=2) as cluster:
        first, second = cluster.peers
        base = upload(first.api, old, **copies(1))['cid']
        expect(first.shard_paths and second.shard_paths, 'the base is on one peer')
        second.stop()
        eventually(lambda: not first.api.get_json('/bases/' + base)['complete'], 'offline shards are reusable')
        form = Form(entries(new))
        resumable = Resumable(
            first, [form.header], format='multipart', base=base, cid_version=1, shard_size=SHARD_BYTES, **copies(1))
        resumable.patch(0, form.bytes[:250_000])
        first.kill()
        cluster.start()
        line = resumable.patch(250_000, form.bytes[250_000:], is_last=True).json
        expect(line.get('stored_bytes', 0) > 80 * KIB and line['reused_bytes'] > 0, '%s', line)
        expect_files(second, line['cid'], new)

        # A version with more replicas commits only after its reused shards have them.
        newest = edited(old, 'third', [2])
        root = upload(first.api, newest, base=base, **copies(2))['cid']
        second.kill()
        expect_files(first, root, newest)


@mark('full')
def coded_uploads_resume_and_serve_as_a_base(bench):
    old = first_version(size=100 * KIB)
    new = edited(old, 'second', [1, 6, 11])
    with Cluster(bench, peers=3, environment={'INGESTD_CLUSTER_ERASURE': '2+1'}) as cluster:
        first = cluster.peers[0]
        expect('host' in first.api.request('POST', '/uploads?erasure=4+2').json['message'], 'unclear error')
        form = Form(entries(old))
        resumable = Resumable(first, [form.header], format='multipart', cid_version=1, shard_size='512KiB')
        resumable.patch(0, form.bytes[:750_000])
        first.kill()
        cluster.start()
        base = resumable.patch(750_000, form.bytes[750_000:], is_last=True).json['cid']
        line = upload(first.api, new, base=base, shard_size='512KiB')
        expect(line['reused_bytes'] == 1300 * KIB, '%s', line)
        first.unpin(base)
        Client(bench, first.api).run('compact', '--all')
        cluster.expect_agreement()
        stored = sum(sum(peer.shard_files().values()) for peer in cluster.peers)
        expect(1.5 < stored / (1600 * KIB) < 1.55, 'the fragments have %d bytes', stored)
        first.kill()
        cluster.expect_reads(line['cid'], new)


CHECKS = [
    a_version_needs_capacity_for_new_blocks_only, a_partial_car_commits_only_when_complete,
    links_are_checked_in_blocks_outside_the_skeleton, a_base_needs_access_and_counts_once_against_a_quota,
    resume_repeats_its_decisions_after_shards_return, coded_uploads_resume_and_serve_as_a_base]
