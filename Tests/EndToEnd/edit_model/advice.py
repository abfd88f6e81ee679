"""Reads `health` as an operator would after a fault, and runs the commands that it advises."""
import re

from client import PARTIAL, Client
from cluster import expect_in_time
from daemon import SETTLE_SECONDS, expect

WAIT = f'{SETTLE_SECONDS}s'
# A CID, a peer ID or an internal draft.
INTERNAL = re.compile(r'\b(baf|Qm|12D3)\w{40}|\.table|\.import-|\.s3-')


class Advice:
    def __init__(self, bench, installation):
        self._bench, self._installation = bench, installation

    def expect_cause(self, *codes, after=()):
        """Returns the cause once `health` leads with one of the codes, in a text that fits a terminal.

        `after`: the codes that may precede it.
        """
        found = []

        def find():
            found[:] = [cause for cause in self._causes() if cause['code'] not in after]
            return None if found and found[0]['code'] in codes else f'health does not lead with {codes}: {found}'
        expect_in_time(find)
        text = self._client().run('health', status=PARTIAL)[0]
        for line in text.splitlines():
            # A command is never broken, and the paths of these disks are long.
            is_command = line.split()[:1] in (['ingest-cli'], ['ingestd']) or '`' in line
            expect(is_command or len(line) <= 80 or len(line.split()) <= 2, 'a line is too long:\n%s', text)
            expect(is_command or not INTERNAL.search(line), 'health shows internals:\n%s', text)
        expect('\ndata: ' in text and '\nuploads: ' in text, 'health omits the state:\n%s', text)
        return found[0]

    def follow(self, code):
        """Runs the command for a cause, and the next ones, until the cause is gone. Returns their names."""
        command, commands = self.expect_cause(code)['command'], []
        while command:
            self.run(command)
            commands.append(command)

            def find():
                nonlocal command
                command = next((cause['command'] for cause in self._causes() if cause['code'] == code), None)
                return f'after {commands}, health repeats its advice' if command in commands else None
            expect_in_time(find)
        return [' '.join(text.split()[1:3]) for text in commands]

    def run(self, command):
        program, *words = command.split()
        expect(program == 'ingest-cli', 'health advises %s', command)
        self._client().run(*[WAIT if re.fullmatch(r'\d+h', word) else word for word in words])

    def _causes(self):
        return self._installation.running[0].api.get_json('/health/report')['summary']['causes']

    def _client(self):
        return Client(self._bench, self._installation.running[0].api)
