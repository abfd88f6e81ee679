"""The installations of the history test. Every connection to a daemon passes through a `Link`."""
import contextlib

from cluster_version import NEWEST_VERSION, expect_newest_version
from disks.servers import Server, Servers
from history.links import Link
from operations.balancer import balancer
from ports import free_port
from releases.checks_release import mix_with_release, released_version
from wire import API

SETTINGS = {
    'INGESTD_CLUSTER_COPIES': '2', 'INGESTD_TIMERS_LIVENESS': '1s', 'INGESTD_TIMERS_DISK_PROBE': '1s',
    'INGESTD_TIMERS_CONNECT': '5s', 'INGESTD_TIMERS_VOTERS': '1s'}


class Node:
    """A daemon that is not started yet, with fixed ports."""

    def __init__(self, daemon):
        self.daemon, api, s3 = daemon, free_port(), free_port()
        daemon.arguments += ['--listen', f'127.0.0.1:{api}']
        daemon.environment |= SETTINGS | {'INGESTD_S3_LISTEN': f'127.0.0.1:{s3}'}
        self.api, self.s3, self.peer = Link(api), Link(s3), None
        self.direct_s3 = API('127.0.0.1', s3)
        if address := getattr(daemon, 'address', None):
            self.peer = Link(int(address.rpartition(':')[2]))
            daemon.environment['INGESTD_CLUSTER_ADVERTISE'] = f'127.0.0.1:{self.peer.port}'

    def arrivals(self, tag):
        return self.api.arrivals[tag] + self.s3.arrivals[tag]


class Site:
    """`routes`: the ways in which clients connect, each as the API ports that they are given and an S3 port."""

    def __init__(self, nodes, cluster=None):
        self.nodes, self.cluster = nodes, cluster
        self.routes = [([node.api.port], node.s3.port) for node in nodes]


@contextlib.contextmanager
def standalone(bench):
    node = Node(Server(bench, 3, '--copies', 2))
    node.daemon.start().expect_disks()
    yield Site([node])
    node.daemon.stop()


@contextlib.contextmanager
def three_peers(bench, has_released_peer=False):
    """Clients use one peer's address, a list of all three, and the manual's load balancer."""
    cluster = Servers(bench, peers=3, disks=2)
    nodes = [Node(peer) for peer in cluster.peers]
    released = [bench.random.choice(nodes)] if has_released_peer else []
    if released:
        mix_with_release(cluster, [node.daemon for node in released])
    site = Site(nodes, cluster)
    with cluster, balancer(bench, [(node.api.port, node.s3.port) for node in nodes]) as (api, s3):
        cluster.expect_voters(3)
        for peer in cluster.peers:
            expect_newest_version(peer, released_version() if released else NEWEST_VERSION)
        for first in range(len(nodes)):
            site.routes.append(([node.api.port for node in nodes[first:] + nodes[:first]], nodes[first].s3.port))
        site.routes += [([api], s3)] * 2
        yield site
