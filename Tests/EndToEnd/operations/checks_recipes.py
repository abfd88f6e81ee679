"""The manual's proxies, as it prints them, during routine work."""

import contextlib
import re
import time

from calls import bearer
from catalog import mark
from client import Client
from cluster import MIB
from daemon import eventually, expect
from disks.secure_servers import SecureServers
from edit_model.faults import start_all
from forms import random_bytes
from history.checks_late_writes import frozen
from history.links import Link
from nginx import behind_recipe
from operations.balancer import Balanced
from operations.checks_rotation import Writes, repeating
from operations.rotation import Rotation
from wire import API, WireError

WARNING, ABSENCE = re.compile(r'^\S+ (warning|error|critical) '), 'server is down'


@mark('ci')
def the_nginx_recipe_keeps_the_slash_in_a_name(bench):
    (source := bench.directory / 'file').write_bytes(random_bytes('recipe', 17 * MIB))
    with bench.daemon() as daemon:
        client, address = Client(bench, daemon.api), behind_recipe(bench, daemon.api)
        client.run('add', '--name', 'lab/raw', source, address=address)
        client.run('get', 'lab/raw@latest', '-o', copy := bench.directory / 'copy', address=address)
        expect(copy.read_bytes() == source.read_bytes(), 'the download differs')
        for words in ['status', 'lab/raw'], ['pin', 'rm', '--dry-run', 'lab/raw'], ['dataset', 'rm', 'lab/raw']:
            client.run(*words, address=address)
        expect('lab/raw' not in client.run('dataset', 'ls')[0], 'the dataset was not removed')


@mark('full')
def transfers_through_the_load_balancer_outlast_a_rotation(bench):
    """A rotation restarts each server three times."""
    (source := bench.directory / 'file').write_bytes(content := random_bytes('rotation', 32 * MIB))
    with SecureServers(bench) as cluster, Balanced(cluster) as balanced:
        client, writes = Client(bench, next(iter(balanced)).api), Writes(bench, cluster, balanced)
        client.add('--name', 'stored', source)
        add = client.start('add', '--name', 'slow', '--limit-upload', '200kB', source)
        eventually(lambda: cluster.peers[0].api.get_lines('/uploads'), 'the upload does not start')

        def download():
            client.run('get', 'stored', '-o', copy := bench.directory / 'copy')
            expect(copy.read_bytes() == content, 'the download differs')
            copy.unlink()

        with writes.continuing(), repeating(download):
            Rotation(cluster).rotate()
        add.end()
        cluster.peers[0].expect_reads('slow', content)
        writes.expect_stored()


@mark('ci')
def a_healthy_cluster_logs_no_warning(bench):
    (source := bench.directory / 'file').write_bytes(random_bytes('quiet', 4 * MIB))
    with SecureServers(bench) as cluster, Balanced(cluster) as balanced:
        restarted, *others = cluster.peers
        starts = {server: len(server.log) for server in cluster.peers}
        client = Client(bench, next(iter(balanced)).api)
        client.add('--name', 'before', source)
        cluster.client().run('scrub', '--start', '--wait')
        client.run('peers', 'safe-to-stop', restarted.name)
        restarted.stop()
        eventually(lambda: any(ABSENCE in line for server in others for line in server.log), 'no peer notices')
        start_all(cluster)
        client.add('--name', 'after', '--chunker', 'size-4096', source)
        lines = [line for server in cluster.peers for line in server.log[starts[server] :] if WARNING.search(line)]
        absences = [line for line in lines if ABSENCE in line]
        expect(lines == absences, 'the daemons have logged:\n%s', ''.join(lines))
        expect(all(f'peer_name={restarted.name}' in line for line in absences), 'a peer has no name: %s', absences)


@mark('ci')
def a_new_admin_token_keeps_the_datasets(bench):
    (source := bench.directory / 'file').write_text('one')
    with SecureServers(bench) as cluster:
        server = cluster.peers[0]
        old, new = (server.directory / 'admin.token').read_text().strip(), 'the-replacement-of-the-admin-token'
        Client(bench, API('127.0.0.1', server.port, bearer(old), server.tls)).add('--name', 'photos', source)
        (tokens := server.directory / 'api.tokens').write_text(tokens.read_text().replace(old, new))
        api = API('127.0.0.1', server.port, bearer(new), server.tls)
        eventually(lambda: api.get('/catalog').status == 200, 'the new token is refused')
        source.write_text('two')
        Client(bench, api).add('--name', 'photos', source)
        found = [(dataset['name'], dataset['versions']) for dataset in api.get_lines('/catalog')]
        expect(found == [('photos', 2)], 'the datasets are %s', found)


@mark('full')
def only_the_probe_for_writes_fails_without_quorum(bench):
    with SecureServers(bench) as cluster:
        first, *others = cluster.peers
        api = API('127.0.0.1', first.port, tls=first.tls)
        expect(api.get('/readyz?writes').status == 200, 'a healthy server cannot write')
        for server in others:
            server.kill()
        eventually(lambda: api.get('/readyz?writes').status == 503, 'an isolated server passes the probe')
        expect(api.get('/readyz').status == 200, 'an isolated server does not serve reads')
        expect(not any('serves only reads' in line for line in first.log), 'a failed probe is logged')


@mark('ci')
def a_command_outlasts_a_cut_tls_handshake(bench):
    with SecureServers(bench) as cluster:
        link, verdicts = Link(cluster.peers[0].port), iter([None, None])
        link.on_request = lambda _: next(verdicts, 0)
        listing = cluster.client().run('peers', address=f'https://127.0.0.1:{link.port}')[0]
        expect(cluster.peers[0].name in listing, 'the peers are %s', listing)


@mark('ci')
def a_read_outlasts_the_loss_of_any_of_its_responses(bench):
    with bench.daemon() as daemon:
        daemon.api.request('PUT', '/add/set/file', body=b'content')
        for position in range(3):
            link, verdicts = Link(daemon.api.port), iter([0] * position + [None])
            link.on_request = lambda _, verdicts=verdicts: next(verdicts, 0)
            content = Client(bench, daemon.api).run('cat', 'set/file', address=f'http://127.0.0.1:{link.port}')[0]
            expect(content == 'content', 'without response %d, the file has %r', position, content)


@mark('full', release_build=True)
def a_frozen_or_dead_server_leaves_the_load_balancer_and_a_restart_is_quick(bench):
    (source := bench.directory / 'file').write_bytes(random_bytes('restart', 20 * MIB))
    with SecureServers(bench) as cluster, Balanced(cluster) as balanced:
        server, port = cluster.peers[0], next(iter(balanced)).api.port
        api, seconds = API('127.0.0.1', port, tls=server.tls, timeout=2), {}

        def serves_every_request():
            with contextlib.suppress(WireError):
                return all(api.get('/readyz').status == 200 for _ in range(9))

        def measure(title, action):
            start = time.monotonic()
            action()
            seconds[title] = round(time.monotonic() - start, 1)

        add = Client(bench, server.api).start('add', '--limit-upload', '1MB', source)
        eventually(lambda: server.api.get_lines('/uploads'), 'the upload does not start')
        measure('stop under an upload', server.stop)
        start_all(cluster)
        add.end()
        with frozen(server):
            measure('frozen', lambda: eventually(serves_every_request, 'a frozen server gets requests'))
        start_all(cluster)
        cluster.peers[1].kill()
        measure('dead', lambda: eventually(serves_every_request, 'a dead server gets requests'))
        expect(max(seconds.values()) < 30 and seconds['stop under an upload'] < 15, 'the seconds are %s', seconds)
        bench.note = f'seconds: {seconds}'


CHECKS = [
    a_command_outlasts_a_cut_tls_handshake,
    a_read_outlasts_the_loss_of_any_of_its_responses,
    a_frozen_or_dead_server_leaves_the_load_balancer_and_a_restart_is_quick,
    the_nginx_recipe_keeps_the_slash_in_a_name,
    transfers_through_the_load_balancer_outlast_a_rotation,
    a_healthy_cluster_logs_no_warning,
    a_new_admin_token_keeps_the_datasets,
    only_the_probe_for_writes_fails_without_quorum,
]
