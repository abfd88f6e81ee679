"""Follows docs/operations/keys.md on the servers of a `SecureServers`."""

import shutil
import socket

from daemon import eventually
from durability.checks_runbooks import Runbook
from edit_model.faults import start_all
from manual import Shell

CREATE, ADD, USE, DROP = range(4)


class Rotation:
    def __init__(self, cluster, shell=None):
        self._cluster, self._shell = cluster, shell or Shell(cluster.bench)
        self._rolling = Runbook(self._shell, 'Rotate the cluster secret', 'keys')
        self.new_secret = self._shell.directory / 'new.secret'

    def create_secret(self):
        self._rolling.follow(CREATE)

    def step(self, number, server, kills=False):
        """Runs one command, and restarts that daemon alone."""
        self._rolling.follow(number, server)
        server.kill() if kills else server.stop()
        server.start()

    def distribute_s3_keys(self):
        self._cluster.s3_credentials.update(self._cluster.running[0].api.get_json('/s3/credentials'))

    def finish(self):
        """The last step of the manual."""
        server = self._cluster.running[0]
        shutil.copy(server.directory / 'cluster.secret', self._cluster.secret_file)
        self._cluster.distribute_authority(server)

    def rotate(self, after_restart=lambda: None, kills=False):
        """On the running servers, one at a time."""
        cluster, servers = self._cluster, self._cluster.running
        self.create_secret()
        for number in ADD, USE, DROP:
            for server in servers:
                self.step(number, server, kills)
                if servers == cluster.peers:
                    start_all(cluster)
                after_restart()
            if number == ADD:
                cluster.distribute_authority(servers[0])
            if number == USE:
                self.distribute_s3_keys()
        self.finish()

    def apply_to_stopped(self, server, secret_file=None):
        """By default, with the operator's copy of the current secret."""
        Runbook(self._shell, 'Rotate a stopped daemon', 'keys').follow(
            0, server, {'new.secret': secret_file or self._cluster.secret_file}
        )

    def rotate_stopped(self):
        """As after a theft."""
        cluster = self._cluster
        for server in cluster.running:
            server.stop()
        self.create_secret()
        for server in cluster.peers:
            self.apply_to_stopped(server, self.new_secret)
        cluster.distribute_authority(cluster.peers[0])
        start_all(cluster)
        self.distribute_s3_keys()
        self.finish()

    def renew(self, server):
        """Returns once the running daemon serves the new certificate."""
        before = served_certificate(server.api)
        Runbook(self._shell, 'Renew the API certificate', 'keys').follow(0, server)
        eventually(lambda: served_certificate(server.api) != before, 'the daemon serves the old certificate')


def served_certificate(api):
    with socket.create_connection((api.host, api.port)) as plain:
        with api.tls.wrap_socket(plain, server_hostname='localhost') as secure:
            return secure.getpeercert()
