"""ingestd and MinIO as the manual recommends them: three servers of four disks, 8+4, and TLS on every connection."""

import json
import os
import shutil
from collections.abc import Sequence
from pathlib import Path

from harness import s3, subjects
from harness.network import Machine
from harness.reference import clients
from harness.rig import Rig, Server, free_port, wait_for
from harness.s3 import System
from harness.subjects import run

SERVER_COUNT, DISK_COUNT = 3, 4
# On a shared file system, every write would otherwise change the capacity of each disk, which takes a log command.
DISK_CAPACITY_MIB = 4096


def make_disks(rig: Rig, name: str) -> list[Path]:
    paths = [rig.dir / f"{name}-disk{number}" for number in range(DISK_COUNT)]
    for path in paths:
        path.mkdir()
    return paths


class Ingestd:
    """A cluster of the programs in `binaries`. Its peers may import from `share`."""

    def __init__(
        self,
        rig: Rig,
        machines: Sequence[Machine],
        share: Path,
        binaries: Path,
        name: str = "ingestd",
        disk_capacity_mib: int = DISK_CAPACITY_MIB,
    ) -> None:
        self._rig, self._machines, self._bin, self._name = rig, machines, binaries.resolve(), name
        self._settings = {
            "INGESTD_IMPORT_SOURCES": f"{share.as_uri()}/",
            "INGESTD_STORAGE_CAPACITY": f"{disk_capacity_mib}MiB",
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        self._disks = [make_disks(rig, f"{name}{number}") for number in range(SERVER_COUNT)]
        first = rig.dir / f"{name}0"
        self._ca_file, self._token_file = first / "api-ca.crt", first / "admin.token"
        ports, s3_ports = ([free_port() for _ in machines] for _ in range(2))
        joining = ["--join", f"{machines[0].host}:{ports[0]}", "--secret-file", str(first / "cluster.secret")]
        servers = [
            self._start(number, joining if number else ["--cluster", "--erasure", "8+4"], port, s3_port)
            for number, (port, s3_port) in enumerate(zip(ports, s3_ports, strict=True))
        ]
        self._url = f"https://{machines[0].host}:{servers[0].port}"
        wait_for(self._has_all_voters, "three voters", 180)
        token = self.cli("tokens", "add", "admin", "--name", "benchmark")
        self._token_file = rig.dir / f"{name}.token"
        self._token_file.write_text(token)
        keys = json.loads(self._get("/s3/credentials"))
        hosts = [machine.host for machine in machines]
        self.system = System(name, servers, s3_ports, keys["access_key"], keys["secret_key"], hosts, self._ca_file)

    def cli(self, *arguments: object) -> str:
        environment = self._rig.environment(0) | {
            "INGEST_API": self._url,
            "INGEST_CA_FILE": str(self._ca_file),
            "INGEST_TOKEN_FILE": str(self._token_file),
        }
        return run(self._bin / "ingest-cli", *arguments, env=environment).strip()

    def upload(self, file: Path, dataset: str) -> None:
        """Stores `DATASET/file` with a multipart form."""
        form = "-F", f'file=@"{file}";filename=file'
        subjects.curl("--cacert", str(self._ca_file), *self._authorization, *form, f"{self._url}/add/{dataset}/")

    def add(self, directory: Path, dataset: str) -> None:
        self.cli("add", "-Q", "--name", dataset, directory)

    def get(self, dataset: str, directory: Path) -> None:
        self.cli("get", dataset, "-o", directory)

    def import_tree(self, directory: Path, dataset: str) -> None:
        self.cli("import", "-Q", f"{directory.as_uri()}/", dataset)

    def remove(self, *datasets: str) -> None:
        """Takes all datasets that have data, and returns when their shards are deleted."""
        # S3 writes wait in a draft, which would block the removal.
        for draft in self._list("/drafts"):
            if draft["dataset"] in datasets:
                self.cli("draft", "discard", draft["dataset"], "--draft", draft["name"])
        for dataset in self._list("/catalog"):
            if dataset["name"] in datasets:
                self.cli("dataset", "rm", "--now", dataset["name"])
        wait_for(lambda: not self._has_shard_files(), f"{self._name} to delete {', '.join(datasets)}")

    @property
    def _authorization(self) -> list[str]:
        return ["-H", f"Authorization: Bearer {self._token_file.read_text().strip()}"]

    def _list(self, path: str) -> list[dict[str, str]]:
        return [json.loads(line) for line in self._get(path).splitlines() if line]

    def _get(self, path: str) -> str:
        return clients.fetch(self._ca_file, self._url + path, *self._authorization)

    def _has_all_voters(self) -> bool:
        voters = json.loads(self._get("/health/report") or "{}").get("voters") or {}
        return bool(sum(voters.values()) == SERVER_COUNT)

    def _has_shard_files(self) -> bool:
        return any(names for disks in self._disks for disk in disks for _, _, names in os.walk(disk / "shards"))

    def _start(self, number: int, membership: list[str], peer_port: int, s3_port: int) -> Server:
        name, port = f"{self._name}{number}", free_port()
        host, launcher = self._machines[number]
        program, data = (*launcher, self._bin / "ingestd"), self._rig.dir / name
        disks = [f"--disk={path}" for path in self._disks[number]]
        run(*program, "init", "--data", data, *membership, "--tls", host, "--host", name, *disks)
        flags = {
            "--data": data,
            "--name": name,
            "--listen": f"{host}:{port}",
            **dict.fromkeys(("--peer-listen", "--advertise"), f"{host}:{peer_port}"),
            **{flag: f"{host}:{free_port()}" for flag in ("--etcd-client-listen", "--etcd-peer-listen")},
        }
        command = [*program, *(f"{flag}={value}" for flag, value in flags.items())]
        server = self._rig.serve(command, data, port, self._settings | {"INGESTD_S3_LISTEN": f"{host}:{s3_port}"})
        wait_for(lambda: clients.fetch(self._ca_file, f"https://{host}:{port}/readyz"), name)
        return server


class MinIO:
    """A cluster with the operations of `Ingestd`, each through the client that is usual for it."""

    def __init__(self, rig: Rig, machines: Sequence[Machine]) -> None:
        hosts, ports = [machine.host for machine in machines], [free_port() for _ in machines]
        urls = [f"https://{host}:{port}" for host, port in zip(hosts, ports, strict=True)]
        self._disks = [make_disks(rig, f"minio{port}") for port in ports]
        drives = [f"{url}{disk}" for url, disks in zip(urls, self._disks, strict=True) for disk in disks]
        ca_file, secret = self._make_certificate(rig.dir / "certificates", hosts), os.urandom(8).hex()
        settings = {
            "MINIO_ROOT_USER": "benchmark",
            "MINIO_ROOT_PASSWORD": secret,
            "MINIO_UPDATE": "off",
            "MINIO_BROWSER": "off",
            "MINIO_CI_CD": "1",
            "MINIO_STORAGE_CLASS_STANDARD": "EC:4",
        }
        command = ["minio", "server", "--certs-dir", ca_file.parent, "--address"]
        servers = [
            rig.serve([*machine.launcher, *command, f":{port}", *drives], rig.dir / f"minio{port}", port, settings)
            for machine, port in zip(machines, ports, strict=True)
        ]
        wait_for(lambda: all(clients.fetch(ca_file, f"{url}/minio/health/cluster") for url in urls), "MinIO")
        self.system = System("MinIO", servers, ports, "benchmark", secret, hosts, ca_file)
        self._wait_for_all_disks()

    def upload(self, file: Path, bucket: str) -> None:
        clients.curl(self.system, 0, f"{bucket}/file", "-T", str(file))

    def add(self, directory: Path, bucket: str) -> None:
        clients.rclone(self.system, "copy", directory, f"m:{bucket}")

    def get(self, bucket: str, directory: Path) -> None:
        clients.rclone(self.system, "copy", f"m:{bucket}", directory)

    def import_tree(self, directory: Path, bucket: str) -> None:
        """MinIO cannot import, so a client sends it the files."""
        paths = sorted(directory.glob("*/*"))

        async def put(connection: s3.Connection, index: int) -> None:
            key = f"/{bucket}/{paths[index].relative_to(directory)}"
            await connection.send("PUT", key, body=paths[index].read_bytes())

        s3.timed(self.system, 8, lambda connections: s3.share(connections, len(paths), put))

    def remove(self, *buckets: str) -> None:
        """Also empties the trash, which MinIO would do minutes later, during another workload."""
        for bucket in buckets:
            clients.rclone(self.system, "purge", f"m:{bucket}")
        for disk in (disk for disks in self._disks for disk in disks):
            for entry in disk.glob(".minio.sys/tmp/.trash/*"):
                # MinIO may be deleting it too.
                if entry.is_dir():
                    shutil.rmtree(entry, ignore_errors=True)
                else:
                    entry.unlink(missing_ok=True)

    def _wait_for_all_disks(self) -> None:
        """A server is healthy once it reaches 8 disks, and writes fewer fragments until it has found the others."""

        def writes_to_all(node: int) -> bool:
            key = f"probe/{os.urandom(8).hex()}"
            clients.curl(self.system, node, key, "-X", "PUT", "-d", "probe")
            return all((disk / key).exists() for disks in self._disks for disk in disks)

        s3.create_bucket(self.system, "probe")
        wait_for(lambda: all(map(writes_to_all, range(SERVER_COUNT))), "all disks of MinIO")
        self.remove("probe")

    @staticmethod
    def _make_certificate(directory: Path, hosts: Sequence[str]) -> Path:
        """One for all servers, which is its own CA."""
        (directory / "CAs").mkdir(parents=True)
        certificate, names = directory / "public.crt", ",".join(f"IP:{host}" for host in sorted(set(hosts)))
        run(
            *"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=benchmark".split(),
            *("-addext", f"subjectAltName={names}", "-keyout", directory / "private.key", "-out", certificate),
        )
        shutil.copy(certificate, directory / "CAs/own.crt")
        return certificate


Installation = Ingestd | MinIO
