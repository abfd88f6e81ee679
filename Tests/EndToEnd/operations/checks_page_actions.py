"""Previews, drafts, actions and the audit trail in the web UI, in a browser."""
import struct
import zlib

from browser import open_browser
from catalog import mark
from daemon import expect
from forms import Entry, add
from operations.checks_page import expect_value
from operations.checks_page_datasets import add_version, change

MARKUP = '<img src=x onerror="window.ran = true"><script>window.ran = true</script>'


def black_png(width):
    def chunk(kind, data):
        return struct.pack('>I', len(data)) + kind + data + struct.pack('>I', zlib.crc32(kind + data))
    header = struct.pack('>IIBBBBB', width, 1, 8, 0, 0, 0, 0)
    pixels = zlib.compress(bytes(width + 1))
    return b'\x89PNG\r\n\x1a\n' + chunk(b'IHDR', header) + chunk(b'IDAT', pixels) + chunk(b'IEND', b'')


def cells(page):
    return page.run('''return [...document.querySelectorAll("#content tr")]
        .map(row => [...row.cells].map(one => one.textContent))''')


def confirm(page, key, text=None):
    page.click(f'[data-key="{key}"]')
    if text:
        page.press('#action input', text)
    page.click('#action-confirm')


def await_closed_dialog(page):
    expect_value(lambda: page.text('#action[open]'), '')


@mark('ci')
def previews_show_content_and_keep_it_inert(bench):
    quoted = MARKUP.replace('"', '""')
    files = {
        'README.md': MARKUP.encode(), 'page.html': MARKUP.encode(), 'drawing.svg': b'<svg onload="window.ran = true"/>',
        'fake.png': MARKUP.encode(), 'real.png': black_png(7), 'blob': bytes(100), 'empty': b'',
        'table.csv': f'a,b\r\n"{quoted}","x,\ny"\r\n3,\r\n'.encode(), 'long.tsv': b'n\tm\n' + b'"1\t2\n' * 100_000,
        # The limit falls inside a character.
        'long.txt': b'x' + 'é'.encode() * 100_000}
    with bench.daemon() as daemon, open_browser(bench) as page:
        add_version(daemon.api, 'd', files)
        page.open(daemon.api.url + '/ui/#dataset=d')
        page.expect_text('#readme', 'README.md', MARKUP)
        for name, text in (
                ('page.html', MARKUP), ('drawing.svg', '<svg onload'), ('fake.png', 'not a valid image'),
                ('blob', 'binary'), ('empty', 'is empty'), ('long.tsv', 'first 100 rows'),
                ('long.txt', 'first 128 KiB of 195.3 KiB')):
            page.click(f'[data-key="entry {name}"]')
            page.expect_text('#content', name, text)
        expect(page.text('#content pre').endswith('éé'), 'the text ends in a broken character')
        page.click('[data-key="entry table.csv"]')
        expect_value(lambda: cells(page), [['a', 'b'], [MARKUP, 'x,\ny'], ['3', '']])
        page.expect_fit('table')
        page.click('[data-key="entry real.png"]')
        expect_value(lambda: page.run('return document.querySelector("#content img")?.naturalWidth'), 7)
        expect(not page.run('return window.ran'), 'stored content has run')
        page.expect_no_complaints()


@mark('ci')
def an_owner_commits_discards_tags_locks_and_restores(bench):
    owner, reader = 'the-token-of-the-lab', 'the-token-of-a-reader'
    (tokens := bench.directory / 'tokens').touch(0o600)
    tokens.write_text(f'the-token-of-the-admin admin\n{owner} read,ingest,manage owner=lab\n{reader} read\n')
    with bench.daemon('--token-file', str(tokens), headers=[('Authorization', 'Bearer ' + owner)]) as daemon, \
            open_browser(bench) as page:
        api = daemon.api
        for draft in ('keep', 'drop'):
            add(api, [Entry('a #1.txt', draft.encode())], name='d', target='new/', draft=draft)

        page.open(api.url + '/ui/#dataset=d&draft=keep')
        page.expect_text('#summary', 'Sign in')
        page.press('#token', reader, 'ENTER')
        page.click('#draft-changes tbody tr:last-child a')
        page.expect_text('#content pre', 'keep')
        saved = page.download('#files a[target]', bench.directory / 'downloads' / 'a #1.txt')
        expect(saved == b'keep', 'the download is %s', saved)
        expect(not page.texts('button.action'), 'a reader is offered %s', page.texts('button.action'))

        page.click('#sign-out')
        page.expect_text('#summary', 'Sign in')
        page.press('#token', owner, 'ENTER')
        page.expect_text('#drafts', 'Commit', 'Discard')
        page.expect_fit('draft-files')
        confirm(page, 'discard drop')
        await_closed_dialog(page)
        expect_value(lambda: page.texts('#drafts .name'), ['keep'])
        confirm(page, 'commit keep', 'First light')
        page.expect_text('#dataset-page', 'Version 1', 'First light')
        expect(api.get('/ipfs/d/new/a%20%231.txt').body == b'keep', 'the commit has other content')

        confirm(page, 'tag 1', 'latest')
        page.expect_text('#action [role=alert]', 'latest')
        page.click('#action-cancel')
        confirm(page, 'tag 1', 'paper')
        page.expect_text('#dataset-state', 'paper')
        confirm(page, 'lock 1', '30')
        page.expect_text('#facts', 'Locked until')
        expect(api.get_json('/catalog/d/versions/1').get('locked_until'), 'the version is not locked')

        add_version(api, 'd', {'b': b'b'})
        change(api, 'DELETE', '/catalog/d/versions/2?keep-for=1h')
        page.click('[data-key="tab versions"]')
        page.click('#versions [data-key="removed"]')
        page.expect_text('#versions', 'by lab')
        confirm(page, 'restore 2')
        page.expect_text('#dataset-state', 'Version 2', 'latest')

        page.click('[data-key="tab audit"]')
        page.expect_text('#dataset-audit', 'version.restore @2', 'version.remove @2', 'paper', 'lab')
        page.click('#navigation [data-key="audit"]')
        page.expect_text('#audit', 'version.restore @2')
        page.expect_fit('audit')
        page.press('#audit-dataset', 'other', 'ENTER')
        expect_value(lambda: page.texts('#audit tbody tr'), [])
        page.expect_no_complaints('/overview', '/health/report', '/tags/latest')


@mark('ci')
def the_activity_page_follows_an_import(bench):
    (share := bench.directory / 'share').mkdir()
    (share / 'large').write_bytes(bytes(4 << 20))
    source = share.resolve().as_uri() + '/'
    with bench.daemon(environment={'INGESTD_IMPORT_SOURCES': source}) as daemon, open_browser(bench) as page:
        def start(query):
            answer = daemon.api.request('POST', '/imports?' + query, body=source.encode())
            expect(answer.status == 202, 'the import was refused: %s', answer)
            return answer.json['id']

        page.open(daemon.api.url + '/ui/#page=activity')
        slow = start('name=slow&rate=1024')
        page.expect_text('#imports', 'slow', source, 'fetching', 'of 4 MiB', '0 of 1 object')
        page.expect_fit('import')
        change(daemon.api, 'DELETE', '/imports/' + slow)
        start('name=fast')
        page.expect_text('#imports', 'cancelled', 'fast@1', 'done', '1 of 1 object')
        page.click('#imports a')
        page.expect_text('#files', 'large')
        page.expect_no_complaints()


CHECKS = [
    previews_show_content_and_keep_it_inert, an_owner_commits_discards_tags_locks_and_restores,
    the_activity_page_follows_an_import]
