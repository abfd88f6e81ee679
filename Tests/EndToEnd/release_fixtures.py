#!/usr/bin/env python3
"""Saves data directories written by release 0.8.0 or later, and checks that another build finds everything in them.

    Tests/EndToEnd/release_fixtures.py DIRECTORY_OF_RELEASED_PROGRAMS VERSION

writes earlier/VERSION-standalone.tar.xz, VERSION-cluster.tar.xz and VERSION-defaults.tar.xz, or for 0.8.0
VERSION-zones.tar.xz. Each archive also holds manifest.json, with what the release reported about its data. Keys and
tokens in the archives are generated for these tests.

Each cluster has one external etcd member, because a single member can restart on other ports.
"""
import argparse
import json
import pathlib
import tarfile
import tempfile
import types

import release_datasets
import release_features
import release_peers
import release_servers
from bench import Bench
from calls import bearer, call, with_token
from uploads.checks_resume import Resumable
from client import DONE, PARTIAL, Client
from cluster import Cluster, copies, dataset, entries, expect_in_time
from cluster_version import RELEASES, active_version, expect_newest_version
from daemon import eventually, expect
from forms import Entry, Form, add, random_bytes
from release_features import LIFETIME
from releases import automatic_datasets, erasure_codes, shared_datasets, single_replicas, streamed_adds, uneven_zones
from s3_clients import listening
from workers import is_idle

FOLDER = pathlib.Path(__file__).with_name('earlier')
ADMIN_TOKEN = 'admin-token-of-the-release-fixtures'
SHARDING = {'shard_size': 5000, 'chunker': 'size-2000'}
SENT_BYTES = 9000
LISTINGS = ('/allocations', '/allocations?filter=unpinning', '/tokens')
ONE_REPLICA = {'replicas_min': 1, 'replicas_max': 1}
# The fields of a listed pin, version or policy that follow from its redundancy.
PLACEMENT_FIELDS = {
    'allocations', 'redundancy', 'replication_factor_max', 'replication_factor_min', 'shards_by_peer', 'stored_bytes',
    'tolerated_failures', 'unique_bytes'}


def as_holder_of(daemon, token):
    """The daemon as `Resumable` uses it, with another token."""
    return types.SimpleNamespace(api=with_token(daemon, token))


def require_tokens(bench, daemons):
    """Configures daemons that have not started yet to require tokens."""
    path = bench.directory / 'tokens'
    path.touch(mode=0o600)
    path.write_text(ADMIN_TOKEN + '\n')
    for number, daemon in enumerate(daemons):
        daemon.headers = bearer(ADMIN_TOKEN)
        daemon.environment |= {'INGESTD_API_TOKEN_FILE': str(path), 'INGESTD_PEER_HOST': f'host-{number}'}


def serve_s3(daemons):
    """Gives daemons that have not started yet an S3 listener."""
    for daemon in daemons:
        daemon.environment |= listening()[0]


def files_of(name):
    return dataset(name, 0, 100, 6000)


def upload_of(kind):
    """(headers, body, path below the root, file content) of a resumable upload."""
    content = random_bytes(kind, 14_000)
    if kind != 'form':
        return [], content, '', content
    form = Form([Entry('d', kind='directory'), Entry('d/a', b'first'), Entry('d/b', content)])
    form.boundary = 'release-fixture'
    return [('Content-Type', f'multipart/form-data; boundary={form.boundary}')], form.bytes, '/b', content


def populate(daemons):
    """Creates tokens, pins, a removed root and open uploads, as cluster version 1 has them. Returns the manifest."""
    first, last = daemons[0], daemons[-1]
    options = SHARDING | copies(min(2, len(daemons)))
    tokens = {
        name: call(first.api, 'POST', '/tokens', name=name, scopes='read,ingest', **extra).json
        for name, extra in (('uploader', {'quota': 1 << 30, 'expire_in': LIFETIME}), ('revoked', {}))}
    call(first.api, 'DELETE', '/tokens/' + tokens['revoked']['id'])
    roots = {}
    for name, api, extra in (
            ('unnamed', first.api, {}),
            ('named', last.api, {'name': 'Größe 1', 'meta_project': 'atlas', 'meta_note': 'a b'}),
            ('expiring', first.api, {'name': 'expiring', 'expire_in': LIFETIME}),
            ('owned', with_token(last, tokens['uploader']['token']), {'name': 'owned'}),
            ('removed', first.api, {'name': 'removed'})):
        added = add(api, entries(files_of(name)), **options, **extra)
        expect(added.root, 'cannot add %s: %s', name, added)
        roots[name] = added.root
    call(first.api, 'DELETE', '/pins/' + roots['removed'], keep_for=LIFETIME)
    uploads = {}
    for kind, daemon, extra in (('file', first, {'filename': 'f'}), ('form', last, {'format': 'multipart'})):
        headers, body, _, _ = upload_of(kind)
        upload = Resumable(daemon, headers, name=kind, **options, **extra)
        answer = upload.patch(0, body[:SENT_BYTES])
        expect(answer.status == 204, 'cannot start the %s upload: %s', kind, answer)
        uploads[kind] = {'path': upload.path, 'offset': upload.head()[0]}
    return {
        'roots': roots, 'uploads': uploads, 'tokens': {name: token['token'] for name, token in tokens.items()},
        'cluster_version': active_version(first), 'listings': {path: first.api.get_lines(path) for path in LISTINGS}}


def populate_completely(bench, daemons, cluster_version):
    """Also creates what later cluster versions add, and an open upload with a base that belongs to a limited token."""
    manifest = populate(daemons)
    manifest['features'] = release_features.populate(bench, daemons)
    upload = Resumable(
        as_holder_of(daemons[0], manifest['tokens']['uploader']), name='version', filename='f',
        base=manifest['roots']['owned'], **SHARDING, **copies(min(2, len(daemons))))
    answer = upload.patch(0, upload_of('version')[1][:SENT_BYTES])
    expect(answer.status == 204, 'cannot start the upload with a base: %s', answer)
    manifest['uploads']['version'] = {'path': upload.path, 'offset': upload.head()[0], 'token': 'uploader'}
    manifest['servers'] = release_servers.populate(bench, daemons[0])
    manifest['job'] = release_peers.add_job_draft(daemons)
    manifest['streams'] = streamed_adds.populate(bench, daemons[0])
    paths = [*LISTINGS, '/datasets', *release_datasets.LISTINGS, *release_servers.LISTINGS]
    if cluster_version >= 9:
        manifest['shared'] = shared_datasets.populate(bench, daemons)
        paths += shared_datasets.LISTINGS
    if cluster_version >= 10:
        manifest['automatic'] = automatic_datasets.populate(bench, daemons)
        paths += automatic_datasets.LISTINGS
    add_datasets(bench, daemons, manifest)
    manifest['listings'] = {path: daemons[0].api.get_lines(path) for path in paths}
    return manifest


def add_datasets(bench, daemons, manifest):
    """Creates what cluster version 3 adds, and updates the listings."""
    manifest['datasets'] = release_datasets.populate(daemons)
    # Background compaction would otherwise change the listed shards later. PARTIAL: drafts use some of them.
    Client(bench, daemons[0].api).run('compact', status=(DONE, PARTIAL))
    eventually(lambda: all(map(is_idle, daemons)), 'the background work does not finish')
    manifest['listings'] = {path: daemons[0].api.get_lines(path) for path in LISTINGS}


def differs(old, new):
    """Whether a value differs from the one that the release reported. An object may have new fields."""
    if isinstance(old, dict) and isinstance(new, dict):
        return any(differs(value, new.get(key)) for key, value in old.items())
    if isinstance(old, list) and isinstance(new, list):
        return len(old) != len(new) or any(map(differs, old, new))
    return old != new


def without_single_placements(value):
    """A copy of a listing that omits the placement of whatever has one replica."""
    if isinstance(value, list):
        return [without_single_placements(item) for item in value]
    if not isinstance(value, dict):
        return value
    is_single = value.get('replication_factor_max') == 1 or value.get('redundancy') == ONE_REPLICA
    return {
        key: without_single_placements(item) for key, item in value.items()
        if not (is_single and key in PLACEMENT_FIELDS)}


def await_protection(daemon):
    """Waits until every version and draft is healthy, no version or policy has one replica, and no file is surplus."""
    def find():
        versions, catalog, drafts = map(daemon.api.get_lines, ('/datasets', '/catalog', '/drafts'))
        policies = [entry['policy'] for entry in catalog]
        pending = [item for item in versions + policies if item.get('redundancy') == ONE_REPLICA]
        pending += [item for item in versions + drafts if item['health'] != 'healthy' or item.get('converting_shards')]
        pending += [version for version in versions if version['shards']['over_replicated']]
        return f'this is not protected: {pending[0]}' if pending else None
    expect_in_time(find)


def expect_listings(daemon, manifest):
    """Every field that the release reported must have the same value. New fields are allowed.

    The activation of cluster version 10 raises a single replica if there are several disks.
    """
    # The manifests of releases up to 0.9.0 name no cluster version.
    listings, predates_version_10 = manifest['listings'], 'cluster_version' not in manifest
    if predates_version_10 and active_version(daemon) >= 10 and len(daemon.api.get_lines('/disks')) > 1:
        await_protection(daemon)
        listings = without_single_placements(listings)
    for path, saved in listings.items():
        found = daemon.api.get_lines(path)
        expect(saved and len(found) == len(saved), '%s lists %d items, expected %d', path, len(found), len(saved))
        for old, new in zip(saved, found, strict=True):
            changed = {key: new.get(key) for key in old if differs(old[key], new.get(key))}
            if predates_version_10 and path == '/drafts' and new['name'] != 's3' and not new['default']:
                # Up to release 0.9.0, a dataset's only draft was its default one.
                changed.pop('default', None)
            if old.get('type') in ('meta-pin', 'clusterdag-pin'):
                # Release 0.1.0 reports 0 instead of the shard size of the upload.
                expect(changed.pop('shard_size', 0) in (0, SHARDING['shard_size']), 'wrong shard size in %s', new)
            expect(not changed, '%s lists %s for %s', path, changed, old)


def expect_usable(bench, daemons, manifest):
    """Compares the listings, uses the tokens, finishes the uploads and drafts, undoes removals and reads all data."""
    for daemon in daemons:
        expect_listings(daemon, manifest)
        for name, status in (('uploader', 200), ('revoked', 401)):
            answer = with_token(daemon, manifest['tokens'][name]).get('/allocations')
            expect(answer.status == status, 'token %s: %s', name, answer)
    daemon = daemons[0]
    if saved := manifest.get('servers'):
        release_servers.expect_complete(bench, daemon, saved)
    if saved := manifest.get('streams'):
        streamed_adds.expect_resumed(bench, daemon, saved)
    if 'job' in manifest:
        release_peers.commit_job_draft(bench, daemon)
    if saved := manifest.get('shared'):
        shared_datasets.expect_complete(daemon, saved)
    if saved := manifest.get('automatic'):
        automatic_datasets.expect_complete(daemon, saved)
    if saved := manifest.get('datasets'):
        for peer in daemons:
            release_datasets.expect_contents(peer, saved)
        release_datasets.expect_access(daemons[-1], saved)
        release_datasets.expect_commits(bench, daemons[-1], saved, release_datasets.resume_put(daemon, saved))
    call(daemon.api, 'POST', '/pins/' + manifest['roots']['removed'])
    for name, root in manifest['roots'].items():
        for path, content in files_of(name).items():
            daemon.expect_reads(f'{root}/{path}', content)
    if features := manifest.get('features'):
        for root in features['restorable']:
            call(daemon.api, 'POST', '/pins/' + root)
        for peer in daemons:
            release_features.expect_complete(peer, features)
    for kind, saved in manifest['uploads'].items():
        _, body, path, content = upload_of(kind)
        token = manifest['tokens'].get(saved.get('token'), ADMIN_TOKEN)
        upload = Resumable(as_holder_of(daemon, token), path=saved['path'])
        offset = upload.head()[0]
        expect(offset == saved['offset'] > 0, 'the %s upload is at %d, expected %d', kind, offset, saved['offset'])
        answer = upload.patch(offset, body[offset:], is_last=True)
        expect(answer.status == 200, 'cannot resume the %s upload: %s', kind, answer)
        root = answer.headers['upload-root']
        daemon.expect_reads(root + path, content)
        expect(daemon.pins()[root]['name'] == kind, 'the %s upload lost its name', kind)
    Client(bench, daemon.api).run('verify', '--all')


def pack(directory, manifest, path):
    def portable(member):
        member.uid, member.gid, member.uname, member.gname = 0, 0, '', ''
        # etcd's text log and its preallocated spare WAL segment are not data.
        return None if member.name.endswith(('etcd/log', '.tmp')) else member

    (directory / 'manifest.json').write_text(json.dumps(manifest, indent=1))
    with tarfile.open(path, 'w:xz', preset=9) as archive:
        archive.add(directory, '.', filter=portable)


def unpack(name, directory):
    """Extracts a fixture and returns its manifest."""
    with tarfile.open(FOLDER / f'{name}.tar.xz') as archive:
        archive.extractall(directory)
    # The lease of an open upload runs from the modification time of its journal.
    for journal in directory.rglob('*.journal'):
        journal.touch()
    return json.loads((directory / 'manifest.json').read_text())


def generate(bench, version):
    daemon = bench.make_daemon('--name', 'standalone', directory=bench.directory / 'standalone/data')
    # The state keeps these addresses until each peer restarts. On 127.0.0.1, another check could own their ports.
    cluster = Cluster(bench, arguments=['--peer-listen', '127.0.10.1:0'])
    daemons = [*cluster.peers, daemon]
    require_tokens(bench, daemons)
    serve_s3(daemons)
    release_servers.configure(bench, daemons)
    for each in daemons:
        # The open uploads record this setting.
        each.environment['INGESTD_CLUSTER_REFUSE_WEAKER_PLACEMENT'] = 'true'
        if RELEASES[version] >= 9:
            each.environment |= shared_datasets.SETTINGS
    daemon.directory.parent.mkdir()
    release_servers.initialize(daemon)
    for peer in cluster.peers:
        release_servers.initialize(peer, '--cluster', '--secret-file', cluster.secret_file)

    def await_start(daemons):
        expect_newest_version(daemons[0], RELEASES[version])
        eventually(
            lambda: sum(disk['state'] == 'up' for disk in daemons[0].api.get_lines('/disks')) == 3 * len(daemons),
            'the disks are not up')
    await_start([daemon.start()])
    manifest = populate_completely(bench, [daemon], RELEASES[version])
    release_servers.save_copies_of_the_state(daemon)
    daemon.stop()
    pack(daemon.directory.parent, manifest, FOLDER / f'{version}-standalone.tar.xz')
    with cluster:
        await_start(cluster.peers)
        release_peers.rotate(cluster, 'add', 'use', 'drop')
        await_start(cluster.peers)
        manifest = populate_completely(bench, cluster.peers, RELEASES[version])
        release_peers.rotate(cluster, 'add', 'use')
        await_start(cluster.peers)
        release_servers.save_copies_of_the_state(cluster.peers[0])
        cluster.peers[-1].kill()
        release_peers.expect_waiting(cluster.peers[0], manifest)
    pack(cluster.directory, manifest, FOLDER / f'{version}-cluster.tar.xz')


def generate_defaults(bench, version):
    cluster = single_replicas.make_cluster(bench, '--peer-listen', '127.0.10.1:0')
    store = erasure_codes.store if RELEASES[version] >= 10 else single_replicas.store
    manifest = single_replicas.populate(cluster, RELEASES[version], store)
    reports = [json.loads(release_servers.run_ingestd(peer, 'state', 'check')) for peer in cluster.peers]
    manifest['states'] = [{key: report[key] for key in ('applied_index', 'digest')} for report in reports]
    pack(cluster.directory, manifest, FOLDER / f'{version}-defaults.tar.xz')


def generate_zones(bench, version):
    cluster = uneven_zones.make_cluster(bench, '--peer-listen', '127.0.10.1:0')
    manifest = uneven_zones.populate(cluster, RELEASES[version])
    pack(cluster.directory, manifest, FOLDER / f'{version}-zones.tar.xz')


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('programs', type=pathlib.Path)
    parser.add_argument('version')
    given = parser.parse_args()
    options = argparse.Namespace(daemon=given.programs / 'ingestd', cli=given.programs / 'ingest-cli', seed=0)
    # Later releases do not make the weak placement that the fixture with zones has.
    for generator in generate, generate_zones if given.version == '0.8.0' else generate_defaults:
        with tempfile.TemporaryDirectory() as directory:
            bench = Bench(options, directory)
            try:
                generator(bench, given.version)
            finally:
                bench.end()


if __name__ == '__main__':
    main()
