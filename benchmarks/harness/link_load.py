"""The bytes that limited links carry, in total and over time."""

import contextlib
import itertools
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from harness.network import DEVICE
from harness.service import note

BYTES_PER_MBIT = 125_000
TRACE_SECONDS = 0.25


class Counters(NamedTuple):
    """The bytes of one machine's link, with the headers and retransmissions of TCP."""

    received: int
    sent: int


class Reading(NamedTuple):
    time: float
    links: list[Counters]


def read_counters(process: int) -> Counters:
    """Those of the machine on which that process runs."""
    rows = (line.partition(":") for line in Path(f"/proc/{process}/net/dev").read_text().splitlines())
    fields = next(values.split() for device, _, values in rows if device.strip() == DEVICE)
    return Counters(int(fields[0]), int(fields[8]))


@contextlib.contextmanager
def traced(title: str, processes: dict[str, int], mbit: int, content_bytes: int) -> Iterator[None]:
    """Prints the load of the links afterwards. `processes` has a process on each machine, by the machine's name."""
    done = threading.Event()

    def read() -> Reading:
        return Reading(time.monotonic(), [read_counters(process) for process in processes.values()])

    def sample() -> None:
        while not done.wait(TRACE_SECONDS):
            readings.append(read())

    readings, sampler = [read()], threading.Thread(target=sample)
    sampler.start()
    try:
        yield
    finally:
        done.set()
        sampler.join()
    readings.append(read())
    note("\n".join([f"{title}:", *trace_lines(list(processes), readings, mbit, content_bytes)]))


def trace_lines(names: Sequence[str], readings: Sequence[Reading], mbit: int, content_bytes: int) -> Iterator[str]:
    """For each link and direction, a digit per interval with the load in tenths, and the bytes per byte of content."""
    capacities = [(new.time - old.time) * mbit * BYTES_PER_MBIT for old, new in itertools.pairwise(readings)]
    for link, name in enumerate(names):
        for column, direction in enumerate(("in", "out")):
            totals = [reading.links[link][column] for reading in readings]
            loads = ((new - old) / capacity for (old, new), capacity in zip(itertools.pairwise(totals), capacities))
            digits = "".join(str(min(9, int(10 * load))) for load in loads)
            yield f"  {name:8} {direction:3} {digits} {(totals[-1] - totals[0]) / content_bytes:.2f}"
