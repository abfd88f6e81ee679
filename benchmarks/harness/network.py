"""The networks that connect a benchmark's client to its servers: loopback, or a switch with limited links."""

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from harness.subjects import TEST_HOST, run

CONGESTION_CONTROLS = ("cubic", "bbr")
PROGRAMS = ("nsenter", "tc", "umount")
# The name of the limited device in the namespace of each machine.
DEVICE = "card"
# It exists only in the namespaces that this module creates.
SUBNET = "10.78.0"
# The bucket holds several offloaded segments of 64 KiB, and the queue drops what would wait longer.
BURST, QUEUE_LATENCY = "512kb", "30ms"


class Machine(NamedTuple):
    host: str
    # Precedes a command that is to run on this machine. It does not fork, so the command keeps the process ID.
    launcher: tuple[str, ...] = ()


def loopback(count: int) -> list[Machine]:
    """Servers in the namespace of `enter_network_namespace`."""
    return [Machine(TEST_HOST)] * count


@contextlib.contextmanager
def limited_links(directory: Path, count: int, mbit: int, congestion: str) -> Iterator[list[Machine]]:
    """Servers in new namespaces, each with a full-duplex link to a switch. This process gets such a link too.

    Call `enter_network_namespace` first. The files that keep the namespaces alive are mounted in `directory`.
    """
    with contextlib.ExitStack() as stack:
        # In the client's namespace, the bridge would accept the client's packets before they pass its link.
        switch = _create_namespace(stack, directory / "switch.net")
        run(*_launcher(switch), "ip", "link", "add", "switch", "up", "type", "bridge")
        servers = [
            Machine(f"{SUBNET}.{number + 1}", _launcher(_create_namespace(stack, directory / f"server{number}.net")))
            for number in range(count)
        ]
        for number, machine in enumerate([*servers, Machine(f"{SUBNET}.{count + 1}")]):
            _connect(machine, switch, f"port{number}", congestion)
            _limit(machine.launcher, DEVICE, mbit)
            _limit(_launcher(switch), f"port{number}", mbit)
        yield servers


def _create_namespace(stack: contextlib.ExitStack, file: Path) -> Path:
    file.touch()
    run("unshare", f"--net={file}", "ip", "link", "set", "lo", "up")
    stack.callback(run, "umount", "-l", file)
    return file


def _launcher(namespace: Path) -> tuple[str, ...]:
    return "nsenter", f"--net={namespace}"


def _connect(machine: Machine, switch: Path, port: str, congestion: str) -> None:
    ip = (*machine.launcher, "ip")
    run(*ip, "link", "add", DEVICE, "type", "veth", "peer", "name", port, "netns", switch)
    run(*_launcher(switch), "ip", "link", "set", port, "master", "switch", "up")
    run(*ip, "link", "set", DEVICE, "up")
    run(*ip, "address", "add", f"{machine.host}/24", "dev", DEVICE)
    # A namespace's sysctl accepts only the algorithms that the host allows, but a route accepts any.
    run(*ip, "route", "change", f"{SUBNET}.0/24", "dev", DEVICE, "congctl", congestion)


def _limit(launcher: tuple[str, ...], device: str, mbit: int) -> None:
    """Limits what the device sends."""
    bucket = "rate", f"{mbit}mbit", "burst", BURST, "latency", QUEUE_LATENCY
    run(*launcher, "tc", "qdisc", "add", "dev", device, "root", "tbf", *bucket)
