"""The part of a release fixture that needs cluster version 9: a read-only pattern, temporary drafts and unique names.

It also has a dataset with the default redundancy, whose blocks were replaced and whose newest version is a rollback.
"""

import types

from calls import call, successful, with_token
from client import Client
from daemon import expect
from datasets.checks_edits import put
from release_datasets import tree_of
from trees import synchronize
from uploads.checks_resume import Resumable

# The commands in the archive record this setting.
SETTINGS = {'INGESTD_CLUSTER_UNIQUE_NAMES': 'true'}
LISTINGS = ('/catalog/reference/versions',)
# More than 1,024 blocks.
REFERENCE = {'table': b''.join(b'row %011d\n' % number for number in range(1030))}
RESULT, LATE_RESULT = b'in a temporary draft', b'sent after the upgrade'


def populate(bench, daemons):
    first, client = daemons[0], Client(bench, daemons[0].api)
    source = synchronize(bench.directory / 'reference', REFERENCE)
    client.run('add', '--name', 'reference', '--chunker', 'size-16', source)
    client.run('put', '--no-base', source / 'table', 'reference/table')
    put(first.api, {'mistake': b'rolled back'}, name='reference', target='/')
    client.run('dataset', 'rollback', 'reference@1')
    options = {'name': 'analyst', 'scopes': 'read,ingest', 'dataset': 'analysis', 'read_dataset': 'reference'}
    token = call(first.api, 'POST', '/tokens', **options).json['token']
    analyst, uploads = types.SimpleNamespace(api=with_token(first, token)), []
    for draft in 'kept', 'abandoned':
        put(analyst.api, {'result': RESULT}, name='analysis', target='/', draft=draft, temporary=True)
        # An open upload keeps the draft from expiring, however old the fixture is.
        uploads.append(Resumable(analyst, name='analysis', target='late', draft=draft, temporary=True).path)
    return {'token': token, 'uploads': uploads}


def expect_complete(daemon, saved):
    """Ends both drafts. The token can discard one only because it is temporary."""
    analyst = types.SimpleNamespace(api=(api := with_token(daemon, saved['token'])))
    expect(tree_of(analyst, 'reference') == REFERENCE, 'the rollback has other files')
    response = api.request('PUT', '/add/reference/mistake', body=b'refused')
    expect(response.status == 403, 'a write under a read-only pattern returned %s', response)
    for path in saved['uploads']:
        successful(path, Resumable(analyst, path=path).patch(0, LATE_RESULT, is_last=True))
    call(api, 'DELETE', '/drafts', name='analysis', draft='abandoned')
    call(api, 'POST', '/drafts/commit', name='analysis', draft='kept')
    found = tree_of(analyst, 'analysis')
    expect(found == {'result': RESULT, 'late': LATE_RESULT}, 'the commit of the temporary draft has %s', found)
