"""Clusters of release 0.9.0 at an earlier cluster version, whose log has acknowledged entries that no server applied.

A server answers before it syncs its state, so a power cut can leave that. Here each server gets its earlier state back.
"""

import json
import shutil

from calls import call
from cluster import Cluster, copies
from cluster_version import expect_newest_version
from daemon import eventually, expect
from datasets.checks_edits import put
from durability.checks_damage import forget_state
from durability.checks_restore import run
from release_datasets import tree_of
from uploads.checks_resume import Resumable
from workers import is_idle

# Earlier versions sync every commit before they acknowledge it.
VERSIONS = range(3, 9)
SHARDING = {'shard_size': 5000, 'chunker': 'size-2000'} | copies(2)
UPLOADED = b''.join(b'line %d\n' % number for number in range(2000))
SENT_BYTES = 9000


def name_of(version):
    return f'0.9.0-held-at-{version}'


def make_cluster(bench, version, *arguments):
    return Cluster(bench, arguments=arguments, name=name_of(version))


def files_of(name):
    return {f'{name}/{number}': f'{name} {number} '.encode() * 400 for number in range(3)}


def write(daemon, dataset, name, **parameters):
    put(daemon.api, files_of(name), name=dataset, target='/', **SHARDING, **parameters)


def applied_index(cluster):
    """The highest among its stopped servers."""
    return max(int(json.loads(run(peer, 'state', 'check'))['applied_index']) for peer in cluster.peers)


def write_applied_part(daemon):
    for dataset in 'data', 'removed':
        write(daemon, dataset, 'first')
    write(daemon, 'data', 'drafted-first', draft='work')


def write_unapplied_part(daemon):
    """Returns the path of an open upload."""
    write(daemon, 'data', 'second')
    write(daemon, 'data', 'drafted-second', draft='work')
    write(daemon, 'new', 'only')
    call(daemon.api, 'DELETE', '/catalog/removed', keep_for='none')
    upload = Resumable(daemon, name='uploaded', filename='f', **SHARDING)
    answer = upload.patch(0, UPLOADED[:SENT_BYTES])
    expect(answer.status == 204, 'cannot start the upload: %s', answer)
    return upload.path


def populate(cluster, version):
    """Returns the manifest."""
    first, saved = cluster.peers[0], cluster.directory.with_name(cluster.directory.name + '-states')
    for peer in cluster.peers:
        peer.environment['INGESTD_CLUSTER_MAX_VERSION'] = str(version)

    def stop_when_idle():
        eventually(lambda: all(map(is_idle, cluster.peers)), 'the background work does not finish')
        for peer in cluster.peers:
            peer.stop()
        return applied_index(cluster)

    with cluster:
        expect_newest_version(first, version)
        write_applied_part(first)
        applied = stop_when_idle()
        for peer in cluster.peers:
            (saved / peer.directory.name).mkdir(parents=True)
            for path in peer.directory.glob('state.sqlite*'):
                shutil.copy(path, saved / peer.directory.name)
        cluster.start()
        upload = write_unapplied_part(first)
        logged = stop_when_idle()
        for peer in cluster.peers:
            forget_state(peer)
            shutil.copytree(saved / peer.directory.name, peer.directory, dirs_exist_ok=True)
    return {'upload': upload, 'applied_index': applied, 'last_index': logged}


def expect_complete(cluster, manifest):
    """Every acknowledged write must be there, and the draft and the upload must continue."""
    first, committed = cluster.peers[0], files_of('first') | files_of('second')
    for peer in cluster.peers:
        names = sorted(entry['name'] for entry in peer.api.get_lines('/catalog'))
        expect(names == ['data', 'new'], 'the datasets are %s', names)
        expect(tree_of(peer, 'data') == committed, 'the second version has other files')
        expect(tree_of(peer, 'new') == files_of('only'), 'the new dataset has other files')
    call(first.api, 'POST', '/drafts/commit', name='data', draft='work')
    drafted = files_of('drafted-first') | files_of('drafted-second')
    expect(tree_of(first, 'data') == committed | drafted, 'the commit of the draft has other files')
    upload = Resumable(first, path=manifest['upload'])
    expect(upload.head()[0] == SENT_BYTES, 'the upload is at %d', upload.head()[0])
    answer = upload.patch(SENT_BYTES, UPLOADED[SENT_BYTES:], is_last=True)
    expect(answer.status == 200, 'cannot resume the upload: %s', answer)
    first.expect_reads(answer.headers['upload-root'], UPLOADED)
