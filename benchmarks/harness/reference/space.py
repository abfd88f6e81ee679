"""The memory that a run with --in-memory needs, in MiB."""

from collections.abc import Sequence

from harness.reference.installation import DISK_COUNT
from harness.reference.workloads import IMPORT_FILE_BYTES, IMPORT_FILE_COUNT, LARGE_TRANSFERS
from harness.rig import MIB

# ingestd's default of storage.headroom.
HEADROOM = 1024
# The databases and the preallocated etcd logs of three servers.
METADATA_PER_SYSTEM = 600
# The resident memory of three servers and their client.
PROCESSES_PER_SYSTEM = 2048


def disk_capacity(mib: int) -> int:
    """Smaller than on a real disk, because the image must have it free. A disk holds an eighth of the content."""
    return max(1024, mib // 4)


def image(mib: int, names: Sequence[str], system_count: int) -> int:
    """Holds one group of workloads at a time."""
    content = mib if set(names) <= set(LARGE_TRANSFERS) else max(mib, IMPORT_FILE_COUNT * IMPORT_FILE_BYTES // MIB)
    stored = system_count * (content * 3 // 2 + METADATA_PER_SYSTEM)
    # The source, and either a spool or a download.
    transient = 2 * content
    # A disk's capacity is only constant while the free space covers all disks of its server.
    free = DISK_COUNT * disk_capacity(mib) + HEADROOM
    return stored + transient + free


def total(mib: int, names: Sequence[str], system_count: int) -> int:
    return image(mib, names, system_count) + system_count * PROCESSES_PER_SYSTEM
