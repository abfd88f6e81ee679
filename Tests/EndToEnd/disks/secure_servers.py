"""Servers with disks, TLS, tokens and S3 listeners, whose addresses stay the same across restarts."""

import shutil

from calls import bearer, call
from client import Client
from cluster_version import NEWEST_VERSION, expect_newest_version
from disks.servers import Servers
from edit_model.faults import start_all
from edit_model.service import Endpoint
from ports import free_port
from releases.checks_release import released_version
from s3_requests import S3Client
from wire import API, trusting

QUICK_TIMERS = {
    'INGESTD_TIMERS_LIVENESS': '1s',
    'INGESTD_TIMERS_HOUSEKEEPING': '1s',
    'INGESTD_TIMERS_REPAIR': '500ms',
    'INGESTD_TIMERS_VOTERS': '1s',
    'INGESTD_TIMERS_DISK_PROBE': '1s',
}


class SecureServers(Servers):
    """Three servers. Only the first one's `init` names the code. Clients use the operator's cluster-wide token."""

    def __init__(self, bench, settings=None, program=None, disks=3, erasure='4+2'):
        """`program`: what the first servers run."""
        self._build = str(bench.options.daemon)
        self.authority, self.token_file = bench.directory / 'api-ca.crt', bench.directory / 'operator.token'
        self._settings = (QUICK_TIMERS if settings is None else settings) | {
            'INGEST_CA_FILE': str(self.authority),
            'INGEST_TOKEN_FILE': str(self.token_file),
        }
        # {server: endpoint} of the servers that clients may use.
        self.endpoints = {}
        self._headers = self._tls = self.s3_credentials = None
        super().__init__(bench, peers=3, disks=disks, erasure=erasure)
        for server in self.peers:
            server.program = str(program or self._build)

    def make_peer(self, name, *arguments, **settings):
        port = free_port()
        server = super().make_peer(name, *arguments, '--listen', f'127.0.0.1:{port}', **settings)
        server.environment |= self._settings | {'INGESTD_S3_LISTEN': f'127.0.0.1:{free_port()}'}
        server.init_flags += ['--tls', 'localhost']
        server.name, server.port, server.headers, server.tls = name, port, self._headers, self._tls
        return server

    def new_server(self):
        """One that is not initialized yet."""
        return self.make_peer(f'p{len(self._made)}')

    def start(self):
        """Founds the cluster as docs/operations/three-servers.md does."""
        first = self.peers[0]
        first.init()
        shutil.copy(first.directory / 'api-ca.crt', self.authority)
        first.tls = self._tls = trusting(self.authority)
        self._headers = self.authorize_operator(first)
        self.token_file.touch(mode=0o600)
        self.token_file.write_text(self._headers[0][1].removeprefix('Bearer '))
        self.s3_credentials = first.api.get_json('/s3/credentials')
        for server in self.peers:
            server.headers, server.tls = self._headers, self._tls
            self.endpoints[server] = self.endpoint(server)
        super().start()
        start_all(self)
        return self

    def authorize_operator(self, server):
        """Starts a server that knows only its own admin token, and gives its client a new one of the operator."""
        server.headers = bearer((server.directory / 'admin.token').read_text().strip())
        expect_newest_version(server.start(), NEWEST_VERSION if server.program == self._build else released_version())
        token = call(server.api, 'POST', '/tokens', name='operator', scopes='admin').json['token']
        server.headers = server.api.headers = bearer(token)
        return server.headers

    def endpoint(self, server, s3_credentials=None):
        s3 = API('127.0.0.1', int(server.environment['INGESTD_S3_LISTEN'].rpartition(':')[2]), tls=self._tls)
        return Endpoint(
            API('127.0.0.1', server.port, server.headers, self._tls),
            S3Client(s3, s3_credentials or self.s3_credentials),
        )

    def admit(self, server):
        self.peers.append(server)
        self.endpoints[server] = self.endpoint(server)

    def dismiss(self, server):
        self.peers.remove(server)
        del self.endpoints[server]

    def other_than(self, server):
        return next(other for other in self.running if other is not server)

    def lose_ssd(self, server):
        if server.is_meant_to_run:
            server.kill()
        shutil.rmtree(server.directory)

    def client(self, server=None):
        return Client(self.bench, self.endpoints[server or self.running[0]].api)

    def distribute_authority(self, server):
        """Gives the clients this server's CA file. Those in this process keep trusting the previous CAs too."""
        # A client may start at any moment, and must not find the file truncated.
        shutil.copy(server.directory / 'api-ca.crt', new := self.authority.with_suffix('.new'))
        new.rename(self.authority)
        self._tls.load_verify_locations(self.authority)
