"""Inspects and removes what the daemons of a rig have stored."""

import json
from collections.abc import Iterable
from typing import Any

from harness.rig import Server, http, wait_for


def get_lines(daemon: Server, path: str, method: str = "GET") -> list[Any]:
    """The JSON values of a response, one per line."""
    status, body = http(daemon.url + path, method)
    if status != 200:
        raise SystemExit(f"{method} {path}: status {status}: {body[-300:].decode(errors='replace')}")
    return [json.loads(line) for line in body.splitlines() if line.strip()]


def shard_files(daemon: Server) -> list[str]:
    return [str(path) for path in (daemon.data / "shards").iterdir()]


def peer_id(daemon: Server) -> str:
    return str(get_lines(daemon, "/id")[0]["id"])


def shard_holders(daemon: Server) -> set[str]:
    """The IDs of the peers that have a shard."""
    return {peer for pin in get_lines(daemon, "/allocations?filter=shard-pin") for peer in pin["allocations"]}


def unpin(daemons: list[Server], roots: Iterable[str]) -> None:
    """Removes the roots, and waits until the disks of all daemons are empty."""
    for root in set(roots):
        get_lines(daemons[0], f"/pins/{root}?keep-for=none&all=true", "DELETE")
    wait_for(
        lambda: all(get_lines(daemon, "/id")[0]["storage"]["used_bytes"] == 0 for daemon in daemons),
        "the removal of the shards",
        seconds=120,
    )
