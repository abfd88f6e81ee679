"""Every name, parameter and header of every listener is cheap to refuse, however long it is."""
import os
import pathlib
import re
import ssl
import urllib.parse

from catalog import mark
from daemon import eventually, expect
from datasets.checks_edits import put
from disks.servers import Servers
from manual import REPOSITORY
from ports import free_port
from s3_clients import listening
from wire import API, WireError

# What a name may have, ten times that, what a path may have, ten times that, and nearly all that HTTP accepts here.
LENGTHS = (1020, 10_200, 4096, 40_960, 64_000)
SEPARATORS = ('-', '/', 'a/', '@', '_draft_', '.', ',', '=', '&', ';', '%2F', '*', '"', ' a')
# For an unoptimized daemon, in which a cost that is quadratic in the length takes minutes.
CPU_SECONDS, GROWTH_BYTES = 5, 64 << 20
S3_PARAMETERS = (
    'prefix delimiter marker key-marker start-after continuation-token upload-id-marker uploadId partNumber versionId '
    'max-keys encoding-type response-content-type X-Amz-Credential X-Amz-SignedHeaders').split()
HEADERS = (
    'Accept Accept-Encoding Authorization Cache-Control Content-Encoding Content-MD5 Content-Type Cookie Forwarded '
    'Idempotency-Key If-Match If-Modified-Since If-None-Match If-Range Origin Range Traceparent Upload-Continues '
    'Content-Digest Digest Trailer Upload-Length X-Checksum-Sha256 '
    'Upload-Blocks Upload-Dataset Upload-Holds-Base Upload-Joins Upload-New-Terms Upload-Renew Upload-Repeatable '
    'Upload-Lease Upload-Metadata X-Forwarded-Prefix X-Request-Id x-amz-copy-source x-amz-copy-source-range '
    'x-amz-meta-a x-amz-object-attributes x-amz-tagging x-amz-trailer').split()
# Replaced by the long value.
MARK = '\0'


def api_requests():
    """(method, target, header) for each path parameter and each query parameter that the description has."""
    text = (REPOSITORY / 'Sources/WebAssets/Description/openapi.yaml').read_text()
    anchors = dict(re.findall(r'&(\w+) \{name: ([\w-]+), in: query', text))
    for path, section in re.findall(r'(?ms)^  (/\S*):\n(.*?)(?=^  /|^components:)', text):
        names = set(re.findall(r'\{name: ([\w-]+), in: query', section))
        names |= {anchors[alias] for alias in re.findall(r'\*(\w+)', section) if alias in anchors}
        plain = re.sub(r'\{\w+\}', 'data', path)
        for method in re.findall(r'(?m)^    (get|post|put|delete):', section):
            for match in re.finditer(r'\{\w+\}', path):
                yield method.upper(), re.sub(r'\{\w+\}', 'data', path.replace(match[0], MARK)), None
            # A harmless value would change the daemon's data or its mode.
            for name in sorted(names) if method in ('get', 'post') and '{' not in path else ():
                yield method.upper(), f'{plain}?{name}={MARK}' + '&name=data' * ('name' in names - {name}), None
    for header in HEADERS:
        for method, target in ('GET', '/ipfs/data/a'), ('POST', '/add'), ('PUT', '/add/data/b'), ('POST', '/uploads'):
            yield method, target, header
    for name in 'no-base', 'draft', 'message', 'profile':
        yield 'PUT', f'/add/data/b?{name}={MARK}', None


def s3_requests():
    for method in 'GET', 'PUT', 'DELETE':
        for target in f'/{MARK}', f'/{MARK}/key', f'/data/{MARK}':
            yield method, target, None
    for name in S3_PARAMETERS:
        for target in '/data?', '/data?list-type=2&', '/data/a?':
            yield 'GET', f'{target}{name}={MARK}', None
    for header in HEADERS:
        yield from (('GET', '/data/a', header), ('PUT', '/data/new', header))


def gateway_requests(root):
    yield from (('GET', target, None) for target in (f'/ipfs/{MARK}', f'/ipfs/{root}/{MARK}'))
    for name in 'format', 'filename', 'dag-scope', 'entity-bytes', 'car-order':
        yield 'GET', f'/ipfs/{root}/a?{name}={MARK}', None
    yield from (('GET', f'/ipfs/{root}/a', header) for header in HEADERS)


def peer_requests():
    """Each field in braces is long once, and has the value in its braces otherwise."""
    upload, cid = '{' + '0' * 32 + '}', '{bafkqaaa}'
    for method, template in (
            ('GET', '/peer/{audit}/{1}'), ('GET', f'/peer/blocks/{cid}?index={{0}}'),
            ('POST', f'/peer/records/{upload}?index={{0}}'), ('POST', '/peer/writes?index={0}'),
            ('PUT', f'/peer/uploads/{upload}/shards/{{0}}?shard={cid}&blocks={{1}}&version={{0}}&index={{0}}'
                    '&attempt={0}&disk={d}'),
            ('GET', f'/peer/api/uploads/{upload}')):
        for field in re.finditer(r'\{\w+\}', template):
            yield method, re.sub('[{}]', '', template[:field.start()] + MARK + template[field.end():]), None
    yield from (('PATCH', f'/peer/api/uploads/{upload[1:-1]}', header) for header in HEADERS)


def cpu_seconds(daemon):
    fields = pathlib.Path(f'/proc/{daemon.process.pid}/stat').read_text().rpartition(')')[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf('SC_CLK_TCK')


def send(api, method, target, header, value):
    """Returns the status, or None if the daemon has closed the connection."""
    target = target.replace(MARK, urllib.parse.quote(value, safe='/@,=;%*' + '&' * ('?' not in target))[:64_100])
    try:
        return api.request(method, target, [(header, value)] if header else []).status
    except WireError:
        return None


@mark('full', reduced=True)
def long_names_parameters_and_headers_cost_little(bench):
    environment, s3 = listening()
    gateway, compatible = API('127.0.0.1', free_port()), API('127.0.0.1', free_port())
    environment |= {
        'INGESTD_GATEWAY_LISTEN': f'127.0.0.1:{gateway.port}',
        'INGESTD_API_COMPATIBILITY_LISTEN': f'127.0.0.1:{compatible.port}'}
    with bench.daemon(environment=environment) as daemon:
        put(daemon.api, {'a': b'content'}, name='data', target='/')
        root = daemon.api.get_json('/resolve?ref=data')['root']
        for api in s3, gateway, compatible:
            eventually(lambda api=api: send(api, 'GET', '/', None, ''), 'a listener does not start')
        requests = [(daemon.api, *request) for request in api_requests()]
        expect(len(requests) > 250, 'the description gives only %d requests', len(requests))
        requests += [(compatible, *request[1:]) for request in requests if request[2].startswith('/pins')]
        requests += [(s3, *request) for request in s3_requests()]
        requests += [(gateway, *request) for request in gateway_requests(root)]
        requests = bench.sample(requests, reduced=20)
        requests += [(s3, 'GET', target + MARK, None) for target in ('/', '/data?marker=', '/data?prefix=')]
        requests += [(daemon.api, 'PUT', target, None) for target in (f'/add/{MARK}/b', f'/add/data/{MARK}')]
        expect_cheap(bench, daemon, requests)


@mark('full', reduced=True)
def long_values_on_the_peer_port_cost_little(bench):
    with Servers(bench, peers=1, disks=1) as cluster:
        peer, context = cluster.peers[0], ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain(peer.directory / 'etcd/cert.pem', peer.directory / 'etcd/key.pem')
        api = API('127.0.0.1', int(peer.address.rpartition(':')[2]), tls=context)
        expect(send(api, 'GET', '/peer/applied', None, '') == 200, 'the certificate is not that of a member')
        expect_cheap(bench, peer, bench.sample([(api, *request) for request in peer_requests()], reduced=10))


def expect_cheap(bench, daemon, requests):
    values = [(separator, length) for separator in SEPARATORS for length in LENGTHS]
    problems, peak = [], daemon.peak_memory
    for api, method, target, header in requests:
        # The reduced form keeps the places and the values that have been expensive.
        chosen = bench.scaled([(one, LENGTHS[-1]) for one in SEPARATORS], reduced=[('-', 64_000), ('a/', 64_000)])
        for separator, length in chosen + bench.random.sample(values, bench.scaled(5, reduced=1)):
            before = cpu_seconds(daemon)
            status = send(api, method, target, header, 'a' + (separator * length)[:length - 2] + 'b')
            cost, growth = cpu_seconds(daemon) - before, daemon.peak_memory - peak
            peak += growth
            if cost > CPU_SECONDS or growth > GROWTH_BYTES or status == 500:
                problems.append(
                    f'{method} {target!r} {header} with {length} bytes of {separator!r}: status {status}, '
                    f'{cost:.1f} s, {growth >> 20} MiB')
    expect(not problems, '%d requests are expensive:\n%s', len(problems), '\n'.join(problems[:40]))
    bench.note = f'{len(requests)} places'


CHECKS = [long_names_parameters_and_headers_cost_little, long_values_on_the_peer_port_cost_little]
