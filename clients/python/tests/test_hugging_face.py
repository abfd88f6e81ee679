"""It uses no hub."""
import os

os.environ['HF_HUB_OFFLINE'] = '1'

import datasets  # noqa: E402


def test_load_dataset_sees_a_change(name, tmp_path):
    url = f'ingestd://{name}/train.csv'
    for amount in 10, 20:
        datasets.Dataset.from_dict({'amount': [amount]}).to_csv(url)
        rows = datasets.load_dataset('csv', data_files=url, split='train', cache_dir=tmp_path)
        assert rows.to_dict() == {'amount': [amount]}


def test_save_to_disk(fs, name):
    for count in 1, 2:
        with fs.transaction:
            datasets.Dataset.from_dict({'amount': [count]}).save_to_disk(f'ingestd://{name}/saved')
        assert datasets.load_from_disk(f'ingestd://{name}/saved').to_dict() == {'amount': [count]}
        assert len(fs.versions(name)) == count
