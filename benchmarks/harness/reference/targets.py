"""The targets of each workload."""

from typing import NamedTuple


class Targets(NamedTuple):
    # The least rate and the most CPU time, as multiples of MinIO's.
    rate: float | None = None
    cpu: float | None = None
    # The same, as multiples of those of the latest release.
    release_rate: float | None = 1
    release_cpu: float | None = None
    # The most bytes per byte of content: written to disk, and sent by the servers that receive the requests.
    written: float | None = None
    sent: float | None = None


# On the disk and in memory. 8+4 stores 1.5 bytes per byte.
ON_LOOPBACK = {
    "upload": Targets(rate=1.2, cpu=1.1, release_cpu=0.72, written=1.55),
    "read": Targets(rate=1.0, cpu=1.4),
    "add": Targets(rate=1.25, cpu=1.4),
    "get": Targets(rate=1.0, cpu=1.8),
    "parts": Targets(cpu=2.5),
    "spread-parts": Targets(rate=0.9, cpu=2.5),
    "one-writer": Targets(),
    "many-writers": Targets(rate=2, cpu=1.0),
    "import": Targets(),
}
# Two systems that fill a link are equally fast, so both rates allow for noise. A server that receives a byte sends 8 of
# its 12 fragments to the others, which is one byte. The rest allows for headers, acknowledgements and the log.
ON_LINKS = Targets(rate=0.97, release_rate=0.97, sent=1.05)
