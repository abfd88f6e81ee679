#!/usr/bin/env python3
"""S3 uploads and listings: ingestd beside MinIO, with the same client and with signed requests.

single: one node each. cluster: three nodes that survive one failure (MinIO 2+1, ingestd two replicas), with the
connections spread over the nodes. Runs alternate. Everything runs in an empty network namespace; conda-forge has
minio-server. The exit status is 1 if a target is missed.
"""

import argparse
import asyncio
import collections
import dataclasses
import hashlib
import hmac
import json
import os
import re
import shutil
import sys
import time
import urllib.parse
import urllib.request
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path

import subjects
from results import Series, Table
from rig import BIN, MIB, Rig, Server, http, wait_for
from service import describe_commit, describe_machine, note, positive_integer

PART_BYTES, SMALL_BYTES = 8 * MIB, 16 << 10
TOKEN = "token-of-the-benchmark"
BEARER = {"Authorization": f"Bearer {TOKEN}"}


@dataclasses.dataclass
class System:
    name: str
    servers: list[Server]
    ports: list[int]
    access_key: str
    secret: str


class Connection:
    """One keep-alive connection that signs requests, but not their bodies."""

    def __init__(self, system: System, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.system, self.host, self.reader, self.writer = system, f"127.0.0.1:{port}", reader, writer
        self.time = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        self.scope = f"{self.time[:8]}/us-east-1/s3/aws4_request"
        self.key = f"AWS4{system.secret}".encode()
        for part in self.scope.split("/"):
            self.key = hmac.digest(self.key, part.encode(), "sha256")

    async def send(
        self, method: str, path: str, query: dict[str, str] | None = None, body: bytes = b""
    ) -> tuple[str, str]:
        """Returns the head and the body of a successful response."""
        encoded = urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
        now = max(self.time, time.strftime(f"{self.time[:8]}T%H%M%SZ", time.gmtime()))
        signed = f"host:{self.host}\nx-amz-content-sha256:UNSIGNED-PAYLOAD\nx-amz-date:{now}\n"
        names = "host;x-amz-content-sha256;x-amz-date"
        digest = hashlib.sha256(
            f"{method}\n{path}\n{encoded}\n{signed}\n{names}\nUNSIGNED-PAYLOAD".encode()
        ).hexdigest()
        signature = hmac.digest(self.key, f"AWS4-HMAC-SHA256\n{now}\n{self.scope}\n{digest}".encode(), "sha256").hex()
        self.writer.write(
            (
                f"{method} {path}?{encoded} HTTP/1.1\n{signed}content-length:{len(body)}\n"
                "authorization:AWS4-HMAC-SHA256 "
                f"Credential={self.system.access_key}/{self.scope},SignedHeaders={names},Signature={signature}\n\n"
            )
            .replace("\n", "\r\n")
            .encode()
        )
        self.writer.write(body)
        head = (await self.reader.readuntil(b"\r\n\r\n")).decode()
        text = (await self._read_body(head)).decode()
        if head.split()[1] != "200" or "<Error>" in text:
            raise SystemExit(f"{self.system.name}: {method} {path}: {head.splitlines()[0]} {text[:400]}")
        return head, text

    async def _read_body(self, head: str) -> bytes:
        if length := re.search(r"(?i)\ncontent-length: *(\d+)", head):
            return await self.reader.readexactly(int(length[1]))
        body = b""
        while size := int(await self.reader.readline(), 16):
            body += (await self.reader.readexactly(size + 2))[:-2]
        await self.reader.readline()
        return body


def timed(system: System, count: int, work: Callable[[list[Connection]], Awaitable[object]]) -> float:
    """The seconds that `work` takes with that many connections."""

    async def run() -> float:
        ports = [system.ports[number % len(system.ports)] for number in range(count)]
        connections = [
            Connection(system, port, *await asyncio.open_connection("127.0.0.1", port, limit=MIB)) for port in ports
        ]
        start = time.monotonic()
        await work(connections)
        for connection in connections:
            connection.writer.close()
        return time.monotonic() - start

    return asyncio.run(run())


async def share(connections: list[Connection], count: int, job: Callable[[Connection, int], Awaitable[None]]) -> None:
    numbers = iter(range(count))

    async def serve(connection: Connection) -> None:
        for number in numbers:
            await job(connection, number)

    await asyncio.gather(*map(serve, connections))


def found(pattern: str, text: str) -> str:
    match = re.search(pattern, text)
    return match[1] if match else ""


def upload_parts(system: System, path: str, parts: list[bytes]) -> float:
    async def work(connections: list[Connection]) -> None:
        upload = found("<UploadId>(.*?)<", (await connections[0].send("POST", path, {"uploads": ""}))[1])
        listed = [""] * len(parts)

        async def put(connection: Connection, index: int) -> None:
            head, _ = await connection.send(
                "PUT", path, {"uploadId": upload, "partNumber": f"{index + 1}"}, parts[index]
            )
            etag = found(r"(?i)\netag: *(\S+)", head)
            listed[index] = f"<Part><PartNumber>{index + 1}</PartNumber><ETag>{etag}</ETag></Part>"

        await share(connections, len(parts), put)
        document = f"<CompleteMultipartUpload>{''.join(listed)}</CompleteMultipartUpload>"
        await connections[0].send("POST", path, {"uploadId": upload}, document.encode())

    return timed(system, 8, work)


def put_small(system: System, bucket: str, count: int) -> float:
    filler = os.urandom(SMALL_BYTES - 8)

    async def put(connection: Connection, number: int) -> None:
        await connection.send("PUT", f"/{bucket}/d{number % 100:02}/f{number:07}", body=number.to_bytes(8) + filler)

    return timed(system, 32, lambda connections: share(connections, count, put))


def list_all(system: System, bucket: str, expected: int) -> float:
    async def work(connections: list[Connection]) -> None:
        query, count = {"list-type": "2"}, 0
        while query.get("continuation-token") != "":
            _, page = await connections[0].send("GET", f"/{bucket}", query)
            count += page.count("<Key>")
            query["continuation-token"] = found("<NextContinuationToken>(.*?)<", page)
        if count != expected:
            raise SystemExit(f"{system.name} lists {count} of {expected} keys")

    return timed(system, 1, work)


def create_bucket(system: System, bucket: str) -> None:
    timed(system, 1, lambda connections: connections[0].send("PUT", f"/{bucket}"))


def start_ingestd(rig: Rig, count: int) -> System:
    (rig.dir / "tokens").write_text(TOKEN + "\n")
    env = {"INGESTD_API_TOKEN_FILE": str(rig.dir / "tokens"), "INGESTD_S3_LISTEN": "127.0.0.1:0"}
    servers = rig.cluster(count, env=env | {"INGESTD_CLUSTER_COPIES": "2"}) if count > 1 else [rig.solo(env=env)]
    wait_for(
        lambda: re.search(rb'"cluster_version": ?[3-9]', http(servers[0].url + "/health/report", headers=BEARER)[1]),
        "cluster version 3",
    )
    documents = [json.loads(http(server.url + "/s3/credentials", headers=BEARER)[1]) for server in servers]
    ports = [int(document["endpoint"].rpartition(":")[2]) for document in documents]
    return System("ingestd", servers, ports, documents[0]["access_key"], documents[0]["secret_key"])


def start_minio(rig: Rig, count: int) -> System:
    servers = subjects.minio(rig, count, count // 3).servers
    env = servers[0].env
    return System(
        "MinIO", servers, [server.port for server in servers], env["MINIO_ROOT_USER"], env["MINIO_ROOT_PASSWORD"]
    )


def settled_shard_count(system: System) -> int:
    """The distinct shards, once their number has not fallen for 30 s."""

    def count() -> int:
        return len(
            {path.name.partition(".")[0] for server in system.servers for path in (server.data / "shards").iterdir()}
        )

    lowest, since = count(), time.monotonic()
    while time.monotonic() - since < 30:
        time.sleep(1)
        if (current := count()) < lowest:
            lowest, since = current, time.monotonic()
    return count()


def compare(table: Table, ours: System, theirs: System, options: argparse.Namespace) -> None:
    rates: dict[tuple[str, str], Series] = collections.defaultdict(Series)
    for number in range(options.runs):
        note(f"small objects, run {number + 1} of {options.runs}")
        bucket = f"small{number}"
        for system in ours, theirs:
            create_bucket(system, bucket)
            rates[system.name, "put"].add(options.keys / put_small(system, bucket, options.keys))
            rates[system.name, "list"].add(options.keys / list_all(system, bucket, options.keys))
            if system is ours and number == 0:
                shards = settled_shard_count(ours)
                table.add_bounded(f"Shards after {options.keys:,} PUTs", f"{shards}", shards, 499)
        status, answer = http(
            f"{ours.servers[0].url}/drafts/commit?name={bucket}", "POST", headers=BEARER, timeout=3600
        )
        if status != 200:
            raise SystemExit(f"the commit failed: {answer!r}")
        rates[ours.name, "committed"].add(options.keys / list_all(ours, bucket, options.keys))
    for number in range(options.runs):
        note(f"multipart upload, run {number + 1} of {options.runs}")
        parts = [os.urandom(PART_BYTES) for _ in range(max(1, options.mib * MIB // PART_BYTES))]
        for system in ours, theirs:
            create_bucket(system, f"large{number}")
            os.sync()
            seconds = upload_parts(system, f"/large{number}/file", parts)
            rates[system.name, "parts"].add(len(parts) * PART_BYTES / 1e9 / seconds)
    for title, own, other, unit in (
        ("Multipart upload, 8 MiB parts, 8 connections", "parts", "parts", "GB/s"),
        ("16 KiB PUTs, 32 connections", "put", "put", "objects/s"),
        ("Listing before the commit", "list", "list", "keys/s"),
        ("Listing after it", "committed", "list", "keys/s"),
    ):
        table.add_ratio(title, rates[ours.name, own], theirs.name, rates[theirs.name, other], 1.0, unit)


def compare_pages(table: Table, ours: System, entries: int) -> None:
    def form() -> Iterator[bytes]:
        part = '--b\r\nContent-Disposition: form-data; name="file"; filename="d/f{:08}"\r\n\r\n\r\n'
        for start in range(0, entries, 1000):
            yield "".join(map(part.format, range(start, min(start + 1000, entries)))).encode()
        yield b"--b--\r\n"

    def page(start: int) -> float:
        query = {"list-type": "2", "start-after": f"f{start - 1:08}"}
        return 1000 * timed(ours, 1, lambda connections: connections[0].send("GET", "/wide", query))

    note(f"a directory of {entries:,} entries")
    request = urllib.request.Request(
        f"{ours.servers[0].url}/add?name=wide&profile=unixfs-v1-2025&stream-channels=false",
        form(),
        BEARER | {"Content-Type": "multipart/form-data; boundary=b"},
    )
    with urllib.request.urlopen(request) as response:
        response.read()
    table.add(f"First page of {entries:,} entries, which sorts them", f"{page(0):,.0f} ms")
    second, last = Series(), Series()
    for _ in range(9):
        second.add(page(1000))
        last.add(page(entries - 1000))
    ratio = last.median / second.median
    table.add_bounded("Last page", last.text("ms"), ratio, 2)
    table.rows[-1] |= {"Baseline": f"second page: {second.text('ms')}", "Ratio": f"{ratio:.2f}"}


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("mode", choices=["single", "cluster"])
    add("--peer-bin", type=Path, help="directory with minio, searched before PATH")
    add("--bin", type=Path, default=BIN, help="directory with a release build of ingestd")
    add("--dir", default="/var/tmp", help="directory on the disk to measure (default: %(default)s)")
    add("--mib", type=positive_integer, default=1024, help="size of the multipart upload (default: %(default)s)")
    add("--keys", type=positive_integer, default=100_000, help="small objects to put and list (default: %(default)s)")
    add(
        "--entries", type=positive_integer, default=1_000_000, help="size of the paged directory (default: %(default)s)"
    )
    add("--runs", type=positive_integer, default=3, help="runs of each measurement (default: %(default)s)")
    add("--json", action="store_true", help="print the table as JSON")
    options = parser.parse_args()
    if options.entries < 2000:
        parser.error("--entries must be at least 2000")
    if options.peer_bin:
        os.environ["PATH"] = f"{options.peer_bin.resolve()}:{os.environ['PATH']}"
    for program in options.bin / "ingestd", "minio", "curl", "ip", "unshare":
        if not shutil.which(program):
            parser.error(f"{program} was not found; install it, or set --bin or --peer-bin")
    return options


def main() -> None:
    options, table = read_options(), Table()
    subjects.enter_network_namespace()
    count = 3 if options.mode == "cluster" else 1
    with Rig(options.bin, options.dir) as rig:
        ours, theirs = start_ingestd(rig, count), start_minio(rig, count)
        compare(table, ours, theirs, options)
        compare_pages(table, ours, options.entries)
        peak = max(server.peak_mib() for server in ours.servers)
        table.add_bounded("Peak memory per daemon", f"{peak} MiB", peak, 256)
        table.rows[-1]["Baseline"] = f"MinIO: {max(server.peak_mib() for server in theirs.servers)} MiB"
    print(
        table.text(
            f"S3, {options.mode}: median of {options.runs} runs. Commit {describe_commit()}, "
            f"{describe_machine(options.dir)}",
            options.json,
        )
    )
    sys.exit(table.is_missed)


if __name__ == "__main__":
    main()
