"""An S3 client that takes little CPU time, and the writes that several benchmarks make with it."""

import asyncio
import dataclasses
import hashlib
import hmac
import os
import re
import ssl
import time
import urllib.parse
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

from harness.rig import MIB, Server
from harness.usage import read_usage

PART_BYTES, SMALL_BYTES = 8 * MIB, 16 << 10


@dataclasses.dataclass
class System:
    name: str
    servers: list[Server]
    ports: list[int]
    access_key: str
    secret: str
    # One for each server, or one for all.
    hosts: Sequence[str] = ("127.0.0.1",)
    # Set for TLS.
    ca_file: Path | None = None

    def address(self, number: int) -> tuple[str, int]:
        """The host and the port of an S3 listener. Higher numbers wrap around."""
        node = number % len(self.ports)
        return self.hosts[node % len(self.hosts)], self.ports[node]

    def cpu_seconds(self) -> float:
        """Of the servers and their child processes, such as etcd."""
        return read_usage(self.servers).cpu_seconds

    def settle(self) -> None:
        """Waits up to 30 s until the servers use less than a fifth of a core, and flushes what they have written."""
        for _ in range(60):
            before = self.cpu_seconds()
            time.sleep(0.5)
            if self.cpu_seconds() - before < 0.1:
                break
        os.sync()


class Connection:
    """One keep-alive connection that signs requests, but not their bodies."""

    def __init__(self, system: System, host: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.system, self.host, self.reader, self.writer = system, host, reader, writer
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
        request = (
            (
                f"{method} {path}?{encoded} HTTP/1.1\n{signed}content-length:{len(body)}\n"
                "authorization:AWS4-HMAC-SHA256 "
                f"Credential={self.system.access_key}/{self.scope},SignedHeaders={names},Signature={signature}\n\n"
            )
            .replace("\n", "\r\n")
            .encode()
        )
        # A small request takes one system call, and a large body is not copied for that.
        if len(body) <= SMALL_BYTES:
            self.writer.write(request + body)
        else:
            self.writer.write(request)
            self.writer.write(memoryview(body))
        head = (await self.reader.readuntil(b"\r\n\r\n")).decode()
        text = (await self._read_body(head)).decode()
        if head.split()[1] != "200" or "<Error>" in text:
            raise SystemExit(f"{self.system.name}: {method} {path}: {head.splitlines()[0]} {text[:400]}")
        return head, text

    async def _read_body(self, head: str) -> bytes:
        if length := re.search(r"(?i)\ncontent-length: *(\d+)", head):
            return await self.reader.readexactly(int(length[1]))
        chunks = []
        while size := int(await self.reader.readline(), 16):
            chunks.append((await self.reader.readexactly(size + 2))[:-2])
        await self.reader.readline()
        return b"".join(chunks)


def timed(system: System, count: int, work: Callable[[list[Connection]], Awaitable[object]]) -> float:
    """The seconds that `work` takes with that many connections."""

    async def run() -> float:
        tls = ssl.create_default_context(cafile=system.ca_file) if system.ca_file else None
        connections = [
            Connection(system, f"{host}:{port}", *await asyncio.open_connection(host, port, limit=MIB, ssl=tls))
            for host, port in map(system.address, range(count))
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
    """Over 8 connections, which are spread over the system's ports."""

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


def put_small(system: System, bucket: str, numbers: range, writers: int = 32) -> float:
    filler = os.urandom(SMALL_BYTES - 8)

    async def put(connection: Connection, index: int) -> None:
        number = numbers[index]
        await connection.send("PUT", f"/{bucket}/d{number % 100:02}/f{number:07}", body=number.to_bytes(8) + filler)

    return timed(system, writers, lambda connections: share(connections, len(numbers), put))


def create_bucket(system: System, bucket: str) -> None:
    timed(system, 1, lambda connections: connections[0].send("PUT", f"/{bucket}"))
