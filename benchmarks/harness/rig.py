"""Starts daemons and clusters on loopback for black-box measurements. Standard library only."""
from __future__ import annotations

import asyncio
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

sys.path.append(str(Path(__file__).parents[2] / "Tests/EndToEnd"))
from ports import free_port

BIN = Path(__file__).resolve().parents[2] / ".build/release"
MIB, GIB = 1 << 20, 1 << 30
# The release that benchmarks compare this build with.
RELEASE = "0.10.0"


def released_programs(version: str) -> Path:
    """Where Scripts/build-released keeps a release."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return cache / "ingestd-tests/releases" / version


def http(url: str, method: str = "GET", data: bytes | None = None,
         headers: dict[str, str] | None = None, timeout: float = 30) -> tuple[int, bytes]:
    """Status and body; status 0 when nothing answers."""
    try:
        with urllib.request.urlopen(urllib.request.Request(url, data, headers or {}, method=method),
                                    timeout=timeout) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()
    except OSError as error:
        return 0, str(error).encode()


def cluster_version(url: str, headers: dict[str, str] | None = None) -> int:
    """The active cluster version; 0 while the daemon does not report one."""
    match = re.search(rb'"cluster_version": ?(\d+)', http(url + "/health/report", headers=headers)[1])
    return int(match[1]) if match else 0


def wait_for(condition: Callable[[], object], what: str, seconds: float = 90) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit(f"timed out after {seconds} s waiting for {what}")
        time.sleep(0.1)


def disk_bytes(directory: Path) -> int:
    return sum(f.stat().st_size for f in directory.rglob("*") if f.is_file())


class Link:
    """A loopback TCP relay that counts bytes and delays each direction by half of `round_trip` seconds.

    `bytes_per_second` limits all of its connections together.
    """

    def __init__(self, target_port: int, round_trip: float = 0, bytes_per_second: float | None = None) -> None:
        self._rate, self._settled = bytes_per_second, 0.0
        self.port, self.target_port, self.round_trip = free_port(), target_port, round_trip
        self.carried = [0, 0]  # to the target, from the target
        self.on_request_data: Callable[[bytes], None] = lambda _: None
        loop = asyncio.new_event_loop()
        loop.run_until_complete(asyncio.start_server(self._serve, "127.0.0.1", self.port, limit=MIB))
        threading.Thread(target=loop.run_forever, daemon=True).start()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.target_port, limit=MIB)
        except OSError:
            writer.close()
            return
        await asyncio.gather(self._pump(reader, far_writer, 0), self._pump(far_reader, writer, 1),
                             return_exceptions=True)

    async def _pump(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, way: int) -> None:
        queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(256)

        async def receive() -> None:
            try:
                while data := await reader.read(MIB):
                    self.carried[way] += len(data)
                    if way == 0:
                        self.on_request_data(data)
                    await queue.put((time.monotonic() + self.round_trip / 2, data))
            except OSError:
                pass  # a reset ends the stream as EOF does
            await queue.put((0, b""))

        receiving = asyncio.create_task(receive())
        try:
            while (item := await queue.get())[1]:
                await asyncio.sleep(max(0, item[0] - time.monotonic()))
                if self._rate:
                    self._settled = max(self._settled, time.monotonic() - 0.05) + len(item[1]) / self._rate
                    await asyncio.sleep(max(0, self._settled - time.monotonic()))
                writer.write(item[1])
                await writer.drain()
        finally:
            receiving.cancel()
            writer.close()


class Server:
    """A process in its own process group."""

    def __init__(self, command: Sequence[object], data: Path, port: int, env: dict[str, str] | None = None) -> None:
        self.command, self.data, self.port, self.env = [str(word) for word in command], data, port, env or {}
        self.address = f"127.0.0.1:{port}"
        self.url = f"http://{self.address}"
        self.start()

    def start(self) -> None:
        with open(f"{self.data}.log", "ab") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=os.environ | self.env, start_new_session=True)

    def ready(self, path: str = "/readyz", method: str = "GET") -> Server:
        wait_for(lambda: http(self.url + path, method)[0] == 200, f"{self.data.name}{path}")
        return self

    def kill(self, how: int = signal.SIGKILL) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, how)
            self.process.wait()

    def cpu_seconds(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def peak_mib(self) -> int:
        return int(Path(f"/proc/{self.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) >> 10


class Rig:
    """A temporary directory and the servers in it; both go away on exit."""

    def __init__(self, binaries: Path | str = BIN, directory: Path | str | None = None) -> None:
        self.bin, self._parent = Path(binaries).resolve(), directory

    def __enter__(self) -> Rig:
        self.dir = Path(tempfile.mkdtemp(prefix="rig-", dir=self._parent)).resolve()
        self.servers: list[Server] = []
        self.links: list[Link] = []
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        return self

    def __exit__(self, *_: object) -> None:
        for server in self.servers:
            server.kill()
        shutil.rmtree(self.dir, ignore_errors=True)

    def serve(self, command: Sequence[object], data: Path, port: int, env: dict[str, str] | None = None) -> Server:
        self.servers.append(Server(command, data, port, env))
        return self.servers[-1]

    def solo(self, name: str = "solo", env: dict[str, str] | None = None) -> Server:
        port, data = free_port(), self.dir / name
        command = [self.bin / "ingestd", "--init", "--data", data, "--listen", f"127.0.0.1:{port}"]
        return self.serve(command, data, port, env).ready()

    def cluster(self, count: int, relayed: bool = False, env: dict[str, str] | None = None,
                init_options: Sequence[Sequence[str]] = (),
                own_settings: Sequence[dict[str, str]] = ()) -> list[Server]:
        """Peers peer0, peer1, ...; with `relayed`, each peer port sits behind one of `links`.

        `init_options` has further arguments of `ingestd init` for each peer, and `own_settings` further variables.
        """
        peers: list[Server] = []
        membership: list[str] = ["--cluster"]
        for number in range(count):
            data, api, port = self.dir / f"peer{number}", free_port(), free_port()
            own_options = init_options[number] if init_options else []
            subprocess.run([self.bin / "ingestd", "init", "--data", data, *membership, *own_options],
                           check=True, capture_output=True)
            if number == 0:
                membership = ["--join", f"127.0.0.1:{port}", "--secret-file", str(data / "cluster.secret")]
            if relayed:
                self.links.append(Link(port))
            command = [self.bin / "ingestd", "--data", data, "--name", data.name, "--listen", f"127.0.0.1:{api}",
                       "--peer-listen", f"127.0.0.1:{port}",
                       "--advertise", f"127.0.0.1:{self.links[-1].port if relayed else port}",
                       "--etcd-client-listen", f"127.0.0.1:{free_port()}",
                       "--etcd-peer-listen", f"127.0.0.1:{free_port()}"]
            settings = {"INGESTD_PEER_HOST": data.name} | (env or {}) | (own_settings[number] if own_settings else {})
            peers.append(self.serve(command, data, api, settings).ready())
        return peers

    def environment(self, port: int) -> dict[str, str]:
        """For an ingest-cli that keeps its cache and state in this directory."""
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("INGEST_")}
        return inherited | {"INGEST_API": f"http://127.0.0.1:{port}", "XDG_STATE_HOME": str(self.dir / "state"),
                            "XDG_CACHE_HOME": str(self.dir / "cache")}

    def cli(self, port: int, *arguments: object, discards_output: bool = False) -> str:
        """Runs ingest-cli and returns its output; exits with its message if it fails."""
        done = subprocess.run([self.bin / "ingest-cli", *map(str, arguments)], env=self.environment(port),
                              stdout=subprocess.DEVNULL if discards_output else subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True, errors="replace")
        if done.returncode:
            raise SystemExit(f"ingest-cli {arguments[0]}: exit {done.returncode}: {done.stderr[-300:]}")
        return "" if discards_output else done.stdout.strip()


def make_tree(directory: Path, files: int, smallest: int, largest: int, seed: int = 1) -> int:
    """Random files, 20 to a directory; returns their total size in bytes."""
    generator, total = random.Random(seed), 0
    for number in range(files):
        path = directory / f"d{number // 20:05}" / f"f{number:07}"
        path.parent.mkdir(parents=True, exist_ok=True)
        total += path.write_bytes(generator.randbytes(generator.randint(smallest, largest)))
    return total


def tiny_files_form(files: int) -> Iterator[bytes]:
    """A multipart body with boundary "b": files of 100 bytes, 500 to a directory."""
    part = '--b\r\nContent-Disposition: form-data; name="file"; filename="data%2Fd{0:05}%2Ff{1:07}"\r\n\r\n{1:0100}\r\n'
    for first in range(0, files, 500):
        yield "".join(part.format(first // 500, number) for number in range(first, min(first + 500, files))).encode()
    yield b"--b--\r\n"
