"""The requests that each ipfs-cluster-ctl command sends, and the responses that it needs."""
import base64
from urllib.parse import urlencode

from catalog import mark
from cluster import MIB, Cluster, dataset, entries
from daemon import eventually, expect
from forms import Added, Entry, Form, add, random_bytes
from ports import free_port
from wire import API

# The client sends every option, with these values by default.
PIN_OPTIONS = {
    'replication-min': 0, 'replication-max': 0, 'name': '', 'mode': 'recursive', 'shard-size': 0,
    'user-allocations': ''}
ADD_OPTIONS = PIN_OPTIONS | {
    'shard-size': 104857600, 'layout': '', 'chunker': 'size-262144', 'cid-version': 0, 'hash': 'sha2-256',
    'stream-channels': 'true', 'recursive': 'true', 'format': 'unixfs',
} | dict.fromkeys(
    ('shard', 'local', 'raw-leaves', 'hidden', 'wrap-with-directory', 'progress', 'nocopy', 'no-pin'), 'false')


class Ctl:
    def __init__(self, headers=()):
        self.api = API('127.0.0.1', free_port(), headers)
        self.environment = {'INGESTD_API_COMPATIBILITY_LISTEN': f'127.0.0.1:{self.api.port}'}

    def call(self, method, target, status=200):
        answer = self.api.request(method, target)
        expect(answer.status == status and not answer.cut, '%s %s: %s', method, target, answer)
        return answer

    def add(self, files, options):
        form = Form(entries(files))
        return Added(self.api.request('POST', '/add?' + urlencode(ADD_OPTIONS | options), [form.header], form))

    def pin(self, path, options=None, status=200):
        return self.call('POST', f'/pins/ipfs/{path}?' + urlencode(PIN_OPTIONS | (options or {})), status).json

    def states(self, cid, local='false'):
        peers = self.call('GET', f'/pins/{cid}?local={local}').json['peer_map']
        return sorted(peer['status'] for peer in peers.values())

    def listed(self, states='', cids=''):
        return [pin['cid'] for pin in self.call('GET', f'/pins?local=false&filter={states}&cids={cids}').lines]

    def wait(self, cid, target):
        """The condition of --wait."""
        def is_reached():
            states = set(self.states(cid))
            expect(not any(state.endswith('_error') for state in states), '--wait fails on %s', states)
            return states <= ({'pinned', 'remote'} if target == 'pinned' else {target})
        eventually(is_reached, f'{cid} does not become {target}')


@mark('ci')
def ipfs_cluster_ctl_adds_lists_and_monitors(bench):
    ctl, files = Ctl(), dataset('ctl', 9 * MIB)
    with Cluster(bench, peers=2, capacities=['8MiB'] * 2) as cluster:
        own = cluster.make_peer('p2', '--capacity', '8MiB', environment=ctl.environment)
        cluster.peers.append(own)
        cluster.start()
        ctl.call('GET', '/health', 204)
        expect(ctl.call('GET', '/id').json['id'] == own.id, 'id')
        expect(ctl.call('GET', '/version').json['version'], 'version')
        expect({peer['id'] for peer in ctl.call('GET', '/peers').lines} == set(cluster.ids), 'peers ls')

        added = ctl.add(files, {'name': 'large', 'shard-size': MIB, 'replication-min': 1, 'replication-max': 1})
        root = added.root
        expect(root, 'data larger than one peer was not sharded: %s', added)
        ctl.wait(root, 'pinned')
        for option in ('no-pin', 'nocopy'):
            expect(option in ctl.add({'a': b'a'}, {option: 'true'}).error['message'], '--%s is not explained', option)
        for kind in ('all', 'pin'):
            pins = ctl.call('GET', '/allocations?filter=' + kind).lines
            expect([(pin['cid'], pin['type']) for pin in pins] == [(root, 'pin')], 'pin ls --filter %s: %s', kind, pins)
        holders = ctl.call('GET', '/allocations/' + root).json['allocations']
        expect(len(holders) > 1 and len(ctl.call('GET', '/allocations?filter=shard-pin').lines) > 9, 'no shards')
        expect(ctl.listed() == ctl.listed('pinned') == [root] and not ctl.listed('error'), 'status --filter')
        expect(ctl.listed(cids=f'{root},bafkqaaa') == [root, 'bafkqaaa'], 'status of two CIDs')
        expect(ctl.states(root, local='true') == ['pinned'], 'status --local')
        expect(own.api.get_json('/pins/' + root)['peer_map'][own.id]['status'] == 'sharded', 'not sharded natively')

        expect(ctl.call('GET', '/monitor/metrics').json == ['freespace', 'ping'], 'health metrics')
        free = sum(int(metric['value']) for metric in ctl.call('GET', '/monitor/metrics/freespace').json)
        expect(10 * MIB < free < 15 * MIB, '%d bytes are free', free)
        for method, path in (('GET', '/health/bandwidth'), ('POST', '/ipfs/gc?local=false'), ('POST', '/token'),
                             ('POST', '/pins/ipns/name'), ('DELETE', '/pins/ipns/name')):
            expect(ctl.call(method, path, 501).json['code'] == 501, '%s has no error code', path)

        victim = next(peer for peer in cluster.peers if peer.id in holders)
        victim.kill()
        alerts = ctl.call('GET', '/health/alerts').json
        expect(any(alert['peer'] == victim.id and alert['name'].startswith('peer_') for alert in alerts), '%s', alerts)
        graph = ctl.call('GET', '/health/graph').json
        expect(set(graph['cluster_links'][own.id]) == set(cluster.ids) - {own.id, victim.id}, 'the graph is %s', graph)
        expect(len(ctl.call('GET', '/monitor/metrics/ping').json) == 2, 'a dead peer has a ping')
        expect(ctl.listed('error') == [root] and 'cluster_error' in ctl.states(root), 'status shows no error')
        expect([pin['cid'] for pin in ctl.call('POST', '/pins/recover?local=false').lines] == [root], 'recover')
        expect('large' in ctl.call('DELETE', '/peers/' + victim.id, 409).json['message'], 'peers rm names no root')

        ctl.call('DELETE', '/pins/ipfs/' + root)
        ctl.wait(root, 'unpinned')
        expect(own.api.request('POST', '/pins/' + root).status == 200, 'pin rm cannot be undone')
        own.unpin(root)
        ctl.call('DELETE', '/peers/' + victim.id, 204)


@mark('ci')
def ipfs_cluster_ctl_waits_for_the_minimum_replicas(bench):
    ctl = Ctl()
    cluster = Cluster(bench, peers=2, environment={'INGESTD_CLUSTER_REPAIR_RATE': '0'})
    cluster.peers[0].environment |= ctl.environment
    with cluster:
        root = cluster.add({'small': b'one replica'}, replication_min=1, replication_max=1)
        for factor, state in (2, 'pinning'), (1, 'pinned'):
            ctl.pin(root, {'replication-min': factor, 'replication-max': factor})
            expect(ctl.states(root) == [state] * 2, 'with factor %d the status is %s', factor, ctl.states(root))
            expect(ctl.listed(state) == [root], 'the filter %s omits the root', state)


@mark('ci')
def ipfs_cluster_ctl_pins_updates_and_recovers(bench):
    token, token_file = 'a-token-of-24-characters', bench.directory / 'token'
    token_file.write_text(token)
    headers = [('Authorization', 'Basic ' + base64.b64encode(f'user:{token}'.encode()).decode())]
    ctl, files = Ctl(headers), dataset('source', 300_000, 10)
    with bench.daemon() as source:
        old, new = (add(source.api, entries(version)).root for version in (files, files | {'new': b'new'}))
        environment = ctl.environment | {'INGESTD_PIN_SOURCES': source.api.url, 'INGESTD_PIN_TIMEOUT': '5s'}
        with bench.daemon('--token-file', str(token_file), environment=environment, headers=headers) as daemon:
            expect(API('127.0.0.1', ctl.api.port).get('/pins').status == 401, 'the listener needs no token')
            expect(ctl.pin(old, {'name': 'a', 'expire-at': '2099-01-01T00:00:00Z'})['cid'] == old, 'pin add')
            ctl.wait(old, 'pinned')
            pin = ctl.pin(old, {'name': 'b', 'meta-key': 'value'})
            expect(pin['name'] == 'b' and pin['expire_at'].startswith('0001'), 'pinning again gives %s', pin)
            expect('recursive' in ctl.pin(old, {'mode': 'direct'}, 400)['message'], 'direct pins are not explained')

            ctl.pin(new, {'pin-update': old})
            ctl.wait(new, 'pinned')
            pin = ctl.call('GET', '/allocations/' + new).json
            expect(pin['name'] == 'b' and pin['metadata']['key'] == 'value', 'pin update gives %s', pin)
            expect(set(ctl.listed('pinned')) == {old, new}, 'pin update removed the old pin')

            part = ctl.pin(old + '/file-0')['cid']
            ctl.wait(part, 'pinned')
            daemon.expect_reads(part, files['file-0'])
            ctl.call('DELETE', f'/pins/ipfs/{old}/file-0')
            ctl.wait(part, 'unpinned')

            late = [Entry('late', b'late')]
            absent = add(source.api, late).root
            source.unpin(absent)
            eventually(lambda: source.api.get('/ipfs/' + absent).status == 404, 'the source still serves it')
            ctl.pin(absent)
            eventually(lambda: ctl.listed('error') == [absent], 'the failed fetch is not listed')
            add(source.api, late)
            ctl.call('POST', f'/pins/{absent}/recover?local=false')
            ctl.wait(absent, 'pinned')


@mark('full')
def a_list_without_a_limit_is_streamed_in_full(bench):
    with bench.daemon() as daemon:
        add(daemon.api, [Entry('f', random_bytes('list', 600 * 6000))], chunker='size-6000', shard_size=10_000)
        count = daemon.api.get_json('/health/report')['shards']['total']
        for path in ('/allocations', '/pins'):
            whole = daemon.api.get(path + '?filter=shard-pin')
            expect(len(whole.lines) == count >= 600 and 'x-next-after' not in whole.headers, '%s is cut', path)
            page = daemon.api.get(path + '?filter=shard-pin&limit=300')
            rest = daemon.api.get(f'{path}?filter=shard-pin&after={page.headers["x-next-after"]}')
            expect(page.lines + rest.lines == whole.lines, 'the pages of %s differ from the list', path)


CHECKS = [
    ipfs_cluster_ctl_adds_lists_and_monitors, ipfs_cluster_ctl_pins_updates_and_recovers,
    ipfs_cluster_ctl_waits_for_the_minimum_replicas, a_list_without_a_limit_is_streamed_in_full]
