"""The rows that compare the samples of a workload."""

import statistics
from collections.abc import Callable, Sequence
from typing import NamedTuple

from harness.link_load import BYTES_PER_MBIT
from harness.reference import targets
from harness.reference.samples import Sample
from harness.reference.workloads import Workload
from harness.results import Series, Table
from harness.rig import GIB, RELEASE

# The names of the systems. The baseline is the latest release, or the build of --other-bin.
OURS, BASELINE, MINIO = "ingestd", "other", "MinIO"
PER_BYTE = "B/B"


class Report(NamedTuple):
    table: Table
    workload: Workload
    # By the name of the system, with one sample for each round.
    samples: dict[str, list[Sample]]
    baseline_name: str = RELEASE
    mbit: int | None = None
    has_background_work: bool = True

    def add_rows(self) -> None:
        self._add_rate()
        if self.mbit:
            self._add_link_load(self.mbit)
        self._add_cpu_time()
        if self.workload.is_bytes and not self.workload.is_read:
            self._add_written_bytes()

    @property
    def _targets(self) -> targets.Targets:
        own = targets.ON_LINKS if self.mbit else targets.ON_LOOPBACK[self.workload.name]
        return own if self.baseline_name == RELEASE else own._replace(release_rate=None, release_cpu=None)

    def _add_rate(self) -> None:
        unit, scale = ("MB/s", 1e6) if self.workload.is_bytes else ("objects/s", 1)
        title, rates = self.workload.title, self._series(lambda sample: self.workload.amount / scale / sample.seconds)
        self.table.add_paired(title, rates[OURS], MINIO, rates[MINIO], unit, minimum=self._targets.rate)
        if BASELINE in rates:
            minimum = self._targets.release_rate
            self.table.add_paired(title, rates[OURS], self.baseline_name, rates[BASELINE], unit, minimum=minimum)

    def _add_link_load(self, mbit: int) -> None:
        amount, nodes = self.workload.amount, self.workload.nodes
        shares = self._series(lambda sample: amount / sample.seconds / (mbit * BYTES_PER_MBIT))
        self._add_beside_others("share of the link", shares, "")
        sent = self._series(lambda sample: sum(sample.sent_bytes[node] for node in nodes) / amount)
        # The worst round decides, because a stream that is sent twice is a fault and not noise.
        self._add_beside_others("sent by the receiving servers", sent, PER_BYTE, self._targets.sent, max)
        if self.workload.is_read:
            fetched = self._series(lambda sample: (sum(sample.sent_bytes) - sample.sent_bytes[nodes[0]]) / amount)
            self._add_beside_others("sent by the other servers", fetched, PER_BYTE)

    def _add_cpu_time(self) -> None:
        unit, scale = ("s/GiB", GIB) if self.workload.is_bytes else ("ms/object", 1000)
        title, units = f"{self.workload.title}: server CPU", self.workload.amount / scale
        costs = self._series(lambda sample: (sample.usage.cpu_seconds + sample.later_cpu_seconds) / units)
        self.table.add_paired(title, costs[OURS], MINIO, costs[MINIO], unit, maximum=self._targets.cpu)
        if BASELINE in costs:
            maximum = self._targets.release_cpu
            self.table.add_paired(title, costs[OURS], self.baseline_name, costs[BASELINE], unit, maximum=maximum)
        if self.has_background_work:
            later = self._series(lambda sample: sample.later_cpu_seconds / units)
            self._add_beside_others("of that, afterwards", later, unit)

    def _add_written_bytes(self) -> None:
        written = self._series(lambda sample: sample.written_bytes / self.workload.amount)
        # Linux counts no writes to a file system without a block device, such as tmpfs.
        if written[OURS].median > 0:
            self._add_beside_others("written to disk", written, PER_BYTE, self._targets.written)

    def _add_beside_others(
        self,
        measurement: str,
        series: dict[str, Series],
        unit: str,
        maximum: float | None = None,
        bounded: Callable[[Sequence[float]], float] = statistics.median,
    ) -> None:
        """A row without a ratio, whose target bounds this build's own figure."""
        names = {MINIO: MINIO, BASELINE: self.baseline_name}
        others = "; ".join(f"{name}: {series[key].text(unit)}" for key, name in names.items() if key in series)
        title, own = f"{self.workload.title}: {measurement}", series[OURS]
        self.table.add_bounded(title, own.text(unit), bounded(own.values), maximum, baseline=others)

    def _series(self, value: Callable[[Sample], float]) -> dict[str, Series]:
        return {name: Series(map(value, samples)) for name, samples in self.samples.items()}
