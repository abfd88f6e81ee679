"""A colleague who has only a browser and a team's token changes datasets in the web UI."""
import contextlib

from browser import open_browser
from catalog import mark
from cluster import MIB
from daemon import eventually, expect
from forms import random_bytes
from operations.checks_page import expect_value
from operations.checks_page_actions import await_closed_dialog, confirm
from operations.checks_page_datasets import add_version
from standing import DISK_FAULTS, expects_errors

ADMIN, LAB, MANAGER, READER, OTHER = (
    f'the-token-of-{name}' for name in ('the-admin', 'the-lab', 'its-manager', 'a-reader', 'another-team'))
FILES = {'notes.txt': b'notes', 'raw/a.csv': b'a', 'raw/b #1.csv': b'b', 'raw/2026/c.csv': b'c'}


@contextlib.contextmanager
def team_page(bench):
    """Yields the page of the team `lab`, and clients with its token and another team's. `lab-data` has two replicas."""
    (tokens := bench.directory / 'tokens').touch(0o600)
    tokens.write_text(
        f'{ADMIN} admin\n{OTHER} read,ingest owner=other\n'
        f'{MANAGER} read,ingest,manage owner=lab dataset=lab-* quota=8MiB\n'
        f'{LAB} read,ingest owner=lab dataset=lab-* quota=8MiB\n{READER} read owner=lab dataset=lab-* quota=8MiB\n')
    disks = ','.join(str(bench.directory / f'disk{number}') for number in range(2))
    for disk in disks.split(','):
        (bench.directory / disk).mkdir()
    with bench.daemon('--token-file', str(tokens), environment={'INGESTD_STORAGE_DISKS': disks},
                      headers=[('Authorization', 'Bearer ' + ADMIN)]) as daemon, open_browser(bench) as page:
        lab, other = (
            daemon.make_api('127.0.0.1', daemon.api.port, [('Authorization', 'Bearer ' + token)])
            for token in (LAB, OTHER))
        add_version(lab, 'lab-data', FILES, replication_min=2, replication_max=2)
        page.open(daemon.api.url + '/ui/')
        page.expect_text('#summary', 'Sign in')
        page.press('#token', LAB, 'ENTER')
        page.expect_text('#datasets', 'lab-data')
        yield page, lab, other
        page.expect_no_complaints(
            '/overview', '/health/report', '/catalog/', '/uploads', '/edits/move', '/disks', '/workers')


def local_file(bench, path, content):
    (file := bench.directory / 'desktop' / path).parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)
    return file


def type_into(page, selector, text):
    page.run('document.querySelector(arguments[0]).select()', selector)
    page.press(selector, text)


def files_of(api, reference, folder=''):
    files = {}
    for entry in api.get_json(f'/entries/{reference}/{folder}')['entries']:
        path = folder + entry['segment']
        if entry['type'] == 'directory':
            below = files_of(api, reference, path + '/')
            files |= {f'{entry["name"]}/{name}': content for name, content in below.items()}
        else:
            files[entry['name']] = api.get(f'/ipfs/{reference}/{path}').body
    return files


def expect_version(page, api, number, files, replicas=2):
    page.expect_text('#dataset-state', f'Version {number}', 'latest')
    found = files_of(api, 'lab-data')
    expect(found == files, 'version %d has %s, not %s', number, found, files)
    redundancy = api.get_json('/catalog/lab-data')['latest']['pin']['redundancy']
    expect(redundancy['replicas_min'] == replicas, 'version %d has %s', number, redundancy)


@mark('ci')
def a_colleague_adds_renames_deletes_and_rolls_back(bench):
    with team_page(bench) as (page, api, _):
        # On the first page, one file and the name of an existing dataset.
        page.press('#pick-files', str(local_file(bench, 'result.csv', b'result')))
        page.expect_text('#upload-content', '1 file')
        type_into(page, '#upload-name', 'lab-data')
        page.expect_text('#upload-effect', 'Adds result.csv to lab-data')
        page.expect_fit('add-to-a-dataset')
        page.click('#upload-start')
        expect_version(page, api, 2, files := FILES | {'result.csv': b'result'})

        page.click('[data-key="entry raw"]')
        page.expect_text('#files', 'a.csv')
        page.drop(local_file(bench, 'a.csv', b'new'), local_file(bench, 'plots/d.png', b'd').parent)
        page.expect_text('#upload-effect', 'to lab-data/raw', 'Already there: a.csv.')
        page.click('#upload-start')
        expect_version(page, api, 3, files := files | {'raw/a.csv': b'new', 'raw/plots/d.png': b'd'})
        page.expect_text('#files', 'plots/')
        page.expect_fit('editable-files')

        page.click('[data-key="rename b%20%231.csv"]')
        type_into(page, '#action [name=name]', 'a.csv')
        page.click('#action-confirm')
        page.expect_text('#action [role=alert]', 'raw/a.csv already exists')
        page.picture('rename')
        type_into(page, '#action [name=name]', '50% + é.csv')
        type_into(page, '#action [name=folder]', 'old')
        page.click('#action-confirm')
        files['old/50% + é.csv'] = files.pop('raw/b #1.csv')
        expect_version(page, api, 4, files)

        page.click('[data-key="depth 0"]')
        page.click('[data-key="delete raw"]')
        page.expect_text('#action', 'folder and its 3 files', 'roll back to version 4')
        page.picture('delete')
        page.click('#action-confirm')
        expect_version(page, api, 5, {path: content for path, content in files.items() if not path.startswith('raw/')})

        page.click('[data-key="tab versions"]')
        page.expect_text('#versions', 'Roll back')
        page.expect_fit('versions-with-rollback')
        page.click('[data-key="version 4"]')
        page.expect_text('#files', 'raw/')
        expect(not page.texts('#files .action'), 'an earlier version offers %s', page.texts('#files .action'))
        confirm(page, 'rollback 4')
        expect_version(page, api, 6, files)

        page.click('#sign-out')
        page.expect_text('#summary', 'Sign in')
        page.press('#token', READER, 'ENTER')
        page.expect_text('#files', 'notes.txt')
        page.drop(local_file(bench, 'result.csv', b'other'))
        page.expect_text('#upload-status', 'can only read')
        expect(not page.texts('button.action'), 'a reader is offered %s', page.texts('button.action'))


@mark('ci')
def replacing_and_other_redundancy_are_explicit(bench):
    with team_page(bench) as (page, api, other):
        add_version(other, 'lab-theirs', {'a': b'theirs'})
        only = local_file(bench, 'only.txt', b'only')
        page.drop(only)
        page.expect_text('#upload-content', '1 file')
        type_into(page, '#upload-name', 'lab-theirs')
        page.expect_text('#upload-status', 'Only the owner')
        type_into(page, '#upload-name', 'lab-new')
        page.expect_text('#upload-effect', 'Creates the dataset lab-new')
        page.click('#upload-start')
        page.expect_text('#files', 'only.txt')

        page.open(api.url + '/ui/#dataset=lab-data')
        page.expect_text('#files', 'notes.txt')
        page.drop(only)
        page.expect_text('#upload-effect', 'Adds only.txt')
        page.click('#upload-replace')
        page.expect_text('#action', 'drops all 4 files of version 1', 'only the 1 file')
        page.picture('replace')
        # The confirmation was for version 1.
        add_version(api, 'lab-data', files := FILES | {'late': b'late'})
        page.click('#action-confirm')
        page.expect_text('#upload-status', 'did not complete')
        expect_version(page, api, 2, files)
        page.click('#upload-replace')
        page.expect_text('#action', 'drops all 5 files of version 2')
        page.click('#action-confirm')
        expect_version(page, api, 3, {'only.txt': b'only'})

        def upload_one_replica(content, *, closes_options=False):
            page.drop(local_file(bench, 'only.txt', content))
            page.expect_text('#upload-effect', 'Already there')
            page.click('#upload-advanced summary')
            # Firefox has no inner text for a select element.
            chosen = 'return document.querySelector("#upload-redundancy option:checked")?.label'
            eventually(lambda: page.run(chosen) == 'As the dataset (2 replicas)', 'another redundancy is selected')
            page.click('#upload-redundancy option:nth-child(2)')
            page.picture('advanced-options')
            if closes_options:
                page.click('#upload-advanced summary')
            page.click('#upload-start')

        page.expect_text('#upload-status', 'Stored as')
        upload_one_replica(b'4', closes_options=True)
        page.expect_text('#upload-status', 'Stored as')
        expect_version(page, api, 4, {'only.txt': b'4'})
        upload_one_replica(b'5')
        page.expect_text('#upload-status', 'would lower the redundancy', 'manage')
        expect_version(page, api, 4, {'only.txt': b'4'})

        page.click('#sign-out')
        page.expect_text('#summary', 'Sign in')
        page.press('#token', MANAGER, 'ENTER')
        page.expect_text('#files', 'only.txt')
        upload_one_replica(b'5')
        expect_version(page, api, 5, {'only.txt': b'5'}, replicas=1)

        # The confirmation also covers a replacement that leaves no content.
        page.expect_text('#upload-status', 'Stored as')
        page.drop(local_file(bench, 'only.txt', b''))
        page.expect_text('#upload-effect', 'Already there')
        page.click('#upload-replace')
        page.click('#action-confirm')
        expect_version(page, api, 6, {'only.txt': b''}, replicas=1)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_team_sees_its_health_and_what_fits(bench):
    with team_page(bench) as (page, _, other):
        page.expect_text('#health', 'healthy')
        page.expect_text('#space', 'Your quota limits this', '8 MiB')
        expect('Raw' not in page.text('#space'), 'a team is shown raw space: %s', page.text('#space'))
        page.expect_fit('team')
        page.click('#navigation [data-key="activity"]')
        page.expect_text('#repair', 'None of your datasets')

        page.open(other.url + '/ui/#dataset=lab-data&tab=placement')
        page.click('#shards .shard')
        page.expect_text('#answer', 'Current replicas', 'Latest decision')
        page.picture('team-why')
        page.click('#close')

        add_version(other, 'secret', {'a': b'secret'}, replication_min=2, replication_max=2)
        (bench.directory / 'disk0').rename(bench.directory / 'unmounted')
        page.expect_text('#issues', 'under-replicated in lab-data')
        expect('secret' not in page.text('body'), 'the page names the dataset of another team')
        page.expect_fit('team-degraded')


@mark('ci')
def a_refusal_names_an_idle_upload_that_the_page_aborts(bench):
    with team_page(bench) as (page, api, _):
        location = api.request('POST', '/uploads?name=lab-stopped&shard-size=1MiB').headers['location']
        headers = [('Upload-Offset', '0'), ('Upload-Complete', '?0'), ('Content-Type', 'application/partial-upload')]
        answer = api.request('PATCH', location, headers, body=random_bytes('stopped', 5 * MIB))
        expect(answer.status == 204, 'cannot send: %s', answer)
        # A request that fails makes the upload idle within seconds.
        api.request('PATCH', location, headers, body=b'at a wrong offset')
        expect_value(lambda: [upload.get('idle') for upload in api.get_lines('/uploads')], [True])

        page.drop(local_file(bench, 'large', random_bytes('large', 5 * MIB)))
        page.expect_text('#upload-content', '1 file')
        type_into(page, '#upload-name', 'lab-data')
        page.expect_text('#upload-effect', 'Adds large')
        page.click('#upload-start')
        page.expect_text('#upload-status', 'quota of 8 MiB exceeded', 'to lab-stopped')
        page.expect_fit('over-quota')
        page.click('#navigation [data-key="activity"]')
        confirm(page, 'abort ' + location.rpartition('/')[2])
        await_closed_dialog(page)
        page.click('#upload-start')
        page.expect_text('#upload-status', 'Stored as version 2')


CHECKS = [
    a_colleague_adds_renames_deletes_and_rolls_back, replacing_and_other_redundancy_are_explicit,
    a_team_sees_its_health_and_what_fits, a_refusal_names_an_idle_upload_that_the_page_aborts]
