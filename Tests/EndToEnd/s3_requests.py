"""A minimal S3 client, for checks that test the stored data and not the compatibility with real clients."""
import datetime
import hashlib
import hmac
import urllib.parse
from xml.etree import ElementTree

from calls import Refused, successful

METADATA_PREFIX = 'x-amz-meta-'
COMPUTED_METADATA = ('cid', 'md5chksum', 's3cmd-attrs')


def etag_of(content):
    return hashlib.md5(content).hexdigest()


def etag_of_parts(parts):
    return etag_of(b''.join(hashlib.md5(part).digest() for part in parts)) + f'-{len(parts)}'


def metadata_headers(metadata):
    return {METADATA_PREFIX + name: value for name, value in metadata.items()}


def metadata_of(response):
    """The user metadata, without the entries that the daemon adds."""
    names = [name.removeprefix(METADATA_PREFIX) for name in response.headers if name.startswith(METADATA_PREFIX)]
    return {name: response.headers[METADATA_PREFIX + name] for name in names if name not in COMPUTED_METADATA}


def _items(document, tag):
    """The elements with this tag, each as a dictionary of its children's texts."""
    return [
        {child.tag.rpartition('}')[2]: child.text for child in element} for element in document.findall('{*}' + tag)]


class S3Client:
    def __init__(self, api, credentials=None):
        """`credentials`: the document of `GET /s3/credentials`. A daemon without tokens needs none."""
        self.api, self._credentials = api, credentials

    def request(self, method, path, parameters=None, headers=None, body=b''):
        """`path` is BUCKET or BUCKET/KEY."""
        target, headers = self.prepare(method, path, parameters, headers, body)
        return successful(f'{method} {target}', self.api.request(method, target, headers, body))

    def prepare(self, method, path, parameters=None, headers=None, body=b''):
        """The target and the signed headers of a request."""
        path = '/' + urllib.parse.quote(path)
        query = urllib.parse.urlencode(sorted((parameters or {}).items()), quote_via=urllib.parse.quote)
        headers = self._signed(method, path, query, headers or {}, body) if self._credentials else headers or {}
        return f'{path}?{query}' if query else path, headers.items()

    def tags(self, path):
        return {tag['Key']: tag['Value'] for tag in _items(self._document('GET', path, {'tagging': ''})[0], 'Tag')}

    def put_tags(self, path, tags):
        listed = ''.join(f'<Tag><Key>{key}</Key><Value>{value}</Value></Tag>' for key, value in tags.items())
        self.request('PUT', path, {'tagging': ''}, body=f'<Tagging><TagSet>{listed}</TagSet></Tagging>'.encode())

    def objects(self, bucket):
        """{key: its fields in the listing}"""
        found, parameters = {}, {'list-type': 2}
        while True:
            page = self._document('GET', bucket, parameters)
            found |= {item['Key']: item for item in _items(page, 'Contents')}
            if not (token := page.findtext('{*}NextContinuationToken')):
                return found
            parameters['continuation-token'] = token

    def begin_upload(self, path, headers):
        """Returns the ID of a new multipart upload."""
        return self._document('POST', path, {'uploads': ''}, headers).findtext('{*}UploadId')

    def put_part(self, path, upload, number, content):
        self.request('PUT', path, {'uploadId': upload, 'partNumber': number}, body=content)

    def parts(self, path, upload):
        return _items(self._document('GET', path, {'uploadId': upload}), 'Part')

    def complete_upload(self, path, upload, parts):
        listed = ''.join(
            f'<Part><PartNumber>{number}</PartNumber><ETag>{etag_of(part)}</ETag></Part>'
            for number, part in enumerate(parts, 1))
        body = f'<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>'.encode()
        response = self.request('POST', path, {'uploadId': upload}, body=body)
        # A slow completion reports its failure after the status 200.
        if ElementTree.fromstring(response.body).tag.endswith('Error'):
            response.status = 500
            raise Refused(f'completing {path}', response)

    def _document(self, *request):
        return ElementTree.fromstring(self.request(*request).body)

    def _signed(self, method, path, query, headers, body):
        """The headers with those of Signature Version 4."""
        time = datetime.datetime.now(datetime.UTC).strftime('%Y%m%dT%H%M%SZ')
        digest = hashlib.sha256(body).hexdigest()
        headers = headers | {'x-amz-date': time, 'x-amz-content-sha256': digest}
        fields = sorted((headers | {'host': f'{self.api.host}:{self.api.port}'}).items())
        names = ';'.join(name for name, _ in fields)
        canonical = '\n'.join([method, path, query, *(f'{name}:{value}' for name, value in fields), '', names, digest])
        scope = [time[:8], self._credentials['region'], 's3', 'aws4_request']
        text = '\n'.join(['AWS4-HMAC-SHA256', time, '/'.join(scope), hashlib.sha256(canonical.encode()).hexdigest()])
        signature = ('AWS4' + self._credentials['secret_key']).encode()
        for message in *scope, text:
            signature = hmac.digest(signature, message.encode(), 'sha256')
        credential = '/'.join([self._credentials['access_key'], *scope])
        return headers | {
            'authorization': f'AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={names}, '
                             f'Signature={signature.hex()}'}
