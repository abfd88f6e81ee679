"""Ordinary HTTP clients, connected directly and through nginx."""
import contextlib
import http.client
import json
import subprocess
import urllib.parse

import packages
from browser import open_browser
from catalog import mark
from ipfs.checks_kubo import Kubo
from uploads.checks_resume import TUS_CLIENT
from operations.checks_secrets import TOKEN, authenticated_daemon
from daemon import expect
from forms import Entry, Form, add, random_bytes
from nginx import PREFIX, nginx

REQUESTS_CLIENT = """
import sys, requests
files = [('file', (f'data/{n // 1000}/{n}.txt', str(n))) for n in range(int(sys.argv[2]))]
response = requests.post(sys.argv[1], files=files, timeout=300)
response.raise_for_status()
sys.stdout.write(response.text)
"""


def run(*command):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    expect(done.returncode == 0, '%s failed: %s', command[0], done.stderr + done.stdout[-300:])
    return done.stdout


def curl(*arguments):
    return [json.loads(line) for line in run('curl', '-sS', '--fail-with-body', *arguments).splitlines()]


def large_file(path):
    """More than the import and socket buffers hold, so earlier entries complete while this one is being sent."""
    return Entry(path, [bytes(1 << 20)] * 48)


def send_then_read(daemon, target, form, is_chunked):
    with contextlib.closing(http.client.HTTPConnection(daemon.api.host, daemon.api.port, timeout=60)) as connection:
        connection.request('POST', target, iter(form) if is_chunked else form.bytes, dict([form.header]))
        response = connection.getresponse()
        return response.status, json.loads(response.read().splitlines()[-1])


@mark('ci')
def clients_that_send_before_reading_get_the_root_or_the_error(bench):
    # Every directory on this path gets a response line: 8 MB in total.
    deep = Entry('d/' + '/'.join(['n' * 60] * 520), b'x')
    entries = [deep, Entry('d/twice', b'one'), large_file('d/large'), large_file('d/more')]
    conflicting = [*entries, Entry('d/twice', b'two'), large_file('d/unread')]
    with bench.daemon() as daemon:
        for target, is_chunked, error_status in ('/add', False, 409), ('/add?progress=true', True, 200):
            status, last = send_then_read(daemon, target, Form(entries), is_chunked)
            expect(status == 200 and last.get('cid') in daemon.pins(), '%s: %d %s', target, status, last)
            daemon.unpin(last['cid'])
            status, last = send_then_read(daemon, target, Form(conflicting), is_chunked)
            expect((status, last.get('code')) == (error_status, 409), '%s: %d %s', target, status, last)
        daemon.expect_empty()


@mark('full', release_build=True, timeout=900)
def python_requests_uploads_100000_files_in_one_form(bench):
    count = 100_000
    python = packages.install('requests==2.34.2')
    with bench.daemon() as daemon:
        lines = run(python, '-c', REQUESTS_CLIENT, daemon.api.url + '/add', str(count)).splitlines()
        expect(len(lines) == count + count // 1000 + 1, '%d lines for %d files', len(lines), count)
        root = json.loads(lines[-1])['cid']
        for number in 0, count // 2, count - 1:
            daemon.expect_reads(f'{root}/{number // 1000}/{number}.txt', b'%d' % number)
        bench.note = f'peak memory {daemon.peak_memory >> 20} MiB'
        expect(daemon.peak_memory <= 256 << 20, bench.note)


def curl_file_list_is_stored_as_separate_files(bench):
    entries = [Entry('a', b'hello\n'), Entry('b', random_bytes('nested', 600_000))]
    for entry in entries:
        (bench.directory / entry.path).write_bytes(entry.content)
    with bench.daemon() as daemon:
        expected = add(daemon.api, entries, wrap_with_directory=True).root
        for target in '/add?', '/uploads?format=multipart&':
            lines = curl('-F', f'file=@{bench.directory}/a,{bench.directory}/b', '-H', 'Upload-Complete: ?1',
                         f'{daemon.api.url}{target}wrap-with-directory=true')
            expect(lines[-1]['cid'] == expected, '%s returned %s', target, lines)


def nested_form_resumes_after_a_crash(bench):
    entries = [Entry('d/a', random_bytes('a', 400_000)), Entry('d/b', random_bytes('b', 400_000))]
    inner = Form(entries)
    body = (b'--outer\r\nContent-Disposition: form-data; name="file"\r\nContent-Type: multipart/mixed; boundary=%s'
            b'\r\n\r\n%s\r\n--outer--\r\n' % (inner.boundary.encode(), inner.bytes))
    with bench.daemon() as daemon:
        headers = [('Content-Type', 'multipart/form-data; boundary=outer'), ('Upload-Complete', '?0')]
        opened = daemon.api.request('POST', '/uploads?format=multipart', headers, body[:300_000])
        daemon.kill()
        daemon.start()
        headers = [
            ('Content-Type', 'application/partial-upload'), ('Upload-Offset', 300_000), ('Upload-Complete', '?1')]
        done = daemon.api.request('PATCH', opened.headers['location'], headers, body[300_000:])
        expect(done.status == 200 and done.json['cid'] == add(daemon.api, entries).root, 'wrong root: %s', done)


@mark('ci')
def curl_and_kubo_upload_through_nginx(bench):
    kubo, tree = Kubo(bench), bench.directory / 'tree'
    tree.mkdir()
    for number in range(300):
        (tree / f'{number:0200}').write_text(str(number))
    (tree / 'large').write_bytes(bytes(48 << 20))
    root = kubo.run('add', '--only-hash', '-rQ', str(tree)).strip()
    form = [f'-Ffile=@{path};filename=tree/{path.name}' for path in sorted(tree.iterdir())]
    with authenticated_daemon(bench) as daemon:
        unbuffered = 'proxy_request_buffering off; proxy_set_header X-Forwarded-For $remote_addr;'
        for directives in '', 'proxy_http_version 1.1;', 'proxy_http_version 1.1; ' + unbuffered:
            with nginx(bench, daemon, directives) as proxy:
                lines = curl('--oauth2-bearer', TOKEN, *form, f'{proxy.url}{PREFIX}/add')
                expect(len(lines) == 302 and lines[-1].get('cid') == root, 'curl: %s', lines[-1])
                remote = f'--api=/ip4/127.0.0.1/tcp/{proxy.port}', f'--api-auth=bearer:{TOKEN}'
                output = kubo.run(*remote, 'add', '-r', '--progress', str(tree))
                expect(output.split()[-2] == root, 'Kubo: %s', output[-200:])
                expect(proxy.get(f'{PREFIX}/ipfs/{root}/{7:0200}').body == b'7', 'wrong content')
                failed = add(proxy, [Entry('d/a', b'1'), Entry('d/a', b'2'), large_file('d/large')])
                expect(failed.answer.status == 409, 'the error did not reach the client: %s', failed.answer)


@mark('ci')
def kubo_global_options_are_accepted(bench):
    kubo = Kubo(bench)
    with authenticated_daemon(bench) as daemon:
        remote = f'--api=/ip4/127.0.0.1/tcp/{daemon.api.port}', f'--api-auth=bearer:{TOKEN}'
        repository = bench.directory / 'ipfs'
        for options in (
                ['-D', f'--repo-dir={repository}', f'--config-file={repository}/config', '--timeout=1m'],
                ['--upgrade-cidv0-in-output'], ['--cid-base=base32', '--enc=text']):
            expected = kubo.run(*options, 'add', '--only-hash', '-Q', content=b'hello')
            found = kubo.run(*remote, *options, 'add', '-Q', content=b'hello')
            expect(found == expected, 'with %s: %s instead of %s', options, found, expected)
            daemon.expect_reads(found.strip(), b'hello')
    expect(TOKEN not in ''.join(daemon.log), 'the log contains the token')


@mark('ci')
def resumable_uploads_work_under_an_nginx_prefix(bench):
    python, path = packages.install('tuspy==1.1.0'), bench.directory / 'file'
    path.write_bytes(random_bytes('tus', 4_000_000))
    with bench.daemon() as daemon, nginx(bench, daemon) as proxy:
        endpoint = f'{proxy.url}{PREFIX}/uploads'
        url = run(python, '-c', TUS_CLIENT, endpoint, path).strip()
        expect(url.startswith(endpoint + '/'), 'the upload URL lacks the prefix: %s', url)
        run(python, '-c', TUS_CLIENT, endpoint, path, url)
        root = proxy.request('HEAD', urllib.parse.urlsplit(url).path).headers['upload-root']
        daemon.expect_reads(root, path.read_bytes())
        lines = curl('-H', 'Upload-Draft-Interop-Version: 8', '-H', 'Upload-Complete: ?1',
                     '--data-binary', f'@{path}', endpoint)
        expect(lines[-1]['cid'] == root, 'the IETF protocol returned %s', lines)


@mark('ci')
def web_ui_works_under_an_nginx_prefix(bench):
    with bench.daemon() as daemon, nginx(bench, daemon) as proxy, open_browser(bench) as page:
        add(daemon.api, [Entry('f', b'content')])
        page.open(f'{proxy.url}{PREFIX}/ui')
        page.expect_text('#summary', '1 pin')
        urls = page.run('return performance.getEntriesByType("resource").map(entry => entry.name)')
        expect(urls and all(url.startswith(proxy.url + PREFIX) for url in urls), 'URLs without the prefix: %s', urls)
        page.expect_no_complaints()


CHECKS = [
    clients_that_send_before_reading_get_the_root_or_the_error, python_requests_uploads_100000_files_in_one_form,
    curl_file_list_is_stored_as_separate_files, nested_form_resumes_after_a_crash, curl_and_kubo_upload_through_nginx,
    kubo_global_options_are_accepted, resumable_uploads_work_under_an_nginx_prefix, web_ui_works_under_an_nginx_prefix]
