"""Compatibility with earlier releases: their data directories, and their daemons beside this one."""
import datetime
import os
import pathlib
import re
import subprocess
import urllib.parse

import archives
import packages
import release_datasets
import release_peers
import release_servers
from calls import call
from catalog import mark
from durability.checks_damage import forget_state
from cli.checks_mirror import mirror
from datasets.checks_edits import put
from durability.checks_restore import run
from client import Client
from cluster import Cluster, VotingCluster, copies, dataset, entries, expect_in_time
from cluster_version import (
    LATEST_RELEASE, NEWEST_VERSION, OLDEST_SERVED_VERSION, RELEASES, active_version, expect_newest_version)
from daemon import InputMissing, eventually, expect, is_index
from forms import add
from release_fixtures import (
    add_datasets, expect_listings, expect_usable, files_of, populate, require_tokens, serve_s3, unpack)
from salvage import delete_files
from standing import CORRUPTION, expects_errors
from trees import read_tree

HOLD_BACK = 'INGESTD_CLUSTER_MAX_VERSION'
# Those whose fixtures store shards in the data directory.
RELEASES_WITHOUT_DISKS = [release for release, version in RELEASES.items() if version < 4]
RELEASES_WITH_DISKS = [release for release in RELEASES if release not in RELEASES_WITHOUT_DISKS]
# Format 5 describes a layer or a write to a draft, and format 6 a root with many claims or one of those.
RECORD_FORMATS = {4, 5, 6}


def record_formats(daemons):
    paths = [path for daemon in daemons for path in daemon.directory.glob('roots/*.car')]
    try:
        return {archives.read_cbor(archives.read_carv1(path.read_bytes())[1][-1][2])[0]['version'] for path in paths}
    except FileNotFoundError:
        # The daemon deleted a superseded record meanwhile.
        return record_formats(daemons)


def has_current_records(daemons):
    formats = record_formats(daemons)
    return formats and formats <= RECORD_FORMATS


def expect_activated(daemons):
    for daemon in daemons:
        expect_newest_version(daemon)
    eventually(lambda: has_current_records(daemons), 'the root records are not upgraded')


def migrated_versions(manifest):
    """For each (owner, name) that the release listed: the root, time, expiry and undo window of each version."""
    live, removed = (manifest['listings'][path] for path in ('/allocations', '/allocations?filter=unpinning'))
    datasets = {}
    for pin in sorted(live + removed, key=lambda pin: datetime.datetime.fromisoformat(pin['timestamp'])):
        if pin['type'] == 'meta-pin' and pin['name']:
            end = None if pin['expire_at'].startswith('0001') else pin['expire_at']
            deadlines = (None, end) if pin in removed else (end, None)
            versions = datasets.setdefault((pin['metadata']['token'], pin['name']), [])
            versions.append((pin['cid'], pin['timestamp'], *deadlines))
    return datasets


def expect_migrated(daemon, manifest):
    """Every named pin of the release must be a version, numbered from 1 in the order of the adds."""
    expect_newest_version(daemon)
    if 'datasets' in manifest:
        # The release had versions already, and its listings have them.
        release_datasets.await_attributes(daemon)
        return
    found = {}
    for entry in daemon.api.get_lines('/catalog') + daemon.api.get_lines('/catalog?removed=true'):
        path = f'/catalog/{urllib.parse.quote(entry["name"], safe="")}/versions?owner={entry["owner"]}'
        versions = daemon.api.get_lines(path) + daemon.api.get_lines(path + '&removed=true')
        versions.sort(key=lambda version: version['version'])
        expect([version['version'] for version in versions] == [*range(1, len(versions) + 1)], 'numbers: %s', versions)
        found[entry['owner'], entry['name']] = [
            (*map(version['pin'].get, ('root', 'created', 'expire_at')), version.get('removed_until'))
            for version in versions]
    wanted = migrated_versions(manifest)
    expect(found == wanted, 'the datasets are %s, expected %s', found, wanted)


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


def remove_attributes(daemon, manifest):
    """Their shards are in no listing, so they would keep the disks from agreeing with the listed pins."""
    if 'datasets' in manifest:
        call(daemon.api, 'DELETE', '/catalog/bucket/tags/paper')
        call(daemon.api, 'DELETE', '/catalog/bucket', keep_for='none')


def recorded_pins(daemon):
    """The pins without exact times: a version 1 record is written shortly before the commit that sets them."""
    return {root: pin | {'timestamp': None, 'expire_at': pin['expire_at'][:16]} for root, pin in daemon.pins().items()}


def configure_for_fixture(bench, daemons):
    require_tokens(bench, daemons)
    serve_s3(daemons)
    for daemon in daemons:
        # The open multipart upload is as old as the fixture.
        daemon.environment['INGESTD_S3_MULTIPART_EXPIRY'] = '876000h'


def standalone_fixture(bench, release):
    daemon = bench.make_daemon()
    configure_for_fixture(bench, [daemon])
    return daemon, unpack(f'{release}-standalone', daemon.directory)


@mark('ci')
def a_released_standalone_directory_opens_verifies_and_resumes(bench):
    for release in RELEASES_WITHOUT_DISKS:
        daemon, manifest = standalone_fixture(bench, release)
        expect_migrated(daemon.start(), manifest)
        expect_usable(bench, [daemon], manifest)
        remove_attributes(daemon, manifest)
        daemon.expect_agreement()
        expect_upgraded([daemon], manifest)
        daemon.stop()
        run(daemon, 'state', 'check')


@mark('ci')
def a_released_standalone_directory_is_restored_and_rebuilt(bench):
    for release in RELEASES_WITHOUT_DISKS:
        restore_and_rebuild(bench, release)


def restore_and_rebuild(bench, release):
    daemon, manifest = standalone_fixture(bench, release)
    backup = bench.directory / f'backup-{release}'
    run(daemon, 'backup', backup)
    forget_state(daemon)
    run(daemon, 'restore', backup)
    restored = recorded_pins(daemon.start())
    expect_usable(bench, [daemon], manifest)
    daemon.stop()

    daemon, _ = standalone_fixture(bench, release)
    forget_state(daemon)
    run(daemon, 'rebuild')
    rebuilt = recorded_pins(daemon.start())
    expect('version activated' not in daemon.log_text, 'the rebuilt state has an earlier cluster version')
    expect_newest_version(daemon)
    expect(restored.items() <= rebuilt.items(), 'the pins are %s, expected %s', rebuilt, restored)
    daemon.stop()


@mark('ci')
def released_records_rebuild_versions_drafts_and_attributes(bench):
    daemon, manifest = standalone_fixture(bench, '0.3.0')
    forget_state(daemon)
    run(daemon, 'rebuild')
    expect_newest_version(daemon.start())
    # The attribute table stays until the recovery is finished, so a commit migrates its base itself.
    release_datasets.expect_contents(daemon, manifest['datasets'])
    # The rebuilt state has no open uploads.
    release_datasets.expect_commits(bench, daemon, manifest['datasets'], resumed={})
    daemon.stop()
    run(daemon, 'state', 'check')


@mark('ci')
def released_cluster_directories_open_verify_and_resume(bench):
    open_cluster_fixture(bench, '0.1.0')


@mark('ci')
def released_cluster_directories_keep_their_fragments_and_versions(bench):
    open_cluster_fixture(bench, '0.2.0')


@mark('ci')
def released_cluster_directories_keep_their_drafts_attributes_and_owners(bench):
    open_cluster_fixture(bench, '0.3.0')


def open_cluster_fixture(bench, release):
    cluster = Cluster(bench)
    configure_for_fixture(bench, cluster.peers)
    manifest = unpack(f'{release}-cluster', cluster.directory)
    with cluster:
        expect_migrated(cluster.peers[0], manifest)
        expect_usable(bench, cluster.peers, manifest)
        remove_attributes(cluster.peers[0], manifest)
        cluster.expect_agreement()
        expect_upgraded(cluster.peers, manifest)
        cluster.checked_states()


def server_fixture(bench, release):
    daemon = bench.make_daemon(directory=bench.directory / f'standalone-{release}/data')
    configure_for_fixture(bench, [daemon])
    release_servers.configure(bench, [daemon])
    manifest = unpack(f'{release}-standalone', daemon.directory.parent)
    release_servers.use_tls(daemon)
    return daemon, manifest


@mark('ci', timeout=200 * len(RELEASES_WITH_DISKS))
def a_released_server_opens_and_loads_its_backup_and_export(bench):
    for release in RELEASES_WITH_DISKS:
        daemon, manifest = server_fixture(bench, release)
        verify_export(daemon, folder := daemon.directory.parent)
        expect_disks_up(daemon.start(), 3)
        expect_newest_version(daemon)
        expect_usable(bench, [daemon], manifest)
        daemon.stop()
        forget_state(daemon)
        disks = [f'--disk={disk}' for disk in release_servers.disks_of(daemon)]
        # The settings have the paths at which the fixture was made.
        release_servers.run_ingestd(daemon, 'restore', folder / release_servers.BACKUP, '--skip-missing-disks', *disks)
        expect_disks_up(daemon.start(), 3)
        release_servers.expect_complete(bench, daemon, manifest['servers'])
        daemon.stop()


@mark('ci')
def a_released_cluster_that_has_imported_gives_its_state_to_a_peer(bench):
    open_cluster_with_disks(bench, '0.4.0')


@mark('ci')
def a_released_cluster_with_tls_keeps_its_amended_attributes(bench):
    open_cluster_with_disks(bench, '0.5.0')


@mark('ci')
def a_released_cluster_continues_its_rotation_and_its_waiting_upload(bench):
    open_cluster_with_disks(bench, '0.6.0')


@mark('ci')
def a_released_cluster_continues_its_streamed_add(bench):
    open_cluster_with_disks(bench, '0.7.0')


@mark('ci')
def a_released_cluster_continues_an_add_that_released_a_shard(bench):
    open_cluster_with_disks(bench, '0.8.0')


@mark('ci')
def a_released_cluster_keeps_its_temporary_drafts_and_read_only_patterns(bench):
    open_cluster_with_disks(bench, '0.9.0')


@mark('ci')
def a_released_cluster_keeps_its_automatic_policies_and_its_feed(bench):
    open_cluster_with_disks(bench, '0.10.0')


def expect_upload_waits(cluster, manifest):
    """Starts only the first peer, so that the upload's coordinator stays down."""
    try:
        cluster.etcd.start()
        release_peers.expect_waiting(cluster.peers[0].start(), manifest)
        cluster.peers[0].stop()
    finally:
        cluster.etcd.kill()


def open_cluster_with_disks(bench, release):
    cluster = Cluster(bench)
    configure_for_fixture(bench, cluster.peers)
    release_servers.configure(bench, cluster.peers)
    manifest = unpack(f'{release}-cluster', cluster.directory)
    for peer in cluster.peers:
        release_servers.use_tls(peer)
    verify_export(cluster.peers[0], cluster.directory)
    if RELEASES[release] >= 6:
        expect_upload_waits(cluster, manifest)
    forget_state(last := cluster.peers[-1])
    with cluster:
        expect(any('installed a state snapshot' in line for line in last.log), 'the peer needed no snapshot')
        for peer in cluster.peers:
            expect_disks_up(peer, 9)
            expect_newest_version(peer)
        expect_usable(bench, cluster.peers, manifest)


@expects_errors(CORRUPTION)
def a_released_server_is_recovered_from_its_disks(bench):
    """Its records list no index, yet only the index has the directory once the last shard is lost."""
    for release in RELEASES_WITH_DISKS:
        daemon, manifest = server_fixture(bench, release)
        disks, root = release_servers.disks_of(daemon), manifest['roots']['named']
        shards = [pin for pin in manifest['listings']['/allocations']
                  if pin['type'] == 'shard-pin' and pin['name'].startswith('Größe 1-shard-')]
        last = max(shards, key=lambda pin: pin['name'])
        delete_files(disks, {last['cid']})
        # The previous state supplies only the tokens.
        release_servers.run_ingestd(
            daemon, 'recover', '--from-disks', '--skip-missing-disks', *[f'--disk={disk}' for disk in disks])
        expect_disks_up(daemon.start(), 3)
        release_servers.expect_complete(bench, daemon, manifest['servers'])
        daemon.expect_reads(f'{root}/file-1', files_of('named')['file-1'])
        aside = [path for disk in disks for path in disk.glob('unknown/shards/*') if is_index(path)]
        expect(not aside, 'these indexes were not attached: %s', aside)
        daemon.stop()


def verify_export(daemon, folder):
    done = subprocess.run(
        [daemon.program, 'state', 'verify', folder / release_servers.EXPORT], capture_output=True, text=True)
    expect(done.returncode == 0, 'the exported state is refused: %s', done.stderr)


def expect_disks_up(daemon, count):
    eventually(lambda: [disk['state'] for disk in daemon.api.get_lines('/disks')] == ['up'] * count, 'a disk is not up')


def released_daemon(release=LATEST_RELEASE):
    """The path of a release's daemon. INGEST_RELEASED_BIN applies to the latest one."""
    override = os.environ.get('INGEST_RELEASED_BIN') if release == LATEST_RELEASE else None
    directory = pathlib.Path(override or packages.CACHE / 'releases' / release)
    if not override and not directory.is_dir():
        raise InputMissing(f'no programs of release {release}; run Scripts/build-released {release}')
    return str(directory / 'ingestd')


def released_version():
    """The highest cluster version of the released daemon. It equals the newest one until a further one is added."""
    release = subprocess.check_output([released_daemon(), '--version'], text=True).split()[-1]
    expect(release == LATEST_RELEASE, 'INGEST_RELEASED_BIN has release %s, expected %s', release, LATEST_RELEASE)
    expect(RELEASES[release] >= OLDEST_SERVED_VERSION, 'this build cannot run beside release %s', release)
    return RELEASES[release]


def configure_as_released(bench, daemons):
    """Configures daemons that have not started yet to run the release, with tokens and S3."""
    require_tokens(bench, daemons)
    serve_s3(daemons)
    for daemon in daemons:
        daemon.program = released_daemon()


def mix_with_release(cluster, released):
    """Configures a cluster that has not started yet, so that these peers run the release and the others admit them."""
    for peer in cluster.peers:
        if peer in released:
            peer.program = released_daemon()
        else:
            peer.environment[HOLD_BACK] = str(released_version())


def switch(daemon, program, hold_back=False):
    """Stops a daemon and selects the program for its next start. `hold_back` keeps the version of the release."""
    daemon.stop()
    daemon.program = str(program)
    daemon.environment.pop(HOLD_BACK, None)
    if hold_back:
        daemon.environment[HOLD_BACK] = str(released_version())


def expect_late_downgrade(daemon, manifest):
    """After an upgrade, the release must serve the state unless it has a newer cluster version. Stops the daemon."""
    switch(daemon, released_daemon())
    if released_version() == NEWEST_VERSION:
        daemon.start().expect_reads(f'{manifest["roots"]["named"]}/file-1', files_of('named')['file-1'])
        daemon.stop()
        return
    shards = daemon.names('shards')
    daemon.spawn()
    expect(daemon.wait() != 0, 'the release accepted the state of a newer cluster version')
    expect(daemon.names('shards') == shards, 'the refused start changed the shards')


@mark('full')
def a_held_back_standalone_peer_can_be_downgraded(bench):
    released = released_daemon()
    daemon = bench.make_daemon()
    configure_as_released(bench, [daemon])
    switch(daemon.start(), bench.options.daemon, hold_back=True)
    manifest = populate([daemon.start()])
    add_datasets(bench, [daemon], manifest)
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
    expect_late_downgrade(daemon, manifest)


def edit_through_each(peers, stage):
    """Writes, updates, renames and removes a dataset through each peer."""
    for number, peer in enumerate(peers):
        api, name = peer.api, f'{stage}-{number}'.replace(' ', '-')
        put(api, {'first': b'first'}, name='edited', target='/')
        put(api, {'drafted': name.encode()}, name='edited', target='/', draft='work', **copies(2))
        call(api, 'POST', '/pins/edited', update=True, **copies(3))
        call(api, 'POST', '/catalog/edited/rename', to=name)
        root = call(api, 'POST', '/drafts/commit', name=name, draft='work').json['root']
        for reader in peers:
            found = read_tree(reader.api, root)
            expect(found == {'first': b'first', 'drafted': name.encode()}, '%s has %s', name, found)
        call(api, 'DELETE', f'/catalog/{name}', keep_for='none')


@mark('full')
def a_cluster_is_upgraded_downgraded_and_activated_peer_by_peer(bench):
    released, current, version = released_daemon(), bench.options.daemon, released_version()
    cluster = VotingCluster(bench)
    configure_as_released(bench, cluster.peers)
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
        edit_through_each(cluster.peers, stage)
        expect_in_time(cluster.digest_disagreement)
        expect(has_current_records(cluster.peers), '%s: a new record format was written', stage)

    with cluster:
        cluster.expect_voters(3)
        manifest = populate(cluster.peers)
        add_datasets(bench, cluster.peers, manifest)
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
        expect_late_downgrade(third, manifest)
        third.program = str(current)
        third.start()
        cluster.expect_up()
        cluster.expect_sound()
        cluster.checked_states()


def add_version(client, tree, content):
    tree.mkdir(exist_ok=True)
    (tree / 'f').write_text(content)
    return client.add('--name', 'data', tree)


def roots_of(daemon):
    return [version['root'] for version in daemon.api.get_lines('/datasets?name=data')]


@mark('full')
def the_released_client_adds_lists_gets_prunes_and_mirrors(bench):
    with bench.daemon() as daemon, bench.daemon() as copy:
        client, urls = Client(bench, daemon.api), (daemon.api.url, copy.api.url)
        client.program = pathlib.Path(released_daemon()).with_name('ingest-cli')
        first, tagged, old, _ = (add_version(client, bench.directory / 'tree', text) for text in ('a', 'b', 'c', 'a'))
        call(daemon.api, 'PUT', '/catalog/data/tags/paper', version=2)
        listing = client.run('versions', 'data')[0]
        wanted = [first, old, tagged, first]
        expect(re.findall(f'{first}|{tagged}|{old}', listing) == wanted, 'the versions are:\n%s', listing)
        expect('f' in client.run('ls', 'data')[0].split(), 'the file is not listed')
        client.run('get', 'data', '-o', bench.directory / 'copy')
        expect((bench.directory / 'copy/f').read_text() == 'a', 'get returned another version')
        client.run('receipt', 'get', 'data')
        copied = {first: 'updated', tagged: 'copied', old: 'copied'}
        for actions in copied, dict.fromkeys(copied, 'unchanged'):
            found = mirror(client, *urls)
            expect(found == actions, 'expected %s, got %s', actions, found)
        expect(roots_of(copy) == roots_of(daemon), 'the mirror has %s', roots_of(copy))
        client.run('prune', 'data', '--keep-last', 1)
        expect(roots_of(daemon) == [first, tagged], 'the versions after pruning are %s', roots_of(daemon))


@mark('full')
def a_mirror_follows_a_rollback_from_and_to_the_release(bench):
    for side in (0, 1):
        daemons = [bench.make_daemon(), bench.make_daemon()]
        daemons[side].program = released_daemon()
        source, destination = (daemon.start() for daemon in daemons)
        client, urls = Client(bench, source.api), (source.api.url, destination.api.url)
        for text in 'aba':
            add_version(client, bench.directory / 'tree', text)
            mirror(client, *urls, 'data')
            expect(roots_of(destination) == roots_of(source), 'side %d: the mirror has %s', side, roots_of(destination))
        found = mirror(client, *urls)
        expect(set(found.values()) == {'unchanged'}, 'side %d: a second run reports %s', side, found)
        for daemon in daemons:
            daemon.stop()


CHECKS = [
    a_released_server_is_recovered_from_its_disks,
    a_released_standalone_directory_opens_verifies_and_resumes, a_released_standalone_directory_is_restored_and_rebuilt,
    released_cluster_directories_open_verify_and_resume, released_cluster_directories_keep_their_fragments_and_versions,
    released_cluster_directories_keep_their_drafts_attributes_and_owners,
    released_records_rebuild_versions_drafts_and_attributes,
    a_released_server_opens_and_loads_its_backup_and_export,
    a_released_cluster_that_has_imported_gives_its_state_to_a_peer,
    a_released_cluster_with_tls_keeps_its_amended_attributes,
    a_released_cluster_continues_its_rotation_and_its_waiting_upload, a_released_cluster_continues_its_streamed_add,
    a_released_cluster_continues_an_add_that_released_a_shard,
    a_released_cluster_keeps_its_temporary_drafts_and_read_only_patterns,
    a_released_cluster_keeps_its_automatic_policies_and_its_feed,
    a_held_back_standalone_peer_can_be_downgraded, a_cluster_is_upgraded_downgraded_and_activated_peer_by_peer,
    the_released_client_adds_lists_gets_prunes_and_mirrors, a_mirror_follows_a_rollback_from_and_to_the_release]
