"""A loss is reported although the content can still be read."""
import json

from calls import call, with_token
from catalog import mark
from client import REFUSED, VERIFICATION_FAILED, Client
from cluster import VotingCluster
from daemon import eventually, expect
from datasets.checks_edits import put
from durability.checks_damage import scrub
from durability.checks_doubt import PROMPT, recover
from durability.checks_restore import expect_report, run
from forms import random_bytes
from release_datasets import s3_client
from release_fixtures import require_tokens, serve_s3
from standing import CORRUPTION, expects_errors


@expects_errors(CORRUPTION)
@mark('ci')
def verify_fails_for_a_version_whose_blocks_only_a_later_one_has(bench):
    daemon, content = bench.make_daemon(), random_bytes('lost', 2_000_000)
    require_tokens(bench, [daemon])
    daemon.start()
    client = Client(bench, daemon.api)
    put(daemon.api, {'kept': random_bytes('kept', 2_000_000)}, name='set', target='/')
    before = set(daemon.shard_paths)
    older = put(daemon.api, {'lost': content}, name='set', target='/').root
    max(set(daemon.shard_paths) - before, key=lambda path: path.stat().st_size).unlink()
    scrub(client, status=VERIFICATION_FAILED)
    client.run('mv', 'set/lost', 'set/moved')
    put(daemon.api, {'moved': content}, name='set', target='/')
    client.run('verify', 'set@3')

    report = json.loads(client.run('verify', '--enc', 'json', 'set@2', status=VERIFICATION_FAILED)[0])
    expect([entry['path'] for entry in report['paths']] == ['lost'], 'the report is %s', report)
    client.run('verify', '--all', status=VERIFICATION_FAILED)
    token = call(daemon.api, 'POST', '/tokens', name='reader', scopes='read', dataset='set').json['token']
    block = f'/ipfs/{report["damaged"][0]}?format=raw&root={older}'
    statuses = [with_token(daemon, token).get(block + extra).status for extra in ('', '&strict=true')]
    expect(statuses[0] == 200 and statuses[1] >= 400, 'a restricted token gets %s', statuses)
    hidden = put(daemon.api, {'hidden': b'hidden'}, name='other', target='/').root
    status = with_token(daemon, token).get(f'/ipfs/{hidden}?format=raw&strict=true').status
    expect(status == 404, 'a strict read of another dataset returns %d', status)

    archive = bench.directory / 'older.car'
    archive.write_bytes(call(daemon.api, 'GET', '/ipfs/' + older, format='car').body)
    client.add('--format', 'car', archive)
    client.run('dataset', 'rm', '--now', 'set@3')
    client.run('verify', '--all')
    daemon.stop()


@expects_errors(CORRUPTION)
@mark('ci')
def a_recovery_names_newer_s3_attributes_and_multipart_uploads(bench):
    backup, cluster = bench.directory / 'backup', VotingCluster(bench, peers=1, environment=PROMPT)
    serve_s3(cluster.peers)
    with cluster:
        peer, = cluster.peers
        s3 = s3_client(peer)
        # A merge after the backup replaces shards that the backup lists.
        cluster.gives_up_copies = True

        def store(content_type):
            s3.request('PUT', 'bucket/key', headers={'content-type': content_type}, body=b'same')
            call(peer.api, 'POST', '/drafts/commit', name='bucket')
        s3.request('PUT', 'bucket')
        store('text/old')
        run(peer, 'backup', backup)
        store('text/new')
        upload = s3.begin_upload('bucket/parts', {})
        recover(cluster, backup)

        client = Client(bench, peer.api)
        eventually(lambda: 'unrecovered_data' in str(peer.api.get_json('/health/report')), 'nothing is reported')
        refusal = client.run('recovery', 'finish', status=REFUSED)[1]
        expect_report(refusal, 'settings of bucket@1', f'.s3-{upload} of bucket')
        client.run('recovery', 'finish', '--force')


CHECKS = [
    verify_fails_for_a_version_whose_blocks_only_a_later_one_has,
    a_recovery_names_newer_s3_attributes_and_multipart_uploads]
