"""Runs the commands of the manual on the installation of the lifetime test."""
from durability.checks_runbooks import Runbook
from edit_model.advice import WAIT
from manual import Shell
from operations.rotation import Rotation


class Runbooks:
    def __init__(self, bench, installation):
        self._installation, self._shell = installation, Shell(bench)
        self.rotation = Rotation(installation, self._shell)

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
