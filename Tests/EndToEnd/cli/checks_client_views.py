"""The views of ingest-cli on a terminal of 80 columns, and their released form in a pipe."""
import re

from calls import with_token
from catalog import mark
from cli.checks_client import run_on_terminal
from cli.checks_client_versions import write_tree
from client import PARTIAL, Client
from cluster import expect_in_time
from cluster_version import expect_newest_version
from daemon import expect
from disks.checks_capacity import expect_words, on_terminal
from disks.servers import Server, Servers
from forms import random_bytes
from standing import DISK_FAULTS, expects_errors

LONG_NAME = 'measurements-of-the-second-campaign-in-the-northern-valley-2027'
TABLES = [('peers',), ('disks',), ('tokens', 'ls'), ('dataset', 'ls'), ('pin', 'ls'), ('draft', 'ls'), ('workers',)]


def tree(bench):
    source = write_tree(bench.directory / 'tree', {'large': random_bytes(1, 1_500_000), 'sub/small': b'small'})
    (source / 'link').symlink_to('large')
    return source


def admin_settings(bench):
    token, file = 'a-token-of-24-characters', bench.directory / 'token'
    file.write_text(token)
    return {'INGESTD_API_TOKEN_FILE': str(file)}, [('Authorization', f'Bearer {token}')]


def fill(client, source):
    client.add('--name', LONG_NAME, source)
    client.run('put', '--draft', 'the-import-of-january', source / 'sub/small', LONG_NAME + '/')
    return client.run(
        'tokens', 'add', 'read,ingest', '--name', 'laboratory', '--label', 'staff-0042-laptop',
        '--dataset', 'lab-*', '--dataset', 'reference-*', '--quota', '16MiB', '--expire-in', '30d')[0].strip()


@mark('ci')
def ls_and_get_show_real_sizes_and_counts(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        expect_words(on_terminal(client, 'add', '--no-progress', '--name', 'set', tree(bench)), '2 files, 1.4 MiB')
        saved, _ = run_on_terminal(client, 'get', '--no-progress', 'set', '-o', bench.directory / 'copy', columns=80)
        expect_words(saved, '2 files, 1 symlink, 1.4 MiB')
        for words, wanted in (
                (['set'], '1.4 MiB large symlink link - sub/'), (['set/sub/small'], '5 bytes small'),
                (['-r', 'set'], '1.4 MiB large symlink link - sub/ 5 bytes sub/small')):
            expect((found := on_terminal(client, 'ls', *words)) == wanted, 'ls %s shows: %s', words, found)
        cid = client.run('ls', 'set/sub')[0].split()[0]
        expect(on_terminal(client, 'ls', '--cids', 'set/sub') == f'{cid} 5 bytes small', 'ls --cids lacks the CID')
        refusal = daemon.api.get('/ipfs/sett/large').json
        expect('Unknown dataset' in refusal['title'] and "named 'sett'" in refusal['detail'], '%s', refusal)


@mark('ci')
def terminals_use_one_vocabulary_and_keep_what_identifies_a_row(bench):
    environment, headers = admin_settings(bench)
    cluster = Servers(bench, disks=2, erasure='2+1', capacities=['64MiB'] * 3, environment=environment)
    for peer in cluster.peers:
        peer.headers = headers
    with cluster:
        first = cluster.peers[0]
        expect_newest_version(first)
        cluster.expect_voters(3)
        client = Client(bench, first.api)
        expect_in_time(lambda: first.api.get_json('/health/report')['issues'] or None)
        expect_words(on_terminal(client, 'status'), 'Healthy. No data is stored.', 'more fit and survive 1 server')
        fill(client, tree(bench))
        status = on_terminal(client, 'status')
        expect(status.startswith('Healthy. All data is readable, and survives 1 server or 1 disk. With erasure code')
               and status.count('surviv') == 1, 'the status is: %s', status)
        shown = {words[0]: on_terminal(client, *words) for words in TABLES} | {'status': status}
        expect_words(shown['tokens'], 'laboratory', 'staff-0042-laptop', 'lab-* reference-*')
        for command in 'dataset', 'pin', 'draft':
            expect_words(shown[command], LONG_NAME)
        in_ascii = run_on_terminal(client, 'status', columns=80, LC_ALL='C')[0]
        expect(in_ascii.isascii(), 'the status in the C locale is: %s', in_ascii)

        cluster.peers[2].kill()
        expect_in_time(lambda: None if 'server p2 is down' in on_terminal(client, 'status') else 'p2 is not down')
        shown |= {'outage': on_terminal(client, 'status'), 'health': on_terminal(client, 'health', status=PARTIAL)}
        expect_words(shown['outage'], 'Degraded. All data is readable, but some survives no failure.')
        for view, text in shown.items():
            expect(not re.search(r'(?i)\b(peer|host)s?\b', re.sub('`.*?`', '', text)), '%s shows: %s', view, text)
        expect_words(client.run('health', status=PARTIAL)[0], 'server p2 is down')


def start_server(bench, program=None):
    environment, headers = admin_settings(bench)
    daemon = Server(
        bench, 3, '--erasure', '2+1', arguments=['--capacity', '64MiB'], environment=environment, program=program)
    daemon.headers = headers
    daemon.start().expect_disks()
    return daemon


def fail_a_disk(daemon):
    disk_id = daemon.disks[0].id
    daemon.disks[0].unmount()
    daemon.expect_disks('failed', [disk_id])


def team_of_a_server(bench, daemon):
    """A client with a restricted token and the dataset `lab-raw`. It replaces the admin's client."""
    source = tree(bench)
    team = Client(bench, with_token(daemon, fill(Client(bench, daemon.api), source)))
    team.add('--name', 'lab-raw', source)
    return team


@expects_errors(DISK_FAULTS)
@mark('ci')
def status_shows_a_team_its_own_state(bench):
    daemon = start_server(bench)
    expect_newest_version(daemon)
    team = team_of_a_server(bench, daemon)
    expect_words(on_terminal(team, 'status'), 'Healthy. All your data is readable, and survives 1 disk.', 'more fit.',
                 'laboratory')
    expect(team.run('status')[0].split() == on_terminal(team, 'status').split(), 'a pipe gets another form')
    team.run('status', '--wait', '1m')
    fail_a_disk(daemon)
    status = on_terminal(team, 'status')
    expect_words(status, 'Degraded. All your data is readable, but some survives no failure.', 'lab-raw')
    expect(LONG_NAME not in status and 'ingest-cli disks' not in status, 'the status is: %s', status)
    expect_words(on_terminal(team, 'status', 'lab-raw'), 'run `ingest-cli health`')
    daemon.stop()


CHECKS = [
    ls_and_get_show_real_sizes_and_counts, terminals_use_one_vocabulary_and_keep_what_identifies_a_row,
    status_shows_a_team_its_own_state]
