"""Names, links, lists and destinations. The model test combines them at random."""
import errno
import io
import os
import pickle
import stat
import tempfile
import threading

import fsspec
import pytest
from local_model import Link, tar_of, tree_at

from ingestd import LinkError, VersionNotFoundError


@pytest.fixture
def store(team, name):
    return lambda tree: team('PUT', f'/add/{name}/?format=tar', tar_of(tree))


def test_a_vanished_dataset_is_not_an_absent_path(admin, fs, name):
    fs.pipe(f'{name}/a', b'1')
    pickled = pickle.dumps(fs)
    admin('POST', f'/catalog/{name}/rename?owner=lab&to={name}-2')
    for call in fs.cat_file, fs.exists, fs.find, fs.rm, fs.touch, lambda path: list(fs.walk(path)):
        with pytest.raises(VersionNotFoundError, match='removed or renamed'):
            call(f'{name}/a')
    # As in a worker that has read nothing yet.
    fs.connection.seen.names.clear()
    with pytest.raises(VersionNotFoundError):
        pickle.loads(pickled).cat_file(f'{name}/a')
    fs.mkdir(name)
    assert not fs.exists(f'{name}/a')


def test_walk_omits_only_a_missing_path(fs, name):
    fs.pipe({f'{name}/d/a': b'', f'{name}/e/b': b''})
    assert list(fs.walk(f'{name}/missing')) == []
    levels = fs.walk(name)
    next(levels)[1].remove('d')
    assert list(levels) == [(f'{name}/e', [], ['b'])]
    refused, errors = fsspec.filesystem('ingestd', token='wrong'), []
    with pytest.raises(PermissionError):
        list(refused.walk(name))
    assert list(refused.walk(name, on_error=errors.append)) == [] and len(errors) == 1


def test_an_existing_name_is_no_pattern(fs, name, tmp_path):
    fs.pipe({f'{name}/s[1]/a': b'literal', f'{name}/s1/a': b'match'})
    assert fs.cat(f'{name}/s[1]/a') == b'literal'
    assert fs.glob(f'{name}/s[1]/*') == fs.expand_path(f'{name}/s[1]/a') == [f'{name}/s[1]/a']
    fs.rm(f'{name}/s[1]', recursive=True)
    with pytest.raises(FileNotFoundError):
        fs.rm(f'{name}/s[1]', recursive=True)
    assert fs.cat(f'{name}/s[1]/a') == {f'{name}/s1/a': b'match'}


def test_reads_follow_links_within_the_dataset(fs, name, store, tmp_path):
    store({'blobs/1': b'one', 't/a': Link('../blobs/1'), 't/d': Link('../blobs'), 'out': Link('/etc'), 'x': Link('x')})
    assert fs.cat(f'{name}/t', recursive=True) == {f'{name}/t/a': b'one', f'{name}/t/d/1': b'one'}
    assert fs.info(f'{name}/t/a')['islink'] and not fs.exists(f'{name}/t/d/missing')
    assert fs.glob(f'{name}/t*/*/1') == [f'{name}/t/d/1'] and fs.lexists(f'{name}/out')
    for call, path in (fs.cat, 'out/passwd'), (fs.exists, 'x'), (fs.find, 'out'), (fs.rm, 't/d/1'):
        with pytest.raises(LinkError):
            call(f'{name}/{path}')
    fs.get([f'{name}/t', f'{name}/t/a'], tmp_path, recursive=True)
    assert tree_at(tmp_path) == {'': None, 'a': b'one', 't': None, 't/a': Link('../blobs/1'), 't/d': Link('../blobs')}


def test_listings_show_a_link_that_they_cannot_follow_as_a_file(fs, name, store):
    store({'d/a.csv': b'1,2', '.venv/bin/python': Link('/usr/bin/python3'), 'up': Link('../x'), 'broken': Link('x')})
    files = [f'{name}/{path}' for path in ('.venv/bin/python', 'broken', 'd/a.csv', 'up')]
    assert fs.glob(f'{name}/**/*.csv') == fs.glob(f'{name}/*/a.csv') == [f'{name}/d/a.csv']
    assert fs.find(name) == sorted(f'{top}/{file}' for top, _, names in fs.walk(name) for file in names) == files
    assert fs.find(name, detail=True)[files[0]] == fs.ls(f'{name}/.venv/bin')[0]
    assert fs.du(name) == 3
    with pytest.raises(LinkError, match='.venv/bin/python'):
        fs.cat(f'{name}/.venv', recursive=True)


def test_names_that_are_not_utf8_stay_apart(fs, name, store, tmp_path):
    files = {f'd/B{letter}r': b'%d' % number for number, letter in enumerate('\udce4\udcf6\ufffd', 1)}
    tree = {'': None, 'd': None, 'link': Link('d/B\udce4r'), **files}
    store(tree)
    fs.get(f'{name}/', tmp_path, recursive=True)
    assert tree_at(tmp_path) == tree and fs.cat(f'{name}/link') == b'1'
    fs.put(f'{tmp_path}/d', f'{name}/copy', recursive=True)
    assert fs.info(f'{name}/copy')['cid'] == fs.info(f'{name}/d')['cid']
    with pytest.raises(OSError) as raised:
        fs.rm(f'{name}/d/B\udce4r')
    assert raised.value.errno == errno.EILSEQ


def test_a_long_path_is_readable(fs, name):
    fs.pipe(path := '/'.join([name, *['数' * 80] * 12]), b'1')
    assert fs.cat_file(path) == b'1'


def test_makedirs_creates_a_directory(fs, name):
    with fsspec.open(f'ingestd://{name}/new/a', 'wb'):
        pass
    for _ in range(2):
        fs.makedirs(f'{name}/done', exist_ok=True)
    assert len(fs.versions(name)) == 2
    fs.mv(f'{name}/new/a', f'{name}/done')
    assert fs.find(name) == [f'{name}/done/a']


def test_no_source_of_a_call_overwrites_another(fs, name, tmp_path):
    fs.pipe({(first := f'{name}/a/x'): b'1', (second := f'{name}/b/x'): b'2'})
    fs.get([f'{name}/a', f'{name}/b'], tmp_path, recursive=True)
    calls = [
        lambda: fs.mv([first, second], f'{name}/all/'),
        lambda: fs.mv([first, second], [second, f'{name}/c']),
        lambda: fs.cp([first, second], f'{name}/all/'),
        lambda: fs.get([first, second], tmp_path),
        lambda: fs.put([f'{tmp_path}/a/x', f'{tmp_path}/b/x'], name),
        lambda: fs.pipe({first: b'', f'{name}@latest/a/x': b''}),
    ]
    for call in calls:
        with pytest.raises(OSError) as raised:
            call()
        assert raised.value.errno == errno.EINVAL
    assert len(fs.versions(name)) == 1 and sorted(os.listdir(tmp_path)) == ['a', 'b']
    fs.mv([f'{name}/a'], f'{name}/all/')
    fs.cp([first, second], [f'{name}/1', f'{name}/2'], on_error='ignore')
    assert fs.find(name) == [f'{name}/2', f'{name}/all/a/x', second]


def test_get_writes_into_an_existing_destination(fs, name, tmp_path):
    fs.pipe(path := f'{name}/a', b'new')
    with tempfile.NamedTemporaryFile(dir=tmp_path) as file:
        (tmp_path / 'link').symlink_to(file.name)
        fs.get(path, tmp_path / 'link')
        assert file.read() == b'new' and stat.S_IMODE(os.stat(file.name).st_mode) == 0o600
    os.mkfifo(pipe := tmp_path / 'pipe')
    writer = threading.Thread(target=fs.get, args=[path, pipe], daemon=True)
    writer.start()
    assert pipe.read_bytes() == b'new' and pipe.is_fifo()
    writer.join()
    fs.get_file(path, outfile=(output := io.BytesIO()))
    assert output.getvalue() == b'new'


def test_get_does_not_leave_its_directory_through_a_link(fs, name, tmp_path):
    fs.pipe(f'{name}/d/a', b'new')
    (tmp_path / 'private').write_bytes(b'kept')
    (tmp_path / 'copy').mkdir()
    (tmp_path / 'copy/a').symlink_to('../private')
    with pytest.raises(OSError, match='outside'):
        fs.get(f'{name}/d/', tmp_path / 'copy', recursive=True)
    assert (tmp_path / 'private').read_bytes() == b'kept'


def test_put_names_the_path_that_it_cannot_read(fs, name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for _ in range(22):
        os.mkdir('d' * 200)
        os.chdir('d' * 200)
    os.chdir(tmp_path)
    with pytest.raises(OSError) as raised:
        fs.put(tmp_path, name, recursive=True)
    assert raised.value.errno == errno.ENAMETOOLONG and raised.value.filename.startswith(str(tmp_path))
