"""The deployments in which benchmarks transfer one large file, and that file."""

import argparse
import json
import os
import re
from pathlib import Path
from typing import NamedTuple

from harness import subjects
from harness.rig import MIB, Rig, Server, cluster_version, http, wait_for

MODES = ("single", "erasure")
# Smaller than a chunk or an erasure cell of any compared system.
STAMP_INTERVAL = 128 << 10


class Setup(NamedTuple):
    node_count: int
    query: str

    def start(self, rig: Rig) -> subjects.Subject:
        servers = rig.cluster(self.node_count) if self.node_count > 1 else [rig.solo()]
        wait_for(lambda: cluster_version(servers[0].url) >= 2, "cluster version 2")
        if self.node_count > 1:
            wait_for_voters(servers)
        return subjects.ingestd(servers, self.query)


SINGLE = Setup(1, "")


def wait_for_voters(servers: list[Server]) -> None:
    """Voters join one at a time, and each starts an etcd process."""
    voter_count = min(5, (len(servers) - 1) | 1)
    wait_for(lambda: _working_voter_count(servers[0]) >= voter_count, f"{voter_count} voters")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("mode", choices=MODES)
    parser.add_argument("--erasure", type=_erasure_scheme, default="4+2",
                        help="code in erasure mode (default: %(default)s)")


def selected(options: argparse.Namespace) -> Setup:
    data, parity = options.erasure
    return SINGLE if options.mode == "single" else Setup(data + parity, f"&erasure={data}%2B{parity}")


class InputFile:
    """A file of random bytes, in the page cache and with no pending writes."""

    def __init__(self, path: Path, mib: int) -> None:
        self.path, self.byte_count = str(path), mib * MIB
        with path.open("wb") as file:
            for _ in range(mib):
                file.write(os.urandom(MIB))

    def renew(self) -> None:
        """Changes every block, so that no system has stored or cached it. This is faster than writing a new file."""
        with open(self.path, "r+b", buffering=0) as file:
            for offset in range(0, self.byte_count, STAMP_INTERVAL):
                os.pwrite(file.fileno(), os.urandom(16), offset)
        os.sync()


def _working_voter_count(server: Server) -> int:
    return sum((json.loads(http(server.url + "/health/report")[1]).get("voters") or {}).values())


def _erasure_scheme(text: str) -> tuple[int, int]:
    match = re.fullmatch(r"(\d+)\+(\d+)", text)
    if not match or not 1 <= int(match[2]) < int(match[1]):
        raise argparse.ArgumentTypeError(f"expected K+M with 1 <= M < K, got {text!r}")
    return int(match[1]), int(match[2])
