"""A small reference installation: three servers of three disks, 4+2, TLS, tokens, a short log and short timers.

The servers differ in size, and each is in a zone of its own.
"""
import contextlib
import os

from cluster import expect_in_time
from datasets.checks_model import SETTINGS
from disks.secure_servers import SecureServers
from edit_model.faults import start_all
from imports import sources
from operations.balancer import Balanced
from protection.surveys import Watch

KEPT_COMMANDS = 20
# Of each disk, for the servers in the order of their creation.
CAPACITIES = ['6GiB', '2GiB', '24GiB']
ZONES = 'abc'
SERVER_SETTINGS = {name: value for name, value in SETTINGS.items() if name != 'INGESTD_CLUSTER_COPIES'} | {
    'INGESTD_CLUSTER_KEPT_COMMANDS': str(KEPT_COMMANDS), 'INGESTD_TIMERS_HISTORY': '1s',
    'INGESTD_TIMERS_REPAIR': '500ms', 'INGESTD_TIMERS_VOTERS': '1s', 'INGESTD_TIMERS_DISK_PROBE': '1s',
    'INGESTD_TIMERS_CAPACITY': '2s', 'INGESTD_CLUSTER_SHARD_SIZE': '8MiB'}


class Installation(SecureServers):
    def __init__(self, bench, bucket, grace_period, program):
        """`bucket`: the `sources.Source` that imports may read. `program`: what the first servers run."""
        self.share = bench.directory / 'share'
        self.share.mkdir()
        settings = SERVER_SETTINGS | sources.settings(bench, bucket.url, 's3://b/', f'file://{self.share}/')
        super().__init__(bench, settings | {'INGESTD_CLUSTER_GRACE_PERIOD': grace_period}, program)
        # The endpoints of the load balancer, if clients use it.
        self.balanced = bench.resources.enter_context(Balanced(self)) if os.environ.get('LIFETIME_BALANCER') else None
        self.protection = Watch(self._running_apis, poll_seconds=bench.scaled(0.5, reduced=5))

    def make_peer(self, name, *arguments, **settings):
        capacity = CAPACITIES[len(self._made) % len(CAPACITIES)]
        zone = ZONES[len(self._made) % len(ZONES)]
        server = super().make_peer(name, *arguments, **settings)
        server.environment |= {'INGESTD_STORAGE_CAPACITY': capacity, 'INGESTD_PEER_ZONE': zone}
        return server

    def new_server(self, beside=None):
        """One that is not initialized yet, in the zone of another one."""
        server = super().new_server()
        if beside:
            server.environment['INGESTD_PEER_ZONE'] = beside.environment['INGESTD_PEER_ZONE']
        return server

    def _running_apis(self):
        return [endpoint.api for server, endpoint in list(self.endpoints.items()) if server.is_meant_to_run]

    def fail_disk(self, disk):
        """Unmounts it, and returns its ID once every server has noticed."""
        disk_id = disk.id
        disk.unmount()
        for server in self.running:
            server.expect_disks('failed', [disk_id])
        return disk_id

    def owner_of(self, disk):
        return next(server for server in self.peers if disk in server.disks)

    def restart_all(self):
        for server in self.running:
            server.stop()
        start_all(self)

    @contextlib.contextmanager
    def configured(self, servers, **variables):
        """Changes the environment of the next starts."""
        previous = [server.environment for server in servers]
        for server in servers:
            server.environment = server.environment | variables
        yield
        for server, environment in zip(servers, previous):
            server.environment = environment

    def issues(self, server=None):
        return (server or self.running[0]).api.get_json('/health/report')['issues']

    def await_issue(self, code):
        """Returns the issue once `health` lists it."""
        found = []

        def find():
            found[:] = [issue for issue in self.issues() if issue['code'] == code]
            return None if found else f'health does not report {code}'
        expect_in_time(find)
        return found[0]
