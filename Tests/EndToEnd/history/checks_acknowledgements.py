"""A success means that the content is at its destination, and can be read (RFC 0042)."""
import signal
import threading

from calls import Refused, call
from catalog import mark
from client import INTERRUPTED, REFUSED, Client
from cluster import MIB
from daemon import eventually, expect
from disks.servers import server
from forms import random_bytes
from history.links import Link
from imports.checks_repeats import hold
from imports.sources import Importer, Source, settings
from release_fixtures import require_tokens
from s3_clients import listening
from s3_requests import S3Client
from standing import CORRUPTION, DISK_FAULTS, expects_errors
from trees import synchronize
from wire import API, Exchange

SETTINGS = {'INGESTD_CLUSTER_SHARD_SIZE': '4MiB', 'INGESTD_TIMERS_DISK_PROBE': '1s'}
COMPLETION = b'Upload-Complete: ?1'


def fail_holders(daemon, shard_count):
    """Fails half of the disks, once that many shards are stored. Returns them."""
    eventually(lambda: sum(len(disk.shard_paths) for disk in daemon.disks) >= 3 * shard_count, 'no shard is stored')
    # The three fullest of six disks hold two fragments of some shard, and the others can still take 2+1.
    disks = sorted(daemon.disks, key=lambda disk: -len(disk.shard_paths))[:3]
    identities = [disk.id for disk in disks]
    for disk in disks:
        disk.unmount()
    daemon.expect_disks('failed', identities)
    return disks


def restore(daemon, disks):
    for disk in disks:
        disk.mount()
    daemon.expect_disks()


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('ci')
def s3_acknowledges_no_object_on_failed_disks(bench):
    environment, api = listening()
    s3, content = S3Client(api), random_bytes('object', 22 * MIB)
    with server(bench, 6, '--erasure', '2+1', environment=SETTINGS | environment) as daemon:
        s3.request('PUT', 'data')
        with Exchange(api, 'PUT', '/data/key', [('Content-Length', len(content))]) as exchange:
            exchange.send(content[:-1])
            failed = fail_holders(daemon, 4)
            exchange.send(content[-1:])
            response = exchange.answer()
        expect(response.status == 503 and b'disks have failed' in response.body, 'PutObject got %s', response)
        restore(daemon, failed)
        upload = s3.begin_upload('data/key', {})
        s3.put_part('data/key', upload, 1, content)
        failed = fail_holders(daemon, 6)
        expect(not (parts := s3.parts('data/key', upload)), 'the unreadable part is listed: %s', parts)
        try:
            s3.complete_upload('data/key', upload, [content])
        except Refused:
            expect(not s3.objects('data'), 'a refused write has stored its object')
        else:
            expect(False, 'an upload with an unreadable part was completed')
        s3.put_part('data/key', upload, 1, content)
        s3.complete_upload('data/key', upload, [content])
        expect(s3.request('GET', 'data/key').body == content, 'the object has other bytes')
        restore(daemon, failed)


def hold_completion(link, marker=COMPLETION):
    """Returns two events: the request that completes an upload has arrived, and it may pass."""
    arrived, passes = threading.Event(), threading.Event()

    def delay(data):
        if marker in data:
            arrived.set()
            passes.wait()
        return 0
    link.on_request = delay
    return arrived, passes


def source_of(bench, label, count=17):
    files = {f'f{number}': random_bytes(f'{label} {number}', MIB) for number in range(count)}
    return synchronize(bench.directory / label, files), files


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('ci')
def the_client_sends_the_shards_of_failed_disks_again(bench):
    for number, words in enumerate([('add', '--name', 'data', 'SOURCE'), ('put', '--draft', 'job', 'SOURCE', 'data')]):
        source, files = source_of(bench, words[0])
        with server(bench, 6, '--erasure', '2+1', environment=SETTINGS, name=f'server-{number}') as daemon:
            link = Link(daemon.api.port)
            arrived, passes = hold_completion(link)
            client = Client(bench, API('127.0.0.1', link.port))
            command = client.start(*[source if word == 'SOURCE' else word for word in words])
            eventually(arrived.is_set, 'the upload does not reach its end')
            failed = fail_holders(daemon, 4)
            passes.set()
            expect('sending their shards again' in (notices := command.end()[1]), 'the client says: %s', notices)
            client.run('commit', '--if-pending', '--draft', 'job', 'data')
            daemon.expect_files('data', files)
            restore(daemon, failed)


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('ci')
def the_client_sends_the_shards_of_its_streams_again(bench):
    """The disks fail after the last upload has taken over those shards."""
    source, files = source_of(bench, 'streams', 34)
    with server(bench, 6, '--erasure', '2+1', environment=SETTINGS) as daemon:
        link = Link(daemon.api.port)
        arrived, passes = hold_completion(link, b'Upload-Root: ')
        command = Client(bench, API('127.0.0.1', link.port)).start('add', '--name', 'data', source)
        eventually(arrived.is_set, 'the upload does not reach its end')
        failed = fail_holders(daemon, 8)
        passes.set()
        expect('continuing upload' in (notices := command.end()[1]), 'the client says: %s', notices)
        daemon.expect_files('data', files)
        restore(daemon, failed)


@expects_errors(CORRUPTION, DISK_FAULTS, 'an import has failed')
@mark('ci')
def an_import_commits_no_data_on_failed_disks(bench):
    files = {name: random_bytes(name, 70_000) for name in 'ab'}
    with Source(files) as source:
        environment = SETTINGS | settings(bench, source.url, 's3://b', unit_size='64KiB', workers=1)
        with server(bench, 6, '--copies', 1, environment=environment) as daemon:
            client = Importer(bench, daemon)
            hold(source, 'b')
            job = client.detach('s3://b/', 'set')
            eventually(lambda: 'b' in source.fetched(), 'the import does not reach the second object')
            disk, = (
                disk for disk in daemon.disks if any(files['a'] in path.read_bytes() for path in disk.shard_paths))
            identity = disk.id
            disk.unmount()
            daemon.expect_disks('failed', [identity])
            source.released.set()
            client.watch(job, status=REFUSED)
            client.job('s3://b/', 'set')
            daemon.expect_files('set', files)
            restore(daemon, [disk])


def a_rerun_stores_again_what_was_removed_since(bench):
    """The first run is interrupted after the daemon has committed it, and its token cannot list pins."""
    daemon = bench.make_daemon()
    require_tokens(bench, [daemon])
    token = call(daemon.start().api, 'POST', '/tokens', name='job', scopes='ingest').json['token']
    source, _ = source_of(bench, 'source')
    link = Link(daemon.api.port)
    client = Client(bench, API('127.0.0.1', link.port, [('Authorization', f'Bearer {token}')]))
    for words, listing, removal in (
            (('put', '--draft', 'job', source, 'data/run'), '/drafts', '/drafts?name=data&owner=job&draft=job'),
            (('add', '--name', 'set', source), '/catalog', '/catalog/set?owner=job&keep-for=none')):
        committed = threading.Event()

        def lose_result(data, committed=committed):
            if b'upload-root' in data.lower() or committed.is_set():
                committed.set()
                return None
            return 0
        link.on_response = lose_result
        command = client.start(*words)
        eventually(committed.is_set, 'the upload is not committed')
        command.process.send_signal(signal.SIGINT)
        command.end(INTERRUPTED)
        link.heal()
        expect(daemon.api.request('DELETE', removal).status == 200, 'cannot remove the result')
        before = daemon.api.get(listing).lines
        client.run(*words)
        expect(len(daemon.api.get(listing).lines) == len(before) + 1, 'the rerun of %s has stored nothing', words[0])
    daemon.stop()


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('ci')
def a_rerun_stores_again_what_has_become_unreadable(bench):
    """The first run is killed before it sees its commit."""
    source, files = source_of(bench, 'source', 34)
    with server(bench, 6, '--erasure', '2+1', environment=SETTINGS) as daemon:
        link = Link(daemon.api.port)
        arrived, passes = hold_completion(link, b'Upload-Root: ')
        client, words = Client(bench, API('127.0.0.1', link.port)), ['add', '--name', 'data', source]
        command = client.start(*words)
        eventually(arrived.is_set, 'the upload does not reach its end')
        command.process.send_signal(signal.SIGSTOP)
        passes.set()
        eventually(lambda: daemon.api.get_lines('/catalog') and not daemon.api.get_lines('/uploads'), 'no commit')
        command.process.kill()
        command.process.communicate()
        failed = fail_holders(daemon, 8)
        client.run(*words)
        daemon.expect_files('data', files)
        restore(daemon, failed)


@expects_errors(CORRUPTION)
@mark('ci')
def a_lost_shard_of_nodes_is_salvaged_from_the_index(bench):
    source, files = source_of(bench, 'source', 34)
    with server(bench, 2, '--copies', 1, environment=SETTINGS) as daemon:
        client = Client(bench, daemon.api)
        shards = daemon.api.get_json('/shards/' + client.add('--name', 'data', source))['shards']
        nodes = min(shards, key=lambda shard: shard['file_bytes'])
        path, = (path for disk in daemon.disks for path in disk.path.glob(f'shards/{nodes["cid"]}*'))
        path.unlink()
        client.run('scrub', '--start', '--wait', status=tuple(range(5)))
        client.run('status', 'data', '--wait', '2m')
        daemon.expect_files('data', files)


CHECKS = [
    a_rerun_stores_again_what_has_become_unreadable, a_lost_shard_of_nodes_is_salvaged_from_the_index,
    s3_acknowledges_no_object_on_failed_disks, the_client_sends_the_shards_of_failed_disks_again,
    the_client_sends_the_shards_of_its_streams_again, an_import_commits_no_data_on_failed_disks,
    a_rerun_stores_again_what_was_removed_since]
