"""What the clients do in each round, and the content that they do it with."""

import dataclasses
import filecmp
import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from harness import s3, subjects
from harness.reference import clients
from harness.reference.installation import SERVER_COUNT, Installation
from harness.rig import MIB, make_tree
from harness.setups import InputFile

MAXIMUM_PART_COUNT, LARGE_FILE_COUNT = 32, 16
IMPORT_FILE_COUNT, IMPORT_FILE_BYTES = 512, 512 << 10
# ingestd joins small shards after 15 to 20 seconds without a change.
JOIN_SECONDS = 25

# These fill a limited link. The others are bound by latency, or their content does not pass the client's link.
LARGE_TRANSFERS = ("upload", "read", "add", "get", "parts", "spread-parts")
NAMES = (*LARGE_TRANSFERS, "one-writer", "many-writers", "import")
# The workloads that read, and those whose data they need.
WRITERS = {"read": "upload", "get": "add"}

# Takes the name of a dataset or bucket.
Step = Callable[[Installation, str], object]


class Workload(NamedTuple):
    name: str
    title: str
    run: Step
    # Bytes or objects.
    amount: int
    is_bytes: bool = True
    # The servers that receive the client's requests.
    nodes: range = range(1)
    # The seconds until all of ingestd's background work has begun.
    delay: float = 2
    # Follows each run, and is not measured.
    check: Step = lambda installation, dataset: None

    @property
    def is_read(self) -> bool:
        return self.name in WRITERS


class Group(NamedTuple):
    """A workload that writes a dataset, and those that read it."""

    workloads: list[Workload]
    # Makes new content for a round, because ingestd stores equal shards once.
    prepare: Callable[[int], object] = lambda number: None
    # Whether S3 requests write the dataset, so that ingestd needs a bucket too.
    needs_bucket: bool = False
    # Reads this build's dataset back after the workloads of the last round.
    verify: Step = lambda installation, dataset: None


class Workloads:
    """All files of the clients are in `directory`, from which ingestd must be allowed to import."""

    def __init__(self, directory: Path, mib: int) -> None:
        self._directory, self._mib = directory, mib
        self._source, self._copy = directory / "source", directory / "copy"
        directory.mkdir()

    def groups(self, names: list[str]) -> list[Group]:
        """The workloads of those names, in the order of `NAMES`."""
        groups = [
            self._file(),
            self._directory_of_large_files(),
            self._parts("parts", "8 MiB parts, one endpoint", 1),
            self._parts("spread-parts", "8 MiB parts, three endpoints", SERVER_COUNT),
            self._small_writes("one-writer", "16 KiB PUTs, one writer", 1, 100),
            self._small_writes("many-writers", "16 KiB PUTs, 32 writers", 32, 1000),
            self._import(),
        ]
        selected = (group._replace(workloads=[w for w in group.workloads if w.name in names]) for group in groups)
        return [group for group in selected if group.workloads]

    def remove_files(self) -> None:
        shutil.rmtree(self._directory)
        self._directory.mkdir()

    def _file(self) -> Group:
        size = self._mib * MIB

        def upload(installation: Installation, dataset: str) -> None:
            installation.upload(self._source, dataset)

        def read(installation: Installation, dataset: str) -> None:
            system = installation.system
            count = int(clients.curl(system, 1, f"{dataset}/file", "-o", os.devnull, "-w", "%{size_download}"))
            if count != size:
                raise SystemExit(f"{system.name} returned {count} of {size} bytes")

        workloads = [
            Workload("upload", "Upload", upload, size),
            Workload("read", "First read", read, size, nodes=range(1, 2)),
        ]
        return Group(workloads, lambda _: InputFile(self._source, self._mib), verify=self._verify_file)

    def _verify_file(self, installation: Installation, dataset: str) -> None:
        clients.curl(installation.system, 2, f"{dataset}/file", "-o", str(self._copy))
        if not filecmp.cmp(self._copy, self._source, shallow=False):
            raise SystemExit("the last download differs from its upload")

    def _directory_of_large_files(self) -> Group:
        size = self._mib * MIB // LARGE_FILE_COUNT

        def add(installation: Installation, dataset: str) -> None:
            installation.add(self._source, dataset)

        def get(installation: Installation, dataset: str) -> None:
            installation.get(dataset, self._copy)

        def compare_and_remove(_installation: Installation, _dataset: str) -> None:
            subjects.run("diff", "-r", self._source, self._copy)
            shutil.rmtree(self._copy)

        workloads = [
            Workload("add", "Add of a directory", add, size * LARGE_FILE_COUNT),
            Workload("get", "Get of a directory", get, size * LARGE_FILE_COUNT, check=compare_and_remove),
        ]
        return Group(workloads, lambda number: make_tree(self._source, LARGE_FILE_COUNT, size, size, 1000 + number))

    def _parts(self, name: str, title: str, endpoints: int) -> Group:
        count = max(1, min(MAXIMUM_PART_COUNT, self._mib * MIB // s3.PART_BYTES))
        parts: list[bytes] = []

        def prepare(_: int) -> None:
            parts[:] = (os.urandom(s3.PART_BYTES) for _ in range(count))

        def run(installation: Installation, bucket: str) -> None:
            used = dataclasses.replace(installation.system, ports=installation.system.ports[:endpoints])
            s3.upload_parts(used, f"/{bucket}/file", parts)

        workload = Workload(name, title, run, count * s3.PART_BYTES, nodes=range(endpoints), delay=JOIN_SECONDS)
        return Group([workload], prepare, needs_bucket=True)

    def _small_writes(self, name: str, title: str, writers: int, count: int) -> Group:
        def run(installation: Installation, bucket: str) -> None:
            s3.put_small(installation.system, bucket, range(count), writers)

        nodes = range(min(writers, SERVER_COUNT))
        return Group([Workload(name, title, run, count, is_bytes=False, nodes=nodes)], needs_bucket=True)

    def _import(self) -> Group:
        def prepare(number: int) -> None:
            make_tree(self._source, IMPORT_FILE_COUNT, IMPORT_FILE_BYTES, IMPORT_FILE_BYTES, number)

        def run(installation: Installation, dataset: str) -> None:
            installation.import_tree(self._source, dataset)

        return Group([Workload("import", "Import of a directory", run, IMPORT_FILE_COUNT * IMPORT_FILE_BYTES)], prepare)
