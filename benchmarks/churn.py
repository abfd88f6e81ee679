#!/usr/bin/env python3
"""Compares the newest of many versions with a fresh upload: read speed, and disk use after compaction."""

import argparse
import os
import pathlib
import random
import sys
import tempfile
import time

from results import Series, Table
from service import Daemon, describe_commit, describe_machine, note, output, positive_integer, release_program

CHURN = 0.05


class Store:
    """A daemon and the CLI that uses it."""

    def __init__(self, daemon: Daemon, cli: str, directory: pathlib.Path) -> None:
        self.daemon, self.cli = daemon, cli
        self.environment = {
            **os.environ, "INGEST_API": daemon.url, "XDG_CACHE_HOME": str(directory), "XDG_STATE_HOME": str(directory)}

    def run(self, *arguments: str) -> str:
        return str(output(self.cli, *arguments, env=self.environment)).strip()

    def add(self, tree: pathlib.Path) -> str:
        return self.run("add", "-Q", "-r", "--name", "dataset", str(tree))

    def read_speed(self, root: str) -> float:
        """GB/s of the whole dataset as a CAR, with the shard files evicted from the page cache."""
        for path in self.daemon.shard_files():
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        url = f"{self.daemon.url}/ipfs/{root}?format=car"
        return float(output("curl", "-fsS", "-o", os.devnull, "-w", "%{speed_download}", url)) / 1e9

    def disk_bytes(self) -> int:
        """The size of the shard and index files, once deletions have stopped."""
        previous = None
        while (paths := sorted(self.daemon.shard_files())) != previous:
            previous = paths
            time.sleep(2)
        return sum(os.path.getsize(path) for path in paths)


def measure(options: argparse.Namespace, tree: pathlib.Path, versioned: Store, fresh: Store) -> Table:
    generator = random.Random(1)
    paths = [tree / str(number // 100) / str(number) for number in range(options.files)]
    roots: list[str] = []
    for version in range(options.versions):
        note(f"version {version + 1}")
        for path in generator.sample(paths, max(1, round(CHURN * len(paths)))) if version else paths:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(generator.randbytes(options.kib << 10))
        roots.append(versioned.add(tree))
    if fresh.add(tree) != roots[-1]:
        raise SystemExit("the newest version and a fresh upload have different roots")

    os.sync()
    table, newest, baseline = Table(), Series(), Series()
    for _ in range(options.runs):
        newest.add(versioned.read_speed(roots[-1]))
        baseline.add(fresh.read_speed(roots[-1]))
    table.add_ratio(f"Read version {options.versions} at 5 % churn", newest, "fresh upload", baseline, minimum=0.7)

    for root in roots[:-1]:
        versioned.run("pin", "rm", "--now", root)
    note(versioned.run("compact", "--all"))
    versioned.run("verify", roots[-1])
    ratio = versioned.disk_bytes() / fresh.disk_bytes()
    table.add_bounded("Disk use of one version after compaction / fresh upload", f"{ratio:.3f}", ratio, 1.05)
    return table


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--daemon", default=release_program("ingestd"), help="path of ingestd")
    parser.add_argument("--cli", default=release_program("ingest-cli"), help="path of ingest-cli")
    parser.add_argument("--directory", help="parent of the temporary directory")
    parser.add_argument("--files", type=positive_integer, default=4000, help="files in the dataset")
    parser.add_argument("--kib", type=positive_integer, default=64, help="size of each file")
    parser.add_argument("--versions", type=positive_integer, default=30, help="versions to upload")
    parser.add_argument("--runs", type=positive_integer, default=5, help="reads of each store")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=options.directory) as name:
        first, second, tree = (pathlib.Path(name, part) for part in ("versioned", "fresh", "tree"))
        first.mkdir()
        second.mkdir()
        with Daemon(options.daemon, first) as versioned, Daemon(options.daemon, second) as fresh:
            table = measure(options, tree, Store(versioned, options.cli, first), Store(fresh, options.cli, second))
        heading = f"{describe_commit()}; {describe_machine(name)}; {options.files:,} files of {options.kib} KiB"
    print(table.text(heading, options.json))
    return int(table.is_missed)


if __name__ == "__main__":
    sys.exit(main())
