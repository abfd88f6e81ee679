"""XFS and Btrfs on loop devices, which can fill up and lose power."""

import contextlib
import ctypes
import os
import shutil
import subprocess

from cluster import MIB
from daemon import InputMissing, expect

CLONE_NEWNS = 0x20000
KINDS = 'xfs', 'btrfs'


def run(*words):
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
    expect(done.returncode == 0, '%s ended with %d: %s', words[0], done.returncode, done.stderr[-3000:])


def require(*words):
    """A command that fails only on a machine that cannot run the check."""
    if not shutil.which(words[0]):
        raise InputMissing(f'{words[0]} is not installed; run Scripts/prerequisites xfsprogs btrfs-progs')
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
    if done.returncode:
        raise InputMissing(f'this machine cannot run {words[0]}: {done.stderr.strip()}')


def volumes(bench, kinds=KINDS):
    """Their mounts and loop devices end with the check's process. Call it before anything else."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS):
        raise InputMissing(f'cannot create a mount namespace: {os.strerror(ctypes.get_errno())}')
    require('mount', '--make-rprivate', '/')
    return [Volume(bench.directory / kind, kind) for kind in kinds]


class Volume:
    def __init__(self, path, kind):
        self.path, self.kind, self._image = path, kind, path.with_suffix('.img')
        path.mkdir()
        with self._image.open('wb') as image:
            image.truncate(400 * MIB)
        require(f'mkfs.{kind}', '-q', self._image)
        require('mount', '-o', 'loop', self._image, path)

    def synchronize(self):
        run('sync', '-f', self.path)

    def shut_down(self):
        """Drops everything that was not synchronized. Btrfs supports that only on recent kernels."""
        require('xfs_io', '-x', '-c', 'shutdown', self.path)

    def remount(self):
        run('umount', self.path)
        run('mount', '-o', 'loop', self._image, self.path)

    def lose_power(self):
        self.shut_down()
        self.remount()

    def commit_metadata(self):
        """On XFS, synchronizing any file commits the sizes and times of all others."""
        with open(self.path / 'unrelated', 'wb') as file:
            os.fsync(file.fileno())

    def fill(self):
        """Returns the file that has taken all free space."""
        with open(self.path / 'filler', 'ab') as file:
            for size in 8 * MIB, MIB, 65536, 4096, 4096:
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)
                self.synchronize()
        return self.path / 'filler'

    def make_boundary(self, path):
        """A directory into which nothing can be renamed, although it is on the same mount."""
        if self.kind == 'btrfs':
            return run('btrfs', 'subvolume', 'create', path)
        path.mkdir()
        return run('xfs_io', '-c', 'chproj 7', '-c', 'chattr +P', path)
