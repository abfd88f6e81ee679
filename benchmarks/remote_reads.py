#!/usr/bin/env python3
"""Measures how reads of small files depend on locality, latency and cluster size. Exits 1 if a target is missed.

Every sample is the first read of new data. Remote reads go through a peer that stores none of it.
"""

import argparse
import collections
import json
import random
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path

from results import Series, Table
from rig import BIN, MIB, Rig, Server, http, make_tree

ROUND_TRIP = 0.020


def download_seconds(url: str) -> float:
    return float(subprocess.check_output(["curl", "-sSf", "-o", "/dev/null", "-w", "%{time_total}", url]))


def request_seconds(url: str) -> float:
    start = time.monotonic()
    status, body = http(url)
    if status != 200:
        raise SystemExit(f"{url}: {status} {body[:300]!r}")
    return time.monotonic() - start


def upload(rig: Rig, holders: list[Server], source: Path, shard_bytes: int) -> str:
    ids = ",".join(json.loads(http(peer.url + "/id")[1])["id"] for peer in holders)
    return rig.cli(holders[0].port, "add", "-Q", "--rmin", 1, "--rmax", 1, "--allocations", ids,
                   "--shard-size", shard_bytes, source)


def upload_tree(rig: Rig, holders: list[Server], files: int, shard_bytes: int) -> tuple[str, int]:
    """Stores new random files of 1 to 64 KiB on `holders`, and returns their root and total size."""
    source = rig.dir / "source"
    total = make_tree(source, files, 1024, 65536, seed=random.getrandbits(64))
    root = upload(rig, holders, source, shard_bytes)
    shutil.rmtree(source)
    return root, total


def measure_locality(options: argparse.Namespace) -> dict[str, Series]:
    samples: dict[str, Series] = collections.defaultdict(Series)
    with Rig(options.bin, options.directory) as rig:
        reader, *others = rig.cluster(3)
        for _ in range(options.runs):
            for name, holders in ("local", [reader]), ("remote", others):
                root, total = upload_tree(rig, holders, options.files, 32 * MIB)
                samples[name].add(download_seconds(f"{reader.url}/ipfs/{root}?format=car"))
            source = rig.dir / "large"
            with source.open("wb") as file:
                subprocess.run(["head", "-c", str(total), "/dev/urandom"], stdout=file, check=True)
            root = upload(rig, [reader], source, 32 * MIB)
            source.unlink()
            samples["one file"].add(download_seconds(f"{reader.url}/ipfs/{root}"))
    return samples


def measure_latency(options: argparse.Namespace, peers: int) -> dict[str, Series]:
    """Peer connections pass a relay, also when it adds no delay."""
    samples: dict[str, Series] = collections.defaultdict(Series)
    files = options.relayed_files
    with Rig(options.bin, options.directory) as rig:
        reader, *others = rig.cluster(peers, relayed=True)
        for _ in range(options.runs):
            for name, round_trip in ("near", 0.0), ("far", ROUND_TRIP):
                for link in rig.links:
                    link.round_trip = 0
                url = f"{reader.url}/ipfs/{upload_tree(rig, others, files, 4 * MIB)[0]}"
                for link in rig.links:
                    link.round_trip = round_trip
                paths = [f"d{number // 20:05}/f{number:07}" for number in random.choices(range(files), k=40)]
                samples[name + " path"].add(statistics.median(request_seconds(f"{url}/{path}") for path in paths))
                samples[name].add(download_seconds(url + "?format=car"))
    return samples


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", default=BIN, help="directory with ingestd and ingest-cli")
    parser.add_argument("--directory", help="where to put temporary data")
    parser.add_argument("--files", type=int, default=10_000, help="files for the local and remote comparison")
    parser.add_argument("--relayed-files", type=int, default=2000, help="files for the latency comparisons")
    parser.add_argument("--peers", type=int, default=12, help="size of the larger cluster")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    direct, few, many = measure_locality(options), measure_latency(options, 3), measure_latency(options, options.peers)
    table = Table()
    small, relayed = (f"{count:,} small files as a CAR" for count in (options.files, options.relayed_files))
    for name, result, baseline, maximum in (
            (f"{small} / one file of that size", direct["local"], direct["one file"], 2),
            (f"{small}, remote / local", direct["remote"], direct["local"], 2.5),
            (f"{relayed}, 20 ms between peers / 0 ms", few["far"], few["near"], 1.5),
            (f"{relayed}, {options.peers} peers / 3 peers", many["near"], few["near"], 1.2)):
        ratio = result.median / baseline.median
        table.add_bounded(name, f"{ratio:.2f} = {result.text('s')} / {baseline.text('s')}", ratio, maximum)
    trips = many["far path"].median / ROUND_TRIP
    table.add_bounded(f"One small file by path, {options.peers} peers", f"{trips:.2f} round trips", trips, 2)
    print(table.text(f"Reads through the index, medians of {options.runs}", options.json))
    return int(table.is_missed)


if __name__ == "__main__":
    sys.exit(main())
