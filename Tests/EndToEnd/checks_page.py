"""The placement page, in a browser: it must say what the API says, and why."""
import http.server
import json
import random
import threading

from browser import open_browser
from checks_space import small_disk
from cluster import MIB, Cluster, copies, dataset
from daemon import eventually, expect
from forms import Entry, add, random_bytes


def in_words(count):
    """Bytes as the page writes them."""
    unit = 0
    while count >= 1024 and unit < 5:
        count, unit = count / 1024, unit + 1
    number = '%d' % int(count + 0.5) if unit == 0 or count >= 100 else '%.1f' % count
    return '%s %s' % (number, ('B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB')[unit])


def counted(number, noun):
    return '%s %s%s' % (format(number, ','), noun, '' if number == 1 else 's')


def expect_the_apis_figures(page, peer):
    """Every number on the page is one of the API's."""
    placement = peer.api.get_json('/placement')
    shards = [shard for root in placement['roots'] for shard in root['shards']]
    page.expect_text(
        '#summary', counted(len(placement['peers']), 'peer'), counted(len(placement['roots']), 'root'),
        counted(len(shards), 'shard'))
    for member in peer.api.get_lines('/peers'):
        eventually(
            lambda: shows_the_apis_figures(page, peer, member['id']), 'a tank says other than the API: %s' % member)
    return placement


def shows_the_apis_figures(page, peer, member):
    """Whether the tank of a member, by its ID, says what `peer` does."""
    name, storage = next((one['peername'], one['storage']) for one in peer.api.get_lines('/peers') if one['id'] == member)
    used, reserved, capacity = (storage[figure + '_bytes'] for figure in ('used', 'reserved', 'capacity'))
    free = in_words(capacity - used - reserved)
    figures = '%s used, %s reserved, %s free of %s' % (in_words(used), in_words(reserved), free, in_words(capacity))
    if headroom := storage.get('headroom_bytes'):
        figures += ', %s headroom' % in_words(headroom)
    title, text, has_headroom = page.run('''
        const tank = document.querySelector(`[data-peer="${arguments[0]}"]`);
        return [tank.title, tank.innerText, tank.querySelector(".headroom") != null];''', member)
    return (
        title == member + '\n' + figures and has_headroom == bool(headroom) and name in text
        and (free + ' free' if storage['state'] == 'up' else storage['state']) in text)


def the_page_says_where_each_shard_is_and_why(bench):
    with small_disk(bench, 160 * MIB) as disk, Cluster(bench, peers=0) as cluster, open_browser(bench) as page:
        cluster.peers += [
            cluster.make_peer('p0', '--zone', 'north', '--capacity', '64MiB'),
            cluster.make_peer('p1', '--zone', 'north', '--capacity', '64MiB'),
            # Lends all its disk has but for what it needs itself.
            cluster.make_peer('p2', '--zone', 'south', directory=disk / 'p2')]
        first, *others = cluster.start().peers
        eventually(
            lambda: [first.storages()[one.id].get('headroom_bytes') for one in cluster.peers] == [0, 0, 32 * MIB],
            'the headroom of peers is %s' % first.storages())
        cluster.add(dataset('alone', 5 * MIB), name='one copy', **copies(1))
        before = first.api.get_json('/placement')['index']
        root = cluster.add(dataset('twice', 9 * MIB), name='two copies', **copies(2))
        table = first.api.get_json('/shards/' + root)
        page.open(first.api.url + '/ui/')
        placement = expect_the_apis_figures(page, first)
        page.expect_text('#health', 'healthy')
        expect(page.texts('.zone h3') == ['north', 'south'], 'zones are %s', page.texts('.zone h3'))
        page.picture('three-peers')

        # By keyboard to a shard, and why it is there.
        page.press('#map canvas', 'ARROW_RIGHT', 'ARROW_RIGHT', 'ENTER')
        chosen = page.run('return new URLSearchParams(location.hash.slice(1)).get("shard")')
        why = first.api.get_json('/shards/%s/why' % chosen)
        page.expect_text('#answer', chosen, 'log index %d' % why['log_index'], *[one['verdict'] for one in why['verdicts']])
        page.picture('why')
        address = page.run('return location.href')
        page.press('body', 'ESCAPE')
        expect(page.run('return document.querySelector("#why").hidden'), 'Escape does not close it')

        # What if a peer were lost that has the only copy of a shard.
        alone, = [one_root for one_root in placement['roots'] if one_root['name'] == 'one copy']
        (holder,), victim = alone['shards'][0]['peers'], alone['shards'][0]['peers'][0]['id']
        lost = sum(any([one['id'] for one in shard['peers']] == [victim] for shard in one_root['shards'])
                   for one_root in placement['roots'])
        page.click('[data-peer="%s"] input' % victim)
        expect(lost == 1, '%d roots are lost without %s', lost, holder)
        page.expect_text('#loss', 'Without ' + holder['name'], '1 root unavailable')
        page.picture('what-if')
        page.click('[data-peer="%s"] input' % victim)

        # The same as text.
        page.click('#as-table')
        page.press('#query', 'two copies')
        eventually(lambda: len(page.texts('#table tbody tr')) == len(table['shards']), 'the table has other rows')
        rows = page.texts('#table tbody tr')
        for row, shard in zip(rows, table['shards']):
            expect(all(copy['name'] in row for copy in shard['peers']), 'a row says %r of %s', row, shard)
        expect('null' not in page.text('#table').split(), 'the table ends with "null"')
        page.click('#table button')
        page.expect_text('#answer', table['shards'][0]['cid'])

        # A link leads to the same shard, and the slider back in the log.
        page.open(address)
        page.expect_text('#summary', '2 roots')
        page.run('''const at = document.querySelector("#at");
                    at.value = arguments[0];
                    at.dispatchEvent(new Event("change"));''', before)
        page.expect_text('#summary', '1 root,')
        page.expect_text('#time', 'log index')
        page.open(first.api.url + '/ui/')
        page.expect_text('#time', 'now')

        others[1].kill()
        page.expect_text('#summary', '1 peer down')
        page.expect_text('#issues', 'is down', 'under-replicated', '(two copies)')
        expect_the_apis_figures(page, first)
        page.picture('a-peer-down')
        others[1].start()
        cluster.expect_up()
        page.expect_text('#health', 'healthy')
        page.expect_no_complaints()


def the_page_asks_for_the_token(bench):
    token_file, token = bench.directory / 'token', 'a-token-of-24-characters'
    token_file.write_text(token)
    flags = '--token-file', str(token_file)
    with bench.daemon(*flags, headers=[('Authorization', 'Bearer ' + token)]) as daemon, open_browser(bench) as page:
        add(daemon.api, [Entry('f', random_bytes('token', 10))])
        page.open(daemon.api.url + '/ui/')
        eventually(lambda: not page.run('return document.querySelector("#login").hidden'), 'no token is asked for')
        page.press('#token', token, 'ENTER')
        page.expect_text('#summary', '1 root')


# The path under which a reverse proxy might serve the daemon.
PREFIX = '/storage/ingest'


class Pretended(http.server.BaseHTTPRequestHandler):
    """The files of a real daemon's page beside a placement that is made up."""
    protocol_version = 'HTTP/1.1'

    def log_message(self, *_):
        pass

    def do_GET(self):
        path = self.path.partition('?')[0]
        if not path.startswith(PREFIX):
            return self.send_error(404)
        path = path.removeprefix(PREFIX)
        if path.startswith(('/ui/', '/health/')):
            answer = self.server.daemon_api.request('GET', path)
            status, kind, body = answer.status, answer.headers.get('content-type', ''), answer.body
        else:
            status, kind, body = 200, 'application/json', self.server.answers.get(path, b'')
        self.send_response(status)
        self.send_header('Content-Type', kind)
        self.send_header('Content-Length', str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def made_up_placement(generator, peer_count, shard_count):
    peers = [{
        'id': '12D3KooW%044d' % number, 'peername': 'peer%02d' % number, 'storage': {
            'capacity_bytes': 10 << 40, 'used_bytes': generator.randrange(9 << 40), 'reserved_bytes': generator.randrange(1 << 39),
            'headroom_bytes': 1 << 39, 'zone': 'zone %d' % (number % 4), 'state': 'down' if number == 7 else 'up'}}
        for number in range(peer_count)]
    roots, left = [], shard_count
    while left:
        count = min(left, generator.choice((1, 3, 40, 700)))
        left -= count
        roots.append({
            'root': 'bafybei%052x' % generator.getrandbits(200), 'name': 'dataset %d' % len(roots), 'replication_factor_min': 2,
            'replication_factor_max': 2, 'required_replicas': 2, 'shards': [{
                'number': number, 'cid': 'bafyrei%052x' % generator.getrandbits(200), 'blocks': 1000, 'file_bytes': 1 << 30,
                'peers': [{'id': peer['id'], 'name': peer['peername'],
                           'state': 'stored' if peer['storage']['state'] == 'up' else 'lost'}
                          for peer in generator.sample(peers, 2)]} for number in range(count)]})
    return {'index': 5, 'time': '2026-01-01T00:00:00Z', 'first_index': 0, 'omitted_roots': 0, 'peers': peers, 'roots': roots}


FRAMES = '''
const [map, done] = [document.querySelector("#map"), arguments[0]];
const begin = performance.now();
let count = 0;
(function step() {
  map.scrollTop = 37 * count % (map.scrollHeight - map.clientHeight);
  count += 1;
  if (performance.now() - begin < 2000) requestAnimationFrame(step); else done(count / 2);
})();
'''


def the_page_shows_ten_thousand_shards_on_fifty_peers(bench):
    placement = made_up_placement(random.Random(1), 50, 10_000)
    short = sum(any(copy['state'] != 'stored' for copy in shard['peers']) for root in placement['roots'] for shard in root['shards'])
    with bench.daemon() as daemon, open_browser(bench) as page:
        server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Pretended)
        server.daemon_api, server.answers = daemon.api, {'/placement': json.dumps(placement).encode()}
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            page.open('http://127.0.0.1:%d%s/ui/' % (server.server_port, PREFIX))
            page.expect_text('#summary', '50 peers', '10,000 shards', counted(short, 'shard') + ' under-replicated')
            page.expect_text('#health', 'healthy')
            page.run('document.querySelector("#map").scrollIntoView()')
            page.picture('fifty-peers')
            paint = page.run('return performance.getEntriesByName("first-contentful-paint")[0].startTime')
            shown = page.run('return performance.getEntriesByName("shown")[0].startTime')
            frames = page.run_async(FRAMES)
        finally:
            server.shutdown()
            server.server_close()
    bench.note = 'first paint after %.0f ms, all shards after %.0f ms, %.0f frames a second while scrolling' % (paint, shown, frames)


CHECKS = [
    the_page_says_where_each_shard_is_and_why, the_page_asks_for_the_token, the_page_shows_ten_thousand_shards_on_fifty_peers]
