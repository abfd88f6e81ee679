import concurrent.futures
import contextlib
import errno
import itertools
import multiprocessing
import pickle

import draft_calls
import fsspec
import pytest

from ingestd import VersionConflictError, changes, drafts, journal, uploads


@pytest.fixture
def outside():
    """Is not in the transactions of `fs`."""
    return fsspec.filesystem('ingestd', session='outside')


def test_a_transaction_makes_one_version_and_reads_its_own_writes(fs, outside, name, leftovers):
    fs.pipe({f'{name}/old': b'old', f'{name}/gone': b''})
    with fs.transaction(message='both', if_version=1) as transaction:
        fs.pipe(f'{name}/old', b'new')
        fs.rm(f'{name}/gone')
        with fsspec.open(f'ingestd://{name}/d/text', 'w') as file:
            file.write('text')
        assert fs.cat(f'{name}/old') == fs.open(f'{name}@latest/old').read() == b'new'
        assert fs.find(name) == [f'{name}/d/text', f'{name}/old']
        assert fs.cat(f'{name}@1/old') == outside.cat(f'{name}/old') == b'old'
        with pytest.raises(FileNotFoundError):
            fs.cat(f'{name}/gone')
        with pytest.raises(IsADirectoryError):
            fs.cat(f'{name}/d')
    assert transaction.version == 2
    assert [version.message for version in fs.versions(name)] == ['both', '']
    assert outside.find(name) == [f'{name}/d/text', f'{name}/old'] and not leftovers()


def test_cp_sees_the_draft(fs, name):
    fs.pipe({f'{name}/d/kept': b'kept', f'{name}/d/e/changed': b'old', f'{name}/d/gone': b'', f'{name}/d/u/v': b'v'})
    with fs.transaction:
        fs.pipe(f'{name}/d/e/changed', b'new')
        fs.rm(f'{name}/d/gone')
        fs.mkdir(f'{name}/d/empty')
        fs.cp(f'{name}/d', f'{name}/copy', recursive=True)
    copied = {f'{name}/copy/e/changed': b'new', f'{name}/copy/kept': b'kept', f'{name}/copy/u/v': b'v'}
    assert fs.cat(fs.find(f'{name}/copy')) == copied and fs.isdir(f'{name}/copy/empty')


def test_a_file_that_is_opened_in_a_draft_keeps_its_content(fs, name):
    fs.pipe(f'{name}/a', b'committed')
    with fs.transaction:
        fs.pipe(f'{name}/b', b'drafted')
        replaced, drafted = fs.open(f'{name}/a'), fs.open(f'{name}/b')
        fs.pipe(f'{name}/a', b'something else')
        assert replaced.read() == b'committed'
    assert drafted.read() == b'drafted'


def test_an_exception_discards_everything(fs, name, leftovers):
    with pytest.raises(KeyError), fs.transaction:
        fs.pipe(f'{name}/a', b'1')
        raise KeyError
    assert not fs.exists(name) and not leftovers()
    fs.pipe(f'{name}/b', b'2')
    assert fs.find(name) == [f'{name}/b']


def test_the_condition_is_checked_at_the_first_write_and_at_the_commit(fs, outside, name, leftovers):
    with pytest.raises(VersionConflictError), fs.transaction(if_version=0):
        fs.pipe(f'{name}/a', b'1')
        outside.pipe(f'{name}/b', b'2')
    with fs.transaction(if_version=0) as transaction, pytest.raises(VersionConflictError):
        fs.pipe(f'{name}/a', b'1')
    assert transaction.version is None and fs.find(name) == [f'{name}/b'] and not leftovers()


@pytest.mark.parametrize('creates_exclusively', [False, True])
def test_a_transaction_conflicts_with_a_change_of_its_paths(fs, outside, name, leftovers, creates_exclusively):
    def race(transaction, changed):
        with transaction:
            fs.pipe(f'{name}/a', b'mine')
            if creates_exclusively:
                fs.pipe_file(f'{name}/new-{len(fs.versions(name))}', b'', mode='create')
            assert fs.cat(f'{name}/a') == b'mine'
            outside.pipe(f'{name}/{changed}', b'theirs %d' % len(fs.versions(name)))
        return fs.cat(f'{name}/a')

    fs.pipe(f'{name}/a', b'old')
    with pytest.raises(VersionConflictError, match='overwrite=True'):
        race(fs.transaction, 'a')
    assert fs.cat(f'{name}/*') == {f'{name}/a': b'theirs 1'} and not leftovers()
    assert race(fs.transaction(overwrite=True), 'a') == b'mine'
    fs.pipe(f'{name}/a', b'old')
    assert race(fs.transaction, 'unrelated') == b'mine'


@pytest.fixture
def before_commit(monkeypatch):
    """Takes a function that then runs before each commit of a draft."""
    commit = drafts.Draft.commit

    def install(interfere):
        async def interfere_and_commit(draft):
            interfere()
            return await commit(draft)
        monkeypatch.setattr(drafts.Draft, 'commit', interfere_and_commit)
    return install


def test_the_last_call_to_finish_wins(fs, team, name, before_commit, monkeypatch):
    monkeypatch.setattr(uploads, 'REQUEST_BYTES', 1000)
    files = {f'{name}/a': b'mine', f'{name}/large': bytes(2000)}
    before_commit(lambda: team('PUT', f'/add/{name}/a', b'theirs'))
    fs.pipe(files)
    assert fs.cat(f'{name}/*') == files and fs.cat(f'{name}@1/a') == b'theirs'


def test_a_move_of_several_paths_does_not_remove_a_newer_file(fs, team, name, leftovers, before_commit):
    fs.pipe({f'{name}/a': b'old', f'{name}/b': b'old'})
    before_commit(lambda: team('PUT', f'/add/{name}/a', b'theirs'))
    with pytest.raises(VersionConflictError):
        fs.mv([f'{name}/a', f'{name}/b'], f'{name}/d/')
    assert fs.cat(name, recursive=True) == {f'{name}/a': b'theirs', f'{name}/b': b'old'} and not leftovers()


def test_exclusive_creation_holds_at_the_commit(fs, outside, name):
    fs.pipe(f'{name}/replaced', b'old')
    with fs.transaction:
        fs.rm(f'{name}/replaced')
        fs.pipe_file(f'{name}/replaced', b'new', mode='create')
        with pytest.raises(FileExistsError):
            fs.open(f'{name}/replaced', 'xb')
    with pytest.raises(FileExistsError), fs.transaction:
        fs.pipe_file(f'{name}/a', b'late', mode='create')
        outside.pipe(f'{name}/a', b'first')
    assert fs.cat(f'{name}/*') == {f'{name}/a': b'first', f'{name}/replaced': b'new'}


def test_a_transaction_covers_one_dataset(fs, name):
    fs.pipe(f'{name}-input/a', b'1')
    with fs.transaction:
        fs.cp(f'{name}-input/a', f'{name}/a')
        with pytest.raises(OSError) as raised:
            fs.pipe(f'{name}-input/b', b'')
        assert raised.value.errno == errno.EXDEV and fs.cat(f'{name}-input/a') == b'1'
        with pytest.raises(RuntimeError, match='nested'), fs.transaction:
            pass
    assert fs.find(name) == [f'{name}/a']


def test_an_open_file_prevents_the_commit(fs, name, leftovers):
    with pytest.raises(OSError, match='still open'), fs.transaction:
        fs.pipe(f'{name}/a', b'1')
        file = fs.open(f'{name}/b', 'wb')
    with pytest.raises(OSError, match='has ended'):
        file.close()
    assert not fs.exists(name) and not leftovers()


def test_a_deferred_file_is_committed_with_its_transaction(fs, name):
    fs.start_transaction()
    with fs.open(f'{name}/a', 'wb', autocommit=False) as file:
        file.write(b'1')
    assert not fs.exists(f'{name}/a')
    fs.end_transaction()
    assert fs.cat(f'{name}/a') == b'1'


def test_a_call_that_fails_midway_prevents_the_commit(fs, name, monkeypatch):
    monkeypatch.setattr(changes, '_LIST_EDITS', 1)
    fs.pipe({f'{name}/a': b'', f'{name}/b': b'', f'{name}/d/b/in the way': b''})
    with pytest.raises(OSError, match='failed midway'), fs.transaction:
        with pytest.raises(IsADirectoryError):
            fs.mv([f'{name}/a', f'{name}/b'], f'{name}/d/')
    assert len(fs.versions(name)) == 1


def test_the_rest_of_a_deleted_draft_is_not_committed(admin, fs, name):
    with pytest.raises(OSError, match='discarded or expired'), fs.transaction as transaction:
        fs.pipe(f'{name}/a', b'1')
        admin('DELETE', f'/drafts?name={name}&owner=lab&draft={transaction.draft.name}')
        with pytest.raises(OSError, match='discarded or expired'):
            fs.exists(f'{name}/a')
        with pytest.raises(OSError, match='discarded or expired'):
            fs.pipe(f'{name}/b', b'2')
    assert not fs.exists(name)


def discard_drafts(admin, name):
    drafts = [draft['name'] for draft in admin('GET', '/drafts') if draft['dataset'] == name]
    return [admin('DELETE', f'/drafts?name={name}&owner=lab&draft={draft}') for draft in drafts]


@pytest.mark.parametrize('call', draft_calls.CALLS)
def test_a_call_stores_all_or_nothing_whenever_its_draft_ends(admin, fs, name, leftovers, tmp_path, call):
    fs.mkdir(name)
    outcomes = draft_calls.interrupt_each_request(
        call, fs, itertools.repeat(name), tmp_path, lambda: discard_drafts(admin, name))
    assert outcomes[-1] and not all(outcomes) and not leftovers()


def write_and_list(fs, path):
    fs.pipe(path, b'worker')
    return fs.ls(fs._parent(path), detail=False)


@pytest.fixture(params=['fork', 'forkserver', 'spawn'])
def workers(request):
    with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context(request.param)) as pool:
        yield pool


def test_a_pickled_instance_joins_its_transaction(fs, outside, name, workers):
    with fs.transaction:
        assert workers.submit(write_and_list, fs, f'{name}/a').result() == [f'{name}/a']
        assert fs.cat(f'{name}/a') == b'worker'
        with pytest.raises(OSError, match='one dataset'):
            workers.submit(write_and_list, fs, f'{name}-other/a').result()
        write_and_list(pickle.loads(pickle.dumps(fs)), f'{name}/b')
        late = pickle.dumps(fs)
        assert not outside.exists(name)
    assert len(fs.versions(name)) == 1 and len(fs.ls(name)) == 2
    with pytest.raises(OSError, match='has ended'):
        workers.submit(write_pickled, late, f'{name}/late').result()
    workers.submit(write_and_list, fs, f'{name}/c').result()
    assert fs.ls(name, detail=False) == [f'{name}/a', f'{name}/b', f'{name}/c']


def write_url(path):
    with fsspec.open(f'ingestd://{path}', 'wb') as file:
        file.write(b'worker')


@pytest.mark.parametrize('fails', [False, True])
def test_a_process_that_starts_in_a_transaction_joins_it(fs, name, workers, fails):
    fs.mkdir(name)
    with contextlib.suppress(KeyError), fs.transaction:
        list(workers.map(write_url, [f'{name}/a', f'{name}/b']))
        assert len(fs.versions(name)) == 1 and len(fs.ls(name)) == 2
        if fails:
            raise KeyError
    with pytest.raises(OSError, match='(?s)has ended.*pass fs'):
        workers.submit(write_url, f'{name}/late').result()
    assert (len(fs.versions(name)), len(fs.ls(name))) == ((1, 0) if fails else (2, 2))


def test_the_loss_of_a_draft_that_only_workers_have_written_is_noticed(admin, fs, name, workers):
    with pytest.raises(OSError, match='discarded or expired'), fs.transaction:
        workers.submit(write_and_list, fs, f'{name}/a').result()
        assert discard_drafts(admin, name)
    assert not fs.exists(name)


def test_a_worker_on_another_machine_needs_an_earlier_write(fs, name, monkeypatch):
    fs.mkdir(name)
    monkeypatch.setattr(journal.Journal, 'create', lambda: None)
    with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context('fork')) as pool:
        pool.submit(int).result()
        with fs.transaction:
            with pytest.raises(OSError, match='call makedirs'):
                pool.submit(write_and_list, fs, f'{name}/a').result()
            fs.makedirs(name, exist_ok=True)
            pool.submit(write_and_list, fs, f'{name}/b').result()
    assert fs.find(name) == [f'{name}/b']


def write_pickled(pickled, path):
    pickle.loads(pickled).pipe(path, b'')


def test_an_instance_and_its_open_file_survive_fork(fs, name):
    fs.pipe(f'{name}/a', b'parent')
    file = fs.open(f'{name}/a', cache_type='none')
    with fs.transaction:
        child = multiprocessing.get_context('fork').Process(target=lambda: fs.pipe(f'{name}/b', file.read()))
        child.start()
        child.join()
        assert child.exitcode == 0 and len(fs.versions(name)) == 1
    assert fs.cat(f'{name}/b') == file.read() == b'parent'
