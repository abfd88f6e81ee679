"""The placement page, in a browser: it must say what the API says, and why."""
import io
import tarfile

from browser import open_browser
from catalog import mark
from uploads.checks_space import small_disk
from client import Client
from cluster import MIB, Cluster, copies, dataset, expect_in_time
from daemon import eventually, expect
from forms import Entry, add, random_bytes
from nginx import PREFIX, nginx


def in_words(count):
    """A size as the web UI and the client write it: truncated to one decimal."""
    unit = max(0, count.bit_length() - 1) // 10
    whole, rest = divmod(count, 1024 ** unit)
    tenths = min(9, rest // (1024 ** unit // 10)) if unit else 0
    return f'{whole}.{tenths}'.removesuffix('.0') + ' ' + ('bytes', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB')[unit]


def counted(number, noun):
    return '%s %s%s' % (format(number, ','), noun, '' if number == 1 else 's')


def expect_the_apis_figures(page, peer):
    """Every number on the page is one of the API's."""
    placement = peer.api.get_json('/placement')
    shards = [shard for root in placement['roots'] for shard in root['shards']]
    page.expect_text(
        '#summary', counted(len(placement['peers']), 'server'), counted(len(placement['roots']), 'pin'),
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
    state = 'drained' if storage['state'] == 'draining' and storage.get('spare') else storage['state']
    title, text, has_headroom = page.run('''
        const tank = document.querySelector(`#peers [data-peer="${arguments[0]}"]`);
        return [tank.title, tank.innerText, tank.querySelector(".headroom") != null];''', member)
    return (
        title == member + '\n' + figures and has_headroom == bool(headroom) and name in text
        and (free + ' free' if state == 'up' else state) in text)


def expect_value(read, wanted):
    expect_in_time(lambda: None if (found := read()) == wanted else f'the page shows {found}, not {wanted}')


def matrix(page):
    """{shard CID: {peer name: cell text}} as drawn."""
    return page.run('''
        const names = [...document.querySelectorAll(".labels span")].slice(1).map(label => label.innerText);
        const holders = column => [...column.querySelectorAll(".cell")]
            .flatMap((cell, row) => cell.classList.length > 1 ? [[names[row], cell.innerText]] : []);
        return Object.fromEntries([...document.querySelectorAll(".shard")]
            .map(column => [column.dataset.key, Object.fromEntries(holders(column))]));''')


def expect_matrix(page, shards):
    expect_value(lambda: matrix(page), {
        shard['cid']: {holder['name']: str(holder.get('fragment', '')) for holder in shard['peers']}
        for shard in shards})


def expect_highlight(page, api, root, path):
    shards = api.get_json(f'/pins/{root}/placement?path={path}')['shards']
    expect(shards, '%s has no shards', path)
    expect_value(
        lambda: page.run('return [...document.querySelectorAll(".shard.highlighted")].map(one => one.dataset.key)'),
        [shard['cid'] for shard in shards])


@mark('ci')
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
        page.open(first.api.url + '/ui/#page=peers')
        placement = expect_the_apis_figures(page, first)
        page.expect_text('#health', 'healthy')
        expect(page.texts('.zone h3') == ['north', 'south'], 'zones are %s', page.texts('.zone h3'))
        page.click('[data-key="datasets"]')
        for order in (['one copy', 'two copies'], ['two copies', 'one copy']):
            page.click('[data-key="sort size"]')
            expect_value(lambda: page.texts('#datasets td a'), order)
        page.click('#datasets td a')
        page.click('[data-key="tab placement"]')
        expect_matrix(page, table['shards'])
        page.picture('three-peers')

        # By keyboard to a shard, and why it is there.
        page.press('.shard', 'ARROW_RIGHT', 'ENTER')
        chosen = page.run('return new URLSearchParams(location.hash.slice(1)).get("shard")')
        expect(chosen == table['shards'][1]['cid'], 'the arrow key selected %s', chosen)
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
        page.click('#placement [data-peer="%s"] input' % victim)
        expect(lost == 1, '%d roots are lost without %s', lost, holder)
        page.expect_text('#loss', 'Without ' + holder['name'], '1 pin unavailable')
        page.click('#loss a')
        page.expect_text('#pins tbody tr', 'one copy@1', 'unavailable')
        page.expect_fit('pins')
        page.click('[data-key="%s"]' % alone['root'])
        page.click('#unavailable button')
        page.expect_text('#unavailable', 'file-0')
        page.picture('what-if')
        page.click('#loss button')

        # The same as text.
        page.click('[data-key="datasets"]')
        page.press('#dataset-query', 'two cop')
        expect_value(lambda: page.texts('#datasets td a'), ['two copies'])
        page.click('#datasets td a')
        page.click('[data-key="tab placement"]')
        page.click('#as-table')
        eventually(lambda: len(page.texts('#shards tbody tr')) == len(table['shards']), 'the table has other rows')
        rows = page.texts('#shards tbody tr')
        for row, shard in zip(rows, table['shards']):
            expect(all(copy['name'] in row for copy in shard['peers']), 'a row says %r of %s', row, shard)
        expect('null' not in page.text('#shards').split(), 'the table ends with "null"')
        page.click('#shards button')
        page.expect_text('#answer', table['shards'][0]['cid'])

        # A link leads to the same shard, and the slider back in the log.
        page.open(address)
        page.expect_text('#summary', '2 pins')
        page.run('''const at = document.querySelector("#at");
                    at.value = arguments[0];
                    at.dispatchEvent(new Event("change"));''', before)
        page.expect_text('#summary', '1 pin,')
        page.expect_text('#time', 'log index')
        page.expect_text('#facts', 'not pinned at that time')
        page.open(first.api.url + '/ui/#page=peers')
        page.expect_text('#time', 'now')

        others[1].kill()
        page.expect_text('#summary', '1 server down')
        page.expect_text('#issues', 'Server p2 is down', 'under-replicated in two copies', 'Uploads')
        expect(root not in page.text('#issues'), 'an alert has a complete CID: %s', page.text('#issues'))
        expect_the_apis_figures(page, first)
        page.click('#issues a[href*="peer="]')
        page.expect_text('#peer', others[1].id, 'down')
        page.expect_fit('a-peer-down')
        page.click('#issues a[href*="%s"]' % root)
        page.expect_text('#dataset-page', 'two copies', 'Version 1', 'degraded', 'server offline')
        others[1].start()
        cluster.expect_up()
        page.expect_text('#health', 'healthy')
        page.expect_no_complaints()


@mark('ci')
def the_page_asks_for_the_token(bench):
    token_file, token = bench.directory / 'token', 'a-token-of-24-characters'
    token_file.write_text(token)
    flags = '--token-file', str(token_file)
    with bench.daemon(*flags, headers=[('Authorization', 'Bearer ' + token)]) as daemon, open_browser(bench) as page:
        add(daemon.api, [Entry('f', random_bytes('token', 10))], name='secret.bin')
        page.open(daemon.api.url + '/ui/')
        eventually(lambda: not page.run('return document.querySelector("#login").hidden'), 'no token is asked for')
        page.press('#token', token, 'ENTER')
        page.expect_text('#summary', '1 pin')
        page.click('#datasets td a')
        content = page.download('#files a[target]', bench.directory / 'downloads' / 'secret.bin')
        expect(content == random_bytes('token', 10), 'the download has other bytes')


@mark('ci')
def a_dropped_folder_is_uploaded_browsed_and_downloaded(bench):
    folder, downloads = bench.directory / '<img src=x>', bench.directory / 'downloads'
    awkward = '<b>é "50%" a+b #?&.txt'
    # Chromium reads a directory 100 entries at a time.
    files = {'a.bin': random_bytes('drop', 2 * MIB), awkward: b'text', '.hidden': b''}
    files |= {f'many/{number}': b'%d' % number for number in range(230)}
    for name in ('many', 'empty'):
        (folder / name).mkdir(parents=True)
    for name, content in files.items():
        (folder / name).write_bytes(content)
    with bench.daemon() as daemon, open_browser(bench) as page:
        root = Client(bench, daemon.api).add('--only-hash', folder)
        page.open(daemon.api.url + '/ui/')
        page.expect_text('#datasets', 'No datasets yet')
        page.drop(folder)
        page.expect_text('#upload-content', '233 files')
        page.click('#upload-start')
        page.expect_text('#upload-status', root)
        page.expect_text('#dataset-page', folder.name, '233')
        page.expect_text('#files', awkward, 'empty/')
        page.click('[data-key^="entry %3Cb"]')
        page.expect_text('#selection', awkward + ' is in 1 shard')
        expect(not page.texts('main img, main b'), 'a name was interpreted as markup')
        page.picture('uploaded')
        content = page.download('tr:has([data-key="entry a.bin"]) a[target]', downloads / 'a.bin')
        expect(content == files['a.bin'], 'the download has other bytes')
        page.click('[data-key="entry many"]')
        page.click('[data-key="more"]')
        expect_value(lambda: page.texts('#files .path a'), [str(number) for number in range(230)])
        with tarfile.open(fileobj=io.BytesIO(page.download('#files th a', downloads / 'many.tar'))) as archive:
            expect(sum(member.isfile() for member in archive) == 230, 'the tar has %s', archive.getnames())
        # The form looks up whether the dataset exists.
        page.expect_no_complaints('/catalog/')


@mark('full')
def a_browser_upload_reports_errors_cancels_and_resumes(bench):
    large, small = bench.directory / 'large', bench.directory / 'small'
    large.write_bytes(random_bytes('large', 20 * MIB))
    small.write_bytes(random_bytes('small', 3 * MIB))

    def start(path, rate):
        page.devtools('Network.emulateNetworkConditions',
                      offline=False, latency=0, downloadThroughput=-1, uploadThroughput=rate)
        page.press('#pick-files', str(path))
        page.expect_text('#upload-content', in_words(path.stat().st_size))
        page.click('#upload-start')

    with bench.daemon('--capacity', '16MiB') as daemon, open_browser(bench) as page:
        page.open(daemon.api.url + '/ui/')
        page.expect_text('#datasets', 'No datasets yet')
        page.devtools('Network.enable')
        start(large, -1)
        page.expect_text('#upload-status', 'did not complete', 'free')

        start(small, 100_000)
        page.expect_text('#upload-status', 'of 3 MiB sent')
        page.click('#upload-cancel')
        page.expect_text('#upload-status', 'cancelled')
        expect(not daemon.api.get_lines('/uploads'), 'the cancelled upload is still open')

        start(small, MIB // 2)
        page.expect_text('#upload-status', 'MiB of 3 MiB sent')
        page.picture('uploading')
        daemon.kill()
        page.expect_text('#upload-status', 'Retrying')
        daemon.start(daemon.api.url.removeprefix('http://'))
        page.expect_text('#upload-status', 'Stored as')
        daemon.expect_reads('small/small', small.read_bytes())


@mark('full')
def the_page_shows_fragments_and_previews_their_loss(bench):
    zones = ['rack-a', 'rack-a', 'rack-b', 'rack-b', 'rack-c', 'rack-c', 'rack-d']
    files = {f'temperature-{year}.nc': random_bytes(year, 4 * MIB) for year in range(2021, 2026)}
    with Cluster(bench, peers=7, zones=zones, capacities=['48MiB'] * 7) as cluster, open_browser(bench) as page:
        api = cluster.peers[0].api
        options = {'name': 'climate', 'erasure': '4+2', 'shard_size': 600_000}
        cluster.add(files, **options)
        root = cluster.add(files | {'README.md': b'Daily means'}, base='climate', **options)
        cluster.add(dataset('weights', 6 * MIB, MIB), name='model-weights', shard_size=MIB, **copies(3))
        page.resize(1300, 1000)
        page.open(api.url + '/ui/#dataset=climate&tab=placement')
        shards = api.get_json('/shards/' + root)['shards']
        expect_matrix(page, shards)
        page.expect_text('#facts', 'erasure 4+2', '2 servers')
        page.click('[data-key="entry temperature-2023.nc"]')
        expect_highlight(page, api, root, 'temperature-2023.nc')
        page.run('scrollTo(0, 0)')
        page.picture('erasure')
        page.click('[data-key="entry temperature-2023.nc"]')

        holders = next(shard['peers'] for shard in shards if 'erasure' in shard)
        for holder, outcome in zip(holders, ('1 server', 'no failure', 'unavailable'), strict=False):
            page.click(f'#placement [data-peer="{holder["id"]}"] input')
            page.expect_text('#dataset-page .card', outcome)
        eventually(lambda: page.texts('.shard.unavailable'), 'the matrix marks no shard as unavailable')
        page.devtools('Emulation.setEmulatedMedia', features=[{'name': 'prefers-color-scheme', 'value': 'dark'}])
        page.expect_fit('erasure-preview')
        page.expect_no_complaints()


@mark('full')
def the_matrix_pages_through_many_shards_behind_a_proxy(bench):
    files = [Entry(f'd/{number:03}', random_bytes(number, 30_000)) for number in range(300)]
    with bench.daemon() as daemon, nginx(bench, daemon) as proxy, open_browser(bench) as page:
        root = add(daemon.api, files, shard_size=40_000).root
        shards = daemon.api.get_json('/shards/' + root)['shards']
        page.open(proxy.url + PREFIX + f'/ui/#root={root}&tab=placement')
        expect_matrix(page, shards[:128])
        page.click('[data-key="entry 150"]')
        expect_highlight(page, daemon.api, root, '150')
        page.picture('many-shards')
        page.click('[data-key="Next"]')
        expect_matrix(page, shards[256:])
        page.expect_no_complaints()


TUS_UPLOAD = '''
const done = arguments[0];
const headers = {"Tus-Resumable": "1.0.0", Authorization: `Bearer ${window.token}`};
(async () => {
  const opened = await fetch(`${window.api}/uploads`, {method: "POST", headers: {...headers, "Upload-Length": 5}});
  const url = new URL(opened.headers.get("Location"), window.api);
  await fetch(url, {method: "PATCH", body: "hello",
                    headers: {...headers, "Upload-Offset": 0, "Content-Type": "application/offset+octet-stream"}});
  const {root} = await (await fetch(url, {headers})).json();
  return (await fetch(`${window.api}/ipfs/${root}`, {headers})).text();
})().then(done, error => done(error.name));
'''


@mark('full')
def only_pages_of_listed_origins_upload_and_read(bench):
    token_file, token = bench.directory / 'token', 'a-token-of-24-characters'
    token_file.write_text(token)
    with bench.daemon() as site, open_browser(bench) as page, bench.daemon(
            '--token-file', str(token_file), environment={'INGESTD_API_CORS_ORIGINS': site.api.url}) as daemon:
        for origin, outcome in ((site.api.url, 'hello'), (f'http://localhost:{site.api.port}', 'TypeError')):
            page.open(origin + '/livez')
            page.run('[window.api, window.token] = arguments', daemon.api.url, token)
            found = page.run_async(TUS_UPLOAD)
            expect(found == outcome, 'a page of %s got %r', origin, found)


CHECKS = [
    the_page_says_where_each_shard_is_and_why, the_page_asks_for_the_token, only_pages_of_listed_origins_upload_and_read,
    a_dropped_folder_is_uploaded_browsed_and_downloaded, a_browser_upload_reports_errors_cancels_and_resumes,
    the_page_shows_fragments_and_previews_their_loss, the_matrix_pages_through_many_shards_behind_a_proxy]
