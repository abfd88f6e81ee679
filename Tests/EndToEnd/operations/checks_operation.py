"""What operators turn on and off, and what tells them how the service is."""
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading

import packages
from catalog import mark
from client import PARTIAL, REFUSED, Client
from cluster import MIB, Cluster, copies, dataset, expect_in_time
from daemon import CheckSkipped, end_of, eventually, expect
from forms import Entry, Form, add, random_bytes
from standing import FAILED_REQUESTS, expects_errors
from wire import Exchange, query

MONITORING = pathlib.Path(__file__).resolve().parents[3] / 'packaging' / 'monitoring'


def a_removed_root_can_be_brought_back_while_its_shards_stay(bench):
    content = random_bytes('removed', 2 * MIB)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root, other = (add(daemon.api, [Entry('f', part)], shard_size=MIB).root for part in (content, content[:MIB // 2]))
        client.run('pin', 'rm', '--keep-for', '1h', root)
        expect(set(daemon.pins()) == {other}, 'pinned are %s', daemon.pins())
        expect(root in client.run('pin', 'ls', '--removed')[0], 'nothing tells that it can be brought back')
        daemon.restart()
        client = Client(bench, daemon.api)
        client.run('pin', 'restore', root)
        expect(set(daemon.pins()) == {root, other}, 'pinned are %s', daemon.pins())
        daemon.expect_reads(root, content)
        daemon.expect_agreement()
        client.run('pin', 'rm', '--keep-for', '1s', root)
        eventually(lambda: len(daemon.shard_paths) == 1, 'its shards stay')
        client.run('pin', 'restore', root, status=REFUSED)
        client.run('pin', 'rm', other)
        client.run('pin', 'rm', '--now', other)
        daemon.expect_empty()


@mark('ci')
def every_peer_knows_how_far_an_upload_is(bench):
    with Cluster(bench) as cluster:
        first, other = (peer.api for peer in cluster.peers[:2])
        opened = first.request('POST', '/uploads', [('Upload-Length', str(2 * MIB))])
        path = opened.headers['location']
        piece = [('Upload-Offset', '0'), ('Content-Type', 'application/partial-upload')]
        expect(first.request('PATCH', path, piece, random_bytes('half', MIB)).status == 204, 'it is not taken')
        told = other.get_json(path)
        expect((told.get('offset'), told['length']) == (MIB, 2 * MIB), 'another peer says %s', told)
        expect(other.request('DELETE', path).status == 204, 'it cannot be given up')

        form = Form([Entry('f', random_bytes('one request', 3 * MIB))])
        with Exchange(first, 'POST', '/add', [form.header, ('Transfer-Encoding', 'chunked')]) as exchange:
            exchange.send_chunk(form.bytes[:2 * MIB])
            # The one that was given up may still be listed there.
            one, = eventually(
                lambda: [one for one in other.get_lines('/uploads') if one['id'] not in path], 'no upload is listed')
            eventually(lambda: other.get_json('/uploads/' + one['id']).get('received', 0) > MIB, 'nothing says what has come')
            exchange.send_chunk(form.bytes[2 * MIB:])
            exchange.end_chunks()
            expect(exchange.answer().status == 200, 'it fails')


@mark('ci')
def pins_of_an_ipfs_cluster_are_taken_over(bench):
    """Another daemon stands for the Kubo beside that cluster: it exports the same CARs."""
    script = pathlib.Path(__file__).resolve().parents[3] / 'Scripts' / 'import-pins'
    with bench.daemon() as kubo, bench.daemon() as daemon:
        contents = [random_bytes('pin %d' % number, MIB) for number in range(3)]
        first, second, ended = (add(kubo.api, [Entry('f', content)]).root for content in contents)
        lost = first[:-8] + 'aaaaaaaa'
        common = {'replication_factor_min': 1, 'replication_factor_max': 1, 'expire_at': '0001-01-01T00:00:00Z', 'metadata': None}
        export = bench.directory / 'export.json'
        export.write_text(''.join(json.dumps({**common, **pin}) + '\n' for pin in (
            {'cid': {'/': first}, 'type': 2, 'name': 'a name', 'metadata': {'zone': 'x'}},
            {'cid': second, 'type': 'pin', 'name': '', 'expire_at': '2090-01-01T00:00:00Z'},
            {'cid': ended, 'type': 2, 'name': '', 'expire_at': '2020-01-01T00:00:00.123456789+09:00'},
            {'cid': 'none', 'type': 16, 'name': 'a shard'})))
        tools = bench.directory / 'tools'
        tools.mkdir()
        (tools / 'ingest-cli').symlink_to(bench.options.cli.resolve())
        (tools / 'ipfs').write_text('#!/bin/sh\nexec curl -sf "%s/ipfs/$4?format=car"\n' % kubo.api.url)
        (tools / 'ipfs').chmod(0o755)

        def take_over():
            environment = {**os.environ, 'PATH': '%s:%s' % (tools, os.environ['PATH']),
                           'XDG_STATE_HOME': str(bench.directory / 'state')}
            return subprocess.run([script, export, '--api', daemon.api.url], env=environment, capture_output=True, text=True)

        for told in '3 pins: 2 taken over, 1 ended', '3 pins: 2 there before, 1 ended':
            done = take_over()
            expect(done.returncode == 0 and told in done.stdout, 'the pins are not taken over: %s', done)
        pins = daemon.pins()
        expect(set(pins) == {first, second}, 'pinned are %s', pins)
        expect((pins[first]['name'], pins[first]['metadata']) == ('a name', {'zone': 'x'}), 'a pin is %s', pins[first])
        expect(pins[second]['expire_at'][:4] in ('2089', '2090'), 'a pin is %s', pins[second])
        daemon.expect_reads(first, contents[0])
        text = export.read_text()
        for encoding in 'utf-16', 'utf-8-sig':
            export.write_text(text, encoding=encoding, newline='\r\n')
            done = take_over()
            expect(done.returncode == 0 and '2 there before' in done.stdout, 'with %s: %s', encoding, done)
        export.write_text(text + json.dumps({**common, 'cid': lost, 'type': 2, 'name': ''}))
        done = take_over()
        expect(done.returncode == 1 and 'not imported: ' + lost in done.stderr, 'a pin that is nowhere is %s', done)


@mark('ci')
def a_state_is_written_out_and_read_back(bench):
    content, path = random_bytes('exported', 2 * MIB), bench.directory / 'state.jsonl'
    with bench.daemon() as daemon:
        root = add(daemon.api, [Entry('f', content)], shard_size=MIB).root

        def state(*words):
            done = subprocess.run([daemon.program, 'state', *map(str, words)], capture_output=True, text=True)
            expect(done.returncode == 0, '%s: %s', words, done.stderr)
            return done.stdout

        state('export', '--data', daemon.directory, path)
        expect(' 1 roots, 3 shards, 1 peers' in state('verify', path), 'verify says %s', state('verify', path))
        daemon.stop()
        for file in daemon.directory.glob('state.sqlite*'):
            file.unlink()
        state('import', '--data', daemon.directory, path)
        daemon.start()
        expect(daemon.api.request('POST', '/recovery/finish').json['finished'], 'an import begins no recovery')
        daemon.expect_reads(root, content)
        daemon.expect_agreement()
    text = path.read_text()
    path.write_text(text.replace('"replication', '"Replication', 1) if '"replication' in text else text[:-10])
    done = subprocess.run([daemon.program, 'state', 'verify', path], capture_output=True, text=True)
    expect(done.returncode != 0, 'a changed file is whole')


@mark('full')
def copies_move_until_peers_are_equally_full(bench):
    files = dataset('balance', *[MIB] * 40)
    with Cluster(bench, peers=2, capacities=['96MiB'] * 2) as cluster:
        root = cluster.add(files, shard_size=2 * MIB, **copies(1))
        late = cluster.make_peer('late', '--capacity', '96MiB').start()
        cluster.peers.append(late)
        cluster.expect_up()
        client = Client(bench, cluster.peers[0].api)
        plan = json.loads(client.run('rebalance', '--enc', 'json')[0])
        expect(plan['moves'] and not plan['on'], 'nothing is to move: %s', plan)
        expect(sum(move['bytes'] for move in plan['moves']) >= plan['least_bytes'] > 0, 'the bound is above the plan: %s', plan)
        expect(not late.shard_paths, 'copies move without being asked to')
        client.run('rebalance', '--apply')

        def holdings():
            return {peer.id: peer.shard_files() for peer in cluster.peers}

        def find_at_rest():
            several = [cid for cid, peers in cluster.allocations().items() if len(peers) != 1]
            if several:
                return '%d shards have several copies' % len(several)
            fills = [storage['used_bytes'] / storage['capacity_bytes'] for storage in late.storages().values()]
            if max(fills) - min(fills) >= 0.08:
                return 'the peers are %s full' % fills
            moves = cluster.peers[0].api.get_json('/balance')['moves']
            return 'still to do: %s' % moves if moves else None

        def find():
            # While a copy is on its way there may be nothing to do, and something once it has moved.
            if reason := cluster.disagreement():
                return reason
            if reason := find_at_rest():
                return reason
            before = holdings()
            return find_at_rest() or cluster.disagreement() or (None if before == holdings() else 'copies are moving')
        expect_in_time(find)
        # What is even stays where it is.
        before = holdings()
        cluster.expect_reads(root, files)
        client.run('rebalance', '--pause')
        expect(before == holdings(), 'copies move to and fro')
        bench.note = '%d moves planned, %.0f MiB, at least %.0f' % (
            len(plan['moves']), sum(move['bytes'] for move in plan['moves']) / MIB, plan['least_bytes'] / MIB)


@expects_errors(FAILED_REQUESTS)
@mark('ci')
def a_read_only_cluster_serves_what_it_has_and_takes_nothing(bench):
    content = random_bytes('read-only', MIB)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = add(daemon.api, [Entry('f', content)]).root
        client.run('read-only', 'on')
        refused = add(daemon.api, [Entry('g', b'new')])
        expect(refused.answer.status == 503 and 'read-only' in refused.error['type'], 'an upload gets %s', refused)
        expect(daemon.api.request('POST', '/uploads').status == 503, 'an upload is opened')
        client.run('pin', 'rm', root, status=REFUSED)
        daemon.expect_reads(root, content)
        expect('read-only' in client.run('health', status=PARTIAL)[0], 'health does not tell')
        client.run('read-only', 'off')
        expect(add(daemon.api, [Entry('g', b'new')]).root, 'nothing is taken any more')
        expect('nothing is wrong' in client.run('health')[0], 'something is wrong')
        client.run('doctor')


@mark('ci')
def what_clients_of_ipfs_cluster_ask_is_answered(bench):
    """The queries that ipfs-cluster-ctl and clients in Python make."""
    defaults = 'mode=recursive&name=&replication-max=0&replication-min=0&shard-size=0&user-allocations='
    with bench.daemon() as daemon:
        api, root = daemon.api, add(daemon.api, [Entry('f', b'theirs')], name='a name').root
        for method, path, wanted in (
                ('POST', '/pins/ipfs/%s?%s' % (root, defaults), 200), ('POST', '/pins/%s?stream-channels=true' % root, 200),
                ('POST', '/pins/%s?name=another' % root, 409), ('POST', '/pins/ipfs/%s/f' % root, 501),
                ('POST', '/pins/recover?local=false', 200), ('GET', '/pins?filter=error', 200)):
            answer = api.request(method, path)
            expect(answer.status == wanted, '%s %s: %s', method, path, answer)
        listed = [json.loads(line) for line in api.get('/pins?local=false&filter=&cids=').body.splitlines()]
        expect([pin['cid'] for pin in listed] == [root], 'listed are %s', listed)
        other = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy'
        listed = [json.loads(line) for line in api.get('/pins?cids=%s,%s' % (root, other)).body.splitlines()]
        expect([{peer['status'] for peer in pin['peer_map'].values()} for pin in listed] == [{'sharded'}, {'unpinned'}], 'listed are %s', listed)
        expect(api.request('DELETE', f'/pins/ipfs/{root}?keep-for=none').status == 200 and not daemon.pins(), 'it is not removed')


@mark('ci', exclusive=True)
def who_asks_too_often_is_told_to_wait(bench):
    with bench.daemon(environment={'INGESTD_API_REQUEST_RATE': '20', 'INGESTD_LOG_FORMAT': 'json'}) as daemon:
        answers = [daemon.api.get('/id') for _ in range(200)]
        refused = [answer for answer in answers if answer.status == 429]
        expect(refused and refused[0].headers.get('retry-after'), 'nobody is told to wait')
        expect(answers[0].status == 200, 'the first gets %s', answers[0])
        eventually(lambda: daemon.api.get('/id').status == 200, 'nothing is answered any more')
        eventually(lambda: daemon.api.request('POST', '/scrub', [('X-Request-ID', 'mine')]).status == 200, 'nothing is done')
    lines = [json.loads(line) for line in daemon.log]
    expect(all({'time', 'level', 'message'} <= set(line) for line in lines), 'the log is %s', lines)
    asked = [line for line in lines if line.get('request') == 'mine' and line.get('status') == '200']
    expect(asked and asked[0]['what'] == 'POST /scrub', 'nothing tells who has changed something: %s', lines)


@mark('ci')
def what_watches_the_service_understands_it(bench):
    """Prometheus' own tool reads the rules and the metrics, and Graphviz the graph."""
    for program, package in ('promtool', 'prometheus'), ('dot', 'graphviz'):
        if not shutil.which(program):
            raise CheckSkipped('there is no %s; install %s' % (program, package))

    def run(*words, given=''):
        done = subprocess.run(words, input=given, capture_output=True, text=True)
        expect(done.returncode == 0, '%s: %s', ' '.join(words), done.stdout + done.stderr)
        return done.stdout

    run('promtool', 'check', 'rules', '%s/alerts.yml' % MONITORING)
    with bench.daemon() as daemon:
        add(daemon.api, [Entry('f', random_bytes('graph', MIB))], name='a "name"')
        client = Client(bench, daemon.api)
        run('promtool', 'check', 'metrics', given=client.run('health', 'metrics')[0])
        expect('a &quot;name&quot;' in run('dot', '-Tsvg', given=client.run('health', 'graph')[0]), 'the graph lacks the root')


HOOKS = """
import schemathesis

schemathesis.serializer.alias('application/partial-upload', 'application/octet-stream')
"""

# An unimplemented routing path and a lack of space are regular responses.
EXPECTED_STATUSES = """
[checks.not_a_server_error]
expected-statuses = ["2xx", "3xx", "4xx", 501, 507]
"""


@mark('full')
def the_api_answers_as_it_is_described(bench):
    """Whatever is sent: no failure of the service, and no status, type or shape that the description lacks."""
    python = packages.install('schemathesis==4.32.5')
    (bench.directory / 'hooks.py').write_text(HOOKS)
    (bench.directory / 'schemathesis.toml').write_text(EXPECTED_STATUSES)
    with bench.daemon() as daemon:
        add(daemon.api, [Entry('f', random_bytes('described', MIB))])
        told = daemon.api.get('/openapi.yaml')
        (bench.directory / 'openapi.yaml').write_bytes(told.body)
        done = subprocess.run(
            [python.with_name('schemathesis'), 'run', 'openapi.yaml', '--url', daemon.api.url, '--seed', str(bench.options.seed),
             '--checks', 'not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance',
             '--phases', 'examples,coverage,fuzzing', '--max-examples', '25', '--no-shrink', '--continue-on-failure', '--warnings', 'off',
             # Nothing else would be looked at once the cluster is read-only.
             '--exclude-operation-id', 'setMode'],
            cwd=bench.directory, env={**os.environ, 'SCHEMATHESIS_HOOKS': 'hooks'}, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        expect(done.returncode == 0, 'it does not: %s', end_of(done.stdout.splitlines(keepends=True), 100))
        bench.note = re.search(r'(\d+) generated', done.stdout)[0]


@mark('ci')
def backups_are_made_by_themselves_and_the_oldest_go(bench):
    folder = bench.directory / 'backups'
    settings = {'INGESTD_BACKUP_DIRECTORY': str(folder), 'INGESTD_BACKUP_INTERVAL': '1s', 'INGESTD_BACKUP_KEPT': '2'}
    daemon = bench.make_daemon(environment=settings)
    daemon.start().stop()
    # As a process leaves one that is killed, and as a clock makes one that is ahead.
    left = folder / (daemon.id[-8:] + '-2001-01-01T000000Z.new')
    left.mkdir()
    (left / 'state.sqlite').write_bytes(b'half')
    early = folder / (daemon.id[-8:] + '-2999-01-01T000000Z')
    early.mkdir()
    # The times of a file server say nothing.
    os.utime(early, (0, 0))
    daemon.start()
    root = add(daemon.api, [Entry('f', random_bytes('backed up', MIB))]).root
    eventually(lambda: not left.exists(), 'a backup that was cut off stays')

    def whole():
        return [path for path in sorted(folder.iterdir()) if path.suffix != '.new']
    before = whole()
    eventually(lambda: len(whole()) == 2 and not set(before) & set(whole()), 'the first ones stay, or one that is dated ahead does')
    daemon.stop()
    state = bench.directory / 'state.jsonl'
    for words in ['state', 'export', '--data', whole()[-1], state], ['state', 'verify', state]:
        done = subprocess.run([daemon.program, *map(str, words)], capture_output=True, text=True)
        expect(done.returncode == 0, '%s: %s', words, done.stderr)
    expect('1 roots' in done.stdout and root in state.read_text(), 'the backup has %s', done.stdout)


class Collector(http.server.BaseHTTPRequestHandler):
    """Takes traces as a collector of OpenTelemetry does."""
    def do_POST(self):
        self.server.batches.append((self.path, self.rfile.read(int(self.headers['Content-Length']))))
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


@mark('full')
def a_trace_shows_what_peers_did_for_a_request(bench):
    python = packages.install('opentelemetry-proto==1.46.2')
    trace, caller = '4bf92f3577b34da6a3ce929d0e0e4736', '00f067aa0ba902b7'
    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), Collector) as collector:
        collector.batches = []
        threading.Thread(target=collector.serve_forever, daemon=True).start()
        endpoint = 'http://127.0.0.1:%d/v1/traces' % collector.server_port
        with Cluster(bench, environment={'INGESTD_TRACES_ENDPOINT': endpoint}) as cluster:
            form = Form([Entry('f', random_bytes('traced', 3 * MIB))])
            answer = cluster.peers[0].api.request(
                'POST', query('/add', **{'shard-size': MIB, **copies(2)}),
                [form.header, ('traceparent', '00-%s-%s-01' % (trace, caller))], form.bytes)
            expect(answer.status == 200 and 'cid' in answer.lines[-1], 'the upload is answered with %s', answer)

            def spans():
                found = {}
                for _, body in list(collector.batches):
                    for resource in json.loads(body)['resourceSpans']:
                        peer, = [one['value']['stringValue'] for one in resource['resource']['attributes']
                                 if one['key'] == 'service.instance.id']
                        for span in resource['scopeSpans'][0]['spans']:
                            found[span['spanId']] = {**span, 'peer': peer}
                return {name: span for name, span in found.items() if span['traceId'] == trace}

            def way():
                """From a span at another peer to the request: server, client, server."""
                for span in spans().values():
                    steps = [span]
                    while steps[-1].get('parentSpanId') in spans():
                        steps.append(spans()[steps[-1]['parentSpanId']])
                    if [step['kind'] for step in steps] == [2, 3, 2] and steps[0]['peer'] != steps[-1]['peer']:
                        return steps
                return None
            steps = eventually(way, 'no trace leads from peer to peer')
            expect(steps[-1]['name'] == 'POST /add' and steps[-1]['parentSpanId'] == caller, 'it begins with %s', steps[-1])
        collector.shutdown()
    expect({path for path, _ in collector.batches} == {'/v1/traces'}, 'traces come elsewhere')
    # Unknown names and wrong types are errors there.
    check = ('import sys; from google.protobuf import json_format; '
             'from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest as Batch; '
             '[json_format.Parse(line, Batch()) for line in sys.stdin]')
    done = subprocess.run([str(python), '-c', check], input=b'\n'.join(body for _, body in collector.batches), capture_output=True)
    expect(done.returncode == 0, 'a collector would not understand it: %s', done.stderr.decode())
    bench.note = '%d spans' % len(spans())


CHECKS = [
    pins_of_an_ipfs_cluster_are_taken_over, backups_are_made_by_themselves_and_the_oldest_go, a_trace_shows_what_peers_did_for_a_request,
    the_api_answers_as_it_is_described,
    every_peer_knows_how_far_an_upload_is, a_state_is_written_out_and_read_back, a_removed_root_can_be_brought_back_while_its_shards_stay, copies_move_until_peers_are_equally_full,
    a_read_only_cluster_serves_what_it_has_and_takes_nothing, who_asks_too_often_is_told_to_wait,
    what_clients_of_ipfs_cluster_ask_is_answered, what_watches_the_service_understands_it]
