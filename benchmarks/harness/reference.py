"""ingestd and MinIO as the manual recommends them: three servers of four disks, 8+4, and TLS on every connection."""

import json
import os
import subprocess
from pathlib import Path

from harness import subjects
from harness.rig import Rig, Server, free_port, wait_for
from harness.s3 import System
from harness.subjects import TEST_HOST, run

SERVER_COUNT, DISK_COUNT = 3, 4
# On a shared file system, every write would otherwise change the capacity of each disk, which takes a log command.
DISK_CAPACITY = "4GiB"


def fetch(ca_file: Path, port: int, path: str, *arguments: str) -> str:
    """The body of a successful response, or else nothing."""
    command = ["curl", "-sf", "--cacert", str(ca_file), *arguments, f"https://{TEST_HOST}:{port}{path}"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return "" if done.returncode else done.stdout or "\n"


def make_disks(rig: Rig, name: str) -> list[Path]:
    paths = [rig.dir / f"{name}-disk{number}" for number in range(DISK_COUNT)]
    for path in paths:
        path.mkdir()
    return paths


class Installation:
    """An ingestd cluster of the programs in `binaries`. Its peers may import from `share`."""

    def __init__(self, rig: Rig, share: Path, binaries: Path, name: str = "ingestd") -> None:
        self._rig, self._share, self._bin, self._name = rig, share, binaries.resolve(), name
        first = rig.dir / f"{name}0"
        self.ca_file, self._token_file = first / "api-ca.crt", first / "admin.token"
        ports, s3_ports = ([free_port() for _ in range(SERVER_COUNT)] for _ in range(2))
        joining = ["--join", f"127.0.0.1:{ports[0]}", "--secret-file", str(first / "cluster.secret")]
        self.servers = [
            self._start(number, joining if number else ["--cluster", "--erasure", "8+4"], port, s3_port)
            for number, (port, s3_port) in enumerate(zip(ports, s3_ports, strict=True))
        ]
        wait_for(self._has_all_voters, "three voters", 180)
        token = self.cli("tokens", "add", "admin", "--name", "benchmark")
        self._token_file = rig.dir / f"{name}.token"
        self._token_file.write_text(token)
        keys = json.loads(self._get("/s3/credentials"))
        self.system = System(
            name, self.servers, s3_ports, keys["access_key"], keys["secret_key"], TEST_HOST, self.ca_file
        )

    @property
    def authorization(self) -> list[str]:
        """For curl."""
        return ["-H", f"Authorization: Bearer {self._token_file.read_text().strip()}"]

    def cli(self, *arguments: object) -> str:
        environment = self._rig.environment(0) | {
            "INGEST_API": f"https://{TEST_HOST}:{self.servers[0].port}",
            "INGEST_CA_FILE": str(self.ca_file),
            "INGEST_TOKEN_FILE": str(self._token_file),
        }
        return run(self._bin / "ingest-cli", *arguments, env=environment).strip()

    def upload(self, file: Path, dataset: str) -> None:
        url = f"https://{TEST_HOST}:{self.servers[0].port}/add/{dataset}/file"
        subjects.curl("--cacert", str(self.ca_file), *self.authorization, "-T", str(file), url)

    def remove(self, *datasets: str) -> None:
        """Skips those that do not exist. S3 writes wait in a draft, which would block the removal."""
        for draft in self._list("/drafts"):
            if draft["dataset"] in datasets:
                self.cli("draft", "discard", draft["dataset"], "--draft", draft["name"])
        for dataset in self._list("/catalog"):
            if dataset["name"] in datasets:
                self.cli("dataset", "rm", "--now", dataset["name"])

    def _list(self, path: str) -> list[dict[str, str]]:
        return [json.loads(line) for line in self._get(path).splitlines() if line]

    def _get(self, path: str) -> str:
        return fetch(self.ca_file, self.servers[0].port, path, *self.authorization)

    def _has_all_voters(self) -> bool:
        voters = json.loads(self._get("/health/report") or "{}").get("voters") or {}
        return bool(sum(voters.values()) == SERVER_COUNT)

    def _start(self, number: int, membership: list[str], peer_port: int, s3_port: int) -> Server:
        name, port = f"{self._name}{number}", free_port()
        program, data = self._bin / "ingestd", self._rig.dir / name
        disks = [f"--disk={path}" for path in make_disks(self._rig, name)]
        run(program, "init", "--data", data, *membership, "--tls", TEST_HOST, "--host", name, *disks)
        flags = {
            "--data": data,
            "--name": name,
            "--listen": f"{TEST_HOST}:{port}",
            **dict.fromkeys(("--peer-listen", "--advertise"), f"127.0.0.1:{peer_port}"),
            **{flag: f"127.0.0.1:{free_port()}" for flag in ("--etcd-client-listen", "--etcd-peer-listen")},
        }
        settings = {
            "INGESTD_S3_LISTEN": f"{TEST_HOST}:{s3_port}",
            "INGESTD_IMPORT_SOURCES": f"{self._share.as_uri()}/",
            "INGESTD_STORAGE_CAPACITY": DISK_CAPACITY,
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        server = self._rig.serve([program, *(f"{flag}={value}" for flag, value in flags.items())], data, port, settings)
        wait_for(lambda: fetch(self.ca_file, port, "/readyz"), name)
        return server


def start_minio(rig: Rig) -> System:
    certificates = rig.dir / "certificates"
    (certificates / "CAs").mkdir(parents=True)
    ca_file = certificates / "public.crt"
    run(
        *"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=benchmark".split(),
        *("-addext", f"subjectAltName=IP:{TEST_HOST}", "-keyout", certificates / "private.key", "-out", ca_file),
    )
    (certificates / "CAs/own.crt").write_bytes(ca_file.read_bytes())
    ports, secret = [free_port() for _ in range(SERVER_COUNT)], os.urandom(8).hex()
    drives = [f"https://{TEST_HOST}:{port}{path}" for port in ports for path in make_disks(rig, f"minio{port}")]
    settings = {
        "MINIO_ROOT_USER": "benchmark",
        "MINIO_ROOT_PASSWORD": secret,
        "MINIO_UPDATE": "off",
        "MINIO_BROWSER": "off",
        "MINIO_CI_CD": "1",
        "MINIO_STORAGE_CLASS_STANDARD": "EC:4",
    }
    command = ["minio", "server", "--certs-dir", certificates, "--address"]
    servers = [rig.serve([*command, f":{port}", *drives], rig.dir / f"minio{port}", port, settings) for port in ports]
    wait_for(lambda: all(fetch(ca_file, port, "/minio/health/cluster") for port in ports), "MinIO")
    return System("MinIO", servers, ports, "benchmark", secret, TEST_HOST, ca_file)


def curl(system: System, node: int, key: str, *arguments: str) -> str:
    """A signed request to the S3 listener of one server."""
    return subjects.curl(
        *("--cacert", str(system.ca_file), "--aws-sigv4", "aws:amz:us-east-1:s3"),
        *("-u", f"{system.access_key}:{system.secret}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *arguments),
        f"https://{system.host}:{system.ports[node]}/{key}",
    )


def remove_buckets(system: System, *buckets: str) -> None:
    for bucket in buckets:
        rclone(system, "purge", f"m:{bucket}")


def rclone(system: System, *arguments: object) -> None:
    """The remote `m:` is the first server of the system."""
    remote = {
        "TYPE": "s3",
        "PROVIDER": "Minio",
        "ENDPOINT": f"https://{system.host}:{system.ports[0]}",
        "ACCESS_KEY_ID": system.access_key,
        "SECRET_ACCESS_KEY": system.secret,
    }
    environment = {f"RCLONE_CONFIG_M_{name}": value for name, value in remote.items()}
    environment |= {"RCLONE_CONFIG": os.devnull, "AWS_CA_BUNDLE": "", "AWS_EC2_METADATA_DISABLED": "true"}
    run("rclone", "--ca-cert", system.ca_file, *arguments, env=environment)
