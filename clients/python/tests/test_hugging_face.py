"""The offline mode would also refuse ingestd:// URLs, so these tests keep the library from its hub in other ways."""
import os
import socket

import datasets
import pytest


@pytest.fixture(autouse=True)
def without_hub(monkeypatch):
    resolve = socket.getaddrinfo

    def resolve_locally(host, *arguments, **options):
        if os.fsdecode(host) not in ('localhost', '127.0.0.1'):
            pytest.fail(f'the library looks up {host}')
        return resolve(host, *arguments, **options)

    monkeypatch.setattr(socket, 'getaddrinfo', resolve_locally)
    monkeypatch.setattr(datasets.config, 'HF_UPDATE_DOWNLOAD_COUNTS', False)


def test_load_dataset_sees_a_change(name, tmp_path):
    url = f'ingestd://{name}/train.csv'
    for amount in 10, 20:
        datasets.Dataset.from_dict({'amount': [amount]}).to_csv(url)
        # Without this argument, the library finds its earlier download by the URL alone, and sends no request.
        config = datasets.DownloadConfig(cache_dir=tmp_path / 'downloads')
        rows = datasets.load_dataset('csv', data_files=url, split='train', cache_dir=tmp_path, download_config=config)
        assert rows.to_dict() == {'amount': [amount]}


def test_save_to_disk(fs, name):
    """With any remote file system, a process loads its first download of a URL again. So this names the version."""
    for count in 1, 2:
        with fs.transaction:
            datasets.Dataset.from_dict({'amount': [count]}).save_to_disk(f'ingestd://{name}/saved')
        assert datasets.load_from_disk(f'ingestd://{name}@{count}/saved').to_dict() == {'amount': [count]}
        assert len(fs.versions(name)) == count
