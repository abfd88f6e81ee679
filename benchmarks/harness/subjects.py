"""The systems that the benchmarks compare, each configured for durable writes."""
import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from harness.rig import Rig, Server, free_port, http, wait_for

TEST_HOST = "10.77.0.1"  # this namespace's own address: distributed MinIO rejects 127.0.0.1 in a container


class Subject(NamedTuple):
    name: str
    servers: list[Server]
    put: Callable[[str, str], list[str]]  # file, key -> curl arguments that read it back
    credentials: Sequence[str] = ()  # curl arguments


def run(*command: object, env: dict[str, str] | None = None) -> str:
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, env=os.environ | (env or {}))
    if done.returncode:
        raise SystemExit(f"{command}: {done.stdout[-400:]} {done.stderr[-400:]}")
    return done.stdout


def curl(*arguments: str) -> str:
    return run("curl", "-sS", "--fail-with-body", *arguments)


def require_programs(parser: argparse.ArgumentParser, options: argparse.Namespace, ours: Sequence[str],
                     others: Sequence[str]) -> None:
    """Adds --peer-bin to PATH, and exits unless `ours` are in --bin and `others` in PATH."""
    if options.peer_bin:
        os.environ["PATH"] = f"{options.peer_bin.resolve()}:{os.environ['PATH']}"
    for program in *(options.bin.resolve() / name for name in ours), "curl", "ip", "unshare", *others:
        if not shutil.which(program):
            parser.error(f"{program} was not found; install it, or set --bin or --peer-bin")


def enter_network_namespace(has_own_mounts: bool = False) -> None:
    """Restarts the program without a network. Mounts of its own do not outlast its processes."""
    if run("ip", "-o", "link", "show", "up"):
        flags = ("-n" if os.geteuid() == 0 else "-rn") + ("m" if has_own_mounts else "")
        os.execvp("unshare", ["unshare", flags, sys.executable, *sys.argv])
    run("ip", "link", "set", "lo", "up")
    run("ip", "address", "add", f"{TEST_HOST}/32", "dev", "lo")


def ingestd(servers: list[Server], query: str = "") -> Subject:
    def put(file: str, _: str) -> list[str]:
        answer = curl("-F", f"file=@{file}", f"{servers[0].url}/add?profile=unixfs-v1-2025{query}")
        return [f"{servers[0].url}/ipfs/{json.loads(answer.splitlines()[-1])['cid']}"]
    return Subject("ingestd", servers, put)


def s3(name: str, servers: list[Server], user: str) -> Subject:
    signed = ["--aws-sigv4", "aws:amz:us-east-1:s3", "-u", user, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
    curl(*signed, "--retry", "5", "-X", "PUT", f"{servers[0].url}/bench")

    def put(file: str, key: str) -> list[str]:
        curl(*signed, "-T", file, f"{servers[0].url}/bench/{key}")
        return [*signed, f"{servers[0].url}/bench/{key}"]
    return Subject(name, servers, put, signed)


def minio(rig: Rig, count: int, parity: int, mounts: Sequence[Sequence[Path]] = ()) -> Subject:
    """`mounts` has the disks of each node; by default a node has one drive in the rig's directory."""
    ports, password = [free_port() for _ in range(count)], os.urandom(8).hex()
    drives = [f"{f'http://{TEST_HOST}:{port}' if count > 1 else ''}{mount}/minio{port}"
              for port, own in zip(ports, mounts or [[rig.dir]] * count) for mount in own]
    env = {"MINIO_ROOT_USER": "bench", "MINIO_ROOT_PASSWORD": password, "MINIO_UPDATE": "off",
           "MINIO_BROWSER": "off", "MINIO_CI_CD": "1", "MINIO_STORAGE_CLASS_STANDARD": f"EC:{parity}"}
    servers = [rig.serve(["minio", "server", "--address", f":{port}", *drives],
                         rig.dir / f"minio{port}", port, env) for port in ports]
    for server in servers:
        server.ready("/minio/health/cluster")
    return s3("MinIO", servers, f"bench:{password}")


def garage(rig: Rig, count: int) -> Subject:
    servers, secret = [], os.urandom(32).hex()
    for number in range(count):
        data, port, rpc = rig.dir / f"garage{number}", free_port(), f"127.0.0.1:{free_port()}"
        data.with_suffix(".toml").write_text(
            f'metadata_dir="{data}/meta"\ndata_dir="{data}/data"\nreplication_factor={min(count, 2)}\n'
            f'data_fsync=true\nmetadata_fsync=true\ncompression_level="none"\nrpc_bind_addr="{rpc}"\n'
            f'rpc_public_addr="{rpc}"\nrpc_secret="{secret}"\n'
            f'[s3_api]\ns3_region="us-east-1"\napi_bind_addr="127.0.0.1:{port}"\n')
        servers.append(rig.serve(["garage", "-c", f"{data}.toml", "server"], data, port))
        wait_for(lambda: http(servers[-1].url)[0], "garage")
    first = servers[0].command[:3]
    for server in servers:
        node = run(*server.command[:3], "node", "id", "-q").strip()
        if server is not servers[0]:
            run(*first, "node", "connect", node)
        run(*first, "layout", "assign", "-z", server.data.name, "-c", "20G", node[:16])
    run(*first, "layout", "apply", "--version", "1")
    key = run(*first, "key", "create", "bench")
    run(*first, "key", "allow", "--create-bucket", "bench")
    return s3("Garage", servers, ":".join(re.findall(r"(?:Key ID|Secret key):\s+(\w+)", key)))


def seaweed(rig: Rig) -> Subject:
    data, port = rig.dir / "seaweed", free_port()
    data.mkdir()
    server = rig.serve(["weed", "server", "-ip=127.0.0.1", f"-dir={data}", "-filer", f"-filer.port={port}",
                        f"-master.port={free_port()}", f"-volume.port={free_port()}", "-master.telemetry=false"],
                       data, port).ready("/")

    def put(file: str, key: str) -> list[str]:
        curl("-T", file, f"{server.url}/bench/{key}?fsync=true")
        return [f"{server.url}/bench/{key}"]
    put(__file__, "warm-up")
    return Subject("SeaweedFS", [server], put)


def kubo(rig: Rig) -> Subject:
    data, port = rig.dir / "kubo", free_port()
    env = {"IPFS_PATH": str(data), "IPFS_TELEMETRY": "off"}
    run("ipfs", "init", "--profile=test,unixfs-v1-2025", env=env)
    run("ipfs", "config", "Addresses.API", f"/ip4/127.0.0.1/tcp/{port}", env=env)
    config = data / "config"
    config.write_text(config.read_text().replace('"sync": false', '"sync": true'))
    server = rig.serve(["ipfs", "daemon", "--offline"], data, port, env).ready("/api/v0/version", "POST")

    def put(file: str, _: str) -> list[str]:
        root = json.loads(curl("-F", f"file=@{file}", f"{server.url}/api/v0/add").splitlines()[-1])["Hash"]
        return ["-X", "POST", f"{server.url}/api/v0/cat?arg={root}"]
    return Subject("Kubo", [server], put)
