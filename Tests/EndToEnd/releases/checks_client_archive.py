"""The client archive, in a root directory that has only glibc 2.28, as Enterprise Linux 8 does."""

import bz2
import contextlib
import io
import lzma
import os
import pathlib
import platform
import select
import shutil
import signal
import socket
import socketserver
import struct
import subprocess
import tarfile
import threading
import zipfile

import packages
from catalog import mark
from client import DONE, INTERRUPTED, LOCAL, REFUSED, Command
from daemon import SETTLE_SECONDS, CheckSkipped, eventually, expect
from machines import Namespace
from manual import REPOSITORY

USER = 65534
RED_HAT_CA_FILE = 'etc/pki/tls/certs/ca-bundle.crt'
# Each name is known to one source of the name service switch.
FILES_NAME, DNS_NAME, MODULE_NAME = 'files.test', 'dns.test', 'module.test'
# Stands for a module of the host, such as sss or myhostname.
NSS_MODULE = f"""
#include <arpa/inet.h>
#include <netdb.h>
#include <nss.h>
#include <string.h>

enum nss_status _nss_site_gethostbyname4_r(
    const char *name, struct gaih_addrtuple **result, char *buffer, size_t size, int *error, int *host_error, int *ttl)
{{
    static struct gaih_addrtuple address = {{.name = "{MODULE_NAME}", .family = AF_INET}};
    if (strcmp(name, address.name) != 0) {{
        *host_error = HOST_NOT_FOUND;
        return NSS_STATUS_NOTFOUND;
    }}
    address.addr[0] = htonl(INADDR_LOOPBACK);
    *result = &address;
    return NSS_STATUS_SUCCESS;
}}
"""
ENTER_ROOT = f"""
mount -t proc proc "$0/proc"
mount --bind /dev/null "$0/dev/null"
exec unshare --root "$0" --wd /home/user --setuid {USER} --setgid {USER} "$@"
"""


def output_of(*command, **settings):
    done = subprocess.run(command, capture_output=True, check=False, **settings)
    expect(done.returncode == 0, '%s: %s', command[0], done.stderr.decode())
    return done.stdout


class DNSHandler(socketserver.BaseRequestHandler):
    """Resolves DNS_NAME to 127.0.0.1."""

    def handle(self):
        query, connection = self.request
        name, _, rest = query[12:].partition(b'\0')
        is_known = name == b''.join(bytes([len(label)]) + label for label in DNS_NAME.encode().split(b'.'))
        has_address = is_known and rest[:2] == b'\0\1'
        header = query[:2] + struct.pack('!5H', 0x8180 if is_known else 0x8183, 1, has_address, 0, 0)
        record = struct.pack('!3HIH', 0xC00C, 1, 1, 0, 4) + socket.inet_aton('127.0.0.1') if has_address else b''
        connection.sendto(header + name + b'\0' + rest[:4] + record, self.client_address)


@contextlib.contextmanager
def private_network_with_dns():
    with contextlib.closing(Namespace()) as namespace, namespace.entered():
        with socketserver.UDPServer(('127.0.0.1', 53), DNSHandler) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            try:
                yield
            finally:
                server.shutdown()


class OldSystem:
    """A root directory without a shell, in which an unprivileged user has a link to the client on PATH."""

    def __init__(self, root, archive):
        self.root, self.home, self.port = root, root / 'home/user', 9094
        for directory in 'proc', 'dev', 'etc/pki/tls/certs', 'home/user/bin', 'opt/my tools':
            (root / directory).mkdir(parents=True)
        (root / 'dev/null').touch()
        os.chown(self.home, USER, USER)
        self._install_glibc()
        output_of('tar', '-xzf', archive, '-C', root / 'opt/my tools')
        (self.unpacked,) = (root / 'opt/my tools').iterdir()
        (self.home / 'bin/ingest-cli').symlink_to('/' / self.unpacked.relative_to(root) / 'bin/ingest-cli')

    def _install_glibc(self):
        prefix = packages.conda_program('sysroot_linux-64=2.28', '').parent
        sysroot, libraries = prefix / 'x86_64-conda-linux-gnu/sysroot', self.root / 'lib64'
        shutil.copytree(sysroot / 'lib64', libraries, symlinks=True)
        needed = [libraries / name for name in ('libpthread.so.0', 'libdl.so.2', 'librt.so.1', 'libc.so.6')]
        flags = '-shared', '-fPIC', '-nostdlib', '-Wl,--no-as-needed,-soname,libnss_site.so.2'
        module = libraries / 'libnss_site.so.2'
        output_of('gcc', *flags, '-o', module, *needed, '-x', 'c', '-', input=NSS_MODULE.encode())
        (self.root / 'etc/ld.so.conf').touch()
        output_of(sysroot / 'sbin/ldconfig', '-r', self.root, '-f', '/etc/ld.so.conf', '-C', '/etc/ld.so.cache')
        # The modules sss and myhostname are not installed, so the client must skip them.
        (self.root / 'etc/nsswitch.conf').write_text('hosts: sss files myhostname site dns\n')
        (self.root / 'etc/hosts').write_text(f'127.0.0.1 {FILES_NAME}\n')
        (self.root / 'etc/resolv.conf').write_text('nameserver 127.0.0.1\n')

    def start(self, *arguments, host=FILES_NAME, stdin=subprocess.DEVNULL):
        environment = {
            'PATH': '/home/user/bin:/usr/bin:/bin',
            'HOME': '/home/user',
            'INGEST_API': f'https://{host}:{self.port}',
            'INGEST_TOKEN_FILE': '/home/user/token',
            # Environment modules often set this. It must not select the host's libc.
            'LD_LIBRARY_PATH': '/lib64',
        }
        words = ['unshare', '--mount', 'sh', '-ec', ENTER_ROOT, str(self.root), 'ingest-cli', *arguments]
        command = Command(words, environment, stdin, subprocess.PIPE)
        # For the message of a failure.
        command.words = ['ingest-cli', *arguments]
        return command

    def run(self, *arguments, status=DONE, **settings):
        return self.start(*arguments, **settings).end(status)

    def add(self, *arguments):
        return self.run('add', '-Q', *arguments)[0].split()[-1]


def expect_same_help(system, program):
    """The unpacked client also has to run on this machine's newer glibc."""
    for arguments in ['--help'], ['--generate-completion-script', 'bash']:
        expected = output_of(program, *arguments, env={}).decode()
        expect(system.run(*arguments)[0] == expected, 'the output of %s differs', arguments)
        on_host = output_of(system.unpacked / 'bin/ingest-cli', *arguments, env={}).decode()
        expect(on_host == expected, 'the output of %s differs on this machine', arguments)


def expect_licenses(system):
    for package in 'libc6', 'libssl3', 'libstdc++6', 'libgcc-s1', 'zlib1g', 'libzstd1', 'liblzma5', 'libbz2-1.0':
        expect((system.unpacked / 'licenses' / package / 'copyright').is_file(), 'no copyright file for %s', package)
    expect((system.unpacked / 'licenses/swift/LICENSE.txt').is_file(), 'no license for Swift')


def expect_tls_and_names(system, daemon):
    system.port = daemon.api.port
    (system.home / 'token').write_text((daemon.directory / 'admin.token').read_text())
    error = system.run('peers', status=LOCAL)[1]
    expect('no CA certificates' in error, 'a system without certificates is reported as: %s', error)
    # An authority that did not sign the daemon's certificate.
    key = '-newkey', 'ed25519', '-nodes', '-keyout', os.devnull
    output_of('openssl', 'req', '-x509', *key, '-subj', '/CN=other', '-out', system.root / RED_HAT_CA_FILE)
    error = system.run('peers', status=LOCAL)[1]
    expect('certificate' in error, 'an untrusted certificate is reported as: %s', error)
    shutil.copyfile(daemon.directory / 'api-ca.crt', system.root / RED_HAT_CA_FILE)
    for host in FILES_NAME, DNS_NAME, MODULE_NAME:
        peers = system.run('peers', '--enc', 'json', host=host)[0]
        expect(daemon.id in peers, '%s lists the peers %s', host, peers)


def expect_transfers(system, content):
    """Covers the libraries and iconv modules that the client loads only when it needs them."""
    name = '資料.bin'
    tar, zipped = io.BytesIO(), io.BytesIO()
    with tarfile.open(fileobj=tar, mode='w') as archive:
        member = tarfile.TarInfo(name)
        member.size = len(content)
        archive.addfile(member, io.BytesIO(content))
    # zipfile cannot write another encoding, so a placeholder of the same length is replaced.
    with zipfile.ZipFile(zipped, 'w') as archive:
        archive.writestr('NAME.bin', content)
    # A Zstandard frame with a window of 1 MiB and one raw block.
    frame = b'\x28\xb5\x2f\xfd\x00\x50' + (len(tar.getvalue()) << 3 | 1).to_bytes(3, 'little') + tar.getvalue()
    inputs = {'a.tar.xz': lzma.compress(tar.getvalue()), 'a.tar.bz2': bz2.compress(tar.getvalue()), 'a.tar.zst': frame}
    roots = set()
    for file, data in inputs.items():
        (system.home / file).write_bytes(data)
        roots.add(system.add('--format', 'tar', file))
    (system.home / 'a.zip').write_bytes(zipped.getvalue().replace(b'NAME.bin', name.encode('cp932')))
    roots.add(system.add('--format', 'zip', '--name-encoding', 'cp932', 'a.zip'))
    expect(len(roots) == 1, 'the archives have different roots: %s', roots)
    system.run('get', *roots, '-o', 'my copy')
    copy = system.home / 'my copy' / name
    expect(copy.read_bytes() == content, 'the download differs')
    expect(copy.stat().st_uid == USER, 'the client ran as user %d', copy.stat().st_uid)
    expect({system.add('my copy')} == roots, 'the downloaded directory has another root')


def expect_callers_environment(system, daemon):
    """A producer cannot load the archive's iconv modules. It runs on this machine, where there are programs."""
    client = {
        'PATH': os.defpath,
        'INGEST_API': f'https://127.0.0.1:{daemon.api.port}',
        'INGEST_TOKEN_FILE': str(daemon.directory / 'admin.token'),
        'INGEST_CA_FILE': str(daemon.directory / 'api-ca.crt'),
        'HOME': str(system.root),
    }
    for environment in client, client | {'GCONV_PATH': '/own'}:
        program = system.unpacked / 'bin/ingest-cli'
        output_of(program, 'put', '--stdin-from-command', 'set/env', '--', 'env', env=environment)
        seen = output_of(program, 'cat', 'set/env', env=environment)
        expect(seen == output_of('env', env=environment), 'the producer has the environment %s', seen)


def expect_signals(system, content):
    command = system.start('add', '-', stdin=subprocess.PIPE)
    process = command.process
    try:
        # This exceeds the capacity of the pipe, so the client is reading when the write returns.
        process.stdin.write(content * 20)
        process.stdin.flush()
        name = pathlib.Path(f'/proc/{process.pid}/comm').read_text().strip()
        expect(name == 'ingest-cli', 'pkill would have to look for %s', name)
        process.send_signal(signal.SIGUSR1)
        eventually(lambda: select.select([process.stderr], [], [], 0)[0], 'SIGUSR1 prints no progress')
        expect(process.poll() is None, 'SIGUSR1 terminated the client')
        process.send_signal(signal.SIGTERM)
        process.wait(SETTLE_SECONDS)
        error = command.end(INTERRUPTED)[1]
        expect('transferring' in error, 'SIGUSR1 printed no progress: %s', error)
    finally:
        process.kill()


@mark('ci')
def the_client_archive_needs_no_library_of_the_host(bench):
    if os.geteuid() != 0:
        raise CheckSkipped('only root can change the root directory')
    if platform.machine() != 'x86_64':
        raise CheckSkipped('the root directory has glibc for x86_64')
    archive = output_of(REPOSITORY / 'Scripts/package-client', bench.options.cli, bench.directory, '1.2.3')
    system = OldSystem(bench.directory / 'root', archive.decode().strip())
    expect_same_help(system, bench.options.cli)
    expect_licenses(system)
    environment = {'INGESTD_INIT_TLS': f'{FILES_NAME},{DNS_NAME},{MODULE_NAME}'}
    with private_network_with_dns(), bench.daemon(environment=environment) as daemon:
        expect_tls_and_names(system, daemon)
        content = bench.random.randbytes(100_000)
        expect_transfers(system, content)
        expect_signals(system, content)
        expect_callers_environment(system, daemon)
        system.run('dataset', 'show', 'absent', status=REFUSED)


CHECKS = [the_client_archive_needs_no_library_of_the_host]
