import concurrent.futures
import errno
import gzip
import random
import signal
import tarfile
import threading

import fsspec
import pytest
from fsspec.callbacks import Callback

from ingestd import changes, tasks, uploads


@pytest.fixture(autouse=True)
def small_requests(monkeypatch):
    """Small inputs then need several requests and resumable uploads."""
    monkeypatch.setattr(uploads, 'REQUEST_BYTES', 1000)
    monkeypatch.setattr(changes, '_LIST_BYTES', 30)


@pytest.fixture
def tree(tmp_path):
    (tmp_path / 'sub/empty').mkdir(parents=True)
    for path, size in ('a', 600), ('b', 600), ('zero', 0), ('sub/large', 5000):
        (tmp_path / path).write_bytes(random.randbytes(size))
    return tmp_path


def test_each_call_makes_one_version(fs, name, tree, leftovers):
    calls = [
        lambda: fs.put(f'{tree}/', f'{name}/t', recursive=True),
        lambda: fs.cp(f'{name}/t', f'{name}/copy', recursive=True),
        lambda: fs.cp(f'{name}@1/t/*', f'{name}/files/'),
        lambda: fs.mv(f'{name}/files/*', f'{name}/moved/'),
        lambda: fs.mv(f'{name}/copy', f'{name}/renamed'),
        lambda: fs.rm(f'{name}/moved/*'),
        lambda: fs.mkdir(f'{name}/new'),
        lambda: fs.rmdir(f'{name}/new'),
        lambda: fs.write_text(f'{name}/deep/er/text', 'é', encoding='utf-8'),
        lambda: fs.rm(name, recursive=True),
    ]
    for count, call in enumerate(calls, 1):
        call()
        assert len(fs.versions(name)) == count
    assert fs.cat(f'{name}@5/renamed/sub/large') == (tree / 'sub/large').read_bytes()
    assert fs.isdir(f'{name}@5/renamed/sub/empty')
    assert fs.find(f'{name}@4/moved') == [f'{name}@4/moved/{file}' for file in ('a', 'b', 'zero')]
    assert fs.ls(name) == leftovers() == []


def test_every_way_of_writing_gives_the_same_cid(fs, name, tmp_path):
    content = random.randbytes(1_200_000)
    (tmp_path / 'a').write_bytes(content)
    fs.put_file(tmp_path / 'a', f'{name}/put', callback=(progress := Callback()))
    assert (progress.size, progress.value) == (len(content), len(content))
    for block_size in 400_000, 500_000, None:
        with fs.open(f'{name}/open{block_size}', 'wb', block_size=block_size) as file:
            file.write(content[:10])
            file.write(content[10:])
    assert len({info['cid'] for info in fs.ls(name)}) == 1
    assert fs.cat(f'{name}/put') == content


def test_put_counts_files(fs, name, tree):
    fs.put(tree, name, recursive=True, callback=(progress := Callback()))
    assert (progress.size, progress.value) == (4, 4)


@pytest.mark.parametrize('size', [10, 5000])
@pytest.mark.parametrize('mode, compression', [('wb', None), ('w', None), ('wb', 'gzip'), ('xb', None)])
@pytest.mark.parametrize('through_url', [False, True])
def test_an_exception_stores_nothing(fs, name, leftovers, size, mode, compression, through_url):
    data = random.randbytes(size) if 'b' in mode else 'x' * size

    def write(path, fails):
        opened = (
            fsspec.open(f'ingestd://{path}', mode, compression=compression) if through_url
            else fs.open(path, mode, block_size=1000, compression=compression))
        with opened as file:
            file.write(data)
            if fails:
                raise KeyError

    with pytest.raises(KeyError):
        write(f'{name}/a', fails=True)
    assert not fs.exists(name) and not leftovers()
    write(f'{name}/a', fails=False)
    assert len(gzip.decompress(fs.cat(f'{name}/a')) if compression else fs.cat(f'{name}/a')) == size
    assert len(fs.versions(name)) == 1


def test_a_file_can_be_written_while_an_earlier_exception_is_handled(fs, name):
    try:
        raise KeyError
    except KeyError:
        with fsspec.open(f'ingestd://{name}/report', 'w') as file:
            file.write('failed')
    assert fs.cat(f'{name}/report') == b'failed'


@pytest.mark.parametrize('mode, compression', [('wb', None), ('w', None), ('wb', 'gzip'), ('w', 'gzip')])
def test_only_commit_stores_a_file_during_an_exception(fs, name, mode, compression):
    closed, committed = [fs.open(f'{name}/{path}', mode, compression=compression) for path in ('closed', 'committed')]
    committed.write(b'1' if 'b' in mode else '1')
    try:
        raise KeyError
    except KeyError:
        with pytest.raises(KeyError):
            closed.close()
        committed.commit()
    assert fs.find(name) == [f'{name}/committed']
    assert fs.open(f'{name}/committed', compression=compression).read() == b'1'


def test_tarfile_writes_to_a_compressed_file(fs, name, tree):
    with fs.open(f'{name}/a.tgz', 'wb', compression='gzip') as file, tarfile.open(fileobj=file, mode='w') as archive:
        archive.add(tree / 'a', 'a')
    assert tarfile.open(fileobj=fs.open(f'{name}/a.tgz')).getnames() == ['a']


def test_a_failure_in_the_middle_of_a_call_stores_nothing(fs, name, tree, leftovers):
    fs.pipe(f'{name}/zero/in the way', b'')
    with pytest.raises(IsADirectoryError):
        fs.put(f'{tree}/', name, recursive=True)
    assert len(fs.versions(name)) == 1 and not leftovers()


def test_put_skips_nothing_silently(fs, name, tree, tmp_path_factory):
    with pytest.raises(FileNotFoundError):
        fs.put([f'{tree}/a', f'{tree}/missing'], name, recursive=True)
    (elsewhere := tmp_path_factory.mktemp('elsewhere') / 'file').write_bytes(b'linked')
    (tree / 'file link').symlink_to(elsewhere)
    (tree / 'directory link').symlink_to(elsewhere.parent)
    with pytest.raises(OSError, match='links to directories'):
        fs.put(f'{tree}/', name, recursive=True)
    assert not fs.exists(name)
    (tree / 'directory link').unlink()
    fs.put(f'{tree}/', name, recursive=True)
    assert fs.cat(f'{name}/file link') == b'linked'


def test_a_source_that_changes_is_not_stored(fs, name, tmp_path, leftovers):
    (path := tmp_path / 'a').write_bytes(random.randbytes(3 << 20))

    class Appending(Callback):
        def absolute_update(self, value):
            with path.open('ab') as file:
                file.write(b'more')

    with pytest.raises(OSError, match='changed during its upload'):
        fs.put_file(path, f'{name}/a', callback=Appending())
    assert not fs.exists(name) and not leftovers()


def test_an_interrupted_put_does_not_commit_later(fs, name, tmp_path, leftovers, monkeypatch):
    (path := tmp_path / 'a').write_bytes(random.randbytes(3 << 20))
    cancel, is_cancelled = tasks.Job.cancel, threading.Event()
    monkeypatch.setattr(tasks.Job, 'cancel', lambda job: (cancel(job), is_cancelled.set()))

    class Interrupting(Callback):
        def absolute_update(self, value):
            if value == 1 << 20:
                signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
                is_cancelled.wait(60)

    # A process in the background of a shell ignores this signal by default.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    with pytest.raises(KeyboardInterrupt):
        fs.put_file(path, f'{name}/a', callback=Interrupting())
    assert is_cancelled.is_set()
    assert not leftovers() and not fs.exists(name)


def test_exactly_one_exclusive_creation_succeeds(fs, name, leftovers):
    def create(number):
        try:
            fs.pipe_file(f'{name}/lock', b'same', mode='create')
        except FileExistsError:
            fs.pipe_file(f'{name}/own{number}', b'', mode='create')
            return False
        return True

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert sum(pool.map(create, range(4))) == 1
    assert len(fs.versions(name)) == 4 and not leftovers()


def test_an_exclusive_file_loses_to_one_that_appears_before_its_close(fs, name):
    file = fs.open(f'{name}/a', 'xb', block_size=1000)
    file.write(bytes(2500))
    fs.pipe(f'{name}/a', b'first')
    with pytest.raises(FileExistsError):
        file.close()
    assert fs.cat(f'{name}/a') == b'first'


def test_a_write_does_not_hide_the_dataset_of_another_owner(admin, fs, name):
    admin('PUT', f'/add/{name}/a', b'theirs')
    with pytest.raises(PermissionError, match='another owner'):
        fs.pipe(f'{name}/b', b'')
    fs.cp(f'{name}/a', f'{name}-copy/a')
    assert fs.cat(f'{name}-copy/a') == fs.cat(f'{name}/a') == b'theirs'


def test_a_move_stays_in_its_dataset(fs, name):
    fs.pipe(f'{name}/a', b'1')
    with pytest.raises(OSError) as raised:
        fs.mv(f'{name}/a', f'{name}-other/a')
    assert raised.value.errno == errno.EXDEV and fs.exists(f'{name}/a')
