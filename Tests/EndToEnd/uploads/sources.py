"""The kinds of source that the client uploads, each made from a dictionary of paths and their content."""

import dataclasses
import gzip
import io
import subprocess
import tarfile
import zipfile

import archives
from forms import Entry, add
from trees import synchronize

PROFILE = 'unixfs-v1-2025'


def form_entries(files):
    return [Entry(f'top/{path}', content) for path, content in sorted(files.items())]


def tar(files):
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode='w') as archive:
        for path, content in files.items():
            member = tarfile.TarInfo(path)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return output.getvalue()


def compressed_tar(files):
    return gzip.compress(tar(files), 0)


def zip_file(files):
    output = io.BytesIO()
    with zipfile.ZipFile(output, 'w') as archive:
        for path, content in files.items():
            archive.writestr(path, content)
    return output.getvalue()


def concatenated(files):
    return b''.join(content for _, content in sorted(files.items()))


def with_leaves_first(car):
    length, start = archives.read_varint(car, 0)
    frames = [cid + block for _, cid, block in reversed(archives.read_carv1(car)[1])]
    return car[: start + length] + b''.join(archives.write_varint(len(frame)) + frame for frame in frames)


@dataclasses.dataclass(frozen=True)
class Kind:
    """`layout` is a function that packs the files, or one of 'directory', 'car', 'reversed car' and 'mirror'."""

    layout: object
    format: str = 'unixfs'
    is_piped: bool = False

    @property
    def is_one_file(self):
        return self.layout is concatenated

    def upload_as_form(self, api, files, **parameters):
        """The reference: the same content in one multipart request."""
        entries = [Entry('file', concatenated(files))] if self.is_one_file else form_entries(files)
        return add(api, entries, profile=PROFILE, **parameters)

    def write(self, path, files, export):
        """`export` returns the CAR of the files."""
        if self.layout == 'directory':
            synchronize(path, files)
        elif self.layout == 'car':
            path.write_bytes(export())
        elif self.layout == 'reversed car':
            path.write_bytes(with_leaves_first(export()))
        elif self.layout != 'mirror':
            path.write_bytes(self.layout(files))

    def start(self, client, words, path, destination=()):
        words = [*words, '--format', self.format]
        if not self.is_piped:
            return client.start(*words, path, *destination)
        producer = subprocess.Popen(['cat', path], stdout=subprocess.PIPE)
        with producer.stdout:
            return client.start(*words, '-', *destination, stdin=producer.stdout)


KINDS = {
    'directory': Kind('directory'),
    'file': Kind(concatenated),
    'pipe': Kind(concatenated, is_piped=True),
    'tar': Kind(tar, 'tar'),
    'compressed tar': Kind(compressed_tar, 'tar'),
    'piped tar': Kind(tar, 'tar', is_piped=True),
    'zip': Kind(zip_file, 'zip'),
    'car': Kind('car', 'car'),
    'car with leaves first': Kind('reversed car', 'car'),
    'piped car': Kind('car', 'car', is_piped=True),
    'mirror': Kind('mirror'),
}
