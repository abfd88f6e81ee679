"""Alternates the workloads of `python_workload.py` between the package ingestd and s3fs."""
import os
import random
import subprocess
from pathlib import Path

from harness.results import Series, Table
from harness.rig import MIB, Rig, free_port, http
from harness.service import note

import packages  # harness.rig has added its directory to the path

REQUIREMENTS = ("aiohttp==3.14.5", "s3fs==2026.9.0")
HARNESS = Path(__file__).resolve().parent
PACKAGE = HARNESS.parents[1] / "clients/python/src"
WRITES = {"put": "Upload of a local file", "write": "Writes of 1 MiB to an open file"}
READS = {"get": "Download to a local file", "cat": "Read into memory", "read": "Reads of 1 MiB from an open file"}


def interpreter() -> str:
    """One that has s3fs and the dependencies of the package."""
    return str(packages.install(*REQUIREMENTS))


def compare(rig: Rig, size: int, runs: int) -> Table:
    python, s3_address = interpreter(), f"127.0.0.1:{free_port()}"
    server = rig.solo(env={"INGESTD_S3_LISTEN": s3_address})
    endpoints = {"ingestd": server.url, "s3": f"http://{s3_address}"}
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "INGEST_"))} | {
        "PYTHONPATH": str(PACKAGE), "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull}
    source = rig.dir / "source"
    with source.open("wb") as file:
        file.writelines(random.randbytes(MIB) for _ in range(size // MIB))

    def rate(client: str, workload: str, dataset: str) -> float:
        program = str(HARNESS / "python_workload.py")
        command = [python, "-P", program, client, endpoints[client], workload, dataset, str(source)]
        return size / 1e9 / float(subprocess.check_output(command, env=environment))

    def delete(path: str) -> None:
        status, body = http(server.url + path, "DELETE")
        if status != 200:
            raise SystemExit(f"DELETE {path}: status {status}: {body[:400]!r}")

    def measure(client: str, workload: str) -> float:
        if workload in READS:
            return rate(client, workload, "stored")
        result = rate(client, workload, "written")
        # The next run must find no blocks to reuse.
        if client == "s3":
            delete("/drafts?name=written")
        delete("/catalog/written?keep-for=none")
        return result

    table = Table()
    for workload, title in (WRITES | READS).items():
        note(title)
        if workload == next(iter(READS)):
            rate("ingestd", "put", "stored")
        pairs = [[measure(client, workload) for client in endpoints] for _ in range(1 + runs)]
        ours, theirs = map(Series, zip(*pairs[1:]))
        table.add_ratio(title, ours, "s3fs", theirs, minimum=1)
    return table
