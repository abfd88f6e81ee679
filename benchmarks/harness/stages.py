"""ingestd's CPU time by thread and stage, and the speed that it allows one transfer on a large machine."""

import collections
import re
from collections.abc import Iterable, Sequence

from harness.results import Series, Table
from harness.rig import GIB, Server
from harness.usage import Thread, Usage

LARGE_CORE_COUNT = 32
EVENT_LOOPS, TASKS = "event loops", "Swift tasks"
# Stages that cost less, in s/GiB, get no row. They still count for the ceiling.
SMALLEST_LISTED_COST = 0.01

# For each stage of one daemon, the CPU seconds per GiB of each thread.
Costs = dict[str, list[float]]


def stage_name(thread_name: str) -> str:
    if thread_name.startswith("NIO-"):
        return EVENT_LOOPS
    # Dispatch renames a worker to the last 15 characters of its queue, such as com.apple.root.default-qos.overcommit.
    if thread_name == "DispatchWorker" or "-qos" in thread_name:
        return TASKS
    return re.sub(r"-\d+$", "", thread_name) + " threads"


def stage_costs(threads: Iterable[Thread], byte_count: int) -> Costs:
    costs: Costs = {}
    for thread in threads:
        costs.setdefault(stage_name(thread.name), []).append(thread.cpu_seconds * GIB / byte_count)
    return costs


def serial_costs(costs: Costs, *, tasks_are_serial: bool) -> dict[str, float]:
    """The seconds per GiB that each limit would impose on one daemon with LARGE_CORE_COUNT cores.

    A connection stays on one event loop, so the busiest loop is serial. The busiest thread of a pool says nothing of
    the kind: jobs and Swift tasks move between threads. A worker pool's jobs are independent, so it scales unless it
    has one thread. Swift tasks can be anything from one serial task to independent ones, and the caller assumes one.
    """
    limits = {f"all {LARGE_CORE_COUNT} cores": sum(map(sum, costs.values())) / LARGE_CORE_COUNT}
    for stage, threads in costs.items():
        if stage == EVENT_LOOPS:
            limits["busiest event loop"] = max(threads)
        elif tasks_are_serial if stage == TASKS else len(threads) == 1:
            limits[stage] = sum(threads)
    return limits


class StageProfile:
    """The runs of one operation. The first server is the coordinator, which the client is connected to."""

    def __init__(self, operation: str, servers: Sequence[Server], byte_count: int, usages: Sequence[Usage]) -> None:
        self.operation = operation
        runs = [[stage_costs((thread for thread in usage.threads.values() if thread.process == server.process.pid),
                             byte_count) for server in servers] for usage in usages]
        # For each role and run, the costs of the daemons in that role.
        self.roles = {"daemon": runs} if len(servers) == 1 else {
            "coordinator": [run[:1] for run in runs], "busiest other peer": [run[1:] for run in runs]}

    def add_stages(self, table: Table) -> None:
        for role, runs in self.roles.items():
            daemons = [max(run, key=lambda costs: sum(map(sum, costs.values()))) for run in runs]
            for stage in sorted({stage for costs in daemons for stage in costs}, key=str.lower):
                total, busiest = (Series(combine(costs.get(stage, [0.0])) for costs in daemons)
                                  for combine in (sum, max))
                if total.median >= SMALLEST_LISTED_COST:
                    table.add(f"{self.operation}, {role}: {stage}",
                              f"{total.text('s/GiB')}; busiest thread {busiest.median:.2f}")

    def add_ceiling(self, table: Table) -> None:
        low, high = self._ceiling(tasks_are_serial=True), self._ceiling(tasks_are_serial=False)
        table.add(f"{self.operation}: estimated ceiling on {LARGE_CORE_COUNT} cores",
                  low if low == high else f"{low} to {high}")

    def _ceiling(self, *, tasks_are_serial: bool) -> str:
        limits: dict[str, Series] = collections.defaultdict(Series)
        for role, runs in self.roles.items():
            for run in runs:
                daemons = [serial_costs(costs, tasks_are_serial=tasks_are_serial) for costs in run]
                for limit in {limit for daemon in daemons for limit in daemon}:
                    limits[f"{role}: {limit}"].add(max(daemon.get(limit, 0) for daemon in daemons))
        name, cost = max(limits.items(), key=lambda item: item[1].median)
        return f"{GIB / 1e9 / cost.median:.1f} GB/s ({name})"
