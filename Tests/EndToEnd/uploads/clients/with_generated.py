"""Uploads, lists and reads a nested path with a client that was generated from the API description."""

import io
import sys

from ingestd_client import Client
from ingestd_client.api.add import add_file, add_form
from ingestd_client.api.content import content, entries
from ingestd_client.models import AddFormFilesBody
from ingestd_client.types import File

client = Client(sys.argv[1])
name, directory = 'lab/raw', 'a b/c+d%'

stored = add_file.sync(name, client=client, path=f'{directory}/file.txt', body=File(io.BytesIO(b'first')))
assert (stored.dataset, stored.version) == (name, 1), stored
again = add_file.sync_detailed(
    name, client=client, path=f'{directory}/file.txt', body=File(io.BytesIO(b'other')), if_none_match='*'
)
assert again.status_code == 412 and again.parsed.type_.endswith('precondition-failed'), again
form = AddFormFilesBody(file=File(io.BytesIO(b'second'), file_name='part.txt'))
assert add_form.sync(name, client=client, path=directory, body=form).version == 2

page = entries.sync(name, client=client, path=directory)
assert [entry.name for entry in page.entries] == ['file.txt', 'part.txt'], page
assert content.sync_detailed(name, client=client, path=f'{directory}/file.txt').content == b'first'
assert content.sync(f'{name}@2', client=client, path=f'{directory}/part.txt').payload.read() == b'second'
