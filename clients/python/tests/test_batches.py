import errno
import threading

import fsspec
import pytest

from ingestd import VersionNotFoundError, connection

COUNT = 200


@pytest.fixture
def requests(monkeypatch):
    """The method and the route of each request."""
    sent, call = [], connection.Connection.attempt

    async def record(self, request, *arguments, **options):
        sent.append((request.method, request.path))
        return await call(self, request, *arguments, **options)

    monkeypatch.setattr(connection.Connection, 'attempt', record)
    return sent


def writes(requests):
    return [path for method, path in requests if method in ('POST', 'PUT')]


def test_a_transaction_sends_small_files_together_and_reads_them(fs, name, requests):
    files = {f'{name}/d{number % 7}/{number}': b'%d' % number for number in range(COUNT)}
    with fs.transaction:
        for path, content in files.items():
            fs.pipe_file(path, content)
        assert fs.cat(f'{name}/d3/199') == b'199'
        fs.pipe_file(f'{name}/d3/199', b'again')
    assert len(writes(requests)) <= 5
    assert fs.cat(fs.find(name)) == files | {f'{name}/d3/199': b'again'}


def test_the_failure_of_a_batched_write_prevents_the_commit(fs, name, leftovers):
    fs.pipe(f'{name}/file', b'old')
    with pytest.raises(OSError) as raised, fs.transaction:
        fs.pipe_file(f'{name}/first', b'1')
        fs.pipe_file(f'{name}/file/below', b'2')
    assert raised.value.errno in (errno.EIO, errno.ENOTDIR)
    assert fs.find(name) == [f'{name}/file'] and not leftovers()


@pytest.mark.parametrize('operation', ['rm', 'mv', 'cp'])
def test_a_list_is_one_edit(fs, name, requests, operation):
    files = {f'{name}/d/{number:03} {"x" * 100}': b'%d' % number for number in range(COUNT)}
    fs.pipe(files | {f'{name}/d/kept': b''})
    requests.clear()
    others = {f'{path}.new': content for path, content in files.items()}
    if operation == 'rm':
        fs.rm(list(files))
    else:
        getattr(fs, operation)(list(files), list(others))
    assert [path for path in writes(requests) if path.startswith('/edits')] == [
        {'rm': '/edits/remove', 'mv': '/edits/move', 'cp': '/edits/copy'}[operation]]
    assert len(requests) < 20
    expected = {'rm': {}, 'mv': others, 'cp': files | others}[operation]
    assert fs.cat(fs.find(name)) == expected | {f'{name}/d/kept': b''}
    assert len(fs.versions(name)) == 2


def test_follow_yields_earlier_and_later_versions(fs, name):
    for number in range(3):
        fs.pipe(f'{name}/{number}', b'')
    versions = fs.follow(name, since=1)
    assert [next(versions).number, next(versions).number] == [2, 3]
    writer = threading.Thread(target=fsspec.filesystem('ingestd').pipe, args=(f'{name}/later', b''))
    writer.start()
    later = next(versions)
    writer.join()
    assert (later.number, later.author) == (4, 'lab')


def test_follow_from_the_start_waits_for_the_dataset(fs, name, caplog):
    def write_once_reported():
        while not any(name in message for message in caplog.messages) and not has_ended.wait(0.01):
            pass
        fsspec.filesystem('ingestd').pipe(f'{name}/first', b'')

    has_ended, writer = threading.Event(), threading.Thread(target=write_once_reported)
    writer.start()
    try:
        assert next(fs.follow(name, since=0)).number == 1
    finally:
        has_ended.set()
        writer.join()


def test_follow_raises_for_an_absent_dataset(fs, name):
    with pytest.raises((FileNotFoundError, VersionNotFoundError)):
        next(fs.follow(name))
