#!/usr/bin/env python3
"""Measures the daemon's peak memory while it uploads, reads and reindexes many tiny files. Exits 1 above 256 MiB."""

import argparse
import json
import signal
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator

from results import Table
from rig import BIN, Rig, Server, http, wait_for

LIMIT_MIB = 256
TIMEOUT_SECONDS = 3600


def form(files: int) -> Iterator[bytes]:
    part = '--b\r\nContent-Disposition: form-data; name="file"; filename="data%2Fd{0:05}%2Ff{1:07}"\r\n\r\n{1:0100}\r\n'
    for first in range(0, files, 500):
        yield "".join(part.format(first // 500, number) for number in range(first, min(first + 500, files))).encode()
    yield b"--b--\r\n"


def upload(daemon: Server, files: int) -> str:
    headers = {"Content-Type": "multipart/form-data; boundary=b"}
    request = urllib.request.Request(daemon.url + "/add", form(files), headers)
    with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as response:
        *_, last = response
    return str(json.loads(last)["cid"])


def has_built_index(daemon: Server) -> bool:
    workers = map(json.loads, http(daemon.url + "/workers")[1].splitlines())
    return any(worker["name"] == "index" and worker["completed"] for worker in workers)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", default=BIN, help="directory with ingestd")
    parser.add_argument("--directory", help="where to put temporary data")
    parser.add_argument("--files", type=int, default=1_000_000)
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    table = Table()
    with Rig(options.bin, options.directory) as rig:
        daemon = rig.solo(env={"INGESTD_TIMERS_REPAIR": "1s"})
        start = time.monotonic()

        def record(step: str) -> None:
            nonlocal start
            peak = daemon.peak_mib()
            table.add_bounded(f"{options.files:,} files, {step}", f"{peak} MiB, {time.monotonic() - start:.1f} s",
                              peak, LIMIT_MIB)
            start = time.monotonic()

        root = upload(daemon, options.files)
        record("upload")
        for step, path in (("CAR export", f"/ipfs/{root}?format=car"), ("tar export", f"/ipfs/{root}?format=tar"),
                           ("placement by file", f"/pins/{root}/placement")):
            subprocess.run(["curl", "-sSf", "-o", "/dev/null", daemon.url + path], check=True)
            record(step)
        data = {shard["cid"] for shard in json.loads(http(f"{daemon.url}/shards/{root}")[1])["shards"]}
        daemon.kill(signal.SIGTERM)
        for file in (daemon.data / "shards").iterdir():
            if file.name.split(".")[0] not in data:
                file.unlink()
        daemon.start()
        daemon.ready()
        wait_for(lambda: has_built_index(daemon), "the index to be rebuilt", TIMEOUT_SECONDS)
        record("restart and index rebuild")
    print(table.text("Peak memory since the daemon started, and duration of each step", options.json))
    return int(table.is_missed)


if __name__ == "__main__":
    sys.exit(main())
