"""The manual's proxies, as it prints them, during routine work."""
from catalog import mark
from client import Client
from cluster import MIB
from daemon import eventually, expect
from disks.secure_servers import SecureServers
from forms import random_bytes
from manual import examples
from nginx import nginx
from operations.balancer import balancer
from operations.rotation import Rotation
from wire import API


@mark('ci')
def the_nginx_recipe_keeps_the_slash_in_a_name(bench):
    recipe, = examples('docs/guides/uploading.md', 'Reverse proxy', ['nginx'])
    (source := bench.directory / 'file').write_bytes(random_bytes('recipe', 17 * MIB))
    with bench.daemon() as daemon, nginx(bench, daemon, recipe.replace('http://127.0.0.1:9094', daemon.api.url)) as api:
        client, address = Client(bench, daemon.api), api.url + '/ingest'
        client.run('add', '--name', 'lab/raw', source, address=address)
        client.run('get', 'lab/raw@latest', '-o', copy := bench.directory / 'copy', address=address)
        expect(copy.read_bytes() == source.read_bytes(), 'the download differs')
        for words in ['status', 'lab/raw'], ['pin', 'rm', '--dry-run', 'lab/raw'], ['dataset', 'rm', 'lab/raw']:
            client.run(*words, address=address)
        expect('lab/raw' not in client.run('dataset', 'ls')[0], 'the dataset was not removed')


@mark('full')
def an_add_through_the_load_balancer_outlasts_a_rotation(bench):
    (source := bench.directory / 'file').write_bytes(random_bytes('rotation', 32 * MIB))
    with SecureServers(bench) as cluster:
        ports = [(server.port, endpoint.s3.api.port) for server, endpoint in cluster.endpoints.items()]
        with balancer(bench, ports, tls=cluster.peers[0].tls) as (port, _):
            client = cluster.client()
            client.address = f'https://127.0.0.1:{port}'
            add = client.start('add', '--name', 'slow', '--limit-upload', '200kB', source)
            eventually(lambda: cluster.peers[0].api.get_lines('/uploads'), 'the upload does not start')
            Rotation(cluster).rotate()
            output = b''.join(add.process.communicate()).decode()
            expect(add.process.returncode == 0, 'the add has failed: %s', output)
            cluster.peers[0].expect_reads('slow', source.read_bytes())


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


CHECKS = [
    the_nginx_recipe_keeps_the_slash_in_a_name, an_add_through_the_load_balancer_outlasts_a_rotation,
    only_the_probe_for_writes_fails_without_quorum]
