"""ext4 in memory, on which the machine's disk does not limit a rate. It needs root and a loop device."""

import contextlib
import tempfile
from collections.abc import Iterator
from pathlib import Path

from harness.subjects import run

PROGRAMS = ("dd", "mkfs.ext4", "mount", "umount")
INODE_COUNT = 200_000
# The journal, the inode tables and the blocks that ext4 reserves.
OVERHEAD_MIB = 256


def available_mib() -> int:
    return int(Path("/proc/meminfo").read_text().split("MemAvailable:")[1].split()[0]) >> 10


@contextlib.contextmanager
def mounted(parent: Path | str, mib: int) -> Iterator[Path]:
    """An empty file system with that much free space, below `parent`.

    The whole image is written in advance. In a virtual machine, the first write to a page can otherwise cost a large
    part of what the measured work does.
    """
    size = mib + OVERHEAD_MIB
    with contextlib.ExitStack() as stack:
        memory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="memory-", dir=parent)))
        run("mount", "-t", "tmpfs", "-o", f"size={size + 1}M", "none", memory)
        stack.callback(run, "umount", "-l", memory)
        image, mount = memory / "image", memory / "disk"
        run("dd", "if=/dev/zero", f"of={image}", "bs=1M", f"count={size}")
        # A discard would release the pages again.
        features = "nodiscard,lazy_itable_init=0,lazy_journal_init=0"
        run("mkfs.ext4", "-qF", "-m0", "-N", INODE_COUNT, "-E", features, image)
        mount.mkdir()
        run("mount", "-o", "loop", image, mount)
        stack.callback(run, "umount", "-l", mount)
        yield mount
