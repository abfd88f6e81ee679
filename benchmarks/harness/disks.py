"""ext4 file systems on modelled hard disks; hard_disk.c has the model. They need root, FUSE and loop devices."""
from __future__ import annotations

import contextlib
import os
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from harness.rig import Rig, wait_for
from harness.subjects import run

MODEL_SOURCE = Path(__file__).with_name("hard_disk.c")
PROGRAMS = ("cc", "pkg-config", "losetup", "mkfs.ext4", "mount", "umount")


class Disk(NamedTuple):
    mount: Path
    statistics: Path

    @property
    def directory(self) -> Path:
        """What ingestd gets as a disk."""
        return self.mount / "ingestd"

    def files(self) -> list[Path]:
        return [path for path in self.mount.rglob("*") if path.is_file()]

    def evict(self) -> None:
        """Removes its files from the page cache."""
        for path in self.files():
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:  # It may be a temporary file.
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class Traffic(NamedTuple):
    """What some disks have transferred since they were created, or between two readings."""

    read_bytes: int
    written_bytes: int
    flushes: int

    @staticmethod
    def of(disks: Sequence[Disk]) -> Traffic:
        # The fields are described in Documentation/block/stat.rst of Linux.
        rows = [[int(field) for field in disk.statistics.read_text().split()] for disk in disks]
        return Traffic(*(unit * sum(row[field] for row in rows) for field, unit in ((2, 512), (6, 512), (15, 1))))

    def since(self, earlier: Traffic) -> Traffic:
        return Traffic(*(new - old for new, old in zip(self, earlier)))


@contextlib.contextmanager
def hard_disks(rig: Rig, count: int, megabytes_per_second: int = 150, mib: int | None = None) -> Iterator[list[Disk]]:
    """Mounts empty disks, whose contents are kept in memory. The rig's servers are killed before they are unmounted.

    `mib` is their size, and that memory is allocated in advance. In a virtual machine, the first write to a page can
    otherwise take as long as the modelled transfer.
    """
    program = rig.dir / "hard_disk"
    if not program.exists():
        run("cc", "-O2", MODEL_SOURCE, "-o", program, *run("pkg-config", "--cflags", "--libs", "fuse3").split())
    with contextlib.ExitStack() as stack:
        disks = [_mount(stack, program, megabytes_per_second, mib) for _ in range(count)]
        try:
            yield disks
        finally:
            for server in rig.servers:
                server.kill()


def _mount(stack: contextlib.ExitStack, program: Path, megabytes_per_second: int, mib: int | None) -> Disk:
    mount = Path(tempfile.mkdtemp(prefix="disk-", dir=program.parent))
    backing = stack.enter_context(tempfile.NamedTemporaryFile(prefix="disk-", dir="/dev/shm"))  # noqa: SIM115
    backing.truncate((mib or 8192) << 20)
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", backing.name)
    if mib:
        os.posix_fallocate(backing.fileno(), 0, mib << 20)
    file = mount.with_suffix(".model")
    file.touch()
    stack.callback(subprocess.Popen([program, backing.name, file, str(megabytes_per_second)]).wait)
    wait_for(lambda: file.stat().st_size, "the modelled disk", 10)
    stack.callback(run, "umount", "-l", file)
    device = Path(run("losetup", "--find", "--show", "--direct-io=on", file).strip())
    stack.callback(run, "losetup", "--detach", device)
    block = Path("/sys/block") / device.name
    (block / "queue/scheduler").write_text("mq-deadline")
    (block / "queue/rotational").write_text("1")
    run("mount", "-o", "noatime", device, mount)
    stack.callback(run, "umount", "-l", mount)
    disk = Disk(mount, block / "stat")
    disk.directory.mkdir()
    return disk
