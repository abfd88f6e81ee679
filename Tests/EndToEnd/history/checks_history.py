"""Concurrent clients under hangs, kills, failed disks and lost messages, in the manner of Jepsen (RFC 0042)."""
import collections
import concurrent.futures
import contextlib
import os

from calls import call
from catalog import mark
from daemon import eventually, expect
from datasets.checks_edits import put
from forms import Entry, add
from history import judge, sites
from history.clients import VERSIONS, Workload
from history.nemesis import Nemesis
from standing import CORRUPTION, DISK_FAULTS, FAILED_REQUESTS, expects_errors
from wire import Exchange

WRITER_COUNT = 12


def expect_one_writer_creates_a_file(site, name, draft=''):
    """All writers pass the check before the body, so the one at the commit decides."""
    nodes = site.nodes
    first, headers = nodes[0].daemon.api, [('If-None-Match', '*'), ('Transfer-Encoding', 'chunked')]
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(WRITER_COUNT) as pool:
        writers = [
            stack.enter_context(Exchange(
                nodes[number % len(nodes)].daemon.api, 'PUT', f'/add/race/{name}{draft}', headers))
            for number in range(WRITER_COUNT)]
        eventually(lambda: len(first.get_lines('/uploads')) == WRITER_COUNT, 'the writers do not begin')

        def finish(number):
            writers[number].send_chunk(b'%d' % number)
            writers[number].end_chunks()
            return writers[number].answer()
        answers = list(pool.map(finish, range(WRITER_COUNT)))
    statuses = [answer.status for answer in answers]
    expect(sorted(statuses) == [200] + [412] * (WRITER_COUNT - 1), 'the writers of %s get %s', name, statuses)
    stored = first.get(answers[winner := statuses.index(200)].json['url']).body
    expect(stored == b'%d' % winner, 'writer %d has won, but the file has %s', winner, stored)


def run_history(bench, site):
    first = site.nodes[0]
    expect(first.direct_s3.request('PUT', '/objects').status == 200, 'cannot create the bucket')
    put(first.daemon.api, {'seed': b'seed'}, name='job', target='/')
    expect(add(first.daemon.api, [Entry('seed', b'seed')], name=VERSIONS).root, 'cannot add the first version')
    call(first.daemon.api, 'PUT', f'/catalog/{VERSIONS}/tags/kept', version=1)
    expect_one_writer_creates_a_file(site, 'in-version')
    expect_one_writer_creates_a_file(site, 'in-draft', '?draft=job')
    workload = Workload(bench, site)
    workload.try_each_call()
    nemesis = Nemesis(bench, site, workload)
    faults = nemesis.faults[:3] if bench.is_reduced else bench.random.sample(nemesis.faults, len(nemesis.faults))
    if names := os.environ.get('HISTORY_FAULTS'):
        faults = [getattr(nemesis, name) for name in names.split(',')]
    for fault in faults:
        nemesis.run(fault)
    judge.apply_freezes(workload.history, site, nemesis.freezes)
    judge.expect_linearizable(workload.history)
    judge.expect_versions(workload.history, first.daemon)
    outcomes = collections.Counter(operation.outcome for operation in workload.history)
    bench.note = f'{dict(outcomes)}, {nemesis.forwarded_count:.0f} forwarded'
    return nemesis


@expects_errors(CORRUPTION, DISK_FAULTS, FAILED_REQUESTS)
@mark('full', reduced=True)
def the_history_of_a_standalone_daemon_is_linearizable(bench):
    with sites.standalone(bench) as site:
        run_history(bench, site)


@expects_errors(CORRUPTION, DISK_FAULTS, FAILED_REQUESTS)
@mark('full', reduced=True)
def the_history_of_a_cluster_is_linearizable(bench):
    with sites.three_peers(bench) as site:
        expect(run_history(bench, site).forwarded_count, 'no write was forwarded')


@expects_errors(CORRUPTION, DISK_FAULTS, FAILED_REQUESTS)
@mark('full')
def the_history_of_a_cluster_with_a_released_peer_is_linearizable(bench):
    with sites.three_peers(bench, has_released_peer=True) as site:
        expect(run_history(bench, site).forwarded_count, 'no write was forwarded')


CHECKS = [
    the_history_of_a_standalone_daemon_is_linearizable,
    the_history_of_a_cluster_is_linearizable,
    the_history_of_a_cluster_with_a_released_peer_is_linearizable,
]
