"""The part of a release fixture that needs cluster version 10: automatic redundancy, a feed and ordered writes.

`populate` returns a description for the manifest, and `expect_complete` compares a daemon with it.
"""

from calls import call, successful, with_token
from client import Client
from cluster import copies
from daemon import expect
from datasets.checks_edits import put
from release_datasets import tree_of
from release_features import LIFETIME
from uploads.checks_resume import Resumable
from wire import query

NAMES = ('automatic', 'chosen-again', 'single', 'feed', 'ordered')
LISTINGS = (*(f'/catalog/{name}/versions' for name in NAMES), '/catalog/feed/versions?removed=true')
# Large enough to be erasure-coded, and small in the archive.
TABLE = {'table': b'a row of the table\n' * 10_000}
# The labels of the tokens that write the versions of the feed. Retention removes the first version.
AUTHORS = ('microscope', 'alice', 'microscope', 'alice')
SCANS = {f'scan-{number}': b'scan %d' % number for number in range(len(AUTHORS))}
SENT_BYTES = 100_000


def populate(bench, daemons):
    first = daemons[0]
    upload = _add_redundancies(bench, first)
    _add_feed(bench, first)
    _add_ordered_writes(daemons[-1].api)
    return {'upload': upload}


def _add_redundancies(bench, daemon):
    """Automatic policies, and one replica that a user has chosen. Returns the path of an open upload."""
    put(daemon.api, TABLE, name='automatic', target='/')
    put(daemon.api, {'file': b'formerly one replica'}, name='chosen-again', target='/', **copies(1))
    Client(bench, daemon.api).run('dataset', 'set', 'chosen-again', '--copies', 'auto')
    put(daemon.api, {'file': b'one replica'}, name='single', target='/', **copies(1))
    upload = Resumable(daemon, name='automatic', target='resumed')
    successful('start the upload', upload.patch(0, TABLE['table'][:SENT_BYTES]))
    return upload.path


def _add_feed(bench, daemon):
    """A series of small edits by two authors, with retention rules, an undo window and a quota that was removed."""
    tokens = {
        label: call(daemon.api, 'POST', '/tokens', name='scope', scopes='read,ingest,manage', label=label, quota=quota)
        for label, quota in (('microscope', 1 << 30), ('alice', 'none'))
    }
    for label, (name, content) in zip(AUTHORS, SCANS.items(), strict=True):
        api = with_token(daemon, tokens[label].json['token'])
        successful('add a scan', api.request('PUT', query(f'/add/feed/{name}', if_absent=True), body=content))
    call(api, 'POST', '/catalog/feed', keep_for=LIFETIME)
    call(api, 'POST', '/catalog/feed', keep_last=len(AUTHORS) - 1)
    Client(bench, api).run('prune', 'feed')
    call(api, 'POST', '/catalog/feed', keep_last=0, keep_within='36h', keep_hourly=24)


def _add_ordered_writes(api):
    """A draft whose path has changed since it was written, and a removal with a condition."""
    put(api, {'contested': b'first'}, name='ordered', target='/')
    for name in 'contested', 'keyed':
        target = query(f'/add/ordered/{name}', draft='late')
        successful('write to the draft', api.request('PUT', target, [('Idempotency-Key', name)], b'drafted'))
    put(api, {'contested': b'newer'}, name='ordered', target='/')
    call(api, 'DELETE', '/catalog/ordered/versions/1', if_version=2, keep_for='none')


def expect_complete(daemon, saved):
    """Finishes the upload and the draft. The listings have the policies and the authors."""
    rest = TABLE['table'][SENT_BYTES:]
    successful('resume the upload', Resumable(daemon, path=saved['upload']).patch(SENT_BYTES, rest, is_last=True))
    expect(tree_of(daemon, 'automatic') == TABLE | {'resumed': TABLE['table']}, 'the resumed upload has other files')
    expect(tree_of(daemon, 'chosen-again') == {'file': b'formerly one replica'}, 'the raised dataset has other files')
    expect(tree_of(daemon, 'single') == {'file': b'one replica'}, 'the single replica has other files')

    call(daemon.api, 'POST', '/catalog/feed/versions/1/restore')
    expect(tree_of(daemon, 'feed@1') == {'scan-0': SCANS['scan-0']}, 'the pruned version has other files')
    expect(tree_of(daemon, 'feed') == SCANS, 'the feed has other files')

    refusal = daemon.api.request('POST', query('/drafts/commit', name='ordered', draft='late'))
    expect(b'commit-conflict' in refusal.body, 'the commit over a newer write returned %s', refusal)
    call(daemon.api, 'POST', '/drafts/commit', name='ordered', draft='late', overwrite=True)
    found = tree_of(daemon, 'ordered')
    expect(found == {'contested': b'drafted', 'keyed': b'drafted'}, 'the commit of the draft has %s', found)
