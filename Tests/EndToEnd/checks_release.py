"""Compatibility with earlier releases: their data directories, and their daemons beside this one."""
import os
import pathlib
import subprocess

import archives
from catalog import mark
from checks_damage import forget_state
from checks_restore import run
from cluster import Cluster, VotingCluster, copies, dataset, entries, expect_in_time
from cluster_version import NEWEST_VERSION, active_version, expect_newest_version
from daemon import CheckSkipped, eventually, expect
from forms import add
from release_fixtures import call, expect_listings, expect_usable, files_of, populate, require_tokens, unpack

HOLD_BACK = 'INGESTD_CLUSTER_MAX_VERSION'
# The highest cluster version of each release.
RELEASES = {'0.1.0': 1, '0.2.0': 2}
# The format of the root records at each cluster version.
RECORD_FORMATS = {1: 2, 2: 3, 3: 3}


def record_formats(daemons):
    paths = [path for daemon in daemons for path in daemon.directory.glob('roots/*.car')]
    try:
        return {archives.read_cbor(archives.read_carv1(path.read_bytes())[1][-1][2])[0]['version'] for path in paths}
    except FileNotFoundError:
        # The daemon deleted a superseded record meanwhile.
        return record_formats(daemons)


def expect_activated(daemons):
    for daemon in daemons:
        expect_newest_version(daemon)
    eventually(lambda: record_formats(daemons) == {RECORD_FORMATS[NEWEST_VERSION]}, 'the root records are not upgraded')


def expect_upgraded(daemons, manifest):
    """Waits for the newest cluster version, then adds and updates a root that the release pinned."""
    expect_activated(daemons)
    daemon, root = daemons[0], manifest['roots']['named']
    before = daemon.pins()[root]
    added = add(daemon.api, entries(files_of('named')), chunker='size-2000')
    expect(added.root == root, 'adding again returned %s', added)
    after = call(daemon.api, 'POST', '/pins/' + root, update=True, name='updated').json
    expect(after['name'] == 'updated', 'the update returned %s', after)
    for field in ('metadata', 'replication_factor_min'):
        expect(after[field] == before[field], '%s changed from %s to %s', field, before[field], after[field])


def recorded_pins(daemon):
    """The pins without exact times: a version 1 record is written shortly before the commit that sets them."""
    return {root: pin | {'timestamp': None, 'expire_at': pin['expire_at'][:16]} for root, pin in daemon.pins().items()}


def standalone_fixture(bench, release):
    daemon = bench.make_daemon()
    require_tokens(bench, [daemon])
    return daemon, unpack(f'{release}-standalone', daemon.directory)


def a_released_standalone_directory_opens_verifies_and_resumes(bench):
    for release in RELEASES:
        daemon, manifest = standalone_fixture(bench, release)
        expect_usable(bench, [daemon.start()], manifest)
        daemon.expect_agreement()
        expect_upgraded([daemon], manifest)
        daemon.stop()
        run(daemon, 'state', 'check')


def a_released_standalone_directory_is_restored_and_rebuilt(bench):
    for release in RELEASES:
        restore_and_rebuild(bench, release)


def restore_and_rebuild(bench, release):
    daemon, manifest = standalone_fixture(bench, release)
    version, backup = RELEASES[release], bench.directory / f'backup-{release}'
    daemon.environment[HOLD_BACK] = str(version)
    run(daemon, 'backup', backup)
    forget_state(daemon)
    run(daemon, 'restore', backup)
    expect_usable(bench, [daemon.start()], manifest)
    before = recorded_pins(daemon)
    daemon.stop()
    forget_state(daemon)
    run(daemon, 'rebuild')
    after = recorded_pins(daemon.start())
    expect(after == before, 'the pins are %s, expected %s', after, before)
    daemon.stop()
    expect(record_formats([daemon]) == {RECORD_FORMATS[version]}, 'version %d wrote a new record format', version)


def released_cluster_directories_open_verify_and_resume(bench):
    open_cluster_fixture(bench, '0.1.0')


def released_cluster_directories_keep_their_fragments_and_versions(bench):
    open_cluster_fixture(bench, '0.2.0')


def open_cluster_fixture(bench, release):
    cluster = Cluster(bench)
    require_tokens(bench, cluster.peers)
    manifest = unpack(f'{release}-cluster', cluster.directory)
    with cluster:
        expect_usable(bench, cluster.peers, manifest)
        cluster.expect_agreement()
        expect_upgraded(cluster.peers, manifest)
        cluster.checked_states()


def released_daemon():
    if not (directory := os.environ.get('INGEST_RELEASED_BIN')):
        raise CheckSkipped('INGEST_RELEASED_BIN does not name a directory with the programs of a release')
    return str(pathlib.Path(directory) / 'ingestd')


def released_version():
    """The highest cluster version of the released daemon."""
    release = subprocess.check_output([released_daemon(), '--version'], text=True).split()[-1]
    expect(release in RELEASES, 'INGEST_RELEASED_BIN has release %s, expected one of %s', release, list(RELEASES))
    return RELEASES[release]


def switch(daemon, program, hold_back=False):
    """Stops a daemon and selects the program for its next start. `hold_back` keeps the version of the release."""
    daemon.stop()
    daemon.program = str(program)
    daemon.environment.pop(HOLD_BACK, None)
    if hold_back:
        daemon.environment[HOLD_BACK] = str(released_version())


def expect_release_refuses(daemon):
    shards = daemon.names('shards')
    switch(daemon, released_daemon())
    daemon.spawn()
    expect(daemon.wait() != 0, 'the release accepted the state of a newer cluster version')
    expect(daemon.names('shards') == shards, 'the refused start changed the shards')


@mark('full')
def a_held_back_standalone_peer_can_be_downgraded(bench):
    released = released_daemon()
    daemon = bench.make_daemon()
    require_tokens(bench, [daemon])
    daemon.program = released
    switch(daemon.start(), bench.options.daemon, hold_back=True)
    manifest = populate([daemon.start()])
    switch(daemon, released)
    daemon.start()
    for path, saved in manifest['listings'].items():
        # Compare only the fields that the release has.
        saved[:] = [{key: new[key] for key in old} for new, old in zip(saved, daemon.api.get_lines(path), strict=True)]
    expect_usable(bench, [daemon], manifest)
    daemon.stop()
    run(daemon, 'state', 'check')
    run(daemon, 'rebuild')
    daemon.program = str(bench.options.daemon)
    expect_upgraded([daemon.start()], manifest)
    expect_release_refuses(daemon)


@mark('full')
def a_cluster_is_upgraded_downgraded_and_activated_peer_by_peer(bench):
    released, current, version = released_daemon(), bench.options.daemon, released_version()
    cluster = VotingCluster(bench)
    require_tokens(bench, cluster.peers)
    for peer in cluster.peers:
        peer.program = released
    first, second, third = cluster.peers

    def restart(peer, program, hold_back=False):
        switch(peer, program, hold_back)
        cluster.start()

    def expect_held_back(stage):
        for number in range(3):
            files = dataset(f'{stage} {number}', 5000)
            root = cluster.add(files, through=number, **copies(2))
            cluster.expect_reads(root, files)
        expect(active_version(first) == version, '%s: the cluster version is %d', stage, active_version(first))
        if version == 1:
            answer = first.api.request('POST', f'/pins/{root}?update=true&name=early')
            expect(answer.status >= 400 and b'p2' in answer.body, '%s: an update returned %s', stage, answer)
        expect_in_time(cluster.digest_disagreement)
        expect(record_formats(cluster.peers) == {RECORD_FORMATS[version]}, '%s: a new record format was written', stage)

    with cluster:
        cluster.expect_voters(3)
        manifest = populate(cluster.peers)
        restart(first, current)
        expect_listings(first, manifest)
        restart(second, current)
        expect_usable(bench, cluster.peers, manifest)
        expect_held_back('mixed')
        restart(third, current, hold_back=True)
        expect_held_back('held back')
        restart(second, released)
        expect_held_back('downgraded')
        restart(second, current)
        restart(third, current)
        expect_upgraded(cluster.peers, manifest)
        expect_release_refuses(third)
        third.program = str(current)
        third.start()
        cluster.expect_up()
        cluster.expect_sound()
        cluster.checked_states()


CHECKS = [
    a_released_standalone_directory_opens_verifies_and_resumes, a_released_standalone_directory_is_restored_and_rebuilt,
    released_cluster_directories_open_verify_and_resume, released_cluster_directories_keep_their_fragments_and_versions,
    a_held_back_standalone_peer_can_be_downgraded, a_cluster_is_upgraded_downgraded_and_activated_peer_by_peer]
