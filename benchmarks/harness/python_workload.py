"""Runs one workload through fsspec, and prints its seconds: python_workload.py CLIENT URL WORKLOAD DATASET FILE"""
import importlib
import os
import shutil
import sys
import time
from typing import Any

MIB = 1 << 20


def connect(client: str, url: str) -> Any:
    if client == "ingestd":
        return importlib.import_module("ingestd").IngestdFileSystem(url)
    return importlib.import_module("s3fs").S3FileSystem(endpoint_url=url, anon=True)


def write(fs: Any, workload: str, path: str, source: str) -> None:
    if workload == "put":
        fs.put_file(source, path)
    else:
        with open(source, "rb") as local, fs.open(path, "wb") as file:
            shutil.copyfileobj(local, file, MIB)


def read(fs: Any, workload: str, path: str, copy: str) -> int:
    """Returns the number of bytes."""
    if workload == "get":
        fs.get_file(path, copy)
        return os.path.getsize(copy)
    if workload == "cat":
        return len(fs.cat_file(path))
    with fs.open(path, "rb") as file:
        return sum(map(len, iter(lambda: file.read(MIB), b"")))


def main() -> None:
    client, url, workload, dataset, source = sys.argv[1:]
    fs, path, copy = connect(client, url), f"{dataset}/file", f"{source}.copy"
    is_write = workload in ("put", "write")
    # Both also open a connection.
    if is_write:
        fs.mkdir(dataset)
    else:
        fs.ls(dataset)
    start = time.perf_counter()
    if is_write:
        write(fs, workload, path, source)
    else:
        count = read(fs, workload, path, copy)
    seconds = time.perf_counter() - start
    if (fs.size(path) if is_write else count) != os.path.getsize(source):
        raise SystemExit(f"{client}: {workload} has transferred another size")
    if workload == "get":
        os.remove(copy)
    print(seconds)


if __name__ == "__main__":
    main()
