"""Beside a full server, every route refuses a write that would survive no server."""

from calls import call
from catalog import mark
from cluster import MIB
from cluster_version import expect_newest_version
from daemon import eventually, expect
from disks.servers import Servers
from forms import random_bytes
from protection.holdings import Holdings, folders_of
from protection.writers import Writers, writer_settings
from standing import expects_errors

REFUSED_IMPORT = r'lack of space.*an import has failed'
# Below 1 MiB, writes to a draft share their reservations.
WRITE_BYTES = 900_000
# More than the smallest server has space for.
WRITE_LIMIT = 24


def write_until_refused(route, name, cluster):
    """Writes without a pause, and returns how many writes were acknowledged. Each must survive a server."""
    contents = []
    for number in range(WRITE_LIMIT):
        content = random_bytes(f'{route.__name__} {number}', WRITE_BYTES)
        if route(name, f'file-{number}', content):
            break
        contents.append(content)
    tolerances = Holdings(lambda: folders_of(cluster.peers)).tolerances(contents)
    weak = [number for number, found in enumerate(tolerances) if found.servers < 1]
    expect(not weak, '%s: the writes %s of %d survive no server', route.__name__, weak, len(contents))
    expect(len(contents) < WRITE_LIMIT, '%s is never refused', route.__name__)
    return len(contents)


def free_space(daemon, name):
    def is_empty():
        return not any(disk['used_bytes'] or disk['reserved_bytes'] for disk in daemon.listed_disks().values())

    for upload in daemon.api.get_lines('/uploads'):
        # It may have ended meanwhile.
        daemon.api.request('DELETE', '/uploads/' + upload['id'])
    for draft in daemon.api.get_lines('/drafts'):
        call(daemon.api, 'DELETE', '/drafts', name=name, draft=draft['name'])
    call(daemon.api, 'DELETE', f'/catalog/{name}', keep_for='none')
    eventually(is_empty, f'the space of {name} is not released')


def refuse_on_routes(bench, select_routes, **layout):
    cluster = Servers(bench, peers=len(layout['capacities']), **layout)
    daemon = cluster.peers[0]
    daemon.environment |= writer_settings(bench)
    with cluster:
        expect_newest_version(daemon)
        writers = Writers(bench, daemon)
        for route in select_routes(writers):
            writers.create(name := route.__name__.replace('_', '-'))
            expect(write_until_refused(route, name, cluster), '%s is refused by an empty cluster', name)
            free_space(daemon, name)


@expects_errors(REFUSED_IMPORT)
@mark('ci')
def a_full_server_refuses_two_replicas_on_the_other_one(bench):
    refuse_on_routes(bench, lambda writers: writers.routes, capacities=[5 * MIB, 3 * MIB // 2], disks=2)


@expects_errors(REFUSED_IMPORT)
@mark('full', reduced=True)
def a_full_server_refuses_rapid_small_writes(bench):
    """A write reserves space for the next one only on disks with much more. The code is explicit, because an automatic
    one would not count on so small a server."""
    refuse_on_routes(
        bench,
        lambda writers: bench.scaled(writers.routes, reduced=writers.draft_routes),
        capacities=[256 * MIB, 256 * MIB, MIB],
        disks=3,
        erasure='4+2',
    )


CHECKS = [a_full_server_refuses_two_replicas_on_the_other_one, a_full_server_refuses_rapid_small_writes]
