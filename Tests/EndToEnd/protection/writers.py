"""Every route that stores new bytes, without any option."""

import io
import tarfile

from archives import RAW, block_of
from calls import Refused
from client import DONE, NO_SPACE, Client
from daemon import expect
from forms import Entry, add
from imports import sources
from release_datasets import s3_client
from s3_clients import listening
from trees import synchronize
from uploads.checks_resume import PARTIAL_UPLOAD
from uploads.checks_upload_tools import add_cars, car
from wire import query


def writer_settings(bench):
    """What the daemon of `Writers` needs: an S3 listener, and a directory that it may import."""
    return listening()[0] | sources.settings(bench, 'http://127.0.0.1:1', f'file://{bench.directory}/share/')


class Writers:
    """A route takes a dataset, a path and a content. It returns None, or the text of a refusal for lack of space."""

    def __init__(self, bench, daemon):
        self._api, self._client, self._share = daemon.api, Client(bench, daemon.api), bench.directory / 'share'
        self._s3 = s3_client(daemon)

    @property
    def routes(self):
        http = [self.form, self.file, self.pipe, self.archive, self.car, self.resumable]
        return [*http, *self.draft_routes, self.s3_part, self.client_add, self.client_put, self.client_import]

    @property
    def draft_routes(self):
        """Those on which a write makes the reservation for the next one."""
        return [self.draft, self.s3_object]

    def create(self, name):
        self._s3.request('PUT', name)

    def form(self, name, path, content):
        return _refusal_of_add(add(self._api, [Entry('file', content)], is_chunked=True, name=name, target=path))

    def file(self, name, path, content):
        return self._send('PUT', f'/add/{name}/{path}', content)

    def pipe(self, name, path, content):
        return self._send('PUT', f'/add/{name}/{path}', [content])

    def archive(self, name, path, content):
        with tarfile.open(fileobj=(output := io.BytesIO()), mode='w') as archive:
            member = tarfile.TarInfo(path)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
        return self._send('POST', f'/add/{name}/?format=tar', output.getvalue())

    def car(self, name, _, content):
        block = block_of(RAW, content)
        return _refusal_of_add(add_cars(self._api, car([block], [block]), name=name))

    def resumable(self, name, path, content):
        if (opened := self._api.request('POST', query('/uploads', name=name, target=path))).status != 201:
            return _refusal_of(opened)
        headers = [PARTIAL_UPLOAD, ('Upload-Offset', '0'), ('Upload-Complete', '?1')]
        return self._send('PATCH', opened.headers['location'], content, headers)

    def draft(self, name, path, content):
        return self._send('PUT', f'/add/{name}/{path}?draft=work', content)

    def s3_object(self, name, path, content):
        return _refusal_of_s3(lambda: self._s3.request('PUT', f'{name}/{path}', body=content))

    def s3_part(self, name, path, content):
        def write():
            self._s3.put_part(f'{name}/{path}', upload := self._s3.begin_upload(f'{name}/{path}', {}), 1, content)
            self._s3.complete_upload(f'{name}/{path}', upload, [content])

        return _refusal_of_s3(write)

    def client_add(self, name, path, content):
        return self._run('add', '--streams', 2, '--name', name, synchronize(self._share, {path: content}))

    def client_put(self, name, path, content):
        return self._run('put', synchronize(self._share, {path: content}) / path, f'{name}/{path}')

    def client_import(self, name, path, content):
        return self._run('import', f'file://{synchronize(self._share, {path: content})}/{path}', f'{name}/{path}')

    def _send(self, method, target, body, headers=()):
        response = self._api.request(method, target, headers, body)
        return None if response.status == 200 and not response.cut else _refusal_of(response)

    def _run(self, *words):
        command = self._client.start(*words)
        _, error = command.end((DONE, NO_SPACE))
        return None if command.process.returncode == DONE else error


def _refusal_of(response):
    expect(b'no-space' in response.body, 'a write failed for another reason than space: %s', response)
    return str(response)


def _refusal_of_add(added):
    return None if added.root else _refusal_of(added.answer)


def _refusal_of_s3(write):
    try:
        write()
    except Refused as refusal:
        expect(refusal.status == 507, 'a write failed for another reason than space: %s', refusal)
        return str(refusal)
    return None
