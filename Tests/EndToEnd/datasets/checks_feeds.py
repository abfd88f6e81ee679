"""A folder that is emptied while programs write to it, its consumers, and its space (RFC 0063)."""

import json
import shutil
import subprocess

from calls import bearer, call, with_token
from catalog import mark
from client import DONE, LOCAL, NO_SPACE, PARTIAL, REFUSED, Client
from cluster import MIB, Cluster
from daemon import eventually, expect
from datasets.checks_edits import put
from feeds.sources import files_in
from feeds.trial import stored_files
from forms import random_bytes
from manual import Shell, examples
from standing import ANY_ERROR, expects_errors

ADMIN, LAB, READER, OTHER = (letter * 32 for letter in 'abcd')
# A quota does not count this much of an owner's indexes and records.
FREE_OVERHEAD = 64 << 10


def team_daemon(bench, quota='8MiB'):
    (tokens := bench.directory / 'tokens').touch(0o600)
    tokens.write_text(
        f'{ADMIN} admin\n{LAB} read,ingest,manage owner=lab dataset=lab-* quota={quota}\n'
        f'{READER} read dataset=lab-*\n{OTHER} read,ingest owner=other dataset=other-*\n'
    )
    return bench.daemon('--token-file', str(tokens), headers=bearer(ADMIN))


@mark('ci')
def open_young_and_conflicting_files_stay_at_the_source(bench):
    (folder := bench.directory / 'incoming').mkdir()
    with team_daemon(bench) as daemon:
        client = Client(bench, with_token(daemon, LAB))
        words = ('put', '--remove-source', folder, 'lab-scope/raw', '--min-age', '0')
        (folder / 'done').write_bytes(b'done')
        notes = client.run(*words[:-1], '1h')[1]
        expect('left 1 file for a later run' in notes, 'a young file is not reported: %s', notes)
        with open(folder / 'growing', 'wb', buffering=0) as growing:
            growing.write(b'half')
            client.run(*words)
            expect(files_in(folder) == {'growing': b'half'}, 'the source has %s', files_in(folder))
            growing.write(b' and the rest')
        (folder / 'done').write_bytes(b'another')
        notes = client.run(*words, status=PARTIAL)[1]
        expect(f'skipped {folder}/done' in notes and '--overwrite' in notes, 'the conflict is not named: %s', notes)
        stored = stored_files(bench, client, 'lab-scope/raw')
        expect(stored == {'done': b'done', 'growing': b'half and the rest'}, 'the dataset has %s', stored)
        client.run(*words, '--draft', 'night', status=LOCAL)
        client.run(*words, '--overwrite', '--dry-run')
        expect(files_in(folder) == {'done': b'another'}, 'the source has %s', files_in(folder))
        client.run(*words, '--overwrite')
        expect(not list(folder.iterdir()), 'the source has %s', list(folder.iterdir()))
        expect(client.run('cat', 'lab-scope/raw/done')[0] == 'another', 'the file was not replaced')


@expects_errors(ANY_ERROR)
@mark('ci')
def a_follower_outlives_a_restart_and_the_loss_of_its_server(bench):
    with Cluster(bench) as cluster:
        first, second, third = cluster.peers
        put(third.api, {'1': b'1'}, name='feed', target='/')
        follower = Client(bench, first.api).start(
            'versions', 'feed', '--follow', '--since', '0', '--enc=json', address=f'{first.api.url},{second.api.url}'
        )

        def expect_line(number):
            line = follower.process.stdout.readline()
            expect(line and json.loads(line)['version'] == number, 'expected version %d, not %s', number, line)

        def add(number):
            put(third.api, {f'{number}': b'%d' % number}, name='feed', target='/')

        try:
            expect_line(1)
            add(2)
            expect_line(2)
            first.kill()
            add(3)
            expect_line(3)
            second.stop()
            second.start(f'127.0.0.1:{second.api.port}')
            add(4)
            expect_line(4)
        finally:
            follower.process.kill()
            follower.process.communicate()
        first.start()


@mark('ci')
def a_follower_waits_for_its_server_and_its_dataset(bench):
    with bench.daemon() as daemon:
        daemon.stop()
        follower = Client(bench, daemon.api).start('versions', 'feed', '--follow', '--since', '0')
        try:
            notice = follower.process.stderr.readline().decode()
            expect('retrying' in notice, 'without a server, it says %s', notice)
            daemon.start(f'127.0.0.1:{daemon.api.port}')
            while 'retrying' in notice:
                notice = follower.process.stderr.readline().decode()
            expect("waiting for the dataset 'feed'" in notice, 'without a dataset, it says %s', notice)
            put(daemon.api, {'1': b'1'}, name='feed', target='/')
            line = follower.process.stdout.readline()
            expect(line.startswith(b'1 '), 'it prints %s', line)
        finally:
            follower.process.kill()
            follower.process.communicate()


@mark('ci')
def versions_name_their_authors_and_the_changes_of_a_path(bench):
    with team_daemon(bench) as daemon:
        lab = with_token(daemon, LAB)
        for files in {'d/a': b'1'}, {'b': b'1'}, {'d/a': b'2'}, {'d/c': b'1'}:
            put(lab, files, name='lab-data', target='/')
        client = Client(bench, with_token(daemon, READER))

        def listed(*words):
            return [json.loads(line) for line in client.run('versions', '--enc=json', *words)[0].splitlines()]

        for words, numbers in (
            (['lab-data/d/a'], [3, 1]),
            (['lab-data/d'], [4, 3, 1]),
            (['lab-data', '--since', 2], [3, 4]),
        ):
            found = [line['version'] for line in listed(*words)]
            expect(found == numbers, 'versions %s lists %s', words, found)
        expect({line['author_name'] for line in listed('lab-data')} == {'lab'}, 'the authors are wrong')
        client.run('versions', 'lab-data/absent', status=REFUSED)
        expect(call(lab, 'GET', '/catalog/lab-data/versions', since=4, wait='1s').body == b'', 'a version is repeated')
        hidden = with_token(daemon, OTHER).request('GET', '/catalog/lab-data/versions?since=0&wait=1s')
        expect(hidden.status in (403, 404), 'another team follows the dataset: %s', hidden)


def usage_of(client, name):
    return json.loads(client.run('du', '--enc=json', name)[0])['usage']


@mark('ci')
def checkpoints_with_retention_stay_within_their_quota(bench):
    checkpoint = bench.directory / 'model.pt'
    with team_daemon(bench) as daemon:
        put(daemon.api, {'secret': bytes(1000)}, name='private', target='/')
        client = Client(bench, with_token(daemon, LAB))

        def save(step, status=DONE):
            checkpoint.write_bytes(random_bytes(f'step {step}', MIB))
            return client.start('put', checkpoint, 'lab-run/model.pt').end(status)[1]

        def await_retention():
            eventually(
                lambda: len(client.run('versions', '--enc=json', 'lab-run')[0].splitlines()) <= 2, 'nothing is pruned'
            )

        save(0)
        client.run('dataset', 'set', 'lab-run', '--keep-last', 2)
        for step in range(1, 20):
            if 'prune' in (notes := save(step, (DONE, REFUSED, NO_SPACE))):
                break
            await_retention()
        expect('--now' in notes, 'no refusal names the command that frees the allowance: %s', notes)

        usage, (*lines, total) = (
            usage_of(client, 'lab-run'),
            map(json.loads, client.run('du', '--enc=json')[0].splitlines()),
        )
        expect([line['name'] for line in lines] == ['lab-run'], 'the team sees %s', lines)
        expect(round(usage['newest'] / MIB) == round(usage['older'] / MIB) == 1, 'du reports %s', usage)
        for figure, counted in (usage['newest'] + usage['older'], 'used_bytes'), (usage['removed'], 'removed_bytes'):
            expect(0 <= figure - total[counted] <= FREE_OVERHEAD, 'du reports %s, the quota %s', usage, total)
        expect(
            json.loads(client.run('dataset', 'ls', '--enc=json')[0])['usage'] == usage, '`dataset ls` differs from du'
        )

        client.run('prune', 'lab-run', '--now')
        expect(usage_of(client, 'lab-run')['removed'] == 0, 'removed versions still hold space')
        client.run('dataset', 'set', 'lab-run', '--keep-for', '1s')
        for step in range(20, 40):
            save(step)
            await_retention()
            eventually(lambda: usage_of(client, 'lab-run')['removed'] < 3 * MIB, 'removed versions keep their space')
        directory = json.loads(client.run('du', '--enc=json', 'lab-run/')[0].splitlines()[-1])
        expect(directory == {'path': '.', 'bytes': MIB, 'files': 1}, 'du of the directory reports %s', directory)


@mark('ci')
def the_examples_of_the_guide_to_feeds_run(bench):
    page = 'docs/guides/feeds.md'
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)

        def run_when_settled(command):
            shell.run(command.replace('--min-age 2m', '--min-age 1s'))
            return not list((shell.directory / 'incoming').iterdir())

        service, timer = examples(page, languages=('ini',))
        started = next(line for line in service.splitlines() if line.startswith('ExecStart='))
        for number, command in enumerate([*examples(page, 'Empty a folder'), started.partition('/usr/bin/')[2]]):
            shell.run(f'mkdir -p incoming; echo {number} > incoming/scan-{number}')
            eventually(lambda command=command: run_when_settled(command), 'the folder is not emptied')
        if shutil.which('systemd-analyze'):
            (shell.directory / 'scope-feed.service').write_text(
                service.replace('/usr/bin/', f'{bench.options.cli.resolve().parent}/')
            )
            (shell.directory / 'scope-feed.timer').write_text(timer)
            result = subprocess.run(
                ['systemd-analyze', 'verify', './scope-feed.service', './scope-feed.timer'],
                cwd=shell.directory,
                capture_output=True,
                text=True,
            )
            expect(result.returncode == 0 and 'scope-feed' not in result.stderr, 'systemd says: %s', result.stderr)

        [consumer] = examples(page, 'Process each new version')
        (shell.directory / 'consumer').write_text(consumer)
        output = shell.run("""
            echo 1 > processed
            set -m
            bash consumer > consumed &
            trap 'kill -- -$!' EXIT
            until grep -qx 2 processed; do kill -0 $!; sleep 0.1; done
            cat consumed""")
        expect(
            output.startswith('version 2 is baf') and len(output.splitlines()) == 1, 'the consumer printed %s', output
        )
        output = shell.run(''.join(examples(page, 'Bound the space')))
        expect('NEWEST' in output and 'scan-1' in output, 'du printed %s', output)


CHECKS = [
    open_young_and_conflicting_files_stay_at_the_source,
    a_follower_outlives_a_restart_and_the_loss_of_its_server,
    a_follower_waits_for_its_server_and_its_dataset,
    versions_name_their_authors_and_the_changes_of_a_path,
    checkpoints_with_retention_stay_within_their_quota,
    the_examples_of_the_guide_to_feeds_run,
]
