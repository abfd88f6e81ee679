"""What servers and their child processes consume, read from /proc."""
from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from harness.rig import Server


class Thread(NamedTuple):
    process: int
    name: str
    cpu_seconds: float
    context_switches: int


class Usage(NamedTuple):
    """Counters since the processes started, or between two readings.

    CPU time, page faults and written bytes include threads that have exited. `threads` and the context switches do not.
    """

    cpu_seconds: float
    page_faults: int
    threads: dict[int, Thread]
    written_bytes: int = 0

    @property
    def context_switches(self) -> int:
        return sum(thread.context_switches for thread in self.threads.values())

    def since(self, earlier: Usage) -> Usage:
        threads = dict(self.threads)
        for number in threads.keys() & earlier.threads.keys():
            new, old = threads[number], earlier.threads[number]
            threads[number] = new._replace(cpu_seconds=new.cpu_seconds - old.cpu_seconds,
                                           context_switches=new.context_switches - old.context_switches)
        return Usage(self.cpu_seconds - earlier.cpu_seconds, self.page_faults - earlier.page_faults, threads,
                     self.written_bytes - earlier.written_bytes)


def read_usage(servers: Sequence[Server]) -> Usage:
    leaders = {server.process.pid for server in servers}
    ticks, faults, written, threads = 0, 0, 0, {}
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has exited.
            # The fields after the name, as in proc_pid_stat(5).
            fields = (process / "stat").read_text(errors="replace").rpartition(")")[2].split()
            parent, session, minor, major, user, system = (int(fields[index]) for index in (1, 3, 7, 9, 11, 12))
            if parent in leaders or session in leaders:
                ticks += user + system
                faults += minor + major
                written += _read_written_bytes(process)
                threads.update(_read_threads(process))
    return Usage(ticks / os.sysconf("SC_CLK_TCK"), faults, threads, written)


def _read_written_bytes(process: Path) -> int:
    """What the process has sent to block devices, or has left in the page cache for them. See proc_pid_io(5)."""
    try:
        counters = dict(line.split(": ") for line in (process / "io").read_text().splitlines())
    except PermissionError:  # It is a zombie, which only root may read.
        return 0
    return int(counters["write_bytes"]) - int(counters["cancelled_write_bytes"])


def _read_threads(process: Path) -> dict[int, Thread]:
    threads = {}
    for task in (process / "task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has exited.
            status = (task / "status").read_text(errors="replace")
            name = status.partition("\n")[0].removeprefix("Name:\t")
            nanoseconds = int((task / "schedstat").read_text().split()[0])
            switches = sum(map(int, re.findall(r"voluntary_ctxt_switches:\s*(\d+)", status)))
            threads[int(task.name)] = Thread(int(process.name), name, nanoseconds / 1e9, switches)
    return threads
