"""Measures one run of a workload, and the background work that follows it."""

import contextlib
import dataclasses
import os
import time
from collections.abc import Sequence
from typing import NamedTuple

from harness import link_load
from harness.reference.installation import Ingestd, Installation
from harness.reference.workloads import Workload
from harness.s3 import System
from harness.service import note
from harness.usage import Usage, read_usage

IDLE_SECONDS = 10


class Sample(NamedTuple):
    seconds: float
    # Of the servers, until the client has finished.
    usage: Usage
    # The remaining fields include background work. The idle rate is subtracted from it.
    later_cpu_seconds: float
    written_bytes: float
    # By server, and empty on loopback.
    sent_bytes: Sequence[int] = ()


class IdleRate(NamedTuple):
    """What a system consumes in a second without requests."""

    cpu_seconds: float = 0
    written_bytes: float = 0


@dataclasses.dataclass
class Meter:
    waits_for_background_work: bool
    # The rate of the links, unless the servers are on loopback.
    mbit: int | None
    traces: bool
    _idle_rates: dict[str, IdleRate] = dataclasses.field(default_factory=dict)

    def measure_idle_rates(self, systems: Sequence[System]) -> None:
        if not self.waits_for_background_work:
            return
        self.settle(systems)
        before = [read_usage(system.servers) for system in systems]
        time.sleep(IDLE_SECONDS)
        for system, earlier in zip(systems, before, strict=True):
            used = read_usage(system.servers).since(earlier)
            self._idle_rates[system.name] = IdleRate(used.cpu_seconds / IDLE_SECONDS, used.written_bytes / IDLE_SECONDS)

    def settle(self, systems: Sequence[System]) -> None:
        for system in systems if self.waits_for_background_work else ():
            system.settle()
        os.sync()

    def measure(self, workload: Workload, installation: Installation, dataset: str) -> Sample:
        system = installation.system
        before, sent_before = read_usage(system.servers), self._sent_bytes(system)
        with self._trace(workload, system):
            start = time.monotonic()
            workload.run(installation, dataset)
            end = time.monotonic()
        done = read_usage(system.servers)
        if self.waits_for_background_work and isinstance(installation, Ingestd):
            time.sleep(workload.delay)
        self.settle([system])
        during, later = done.since(before), read_usage(system.servers).since(done)
        waited, idle = time.monotonic() - end, self._idle_rates.get(system.name, IdleRate())
        later_cpu = max(0, later.cpu_seconds - idle.cpu_seconds * waited)
        written = during.written_bytes + max(0, later.written_bytes - idle.written_bytes * waited)
        sent = [new - old for old, new in zip(sent_before, self._sent_bytes(system), strict=True)]
        seconds = end - start
        note(f"{system.name}, {workload.title}: {seconds:.2f} s, {during.cpu_seconds:.2f} + {later_cpu:.2f} s of CPU")
        return Sample(seconds, during, later_cpu, written, sent)

    def _sent_bytes(self, system: System) -> list[int]:
        return [link_load.read_counters(server.process.pid).sent for server in system.servers] if self.mbit else []

    def _trace(self, workload: Workload, system: System) -> contextlib.AbstractContextManager[None]:
        if not (self.traces and self.mbit):
            return contextlib.nullcontext()
        servers = {f"server {number}": server.process.pid for number, server in enumerate(system.servers)}
        title = f"{system.name}, {workload.title}"
        return link_load.traced(title, {"client": os.getpid()} | servers, self.mbit, workload.amount)
