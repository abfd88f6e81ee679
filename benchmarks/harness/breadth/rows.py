"""One function for each feature. It compares ingestd with a peer, and checks both results."""

import functools
import json
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import ingestd  # type: ignore[import-not-found]

from harness.breadth.costs import Cost, Service
from harness.breadth.endpoint import Endpoint
from harness.breadth.site import FORM, Files, Site, check, contents, form, run, share
from harness.rig import MIB, Link

# For git fast-import.
COMMIT = "commit refs/heads/{}\ncommitter bench <bench@example.org> 0 +0000\ndata 0\n"
# The most CPU time for the large input, divided by the peer's: standalone, and in the cluster.
TARGETS = {
    "put-versions": (3.5, 5),
    "s3-delete": (2.5, 4),
    "s3-multipart": (3, 3),
    "s3-head": (1.5, 1.5),
    "py-transaction": (0.5, 0.5),
    "py-mv": (0.5, 0.5),
    "py-rm": (0.5, 0.5),
    "ls-deep": (0.7, 0.7),
    "ls-flat": (15, 15),
    "diff-flat": (40, 40),
    "cp-dataset": (4, 5),
    "mv-draft": (100, 100),
    "mirror": (60, 60),
    "add-get": (1, 1),
}
# The most seconds for the large input.
TIME_TARGETS = {"ls-diff-far": 3}


@dataclass
class Row:
    job: Callable[[Site, int], None]
    # Of the small input; 0 for a row without one.
    size: int
    peer: str
    sites: tuple[str, ...]


ROWS: dict[str, Row] = {}


def row(
    size: int, peer: str, sites: tuple[str, ...] = ("standalone", "cluster")
) -> Callable[[Callable[[Site, int], None]], None]:
    def register(job: Callable[[Site, int], None]) -> None:
        ROWS[job.__name__.replace("_", "-")] = Row(job, size, peer, sites)

    return register


@row(0, "MinIO", ("cluster",))
def idle(site: Site, _: int) -> None:
    """An empty cluster for 20 s, once the work of its start is over."""
    time.sleep(15)
    counts = site.ours.counts()
    rate, peer_rate = share(lambda service: service.rate(20), [site.ours, site.minio])
    counts = [after - before for before, after in zip(counts, site.ours.counts())]
    site.costs.append((Cost(20, 20 * rate, counts), Cost(20, 20 * peer_rate, [])))


@row(25, "MinIO")
def put_versions(site: Site, count: int) -> None:
    """One small PUT after another to /add, each of which makes a version."""
    files, name = site.files(count), site.name()
    site.compare(
        lambda: [site.api("PUT", f"/add/{name}/{path}", body=content) for path, content in files.items()],
        lambda: [site.minio_s3("PUT", f"/{name}/{path}", body=content) for path, content in files.items()],
        writes=True,
    )
    site.require(name, files)


@row(25, "s3fs")
def py_transaction(site: Site, count: int) -> None:
    """One small file after another in a transaction, as a library writes chunks."""
    files, name = site.files(count), site.name()

    def write(fs: Any) -> None:
        for path, content in files.items():
            fs.pipe_file(f"{name}/{path}", content)

    def in_transaction() -> None:
        with site.fs.transaction:
            write(site.fs)

    site.compare(in_transaction, lambda: write(site.s3fs), writes=True)
    site.require(name, files)


@row(25, "s3fs")
def py_mv(site: Site, count: int) -> None:
    """One call that moves a list of files."""
    files = site.files(count)
    name = site.stored(files)
    site.over_fsspec(
        lambda fs: fs.mv([f"{name}/{path}" for path in files], [f"{name}/{path}.old" for path in files]), writes=True
    )
    site.require(name, {f"{path}.old": content for path, content in files.items()})


@row(60, "s3fs")
def py_rm(site: Site, count: int) -> None:
    """One call that removes a list of files."""
    files, kept = site.files(count, per_directory=count), {"d0/kept": b"kept"}
    name = site.stored(files | kept)
    site.over_fsspec(lambda fs: fs.rm([f"{name}/{path}" for path in files]), writes=True)
    site.require(name, kept)


@row(5, "MinIO")
def s3_multipart(site: Site, count: int) -> None:
    """Multipart uploads of one part of up to 200 kB, as from a writer that does not know the size in advance."""
    files, name = site.files(count, largest=200_000), site.name()
    site.s3("PUT", f"/{name}")

    def upload(s3: Endpoint) -> None:
        for path, content in files.items():
            query = {
                "uploadId": re.findall(r"<UploadId>([^<]+)", s3("POST", f"/{name}/{path}", {"uploads": ""}).decode())[0]
            }
            s3("PUT", f"/{name}/{path}", query | {"partNumber": "1"}, content)
            part = f"<Part><PartNumber>1</PartNumber><ETag>{s3.header('etag')}</ETag></Part>"
            s3("POST", f"/{name}/{path}", query, f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode())

    site.over_s3(upload, writes=True)
    site.require(name, files)


@row(25, "MinIO")
def s3_delete(site: Site, count: int) -> None:
    """One DeleteObject after another."""
    files, kept = site.files(count, per_directory=count), {"d0/kept": b"kept"}
    name = site.stored(files | kept)
    site.over_s3(lambda s3: [s3("DELETE", f"/{name}/{path}") for path in files], writes=True)
    site.require(name, kept)


@functools.lru_cache(2)
def tables(site: Site, count: int) -> tuple[str, Files]:
    """Files of 3 to 7 MiB that were not written through S3."""
    files = {
        f"part-{number}.parquet": site.random.randbytes(site.random.randint(3 * MIB, 7 * MIB))
        for number in range(count)
    }
    return site.stored(files), files


@row(5, "MinIO")
def s3_footers(site: Site, count: int) -> None:
    """The first read of the last 64 KiB of each file."""
    name, files = tables(site, count)
    footers = site.over_s3(
        lambda s3: [s3("GET", f"/{name}/{path}", headers={"range": "bytes=-65536"}) for path in files]
    )
    check(footers == [[content[-65536:] for content in files.values()]] * 2, "footers")


@row(5, "MinIO")
def s3_head(site: Site, count: int) -> None:
    """The first HeadObject of each file."""
    name, files = tables(site, count)

    def size(s3: Endpoint, path: str) -> int:
        s3("HEAD", f"/{name}/{path}")
        return int(s3.header("content-length"))

    check(site.over_s3(lambda s3: [size(s3, path) for path in files]) == [list(map(len, files.values()))] * 2, "sizes")


@row(200, "restic", ("standalone",))
def ls_deep(site: Site, count: int) -> None:
    """`ls -r` of a tree of twelve levels with three branches each."""
    files = {
        "/".join([*site.random.choices("abc", k=12), f"{number}.bin"]): site.random.randbytes(300)
        for number in range(count)
    }
    tree = site.tree(files)
    site.cli("add", "-Q", "--name", tree.name, tree)
    site.restic(tree, "init")
    site.restic(tree, "backup", tree)
    site.ours.settle()
    listings = site.compare(
        lambda: site.cli("ls", "-r", tree.name), lambda: site.restic(tree, "ls", "latest"), uses_minio=False
    )
    check(
        all(
            {word.removeprefix(f"{tree}/") for word in listing.split() if word.endswith(".bin")} == set(files)
            for listing in listings
        ),
        "listings",
    )


@functools.lru_cache(2)
def flat_versions(site: Site, count: int) -> tuple[str, list[str], Files, list[str]]:
    """Two versions of one directory, which differ in a tenth of its files: the dataset, the command for git with the
    same two commits, the files, and the changed paths."""
    files = site.files(count, per_directory=count, largest=300)
    changes = {path: site.random.randbytes(301) for path in site.random.sample(list(files), count // 10)}
    name = site.name(bucket=False)
    for version in files, changes:
        site.api("POST", f"/add/{name}/", body=form(version), headers=FORM)
    site.ours.settle()
    return name, repository(site, [files, changes]), files, sorted(changes)


def repository(site: Site, commits: list[Files]) -> list[str]:
    """The command for a bare repository of git with these commits on `main`."""
    path = site.rig.dir / f"{site.name(bucket=False)}.git"
    run("git", "init", "--bare", "--initial-branch=main", path)
    stream = "".join(
        COMMIT.format("main")
        + "".join(f"M 644 inline {name}\ndata {2 * len(content)}\n{content.hex()}\n" for name, content in files.items())
        for files in commits
    )
    run("git", "-C", path, "fast-import", "--quiet", stdin=stream)
    return ["git", "-C", str(path)]


@row(5000, "git")
def ls_flat(site: Site, count: int) -> None:
    """`ls` of one large directory into a pipe."""
    name, git, files, _ = flat_versions(site, count)
    listings = site.compare(
        lambda: site.cli("ls", f"{name}@2/d0"), lambda: run(*git, "ls-tree", "--long", "main:d0"), uses_minio=False
    )
    check(
        all({f"d0/{line.split()[-1]}" for line in listing.splitlines()} == set(files) for listing in listings),
        "listings",
    )


@row(5000, "git")
def diff_flat(site: Site, count: int) -> None:
    """`diff` of two versions of one large directory."""
    name, git, _, changed = flat_versions(site, count)
    listings = site.compare(
        lambda: site.cli("diff", f"{name}@1", f"{name}@2"),
        lambda: run(*git, "diff", "--name-status", "main~", "main"),
        uses_minio=False,
    )
    check(all(sorted(line.split()[-1] for line in listing.splitlines()) == changed for listing in listings), "changes")


@row(5000, "git")
def ls_diff_far(site: Site, count: int) -> None:
    """`ls` and then `diff` of one large directory, at a round trip of 40 ms."""
    name, git, files, changed = flat_versions(site, count)
    port = Link(site.api.port, round_trip=0.04).port
    listings, _ = site.compare(
        lambda: [site.rig.cli(port, "ls", f"{name}@2/d0"), site.rig.cli(port, "diff", f"{name}@1", f"{name}@2")],
        lambda: [run(*git, "ls-tree", "--long", "main:d0"), run(*git, "diff", "--name-status", "main~", "main")],
        uses_minio=False,
    )
    check([len(listing.splitlines()) for listing in listings] == [len(files), len(changed)], "listings")


@row(5000, "git")
def cp_dataset(site: Site, count: int) -> None:
    """`cp` of one large directory to a new dataset."""
    name, git, _, _ = flat_versions(site, count)
    site.compare(
        lambda: site.cli("cp", f"{name}@2/d0", f"{name}-copy/d0"),
        lambda: run(*git, "clone", "--bare", "--no-local", "--depth=1", ".", "copy"),
        writes=True,
        uses_minio=False,
    )
    check(site.fs.info(f"{name}-copy/d0")["cid"] == site.fs.info(f"{name}@2/d0")["cid"], "the copy")
    check(run(*git, "-C", "copy", "rev-parse", "main:d0") == run(*git, "rev-parse", "main:d0"), "the clone")


@row(5000, "git")
def mv_draft(site: Site, count: int) -> None:
    """`mv` of one large directory in a draft, which is also what Python's `mv` sends in a transaction."""
    name, git, _, _ = flat_versions(site, count)
    rename = COMMIT.format("moved") + "from refs/heads/main\nR d0 d1\n"
    site.compare(
        lambda: site.cli("mv", "--draft", "move", f"{name}/d0", f"{name}/d1"),
        lambda: run(*git, "fast-import", "--quiet", stdin=rename),
        writes=True,
        uses_minio=False,
    )
    site.cli("commit", "--draft", "move", name)
    site.ours.settle()
    check(site.fs.info(f"{name}/d1")["cid"] == site.fs.info(f"{name}@2/d0")["cid"], "the move")
    check(run(*git, "rev-parse", "moved:d1") == run(*git, "rev-parse", "main:d0"), "the rename")


@row(3000, "restic", ("standalone",))
def add_get(site: Site, count: int) -> None:
    """`add` and then `get` of tiny files."""
    files = site.files(count, largest=300)
    tree = site.tree(files)
    site.restic(tree, "init")
    site.compare(
        lambda: (site.cli("add", "-Q", "--name", tree.name, tree), site.cli("get", tree.name, "-o", f"{tree}.ours")),
        lambda: (site.restic(tree, "backup", tree), site.restic(tree, "restore", "latest", "-t", f"{tree}.peer")),
        writes=True,
        uses_minio=False,
    )
    check(contents(Path(f"{tree}.ours")) == contents(Path(f"{tree}.peer{tree}")) == files, "copies")


@row(20, "git", ("standalone",))
def mirror(site: Site, count: int) -> None:
    """The first `mirror` of a history in which each version adds one file, to a second daemon."""
    files, name = site.files(count), site.name(bucket=False)
    for path, content in files.items():
        site.api("PUT", f"/add/{name}/{path}", body=content)
    git = repository(site, [{path: content} for path, content in files.items()])
    copy = site.rig.solo(f"{name}-copy")
    site.ours.settle()
    site.compare(
        lambda: site.cli("mirror", "--from", site.api.url, "--to", copy.url, name),
        lambda: run(*git, "clone", "--mirror", "--no-local", ".", "copy"),
        writes=True,
        uses_minio=False,
        service=Service([*site.ours.servers, copy], has_metrics=True),
    )
    roots = [[version.root for version in fs.versions(name)] for fs in (site.fs, ingestd.IngestdFileSystem(copy.url))]
    check(
        roots[0] == roots[1] and len(roots[0]) == count == int(run(*git, "-C", "copy", "rev-list", "--count", "main")),
        "history",
    )
    copy.kill()


@row(200, "rclone")
def feed(site: Site, count: int) -> None:
    """Moving the files of a folder into a dataset."""
    files, name = site.files(count), site.name()
    ours, peer = site.tree(files), site.tree(files)
    site.compare(
        lambda: site.cli("put", "--min-age", "0", "--remove-source", ours, name),
        lambda: site.rclone("move", peer, f"minio:{name}"),
        writes=True,
    )
    check(not contents(ours) and not contents(peer), "the sources")
    site.require(name, files)


@row(300, "rclone")
def du_directory(site: Site, count: int) -> None:
    """The size of a directory."""
    files = site.files(count)
    name = site.stored(files)
    sizes = site.compare(
        lambda: site.cli("du", "--enc=json", f"{name}/"), lambda: site.rclone("size", "--json", f"minio:{name}")
    )
    check(
        [json.loads(size.splitlines()[-1])["bytes"] for size in sizes] == [sum(map(len, files.values()))] * 2, "sizes"
    )


@row(50, "git", ("standalone",))
def path_history(site: Site, count: int) -> None:
    """The versions that have changed one path, in a history in which each version adds one file."""
    files, name = site.files(count), site.name(bucket=False)
    for path, content in files.items():
        site.api("PUT", f"/add/{name}/{path}", body=content)
    git, chosen = (
        repository(site, [{path: content} for path, content in files.items()]),
        site.random.choice(list(files)),
    )
    site.ours.settle()
    logs = site.compare(
        lambda: site.cli("versions", "--enc=json", f"{name}/{chosen}"),
        lambda: run(*git, "log", "--oneline", "main", "--", chosen),
        uses_minio=False,
    )
    check([len(log.splitlines()) for log in logs] == [1, 1], "histories")


@row(1000, "MinIO", ("cluster",))
def bare_cid(site: Site, count: int) -> None:
    """The first read of 50 blocks by their CIDs alone, among that many coded versions."""
    files, name = site.files(count), site.name()
    share(lambda path: site.api("PUT", f"/add/{name}-{path}", body=files[path]), files, workers=8)
    chosen = site.random.sample(list(files), min(50, count))
    for path in chosen:
        site.minio_s3("PUT", f"/{name}/{path}", body=files[path])
    cids = [site.fs.info(f"{name}-{path}")["cid"] for path in chosen]
    site.ours.settle()
    blocks = site.compare(
        lambda: [site.api("GET", f"/ipfs/{cid}") for cid in cids],
        lambda: [site.minio_s3("GET", f"/{name}/{path}") for path in chosen],
    )
    check(blocks == [[files[path] for path in chosen]] * 2, "blocks")
