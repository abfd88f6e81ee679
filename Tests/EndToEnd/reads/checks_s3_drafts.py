"""The S3 listener as data teams use it: a draft for each job, amendments, syncs and slow readers."""

import os
import subprocess
import time
import urllib.request

from calls import Refused
from catalog import mark
from client import Client
from cluster_version import expect_newest_version
from daemon import expect
from disks.servers import server
from reads.checks_s3_attributes import serving, sync_commands
from releases.checks_release import released_daemon
from s3_clients import listening
from s3_requests import S3Client
from trees import synchronize


def expect_refused(status, request, *arguments):
    try:
        request(*arguments)
    except Refused as refused:
        expect(refused.status == status, '%s', refused)
    else:
        expect(False, '%s was accepted', arguments)


@mark('ci')
def a_job_commits_only_its_own_writes(bench):
    environment, listener = listening()
    with server(bench, 3, '--erasure', '2+1', environment=environment) as daemon:
        expect_newest_version(daemon)
        s3, client, part = S3Client(listener), Client(bench, daemon.api), bench.random.randbytes(3 << 20)
        expect_refused(404, s3.request, 'PUT', 'set_draft_one')
        for bucket in 'set', 'set_draft_one':
            s3.request('PUT', bucket)
        s3.request('PUT', 'set_draft_two/half', body=b'half')
        upload = s3.begin_upload('set_draft_one/out', {})
        s3.put_part('set_draft_one/out', upload, 1, part)
        expect(b'<Upload>' not in s3.request('GET', 'set', {'uploads': ''}).body, 'another bucket lists the upload')
        expect_refused(404, s3.complete_upload, 'set/out', upload, [part])
        s3.complete_upload('set_draft_one/out', upload, [part])
        shown = [list(s3.objects(bucket)) for bucket in ('set', 'set_draft_one', 'set_draft_two')]
        expect(shown == [[], ['out'], ['half']], 'the buckets show %s', shown)
        expect('#2' in client.run('shards', 'set', '--draft', 'one')[0], 'the draft has no fragments')
        expect_refused(400, s3.request, 'DELETE', 'set_draft_two')
        expect_refused(404, s3.request, 'GET', 'set_draft_.attributes')
        client.run('commit', 'set', '--draft', 'one')
        response = s3.request('GET', 'set--latest/out')
        expect((response.body, response.headers['x-ingestd-version']) == (part, '1'), '%s', response.headers)
        expect(list(s3.objects('set')) == ['out'], 'the commit has taken the writes of another job')
        source = synchronize(bench.directory / 'source', {'own': part})
        plan = client.run('add', '--dry-run', source)[0]
        expect('erasure code 2+1' in plan and '#2 ' in plan, 'the plan has no fragments: %s', plan)
        client.add('--name', 'set_draft_two', source)
        expect(list(s3.objects('set_draft_two')) == ['own'], 'a draft has taken the name of a dataset')


@mark('ci')
def a_change_of_only_attributes_is_shown_and_can_become_a_version(bench):
    with serving(bench) as (daemon, client, s3):
        expect_newest_version(daemon)
        client.add('--name', 'set', synchronize(bench.directory / 'source', {'a': b'a'}))
        s3.put_tags('set/a', {'hold': 'yes'})
        expect('a (attributes)' in client.run('diff', 'set', '--draft', 's3')[0], 'diff omits the tag')
        for words in ('commit', 'set'), ('dataset', 'tag', 'set@1', 'paper'):
            expect('--new-version' in client.run(*words)[1], '%s does not name the option', words)
        client.run('commit', 'set', '--new-version')
        tags = [s3.tags(f'set--{number}/a') for number in (1, 2)]
        expect(tags == [{}, {'hold': 'yes'}], 'the versions have the tags %s', tags)


@mark('full')
def an_unchanged_sync_makes_no_further_version(bench):
    source = synchronize(bench.directory / 'source', {'small': b'a', 'd/large': bench.random.randbytes(2 << 20)})
    # LastModified has whole seconds, so the AWS CLI uploads a file again that changed in the second of the add.
    for path in source.rglob('*'):
        os.utime(path, (time.time() - 60,) * 2)
    with serving(bench) as (daemon, client, s3):
        expect_newest_version(daemon)
        root = client.add('--name', 'set', '--preserve-mode', '--preserve-mtime', source)
        environment, commands = sync_commands(s3)
        rclone, aws = [*commands['rclone'][:-1], source, 'peer:set'], [*commands['aws'][:5], source, 's3://set']
        for command in rclone, aws, rclone, aws:
            subprocess.run(command, env=environment, check=True, capture_output=True)
            client.run('commit', '--if-pending', 'set')
        roots = [line['pin']['root'] for line in daemon.api.get_lines('/catalog/set/versions')]
        expect(roots == [root], 'the versions are %s', roots)


@mark('full')
def amendments_are_mirrored_from_and_to_the_release(bench):
    for side in 0, 1:
        listeners = [listening(), listening()]
        daemons = [bench.make_daemon(environment=environment) for environment, _ in listeners]
        daemons[side].program = released_daemon()
        origin, copy = (S3Client(listener) for _, listener in listeners)
        client = Client(bench, [daemon.start() for daemon in daemons][0].api)
        expect_newest_version(daemons[1 - side])
        origin.request('PUT', 'set')
        for number in range(2):
            origin.request('PUT', f'set/{number}', body=b'content')
            client.run('commit', 'set')
            origin.put_tags(f'set/{number}', {'hold': 'yes'})
            client.run('commit', 'set')
            client.run('mirror', 'set', '--from', daemons[0].api.url, '--to', daemons[1].api.url)
        for path in 'set/0', 'set/1', 'set--1/0', 'set--2/0', 'set--2/1':
            expect(copy.tags(path) == origin.tags(path), 'side %d: %s has other tags', side, path)
        for daemon in daemons:
            daemon.stop()


@mark('full')
def a_slow_but_steady_reader_is_not_disconnected(bench):
    (environment, listener), content = listening(), bench.random.randbytes(24 << 20)
    with bench.daemon(environment=environment | {'INGESTD_API_IDLE_TIMEOUT': '3s'}):
        for path, body in ('set', b''), ('set/a', content):
            S3Client(listener).request('PUT', path, body=body)
        with urllib.request.urlopen(f'{listener.url}/set/a') as response:
            pieces = []
            for _ in range(100):
                pieces.append(response.read(20_000))
                time.sleep(0.1)
            expect(b''.join(pieces) + response.read() == content, 'the download was cut')


CHECKS = [
    a_job_commits_only_its_own_writes,
    a_change_of_only_attributes_is_shown_and_can_become_a_version,
    an_unchanged_sync_makes_no_further_version,
    amendments_are_mirrored_from_and_to_the_release,
    a_slow_but_steady_reader_is_not_disconnected,
]
