"""The plans of `capacity` predict what a change does, and the manual shows their real output."""

import json
import os
import re

from catalog import mark
from cli.checks_client import run_on_terminal
from client import PARTIAL, REFUSED, Client
from cluster import MIB, expect_in_time
from cluster_version import expect_newest_version
from daemon import eventually, expect
from disks.checks_capacity import expect_words, fitting, on_terminal, source
from disks.servers import Servers, server
from manual import REPOSITORY, examples
from standing import expects_errors

SMALL_SHARDS = {'INGESTD_CLUSTER_SHARD_SIZE': '4MiB'}
# Amounts, bars and names, which depend on the placement.
PLACED = r'(?<![a-z])\d[\d.]*( bytes| [KMG]iB)?|[█▌]+|\b(one|two|three)\b(, | and )?'


def planned(client, *words):
    return json.loads(client.run('capacity', '--enc', 'json', *words)[0])


def used_bytes(daemon, name):
    return sum(disk['used_bytes'] for disk in daemon.listed_disks().values() if disk['peername'] == name)


def expect_transcript(client, page, command, mask=r'^\b$'):
    """`REWRITE_TRANSCRIPTS=1` replaces a complete transcript with the real one."""
    def lines(text):
        # The gain of this rebalance is so small that it may not be reported.
        kept = [line for line in text.splitlines() if not line.startswith(('After `rebalance`', 'In the end'))]
        return [' '.join(re.sub(mask, ' ', line).split()) for line in kept]
    prompt = f'$ ingest-cli {command}\n'
    shown = next(text for text in examples(page, None, ['console']) if text.startswith(prompt))
    real = prompt + run_on_terminal(client, *command.split(), columns=80, LC_ALL='C.UTF-8')[0].replace('\r\n', '\n')
    if os.environ.get('REWRITE_TRANSCRIPTS'):
        path = REPOSITORY / page
        path.write_text(path.read_text().replace(shown, real))
        return
    expect(lines(shown) == lines(real), '%s shows:\n%s\nbut it is:\n%s', page, shown, real)


@mark('ci')
def the_transcripts_of_growing_a_cluster_are_real(bench):
    cluster = Servers(bench, peers=0, erasure='4+2')
    for name, disks, size in ('one', 2, '10MiB'), ('two', 3, '64MiB'), ('three', 3, '64MiB'):
        peer = cluster.make_peer(name, '--capacity', size, host=name, disks=disks, environment=SMALL_SHARDS)
        cluster.peers.append(peer)
    with cluster:
        daemon = cluster.peers[1]
        expect_newest_version(daemon)
        client = Client(bench, daemon.api)
        expect_transcript(client, 'docs/guides/placement.md', 'capacity')
        client.add('--name', 'photos', '--shard-size', '1.5MiB', source(bench, 'photos', 33 * MIB))
        expect_transcript(client, 'docs/guides/placement.md', 'capacity --add four=3x64MiB', PLACED)
        promised = planned(client, '--add', 'four=3x64MiB')
        four = cluster.make_peer('four', '--capacity', '64MiB', host='four', disks=3, environment=SMALL_SHARDS)
        cluster.peers.append(four.start())
        daemon.expect_disks(disks=four.disks)
        expect(fitting(client) == promised['tiers'][0]['bytes'], 'the plan was %s', promised)
        shown = on_terminal(client, 'rebalance')
        expect_words(shown, 'would first move', 'four', 'The fullest disk is then at', 'survives 1 server')
        expect_transcript(client, 'docs/operations/maintenance.md', 'rebalance', PLACED + r'|(\w+-)?d\d')


@mark('ci')
def a_plan_predicts_a_drain(bench):
    settings = {**SMALL_SHARDS, 'INGESTD_CLUSTER_REPAIR_RATE': '1KB'}
    with server(bench, 3, '--copies', '2', arguments=['--capacity', '32MiB'], environment=settings) as daemon:
        client, disk = Client(bench, daemon.api), f'server:{daemon.disks[2].path}'
        client.add('--name', 'first', '--shard-size', '1.5MiB', source(bench, 'first', 18 * MIB))
        client.add('--name', 'second', '--shard-size', '1.5MiB', source(bench, 'second', 12 * MIB))
        expect_words(client.run('capacity', '--without', disk, status=REFUSED)[1], 'the drain would stall', '90 %')
        client.run('dataset', 'rm', '--now', 'second')
        eventually(lambda: used_bytes(daemon, 'server') < 37 * MIB, 'the space is not reclaimed')
        plan = planned(client, '--without', disk)
        moved = daemon.listed_disks()[daemon.disks[2].id]['used_bytes']
        expect(abs(plan['moves']['drain_bytes'] - moved) < MIB, '%d bytes must move; the plan is %s', moved, plan)

        def expect_planned_figure(when, reserved=0):
            lacking = plan['tiers'][0]['bytes'] - fitting(client)
            expect(-MIB < lacking < MIB + reserved, '%d bytes less fit %s; the plan was %s', lacking, when, plan)
        client.run('disks', 'drain', disk)
        # The files that are being copied count twice.
        expect_planned_figure('during the drain', reserved=8 * MIB)
        expect_words(on_terminal(client, 'capacity'), 'that a drain has yet to move', '2 of 3')
        del daemon.environment['INGESTD_CLUSTER_REPAIR_RATE']
        daemon.restart()
        daemon.expect_disks(disks=daemon.disks[:2])
        client = Client(bench, daemon.api)
        client.run('disks', 'drain', disk, '--wait', '5m')
        expect_planned_figure('after the drain')


@mark('ci')
def a_plan_predicts_repair_and_needs_no_quorum(bench):
    """With a third server, 2+1 survives one, so repair moves a third of the files there."""
    with Servers(bench, peers=2, disks=2, erasure='2+1', capacities=[32 * MIB] * 2) as cluster:
        voter, other = cluster.peers
        expect_newest_version(other)
        client = Client(bench, other.api)
        client.add('--name', 'set', '--shard-size', '1.5MiB', source(bench, 'set', 16 * MIB))
        plan = planned(client, '--add', 'p2=2x16MiB')
        expect(7.5 * MIB < plan['moves']['repair_bytes'] < 9 * MIB, 'the plan is %s', plan)
        expect(45 * MIB < plan['tiers'][0]['bytes'] < 49 * MIB, 'the plan is %s', plan)
        expect_words(on_terminal(client, 'capacity', '--add', 'p2=2x16MiB'), 'Repair would move about 8', 'p2 (new)')

        voter.kill()
        expect_in_time(lambda: None if planned(client).get('lacks_quorum') else 'the loss of quorum is not reported')
        output, warning = client.run('capacity')
        expect_words(output + warning, 'more fit', 'no quorum')
        voter.start()


def a_plan_refuses_unknown_and_contradictory_names(bench):
    with server(bench, 3, '--copies', '2', '--zone', 'east', arguments=['--capacity', '64MiB']) as daemon:
        client = Client(bench, daemon.api)
        client.add('--name', 'photos', '--rmin', 3, '--rmax', 3, source(bench, 'photos', 100))
        expect_words(client.run('capacity', '--name', 'photos')[0], '3 replicas')
        for words, message in (
                (['--name', 'fotos'], "no dataset is named 'fotos'"),
                (['--add', 'Server=1GB'], "differs from the server 'server' only in case"),
                (['--add', 'server=1GB@west'], "is in the zone 'east'"),
                (['--add', 'two=1GB@East'], "differs from the zone 'east' only in case"),
                (['--add', f'server:{daemon.disks[0].path}=1GB'], 'is a disk')):
            expect_words(client.run('capacity', *words, status=REFUSED)[1], message)
        expect('(new)' not in on_terminal(client, 'capacity', '--add', 'server =1GB'), 'a space makes a new server')
        shown = on_terminal(client, 'capacity', '--add', 'two=1GB@west')
        expect_words(shown, 'ZONE', 'server east 3', 'two (new) west 1')


@mark('ci')
def the_loss_of_a_zone_is_named(bench):
    with Servers(bench, peers=4, disks=2, erasure='4+2', zones='abca', capacities=[64 * MIB] * 4) as cluster:
        for peer in cluster.peers:
            expect_newest_version(peer)
        client = Client(bench, cluster.peers[0].api)
        client.add('--name', 'set', source(bench, 'set', 2 * MIB))
        expect_words(on_terminal(client, 'capacity', '--without', 'p1'), 'the protection is weaker', 'but no zone')
        expect_words(on_terminal(client, 'shards', 'why', 'set/data'), 'p1, in zone b: 2 fragments')
        client.run('status', 'set', '--files', '--without', 'a')
        lost = client.run('status', 'set', '--files', '--without', 'a', '--without', 'b', status=PARTIAL)[0]
        expect('data' in lost, 'without two zones, the unreadable files are: %s', lost)


@expects_errors(r'it was removed.*disk is offline')
@mark('ci')
def a_server_is_removed_through_another_address_of_the_list(bench):
    with Servers(bench, peers=4, disks=1) as cluster:
        cluster.expect_voters(3)
        leaving, other = cluster.peers[3], cluster.peers[0]
        client = Client(bench, leaving.api)
        expect_words(client.run('peers', 'rm', 'p3', status=REFUSED)[1], '--api')
        client.run('peers', 'rm', 'p3', address=f'{leaving.api.url},{other.api.url}')
        cluster.peers.remove(leaving)
        leaving.is_meant_to_run = False
        leaving.wait()


CHECKS = [
    the_transcripts_of_growing_a_cluster_are_real, a_plan_predicts_a_drain, a_plan_predicts_repair_and_needs_no_quorum,
    a_plan_refuses_unknown_and_contradictory_names, the_loss_of_a_zone_is_named,
    a_server_is_removed_through_another_address_of_the_list]
