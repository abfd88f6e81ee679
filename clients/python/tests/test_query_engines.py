"""Each library writes, reads, and sees a later change."""
import dask.array
import dask.dataframe
import duckdb
import pandas
import polars
import pyarrow.dataset
import pytest


def test_duckdb(fs, name):
    with duckdb.connect() as database:
        database.register_filesystem(fs)
        for amount in 10, 20, 30:
            database.sql(f"copy (select {amount} as amount) to 'ingestd://{name}/t/a.parquet'")
            assert database.sql(f"select amount from 'ingestd://{name}/*/*.parquet'").fetchall() == [(amount,)]
        assert database.sql(f"select amount from 'ingestd://{name}@1/t/a.parquet'").fetchall() == [(10,)]


def test_polars(fs, name):
    for amount in 10, 20:
        with fs.open(f'{name}/t/a.parquet', 'wb') as file:
            polars.DataFrame({'amount': [amount]}).write_parquet(file)
        with fs.open(f'{name}/t/a.parquet') as file:
            assert polars.read_parquet(file).item() == amount
        dataset = pyarrow.dataset.dataset(f'{name}/t', filesystem=fs)
        assert polars.scan_pyarrow_dataset(dataset).collect().item() == amount


@pytest.mark.parametrize('scheduler', ['threads', 'processes'])
def test_dask_frames(fs, name, scheduler):
    for count in 1, 2:
        frame = dask.dataframe.from_pandas(pandas.DataFrame({'amount': [count] * 4}), npartitions=2)
        with dask.config.set(scheduler=scheduler, num_workers=1), fs.transaction:
            frame.to_parquet(f'ingestd://{name}/t')
        assert len(fs.versions(name)) == count
        assert dask.dataframe.read_parquet(f'ingestd://{name}/t')['amount'].sum().compute() == 4 * count


def test_dask_arrays(fs, name):
    for count in 1, 2:
        with fs.transaction:
            dask.array.full(4, count, chunks=2).to_zarr(f'ingestd://{name}/a', overwrite=True)
        assert dask.array.from_zarr(f'ingestd://{name}/a').sum().compute() == 4 * count
