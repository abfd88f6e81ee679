"""The part of a release fixture that needs cluster version 3: datasets, layers, drafts, S3 objects and owners.

`populate` returns a description for the manifest. The other public functions compare a daemon with it.
"""
import hashlib

from calls import call, with_token
from client import Client
from cluster import MIB, copies
from daemon import eventually, expect
from datasets.checks_edits import put
from forms import random_bytes
from release_features import CODED, LIFETIME
from s3_requests import S3Client, etag_of_parts, metadata_of
from trees import read_tree
from uploads.checks_resume import Resumable
from wire import API, query

# `layered` and `lab/raw` belong to the owner `lab`, and the others to the admin.
TOKENS = {
    'lab': {'name': 'lab', 'scopes': 'read,ingest,manage'},
    'co-author': {'name': 'lab', 'scopes': 'read,ingest', 'dataset': 'lab/*'},
    'reviewer': {'name': 'reviewer', 'scopes': 'read', 'dataset': 'bucket'},
    # One pattern, which matches neither of the two datasets.
    'comma': {'name': 'comma', 'scopes': 'read', 'dataset': 'bucket,layered'},
}
READABLE = {'lab': ['layered', 'lab/raw', 'bucket'], 'co-author': ['lab/raw'], 'reviewer': ['bucket'], 'comma': []}
# The draft of each dataset that has one.
DRAFTS = {'layered': 'work', 'bucket': 's3', 'unborn': 'first'}
BUCKETS = ('bucket', 'bucket--1', 'bucket--paper', 'layered', 'layered--paper')
HEADERS = {'content-type': 'text/csv', 'cache-control': 'max-age=60'}
# The fixture has the first part, which compresses well, and the first `SENT_BYTES` of the resumable put.
PARTS = [b'part one' * (5 * MIB // 8), b'part two']
RESUMED, SENT_BYTES = random_bytes('resumed put', 3000), 2000
LISTINGS = (
    '/catalog', '/catalog?removed=true', '/drafts', '/catalog/empty', '/catalog/layered/versions?removed=true',
    '/catalog/gone/versions?removed=true',
    *(f'/catalog/{name}/versions' for name in ('layered', 'lab%2Fraw', 'bucket', 'coded-edits', 'versioned')),
    *(f'/drafts/changes?name={name}' for name in DRAFTS))


def s3_client(daemon, credentials=None):
    """Without credentials, those of the admin."""
    host, port = daemon.environment['INGESTD_S3_LISTEN'].split(':')
    return S3Client(API(host, int(port), tls=daemon.tls), credentials or daemon.api.get_json('/s3/credentials'))


def populate(daemons):
    first, last = daemons[0], daemons[-1]
    replicated = copies(min(2, len(daemons)))
    coded = CODED if len(daemons) > 1 else replicated
    tokens = {name: call(first.api, 'POST', '/tokens', **options).json['token'] for name, options in TOKENS.items()}
    drafts = {
        'layered': add_layered(first, with_token(last, tokens['lab']), replicated),
        'bucket': add_bucket(first, s3_client(last), replicated),
        'unborn': {'only': b'in a dataset without a version'}}
    put(last.api, drafts['unborn'], name='unborn', target='/', draft='first', **replicated)
    add_others(first, with_token(last, tokens['co-author']), replicated, coded)
    upload = Resumable(first, name='unborn', target='resumed', draft='first', **replicated)
    response = upload.patch(0, RESUMED[:SENT_BYTES])
    expect(response.status == 204, 'cannot start the resumable put: %s', response)
    multipart = s3_client(first).begin_upload('bucket/parts', HEADERS | {'x-amz-meta-parts': 'two'})
    s3_client(last).put_part('bucket/parts', multipart, 1, PARTS[0])
    references = ['layered@1', 'layered@paper', 'layered@4', 'lab/raw@1', 'bucket@1', 'bucket@paper', 'coded-edits@2']
    return {
        'tokens': tokens,
        'credentials': with_token(first, tokens['reviewer']).get_json('/s3/credentials'),
        'versions': {reference: digest_of(tree_of(first, reference)) for reference in references},
        'drafts': {name: digest_of(tree) for name, tree in drafts.items()},
        'buckets': {bucket: describe_bucket(s3_client(first), bucket) for bucket in BUCKETS},
        'multipart': {'id': multipart, 'parts': s3_client(first).parts('bucket/parts', multipart)},
        'put': upload.path}


def add_layered(daemon, api, redundancy):
    """Four versions that share layers, of which the third is restorable, and a draft. Returns the draft's view."""
    # More than 1,024 blocks.
    files = {'large': b''.join(b'%015d\n' % number for number in range(1030)), 'd/a': b'a', 'd/b': b'b'}
    put(api, files, name='layered', target='/', chunker='size-16', cid_version=1, message='First', **redundancy)
    put(api, {'c': b'c'}, name='layered', target='d/', message='Größe')
    call(api, 'POST', '/edits/move', name='layered', to='e/a', **{'from': 'd/a'})
    call(api, 'POST', '/edits/remove', name='layered', path='d/b')
    base, newest = (shards_of(daemon, reference) for reference in ('layered@1', 'layered'))
    expect(newest[:len(base)] == base and len(newest) >= len(base) + 3, 'the versions share no layers: %s', newest)
    call(api, 'PUT', '/catalog/layered/tags/paper', version=2)
    call(api, 'DELETE', '/catalog/layered/versions/3', keep_for=LIFETIME)
    call(api, 'POST', '/catalog/layered', keep_last=100, keep_monthly=12, shard_size=1_000_000, meta_project='atlas')
    put(api, {'new': b'drafted'}, name='layered', target='/', draft='work')
    call(api, 'POST', '/edits/move', name='layered', draft='work', to='d/moved', **{'from': 'e/a'})
    call(api, 'POST', '/edits/remove', name='layered', draft='work', path='d/c')
    return {'large': files['large'], 'new': b'drafted', 'd/moved': b'a'}


def add_bucket(daemon, s3, redundancy):
    """Two versions with attributes, and uncommitted writes. Returns the objects."""
    objects = {}

    def store(key, content, headers):
        s3.request('PUT', 'bucket/' + key, headers=headers, body=content)
        objects[key] = content
    s3.request('PUT', 'bucket')
    call(daemon.api, 'POST', '/catalog/bucket', auto_commit=LIFETIME, **redundancy)
    store('table.csv', b'1,2\n', HEADERS | {'x-amz-meta-source': 'survey'})
    store('replaced', b'old', {'x-amz-meta-state': 'old'})
    store('d/deleted', b'deleted', {})
    call(daemon.api, 'POST', '/drafts/commit', name='bucket')
    store('d/summed', b'', {'x-amz-checksum-crc32': 'AAAAAA=='})
    s3.request('PUT', 'bucket/directory/', headers={'x-amz-meta-kind': 'directory'})
    call(daemon.api, 'POST', '/drafts/commit', name='bucket', message='Second')
    call(daemon.api, 'PUT', '/catalog/bucket/tags/paper', version=2)
    store('replaced', b'new', {'x-amz-meta-state': 'new'})
    store('pending', b'pending', HEADERS)
    s3.request('DELETE', 'bucket/d/deleted')
    del objects['d/deleted']
    return objects


def add_others(daemon, restricted, redundancy, coded):
    """Datasets of a restricted token, with a former name and coded edits, without content, and in their undo window."""
    put(restricted, {'notes': b'by the co-author'}, name='lab/raw', target='/', **redundancy)
    put(daemon.api, {'one': b'one edit' * 10_000}, name='former', target='/', **coded)
    put(daemon.api, {'two': b'two edits' * 10_000}, name='former', target='/')
    call(daemon.api, 'POST', '/catalog/former/rename', to='coded-edits')
    s3_client(daemon).request('PUT', 'empty')
    put(daemon.api, {'kept': b'restorable'}, name='gone', target='/', **redundancy)
    call(daemon.api, 'DELETE', '/catalog/gone', keep_for=LIFETIME)


def root_of(daemon, reference):
    return daemon.api.get_json(query('/resolve', ref=reference))['root']


def shards_of(daemon, reference):
    return [shard['cid'] for shard in daemon.api.get_json('/shards/' + root_of(daemon, reference))['shards']]


def tree_of(daemon, reference):
    return read_tree(daemon.api, root_of(daemon, reference))


def digest_of(tree):
    return {path: hashlib.sha256(content).hexdigest() for path, content in tree.items()}


def describe_bucket(s3, bucket):
    """For each key: its listing, its stored headers and the digest of its content."""
    objects = s3.objects(bucket)
    for key, fields in objects.items():
        response = s3.request('GET', f'{bucket}/{key}', headers={'x-amz-checksum-mode': 'ENABLED'})
        names = ('etag', 'last-modified', 'x-amz-meta-', 'x-amz-checksum-', *HEADERS)
        fields['headers'] = {name: value for name, value in response.headers.items() if name.startswith(names)}
        fields['sha256'] = hashlib.sha256(response.body).hexdigest()
    return objects


def await_attributes(daemon):
    """Waits until the versions of `bucket` have taken their attributes from the table of cluster version 3."""
    def is_migrated():
        return all('attributes' in version for version in daemon.api.get_lines('/catalog/bucket/versions'))
    eventually(is_migrated, 'the attribute table is not migrated')


def expect_contents(daemon, saved):
    """Reads every version, and every object with its attributes."""
    for reference, digests in saved['versions'].items():
        expect(digest_of(tree_of(daemon, reference)) == digests, '%s has other files than it had', reference)
    s3 = s3_client(daemon)
    for bucket, objects in saved['buckets'].items():
        found = describe_bucket(s3, bucket)
        expect(found == objects, 'the bucket %s has %s, expected %s', bucket, found, objects)
    parts = s3.parts('bucket/parts', saved['multipart']['id'])
    expect(parts == saved['multipart']['parts'], 'the multipart upload has the parts %s', parts)


def expect_access(daemon, saved):
    """Each token reads exactly its datasets, and the S3 key pair that the release derived is still valid."""
    for token, names in READABLE.items():
        api = with_token(daemon, saved['tokens'][token])
        statuses = {name: api.get('/ipfs/' + root_of(daemon, name + '@latest')).status for name in READABLE['lab']}
        expect(statuses == {name: 200 if name in names else 404 for name in statuses}, '%s gets %s', token, statuses)
    keys = list(s3_client(daemon, saved['credentials']).objects('bucket'))
    expect(keys == list(saved['buckets']['bucket']), 'the restricted key pair lists %s', keys)
    edit = put(with_token(daemon, saved['tokens']['co-author']), {'later': b'later'}, name='lab/raw', target='/')
    expect(edit.lines[-1]['edit']['version'] == 2, 'the co-author wrote to another dataset: %s', edit.lines[-1])


def resume_put(daemon, saved):
    """Returns the file that the put adds to the draft of `unborn`."""
    response = Resumable(daemon, path=saved['put']).patch(SENT_BYTES, RESUMED[SENT_BYTES:], is_last=True)
    expect(response.status == 200, 'cannot resume the put: %s', response)
    return {'resumed': RESUMED}


def expect_commits(bench, daemon, saved, resumed):
    """Completes the multipart upload, commits the drafts and restores what was removed.

    resumed: The files that have been added to the draft of `unborn`.
    """
    s3, client = s3_client(daemon), Client(bench, daemon.api)
    s3.put_part('bucket/parts', saved['multipart']['id'], 2, PARTS[1])
    s3.complete_upload('bucket/parts', saved['multipart']['id'], PARTS)
    added = {'layered': {}, 'bucket': {'parts': b''.join(PARTS)}, 'unborn': resumed}
    for name, number in ('layered', 5), ('bucket', 3), ('unborn', 1):
        client.run('commit', name, '--draft', DRAFTS[name])
        found, wanted = digest_of(tree_of(daemon, f'{name}@{number}')), saved['drafts'][name] | digest_of(added[name])
        expect(found == wanted, 'the commit of %s gave %s, expected %s', name, found, wanted)
    expect(not daemon.api.get('/drafts').lines, 'drafts are left')
    completed = s3.request('HEAD', 'bucket--3/parts')
    attributes = completed.headers['etag'].strip('"'), completed.headers['content-type'], metadata_of(completed)
    expect(attributes == (etag_of_parts(PARTS), 'text/csv', {'parts': 'two'}), 'the object has %s', attributes)
    objects = describe_bucket(s3, 'bucket')
    del objects['parts']
    expect(objects == saved['buckets']['bucket'], 'the commit changed the objects to %s', objects)
    call(daemon.api, 'POST', '/catalog/gone/restore')
    call(daemon.api, 'POST', '/catalog/layered/versions/3/restore')
    expect(tree_of(daemon, 'gone') == {'kept': b'restorable'}, 'the restored dataset has other files')
    paths = sorted(tree_of(daemon, 'layered@3'))
    expect(paths == ['d/b', 'd/c', 'e/a', 'large'], 'the restored version has %s', paths)
