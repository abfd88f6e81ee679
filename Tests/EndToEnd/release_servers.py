"""The part of a release fixture that needs cluster version 4: disks, an import, compression, locks and audit entries.

The fixture also has a backup and an exported state of its first daemon. `populate` returns a description for the
manifest, and `expect_complete` compares a daemon with it.
"""
import os
import subprocess

from client import REFUSED, Client
from daemon import expect
from datasets.checks_edits import put
from release_datasets import digest_of, s3_client, tree_of
from trees import synchronize
from wire import trusting

BACKUP, EXPORT = 'backup', 'state.ndjson'
LISTINGS = ('/imports', *(f'/catalog/{name}/versions' for name in ('imported', 'compressed', 'locked')))
# The log is short, so that a peer without a state needs a snapshot.
SETTINGS = {
    'INGESTD_LOCKS_MAX': '36500d', 'INGESTD_AUDIT_RETENTION': '36500d', 'INGESTD_CLUSTER_KEPT_COMMANDS': '20',
    'INGESTD_TIMERS_HISTORY': '500ms', 'INGESTD_STORAGE_HEADROOM': '0', 'INGESTD_STORAGE_CAPACITY': '4GiB'}


def disks_of(daemon):
    return [daemon.directory.with_name(f'{daemon.directory.name}-d{number}') for number in range(3)]


def configure(bench, daemons):
    """Configures daemons that have not started yet."""
    for daemon in daemons:
        daemon.environment |= SETTINGS | {
            'INGESTD_STORAGE_DISKS': ','.join(map(str, disks_of(daemon))),
            'INGESTD_IMPORT_SOURCES': f'file://{bench.directory}/share/'}


def initialize(daemon, *words):
    disks = [f'--disk={disk}' for disk in disks_of(daemon)]
    run_ingestd(daemon, 'init', *words, *disks, '--tls', 'localhost')
    use_tls(daemon)


def use_tls(daemon):
    """From release 0.5.0 on, a fixture has certificates. Its settings have the paths at which it was made."""
    if (authority := daemon.directory / 'api-ca.crt').exists():
        daemon.tls = trusting(authority)
        daemon.environment |= {
            'INGESTD_API_TLS_CERTIFICATE': str(daemon.directory / 'api.crt'),
            'INGESTD_API_TLS_KEY': str(daemon.directory / 'api.key')}


def populate(bench, daemon):
    client = Client(bench, daemon.api)
    share = synchronize(bench.directory / 'share', {'a': b'imported', 'd/b': b'imported rows\n' * 10_000})
    client.run('import', '--erasure', '2+1', f'file://{share}/', 'imported')
    put(daemon.api, {'text': b'compressible\n' * 20_000}, name='compressed', target='/', compress=True)
    put(daemon.api, {'evidence': b'locked'}, name='locked', target='/', erasure='2+1')
    client.run('dataset', 'lock', 'locked@1', '--for', '36000d')
    # A commit of only attributes amends the version instead of making one.
    s3 = s3_client(daemon)
    s3.request('PUT', 'amended')
    s3.request('PUT', 'amended/key', headers={'content-type': 'text/csv'}, body=b'1,2\n')
    client.run('commit', 'amended')
    s3.put_tags('amended/key', {'reviewed': 'yes'})
    client.run('commit', 'amended')
    return {
        'amended': describe_amended(daemon),
        'versions': {name: digest_of(tree_of(daemon, name)) for name in ('imported', 'compressed', 'locked')},
        'audit': daemon.api.get_lines('/audit')}


def describe_amended(daemon):
    s3 = s3_client(daemon)
    return {
        'versions': [version['version'] for version in daemon.api.get_lines('/catalog/amended/versions')],
        'tags': {bucket: s3.tags(f'{bucket}/key') for bucket in ('amended', 'amended--1')}}


def save_copies_of_the_state(daemon):
    run_ingestd(daemon, 'backup', daemon.directory.with_name(BACKUP))
    run_ingestd(daemon, 'state', 'export', daemon.directory.with_name(EXPORT))


def run_ingestd(daemon, *words):
    """Returns the standard output."""
    variables = {name: value for name, value in daemon.environment.items() if name.startswith('INGESTD_API_')}
    done = subprocess.run(
        [daemon.program, *words, '--data', daemon.directory], capture_output=True, text=True,
        env=os.environ | (variables if daemon.tls else {}))
    expect(done.returncode == 0, '%s exited with %d: %s', words[0], done.returncode, done.stdout + done.stderr)
    return done.stdout


def expect_complete(bench, daemon, saved):
    for name, digests in saved['versions'].items():
        expect(digest_of(tree_of(daemon, name)) == digests, '%s has other files than it had', name)
    if amended := saved.get('amended'):
        expect((found := describe_amended(daemon)) == amended,
               'the amended dataset has %s, expected %s', found, amended)
    shard, = daemon.api.get_json('/shards/compressed')['shards']
    expect('compressed_bytes' in shard, 'the shard is not compressed: %s', shard)
    Client(bench, daemon.api).run('dataset', 'rm', 'locked@1', status=REFUSED)
    entries = [entry for page in daemon.api.get_lines('/audit?limit=1000') for entry in page['entries']]
    listed = [entry for page in saved['audit'] for entry in page['entries']]
    missing = [entry for entry in listed if entry not in entries]
    expect(listed and not missing, 'these audit entries are missing: %s', missing)
