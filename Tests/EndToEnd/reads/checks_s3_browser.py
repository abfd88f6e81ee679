"""Uploads to the S3 listener from web pages: CORS, presigned links and POST forms."""
import base64
import contextlib
import hashlib
import hmac
import json
import os
import subprocess

from browser import open_browser
from calls import bearer, call
from catalog import mark
from cluster import MIB
from daemon import eventually, expect
from forms import random_bytes
from manual import examples
from packages import install
from s3_clients import AWS, listening
from s3_requests import S3Client
from wire import API, Exchange

FORM_TYPE = ('Content-Type', 'multipart/form-data; boundary=cut')
ORIGIN = 'https://app.example.org'


@contextlib.contextmanager
def service(bench, **variables):
    """Yields the listener, and a function that creates a token and returns its credentials."""
    token_file, token = bench.directory / 'token', 'a-token-of-24-characters'
    token_file.write_text(token)
    environment, listener = listening()
    with bench.daemon(
            '--token-file', str(token_file), environment=environment | variables, headers=bearer(token)) as daemon:
        def credentials(scopes='read,ingest', **options):
            secret = call(daemon.api, 'POST', '/tokens', scopes=scopes, name='lab', **options).json['token']
            return API(daemon.api.host, daemon.api.port, bearer(secret)).get_json('/s3/credentials')
        yield listener, credentials


def signed_fields(keys, bucket, *conditions):
    conditions = [{'bucket': bucket}, ['starts-with', '$key', ''], *conditions]
    policy = base64.b64encode(json.dumps({'expiration': '9999-01-01T00:00:00Z', 'conditions': conditions}).encode())
    signature = base64.b64encode(hmac.digest(keys['secret_key'].encode(), policy, 'sha1'))
    return {'AWSAccessKeyId': keys['access_key'], 'policy': policy.decode(), 'signature': signature.decode()}


def form(fields, content):
    parts = [(name, value.encode()) for name, value in fields.items()] + [('file', content)]
    return b''.join(
        f'--cut\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n'.encode() + value + b'\r\n'
        for name, value in parts) + b'--cut--\r\n'


@mark('ci')
def a_page_uploads_through_a_presigned_link_and_a_form(bench):
    [signing], [uploading] = (examples('docs/guides/s3.md', 'Browsers', [language]) for language in ('python', 'js'))
    content = b'picture ' * 400_000
    script = f'''
        const done = arguments[0], {{link, form}} = window.signed;
        const file = new File(["picture ".repeat(400000)], "é 1.png", {{type: "image/png"}});
        (async () => {{ {uploading}; return [put.status, post.status, put.headers.get("ETag")]; }})()
          .then(done, error => done(error.name));'''
    with bench.daemon() as site, service(bench, INGESTD_API_CORS_ORIGINS=site.api.url) as (listener, credentials), \
            open_browser(bench) as page:
        keys = credentials()
        client = S3Client(listener, keys)
        client.request('PUT', 'photos')
        signed = subprocess.run([install(*AWS), '-c', signing], check=True, stdout=subprocess.PIPE, env={
            'AWS_ENDPOINT_URL': listener.url, 'AWS_DEFAULT_REGION': keys['region'],
            'AWS_ACCESS_KEY_ID': keys['access_key'], 'AWS_SECRET_ACCESS_KEY': keys['secret_key'],
            'AWS_EC2_METADATA_DISABLED': 'true', 'AWS_CONFIG_FILE': os.devnull,
            'AWS_SHARED_CREDENTIALS_FILE': os.devnull}).stdout
        success = [200, 204, f'"{hashlib.md5(content).hexdigest()}"']
        for origin, outcome in (f'http://localhost:{site.api.port}', 'TypeError'), (site.api.url, success):
            expect(not client.objects('photos'), 'a page of another origin has uploaded')
            page.open(origin + '/livez')
            page.run('window.signed = arguments[0]', json.loads(signed))
            found = page.run_async(script)
            expect(found == outcome, 'a page of %s got %r', origin, found)
        for key in 'cover.png', 'inbox/é 1.png':
            stored = client.request('GET', 'photos/' + key)
            expect(stored.body == content and stored.headers['content-type'] == 'image/png', '%s differs', key)


def a_form_obeys_its_policy_and_its_token(bench):
    def post(fields, content, bucket='photos', key='k', cut=None):
        return listener.request('POST', '/' + bucket, [FORM_TYPE], form({'key': key} | fields, content)[:cut])

    def expect_refusal(code, response):
        expect(f'<Code>{code}<'.encode() in response.body, 'expected %s: %s', code, response)
        expect(not client.objects('photos'), 'a form was stored in spite of %s', code)

    with service(bench) as (listener, credentials):
        keys = credentials(quota='4MiB')
        client, large = S3Client(listener, keys), random_bytes('form', 5 * MIB)
        client.request('PUT', 'photos')
        fields = signed_fields(keys, 'photos')
        expect_refusal('AccessDenied', post({}, b'x'))
        expect_refusal('AccessDenied', post(fields | {'x-amz-meta-a': 'b'}, b'x'))
        expect_refusal('SignatureDoesNotMatch', post(fields | {'signature': 'AAAA'}, b'x'))
        expect_refusal('AccessDenied', post(signed_fields(credentials('read'), 'photos'), b'x'))
        expect_refusal('NoSuchBucket', post(signed_fields(credentials(dataset='other'), 'photos'), b'x'))
        expect_refusal('QuotaExceeded', post(fields, large))
        for size in 100, MIB + 100:
            exact = signed_fields(keys, 'photos', ['content-length-range', size, size])
            expect_refusal('EntityTooSmall', post(exact, large[:size - 1]))
            expect_refusal('EntityTooLarge', post(exact, large[:size + 1]))
            expect_refusal('MalformedPOSTRequest', post(exact, large[:size], cut=-4))
            expect(post(exact, large[:size]).status == 204, 'a file of the allowed size is refused')
            expect(client.request('GET', 'photos/k').body == large[:size], 'the object has other content')
            client.request('DELETE', 'photos/k')
        for option, status, location in (
                ({'success_action_status': '201'}, 201, f'{listener.url}/photos/a%20b'),
                ({'success_action_redirect': ORIGIN}, 303, f'{ORIGIN}?bucket=photos&key=a%20b&etag=')):
            response = post(signed_fields(keys, 'photos', option) | option, b'x', key='a b')
            expect(response.status == status and response.headers['location'].startswith(location), '%s', response)
            expect((b'<Key>a b</Key>' in response.body) == (status == 201), 'wrong body: %s', response)


def the_fields_of_a_form_have_a_deadline(bench):
    with service(bench, INGESTD_LIMIT_BODY_SECONDS='1') as (listener, _), \
            Exchange(listener, 'POST', '/photos', [FORM_TYPE, ('Content-Length', 1000)]) as exchange:
        exchange.send(b'--cut\r\n')
        response = exchange.answer()
        expect(b'RequestTimeout' in response.body, 'a slow form gets %s', response)


def without_tokens_only_a_named_origin_writes_through_s3(bench):
    for origins, status in (ORIGIN, 200), ('*', 403):
        environment, listener = listening()
        with bench.daemon(environment=environment | {'INGESTD_API_CORS_ORIGINS': origins}):
            eventually(lambda listener=listener: listener.request('PUT', '/photos').status == 200, 'no bucket')
            # The host is one of s3.domains, and any page can send a bearer token after a preflight.
            local = API('localhost', listener.port, [('Origin', ORIGIN), *bearer('anything')])
            response = local.request('PUT', '/photos/k', body=b'x')
            expect(response.status == status, 'with the origins %s: %s', origins, response)
            expect(response.headers['access-control-allow-origin'] == origins, 'the page cannot read %s', response)


CHECKS = [
    a_page_uploads_through_a_presigned_link_and_a_form, a_form_obeys_its_policy_and_its_token,
    the_fields_of_a_form_have_a_deadline, without_tokens_only_a_named_origin_writes_through_s3]
