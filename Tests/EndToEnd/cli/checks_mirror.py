"""ingest-cli mirror copies pins between services, and survives the loss of any of the three processes."""
import json

from archives import archive_of_records
from bench import Bench
from calls import call, with_token
from catalog import mark
from cli.checks_client import expect_same_tree
from cli.checks_client_download import MeteredProxy
from cli.checks_client_versions import write_tree
from cli.checks_resume_client import CountingProxy
from client import LOCAL, PARTIAL, Client
from cluster import Cluster
from daemon import eventually, expect
from forms import Entry, add, random_bytes
from release_fixtures import require_tokens
from standing import CORRUPTION, expects_errors

MIB = 1 << 20


def mirror(client, source, destination, *arguments, **settings):
    """The action for each root."""
    out, _ = client.run('mirror', '--enc', 'json', '--from', source, '--to', destination, *arguments, **settings)
    return {line['root']: line['action'] for line in map(json.loads, out.splitlines())}


def description(daemon):
    pins = {root: (pin['name'], pin['metadata'], pin['expire_at']) for root, pin in daemon.pins().items()}
    versions = daemon.api.get_lines('/datasets?name=data')
    return pins, [(version['root'], version['logical_bytes']) for version in versions]


@mark('ci')
def a_mirror_copies_pins_and_then_only_their_changes(bench):
    tree = write_tree(bench.directory / 'tree', {f'{name}/f': random_bytes(name, MIB) for name in 'abc'})
    records, archive = archive_of_records([b'first record', b'other record'])
    (bench.directory / 'car').write_bytes(archive)
    with bench.daemon() as source, bench.daemon() as destination:
        client, urls = Client(bench, source.api), (source.api.url, destination.api.url)
        options = ['--name', 'data', '--profile', 'unixfs-v0-2015', tree]
        first = client.add('--metadata', 'site=a & b', '--expire-in', '1h', *options)
        client.add('--format', 'car', bench.directory / 'car')

        def expect_mirror(wanted, *arguments):
            found = mirror(client, *arguments)
            expect(found == wanted, 'expected %s, got %s', wanted, found)
            expect(description(source) == description(destination), '%s', [*map(description, (source, destination))])

        mirror(client, *urls, 'data', 'unknown', status=LOCAL)
        mirror(client, urls[0], urls[0], status=LOCAL)
        expect_mirror({first: 'copied', records: 'copied'}, *urls)
        write_tree(tree, {'b/new': random_bytes('new', 100_000)})
        second = client.add(*options)
        with MeteredProxy(source.api) as read, MeteredProxy(destination.api) as written:
            expect_mirror({first: 'unchanged', second: 'copied'}, read.api.url, written.api.url, 'data')
        bench.note = f'100000 new bytes: {read.passed} from the source, {written.passed} to the destination'
        expect(max(read.passed, written.passed) < 130_000, bench.note)
        client.run('get', 'data', '-o', bench.directory / 'copy', address=urls[1])
        expect_same_tree(tree, bench.directory / 'copy')

        (tree / 'b/new').unlink()
        client.add(*options)
        client.run('pin', 'update', second, '--metadata', 'state=withdrawn')
        expect_mirror({first: 'updated', second: 'updated', records: 'unchanged'}, *urls)
        expect_mirror({first: 'unchanged'}, *urls, '--latest', 'data')


def history(api):
    return [
        (line['version'], line['pin']['root'], line['pin']['created'], line['message'], line['tags'], line.get('batch'))
        for line in api.get_lines('/catalog/data/versions')]


def a_mirror_reproduces_versions_for_an_owner_of_its_own(bench):
    source, destination = bench.make_daemon(), bench.make_daemon()
    require_tokens(bench, [destination])
    source.start()
    token = call(destination.start().api, 'POST', '/tokens', name='offsite', scopes='read,ingest').json['token']
    (token_file := bench.directory / 'offsite').write_text(token)
    own, client = with_token(destination, token), Client(bench, source.api)
    first, second, _ = (
        add(source.api, [Entry('f', content)], name='data', message=f'step {step}', batch=f'add-{step}').root
        for step, content in enumerate((b'a', b'b', b'a')))
    plain = add(source.api, [Entry('f', b'plain')]).root
    call(source.api, 'PUT', '/catalog/data/tags/paper', version=2)
    call(source.api, 'POST', '/catalog/data', keep_last=9)
    add(destination.api, [Entry('f', b'b')], name='other')
    add(destination.api, [Entry('f', b'plain')])

    def expect_actions(wanted, *words):
        found = mirror(client, source.api.url, destination.api.url, '--to-token-file', token_file, *words)
        expect(found == wanted, 'mirror %s: expected %s, got %s', words, wanted, found)

    expect_actions({first: 'copied'}, '--latest', 'data', '--dry-run')
    expect(own.get('/catalog/data').status == 404, 'the dry run created the dataset')
    expect_actions({first: 'copied'}, '--latest', 'data')
    expect_actions({second: 'updated'}, 'data@paper')
    expect_actions({first: 'unchanged', second: 'unchanged', plain: 'updated'})
    expect_actions(dict.fromkeys((first, second, plain), 'unchanged'))
    expect(history(own) == history(source.api), 'the versions are %s, expected %s', history(own), history(source.api))
    expect('retention' not in own.get_json('/catalog/data')['policy'], 'the retention policy was copied')
    pins = own.get_lines('/datasets?name=&owner=offsite')
    expect([pin['root'] for pin in pins] == [plain], 'its plain pins are %s', pins)
    call(source.api, 'DELETE', '/catalog/data/versions/3', keep_for='none')
    expect_actions({first: 'unchanged', second: 'updated'}, 'data')
    expect(history(own)[0][:2] == (4, second), 'the withdrawn version is still the newest: %s', history(own))
    source.stop()
    destination.stop()


@mark('ci')
def a_mirror_reports_locks_until_the_copies_have_them(bench):
    with bench.daemon() as source, bench.daemon() as destination:
        client = Client(bench, source.api)
        add(source.api, [Entry('f', b'a')], name='data')
        for daemon, is_reported in (source, True), (destination, False):
            call(daemon.api, 'PUT', '/catalog/data/versions/1/lock', **{'for': '1d'})
            _, notices = client.run('mirror', '--from', source.api.url, '--to', destination.api.url)
            expect(('locks are not mirrored' in notices) == is_reported, 'the notices are %r', notices)


@expects_errors(CORRUPTION)
@mark('ci')
def a_mirror_continues_past_a_corrupt_pin(bench):
    tree = write_tree(bench.directory / 'tree', {name: random_bytes(name, 2 * MIB) for name in 'ab'})
    with bench.daemon() as source, bench.daemon() as destination:
        client = Client(bench, source.api)
        corrupt = client.add('--name', 'a', tree / 'a')
        shard, = source.shard_paths
        shard.write_bytes(shard.read_bytes().replace((tree / 'a').read_bytes()[-32:], bytes(32)))
        intact = client.add('--name', 'b', tree / 'b')
        found = mirror(client, source.api.url, destination.api.url, status=PARTIAL)
        expect(found == {corrupt: 'failed', intact: 'copied'} and list(destination.pins()) == [intact], '%s', found)


@mark('full')
def a_mirror_survives_kills_of_both_clusters_and_the_client(bench):
    tree = write_tree(bench.directory / 'tree', {f'{name}/f': random_bytes(name, 20 * MIB) for name in 'abcde'})
    benches = [Bench(bench.options, bench.directory / name) for name in ('source', 'destination')]
    for one in benches:
        one.directory.mkdir()
    with Cluster(benches[0], peers=2) as left, Cluster(benches[1], peers=2) as right:
        source, destination = left.peers[0], right.peers[0]
        client = Client(bench, source.api)
        root = client.add('--name', 'data', '--shard-size', '8MiB', tree)
        with CountingProxy(source) as read, CountingProxy(destination) as written:
            options = ['--shard-size', '8MiB', '--rmin', 2, '--rmax', 2]
            stop = written.stop_at(10 * MIB)
            command = client.start('mirror', '--from', read.address, '--to', written.address, *options)
            for cluster, position in (left, 40 * MIB), (right, 100 * MIB), (None, 1 << 60):
                reached, proceed = stop
                eventually(lambda event=reached: event.is_set() or command.process.poll() is not None, 'no progress')
                expect(reached.is_set(), 'the mirror exited early: %s', reached.is_set() or command.end())
                written.will_fail(64 * MIB)
                for victim in cluster.peers if cluster else [command.process]:
                    victim.kill()
                stop = written.stop_at(position)
                proceed.set()
                if cluster:
                    cluster.start()
            command.process.communicate()
            with MeteredProxy(source.api) as again:
                _, error = client.run('mirror', '--from', again.api.url, '--to', written.address, *options)
        bench.note = f'{written.sent / MIB:.0f} MiB sent for 100 MiB; {again.passed / MIB:.0f} MiB read by the rerun'
        expect('resuming upload' in error and again.passed < 50 * MIB, '%s: %s', bench.note, error)
        expect(not destination.api.get_lines('/uploads'), 'an upload is still open')
        client.run('get', root, '-o', bench.directory / 'copy', address=right.peers[1].api.url)
        expect_same_tree(tree, bench.directory / 'copy')


CHECKS = [
    a_mirror_copies_pins_and_then_only_their_changes, a_mirror_continues_past_a_corrupt_pin,
    a_mirror_reports_locks_until_the_copies_have_them,
    a_mirror_reproduces_versions_for_an_owner_of_its_own, a_mirror_survives_kills_of_both_clusters_and_the_client]
