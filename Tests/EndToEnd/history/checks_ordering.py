"""No acknowledged write is replaced or hidden by an older one, whichever interfaces the two use (RFC 0058)."""
import collections

from catalog import mark
from history import sites
from history.ordering import Ordering
from s3_clients import listening


def run_ordering(bench, endpoints, client_count, step_count):
    ordering = Ordering(endpoints)
    ordering.run(bench.random, client_count, step_count)
    ordering.judge()
    writes = [operation for operation in ordering.history if operation.kind == 'write']
    bench.note = f'writes: {dict(collections.Counter(write.outcome for write in writes))}'


@mark('full', reduced=True)
def newer_writes_win_on_a_standalone_daemon(bench):
    environment, s3 = listening()
    with bench.daemon(environment=environment) as daemon:
        run_ordering(bench, [(daemon.api, s3)], 4, bench.scaled(200, reduced=6))


@mark('full', reduced=True)
def newer_writes_win_across_servers(bench):
    with sites.three_peers(bench) as site:
        endpoints = [(node.daemon.api, node.direct_s3) for node in site.nodes]
        run_ordering(bench, endpoints, 6, bench.scaled(200, reduced=12))


CHECKS = [newer_writes_win_on_a_standalone_daemon, newer_writes_win_across_servers]
