"""The part of a release fixture that needs cluster version 6: rotated secrets, a job's draft and an upload that waits.

The cluster has completed one rotation, and is between `secret use` and `secret drop` of a second one.
"""
import shutil

import release_servers
from calls import call
from client import Client
from cluster import copies, make_secret
from daemon import eventually, expect
from release_datasets import s3_client, tree_of

JOB_BUCKET = 'output_draft_nightly'
JOB_OBJECTS = {'part-0': b'written by a job', 'd/part-1': b'and not committed'}


def rotate(cluster, *steps):
    """Stops the peers, takes these steps on each, and starts them again."""
    new_secret = make_secret(cluster.bench.directory / f'secret-{len(steps)}')
    for peer in cluster.peers:
        peer.stop()
    for peer in cluster.peers:
        own = peer.directory / 'cluster.secret'
        for step in steps:
            words = [step] if step == 'drop' else [step, new_secret]
            release_servers.run_ingestd(peer, 'secret', *words, '--cluster-secret', own, '--etcd', cluster.etcd.url)
        release_servers.use_tls(peer)
    shutil.copy(own, cluster.secret_file)
    cluster.start()


def add_job_draft(daemons):
    s3 = s3_client(daemons[0])
    s3.request('PUT', 'output')
    call(daemons[0].api, 'POST', '/catalog/output', **copies(min(2, len(daemons))))
    for key, content in JOB_OBJECTS.items():
        s3.request('PUT', f'{JOB_BUCKET}/{key}', body=content)
    return JOB_BUCKET


def commit_job_draft(bench, daemon):
    keys = sorted(s3_client(daemon).objects(JOB_BUCKET))
    expect(keys == sorted(JOB_OBJECTS), "the job's bucket has %s", keys)
    Client(bench, daemon.api).run('commit', 'output', '--draft', 'nightly')
    expect((tree := tree_of(daemon, 'output@1')) == JOB_OBJECTS, "the commit of the job's draft has %s", tree)


def expect_waiting(daemon, manifest):
    """The last peer coordinates the upload of a form."""
    path = manifest['uploads']['form']['path']
    eventually(lambda: 'waiting' in daemon.api.get_json(path), 'the upload does not wait')
