"""Makes the fixtures that pin down the rules of cluster versions 1 to 9. From Tests/EndToEnd:

    python3 -m releases.activations DIRECTORY_OF_THE_PROGRAMS_OF_0.9.0

writes earlier/0.9.0-held-at-VERSION.tar.xz. Release 0.9.0 then opens those and the fixtures of the releases before it,
and activates its cluster version. earlier/0.9.0-activations.tar.xz gets the resulting states, each with its archived
commands and its digest.
"""

import argparse
import json
import pathlib
import shutil
import tempfile

import release_servers
from bench import Bench
from cluster import Cluster
from cluster_version import RELEASES, expect_newest_version
from durability.checks_restore import run
from release_fixtures import FOLDER, pack, unpack
from releases import unapplied_logs, uneven_zones
from releases.checks_release import RELEASES_WITH_DISKS, configure_for_fixture, server_fixture, standalone_fixture

RELEASE = '0.9.0'
FIXTURE = f'{RELEASE}-activations'
# The last release gets its own version from the start, and needs no activation.
EARLIER_RELEASES = [release for release, version in RELEASES.items() if version < RELEASES[RELEASE]]


def activate_standalone(bench, release):
    daemon, _ = (server_fixture if release in RELEASES_WITH_DISKS else standalone_fixture)(bench, release)
    expect_newest_version(daemon.start(), RELEASES[RELEASE])
    daemon.stop()
    return daemon


def activate(cluster):
    """Returns its first server."""
    with cluster:
        for peer in cluster.peers:
            expect_newest_version(peer, RELEASES[RELEASE])
    return cluster.peers[0]


def activate_cluster(bench, release):
    cluster = Cluster(bench)
    configure_for_fixture(bench, cluster.peers)
    if release in RELEASES_WITH_DISKS:
        release_servers.configure(bench, cluster.peers)
    unpack(f'{release}-cluster', cluster.directory)
    for peer in cluster.peers if release in RELEASES_WITH_DISKS else []:
        release_servers.use_tls(peer)
    return activate(cluster)


def activate_zones(bench, release):
    cluster = uneven_zones.make_cluster(bench)
    unpack(f'{release}-zones', cluster.directory)
    return activate(cluster)


def hold_and_activate(bench, version):
    # The state keeps these addresses until each peer restarts. On 127.0.0.1, another check could own their ports.
    cluster = unapplied_logs.make_cluster(bench, version, '--peer-listen', '127.0.10.1:0')
    manifest = unapplied_logs.populate(cluster, version)
    pack(cluster.directory, manifest, FOLDER / f'{unapplied_logs.name_of(version)}.tar.xz')
    for peer in cluster.peers:
        del peer.environment['INGESTD_CLUSTER_MAX_VERSION']
    return activate(cluster)


def activations():
    """The name of each fixture, the function that activates it, and that function's argument."""
    for version in unapplied_logs.VERSIONS:
        yield unapplied_logs.name_of(version), hold_and_activate, version
    for release in EARLIER_RELEASES:
        yield f'{release}-standalone', activate_standalone, release
        yield f'{release}-cluster', activate_cluster, release
    yield '0.8.0-zones', activate_zones, '0.8.0'


def save_state(daemon, destination):
    """Returns the position and the digest that the release reports for it."""
    report = json.loads(run(daemon, 'state', 'check'))
    destination.mkdir()
    for path in daemon.directory.glob('state.sqlite*'):
        shutil.copy(path, destination)
    if (snapshots := daemon.directory / 'snapshots').is_dir():
        shutil.copytree(snapshots, destination / snapshots.name)
    return {key: report[key] for key in ('applied_index', 'digest')}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('programs', type=pathlib.Path)
    programs = parser.parse_args().programs
    options = argparse.Namespace(daemon=programs / 'ingestd', cli=programs / 'ingest-cli', seed=0)
    with tempfile.TemporaryDirectory() as states:
        manifest = {}
        for name, function, argument in activations():
            with tempfile.TemporaryDirectory() as directory:
                bench = Bench(options, directory)
                try:
                    manifest[name] = save_state(function(bench, argument), pathlib.Path(states, name))
                finally:
                    bench.end()
            print(name, manifest[name], flush=True)
        pack(pathlib.Path(states), manifest, FOLDER / f'{FIXTURE}.tar.xz')


if __name__ == '__main__':
    main()
