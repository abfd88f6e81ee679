"""Compressed shards with corrupt files, kills, a missing libzstd, and outside the cluster."""
import subprocess

from catalog import mark
from client import DONE, VERIFICATION_FAILED, Client
from cluster import MIB, Cluster, copies, expect_in_time
from compressed.checks_policy import expect_files, set_compression, upload
from compressed.contents import expect_form, forms, text
from daemon import eventually, expect
from durability.checks_damage import scrub
from durability.checks_erasure import SETTINGS, contents, fragment_path, shards
from forms import Entry, add, random_bytes
from s3_clients import listening
from standing import CORRUPTION, FAILED_REQUESTS, expects_errors
from uploads.checks_resume import Resumable

NO_LIBRARY = {'INGESTD_ZSTD_LIBRARY': 'libabsent.so'}


def mixed_files(seed):
    return {'a': text(seed, 2 * MIB), 'b': random_bytes(seed, MIB), 'c': text(-seed - 99, MIB)}


def corrupt(path, offset):
    with path.open('r+b') as file:
        file.seek(offset)
        byte, = file.read(1)
        file.seek(offset)
        file.write(bytes([byte ^ 0x10]))


def expect_repaired(bench, cluster, original):
    for peer in cluster.peers:
        scrub(Client(bench, peer.api), status=(DONE, VERIFICATION_FAILED))

    def find():
        try:
            return None if [contents([peer]) for peer in cluster.peers] == original else 'a file is still corrupt'
        except FileNotFoundError as error:
            return str(error)
    expect_in_time(find)


@expects_errors(CORRUPTION)
@mark('ci')
def corrupt_compressed_files_are_masked_and_repaired(bench):
    with Cluster(bench, environment=SETTINGS) as cluster:
        replicated, coded = mixed_files(1), mixed_files(2)
        roots = [cluster.add(replicated, shard_size=8 * MIB, compress='true', **copies(3)),
                 cluster.add(coded, shard_size=8 * MIB, compress='true', erasure='2+1')]
        original = [contents([peer]) for peer in cluster.peers]
        for flags in [], ['--sample', '20']:
            Client(bench, cluster.peers[1].api).run('verify', roots[1], *flags)
        (shard,), (coded_shard,) = (shards(cluster, root) for root in roots)
        # The header of the first envelope, and its body.
        for peer, offset in zip(cluster.peers, (160, 3000)):
            corrupt(next((peer.directory / 'shards').glob(shard['cid'] + '.*')), offset)
        corrupt(fragment_path(cluster, coded_shard, 0), 3000)
        cluster.expect_reads(roots[0], replicated)
        cluster.expect_reads(roots[1], coded)
        expect_repaired(bench, cluster, original)
        cluster.peers[0].kill()
        cluster.expect_reads(roots[1], coded)


@mark('ci')
def reassemble_yields_the_plain_shard(bench):
    files, output = mixed_files(1), bench.directory / 'shard.car'
    with bench.daemon() as daemon:
        upload(daemon.api, files)
        plain, = (path.read_bytes() for path in daemon.shard_paths)
    with Cluster(bench, environment=SETTINGS) as cluster:
        def reassemble(*words, **variables):
            output.unlink(missing_ok=True)
            command = [cluster.peers[0].program, 'reassemble', *words, '-o', output]
            result = subprocess.run(command, capture_output=True, text=True, env=variables, check=False)
            left = [path.name for path in bench.directory.glob('shard.car*')]
            expect(left == ([] if result.returncode else [output.name]), 'it left %s: %s', left, result)
            return result.stderr if result.returncode else output.read_bytes()
        shard, = shards(cluster, cluster.add(files, shard_size=8 * MIB, compress='true', erasure='2+1'))
        fragments = [fragment_path(cluster, shard, number) for number in (2, 1)]
        expect(reassemble(*fragments) == plain, 'compressed fragments yield another file')
        expect('libzstd1' in reassemble(*fragments, **NO_LIBRARY), 'the library is not named')
        stored = bench.directory / 'stored.car'
        stored.write_bytes(reassemble(*fragments, '--keep-compressed', **NO_LIBRARY))
        expect(stored.stat().st_size == shard['file_bytes'], 'the stored form has another size')
        expect(reassemble(stored) == plain, 'a compressed replica yields another file')
        refusal = add(cluster.peers[0].api, [Entry('car', stored.read_bytes())], format='car').error
        expect(refusal and 'reassemble it first' in refusal['message'], 'a compressed shard as a CAR: %s', refusal)
        for other in '--keep-compressed', stored, fragments[0]:
            error = reassemble(stored, other)
            expect('pass only this file' in error and 'truncated' not in error, 'with %s: %s', other, error)
        corrupt(stored, 3000)
        expect('is corrupt' in reassemble(stored), 'a corrupt shard is not reported')


@expects_errors(FAILED_REQUESTS)
@mark('ci')
def a_peer_without_libzstd_names_its_unreadable_data_and_keeps_it(bench):
    files = mixed_files(1)
    with Cluster(bench, peers=2, environment=SETTINGS) as cluster:
        able, unable = cluster.peers
        variables, s3 = listening()
        unable.environment |= NO_LIBRARY | variables
        unable.restart()
        cluster.expect_up()
        root = cluster.add(files, name='set', compress='true', **copies(2))
        plain = cluster.add({'a': text(2, 1000)}, name='plain', **copies(2))
        original = contents([unable])
        answers = [unable.api.get(f'/ipfs/{root}/c', ('Range', 'bytes=0-9')),
                   unable.api.get(f'/ipfs/{root}?format=car'), unable.api.get(f'/ipfs/{root}?format=tar'),
                   *(unable.api.request('POST', f'/api/v0/{call}?arg={root}/a') for call in ('cat', 'dag/export')),
                   s3.get('/set/a'),
                   add(unable.api, [Entry('x', b'x')], compress='true').answer,
                   unable.api.request('POST', '/catalog/plain?compress=true')]
        for answer in answers:
            expect(answer.status == 501 and b'libzstd1' in answer.body, 'expected the missing library: %s', answer)
        expect(unable.api.request('HEAD', f'/ipfs/{root}/a').status == 200, 'HEAD needs no library')
        unable.expect_reads(f'{plain}/a', text(2, 1000))
        scrub(Client(bench, unable.api))
        issue, = unable.api.get_json('/health/report')['issues']
        expect(issue['code'] == 'compression_unavailable', '%s', issue)
        expect(issue['roots'] == [{'cid': root, 'name': 'set'}], '%s', issue)
        expect(contents([unable]) == original == contents([able]), 'the files have changed')
        expect_files(able, root, files)


@mark('ci')
def an_upload_resumes_after_kills_with_the_same_shards(bench):
    # Longer than what the daemon reads ahead, which it does not seal while the client pauses.
    content = text(1, 5 * MIB) + random_bytes(1, 2 * MIB) + text(2, 17 * MIB)
    with bench.daemon() as daemon:
        options = {'compress': 'true', 'shard_size': 2 * MIB}
        root = Resumable(daemon, **options).send(content)
        expected = daemon.api.get_json('/shards/' + root)['shards']
        daemon.unpin(root)
        daemon.expect_empty()
        resumed = Resumable(daemon, **options)
        for start, end in (0, 700_001), (700_001, 3 * MIB):
            expect(resumed.patch(start, content[start:end]).status == 204, 'a piece is refused')
            daemon.kill()
            daemon.start()
        # Shards are sealed beyond the acknowledged offset.
        resumed.head()
        before = len(daemon.shard_paths)
        with resumed.begin_patch(3 * MIB, len(content) - 3 * MIB, is_last=True) as exchange:
            exchange.send(content[3 * MIB:-1])
            eventually(lambda: len(daemon.shard_paths) > before, 'no further shard is sealed')
            daemon.kill()
        daemon.start()
        offset = resumed.head()[0]
        answer = resumed.patch(offset, content[offset:], is_last=True)
        expect(answer.headers.get('upload-root') == root, 'the upload does not complete: %s', answer)
        expect(daemon.api.get_json('/shards/' + root)['shards'] == expected, 'the shards differ')
        daemon.expect_reads(root, content)
        daemon.expect_agreement()


@mark('ci')
def a_coded_conversion_survives_a_kill(bench):
    files = {'a': text(1, 6 * MIB), 'b': random_bytes(1, 2 * MIB)}
    with Cluster(bench, environment=SETTINGS) as cluster:
        root = cluster.add(files, shard_size=3 * MIB, name='set', erasure='2+1')
        api, first = cluster.peers[0].api, min(cluster.peers, key=lambda peer: peer.id)
        before = set(first.shard_paths)
        set_compression(api, 'set', True)
        eventually(lambda: first.names('staging') or set(first.shard_paths) != before, 'the conversion does not begin')
        first.kill()
        cluster.expect_reads(root, files)
        cluster.start()
        expect_form(first.api, root, True)
        expect(all(shard['erasure'] == '2+1' for shard in shards(cluster, root)), 'the code is lost')
        cluster.expect_reads(root, files)
        expect(forms(first.api, root) == {True}, 'the form changes back')


CHECKS = [
    corrupt_compressed_files_are_masked_and_repaired, reassemble_yields_the_plain_shard,
    a_peer_without_libzstd_names_its_unreadable_data_and_keeps_it, an_upload_resumes_after_kills_with_the_same_shards,
    a_coded_conversion_survives_a_kill]
