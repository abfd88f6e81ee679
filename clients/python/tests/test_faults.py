import os
import random
import socket

import fsspec
import pytest
from faulty_proxy import Fault

from ingestd import UnavailableError, connection, uploads

MIB = 1 << 20


@pytest.fixture
def proxied(proxy):
    return fsspec.filesystem('ingestd', api=proxy.url)


@pytest.fixture
def closed_address():
    with socket.socket() as reserved:
        reserved.bind(('127.0.0.1', 0))
        yield f'http://127.0.0.1:{reserved.getsockname()[1]}'


def in_transaction(fs, name):
    with fs.transaction:
        fs.pipe(f'{name}/a', b'new')


def streamed(fs, name):
    with fs.open(f'{name}/a', 'wb', block_size=2) as file:
        file.write(b'new')


@pytest.mark.parametrize('prefix, containing, write', [
    (b'PUT /add', b'', lambda fs, name: fs.pipe(f'{name}/a', b'new')),
    (b'POST /add', b'', lambda fs, name: fs.pipe({f'{name}/a': b'new', f'{name}/c': b''})),
    (b'POST /edits/move', b'', lambda fs, name: fs.mv(f'{name}/b', f'{name}/a')),
    (b'POST /edits/copy', b'', lambda fs, name: fs.cp(f'{name}/b', f'{name}/a')),
    (b'POST /edits/remove', b'', lambda fs, name: fs.rm(f'{name}/a')),
    (b'POST /drafts/commit', b'', in_transaction),
    (b'POST /uploads', b'', streamed),
    (b'PATCH', b'Upload-Complete: ?0', streamed),
    (b'PATCH', b'Upload-Complete: ?1', streamed),
])
def test_a_write_whose_response_is_lost_is_applied_once(
        fs, proxy, proxied, name, leftovers, monkeypatch, prefix, containing, write):
    fs.pipe({f'{name}/a': b'old', f'{name}/b': b'new'})
    wait, other = connection.Retries.wait, fsspec.filesystem('ingestd', asynchronous=True)
    is_applied = prefix not in (b'POST /uploads', b'PATCH') or b'?1' in containing

    async def overwrite_before_the_retry(retries, error):
        if is_applied:
            await other._pipe_file(f'{name}/a', b'later')
        await wait(retries, error)

    monkeypatch.setattr(connection.Retries, 'wait', overwrite_before_the_retry)
    # aiohttp itself repeats a PUT once.
    count = 2 if prefix.startswith(b'PUT') else 1
    proxy.faults = [Fault(prefix, response_bytes=0, containing=containing) for _ in range(count)]
    write(proxied, name)
    assert len(proxy.broken) == count
    assert fs.cat(f'{name}/a') == (b'later' if is_applied else b'new')
    assert len(fs.versions(name)) == 2 + is_applied and not leftovers()


@pytest.mark.parametrize('prefix, size', [(b'PUT', 500_000), (b'PUT', 3 * MIB), (b'PATCH', 32 * MIB)])
def test_a_cut_upload_stores_the_whole_file(fs, proxy, proxied, name, prefix, size):
    content = random.randbytes(size)
    proxy.faults = [Fault(prefix, request_bytes=size * share) for share in (0.7, 0.1)]
    proxied.pipe(f'{name}/a', content)
    assert len(proxy.broken) == 2 and len(fs.versions(name)) == 1
    assert fs.cat(f'{name}/a') == content
    assert prefix == b'PUT' or proxy.sent_bytes < size * 1.7, 'the upload started over'


def test_a_large_write_needs_no_interim_response(fs, proxy, name):
    proxy.drops_continue = True
    fsspec.filesystem('ingestd', api=proxy.url, timeout=120, retry_for=0).pipe(f'{name}/a', bytes(2 * MIB))
    assert fs.size(f'{name}/a') == 2 * MIB


def test_a_cut_download_is_completed(fs, proxy, proxied, name, tmp_path):
    content = random.randbytes(2 * MIB)
    fs.pipe(f'{name}/a', content)
    proxy.faults = [Fault(b'GET /ipfs', response_bytes=MIB // 2) for _ in range(2)]
    proxied.get(f'{name}/a', tmp_path / 'a')
    proxy.faults = [Fault(b'GET /ipfs', response_bytes=MIB)]
    assert proxied.cat(f'{name}/a') == (tmp_path / 'a').read_bytes() == content
    assert len(proxy.broken) == 3


def test_a_failed_download_keeps_the_local_file(fs, proxy, name, tmp_path):
    fs.pipe(f'{name}/a', random.randbytes(MIB))
    (tmp_path / 'a').write_bytes(b'local')
    proxy.faults = [Fault(b'GET /ipfs', response_bytes=MIB // 2)]
    with pytest.raises(UnavailableError):
        fsspec.filesystem('ingestd', api=proxy.url, retry_for=0).get(f'{name}/a', tmp_path / 'a')
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [b'local']


def test_an_address_that_has_never_responded_fails_without_retries(closed_address, monkeypatch):
    monkeypatch.setattr(connection.random, 'uniform', lambda *_: pytest.fail('it pauses for a retry'))
    with pytest.raises(UnavailableError, match='check INGEST_API'):
        fsspec.filesystem('ingestd', api=closed_address).exists('lab-any/a')


def test_closed_and_hanging_addresses_fail_over(proxy, closed_address, name, monkeypatch):
    monkeypatch.setattr(connection, '_PROBE_INTERVAL_SECONDS', 0.5)
    monkeypatch.setattr(connection, '_PROBE_TIMEOUT_SECONDS', 2)
    fs = fsspec.filesystem('ingestd', api=[closed_address, proxy.url, os.environ['INGEST_API']])
    fs.pipe(f'{name}/a', b'1')
    assert proxy.sent_bytes
    proxy.is_frozen = True
    assert fs.cat(f'{name}/a') == b'1'


def test_a_file_starts_over_if_its_upload_cannot_continue(fs, proxy, closed_address, name, monkeypatch, leftovers):
    monkeypatch.setattr(uploads, '_HANDOVER_SECONDS', 0)
    monkeypatch.setattr(uploads, 'REQUEST_BYTES', 1)
    proxy.faults = [Fault(b'PATCH', request_bytes=0)]
    fsspec.filesystem('ingestd', api=[proxy.url, closed_address]).pipe(f'{name}/a', b'content')
    assert proxy.broken and fs.cat(f'{name}/a') == b'content'
    assert len(fs.versions(name)) == 1 and not leftovers()
