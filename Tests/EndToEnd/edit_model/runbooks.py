"""Runs the commands of the manual, and those that `health` advises, on the installation of the lifetime test."""
import re

from client import Client
from daemon import SETTLE_SECONDS, expect
from durability.checks_runbooks import Runbook
from manual import Shell

WAIT = f'{SETTLE_SECONDS}s'


class Runbooks:
    def __init__(self, bench, installation):
        self._bench, self._installation, self._shell = bench, installation, Shell(bench)

    def follow(self, title, number, server, replacing=None):
        """Runs a command block of `PAGE: SECTION` on a server, and starts its daemon if the block does."""
        page, _, section = title.partition(': ')
        member = next((other for other in self._installation.running if other is not server), server)
        flags = ' '.join(server.init_flags)
        names = {
            '--tls one --host one': flags, '--tls two --host two': flags,
            '--tls three --host three': flags, '--disk=/mnt/d{1..12}': ' '.join(server.disk_flags()),
            '--secret-file cluster.secret': f'--secret-file {self._installation.secret_file}',
            'one:9096': member.address, '/var/lib/ingestd': server.directory, '48h': WAIT}
        return Runbook(self._shell, section, page).follow(number, server, names | (replacing or {}))

    def follow_advice(self, issue, subject=None):
        """Runs the commands in an issue's remedy. `subject` completes those of `peers`, which name none."""
        commands = [text.split() for text in re.findall(r'`ingest-cli ([^`]+)`', issue['remedy'])]
        expect(commands, 'health advises no command for %s', issue)
        client = Client(self._bench, self._installation.running[0].api)
        for words in commands:
            words = [WAIT if re.fullmatch(r'\d+h', word) else word for word in words]
            client.run(*words, *[subject] * (words[0] == 'peers' and len(words) == 2))
        return [' '.join(words[:2]) for words in commands]
