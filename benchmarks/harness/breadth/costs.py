"""The time, CPU time and counters that a job takes from its client and servers."""

import re
import resource
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness.rig import MIB, Server, http

Job = Callable[[], Any]


@dataclass
class Cost:
    wall: float
    cpu: float
    counts: list[float]


class Service:
    """The processes of ingestd or of MinIO, with their children."""

    def __init__(self, servers: list[Server], has_metrics: bool = False, shares_log: bool = False) -> None:
        self.servers, self.has_metrics, self.shares_log, self.idle_rate = servers, has_metrics, shares_log, 0.0
        self.pids = [server.process.pid for server in servers]
        self.pids += [
            int(pid)
            for parent in self.pids
            for task in Path(f"/proc/{parent}/task").glob("*/children")
            for pid in task.read_text().split()
        ]

    def cpu(self) -> float:
        # The clock of clock_getcpuclockid(3) is finer than the ticks in /proc.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids)

    def rate(self, seconds: float) -> float:
        before, start = self.cpu(), time.monotonic()
        time.sleep(seconds)
        return (self.cpu() - before) / (time.monotonic() - start)

    def settle(self) -> None:
        """Waits for up to 10 s until background work has ended."""
        for _ in range(50 * bool(self.pids)):
            if self.rate(0.2) < self.idle_rate + 0.03:
                return

    def counts(self) -> list[float]:
        """Requests, log commands, syncs, and MiB read from shards."""
        pages = [http(f"{server.url}/metrics")[1].decode() for server in self.servers if self.has_metrics]

        def values(name: str) -> list[float]:
            return [
                float(value)
                for page in pages
                for value in re.findall(rf"^ingestd_{name}(?:{{(?![^}}]*metrics).*}})? (\S+)$", page, re.M)
            ]

        return [
            sum(values("http_requests_total")),
            (max if self.shares_log else sum)(values("log_applied_index") or [0]),
            sum(values("fsync_duration_seconds_count")),
            sum(values("shard_read_bytes_total")) / MIB,
        ]

    def measure(self, job: Job, writes: bool) -> tuple[Cost, Any]:
        def client() -> float:
            children = resource.getrusage(resource.RUSAGE_CHILDREN)
            return time.process_time() + children.ru_utime + children.ru_stime

        counts = self.counts()
        servers, own, start = self.cpu(), client(), time.monotonic()
        result = job()
        wall, own = time.monotonic() - start, client() - own
        if writes:
            self.settle()
        servers = max(0, self.cpu() - servers - self.idle_rate * (time.monotonic() - start))
        return Cost(wall, own + servers, [after - before for before, after in zip(counts, self.counts())]), result
