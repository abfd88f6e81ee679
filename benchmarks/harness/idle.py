"""The rule by which every benchmark waits for an idle machine."""

import argparse
import time
from pathlib import Path

from harness.service import note

MAXIMUM_BUSY_SHARE = 0.1
SAMPLE_SECONDS = 1
# Exit status 1 means that a target was missed.
BUSY_EXIT_STATUS = 2


def add_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--wait", type=_seconds, default=300, metavar="SECONDS",
                        help="how long to wait for an idle machine; 0 measures on a busy one (default: %(default)s)")


def wait(seconds: int) -> None:
    """Returns when the machine is idle, and exits if it is still busy after `seconds`. Zero skips the check."""
    if seconds == 0:
        return
    deadline, is_first = time.monotonic() + seconds, True
    while (share := busy_share()) > MAXIMUM_BUSY_SHARE:
        state = f"the processors are {share:.0%} busy, and the limit is {MAXIMUM_BUSY_SHARE:.0%}"
        if time.monotonic() >= deadline:
            note(f"the machine is not idle after {seconds} s: {state}; stop the other work, or pass --wait 0")
            raise SystemExit(BUSY_EXIT_STATUS)
        if is_first:
            note(f"waiting up to {seconds} s for an idle machine: {state}")
        is_first = False


def busy_share() -> float:
    """The share of the next second that the processors spend working or waiting for a disk.

    The load average would take minutes to forget the previous benchmark.
    """
    before = _ticks()
    time.sleep(SAMPLE_SECONDS)
    user, nice, system, idle, *others = (new - old for old, new in zip(before, _ticks()))
    return 1 - idle / (user + nice + system + idle + sum(others))


def _ticks() -> list[int]:
    """user, nice, system, idle, iowait, irq and softirq, summed over all processors."""
    return [int(field) for field in Path("/proc/stat").read_text().split()[1:8]]


def _seconds(text: str) -> int:
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"expected a whole number of seconds, got {text!r}")
    return int(text)
