"""Content negotiation and dag-cbor paths on the gateway, and the Kubo RPC commands that read content."""
import gzip
import subprocess

from archives import archive_of_blocks, block_of, read_carv1, text_of_cid
from catalog import mark
from reads.checks_index import tree, untar, upload
from ipfs.checks_kubo import KUBO, Kubo
from daemon import expect
from forms import Entry, add
from packages import conda_program

RAW, CAR, CBOR = ('application/vnd.ipld.' + name for name in ('raw', 'car', 'dag-cbor'))


def link(block):
    return b'\xd8\x2a\x58\x25\x00' + block[0]


def add_records(daemon):
    """Stores {"a": [1, {"b": INNER}], "n": 7}, where INNER links to {"c": LEAF}. Returns the three CIDs."""
    leaf = block_of(0x55, b'leaf')
    inner = block_of(0x71, b'\xa1\x61c' + link(leaf))
    top = block_of(0x71, b'\xa2\x61a\x82\x01\xa1\x61b' + link(inner) + b'\x61n\x07')
    added = add(daemon.api, [Entry('archive', archive_of_blocks(top, inner, leaf)[1])], format='car')
    expect(added.root, 'the upload failed: %s', added)
    return [text_of_cid(block[0]) for block in (top, inner, leaf)]


@mark('ci')
def paths_lead_through_dag_cbor(bench):
    with bench.daemon() as daemon:
        top, inner, leaf = add_records(daemon)
        answer = daemon.api.get(f'/ipfs/{top}/a/1/b/c')
        expect(answer.body == b'leaf', '%s', answer)
        expect(answer.headers['x-ipfs-roots'].split(',') == [top, top, top, inner, leaf], '%s', answer.headers)
        for path, wanted in ('a/1/b/c', [top, inner, leaf]), ('n', [top]):
            sections = read_carv1(daemon.read_back(f'{top}/{path}?format=car&dag-scope=block'))[1]
            expect([text_of_cid(cid) for _, cid, _ in sections] == wanted, 'the CAR of %s has other blocks', path)
        for path, status in ('x', 404), ('a/2', 404), ('a/-1', 404), ('n/x', 404), ('a/1/b/c/d', 404), ('n', 400):
            answer = daemon.api.get(f'/ipfs/{top}/{path}')
            expect(answer.status == status, '%s: %s', path, answer)


@mark('ci')
def the_gateway_negotiates_formats_and_validates_parameters(bench):
    with bench.daemon() as daemon:
        top, _, leaf = add_records(daemon)
        for path, accept, kind, location in (
                (leaf, f'{RAW};q=0.1, {CAR}', CAR, '?format=car'), (leaf, f'{CAR};q=0.5, {RAW}', RAW, '?format=raw'),
                (leaf, CAR + '; dups="y"', CAR, '?format=car&car-dups=y'), (leaf + '?format=raw', CAR, RAW, None),
                (leaf, 'application/x-tar', 'application/x-tar', '?format=tar'), (top, CBOR, CBOR, None),
                (leaf, CBOR + ', */*;q=0.1', 'application/octet-stream', None)):
            headers = daemon.api.get('/ipfs/' + path, ('Accept', accept)).headers
            found = headers['content-type'].split(';')[0], headers.get('content-location')
            expect(found == (kind, location and f'/ipfs/{path}{location}'), '%s: %s', accept, found)
        absent, cached = text_of_cid(block_of(0x55, b'absent')[0]), [('Cache-Control', 'max-age=0, only-if-cached')]
        for path, headers, status in (
                (leaf, [('Accept', CBOR)], 406), (top + '?format=dag-json', [], 406), (top + '?format=tar', [], 400),
                (leaf + '?format=car&car-dups=x', [], 400), (leaf + '?root=x', [], 400),
                (leaf, cached, 200), (absent, cached, 412), (absent, [], 404)):
            answer = daemon.api.get('/ipfs/' + path, *headers)
            expect(answer.status == status, '%s %s: %s', path, headers, answer)


@mark('ci')
def a_setting_makes_html_the_default_listing(bench):
    with bench.daemon(environment={'INGESTD_GATEWAY_LISTING': 'html'}) as daemon:
        root = upload(daemon, {'sub/f': b'x'})
        page = daemon.api.get(f'/ipfs/{root}/', ('Accept', '*/*'))
        expect(b'<a href="sub/">' in page.body, '%s', page)
        lines = daemon.api.get(f'/ipfs/{root}', ('Accept', 'application/x-ndjson')).lines
        expect([line['type'] for line in lines] == ['directory'], '%s', lines)


@mark('ci')
def the_kubo_cli_reads_the_same_here_as_from_its_own_repository(bench):
    def ipfs(*words):
        return subprocess.run(
            [conda_program(KUBO, 'ipfs'), '--repo-dir', bench.directory / 'ipfs', *words], capture_output=True,
            stdin=subprocess.DEVNULL, cwd=bench.directory)

    files, source = tree('kubo'), bench.directory / 'source'
    for name, content in files.items():
        (source / name).parent.mkdir(parents=True, exist_ok=True)
        (source / name).write_bytes(content)
    (source / 'link').symlink_to('nowhere')
    root = Kubo(bench).run(
        'add', '-rQ', '--preserve-mode', '--preserve-mtime', '--max-directory-links=7', str(source)).strip()
    with bench.daemon() as daemon:
        expect(add(daemon.api, [Entry('car', ipfs('dag', 'export', root).stdout)], format='car').root, 'no upload')
        api = f'--api=/ip4/{daemon.api.host}/tcp/{daemon.api.port}'
        for command in (
                f'cat -o 699000 -l 2000 {root}/large /ipfs/{root}/twin', f'ls -l {root} {root}/large',
                f'ls -s --size=false --resolve-type=false --cid-base=base36 {root}/large', f'dag export {root}',
                f'block get {root}/d1', f'block stat {root}'):
            found, wanted = ipfs(api, *command.split()), ipfs(*command.split())
            expect(found.returncode == 0 and found.stdout == wanted.stdout, '%s: %s, expected %s', command,
                   found.stderr or found.stdout[:2000], wanted.stdout[:2000])
        for words in ('-o', 'got', root), ('-aC', '-o', 'all', root), ('-C', root + '/large'):
            done = ipfs(api, 'get', *words)
            expect(done.returncode == 0, 'get %s: %s', words, done.stderr)
        subprocess.run(['diff', '-r', '--no-dereference', source, bench.directory / 'got'], check=True)
        expect(untar((bench.directory / 'all.tar.gz').read_bytes()) == files, 'the compressed archive differs')
        expect(gzip.decompress((bench.directory / 'large.gz').read_bytes()) == files['large'], 'the file differs')
        for path, message in (root, b'is a directory'), (root + '/x', b'no entry named'), ('/ipns/x', b'invalid path'):
            done = ipfs(api, 'cat', path)
            expect(done.returncode and message in done.stderr, 'cat %s: %s', path, done.stderr)


CHECKS = [
    paths_lead_through_dag_cbor, the_gateway_negotiates_formats_and_validates_parameters,
    a_setting_makes_html_the_default_listing, the_kubo_cli_reads_the_same_here_as_from_its_own_repository,
]
