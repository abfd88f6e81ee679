"""Nothing here imports ingestd: fsspec finds it by its entry point."""
import contextlib

import h5py
import joblib
import numpy
import pandas
import pyarrow
import pyarrow.dataset
import pyarrow.parquet
import pytest
import xarray
import zarr
from local_model import Link, tar_of

pytestmark = pytest.mark.filterwarnings('ignore:Consolidated metadata')

FRAME = pandas.DataFrame({'day': [1, 1, 2], 'amount': [10, 20, 40]})


def test_pandas(fs, name):
    FRAME.to_parquet(f'ingestd://{name}/2027/01.parquet')
    FRAME.to_csv(f'ingestd://{name}/frame.csv.gz', index=False)
    assert len(fs.versions(name)) == 2
    assert pandas.read_parquet(f'ingestd://{name}@1/2027/').equals(FRAME)
    assert pandas.read_csv(f'ingestd://{name}/frame.csv.gz').equals(FRAME)
    (FRAME * 2).to_parquet(f'ingestd://{name}/2027/01.parquet')
    assert pandas.read_parquet(f'ingestd://{name}/2027/').equals(FRAME * 2)


def test_pandas_stores_nothing_after_an_error(fs, name):
    class Unprintable:
        def __str__(self):
            raise KeyError

    with pytest.raises(KeyError, match='was not stored'):
        pandas.DataFrame({'a': [1, 2, Unprintable()]}).to_csv(f'ingestd://{name}/a.csv', chunksize=1)
    assert not fs.exists(name)


def test_pyarrow_datasets(fs, name):
    table = pyarrow.Table.from_pandas(FRAME)
    with fs.transaction:
        pyarrow.dataset.write_dataset(
            table, f'{name}/parts', filesystem=fs, format='parquet', partitioning=['day'], partitioning_flavor='hive')
    assert len(fs.versions(name)) == 1
    for source, options in (f'{name}/parts', {'filesystem': fs}), (f'fsspec+ingestd://{name}@1/parts', {}):
        dataset = pyarrow.dataset.dataset(source, partitioning='hive', **options)
        assert dataset.to_table(filter=pyarrow.dataset.field('day') == 1)['amount'].to_pylist() == [10, 20]


def test_pyarrow_urls(name):
    for amount in 10, 20:
        pyarrow.parquet.write_table(pyarrow.table({'amount': [amount]}), f'fsspec+ingestd://{name}/a.parquet')
        assert pyarrow.parquet.read_table(f'fsspec+ingestd://{name}/a.parquet').to_pydict() == {'amount': [amount]}


def test_a_table_includes_its_links(team, name):
    part = FRAME.to_parquet()
    team('PUT', f'/add/{name}/?format=tar', tar_of({'blob': part, 't/0.parquet': part, 't/1.parquet': Link('../blob')}))
    assert len(pandas.read_parquet(f'ingestd://{name}/t')) == 2 * len(FRAME)
    team('PUT', f'/add/{name}/?format=tar', tar_of({'t/2.parquet': Link('/elsewhere')}))
    with pytest.raises(OSError, match='2.parquet'):
        pandas.read_parquet(f'ingestd://{name}/t')


def test_zarr_reads_no_zeros_from_a_removed_version(admin, fs, name):
    with fs.transaction:
        zarr.create_array(f'ingestd://{name}/a', data=numpy.full(4, 7), chunks=(2,))
    array = zarr.open_array(f'ingestd://{name}@1/a', mode='r')
    fs.pipe(f'{name}/later', b'')
    admin('DELETE', f'/catalog/{name}/versions/1?owner=lab&keep-for=none')
    with pytest.raises(OSError, match='no version 1'):
        array[:]


def test_zarr_takes_brackets_as_a_name(fs, name):
    with fs.transaction:
        for path in 'Tc', 'T[degc]':
            array = zarr.create_array(f'ingestd://{name}/{path}', data=numpy.full(2, 7), overwrite=True)
        array[:] = 0
    assert [list(zarr.open_array(f'ingestd://{name}/{path}')[:]) for path in ('Tc', 'T[degc]')] == [[7, 7], [0, 0]]


@pytest.mark.parametrize('path', ['/grid.zarr', ''])
def test_xarray_with_zarr_makes_one_version_per_transaction(fs, name, path):
    grid = xarray.Dataset({'heat': (('x', 'y'), numpy.arange(1.0, 401).reshape(20, 20))})
    for count in 1, 2:
        with fs.transaction:
            (grid * count).to_zarr(f'ingestd://{name}{path}', mode='w', encoding={'heat': {'chunks': (4, 4)}})
        assert len(fs.versions(name)) == count
    assert len(fs.find(f'{name}{path}/heat/c')) == 25
    assert xarray.open_zarr(f'ingestd://{name}@1{path}', chunks=None).equals(grid)
    assert xarray.open_zarr(f'ingestd://{name}{path}', chunks=None).equals(grid * 2)


def test_the_clone_of_a_mapper_joins_and_reads_the_draft(fs, name):
    with fs.transaction:
        array = zarr.create_array(fs.get_mapper(f'{name}/a'), shape=(8,), chunks=(2,), shards=(4,), dtype='i4')
        array[:3] = 1
        array[3:5] = 2
    assert len(fs.versions(name)) == 1
    assert list(zarr.open_array(f'ingestd://{name}/a', mode='r')[1:]) == [1, 1, 2, 2, 0, 0, 0]


def test_zarr_cannot_continue_writing_after_a_failed_transaction(fs, name):
    with pytest.raises(KeyError), fs.transaction:
        array = zarr.create_array(f'ingestd://{name}/a', shape=4, chunks=2, dtype='i4')
        raise KeyError
    with pytest.raises(OSError, match='has ended'):
        array[:] = 1
    assert not fs.exists(name)
    zarr.create_array(f'ingestd://{name}/a', shape=4, chunks=2, dtype='i4')
    assert fs.exists(f'{name}/a/zarr.json')


def test_joblib_reuses_its_workers_for_the_transaction_of_their_argument(fs, name):
    def write(fs, path):
        fs.pipe(path, b'worker')

    for folder in 'first', 'failed', 'last':
        with contextlib.suppress(KeyError), fs.transaction:
            joblib.Parallel(2)(joblib.delayed(write)(fs, f'{name}/{folder}/{number}') for number in range(2))
            if folder == 'failed':
                raise KeyError
    assert fs.ls(name, detail=False) == [f'{name}/first', f'{name}/last'] and len(fs.versions(name)) == 2


def test_h5py(fs, name, tmp_path):
    for start in 0, 1:
        with h5py.File(tmp_path / 'a.h5', 'w') as file:
            file['values'] = numpy.arange(start, start + 100_000)
        fs.put(tmp_path / 'a.h5', f'{name}/a.h5')
        with fs.open(f'{name}/a.h5', block_size=1 << 16) as stored, h5py.File(stored) as file:
            assert file['values'][-1] == start + 99_999
