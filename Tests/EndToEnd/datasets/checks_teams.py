"""What a team sees of its own state with ingest-cli, and how released programs treat read-only patterns."""
import json
import re

from calls import bearer, with_token
from catalog import mark
from cli.checks_client import run_on_terminal
from client import DONE, PARTIAL, REFUSED, Client
from daemon import expect
from disks.servers import Server
from standing import DISK_FAULTS, expects_errors

ADMIN, LAB = 'a-token-of-the-operator', 'a-token-of-the-lab-team'
SETTINGS = {'INGESTD_TIMERS_DISK_PROBE': '500ms'}


class Site:
    """A daemon with two disks and one replica. The team has `lab-data`, and the admin has `private`."""

    def __init__(self, bench, program=None):
        self._bench = bench
        self.tokens = bench.directory / 'tokens'
        self.tokens.write_text(f'{ADMIN} admin\n{LAB} read,ingest owner=lab dataset=lab-* quota=8MiB\n')
        self.daemon = Server(
            bench, 2, '--copies', '1', arguments=['--token-file', str(self.tokens)], environment=SETTINGS,
            program=program)
        self.daemon.headers = bearer(ADMIN)
        self.daemon.start().expect_disks()
        self.content = bench.random.randbytes(100_000)
        for token, name, content in (LAB, 'lab-data', self.content), (ADMIN, 'private', b'private'):
            response = with_token(self.daemon, token).request('PUT', f'/add/{name}/file', body=content)
            expect(response.status == 200, 'cannot write %s: %s', name, response)

    def client(self, token):
        """It replaces the token of the previous client."""
        return Client(self._bench, with_token(self.daemon, token))

    def fail_disk_of_team(self):
        disk, = [disk for disk in self.daemon.disks
                 if any(self.content[:64] in path.read_bytes() for path in disk.shard_paths)]
        disk_id = disk.id
        disk.unmount()
        self.daemon.expect_disks('failed', [disk_id])
        return disk


def expect_permitted_advice(client, text):
    """Runs every command that a text recommends."""
    for command in set(re.findall(r'`ingest-cli ([^`]+)`', text)):
        error = client.run(*command.replace('NAME', 'lab-data').split(), status=(DONE, PARTIAL))[1]
        expect('restricted' not in error, 'the team may not run `%s`: %s', command, error)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_team_sees_its_own_state(bench):
    site = Site(bench)
    team = site.client(LAB)
    for command in 'health', 'doctor':
        output = team.run(command)[0]
        expect("nothing is wrong with this token's datasets" in output, '%s prints %s', command, output)
    capacity = json.loads(team.run('capacity', '--enc', 'json')[0])
    fitting = sum(tier['bytes'] for tier in capacity['tiers'])
    expect(7 << 20 < fitting < 8 << 20 and 'quota' in team.run('capacity')[0], 'the capacity is %s', capacity)
    large = bench.directory / 'large'
    large.write_bytes(bench.random.randbytes(9 << 20))
    warning = team.run('add', '--dry-run', '--name', 'lab-large', large)[1]
    expect('exceed your quota' in warning, 'the dry run does not mention the quota: %s', warning)
    refusal = team.run('add', '--name', 'large', large, status=REFUSED)[1]
    expect('(lab-*)' in refusal, 'the refusal does not list the patterns: %s', refusal)
    shards = run_on_terminal(team, 'shards', 'lab-data', columns=80)[0]
    expect('STORED' in shards and 'DISK USE' not in shards, 'the table has an empty column: %s', shards)
    why = 'shards', 'why', 'lab-data/file'
    for explanation in team.run(*why)[0], run_on_terminal(team, *why, columns=80)[0]:
        expect('chosen' in explanation, 'the explanation is %s', explanation)

    disk = site.fail_disk_of_team()
    for words in ['health'], ['doctor'], ['status', 'lab-data']:
        output = ''.join(team.run(*words, status=PARTIAL))
        expect('unavailable' in output and 'private' not in output, '%s prints %s', words, output)
        expect_permitted_advice(team, output)
    output = team.run('health', status=PARTIAL)[0]
    expect('lab-data' in output and disk.path.name in output, 'health prints %s', output)
    site.daemon.stop()


CHECKS = [
    a_team_sees_its_own_state]
