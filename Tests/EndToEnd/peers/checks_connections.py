"""`peers connections`, with faults of the network and of the servers."""
import contextlib
import json
import re
import signal
import subprocess

from browser import open_browser
from catalog import mark
from client import DONE, LOCAL, PARTIAL, Client
from cluster import VotingCluster, expect_in_time
from daemon import expect
from disks.checks_capacity import expect_words, on_terminal
from machines import Machines, run_ip
from operations.checks_page import expect_value
from ports import free_port


def expect_matrix(client, *rows):
    """Returns the sentences below the table. On a loaded machine, a probe of a running server can time out.

    Each row is a regular expression, with `ok` for a time and `unknown` for a question mark.
    """
    lines = []

    def find():
        lines[:] = client.run('peers', 'connections', status=(DONE, PARTIAL))[0].splitlines()
        cells = [re.sub(r'[\d.]+ ms', 'ok', line).replace('?', 'unknown').split()[1:] for line in lines[1:]]
        is_right = all(re.fullmatch(row, ' '.join(found)) for row, found in zip(rows, cells, strict=False))
        return None if is_right and len(cells) > len(rows) else '\n'.join(lines)
    expect_in_time(find)
    return ' '.join(lines[len(rows) + 1:])


@contextlib.contextmanager
def blocked(source, target):
    """Only the connections from one machine to the other's peer port fail."""
    rule = ['to', target.address, 'ipproto', 'tcp', 'dport', '9096', 'prohibit']
    with source.namespace.entered():
        run_ip('rule', 'add', *rule)
    yield
    with source.namespace.entered():
        run_ip('rule', 'del', *rule)


@mark('ci')
def every_server_reports_a_one_way_partition(bench):
    with Machines(bench) as cluster:
        _, source, target = cluster.machines
        with blocked(source, target):
            # The source gets the target's row through the third server.
            for peer in cluster.peers:
                with peer.network():
                    client = Client(bench, peer.api)
                    sentences = expect_matrix(client, '- ok ok', 'ok - (failed|timeout)', 'ok ok -')
                    expect_words(sentences, f'p1 cannot reach p2 at {target.address}:9096', 'although the others can.')
        with source.peer.network():
            sentences = expect_matrix(Client(bench, source.peer.api), '- ok ok', 'ok - ok', 'ok ok -')
            expect_words(sentences, 'All 3 servers')


@mark('ci')
def connections_show_frozen_and_dead_servers_without_quorum(bench):
    port = free_port()
    cluster = VotingCluster(bench)
    first, second, third = cluster.peers
    first.environment['INGESTD_API_COMPATIBILITY_LISTEN'] = f'127.0.0.1:{port}'
    with cluster, open_browser(bench) as page:
        cluster.expect_voters(3)
        client = Client(bench, first.api)
        expect_words(expect_matrix(client, '- ok ok', 'ok - ok', 'ok ok -'), 'All 3 servers reach each other.')
        client.run('peers', 'connections', '--dot', '--enc', 'json', status=LOCAL)
        page.open(first.api.url + '/ui/#page=peers')
        page.expect_text('#connections', 'All 3 servers reach each other.', ' ms')

        third.process.send_signal(signal.SIGSTOP)
        try:
            sentences = expect_matrix(client, '- ok timeout', 'ok - timeout', 'unknown unknown -')
            expect(sentences == f'p0 and p1 cannot reach p2 at {third.address} (timed out).', '%s', sentences)
        finally:
            third.kill()
        expect_matrix(client, '- ok refused', 'ok - refused', 'unknown unknown -')
        page.expect_text('#connections', 'p0 and p1 cannot reach p2', 'refused', 'unknown')
        page.expect_fit('connections')
        expect_value(lambda: first.make_api('127.0.0.1', port).get_json('/health/graph')['cluster_links'],
                     {first.id: [second.id], second.id: [first.id], third.id: []})
        graph = client.run('peers', 'connections', '--dot', status=PARTIAL)[0]
        drawn = subprocess.run(['dot', '-Tplain'], input=graph, capture_output=True, text=True, check=True).stdout
        edges = [line for line in drawn.splitlines() if line.startswith('edge')]
        expect(len(edges) == 4 and sum('dashed red' in edge for edge in edges) >= 2, 'the graph is %s', graph)

        second.kill()
        expect_matrix(client, '- refused refused', 'unknown - unknown', 'unknown unknown -')
        expect_words(on_terminal(client, 'peers', 'connections', status=PARTIAL), 'p0 cannot reach p1 and p2')
        document = json.loads(client.run('peers', 'connections', '--enc', 'json', status=PARTIAL)[0])
        expect(document['observer'] == first.id and not document['connected'], '%s', document)


CHECKS = [
    every_server_reports_a_one_way_partition, connections_show_frozen_and_dead_servers_without_quorum]
