"""What a starting daemon tells the service manager, and what it tolerates of its file system."""
import os
import pathlib
import socket
import subprocess

from catalog import mark
from cluster import VotingCluster
from daemon import START_SECONDS, expect
from ports import free_port

# Makes every file system look like zoned Btrfs.
ZONED_BTRFS = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/statfs.h>

int statfs(const char *path, struct statfs *volume)
{
    __typeof__(statfs) *next = dlsym(RTLD_NEXT, "statfs");
    int result = next(path, volume);
    volume->f_type = BTRFS_SUPER_MAGIC;
    return result;
}

int ioctl(int file, unsigned long request, void *argument)
{
    __typeof__(ioctl) *next = dlsym(RTLD_NEXT, "ioctl");
    if (request != FS_IOC_SETFLAGS) return next(file, request, argument);
    errno = EPERM;
    return *(int *)argument & FS_NOCOW_FL ? -1 : 0;
}
"""


def service_manager(bench, peer):
    name = f'ingestd-check-{os.getpid()}-{peer.directory.name}'
    manager = bench.resources.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
    manager.bind('\0' + name)
    manager.settimeout(START_SECONDS)
    peer.environment['NOTIFY_SOCKET'] = '@' + name
    return manager


@mark('ci')
def a_new_server_is_ready_when_it_listens_or_waits_for_others(bench):
    cluster = VotingCluster(bench, peers=2)
    first, second = cluster.peers
    manager, port = service_manager(bench, first), free_port()
    first.spawn(f'127.0.0.1:{port}')
    expect(manager.recv(100) == b'READY=1', 'the daemon sent another message')
    with socket.socket() as client:
        expect(client.connect_ex(('127.0.0.1', port)) == 0, 'READY=1 came before the API listened')
    first.wait_until_listening()
    (etcd,) = first.etcd_pids
    environment = pathlib.Path(f'/proc/{etcd}/environ').read_bytes()
    expect(b'NOTIFY_SOCKET' not in environment, 'etcd can report to the service manager')

    second.init()
    first.stop()
    manager = service_manager(bench, second)
    second.spawn()
    expect(manager.recv(100) == b'READY=1', 'the daemon sent another message')
    second.stop()


def the_daemon_starts_where_copy_on_write_cannot_be_disabled(bench):
    library = bench.directory / 'zoned.so'
    subprocess.run(['cc', '-shared', '-fPIC', '-x', 'c', '-', '-o', library], input=ZONED_BTRFS.encode(), check=True)
    with bench.daemon(environment={'LD_PRELOAD': str(library)}) as daemon:
        expect(daemon.api.request('PUT', '/add/set/file', body=b'content').status == 200, 'an upload fails')
        expect('cannot disable copy-on-write' in ''.join(daemon.log), 'the daemon does not warn')


CHECKS = [
    a_new_server_is_ready_when_it_listens_or_waits_for_others,
    the_daemon_starts_where_copy_on_write_cannot_be_disabled,
]
