"""What fits on unequal servers, and the views of a placement (RFC 0047)."""

import json

from browser import open_browser
from catalog import mark
from cli.checks_client import run_on_terminal
from cli.checks_client_versions import write_tree
from client import DONE, LOCAL, NO_SPACE, REFUSED, Client
from cluster import MIB
from cluster_version import expect_newest_version
from daemon import eventually, expect
from disks.servers import Servers, server
from forms import random_bytes
from imports.sources import Importer
from imports.sources import settings as import_settings

ACCEPT_WEAKER = {'INGESTD_CLUSTER_REFUSE_WEAKER_PLACEMENT': 'false'}


def on_terminal(client, *words, status=DONE):
    """The text on one line, after a check of its width."""
    text, found = run_on_terminal(client, *words, columns=80)
    expect(found == status, '%s ended with %d: %s', words, found, text)
    lines = [line for line in text.splitlines() if 'ingest-cli: ' not in line]
    expect(all(len(line) <= 80 for line in lines), '%s is too wide: %s', words, text)
    return ' '.join(text.split())


def expect_words(text, *phrases):
    expect(all(phrase in text for phrase in phrases), 'expected all of %s in: %s', phrases, text)


def source(bench, name, size):
    return write_tree(bench.directory / name, {'data': random_bytes(name, size)})


def is_filled(daemon, name):
    """Whether that peer has no space for another fragment of half a MiB, and no write in progress."""
    disks = [disk for disk in daemon.listed_disks().values() if disk['peername'] == name]
    return all(disk['capacity_bytes'] - disk['used_bytes'] < 0.6 * MIB and not disk['reserved_bytes'] for disk in disks)


def fitting(client, *words):
    return json.loads(client.run('capacity', '--enc', 'json', *words)[0])['tiers'][0]['bytes']


@mark('ci')
def unequal_servers_store_what_capacity_reports(bench):
    """An even spread would fill the small servers after 64 MiB."""
    settings = {'INGESTD_CLUSTER_SHARD_SIZE': '4MiB'}
    sizes = [size * MIB for size in (8, 24, 24, 24)]
    with Servers(bench, peers=4, disks=2, erasure='4+2', capacities=sizes, environment=settings) as cluster:
        expect_newest_version(cluster.peers[0])
        client = Client(bench, cluster.peers[0].api)
        reported = fitting(client)
        expect(95 * MIB < reported < 107 * MIB, '%d bytes are reported', reported)
        client.add('--name', 'first', '--shard-size', '1.5MiB', source(bench, 'first', int(0.88 * reported)))
        expect_words(on_terminal(client, 'shards', 'first'), 'survives 1 server or 2 disks', 'shards are healthy')
        client.run('add', '--name', 'second', source(bench, 'second', reported // 6), status=NO_SPACE)
        client.run('verify', 'first')


@mark('ci')
def a_full_server_is_foreseen_and_shown_in_every_view(bench):
    sizes, settings = [4 * MIB, 256 * MIB, 256 * MIB], {'INGESTD_CLUSTER_SHARD_SIZE': '4MiB'}
    cluster = Servers(bench, peers=3, disks=2, erasure='2+1', capacities=sizes, environment=settings)
    for peer in cluster.peers[:2]:
        peer.environment |= ACCEPT_WEAKER
    with cluster:
        api = cluster.peers[1].api
        for peer in cluster.peers:
            expect_newest_version(peer)
        client, strict = Client(bench, api), Client(bench, cluster.peers[2].api)
        add = ['add', '--no-progress', '--name', 'set', '--shard-size', '1.5MiB', source(bench, 'set', 24 * MIB)]
        for command in 'capacity', 'disks':
            expect_words(on_terminal(client, command), 'more fit and survive 1 server', 'space on p0 limits')
        expect(fitting(client, '--add', 'p0=2x1GiB') > 900 * MIB, 'more disks in the small server do not help')
        expect_words(client.run('capacity', '--without', 'p9', status=REFUSED)[1], 'p0, p1 and p2')
        expect_words(on_terminal(client, *add, '--dry-run'), 'survive 1 disk, but no server', 'lack of space on p0')
        for options in [], ['--dry-run']:
            refusal = strict.run(*add, *options, status=NO_SPACE)[1]
            expect_words(refusal, 'MiB fit with', 'refuse-weaker-placement', 'space on p0')

        expect_words(on_terminal(client, *add), 'may survive 1 disk, but no server', 'set@1', '1 file, 24 MiB; sent')
        eventually(lambda: is_filled(cluster.peers[1], 'p0'), 'repair does not use the rest of the small server')
        table = json.loads(client.run('shards', 'set', '--enc', 'json')[0])
        number = max(shard['number'] for shard in table['shards'] if shard.get('misplaced') and shard.get('erasure'))
        expect_words(on_terminal(client, 'shards', 'set'), 'are misplaced', '2 of its 3 fragments are on p')
        expect_words(on_terminal(client, 'shards', 'set', '--map'), '■◆', '◆ misplaced')
        expect_words(on_terminal(client, 'status', 'set'), 'set is degraded', 'are misplaced')
        rule = 'at most 1 of the 3 fragments on a server, so that 1 server may fail'
        expect_words(on_terminal(client, 'shards', 'why', 'set', number), 'is misplaced', rule, 'no space')
        expect_words(on_terminal(client, 'shards', 'why', 'set/data'), rule)
        health = client.health()
        expect('no space on p0' in health and 'rebalance' not in health, 'the report is: %s', health)
        with open_browser(bench) as page:
            page.open(f'{api.url}/ui/')
            page.expect_text('#capacity', 'nothing more fits and survives 1 server', 'Raw free')
            page.picture('capacity')
            page.open(f'{api.url}/ui/#root={table["root"]}&tab=placement')
            page.click('.shard.misplaced')
            page.expect_text('#why', 'This shard is misplaced', rule)
            page.picture('misplaced')
            page.expect_no_complaints()
        # The setting never keeps a full cluster full.
        strict.run('rm', 'set/data')


@mark('ci')
def an_import_warns_of_a_weaker_placement_while_it_runs(bench):
    share = source(bench, 'share', 24 * MIB)
    settings = {'INGESTD_CLUSTER_SHARD_SIZE': '4MiB', **import_settings(bench, 'http://127.0.0.1:1', f'file://{share}/')}
    settings |= ACCEPT_WEAKER
    sizes = [4 * MIB, 256 * MIB, 256 * MIB]
    with Servers(bench, peers=3, disks=2, erasure='2+1', capacities=sizes, environment=settings) as cluster:
        client = Importer(bench, cluster.peers[1])
        # At this rate, the job cannot end before it is cancelled.
        command = client.start('import', '--no-progress', '--rate', '10KB', f'file://{share}/', 'set')
        warning = next((line for line in command.process.stderr if b'warning' in line), b'').decode()
        expect_words(warning, 'of these 24 MiB can survive 1 server', 'may survive 1 disk, but no server')
        (job,) = map(json.loads, client.run('imports', 'ls', '--enc', 'json')[0].splitlines())
        client.run('imports', 'cancel', job['id'])
        command.end(REFUSED)


@mark('ci')
def a_growing_shard_leaves_a_disk_that_is_too_small(bench):
    """The length of a pipe is unknown, so its shard begins with a small reservation."""
    sizes = [7 * MIB, 256 * MIB, 256 * MIB]
    with Servers(bench, peers=3, disks=2, erasure='2+1', capacities=sizes, environment=ACCEPT_WEAKER) as cluster:
        expect_newest_version(cluster.peers[1])
        client = Client(bench, cluster.peers[1].api)
        path = source(bench, 'piped', 30 * MIB) / 'data'
        client.run('add', '--name', 'set', '--shard-size', '100MiB', '--stdin-from-command', '--', 'cat', path)
        client.run('verify', 'set')
        eventually(
            lambda: not any(disk['reserved_bytes'] for disk in cluster.peers[1].listed_disks().values()),
            'a reservation is left')


@mark('ci')
def an_add_in_streams_that_just_fits_keeps_its_protection(bench):
    sizes, settings = [28 * MIB, 256 * MIB, 256 * MIB], {'INGESTD_TIMERS_REPAIR': '10m'}
    with Servers(bench, peers=3, disks=2, erasure='2+1', capacities=sizes, environment=settings) as cluster:
        small = cluster.peers[0]
        expect_newest_version(small)
        client = Client(bench, small.api)
        tree = source(bench, 'set', int(0.49 * fitting(client)))
        summary = on_terminal(client, 'add', '--no-progress', '--streams', 1, '--name', 'set', tree)
        expect_words(summary, 'survives 1 server')
        expect_words(on_terminal(client, 'capacity', '--without', 'p0'), 'weaker', 'but no server')
        expect_words(client.run('capacity', '--add', 'p3=3x60', status=LOCAL)[1], 'needs a unit')


@mark('ci')
def small_disks_need_no_shard_size_and_an_outage_is_named(bench):
    sizes = [12 * MIB, 32 * MIB, 32 * MIB]
    with Servers(bench, peers=3, disks=2, erasure='2+1', capacities=sizes) as cluster:
        expect_newest_version(cluster.peers[0])
        client = Client(bench, cluster.peers[0].api)
        tree = source(bench, 'set', int(0.6 * fitting(client)))
        add = ['add', '--no-progress', '--streams', 1, '--name', 'set', tree]
        expect_words(on_terminal(client, *add), 'survives 1 server')
        client.run('put', source(bench, 'small', 100), 'small/')
        expect_words(on_terminal(client, 'shards', 'why', 'small', 0), 'too small for an erasure code')

        cluster.peers[2].stop()
        eventually(lambda: 'omits_offline_space' in client.run('capacity', '--enc', 'json')[0], 'no peer is down')
        refusal = client.run('add', '--name', 'more', source(bench, 'more', 48 * MIB), status=NO_SPACE)[1]
        expect_words(refusal, 'while a server or disk is down')


def capacity_plans_servers_that_do_not_exist_yet(bench):
    with server(bench, 1) as daemon:
        added = [word for name in ('one', 'two', 'three') for word in ('--add', f'{name}=12x20TB')]
        planned = fitting(Client(bench, daemon.api), '--erasure', '8+4', '--without', 'server', *added)
        expect(0.99 < planned / 480e12 <= 1, '%d bytes are planned', planned)


CHECKS = [
    unequal_servers_store_what_capacity_reports,
    a_full_server_is_foreseen_and_shown_in_every_view,
    an_import_warns_of_a_weaker_placement_while_it_runs,
    a_growing_shard_leaves_a_disk_that_is_too_small,
    an_add_in_streams_that_just_fits_keeps_its_protection,
    small_disks_need_no_shard_size_and_an_outage_is_named,
    capacity_plans_servers_that_do_not_exist_yet,
]
