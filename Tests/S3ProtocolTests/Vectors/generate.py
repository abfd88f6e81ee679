"""Writes requests.json: requests as botocore signs and frames them. Needs botocore and awscrt; opens no connection."""

import base64
import hashlib
import io
import json
import pathlib
import types

import botocore
import botocore.session
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.httpchecksum import _CHECKSUM_CLS

ACCESS_KEY, SECRET = 'INGESTD0A1B2C3D', 'a secret/with+signs'
CONTENT = bytes(index * 7 % 251 for index in range(300))
ALGORITHMS = ['CRC32', 'CRC32C', 'CRC64NVME', 'SHA1', 'SHA256']
KEY = 'a b/ü+%&=?#~*.txt'


class Captured(Exception):
    pass


def client(scheme='http', style='path'):
    made = botocore.session.get_session().create_client(
        's3',
        region_name='eu-west-1',
        endpoint_url=scheme + '://localhost:9000',
        aws_access_key_id=ACCESS_KEY,
        aws_secret_access_key=SECRET,
        config=Config(signature_version='s3v4', s3={'addressing_style': style}),
    )

    def capture(request, **_):
        raise Captured(request)

    made.meta.events.register('before-send', capture)
    return made


def vector(operation, method, url, headers, body=b'', key='', content=None):
    host, _, target = url.split('//', 1)[1].partition('/')
    fields = {name: value.decode() if isinstance(value, bytes) else value for name, value in headers.items()}
    fields = {name: value for name, value in fields.items() if name.lower() not in ('host', 'user-agent')}
    return {
        'operation': operation,
        'method': method,
        'target': '/' + target,
        'headers': {'Host': host, **fields},
        'key': key,
        'body': base64.b64encode(body).decode(),
        'content': base64.b64encode(body if content is None else content).decode(),
    }


def call(made, name, **arguments):
    if name != 'list_buckets':
        arguments['Bucket'] = 'photos'
    try:
        getattr(made, name)(**arguments)
    except Captured as captured:
        request = captured.args[0]
    body = request.body or b''
    if hasattr(body, 'read'):
        body = b''.join(iter(lambda: request.body.read(100), b''))
    return vector(
        made.meta.method_to_api_mapping[name],
        request.method,
        request.url,
        request.headers,
        body,
        arguments.get('Key', ''),
        CONTENT if 'Body' in arguments else None,
    )


def checksum(algorithm, content):
    hasher = _CHECKSUM_CLS[algorithm.lower()]()
    hasher.update(content)
    return hasher.b64digest()


def signed_chunks(with_trailer):
    """botocore sends no signed chunks, so this frames them and leaves only the signing to it."""
    payload = 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD' + '-TRAILER' * with_trailer
    headers = {'Content-Encoding': 'aws-chunked', 'X-Amz-Decoded-Content-Length': str(len(CONTENT))}
    if with_trailer:
        headers['X-Amz-Trailer'] = 'x-amz-checksum-crc32c'
    request = AWSRequest('PUT', 'http://localhost:9000/photos/signed', headers)
    auth = S3SigV4Auth(Credentials(ACCESS_KEY, SECRET), 's3', 'eu-west-1')
    auth.payload = types.MethodType(lambda *_: payload, auth)
    auth.add_auth(request)
    signatures = [request.headers['Authorization'][-64:]]

    def sign(kind, *hashed):
        lines = [
            'AWS4-HMAC-SHA256-' + kind,
            request.context['timestamp'],
            auth.credential_scope(request),
            signatures[-1],
        ]
        signatures.append(
            auth.signature('\n'.join(lines + [hashlib.sha256(part).hexdigest() for part in hashed]), request)
        )
        return signatures[-1].encode()

    body = b''
    for chunk in CONTENT[:200], CONTENT[200:], b'':
        body += b'%x;chunk-signature=%s\r\n' % (len(chunk), sign('PAYLOAD', b'', chunk)) + (chunk and chunk + b'\r\n')
    if with_trailer:
        line = b'x-amz-checksum-crc32c:' + checksum('CRC32C', CONTENT).encode()
        body += line + b'\r\nx-amz-trailer-signature:' + sign('TRAILER', line + b'\n') + b'\r\n'
    return vector('PutObject', 'PUT', request.url, request.headers, body + b'\r\n', 'signed', CONTENT)


def requests():
    plain, secure, source = client(), client('https'), {'Bucket': 'other', 'Key': KEY}
    for name in (
        'list_buckets',
        'create_bucket',
        'head_bucket',
        'delete_bucket',
        'get_bucket_location',
        'get_bucket_versioning',
        'list_object_versions',
        'list_multipart_uploads',
    ):
        yield call(plain, name)
    yield call(plain, 'list_objects', Prefix=KEY, Delimiter='/', Marker='a')
    yield call(client(style='virtual'), 'list_objects_v2', Prefix=KEY, StartAfter='', MaxKeys=5)
    for name in 'head_object', 'get_object', 'get_object_tagging', 'delete_object', 'create_multipart_upload':
        yield call(plain, name, Key=KEY)
    yield call(client(style='virtual'), 'get_object', Key='a//b/', Range='bytes=1-2', ResponseContentType='a/b; c="d"')
    yield call(plain, 'get_object_attributes', Key=KEY, ObjectAttributes=['ETag', 'Checksum'])
    yield call(plain, 'copy_object', Key='copy', CopySource=source)
    yield call(plain, 'delete_objects', Delete={'Objects': [{'Key': KEY}, {'Key': ' <\r\n> '}]})
    upload = {'Key': KEY, 'UploadId': 'u'}
    yield call(plain, 'upload_part', PartNumber=1, Body=io.BytesIO(CONTENT), **upload)
    yield call(plain, 'upload_part_copy', PartNumber=2, CopySource=source, **upload)
    yield call(
        plain, 'complete_multipart_upload', MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': '"00"'}]}, **upload
    )
    yield call(plain, 'list_parts', **upload)
    yield call(plain, 'abort_multipart_upload', **upload)
    for algorithm in ALGORITHMS:
        for made in plain, secure:
            yield call(
                made,
                'put_object',
                Key=KEY,
                Body=io.BytesIO(CONTENT),
                ChecksumAlgorithm=algorithm,
                Metadata={'a': 'b   c'},
            )
    yield signed_chunks(False)
    yield signed_chunks(True)
    url = plain.generate_presigned_url('get_object', {'Bucket': 'photos', 'Key': KEY}, ExpiresIn=3600)
    yield vector('GetObject', 'GET', url, {}, key=KEY)


document = {
    'program': 'botocore ' + botocore.__version__,
    'accessKey': ACCESS_KEY,
    'secret': SECRET,
    'checksums': {algorithm: checksum(algorithm, CONTENT) for algorithm in ALGORITHMS},
}
lines = ',\n'.join(json.dumps(request) for request in requests())
pathlib.Path(__file__).with_name('requests.json').write_text(
    json.dumps(document)[:-1] + ', "requests": [\n' + lines + '\n]}\n'
)
