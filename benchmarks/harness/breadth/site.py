"""ingestd and its peers side by side, and the inputs that they are given."""

import os
import random
import statistics
import subprocess
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import ingestd  # type: ignore[import-not-found]
import s3fs  # type: ignore[import-not-found]

from harness.breadth.costs import Cost, Job, Service
from harness.breadth.endpoint import KEY, SECRET, Endpoint
from harness.rig import Rig, free_port
from harness.setups import wait_for_voters
from harness.subjects import TEST_HOST

FORM = {"content-type": "multipart/form-data; boundary=b0undary"}
Files = dict[str, bytes]


def run(*command: object, stdin: str = "", **env: str) -> str:
    done = subprocess.run(
        [str(word) for word in command], input=stdin, capture_output=True, text=True, env=os.environ | env
    )
    if done.returncode:
        raise RuntimeError(f"{command[:3]}: exit {done.returncode}: {done.stderr[-300:]}")
    return done.stdout


def form(files: Files) -> bytes:
    head = '--b0undary\r\nContent-Disposition: form-data; name="file"; filename="{}"\r\n\r\n'
    return (
        b"".join(head.format(path).encode() + content + b"\r\n" for path, content in files.items())
        + b"--b0undary--\r\n"
    )


def contents(top: Path) -> Files:
    return {str(path.relative_to(top)): path.read_bytes() for path in top.rglob("*") if path.is_file()}


def check(condition: object, what: str) -> None:
    if not condition:
        raise RuntimeError(f"wrong result: {what}")


def share(job: Callable[[Any], Any], items: Iterable[Any], workers: int = 16) -> list[Any]:
    with ThreadPoolExecutor(workers) as pool:
        return list(pool.map(job, items))


class Site:
    """ingestd and MinIO side by side: one process each, or three servers with four disks each and 4+2."""

    def __init__(self, rig: Rig, is_cluster: bool, seed: int) -> None:
        self.rig, self.is_cluster, self.serial, self.random = rig, is_cluster, 0, random.Random(seed)
        (self.ours, self.s3), (self.minio, self.minio_s3) = self.start_ingestd(), self.start_minio()
        self.api = Endpoint("127.0.0.1", self.ours.servers[0].port)
        self.fs = ingestd.IngestdFileSystem(self.api.url, retry_for=30)
        self.s3fs = s3fs.S3FileSystem(endpoint_url=self.minio_s3.url, key=KEY, secret=SECRET, use_listings_cache=False)
        # No row pays for the start of a client.
        self.fs.ls("")
        self.s3fs.ls("")
        self.costs: list[tuple[Cost, Cost]] = []
        for service in self.minio, self.ours:
            service.idle_rate = statistics.median(service.rate(1) for _ in range(5))

    def disks(self, name: str) -> list[Path]:
        paths = [self.rig.dir / f"{name}-{number}" for number in range(4 if self.is_cluster else 1)]
        for path in paths:
            path.mkdir()
        return paths

    def start_ingestd(self) -> tuple[Service, Endpoint]:
        s3_ports = [free_port() for _ in range(3)]
        settings = [{"INGESTD_S3_LISTEN": f"127.0.0.1:{port}"} for port in s3_ports]
        s3 = Endpoint("127.0.0.1", s3_ports[0], signs=True)
        if not self.is_cluster:
            return Service([self.rig.solo(env=settings[0])], has_metrics=True), s3
        options = [[*(f"--disk={path}" for path in self.disks(f"peer{node}"))] for node in range(3)]
        options[0] += ["--erasure", "4+2"]
        servers = self.rig.cluster(3, init_options=options, own_settings=settings)
        wait_for_voters(servers)
        return Service(servers, has_metrics=True, shares_log=True), s3

    def start_minio(self) -> tuple[Service, Endpoint]:
        env = {
            "MINIO_ROOT_USER": KEY,
            "MINIO_ROOT_PASSWORD": SECRET,
            "MINIO_UPDATE": "off",
            "MINIO_BROWSER": "off",
            "MINIO_CI_CD": "1",
        }
        ports = [free_port() for _ in range(3 if self.is_cluster else 1)]
        disks = [self.disks(f"minio{port}") for port in ports]
        drives = (
            [f"http://{TEST_HOST}:{port}{paths[number]}" for number in range(4) for port, paths in zip(ports, disks)]
            if self.is_cluster
            else disks[0]
        )
        if self.is_cluster:
            env |= {"MINIO_ERASURE_SET_DRIVE_COUNT": "6", "MINIO_STORAGE_CLASS_STANDARD": "EC:2"}
        servers = [
            self.rig.serve(
                ["minio", "server", "--address", f":{port}", *drives], self.rig.dir / f"minio{port}", port, env
            )
            for port in ports
        ]
        return Service([server.ready("/minio/health/cluster") for server in servers]), Endpoint(
            TEST_HOST, ports[0], signs=True
        )

    def cli(self, *arguments: object) -> str:
        return self.rig.cli(self.api.port, *arguments)

    def rclone(self, *arguments: object) -> str:
        """MinIO is the remote `minio:`."""
        remote = {
            "TYPE": "s3",
            "PROVIDER": "Minio",
            "ENDPOINT": self.minio_s3.url,
            "ACCESS_KEY_ID": KEY,
            "SECRET_ACCESS_KEY": SECRET,
        }
        return run(
            "rclone",
            "--config",
            os.devnull,
            *arguments,
            **{f"RCLONE_CONFIG_MINIO_{name}": value for name, value in remote.items()},
        )

    def restic(self, tree: Path, *arguments: object) -> str:
        """On the repository beside `tree`."""
        return run(
            "restic", "-r", f"{tree}.restic", "--cache-dir", self.rig.dir / "restic", *arguments, RESTIC_PASSWORD=SECRET
        )

    def name(self, bucket: bool = True) -> str:
        """A new name for a dataset, and with `bucket` an empty bucket of that name in MinIO."""
        self.serial += 1
        if bucket:
            self.minio_s3("PUT", f"/set{self.serial}")
        return f"set{self.serial}"

    def files(self, count: int, per_directory: int = 37, largest: int = 3000) -> Files:
        return {
            f"d{number // per_directory}/{self.random.getrandbits(40):010x}.bin": self.random.randbytes(
                self.random.randint(1, largest)
            )
            for number in range(count)
        }

    def tree(self, files: Files) -> Path:
        top = self.rig.dir / self.name(bucket=False)
        for directory in {path.rpartition("/")[0] for path in files}:
            (top / directory).mkdir(parents=True, exist_ok=True)
        for path, content in files.items():
            (top / path).write_bytes(content)
        return top

    def stored(self, files: Files) -> str:
        """The name of a dataset with these files, and of a bucket of MinIO with the same."""
        name = self.name()
        self.api("POST", f"/add/{name}/", body=form(files), headers=FORM)
        share(lambda path: self.minio_s3("PUT", f"/{name}/{path}", body=files[path]), files)
        self.ours.settle()
        return name

    def compare(
        self, ours: Job, peer: Job, writes: bool = False, uses_minio: bool = True, service: Service | None = None
    ) -> list[Any]:
        """Measures both jobs, and returns their results."""
        cost, result = (service or self.ours).measure(ours, writes)
        peer_cost, peer_result = (self.minio if uses_minio else Service([])).measure(peer, writes)
        self.costs.append((cost, peer_cost))
        return [result, peer_result]

    def over_s3(self, job: Callable[[Endpoint], Any], writes: bool = False) -> list[Any]:
        return self.compare(lambda: job(self.s3), lambda: job(self.minio_s3), writes)

    def over_fsspec(self, job: Callable[[Any], Any], writes: bool = False) -> list[Any]:
        return self.compare(lambda: job(self.fs), lambda: job(self.s3fs), writes)

    def require(self, name: str, files: Files) -> None:
        """Both services have exactly these keys, and a sample of them has the right content."""
        for s3 in self.s3, self.minio_s3:
            check(s3.keys(name) == sorted(files), f"the keys of {name} at {s3.url}")
            check(
                all(s3("GET", f"/{name}/{path}") == files[path] for path in list(files)[:: len(files) // 5 + 1]),
                f"the content of {name}",
            )
