"""What other users of the machine can reach: the listeners of a daemon without tokens, its files, and secrets."""

import contextlib
import os
import pwd
import signal
import socket
import stat
import subprocess

from calls import call
from client import Client
from daemon import CheckSkipped, eventually, expect
from disks.servers import Server
from ports import free_port
from release_fixtures import require_tokens
from wire import API

# IDs without an entry in the user database.
DAEMON_USER, STRANGER = 43210, 43211
PRIVATE = b'private content'


class UserAPI(API):
    """A client whose sockets belong to another user."""

    def __init__(self, port, user):
        super().__init__('127.0.0.1', port)
        self._user = user

    def connect(self):
        os.seteuid(self._user)
        try:
            connection = socket.socket()
        finally:
            os.seteuid(0)
        connection.settimeout(self.timeout)
        connection.connect((self.host, self.port))
        return connection


def as_user(user, group):
    """Words before a program. It can read any file, because the build directory may be private."""
    if os.geteuid():
        raise CheckSkipped('acting as other users needs root')
    capabilities = '--inh-caps=+dac_read_search', '--ambient-caps=+dac_read_search'
    return 'setpriv', f'--reuid={user}', f'--regid={group}', '--clear-groups', *capabilities


def unprivileged_daemon(bench, group, **settings):
    """Its data directory is a volume that belongs to root, and that the group may write to."""
    prefix = as_user(DAEMON_USER, group)
    daemon = bench.make_daemon(**settings)
    daemon.prefix = prefix
    daemon.directory.mkdir()
    os.chown(daemon.directory, 0, group)
    daemon.directory.chmod(0o775)
    return daemon


def exposed(paths):
    """Those of the paths for which the group or others have a permission."""
    found = []
    for path in paths:
        # A running daemon deletes temporary files.
        with contextlib.suppress(FileNotFoundError):
            if (mode := stat.S_IMODE(path.stat().st_mode)) & 0o077:
                found.append(f'{path} {mode:o}')
    return found


def without_tokens_only_root_the_daemons_user_and_its_group_are_admitted(bench):
    member = pwd.getpwnam('nobody')
    ports = {name: free_port() for name in ('S3', 'API_COMPATIBILITY', 'GATEWAY')}
    environment = {f'INGESTD_{name}_LISTEN': f'127.0.0.1:{port}' for name, port in ports.items()}
    daemon = unprivileged_daemon(bench, member.pw_gid, environment=environment).start()
    root = daemon.api.request('PUT', '/add/data/file', body=PRIVATE).json['root']
    port = daemon.api.port
    for listener, path in (
        (port, '/ipfs/data/file'),
        (port, '/metrics'),
        (ports['API_COMPATIBILITY'], '/pins'),
        (ports['S3'], '/data/file'),
    ):
        statuses = [UserAPI(listener, user).get(path).status for user in (0, DAEMON_USER, member.pw_uid)]
        expect(statuses == [200] * 3, 'root, the user and a member get %s for %s', statuses, path)
        response = UserAPI(listener, STRANGER).get(path, ('X-Forwarded-For', '127.0.0.1'))
        expect(response.status == 403 and b'%d' % STRANGER in response.body, 'a stranger gets %s', response)
    stranger = UserAPI(port, STRANGER)
    for path in '/livez', '/readyz', '/health', '/ui/':
        expect(stranger.get(path).status < 300, '%s is closed to a probe', path)
    expect(UserAPI(ports['GATEWAY'], STRANGER).get(f'/ipfs/{root}/file').body == PRIVATE, 'the gateway is closed')

    # The kernel attributes a socket that is already closed to root.
    daemon.process.send_signal(signal.SIGSTOP)
    with stranger.connect() as connection:
        connection.sendall(stranger.head('DELETE', '/catalog/data?keep-for=none'))
    daemon.process.send_signal(signal.SIGCONT)
    eventually(lambda: any('DELETE /catalog' in line for line in daemon.log), 'the request is not logged')
    expect(any('DELETE /catalog' in line and 'status=403' in line for line in daemon.log), '%s', daemon.log_text)
    daemon.expect_reads('data/file', PRIVATE)
    daemon.stop()


def the_daemons_files_are_private_whatever_the_umask(bench):
    os.umask(0)
    daemon = Server(bench, 1)
    tops = [daemon.directory, daemon.disks[0].path]
    # As mount points, or the directories of an earlier release.
    for path in tops:
        path.chmod(0o755)
    daemon.start().expect_disks()
    call(daemon.api, 'PUT', '/add/data/file')
    found = exposed([*tops, *(path for top in tops for path in top.rglob('*'))])
    expect(not found, 'other users have access to %s', found)
    daemon.stop()


def in_a_directory_of_another_user_the_daemons_entries_are_private(bench):
    daemon = unprivileged_daemon(bench, DAEMON_USER).start()
    daemon.stop()
    entries = [daemon.directory / name for name in ('shards', 'roots', 'state.sqlite')]
    for path in entries:
        path.chmod(0o755)
    daemon.start().stop()
    expect(not exposed(entries), 'other users have access to %s', exposed(entries))


def a_file_that_receives_a_secret_becomes_private(bench):
    daemon = bench.make_daemon(environment={'INGESTD_S3_LISTEN': '127.0.0.1:0'})
    require_tokens(bench, [daemon])
    client, output = Client(bench, daemon.start().api), bench.directory / 'output'

    def run(*words):
        with output.open('w') as file:
            output.chmod(0o666)
            return subprocess.run(words, stdout=file, stderr=subprocess.PIPE, env=client.environment, text=True)

    for words in (
        (client.program, 'tokens', 'add', 'read', '--name', 'lab'),
        (client.program, 'tokens', 'rotate', 'lab', '--enc', 'json'),
        (client.program, 's3', 'credentials'),
        (daemon.program, 'secret'),
    ):
        done = run(*words)
        expect(done.returncode == 0 and output.stat().st_size, '%s failed: %s', words, done.stderr)
        expect(not exposed([output]), '%s leaves %s', words, exposed([output]))

    tokens = daemon.api.get_lines('/tokens')
    done = run(*as_user(STRANGER, STRANGER), client.program, 'tokens', 'add', 'read')
    expect(done.returncode and 'mode 600' in done.stderr, 'for a file of another user it prints: %s', done.stderr)
    expect(not output.stat().st_size and daemon.api.get_lines('/tokens') == tokens, 'a token was created')
    daemon.stop()


CHECKS = [
    without_tokens_only_root_the_daemons_user_and_its_group_are_admitted,
    the_daemons_files_are_private_whatever_the_umask,
    in_a_directory_of_another_user_the_daemons_entries_are_private,
    a_file_that_receives_a_secret_becomes_private,
]
