"""Samples of call stacks from perf, with the names of Swift and Go functions."""

import bisect
import collections
import contextlib
import functools
import re
import signal
import struct
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from harness.subjects import run

SAMPLES_PER_SECOND = 999


class Stack(NamedTuple):
    process: int
    thread: str
    # From the leaf outwards. Swift's names are mangled, but contain those of their modules and types.
    frames: tuple[str, ...]


@contextlib.contextmanager
def recording(data: Path) -> Iterator[None]:
    """Samples all processors, because a client starts later."""
    command = ["perf", "record", "-aqgBN", "-e", "cpu-clock", "-F", str(SAMPLES_PER_SECOND), "-o", str(data)]
    with subprocess.Popen(command) as perf:
        try:
            while not (data.exists() and data.stat().st_size):
                if perf.poll() is not None:
                    raise SystemExit("perf cannot record; run this as root")
                time.sleep(0.1)
            time.sleep(0.5)
            yield
        finally:
            perf.send_signal(signal.SIGINT)


@functools.cache
def go_symbols(path: str) -> Callable[[int], str]:
    """Names a file offset of a stripped program of Go 1.18 or later, from the table that its runtime keeps."""
    listed = re.findall(r"(\.\w+) +PROGBITS +(\w+) (\w+)", run("readelf", "-SW", path))
    sections = {name: (int(address, 16), int(offset, 16)) for name, address, offset in listed}
    table = Path(path).read_bytes()[sections[".gopclntab"][1] :]
    count, _, text, names, _, _, _, functions = struct.unpack_from("<8Q", table, 8)
    text -= sections[".text"][0] - sections[".text"][1]
    pairs = struct.unpack_from(f"<{2 * count}I", table, functions)
    starts = pairs[::2]

    def name(offset: int) -> str:
        record = pairs[2 * bisect.bisect(starts, offset - text) - 1]
        start = names + struct.unpack_from("<i", table, functions + record + 4)[0]
        return table[start : table.index(0, start)].decode()

    return name


def read_seconds(data: Path) -> dict[Stack, float]:
    """The CPU time of each stack."""
    script = ["perf", "script", "-i", data, "--no-inline", "--no-demangle", "-F"]
    chains = re.split(r"\n\n+", run(*script, "comm,pid,ip,sym,dso", "--max-stack", "64"))
    # perf drops the whole chain where assembly code uses the frame pointer for data.
    leaves = re.split(r"\n\n+", run(*script, "ip,sym,dso", "--max-stack", "1"))
    seconds: dict[Stack, float] = collections.defaultdict(float)
    for chain, leaf in zip(chains, leaves, strict=True):
        if not chain.strip():
            continue
        head, *lines = chain.strip().split("\n")
        thread, process = head.rsplit(None, 1)
        frames = tuple(
            go_symbols(file)(int(address, 16)) if file.endswith("/minio") else symbol
            for address, symbol, file in re.findall(r"^\s*(\w+) (.*) \((.*)\)$", "\n".join(lines) or leaf, re.M)
        )
        seconds[Stack(int(process), thread, frames)] += 1 / SAMPLES_PER_SECOND
    return seconds
