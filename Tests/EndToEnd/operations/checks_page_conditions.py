"""The web UI does what its forms state, with the files that were selected, or it changes nothing."""
from browser import open_browser
from catalog import mark
from cluster import MIB
from daemon import eventually, expect
from forms import Entry, add, random_bytes
from operations.checks_page import expect_value
from operations.checks_page_actions import await_closed_dialog, confirm
from operations.checks_page_datasets import add_version, change
from operations.checks_page_edits import files_of, local_file, type_into

# Holds back the content of the next upload until the page calls `release()`.
HOLD_UPLOAD = '''
    const {send} = XMLHttpRequest.prototype;
    window.release = null;
    XMLHttpRequest.prototype.send = function (body) {
      XMLHttpRequest.prototype.send = send;
      window.release = () => send.call(this, body);
    };'''
# After a failure, a daemon can ask for any earlier offset. Going backwards makes every read start anew.
READ_AT_OFFSETS = '''
    import("./editing/body.js").then(async ({MultipartBody}) => {
      const inMemory = (bytes) => ({size: bytes.length, stream: () => new ReadableStream({start(controller) {
        for (const byte of bytes) controller.enqueue(Uint8Array.of(byte));
        controller.close();
      }})});
      const entries = [[1, 2, 3], [], [4, 5]].map((bytes, index) => ({path: `d/${index}`, file: inMemory(bytes)}));
      const body = new MultipartBody([{path: "d"}, ...entries], new AbortController().signal);
      const readRest = async (offset) => {
        const bytes = [];
        while (offset + bytes.length < body.size) bytes.push(...await body.read(offset + bytes.length, 50));
        return bytes;
      };
      const rests = [];
      for (let offset = body.size - 1; offset >= 0; offset -= 1) rests[offset] = await readRest(offset);
      return [...rests.keys()].filter((offset) => String(rests[offset]) !== String(rests[0].slice(offset)));
    }).then(arguments[0], (error) => arguments[0](String(error)));'''


def put(api, path, content, **parameters):
    folder, _, name = path.rpartition('/')
    added = add(api, [Entry(name, content)], **{'name': 'set', 'target': folder + '/'} | parameters)
    expect(added.root, 'cannot write %s: %s', path, added)


def expect_files(api, files, name='set'):
    found = files_of(api, name)
    expect(found == files, '%s has %.300r, not %.300r', name, found, files)


def open_dataset(page, api, fields=''):
    page.open(f'{api.url}/ui/#dataset=set&{fields}')
    page.expect_text('#dataset-state', 'latest')


def select(page, *files):
    page.press('#pick-files', '\n'.join(map(str, files)))
    page.expect_text('#upload-effect', 'Adds ' + files[0].name)


def start_held_upload(page):
    page.run(HOLD_UPLOAD)
    page.click('#upload-start')
    expect_value(lambda: page.run('return window.release != null'), True)


def expect_refusal(page, *words):
    page.click('#action-confirm')
    page.expect_text('#action [role=alert]', *words)
    page.click('#action-cancel')


@mark('ci')
def a_file_that_changes_after_its_selection_fails_the_upload(bench):
    with bench.daemon() as daemon, open_browser(bench) as page:
        add_version(api := daemon.api, 'set', files := {'old': b'old'})
        open_dataset(page, api)
        for name, content in ('grown', b'line 1\nline 2\n'), ('shrunk', b'line'), ('deleted', None):
            log = local_file(bench, name + '.log', b'line 1\n')
            select(page, log, local_file(bench, 'untouched', b'untouched'))
            if content:
                log.write_bytes(content)
            else:
                log.unlink()
            page.click('#upload-start')
            page.expect_text('#upload-status', f'{log.name} has changed', 'Nothing was stored')
            expect(not api.get_lines('/uploads'), 'the upload is still open')
        expect_files(api, files)

        chosen = {'grown.log': b'line 1\nline 2\n', 'none': b'', 'untouched': random_bytes('untouched', MIB)}
        select(page, *[local_file(bench, name, content) for name, content in chosen.items()])
        page.click('#upload-start')
        page.expect_text('#upload-status', 'Stored as version 2')
        expect_files(api, files | chosen)
        page.expect_no_complaints()


@mark('full')
def a_large_file_is_read_in_pieces_and_again_from_any_offset(bench):
    with bench.daemon() as daemon, open_browser(bench) as page:
        add_version(api := daemon.api, 'set', files := {'old': b'old'})
        open_dataset(page, api)
        wrong = page.run_async(READ_AT_OFFSETS)
        expect(wrong == [], 'the body has other bytes at the offsets %s', wrong)

        large = local_file(bench, 'large', content := random_bytes('large', 48 * MIB))
        select(page, large)
        page.click('#upload-start')
        page.expect_text('#upload-status', 'Stored as version 2')
        expect_files(api, files | {'large': content})

        # The file grows while its first part is sent.
        select(page, large)
        start_held_upload(page)
        with large.open('ab') as file:
            file.write(b'more')
        page.run('release()')
        # Chromium ends an open file at its selected size, and so sends the selected bytes.
        outcomes = 'large has changed', 'Nothing has changed'
        eventually(lambda: any(text in str(page.texts('#upload-status')) for text in outcomes), 'it does not end')
        expect(api.get_json('/catalog/set')['versions'] == 2, 'other bytes than the selected ones were stored')


@mark('ci')
def an_outdated_upload_form_overwrites_nothing(bench):
    with bench.daemon() as daemon, open_browser(bench) as page:
        add_version(api := daemon.api, 'set', files := {'old': b'old'})
        open_dataset(page, api)
        select(page, local_file(bench, 'early', b'mine'))
        put(api, 'early', b'theirs')
        page.click('#upload-start')
        page.expect_text('#upload', 'Already there: early.', 'click Add again')
        expect_files(api, files := files | {'early': b'theirs'})

        select(page, local_file(bench, 'late', b'mine'))
        start_held_upload(page)
        put(api, 'late', b'theirs')
        page.run('release()')
        page.expect_text('#upload', 'nothing was stored', 'Already there: late.')
        expect_files(api, files := files | {'late': b'theirs'})
        page.click('#upload-start')
        page.expect_text('#upload-status', 'Stored as version 4')

        # Writes to other paths do not fail an upload.
        select(page, local_file(bench, 'free', b'mine'))
        start_held_upload(page)
        put(api, 'other', b'theirs')
        page.run('release()')
        page.expect_text('#upload-status', 'Stored as version 6')
        expect_files(api, files | {'late': b'mine', 'free': b'mine', 'other': b'theirs'})

        select(page, local_file(bench, 'last', b'mine'))
        change(api, 'POST', '/catalog/set/rename?to=renamed')
        page.click('#upload-start')
        page.expect_text('#upload-status', 'There is no dataset set')
        names = [entry['name'] for entry in api.get_lines('/catalog')]
        expect(names == ['renamed'], 'the datasets are %s', names)

        # The form announces a new dataset, but another client creates it first.
        page.open(api.url + '/ui/')
        page.expect_text('#datasets', 'renamed')
        page.press('#pick-files', str(local_file(bench, 'new', b'mine')))
        page.expect_text('#upload-effect', 'Creates the dataset new')
        start_held_upload(page)
        put(api, 'new', b'theirs', name='new')
        page.run('release()')
        page.expect_text('#upload', 'nothing was stored', 'Already there: new.')
        expect_files(api, {'new': b'theirs'}, 'new')
        page.expect_no_complaints('/catalog/', '/uploads')


@mark('ci')
def an_outdated_confirmation_changes_nothing(bench):
    with bench.daemon() as daemon, open_browser(bench) as page:
        add_version(api := daemon.api, 'set', files := {'raw/a': b'a', 'notes': b'notes'})
        open_dataset(page, api)
        page.click('[data-key="delete raw"]')
        page.expect_text('#action', 'its 1 file')
        put(api, 'raw/b', b'b')
        expect_refusal(page, 'raw has changed', 'nothing was deleted')
        expect_files(api, files | {'raw/b': b'b'})

        # A write to another path does not prevent the deletion.
        open_dataset(page, api)
        page.click('[data-key="delete raw"]')
        page.expect_text('#action', 'its 2 files')
        put(api, 'other', b'other')
        page.click('#action-confirm')
        await_closed_dialog(page)
        expect_files(api, files := {'notes': b'notes', 'other': b'other'})

        put(api, 'first', b'1', draft='job')
        open_dataset(page, api, 'tab=drafts')
        page.click('[data-key="discard job"]')
        put(api, 'second', b'2', draft='job')
        expect_refusal(page, 'nothing was discarded')

        # Another draft of the same name is not the one that the user has reviewed.
        page.click('[data-key="commit job"]')
        change(api, 'POST', '/drafts/commit?name=set&draft=job')
        put(api, 'third', b'3', draft='job')
        expect_refusal(page, "the draft 'job'")
        expect_files(api, files | {'first': b'1', 'second': b'2'})

        open_dataset(page, api, 'tab=versions')
        page.click('[data-key="rollback 1"]')
        put(api, 'fourth', b'4')
        expect_refusal(page, 'Version 5 is no longer the newest')

        page.click('[data-key="version 1"]')
        page.click('[data-key="lock 1"]')
        page.press('#action input', '30')
        change(api, 'POST', '/catalog/set/rename?to=previous')
        add_version(api, 'set', {'unrelated': b'unrelated'})
        expect_refusal(page, 'set was renamed')
        expect('locked_until' not in api.get_json('/catalog/set/versions/1'), 'another dataset was locked')
        page.expect_no_complaints('/edits/remove', '/drafts', '/catalog/')


@mark('ci')
def a_commit_overwrites_only_the_conflicts_that_it_has_listed(bench):
    with bench.daemon() as daemon, open_browser(bench) as page:
        add_version(api := daemon.api, 'set', {'old': b'old'})
        for path in 'first.csv', 'second.csv':
            put(api, path, b'draft', draft='job')
        open_dataset(page, api, 'tab=drafts')
        page.click('[data-key="commit job"]')
        put(api, 'first.csv', b'newer')
        page.click('#action-confirm')
        page.expect_text('#action', 'has conflicts', 'first.csv')
        page.expect_fit('commit-conflict')
        put(api, 'second.csv', b'newer')
        page.click('#action [name=overwrite]')
        expect_refusal(page, 'has changed again')
        expect_files(api, {'old': b'old', 'first.csv': b'newer', 'second.csv': b'newer'})

        confirm(page, 'commit job', 'Take the draft')
        page.expect_text('#action', 'first.csv', 'second.csv')
        page.click('#action [name=overwrite]')
        page.click('#action-confirm')
        page.expect_text('#dataset-page', 'Version 4', 'Take the draft')
        expect_files(api, {'old': b'old', 'first.csv': b'draft', 'second.csv': b'draft'})
        page.expect_no_complaints('/drafts')


@mark('ci')
def uncommitted_objects_hide_no_change_of_the_page(bench):
    with bench.daemon() as daemon, open_browser(bench) as page:
        add_version(api := daemon.api, 'set', files := {'raw/a': b'a'})
        put(api, 'raw/a', b'object', draft='s3')
        put(api, 'b', b'object', draft='s3')
        open_dataset(page, api)
        page.click('[data-key="delete raw"]')
        expect_refusal(page, "uncommitted S3 changes at 'raw'")
        select(page, local_file(bench, 'b', b'mine'))
        page.click('#upload-start')
        page.expect_text('#upload-status', 'did not complete', 'Commit the draft s3')
        page.picture('uncommitted-objects')
        expect_files(api, files)

        page.click('#upload-status a')
        confirm(page, 'commit s3')
        page.expect_text('#dataset-state', 'Version 2')
        page.click('#upload-start')
        page.expect_text('#upload-effect', 'Already there: b.')
        page.click('#upload-start')
        page.expect_text('#upload-status', 'Stored as version 3')
        expect_files(api, {'raw/a': b'object', 'b': b'mine'})
        # The page may request the draft's changes just after its commit.
        page.expect_no_complaints('/edits/remove', '/uploads', '/drafts/changes')


@mark('ci')
def edits_stay_in_a_folder_with_an_unusual_name(bench):
    with bench.daemon() as daemon, open_browser(bench) as page:
        api = daemon.api
        add(api, [Entry('d/a%0Ab/c%0Dd.txt', b'text')], name='set')
        open_dataset(page, api, 'path=a%250Ab')
        page.click('[data-key^="rename c"]')
        page.press('#action [name=name]', 'END', '.old')
        page.click('#action-confirm')
        await_closed_dialog(page)
        select(page, local_file(bench, 'new', b'new'))
        page.click('#upload-start')
        page.expect_text('#upload-status', 'Stored as')
        expect_files(api, files := {'a\nb/c\rd.txt.old': b'text', 'a\nb/new': b'new'})

        open_dataset(page, api, 'path=caf%25E9')
        page.press('#pick-files', str(local_file(bench, 'new', b'new')))
        page.expect_text('#upload-status', 'not valid UTF-8')
        type_into(page, '#upload-folder', 'café')
        page.expect_text('#upload-effect', 'Adds new to set/café')
        page.click('#upload-start')
        page.expect_text('#upload-status', 'Stored as')
        expect_files(api, files | {'café/new': b'new'})


CHECKS = [
    a_file_that_changes_after_its_selection_fails_the_upload,
    a_large_file_is_read_in_pieces_and_again_from_any_offset, an_outdated_upload_form_overwrites_nothing,
    an_outdated_confirmation_changes_nothing, a_commit_overwrites_only_the_conflicts_that_it_has_listed,
    uncommitted_objects_hide_no_change_of_the_page, edits_stay_in_a_folder_with_an_unusual_name]
