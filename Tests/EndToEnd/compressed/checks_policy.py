"""Which data is compressed, what it is charged, and how a change of policy converts it."""
import json

from catalog import mark
from client import Client
from cluster import MIB, entries
from compressed.contents import expect_form, floats, forms, text
from daemon import expect
from datasets.checks_owners import ADMIN, holder_of
from durability.checks_damage import forget_state
from durability.checks_restore import run
from edit_model.service import Endpoint
from forms import Entry, add, random_bytes
from trees import synchronize
from wire import query


def upload(api, files, **parameters):
    added = add(api, entries(files), **parameters)
    expect(added.root, 'an upload failed: %s', added)
    return added.root


def expect_files(daemon, root, files):
    for name, content in files.items():
        daemon.expect_reads(f'{root}/{name}', content)


def new_owner(daemon, name, **parameters):
    answer = daemon.api.request('POST', query('/tokens', scopes='ingest,read', name=name, **parameters))
    return holder_of(answer.json['token'], daemon)


def latest(api, name):
    return api.get_json('/catalog/' + name)['latest']['pin']


def set_compression(api, name, is_on, status=200):
    answer = api.request('POST', f'/catalog/{name}?compress={json.dumps(is_on)}')
    expect(answer.status == status, 'changing the policy of %s: %s', name, answer)


def expect_sizes(daemon, name):
    """The dataset's sizes are the sums of its shards, and those are on the disk."""
    daemon.expect_agreement()
    pin = latest(daemon.api, name)
    shards = daemon.api.get_json('/shards/' + pin['root'])['shards']
    stored = sum(shard.get('compressed_bytes', shard['payload_bytes']) for shard in shards)
    plain = sum(shard['payload_bytes'] for shard in shards)
    expect((pin['stored_bytes'], pin.get('uncompressed_bytes', stored)) == (stored, plain), '%s: %s', pin, shards)
    files = {path.name.split('.')[0]: path.stat().st_size for path in daemon.shard_paths}
    expect(all(files[shard['cid']] == shard['file_bytes'] for shard in shards), '%s: %s', files, shards)
    return stored / plain


def compression_keeps_roots_and_converts_in_both_directions(bench):
    files = {'text': text(1, 3 * MIB), 'weights': floats(2, MIB // 2), 'random': random_bytes(3, MIB), 'empty': b''}
    source = synchronize(bench.directory / 'source', files)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        flags = ['--name', 'set', '--shard-size', '2MiB']
        plan = json.loads(client.run('add', '--dry-run', '--enc', 'json', *flags, source)[0])
        output, summary = client.run('add', '--compress', *flags, source)
        root = latest(daemon.api, 'set')['root']
        expect(root == plan['root'] and root in output, 'the root has changed: %s', output)
        for printed in summary, client.run('dataset', 'show', 'set')[0], client.run('shards', root)[0]:
            expect('4.5 MiB compressed to' in printed, 'a size is missing: %s', printed)
        expect(forms(daemon.api, root) == {True} and expect_sizes(daemon, 'set') < 0.55, 'it is not compressed')
        expect_files(daemon, root, files)
        for _ in range(2):
            part = daemon.api.get(f'/ipfs/{root}/text', ('Range', 'bytes=1500000-1500099')).body
            expect(part == files['text'][1_500_000:1_500_100], 'a range has other bytes')
        client.run('verify', root, '--sample', '5')

        client.run('dataset', 'set', 'set', '--no-compress')
        expect_form(daemon.api, root, False)
        expect(expect_sizes(daemon, 'set') == 1, 'a plain dataset has two sizes')
        expect_files(daemon, root, files)
        files['more'] = text(4, 2 * MIB)
        client.run('put', '--compress', synchronize(bench.directory / 'more', {'more': files['more']}), 'set/')
        newest = latest(daemon.api, 'set')['root']
        for version in root, newest:
            expect_form(daemon.api, version, True)
        ratio = expect_sizes(daemon, 'set')

        daemon.stop()
        forget_state(daemon)
        run(daemon, 'rebuild')
        daemon.start()
        expect(expect_sizes(daemon, 'set') == ratio, 'the sizes have changed in a rebuild')
        expect(daemon.api.get_json('/catalog/set')['policy']['compress'], 'the policy is lost')
        daemon.expect_reads(f'{newest}/text', files['text'])


def a_shard_with_only_an_empty_file_is_converted(bench):
    source = synchronize(bench.directory / 'source', {'empty': b''})
    with bench.daemon() as daemon:
        printed = Client(bench, daemon.api).run('add', '--compress', '--name', 'set', source / 'empty')
        expect('%)' not in str(printed), 'an empty file has a compression ratio: %s', printed)
        root = latest(daemon.api, 'set')['root']
        shards = daemon.api.get_json('/shards/' + root)['shards']
        expect([shard['payload_bytes'] for shard in shards] == [0], 'a shard has payload: %s', shards)
        for is_compressed in True, False, True:
            set_compression(daemon.api, 'set', is_compressed)
            expect_form(daemon.api, root, is_compressed)
            daemon.expect_reads(root, b'')


@mark('ci')
def the_default_applies_to_new_datasets_and_s3_follows_the_dataset(bench):
    daemon = bench.make_daemon()
    s3 = Endpoint.configure(daemon).s3
    daemon.start()
    upload(daemon.api, {'a': text(0, 50_000)}, name='old')
    daemon.environment['INGESTD_CLUSTER_COMPRESS'] = 'true'
    daemon.restart()
    s3.request('PUT', 'new')
    for number, (name, is_compressed) in enumerate([('old', False), ('new', True)], start=1):
        contents = {'small': text(number, 20_000), 'large': text(-number - 9, 3 * MIB)}
        for key, content in contents.items():
            s3.request('PUT', f'{name}/{key}', body=content)
        stored = b''.join(path.read_bytes() for path in daemon.shard_paths)
        for content in contents.values():
            expect((content[:5000] in stored) != is_compressed, 'the draft of %s has the wrong form', name)
        Client(bench, daemon.api).run('commit', name, '--draft', 's3')
        root = latest(daemon.api, name)['root']
        expect(forms(daemon.api, root) == {is_compressed}, '%s has the wrong form', name)
        expect_files(daemon, root, contents)
    expect(forms(daemon.api, upload(daemon.api, {'b': text(5, 9000)}, compress='false')) == {False}, 'the option lost')
    client = Client(bench, daemon.api)
    for number, flags in enumerate([['--no-compress'], []]):
        source = synchronize(bench.directory / f'part{number}', {'text': text(20 + number, 9000)})
        client.run('put', '--draft', 'd', *flags, source, 'drafted/')
    client.run('commit', '--draft', 'd', 'drafted')
    expect(daemon.api.get_json('/catalog/drafted')['policy']['compress'] is False, 'the default overrides a draft')
    daemon.stop()


@mark('ci')
def one_policy_never_changes_the_form_of_other_data(bench):
    tokens = bench.directory / 'tokens'
    tokens.write_text(ADMIN)
    files = {'text': text(1, MIB)}
    with bench.daemon('--token-file', str(tokens), headers=[('Authorization', 'Bearer ' + ADMIN)]) as daemon:
        alice, bob = new_owner(daemon, 'alice'), new_owner(daemon, 'bob')

        def expect_compressed(*wanted):
            Client(bench, daemon.api).run('compact', status=(0, 3))
            pins = [latest(api, name) for api, name in ((alice, 'a'), (alice, 'copy'), (bob, 'b'))]
            expect(tuple(pin['stored_bytes'] < MIB // 2 for pin in pins) == wanted, 'expected %s: %s', wanted, pins)
            expect_files(daemon, pins[0]['root'], files)
        upload(alice, files, name='a')
        upload(alice, files, name='copy', compress='true')
        upload(bob, files, name='b', compress='true')
        expect_compressed(False, False, True)
        for name, owner, is_compressed in ('a', 'alice', False), ('b', 'bob', True):
            listed = Client(bench, daemon.api).run('shards', name, '--owner', owner)[0]
            expect(('compressed to' in listed) == is_compressed, '%s has other shards: %s', owner, listed)
        set_compression(alice, 'a', True)
        expect_compressed(True, True, True)
        # All three now share one shard.
        for api, name in (alice, 'copy'), (bob, 'b'):
            set_compression(api, name, False)
            expect_compressed(True, True, True)
        set_compression(alice, 'a', False)
        expect_compressed(False, False, False)


@mark('ci')
def quotas_count_stored_bytes(bench):
    tokens = bench.directory / 'tokens'
    tokens.write_text(ADMIN)
    files = {'text': text(1, 5 * MIB)}
    with bench.daemon('--token-file', str(tokens), headers=[('Authorization', 'Bearer ' + ADMIN)]) as daemon:
        api = new_owner(daemon, 'limited', quota=3 * MIB)
        refusal = add(api, entries(files), name='set').error
        expect(refusal and 'quota' in refusal['message'], 'plain text fits: %s', refusal)
        upload(api, files, name='set', compress='true')
        set_compression(api, 'set', False, status=refusal['code'])
        error = add(api, [Entry('small', b'x')], name='set', compress='false', replace='true').error
        expect(error and 'quota' in error['message'], 'an add turns compression off beyond the quota: %s', error)
        # Each fits without compression, but not both.
        api = new_owner(daemon, 'halves', quota=3 * MIB)
        for number in 2, 3:
            upload(api, {'text': text(number, 2 * MIB)}, name=f'half{number}', compress='true')
        set_compression(api, 'half2', False)
        set_compression(api, 'half3', False, status=refusal['code'])


@mark('ci')
def a_nearly_full_store_compresses_and_does_not_decompress(bench):
    first, second = {'text': text(1, 20 * MIB)}, {'text': text(2, 40 * MIB)}
    with bench.daemon('--capacity', '32MiB') as daemon:
        client = Client(bench, daemon.api)
        root = upload(daemon.api, first, name='first', shard_size=2 * MIB)
        filler = upload(daemon.api, {'random': random_bytes(3, 7 * MIB)}, shard_size=2 * MIB)
        set_compression(daemon.api, 'first', True)
        expect_form(daemon.api, root, True)
        daemon.unpin(filler)
        daemon.expect_agreement()
        # It is larger than the store, and fits only compressed.
        large = upload(daemon.api, second, name='second', compress='true')
        set_compression(daemon.api, 'second', False)
        report = json.loads(client.run('compact', '--enc', 'json', status=3)[0])
        expect(report['postponed_shards'] and True in forms(daemon.api, large), 'it does not fit: %s', report)
        for flags in [], ['--dry-run']:
            error = client.run('compact', *flags, status=3)[1]
            expect('lack of free space' in error, 'compact %s does not name the cause: %s', flags, error)
        status = client.run('status', 'second')[0]
        expect('still to compress or decompress' in status, 'the conversion is not shown: %s', status)
        upload(daemon.api, {'random': random_bytes(4, MIB)})
        expect_files(daemon, root, first)
        expect_files(daemon, large, second)


@mark('ci')
def a_mirror_keeps_the_policy_of_its_destination_unless_it_has_the_option(bench):
    with bench.daemon() as source, bench.daemon() as target:
        def mirror(number, *flags):
            root = upload(source.api, {'text': text(number, 100_000)}, name='set', compress=json.dumps(number % 2 == 0))
            Client(bench, source.api).run('mirror', '--from', source.api.url, '--to', target.api.url, *flags, 'set')
            return forms(target.api, root), target.api.get_json('/catalog/set')['policy'].get('compress')
        expect(mirror(1, '--compress') == ({True}, True), 'the option is dropped')
        expect(mirror(3) == ({True}, True), 'a plain source overrides the policy')
        set_compression(target.api, 'set', False)
        expect(mirror(4) == ({False}, False), 'a compressed source overrides the policy')


CHECKS = [
    compression_keeps_roots_and_converts_in_both_directions, a_shard_with_only_an_empty_file_is_converted,
    the_default_applies_to_new_datasets_and_s3_follows_the_dataset, one_policy_never_changes_the_form_of_other_data,
    quotas_count_stored_bytes, a_nearly_full_store_compresses_and_does_not_decompress,
    a_mirror_keeps_the_policy_of_its_destination_unless_it_has_the_option]
