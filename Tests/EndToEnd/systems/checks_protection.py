"""What an update must neither delete nor expose, and what a service manager needs from the daemon."""

import os
import signal
import socket
import struct

from catalog import mark
from cli.checks_client_versions import write_tree
from client import LOCAL, Client
from daemon import InputMissing, expect

ACL = 'system.posix_acl_access'


def delete_spares_what_a_pattern_means(bench):
    own = dict.fromkeys(['#recycle/a', 'results/b', 'raw/notes', 'listed'], b'own')
    copy = write_tree(bench.directory / 'copy', own | {'extra': b''})
    (rules := bench.directory / 'rules').write_text('# kept\r\n/listed\r\n')
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        client.add('--name', 'set', write_tree(bench.directory / 'source', {'raw/f': b'f'}))
        update = ['get', '--update', '--delete', 'set', '-o', copy, '--ignore-rules-path', rules]
        refusal = client.run(*update, '--exclude', copy / 'results', status=LOCAL)[1]
        expect("write '/results'" in refusal and not (copy / 'raw/f').exists(), 'the client says: %s', refusal)
        client.run(*update, '--exclude', '#recycle', '--exclude', './results', '--exclude', 'raw//notes')
    left = {str(path.relative_to(copy)) for path in copy.rglob('*') if path.is_file()}
    expect(left == {*own, 'raw/f'}, 'the copy has %s', left)


@mark('ci')
def a_replaced_file_keeps_its_owner_and_acl(bench):
    path = write_tree(bench.directory / 'copy', {'f': b'old'}) / 'f'
    # The owner, user 1234, the group, the mask and others.
    entries = (1, 6, -1), (2, 4, 1234), (4, 0, -1), (16, 4, -1), (32, 0, -1)
    try:
        os.chown(path, 1001, 1002)
        os.setxattr(path, ACL, struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *entry) for entry in entries))
    except OSError as error:
        raise InputMissing(f'the check needs root and a file system with ACLs: {error}') from None

    def access():
        status = path.stat()
        attributes = {name: os.getxattr(path, name) for name in os.listxattr(path)}
        return status.st_uid, status.st_gid, status.st_mode, attributes
    before = access()
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add(write_tree(bench.directory / 'source', {'f': b'new'}))
        client.run('get', '--update', root, '-o', path.parent)
    expect(path.read_bytes() == b'new' and access() == before, '%s became %s', before, access())


def the_daemon_reports_readiness_and_ignores_sighup(bench):
    name = f'ingestd-check-{os.getpid()}'
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind('\0' + name)
        manager.settimeout(30)
        with bench.daemon(environment={'NOTIFY_SOCKET': '@' + name}) as daemon:
            expect(manager.recv(100) == b'READY=1', 'the daemon sent another message')
            daemon.process.send_signal(signal.SIGHUP)
            expect(daemon.api.get('/readyz').status == 200, 'the daemon is not ready')


CHECKS = [
    delete_spares_what_a_pattern_means,
    a_replaced_file_keeps_its_owner_and_acl,
    the_daemon_reports_readiness_and_ignores_sighup,
]
