#!/usr/bin/env python3
"""Measures what edits cost as datasets, histories and the number of writers grow. Exits 1 if a target is missed."""

import argparse
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import index_memory
from results import Series, Table
from rig import BIN, GIB, MIB, Link, Rig, Server, disk_bytes
from service import describe_commit, describe_machine, note, output, positive_integer

PROFILE = "profile=unixfs-v1-2025"
MEMORY_LIMIT_MIB = 256


class Usage(NamedTuple):
    seconds: float
    cpu_seconds: float
    peak_mib: int


class Command:
    """A running ingest-cli whose resources are measured."""

    def __init__(self, rig: Rig, port: int, *arguments: object) -> None:
        self.words = [str(word) for word in arguments]
        self.start = time.monotonic()
        self.process = subprocess.Popen(
            [rig.bin / "ingest-cli", *self.words], stdout=subprocess.DEVNULL, env=rig.environment(port))

    def wait(self) -> Usage:
        _, status, usage = os.wait4(self.process.pid, 0)
        self.process.returncode = os.waitstatus_to_exitcode(status)
        if self.process.returncode:
            raise SystemExit(f"ingest-cli {' '.join(self.words)}: exit {self.process.returncode}")
        return Usage(time.monotonic() - self.start, usage.ru_utime + usage.ru_stime, usage.ru_maxrss >> 10)


def form(files: Iterable[tuple[str, bytes]]) -> Iterator[bytes]:
    for path, content in files:
        head = f'--b\r\nContent-Disposition: form-data; name="file"; filename="{path.replace("/", "%2F")}"\r\n\r\n'
        yield head.encode() + content + b"\r\n"
    yield b"--b--\r\n"


def post(daemon: Server, query: str, body: Iterable[bytes]) -> str:
    """Adds a generated form, which needs no files on disk. Returns the root."""
    headers = {"Content-Type": "multipart/form-data; boundary=b"}
    request = urllib.request.Request(f"{daemon.url}/add?{query}", body, headers)
    last = b"{}"
    with urllib.request.urlopen(request, timeout=3600) as response:
        for line in response:
            last = line
    if not (root := json.loads(last).get("cid")):
        raise SystemExit(f"the add failed: {last.decode()}")
    return str(root)


def grow_tree(tree: Path, numbers: range) -> None:
    """Adds files of 200 bytes, 100 to a directory."""
    for number in numbers:
        if number % 100 == 0 or number == numbers.start:
            folder = f"{tree}/a{number // 5000:03}/b{number // 100:05}"
            os.makedirs(folder, exist_ok=True)
        file = os.open(f"{folder}/f{number:07}", os.O_WRONLY | os.O_CREAT, 0o644)
        os.write(file, b"%0200d" % number)
        os.close(file)
    time.sleep(0.2)  # The hash cache distrusts files that have only just changed.


def settled_bytes(daemon: Server) -> int:
    """The size of the shard and index files, once their names have not changed for a second."""
    previous = None
    while (names := sorted(os.listdir(daemon.data / "shards"))) != previous:
        previous = names
        time.sleep(1)
    return disk_bytes(daemon.data / "shards")


def add_growth(table: Table, name: str, result: float, baseline: float, unit: str, maximum: float | None) -> None:
    ratio = result / baseline
    table.add_bounded(name, f"{result:,.2f} / {baseline:,.2f} {unit} = {ratio:.2f}", ratio, maximum)


def add_peak(table: Table, name: str, mib: int) -> None:
    table.add_bounded(f"{name}: peak memory", f"{mib} MiB", mib, MEMORY_LIMIT_MIB)


def small_change(rig: Rig, options: argparse.Namespace, table: Table) -> None:
    """`add` of a tree with one new 4 KiB file, for FILES and for ten times as many."""
    tree, costs = rig.dir / "tree", []
    for numbers in range(options.files), range(options.files, 10 * options.files):
        note(f"{numbers.stop:,} files")
        grow_tree(tree, numbers)
        daemon = rig.solo(f"solo{numbers.stop}")
        link = Link(daemon.port)
        rig.cli(daemon.port, "add", "-Q", "-n", "set", tree)
        new = max(max(tree.iterdir()).iterdir()) / "new"
        new.write_bytes(os.urandom(4096))
        stored, cpu = settled_bytes(daemon), daemon.cpu_seconds()
        client = Command(rig, link.port, "add", "-Q", "-n", "set", tree).wait()
        # Less CPU time is within the resolution of the kernel's counter.
        cpu = max(daemon.cpu_seconds() - cpu, 0.05)
        costs.append(((settled_bytes(daemon) - stored) / 1024, sum(link.carried) / 1024, cpu))
        add_peak(table, f"{numbers.stop:,} files, client", client.peak_mib)
        add_peak(table, f"{numbers.stop:,} files, daemon", daemon.peak_mib())
        new.unlink()
        daemon.kill(signal.SIGTERM)
    for (name, unit), small, large in zip((("stored", "KiB"), ("transferred", "KiB"), ("daemon CPU", "s")), *costs):
        add_growth(table, f"Ten times the files: {name}", large, small, unit, 2)


def put(rig: Rig, options: argparse.Namespace, table: Table) -> None:
    """`put` of one 4 KiB file into a small and a large dataset."""
    daemons = [rig.solo("small"), rig.solo("large")]
    for daemon, files in zip(daemons, (options.baseline, options.files)):
        note(f"{files:,} files")
        post(daemon, f"name=set&{PROFILE}", index_memory.form(files))
    file, times, stored, peak = rig.dir / "new", [Series(), Series()], [], 0
    for run in range(options.runs):
        before = settled_bytes(daemons[1])
        for daemon, series in zip(daemons, times):
            file.write_bytes(os.urandom(4096))
            usage = Command(rig, daemon.port, "put", file, f"set/d00000/new{run}").wait()
            series.add(1000 * usage.seconds)
            peak = max(peak, usage.peak_mib)
        stored.append((settled_bytes(daemons[1]) - before) / MIB)
    name = f"One file into {options.files:,}"
    table.add_bounded(f"{name}: most stored", f"{max(stored):.3f} MiB", max(stored), 1)
    add_growth(table, f"{name} / into {options.baseline:,}: median", times[1].median, times[0].median, "ms", 2)
    add_growth(table, f"{name} / into {options.baseline:,}: first", times[1].values[0], times[0].values[0], "ms", None)
    add_peak(table, f"{name}, client", peak)
    add_peak(table, f"{name}, daemon", daemons[1].peak_mib())


def memory(rig: Rig, options: argparse.Namespace, table: Table) -> None:
    """Peak memory while a tree of many files is put into a draft, committed and copied."""
    tree, daemon = rig.dir / "tree", rig.solo()
    grow_tree(tree, range(options.files))
    for name, words in (
            ("put --draft", ["put", "-Q", "--draft", "d", tree, "set/tree"]), ("commit", ["commit", "set"]),
            ("put again", ["put", "-Q", tree, "set/tree"]), ("cp", ["cp", "set/tree", "other/tree"])):
        usage = Command(rig, daemon.port, *words).wait()
        add_peak(table, f"{options.files:,} files, {name} ({usage.seconds:.1f} s), client", usage.peak_mib)
        add_peak(table, f"{options.files:,} files, {name}, daemon so far", daemon.peak_mib())


def read_speed(daemon: Server, root: str) -> float:
    url = f"{daemon.url}/ipfs/{root}?format=car"
    return float(output("curl", "-fsS", "-o", os.devnull, "-w", "%{speed_download}", url)) / 1e9


def resident_mib(daemon: Server) -> float:
    return int(Path(f"/proc/{daemon.process.pid}/status").read_text().split("VmRSS:")[1].split()[0]) / 1024


def versions(rig: Rig, options: argparse.Namespace, table: Table) -> None:
    """Many one-file versions of a dataset with one file in each shard."""
    size, generator = options.kib << 10, random.Random(1)
    paths = [f"{number // 2500}/{number // 50 % 50}/{number}" for number in range(options.shards)]
    seeds = {path: path for path in paths}
    query = f"name=set&{PROFILE}&shard-size={size * 3 // 2}"

    def add_all(daemon: Server) -> str:
        return post(daemon, query, form((f"set/{path}", random.Random(seeds[path]).randbytes(size)) for path in paths))

    daemon = rig.solo()
    first = newest = add_all(daemon)
    read_speed(daemon, first)
    settled_bytes(daemon)
    before, start = resident_mib(daemon), time.monotonic()
    for version in range(options.versions):
        if version % 100 == 0:
            note(f"version {version + 2}")
        path = generator.choice(paths)
        seeds[path] = str(version)
        newest = post(daemon, f"name=set&target={path}", form([("f", random.Random(seeds[path]).randbytes(size))]))
    table.add("One version", f"{1000 * (time.monotonic() - start) / options.versions:.1f} ms")
    settled_bytes(daemon)
    growth = resident_mib(daemon) - before
    table.add_bounded(f"Memory growth after {options.versions:,} versions of {options.shards:,} shards",
                      f"{growth:.1f} MiB", growth, 20)
    speeds = Series(), Series()
    for _ in range(options.runs):
        for series, root in zip(speeds, (newest, first)):
            series.add(read_speed(daemon, root))
    table.add_ratio("Read of the newest version", speeds[0], "first version", speeds[1], minimum=0.8)

    rig.cli(daemon.port, "prune", "set", "--keep-last", 1, "--now")
    note(rig.cli(daemon.port, "compact", "--all"))
    read_speed(daemon, newest)
    fresh = rig.solo("fresh")
    if add_all(fresh) != newest:
        raise SystemExit("the newest version and a fresh upload have different roots")
    add_growth(table, "Disk use after prune and compaction / fresh upload",
               settled_bytes(daemon) / MIB, settled_bytes(fresh) / MIB, "MiB", 1.05)


def writers(rig: Rig, options: argparse.Namespace, table: Table) -> None:
    """Rate-limited writers that share a draft through three peers, against one writer and a plain add."""
    peers, tree = rig.cluster(3), rig.dir / "tree"
    parts = [tree / f"part{number}" for number in range(options.writers)]
    replicas = ["--rmin", options.replicas, "--rmax", options.replicas]
    limit = options.limit_kib << 10

    def measure(name: str, commands: list[list[object]], commits: bool) -> tuple[float, float, float]:
        """Seconds, and CPU seconds per GiB of the daemons and of the clients, for new data."""
        note(name)
        shutil.rmtree(tree, ignore_errors=True)
        for part in parts:
            part.mkdir(parents=True)
            for number in range(4):
                (part / str(number)).write_bytes(os.urandom(options.mib * MIB // (4 * len(parts))))
        cpu, start = sum(peer.cpu_seconds() for peer in peers), time.monotonic()
        running = [
            Command(rig, peers[number % 3].port, *words, "-Q", *replicas) for number, words in enumerate(commands)]
        usages = [command.wait() for command in running]
        if commits:
            usages.append(Command(rig, peers[0].port, "commit", name).wait())
        seconds, cpu = time.monotonic() - start, sum(peer.cpu_seconds() for peer in peers) - cpu
        if rig.cli(peers[1].port, "add", "-Q", "--only-hash", tree) not in rig.cli(peers[1].port, "versions", name):
            raise SystemExit(f"the root of {name} is not that of its source")
        gib = options.mib * MIB / GIB
        return seconds, cpu / gib, sum(usage.cpu_seconds for usage in usages) / gib

    draft: list[object] = ["put", "--draft", "d", "--limit-upload", limit]
    # The plain add has the rate of all writers, so that both include as much of the peers' idle work.
    plain = measure("plain", [["add", "-n", "plain", "--limit-upload", limit * len(parts), tree]], False)
    many = measure("many", [[*draft, part, "many/"] for part in parts], True)
    one = measure("one", [[*draft, tree, "one"]], True)
    add_growth(table, f"{len(parts)} writers / one writer", many[0], one[0], "s", 1.6 / len(parts))
    add_growth(table, "CPU of the daemons / plain add", many[1], plain[1], "s/GiB", 1.2)
    add_growth(table, "CPU of daemons and clients / plain add", sum(many[1:]), sum(plain[1:]), "s/GiB", 1.2)


SIZES = {
    small_change: {"files": 100_000},
    put: {"files": 1_000_000, "baseline": 10_000, "runs": 5},
    memory: {"files": 1_000_000},
    versions: {"shards": 20_000, "versions": 1_000, "kib": 8, "runs": 3},
    writers: {"mib": 2048, "writers": 8, "limit-kib": 12288, "replicas": 2},
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(required=True)
    for measure, sizes in SIZES.items():
        command = commands.add_parser(
            measure.__name__.replace("_", "-"), help=measure.__doc__, description=measure.__doc__)
        command.set_defaults(measure=measure)
        command.add_argument("--bin", default=BIN, help="directory with ingestd and ingest-cli")
        command.add_argument("--directory", help="where to put temporary data; /dev/shm shortens the set-up")
        command.add_argument("--json", action="store_true", help="print JSON instead of a table")
        for name, default in sizes.items():
            command.add_argument(f"--{name}", type=positive_integer, default=default, help="default: %(default)s")
    options, table = parser.parse_args(), Table()
    with Rig(options.bin, options.directory) as rig:
        options.measure(rig, options, table)
        heading = f"{describe_commit()}; {describe_machine(str(rig.dir))}"
    print(table.text(heading, options.json))
    return int(table.is_missed)


if __name__ == "__main__":
    sys.exit(main())
