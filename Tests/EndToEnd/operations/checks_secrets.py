"""Token revocation, and what must never appear in logs, traces and error responses."""
import contextlib
import http.server
import json
import threading

from catalog import mark
from operations.checks_operation import Collector
from cluster import Cluster
from daemon import eventually, expect
from forms import Entry, add

TOKEN = 'admin-token-for-these-checks'


def authenticated_daemon(bench, **environment):
    path = bench.directory / 'tokens'
    path.write_text(TOKEN)
    return bench.daemon(
        '--token-file', str(path), headers=[('Authorization', 'Bearer ' + TOKEN)], environment=environment)


@contextlib.contextmanager
def trace_collector():
    """Yields the endpoint and the list of batches received."""
    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), Collector) as collector:
        collector.batches = []
        threading.Thread(target=collector.serve_forever, daemon=True).start()
        try:
            yield f'http://127.0.0.1:{collector.server_port}/v1/traces', collector.batches
        finally:
            collector.shutdown()


def tokens_in_urls_reach_no_log_trace_or_error(bench):
    with (trace_collector() as (endpoint, batches),
          authenticated_daemon(bench, INGESTD_LOG_LEVEL='trace', INGESTD_TRACES_ENDPOINT=endpoint) as daemon):
        for method, target in (
                ('POST', f'/add?api-auth=bearer:{TOKEN}&chunker=bad'), ('POST', f'/api/v0/add?api-auth={TOKEN}%zz'),
                ('GET', f'/pins?access_token={TOKEN}'), ('DELETE', f'/tokens/{TOKEN}')):
            response = daemon.api.request(method, target)
            expect(response.status in (400, 404) and TOKEN.encode() not in response.body, '%s', response.body)
        added = add(daemon.api, [Entry('f', b'x')], api_auth='bearer:' + TOKEN)
        expect(added.root, 'the upload failed: %s', added)
        eventually(lambda: 'DELETE /tokens' in str(batches), 'no trace was exported')
    log = ''.join(daemon.log)
    expect('api-auth=REDACTED' in log and TOKEN not in log, 'the log is not redacted')
    expect(TOKEN not in str(batches), 'a trace contains the token')


@mark('ci')
def traces_of_forwarded_requests_are_redacted(bench):
    with (trace_collector() as (endpoint, batches),
          Cluster(bench, environment={'INGESTD_TRACES_ENDPOINT': endpoint}) as cluster):
        location = cluster.peers[0].api.request('POST', '/uploads').headers['location']
        response = cluster.peers[1].api.request('DELETE', f'{location}?api-auth={TOKEN}')
        expect(response.status == 204, 'the request was not forwarded: %s', response)
        eventually(lambda: 'api-auth=' in str(batches), 'no trace of the forwarded request was exported')
        expect(TOKEN not in str(batches), 'a trace contains the token')


def control_characters_are_escaped_in_the_log(bench):
    for log_format in 'text', 'json':
        with bench.daemon(environment={'INGESTD_LOG_FORMAT': log_format}) as daemon:
            path = 'd/%1B[31m%C2%9B%E2%80%AE%0Aforged'
            failed = add(daemon.api, [Entry(path, b'1'), Entry(path, b'2')])
            expect(not failed.root, 'conflicting entries were accepted')
        lines = [line.rstrip('\n') for line in daemon.log if 'forged' in line]
        expect(lines and all('[31m' in line and line.isprintable() for line in lines), 'log lines: %r', lines)
        if log_format == 'json':
            expect(all('message' in json.loads(line) for line in lines), 'log lines: %r', lines)


def tokens_are_revoked_by_id_or_unique_name(bench):
    with authenticated_daemon(bench) as daemon:
        def create(name):
            return daemon.api.request('POST', f'/tokens?scopes=read&name={name}').json['id']

        def revoke(text, status):
            response = daemon.api.request('DELETE', '/tokens/' + text)
            expect(response.status == status, 'revoking %s: %s', text, response)
            return response

        name = 'build%20server%2F1'
        first, second = create(name), create(name)
        named_like_an_id = create(first)
        message = revoke(name, 409).json['message']
        expect(first in message and second in message, 'the error lacks the IDs: %s', message)
        revoke(first, 204)
        revoke(name, 204)
        revoke(name, 404)
        remaining = [token['id'] for token in daemon.api.get_lines('/tokens')]
        expect(remaining == [named_like_an_id], 'remaining tokens: %s', remaining)


CHECKS = [
    tokens_in_urls_reach_no_log_trace_or_error, traces_of_forwarded_requests_are_redacted,
    control_characters_are_escaped_in_the_log, tokens_are_revoked_by_id_or_unique_name]
