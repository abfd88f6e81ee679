"""The dataset pages of the web UI, in a browser."""
import os
import subprocess

from browser import open_browser
from catalog import mark
from operations.checks_page import expect_value
from client import Client
from cluster import MIB
from daemon import expect
from forms import Entry, add, random_bytes
from s3_clients import listening


def add_version(api, name, files, **parameters):
    added = add(api, [Entry('d/' + path, content) for path, content in files.items()], name=name, **parameters)
    expect(added.root, 'an upload failed: %s', added)
    return added.root


def change(api, method, path):
    answer = api.request(method, path)
    expect(answer.status == 200, '%s %s: %s', method, path, answer)


def rows(page, selector):
    return [row.split() for row in page.texts(selector + ' tbody tr')]


def requests(page):
    return page.run('return performance.getEntriesByType("resource").map(entry => entry.name)')


@mark('ci')
def a_dataset_page_shows_versions_changes_drafts_and_policy(bench):
    first = {'README.md': b'Daily means', '2024/rain.csv': b'1', '2025/rain.csv': b'2', '2025/wind.csv': b'3'}
    second = {'README.md': b'Daily means', '2024/rain.csv': b'1', '2025/rain.csv': b'22', '2026/rain.csv': b'4'}
    (extra := bench.directory / 'sun.csv').write_bytes(b'5')
    with bench.daemon() as daemon, open_browser(bench) as page:
        api = daemon.api
        add_version(api, 'climate', first, message='Import the station records')
        add_version(api, 'climate', second, message='Correct the rain gauge, and begin 2026')
        change(api, 'PUT', '/catalog/climate/tags/paper?version=1')
        change(api, 'POST', '/catalog/climate?keep-last=5&meta-project=survey')
        add(api, [Entry('snow.csv', b'6')], name='climate', target='2026/', draft='nightly')
        plain = add(api, [Entry('f', b'plain')]).root

        page.open(api.url + '/ui/')
        listed = [['climate', '1', 'draft,', '1', 'byte', '2']]
        expect_value(lambda: [row[:6] for row in rows(page, '#datasets')], listed)
        page.expect_fit('datasets')
        page.press('#datasets td a', 'ENTER')
        page.expect_text('#dataset-state', 'Version 2', 'latest')
        page.press('[data-key="tab versions"]', 'ENTER')
        page.expect_text('#versions', 'paper → 1', 'Import the station records')
        page.expect_fit('versions')
        page.click('[data-key="changes 2"]')
        expect_value(lambda: [row[:2] for row in rows(page, '#changes')],
                     [['changed', '2025/rain.csv'], ['removed', '2025/wind.csv'], ['added', '2026/']])
        expect(not [url for url in requests(page) if '/2024' in url], 'the comparison read an equal directory')
        page.expect_fit('changes')
        page.run('history.back()')
        page.expect_text('#tabs [aria-current]', 'Versions')
        page.click('#versions a.tag')
        page.expect_text('#dataset-state', 'Version 1', 'paper')
        page.click('[data-key="tab drafts"]')
        page.expect_text('#draft-changes', 'nightly', '2026/snow.csv')
        page.expect_fit('drafts')
        page.click('[data-key="tab policy"]')
        page.expect_text('#policy', 'keep the last 5', 'survey')
        page.expect_fit('policy')

        # An upload from the page of version 1 extends the newest version.
        page.click('[data-key="tab files"]')
        page.click('[data-key="entry 2025"]')
        page.expect_text('#files', 'wind.csv')
        page.drop(extra)
        page.expect_text('#upload-effect', 'newest')
        page.expect_fit('upload')
        page.click('#upload-start')
        page.expect_text('#dataset-state', 'Version 3')
        expect_value(lambda: page.texts('#files .path a'), ['rain.csv', 'sun.csv'])
        expect(api.get('/ipfs/climate/2026/rain.csv').body == b'4', 'the upload lost another directory')

        change(api, 'DELETE', '/catalog/climate/versions/2?keep-for=1h')
        page.open(api.url + '/ui/#dataset=climate&version=9')
        page.expect_text('#facts', 'no version')
        page.click('[data-key="tab versions"]')
        page.click('[data-key="removed"]')
        page.expect_text('#versions', 'Restorable until', 'Correct the rain gauge')

        page.click('[data-key="pins"]')
        page.click(f'[data-key="{plain}"]')
        expect_value(lambda: page.texts('#tabs a'), ['Files', 'Read', 'Placement'])
        page.click('[data-key="activity"]')
        page.expect_text('#activity-page', 'No uploads', 'idle workers')
        page.expect_fit('activity')
        page.expect_no_complaints('/versions/9')


@mark('ci')
def snippets_read_the_selected_version(bench):
    environment, s3 = listening()
    awkward = "<b>it's $(a) b/c?"
    with bench.daemon(environment=environment) as daemon, open_browser(bench) as page:
        variables = Client(bench, daemon.api).environment | {'PATH': f'{bench.options.cli.parent}:{os.environ["PATH"]}'}
        for number, name in enumerate((awkward, 'tables')):
            for content in (b'first %d' % number, b'second'):
                add_version(daemon.api, name, {"a'b.csv": content})
        for number, name in enumerate((awkward, 'tables')):
            page.open(daemon.api.url + '/ui/')
            page.click(f'#datasets tr:nth-child({number + 1}) td a')
            for key in ('tab versions', 'version 1'):
                page.click(f'[data-key="{key}"]')
            page.expect_text('#dataset-state', 'Version 1')
            page.click('#files .path a')
            page.expect_text('#selection', 'is in')
            page.click('[data-key="tab read"]')
            page.expect_text('#snippets', 'pandas.read_csv')
            expect(page.text('#dataset-name') == name and not page.texts('main b'), 'a name was interpreted as markup')
            for tool in ('ingest-cli', 'curl'):
                (folder := bench.directory / f'{tool}-{number}').mkdir()
                subprocess.run(['sh', '-c', page.text(f'[data-snippet="{tool}"]')], cwd=folder, env=variables,
                               check=True, capture_output=True)
                saved = [path.read_bytes() for path in folder.iterdir()]
                expect(saved == [b'first %d' % number], 'the %s snippet saved %s', tool, saved)
            bucket = page.text('[data-snippet="AWS CLI"]').split('s3://')[1].split('/')[0]
            answer = s3.get(f'/{bucket}/a%27b.csv')
            expect(answer.body == b'first %d' % number, 'the bucket %s responds with %s', bucket, answer)
        expect(bucket == 'tables--1', 'the bucket is %s', bucket)
        page.expect_fit('snippets')
        page.expect_no_complaints()


@mark('ci')
def a_restricted_token_browses_its_datasets_and_cannot_upload_into_others(bench):
    admin, lab = 'the-token-of-the-admin', 'the-token-of-the-lab'
    (tokens := bench.directory / 'tokens').touch(0o600)
    tokens.write_text(f'{admin} admin\n{lab} read,ingest owner=lab dataset=lab/*\n')
    (extra := bench.directory / 'extra').write_bytes(b'extra')
    with bench.daemon('--token-file', str(tokens), headers=[('Authorization', 'Bearer ' + admin)]) as daemon, \
            open_browser(bench) as page:
        lab_api = daemon.make_api('127.0.0.1', daemon.api.port, [('Authorization', 'Bearer ' + lab)])
        add_version(daemon.api, 'private', {'a': b'private'})
        for content in (b'1', b'2'):
            add_version(daemon.api, 'lab/raw', {'a': content})
        page.open(daemon.api.url + '/ui/')
        page.expect_text('#summary', 'Sign in')
        page.press('#token', lab, 'ENTER')
        expect_value(lambda: page.texts('#datasets td a'), ['lab/raw'])
        page.click('#datasets td a')
        for tab, words in (('changes', '1 changed'), ('read', 'lab/raw@2'), ('placement', 'replica')):
            page.click(f'[data-key="tab {tab}"]')
            page.expect_text('#dataset-page .card + .card', words)
        expect(not page.texts('main [role=alert], .alert'), 'the page reports %s', page.texts('[role=alert], .alert'))
        page.drop(extra)
        page.expect_text('#upload-status', 'Only the owner')
        add_version(lab_api, 'lab/own', {'a': b'own'})
        page.open(daemon.api.url + '/ui/#dataset=lab/own')
        page.expect_text('#files', 'Download')
        page.drop(extra)
        page.expect_text('#upload-effect', 'newest')
        page.click('#upload-start')
        expect_value(lambda: page.texts('#files .path a'), ['a', 'extra'])
        page.expect_no_complaints('/overview', '/health/report', '/s3/credentials', '/usage', 'own=true')


@mark('ci')
def a_nearly_full_peer_stands_out(bench):
    with bench.daemon('--capacity', '4MiB') as daemon, open_browser(bench) as page:
        add_version(daemon.api, 'large', {'a': random_bytes('large', 37 * MIB // 10)})
        page.open(daemon.api.url + '/ui/')
        page.expect_text('#issues', 'is nearly full')
        page.click('#issues a')
        page.expect_text('#peers .full', 'Nearly full: 92%')
        page.expect_fit('nearly-full')


@mark('full')
def long_lists_and_comparisons_come_in_pages(bench):
    with bench.daemon() as daemon, open_browser(bench) as page:
        api = daemon.api
        # Long names make the directories sharded, so their listings are in hash order.
        names = [f'{number:04}' + 'x' * 240 for number in range(1200)]
        roots = [add_version(api, 'many', dict.fromkeys(part, b'same')) for part in (names[:1050], names[100:])]
        for number in range(50):
            change(api, 'POST', f'/catalog/many/versions?root={roots[number % 2]}')
        for number in range(100):
            change(api, 'POST', f'/catalog/copy-{number}/versions?root={roots[0]}')
        page.open(api.url + '/ui/')
        expect_value(lambda: len(rows(page, '#datasets')), 100)
        page.click('#datasets [data-key="next page"]')
        expect_value(lambda: page.texts('#datasets td a'), ['many'])
        page.click('#datasets td a')
        page.click('[data-key="tab versions"]')
        page.click('#versions [data-key="next page"]')
        expect_value(lambda: page.texts('#versions .name'), ['Version 2', 'Version 1'])
        page.click('[data-key="changes 2"]')
        page.click('[data-key="continue"][aria-disabled="false"]')
        page.expect_text('#changes', '150 added, 0 changed, 100 removed.')
        page.expect_fit('many-changes')
        page.expect_no_complaints()


CHECKS = [
    a_dataset_page_shows_versions_changes_drafts_and_policy, snippets_read_the_selected_version,
    a_restricted_token_browses_its_datasets_and_cannot_upload_into_others, a_nearly_full_peer_stands_out,
    long_lists_and_comparisons_come_in_pages]
