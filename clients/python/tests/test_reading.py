import asyncio
import errno
import itertools
import pickle
import random

import fsspec
import pytest
from fsspec.callbacks import Callback

from ingestd import VersionNotFoundError, reading, selection


def test_any_version_or_tag_is_readable(fs, name):
    with fs.transaction(message='first'):
        fs.pipe(f'{name}/a', b'1')
    fs.pipe(f'{name}/a', b'2')
    assert fs.tag(name, 'old', 1).tags == ('old',)
    references = ['@1', '@old', '@2', '@latest', '']
    assert [fs.cat(f'ingestd://{name}{at}/a') for at in references] == [b'1', b'1', b'2', b'2', b'2']
    assert [(version.number, version.message) for version in fs.versions(name)] == [(2, ''), (1, 'first')]
    assert fs.glob(f'{name}@old/*') == [f'{name}@old/a']
    assert fs.ukey(f'{name}/a') != fs.ukey(f'{name}@1/a')
    assert name in fs.ls('', detail=False)


def test_a_name_may_contain_a_slash(fs, name):
    fs.pipe(f'{name}/raw@latest/x', b'1')
    fs.pipe(f'{name}/raw/d/y', b'22')
    assert len(fs.versions(f'{name}/raw')) == 2
    assert fs.find(f'{name}/raw') == [f'{name}/raw/d/y', f'{name}/raw/x']
    assert fs.find(f'{name}/raw@1') == [f'{name}/raw@1/x']
    with fs.transaction:
        fs.mv(f'{name}/raw/x', f'{name}/raw/z')
        assert fs.cat(f'{name}/raw/z') == b'1'
    assert fs.du(f'{name}/raw') == 3


def test_names_stay_text(fs, name):
    names = ['50% + more', 'a%41', 'q?x=1&y#z', 'é "\\ ;\n', 'ends@1', '中文']
    fs.pipe({f'{name}/form/{text}': text.encode() for text in names})
    for text in names:
        assert fs.cat_file(f'{name}/form/{text}') == text.encode()
        fs.pipe_file(f'{name}/put/{text}', b'')
        fs.cp_file(f'{name}/put/{text}', f'{name}/copy/{text}')
    for directory in 'form', 'put', 'copy':
        assert fs.find(f'{name}/{directory}') == sorted(f'{name}/{directory}/{text}' for text in names)


@pytest.mark.parametrize('content', [b'', b'0123456789'])
def test_ranges_are_slices(fs, name, content):
    fs.pipe(f'{name}/a', content)
    for start, end in itertools.product([None, 0, 3, 10, 20, -4, -20], repeat=2):
        assert fs.cat_file(f'{name}/a', start, end) == content[start:end], (start, end)


def test_listings_have_sizes_at_every_depth(fs, name):
    files = {f'{name}/{path}': b'x' * len(path) for path in ['a', 'b/c', 'b/d/e', 'b/d/f/g']}
    files |= {f'{name}/wide/{number}': b'w' for number in range(250)}

    def check():
        for depth in None, 1, 2, 3:
            expected = {path: len(data) for path, data in files.items() if path.count('/') <= (depth or 9)}
            assert fs.du(name, total=False, maxdepth=depth) == expected

    with fs.transaction:
        fs.pipe(files)
        check()
    check()
    assert fs.cat(f'{name}/b', recursive=True) == {path: data for path, data in files.items() if '/b/' in path}
    assert fs.cat(f'{name}/*') == {f'{name}/a': b'x'}


def test_find_has_more_directories_than_one_response_lists(fs, name):
    fs.pipe(f'{name}/0/file', b'1')
    for level in range(2):
        fs.cp([f'{name}/{level}'] * 65, [f'{name}/{level + 1}/{number}' for number in range(65)], recursive=True)
    assert fs.du(f'{name}/2') == 65 * 65


def test_an_open_file_keeps_its_version(fs, name):
    fs.pipe(f'{name}/a', b'old content')
    with fs.open(f'{name}/a', cache_type='none') as file:
        assert file.read(4) == b'old '
        fs.pipe(f'{name}/a', b'NEW CONTENT!')
        assert pickle.loads(pickle.dumps(file)).read() == b'content'
        assert file.read() == b'content'


@pytest.mark.parametrize('cache', [*sorted(fsspec.caching.caches.keys() - {None, 'parts'}), 'wrapper'])
def test_an_open_file_keeps_its_version_with_every_cache(fs, name, tmp_path, cache):
    """The cache `parts` holds only what its creator supplies."""
    content = random.randbytes(1 << 20)
    fs.pipe(path := f'{name}/a', content)
    if cache == 'wrapper':
        file = fsspec.filesystem('blockcache', fs=fs, cache_storage=str(tmp_path)).open(path, block_size=1 << 16)
    else:
        file = fs.open(path, block_size=1 << 16, cache_type=cache)
    with file:
        start = file.read(200_000)
        fs.pipe(path, bytes(len(content)))
        assert start + file.read() == content


def test_long_and_sequential_reads_return_the_content(fs, name, monkeypatch):
    content = random.randbytes(7 << 20)
    fs.pipe(f'{name}/a', content)
    monkeypatch.setattr(reading, '_RANGE_BYTES', 1 << 20)
    assert fs.cat_file(f'{name}/a', 5) == content[5:]
    with fs.open(f'{name}/a') as file:
        assert b''.join(iter(lambda: file.read(100_000), b'')) == content
        file.seek(10)
        assert file.read(10) == content[10:20]


def test_a_download_comes_from_one_version_and_reports_progress(fs, name, tmp_path, monkeypatch):
    monkeypatch.setattr(reading, '_RANGE_BYTES', 1000)
    content = random.randbytes(9500)
    fs.pipe({f'{name}/{number}': content for number in range(3)})
    children = []

    class Interfering(Callback):
        def branched(self, *paths):
            children.append(Callback())
            return children[-1]

    other = fsspec.filesystem('ingestd', asynchronous=True)
    match = selection.Selector.match

    async def match_and_overwrite(*arguments):
        matches = await match(*arguments)
        await other._pipe_file(f'{name}/2', b'changed')
        return matches

    monkeypatch.setattr(selection.Selector, 'match', match_and_overwrite)
    fs.get(f'{name}/*', f'{tmp_path}/', callback=(progress := Interfering()))
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [content] * 3
    assert (progress.size, progress.value) == (3, 3)
    assert [(child.size, child.value) for child in children] == [(9500, 9500)] * 3


def test_a_change_has_markers(fs, name):
    for content in b'1', b'2':
        fs.pipe(f'{name}/a', content)
    assert fs.info(f'{name}/a')['ETag'] != fs.info(f'{name}@1/a')['ETag']
    assert [fs.modified(f'{name}{at}/a') for at in ('', '@1')] == [version.created for version in fs.versions(name)]


def test_errors_are_those_of_python(admin, fs, name):
    fs.pipe(f'{name}/d/a', b'1')
    for path in f'{name}/b', f'{name}/d/a/b', f'{name}-missing/a':
        assert not fs.exists(path)
        for read in fs.cat_file, fs.open, fs.ls:
            with pytest.raises(FileNotFoundError):
                read(path)
    for path in f'{name}@9/d/a', f'{name}@tag/d/a', f'{name}-missing@1/a':
        for read in fs.cat_file, fs.open, fs.ls, fs.exists, fs.glob:
            with pytest.raises(VersionNotFoundError):
                read(path)
    for call in fs.cat_file, fs.open, fs.rm, fs.touch:
        with pytest.raises(IsADirectoryError):
            call(f'{name}/d')
    with pytest.raises(NotADirectoryError):
        fs.touch(f'{name}/d/a/b')
    with pytest.raises(OSError, match='versions are immutable'):
        fs.open(f'{name}@1/b', 'wb')
    with pytest.raises(PermissionError, match='not-of-the-team'):
        fs.pipe('not-of-the-team/a', b'1')
    with pytest.raises(PermissionError):
        fsspec.filesystem('ingestd', token='wrong').isfile(f'{name}/d/a')
    token = admin('POST', f'/tokens?name={name}&scopes=read,ingest&quota=64KiB')[0]['token']
    with pytest.raises(OSError, match='quota') as raised:
        fsspec.filesystem('ingestd', token=token).pipe(f'{name}-small/a', random.randbytes(2 << 20))
    assert raised.value.errno == errno.EDQUOT


def test_an_unknown_authority_is_explained(monkeypatch):
    monkeypatch.delenv('INGEST_CA_FILE')
    monkeypatch.delenv('SSL_CERT_FILE', raising=False)
    with pytest.raises(ConnectionError, match='INGEST_CA_FILE'):
        fsspec.filesystem('ingestd', skip_instance_cache=True).ls('')


def test_a_rotated_token_is_read_again_and_never_shown(admin, name, tmp_path):
    (tmp_path / 'token').write_text('revoked')
    fs = fsspec.filesystem('ingestd', token_file=str(tmp_path / 'token'))
    token = admin('POST', f'/tokens?name={name}&scopes=read')[0]['token']
    (tmp_path / 'token').write_text(token + '\n')
    assert not fs.exists(name)
    assert token.encode() not in pickle.dumps(fs)
    explicit = fsspec.filesystem('ingestd', token=token)
    assert token not in repr(explicit) + repr(explicit.transaction_key)


def test_an_asynchronous_instance_serves_several_loops(name):
    fs = fsspec.filesystem('ingestd', asynchronous=True)

    async def append(text):
        async with fs.transaction as transaction:
            await asyncio.gather(*[fs._pipe_file(f'{name}/{text}{number}', b'') for number in range(20)])
        return transaction.version, len(await fs._ls(name))

    assert [asyncio.run(append(text)) for text in 'ab'] == [(1, 20), (2, 40)]


@pytest.mark.filterwarnings('error')
def test_opening_a_file_warns_of_uncommitted_s3_objects(fs, name, team):
    fs.pipe(f'{name}/file', b'old')
    team('PUT', f'/add/{name}/file?draft=s3', b'new')
    with pytest.warns(UserWarning, match=f'ingest-cli commit {name}'):
        assert fs.open(f'{name}/file').read() == b'old'
    assert fs.open(f'{name}@latest/file').read() == b'old'
