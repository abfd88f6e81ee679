"""The S3 listener as real clients reach it. Every client gets a loopback endpoint and looks up nothing else."""

import json
import os
import shutil
import ssl
import subprocess

from daemon import CheckSkipped, expect
from manual import Shell
from packages import install
from ports import free_port
from wire import API

AWS = ('awscli==1.45.11', 'boto3==1.43.11')
DATA_TOOLS = ('pandas==3.1.2', 'pyarrow==27.0.0', 's3fs==2026.9.0', 'zarr==3.1.6')


def listening():
    """The environment of a daemon with an S3 listener, and a client of that listener that does not sign."""
    port = free_port()
    return {'INGESTD_S3_LISTEN': f'127.0.0.1:{port}'}, API('127.0.0.1', port)


def rclone():
    if not shutil.which('rclone'):
        raise CheckSkipped('there is no rclone; install it with: Scripts/prerequisites rclone')
    return 'env -u AWS_CA_BUNDLE rclone'


class SecureService:
    """A daemon with TLS and tokens, and a shell with the credentials of a token that may read and write."""

    def __init__(self, bench, **settings):
        data, port = bench.directory / 'secure', free_port()
        done = subprocess.run(
            [bench.options.daemon, 'init', '--data', data, '--tls', f'localhost:{port}'], capture_output=True, text=True
        )
        expect(done.returncode == 0, 'init failed: %s', done.stderr)
        authority, token = data / 'api-ca.crt', bench.directory / 'lab.token'
        admin = [('Authorization', 'Bearer ' + (data / 'admin.token').read_text().strip())]
        self.daemon = bench.make_daemon(
            directory=data,
            environment={'INGESTD_S3_LISTEN': '127.0.0.1:0', **settings},
            headers=admin,
            tls=ssl.create_default_context(cafile=authority),
        ).start()
        self._shell = Shell(bench, self.daemon)
        self._shell.write_sample_files()
        self.directory = self._shell.directory
        self._setup = f'''
            unset ${{!AWS_@}} ${{!RCLONE_@}}
            export INGEST_CA_FILE={authority} AWS_CA_BUNDLE={authority}
            export SSL_CERT_FILE={authority} RCLONE_CA_CERT={authority}
            export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE={os.devnull} AWS_SHARED_CREDENTIALS_FILE={os.devnull}
            export RCLONE_CONFIG={os.devnull} NO_PROXY=127.0.0.1 no_proxy=127.0.0.1 INGEST_TOKEN_FILE={token}
        '''
        self.run(f'ingest-cli tokens add read,ingest --name lab {bench.token_options} '
                 f'--token-file {data}/admin.token > {token}')
        self._setup += self.run('ingest-cli s3 credentials')
        self.endpoint = json.loads(self.run('ingest-cli s3 credentials --enc json'))['endpoint']
        expect(self.endpoint.startswith('https://127.0.0.1:'), 'the endpoint is %s', self.endpoint)

    def run(self, script, packages=None):
        programs = f'PATH={install(*packages).parent}:$PATH\n' if packages else ''
        return self._shell.run(f'{self._setup}\n{programs}{script}')

    def python(self, code, packages):
        (self.directory / 'example.py').write_text(code)
        return self.run('python example.py', packages)
