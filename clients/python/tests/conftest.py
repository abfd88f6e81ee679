"""These tests need a daemon. Tests/EndToEnd/python_client starts one, and sets these variables:

  INGEST_API, INGEST_CA_FILE   the service
  INGEST_TOKEN_FILE            a team's token with the scopes read and ingest, restricted to the datasets lab-*
  ADMIN_TOKEN_FILE             for creating other tokens and for inspecting drafts
  INGEST_CLI                   the path of ingest-cli, beside that of ingestd
"""
import json
import os
import pathlib
import ssl
import urllib.request
import uuid

import fsspec
import pytest
from faulty_proxy import FaultyProxy


@pytest.fixture
def fs():
    return fsspec.filesystem('ingestd')


@pytest.fixture
def name():
    """A dataset that does not exist yet."""
    return f'lab-{uuid.uuid4().hex[:8]}'


def sender(token_file):
    """A function that sends a request without the package, and returns the JSON lines or the body of the response."""
    address, token = os.environ['INGEST_API'], pathlib.Path(token_file).read_text().strip()
    context = ssl.create_default_context(cafile=os.environ['INGEST_CA_FILE'])
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))

    def send(method, path, body=None, raw=False):
        request = urllib.request.Request(address + path, body, {'Authorization': f'Bearer {token}'}, method=method)
        with opener.open(request) as reply:
            return reply.read() if raw else [json.loads(line) for line in reply]
    return send


@pytest.fixture(scope='session')
def admin():
    return sender(os.environ['ADMIN_TOKEN_FILE'])


@pytest.fixture(scope='session')
def team():
    return sender(os.environ['INGEST_TOKEN_FILE'])


@pytest.fixture
def leftovers(admin, name):
    """The drafts and open uploads of the dataset."""
    def find():
        drafts = [draft for draft in admin('GET', '/drafts') if draft['dataset'] == name]
        return drafts + [upload for upload in admin('GET', '/uploads') if upload.get('name') == name]
    return find


@pytest.fixture
def proxy():
    with FaultyProxy(os.environ['INGEST_API'], os.environ['INGEST_CA_FILE']) as running:
        yield running
