"""Benchmark samples and the tables made from them."""

import json
import math
import statistics
from collections.abc import Iterable

Row = dict[str, str]


class Series:
    """The samples of one measurement, one per run."""

    def __init__(self, values: Iterable[float] = ()) -> None:
        self.values = list(values)

    def add(self, value: float) -> None:
        self.values.append(value)

    @property
    def median(self) -> float:
        return statistics.median(self.values)

    def text(self, unit: str = "") -> str:
        digits = 0 if self.median >= 100 else 2 if self.median >= 0.1 else 3
        median, lowest, highest = (
            f"{value:,.{digits}f}" for value in (self.median, min(self.values), max(self.values)))
        return f"{median} {unit}".rstrip() + f" ({lowest}–{highest})"


class Table:
    """Results with their baselines and targets."""

    def __init__(self) -> None:
        self.rows: list[Row] = []
        self.is_missed = False

    def add(self, name: str, result: str, *, baseline: str = "", ratio: str = "", target: str = "") -> None:
        self.rows.append(
            {"Measurement": name, "Result": result, "Baseline": baseline, "Ratio": ratio, "Target": target})

    def add_ratio(self, name: str, result: Series, baseline_name: str, baseline: Series,
                  minimum: float | None = None, unit: str = "GB/s") -> None:
        ratio = result.median / baseline.median
        self.add(name, result.text(unit), baseline=f"{baseline_name}: {baseline.text(unit)}", ratio=f"{ratio:.2f}",
                 target="" if minimum is None else self._verdict(f"≥ {minimum:g}", ratio >= minimum))

    def add_cost_ratio(self, name: str, cost: Series, baseline_name: str, baseline: Series,
                       maximum: float | None = None, unit: str = "s/GiB") -> None:
        ratio = cost.median / baseline.median if baseline.median else math.inf
        self.add_bounded(name, cost.text(unit), ratio, maximum)
        self.rows[-1] |= {"Baseline": f"{baseline_name}: {baseline.text(unit)}", "Ratio": f"{ratio:.2f}"}

    def add_paired(self, name: str, result: Series, baseline_name: str, baseline: Series, unit: str,
                   minimum: float | None = None, maximum: float | None = None) -> None:
        """The ratio is the median of those of the rounds, which cancels slow changes of the machine's speed."""
        pairs = zip(result.values, baseline.values, strict=True)
        ratios = Series(own / other if other else math.inf for own, other in pairs)
        target = ""
        if minimum is not None:
            target = self._verdict(f"≥ {minimum:g}", ratios.median >= minimum)
        elif maximum is not None:
            target = self._verdict(f"≤ {maximum:g}", ratios.median <= maximum)
        self.add(name, result.text(unit), baseline=f"{baseline_name}: {baseline.text(unit)}", ratio=ratios.text(),
                 target=target)

    def add_bounded(self, name: str, result: str, value: float, maximum: float | None, baseline: str = "") -> None:
        target = "" if maximum is None else self._verdict(f"≤ {maximum:g}", value <= maximum)
        self.add(name, result, baseline=baseline, target=target)

    def add_cost(self, name: str, cost: Series) -> None:
        self.add(f"{name}: daemon CPU", cost.text("s/GiB"))

    def text(self, heading: str, as_json: bool) -> str:
        return json.dumps(self.rows) if as_json else f"{heading}\n\n{markdown(self.rows)}"

    def _verdict(self, target: str, is_met: bool) -> str:
        self.is_missed |= not is_met
        return f"{target}: {'met' if is_met else 'missed'}"


def markdown(rows: list[Row]) -> str:
    """Formats rows as a table, without the columns that are empty in every row."""
    columns = [column for column in rows[0] if any(row[column] for row in rows)]
    lines = [columns, ["---"] * len(columns), *([row[column] for column in columns] for row in rows)]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)


def parse_markdown(text: str) -> list[Row]:
    """The rows of the one table in a text, which `markdown` wrote."""
    columns, _, *rows = (line[2:-2].split(" | ") for line in text.splitlines() if line.startswith("| "))
    return [dict(zip(columns, cells, strict=True)) for cells in rows]
