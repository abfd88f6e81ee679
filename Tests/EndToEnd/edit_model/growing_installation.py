"""An installation that begins as a standalone daemon with one disk. Its only settings are sizes, ports and timers."""

from disks.servers import Servers
from edit_model.faults import start_all
from edit_model.service import Endpoint
from protection.holdings import folders_of
from protection.surveys import Watch

SETTINGS = {
    'INGESTD_STORAGE_CAPACITY': '2GiB',
    'INGESTD_TIMERS_CAPACITY': '2s',
    'INGESTD_TIMERS_CONNECT': '20s',
    'INGESTD_TIMERS_DISK_PROBE': '1s',
    'INGESTD_TIMERS_HOUSEKEEPING': '1s',
    'INGESTD_TIMERS_LIVENESS': '1s',
    'INGESTD_TIMERS_REPAIR': '500ms',
    'INGESTD_TIMERS_REPAIR_RETRY': '2s',
    'INGESTD_TIMERS_REPAIR_TAKEOVER': '5s',
    'INGESTD_TIMERS_SETTLE': '3s',
    'INGESTD_TIMERS_VOTERS': '1s',
}


class GrowingInstallation(Servers):
    def __init__(self, bench, grace_period):
        self._settings = SETTINGS | {'INGESTD_CLUSTER_GRACE_PERIOD': grace_period}
        # {server: endpoint}
        self.endpoints = {}
        super().__init__(bench, peers=1, disks=1)
        self.protection = Watch(self._running_apis, poll_seconds=bench.scaled(0.5, reduced=5))

    def make_peer(self, name, *arguments, **settings):
        server = super().make_peer(name, *arguments, **settings)
        server.name = name
        server.environment |= self._settings
        self.endpoints[server] = Endpoint.configure(server)
        return server

    def start(self):
        first = self.peers[0]
        first.ingestd('init', *first.init_flags, *first.disk_flags())
        return super().start()

    def folders(self):
        return folders_of(self.peers)

    @property
    def sites(self):
        return frozenset(self.folders())

    def add_disks(self, server, count):
        numbers = range(len(server.disks), len(server.disks) + count)
        server.add_disks(*(server.new_disk(f'd{number}') for number in numbers))
        self._expect_disks_up()

    def become_cluster(self):
        first = self.peers[0]
        first.stop()
        first.ingestd('init', '--cluster')
        self.secret_file = first.directory / 'cluster.secret'
        self.start_all()

    def add_server(self, disk_count):
        self.peers.append(self.make_peer(f'p{len(self.peers)}', disks=disk_count).start())
        self.start_all()

    def start_all(self):
        start_all(self)
        self._expect_disks_up()

    def expect_voters(self, number):
        """A standalone daemon has no voter, and the first of two servers is the only one."""
        return super().expect_voters(number) if len(self.peers) >= number else None

    def fail_disk(self, disk):
        """Unmounts it, and returns once every server has noticed."""
        disk_id = disk.id
        disk.unmount()
        for server in self.running:
            server.expect_disks('failed', [disk_id])

    def _expect_disks_up(self):
        for server in self.peers:
            server.expect_disks(disks=self.disks)

    def _running_apis(self):
        return [self.endpoints[server].api for server in self.running]
