"""ingestd's CPU time by thread and stage."""

import re
from collections.abc import Iterable, Sequence

from harness.results import Series, Table
from harness.rig import GIB, Server
from harness.usage import Thread, Usage

# Stages that cost less, in s/GiB, get no row.
SMALLEST_LISTED_COST = 0.01

# For each stage of one daemon, the CPU seconds per GiB of each thread.
Costs = dict[str, list[float]]


def stage_name(thread_name: str) -> str:
    if thread_name.startswith("NIO-"):
        return "event loops"
    # Dispatch renames a worker to the last 15 characters of its queue, such as com.apple.root.default-qos.overcommit.
    if thread_name == "DispatchWorker" or "-qos" in thread_name:
        return "Swift tasks"
    return re.sub(r"-\d+$", "", thread_name) + " threads"


def stage_costs(threads: Iterable[Thread], byte_count: int) -> Costs:
    costs: Costs = {}
    for thread in threads:
        costs.setdefault(stage_name(thread.name), []).append(thread.cpu_seconds * GIB / byte_count)
    return costs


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
