"""One table of settings for the package and for ingest-cli, which must treat each row alike."""
import base64
import os
import pathlib
import pickle
import subprocess
import threading

import fsspec
import pytest
from tunnel import Tunnel

DIRECT, REFUSED = 'direct', 'refused'
# A proxied row expects its Proxy-Authorization.
PROXIED, AS_USER = '', 'Basic ' + base64.b64encode(b'a@b:c:d').decode()
PROXY = {'HTTPS_PROXY': 'http://{proxy}'}
# It is no loopback address, but Linux connects it to this machine.
BEYOND_LOOPBACK = {'INGEST_API': 'http://0.0.0.0:{plain_port}'}

# The variables that differ from the working ones, and the outcome. A tuple is the text and encoding of a file.
TABLE = [
    ({}, DIRECT),
    ({'INGEST_TOKEN_FILE': ('{token}\r\n', 'utf-8-sig')}, DIRECT),
    ({'INGEST_TOKEN_FILE': ('{token}\r\n', 'utf-16')}, DIRECT),
    ({'INGEST_TOKEN_FILE': ('\ufeff{token}', 'utf-16-be')}, DIRECT),
    ({'INGEST_TOKEN_FILE': ('{token}', 'utf-16-be')}, REFUSED),
    ({'INGEST_TOKEN_FILE': ('# Für das Labor\r\r  {token}\t\n', 'latin-1')}, DIRECT),
    ({'INGEST_TOKEN_FILE': ('{token}\u200b', 'utf-8')}, DIRECT),
    ({'INGEST_TOKEN_FILE': ('{token} admin', 'utf-8')}, REFUSED),
    ({'INGEST_TOKEN_FILE': ('{token}\n{token}', 'utf-8')}, REFUSED),
    ({'INGEST_TOKEN_FILE': ('# none', 'utf-8')}, REFUSED),
    ({'INGEST_TOKEN_FILE': '{directory}/missing'}, REFUSED),
    ({'INGEST_TOKEN_FILE': ''}, REFUSED),
    ({'INGEST_CA_FILE': ('{ca}', 'utf-16')}, DIRECT),
    ({'INGEST_CA_FILE': ('# Autorité\n{other_ca}{ca}', 'utf-8-sig')}, DIRECT),
    ({'INGEST_CA_FILE': ('{other_ca}', 'utf-8')}, REFUSED),
    ({'INGEST_CA_FILE': ('', 'utf-8')}, REFUSED),
    ({'INGEST_API': ' HTTPS://localhost:{port}//\n'}, DIRECT),
    ({'INGEST_API': 'https://localhost:{port}, https://localhost:{port}/'}, DIRECT),
    ({'INGEST_API': 'localhost:{port}'}, REFUSED),
    ({'INGEST_API': 'https://localhost:{port},localhost:{port}'}, REFUSED),
    ({'INGEST_API': 'https://lab:{token}@localhost:{port}'}, REFUSED),
    ({'INGEST_API': 'https://localhost:{port}/ui/'}, REFUSED),
    ({'INGEST_API': 'https://localhost:{port}/ui/#dataset=sales'}, REFUSED),
    ({'INGEST_API': 'https://localhost:{port}?a=b'}, REFUSED),
    ({'INGEST_API': 'https://localhost:99999'}, REFUSED),
    ({'INGEST_API': 'http://127.0.0.1:{plain_port}'}, DIRECT),
    ({'INGEST_API': 'HTTP://LOCALHOST:{plain_port}'}, DIRECT),
    ({'INGEST_API': 'https://localhost:{port},http://0.0.0.0:{plain_port}'}, REFUSED),
    (BEYOND_LOOPBACK, REFUSED),
    (BEYOND_LOOPBACK | {'INGEST_INSECURE_HTTP': ''}, REFUSED),
    (BEYOND_LOOPBACK | {'INGEST_INSECURE_HTTP': '0'}, REFUSED),
    (BEYOND_LOOPBACK | {'INGEST_INSECURE_HTTP': 'False'}, REFUSED),
    (BEYOND_LOOPBACK | {'INGEST_INSECURE_HTTP': '1'}, DIRECT),
    (BEYOND_LOOPBACK | {'INGEST_INSECURE_HTTP': 'TRUE'}, DIRECT),
    ({'INGEST_INSECURE_HTTP': 'maybe'}, REFUSED),
    (PROXY, PROXIED),
    ({'HTTPS_PROXY': '{proxy}/'}, PROXIED),
    ({'HTTPS_PROXY': 'http://a%40b:c:d@{proxy}'}, AS_USER),
    ({'HTTPS_PROXY': 'http://a%40b:c:d@{proxy}', 'https_proxy': 'http://{proxy}'}, PROXIED),
    (PROXY | {'https_proxy': ''}, PROXIED),
    ({'HTTP_PROXY': 'http://{proxy}', 'ALL_PROXY': 'http://{proxy}'}, DIRECT),
    ({'HTTPS_PROXY': 'socks5://{proxy}'}, DIRECT),
    (PROXY | {'NO_PROXY': '*'}, DIRECT),
    (PROXY | {'NO_PROXY': 'a.test, .LOCALHOST'}, DIRECT),
    (PROXY | {'NO_PROXY': 'localhost:{port}'}, DIRECT),
    (PROXY | {'NO_PROXY': 'localhost:443 host 127.0.0.0/8'}, PROXIED),
    (PROXY | {'NO_PROXY': '*', 'no_proxy': 'a.test'}, PROXIED),
    (PROXY | {'INGEST_API': 'https://127.0.0.1:{port}', 'NO_PROXY': '127.0.0.0/8'}, DIRECT),
    (PROXY | {'INGEST_API': 'https://127.0.0.1:{port}', 'NO_PROXY': '127.0.0.2/31,0.1'}, PROXIED),
]


@pytest.fixture(scope='module')
def values(tmp_path_factory):
    """What the rows refer to."""
    directory, daemon = tmp_path_factory.mktemp('other'), pathlib.Path(os.environ['INGEST_CLI']).with_name('ingestd')
    subprocess.run([daemon, 'init', '--data', directory, '--tls', 'localhost'], check=True, capture_output=True)
    return {
        'token': pathlib.Path(os.environ['INGEST_TOKEN_FILE']).read_text().strip(),
        'ca': pathlib.Path(os.environ['INGEST_CA_FILE']).read_text(),
        'other_ca': (directory / 'api-ca.crt').read_text(),
        'port': os.environ['INGEST_API'].rpartition(':')[2],
        'directory': directory,
    }


@pytest.fixture
def tunnel(monkeypatch, tmp_path, values):
    monkeypatch.setenv('INGEST_API', f'https://localhost:{values["port"]}')
    for name in [name for name in os.environ if name.lower().endswith('_proxy')]:
        monkeypatch.delenv(name)
    monkeypatch.setenv('XDG_STATE_HOME', str(tmp_path))
    with Tunnel() as running:
        yield running


def run_cli():
    """Returns the error, if any."""
    done = subprocess.run([os.environ['INGEST_CLI'], 'dataset', 'ls'], capture_output=True, text=True)
    return done.stderr if done.returncode else None


def run_package():
    """It takes the cached instance, so each row is also a change of the environment."""
    try:
        fsspec.filesystem('ingestd').exists('lab-any/a')
    except (OSError, ValueError) as error:
        assert type(error) in (OSError, ValueError, PermissionError, ConnectionError), 'the error is obscure'
        return ' '.join([str(error), *getattr(error, '__notes__', [])])


@pytest.mark.parametrize('client', [run_cli, run_package])
@pytest.mark.parametrize('variables, outcome', TABLE, ids=ascii)
def test_both_clients_agree(client, variables, outcome, values, proxy, tunnel, tmp_path, monkeypatch):
    plain_port = proxy.url.rpartition(':')[2]
    for name, value in variables.items():
        if isinstance(value, tuple):
            (tmp_path / name).write_bytes(value[0].format(**values).encode(value[1]))
            value = str(tmp_path / name)
        monkeypatch.setenv(name, value.format(proxy=tunnel.address, plain_port=plain_port, **values))
    error = client()
    assert (REFUSED if error else tunnel.authorizations[0] if tunnel.authorizations else DIRECT) == outcome, error
    assert values['token'] not in (error or '') or client is run_cli
    assert not (error and proxy.sent_bytes), 'a refused client has sent a request without TLS'


@pytest.mark.parametrize('client', [run_cli, run_package])
def test_both_clients_follow_replaced_files(client, values, tunnel, tmp_path, monkeypatch):
    for variable, wrong, right in ('INGEST_CA_FILE', 'other_ca', 'ca'), ('INGEST_TOKEN_FILE', 'port', 'token'):
        monkeypatch.setenv(variable, str(tmp_path / variable))
        for content in wrong, right, wrong, right:
            (tmp_path / 'new').write_text(values[content])
            (tmp_path / 'new').replace(tmp_path / variable)
            assert (client() is None) == (content == right)


def test_a_token_can_come_from_a_pipe(values, tmp_path):
    os.mkfifo(pipe := tmp_path / 'token')
    threading.Thread(target=pipe.write_text, args=[values['token']], daemon=True).start()
    for session in 'first', 'second':
        assert not fsspec.filesystem('ingestd', token_file=str(pipe), session=session).exists('lab-any')


def test_copies_of_an_instance_keep_its_service(fs, proxy, monkeypatch):
    assert pickle.loads(pickle.dumps(fs)) is fs
    monkeypatch.setenv('INGEST_API', proxy.url)
    for copy in pickle.loads(pickle.dumps(fs)), fsspec.AbstractFileSystem.from_json(fs.to_json()):
        assert not copy.exists('lab-any') and not proxy.sent_bytes
    assert not fsspec.filesystem('ingestd').exists('lab-any') and proxy.sent_bytes


def test_copies_of_an_instance_keep_its_permission_for_http(proxy, monkeypatch):
    address = proxy.url.replace('127.0.0.1', '0.0.0.0')
    with pytest.raises(ValueError, match='insecure_http=True'):
        fsspec.filesystem('ingestd', api=address)
    assert not fsspec.filesystem('ingestd', api=address, insecure_http=True).exists('lab-any')
    monkeypatch.setenv('INGEST_INSECURE_HTTP', 'true')
    fs = fsspec.filesystem('ingestd', api=address)
    monkeypatch.delenv('INGEST_INSECURE_HTTP')
    for copy in pickle.loads(pickle.dumps(fs)), fsspec.AbstractFileSystem.from_json(fs.to_json()):
        assert not copy.exists('lab-any')


def test_options_can_be_text(values):
    options = {'retry_for': '30', 'timeout': '2.5e2', 'batch_size': '4', 'asynchronous': 'False'}
    assert not fsspec.filesystem('ingestd', token=values['token'] + '\n', **options).exists('lab-any')
    for name in [*options, 'token']:
        with pytest.raises(ValueError, match=name):
            fsspec.filesystem('ingestd', **{name: '30 s'})
