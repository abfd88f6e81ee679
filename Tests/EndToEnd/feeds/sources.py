"""The file systems on which a feed's folder can be. Each is a context manager that yields a `Source`."""

import contextlib
import dataclasses
import os
import pathlib
import shutil
import subprocess
import time

from daemon import CheckSkipped, InputMissing, eventually

HOUR = 3600


@dataclasses.dataclass
class Source:
    # Where the writers see the folder, and where the client does.
    written: pathlib.Path
    folder: pathlib.Path
    # The options with which a run is safe beside writers that keep their files open, or only mapped.
    options: tuple = ('--min-age', '0')
    options_for_mappings: tuple = ('--min-age', '0')
    is_share: bool = False
    is_small: bool = False

    def settle(self, *paths):
        """Makes finished files old enough for `options`."""
        for path in paths if self.is_share else ():
            past = time.time_ns() - 2 * HOUR * 10**9
            os.utime(path, ns=(past, past))


def files_in(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob('*') if path.is_file()}


def _make_directories(parent, *names):
    for name in names:
        (parent / name).mkdir(parents=True)
    return [parent / name for name in names]


@contextlib.contextmanager
def _mounted(path, *arguments):
    done = subprocess.run(['mount', *arguments, path], capture_output=True, text=True, check=False)
    if done.returncode:
        raise InputMissing(f'cannot mount {path.name}: {done.stderr.strip()}')
    try:
        yield
    finally:
        subprocess.run(['umount', '--lazy', path], check=True)


@contextlib.contextmanager
def local(directory):
    [folder] = _make_directories(directory, 'incoming')
    yield Source(folder, folder)


@contextlib.contextmanager
def overlay(directory):
    """The root of a container. A lease misses a mapping there, so only a run without an age is safe beside one."""
    lower, upper, work, top = _make_directories(directory, 'lower', 'upper', 'work', 'overlay')
    with _mounted(top, '-t', 'overlay', '-o', f'lowerdir={lower},upperdir={upper},workdir={work}', 'overlay'):
        [folder] = _make_directories(top, 'incoming')
        yield Source(folder, folder, options_for_mappings=())


@contextlib.contextmanager
def small_disk(directory):
    """On ext4, a rename needs a free block once the directory's own are full."""
    [top], image = _make_directories(directory, 'disk'), directory / 'image'
    image.write_bytes(bytes(2 << 20))
    subprocess.run(['mkfs.ext4', '-q', '-m0', '-b1024', '-N400', '-O^has_journal', image], check=True)
    with _mounted(top, '-o', 'loop', image):
        [folder] = _make_directories(top, 'incoming')
        yield Source(folder, folder, is_small=True)


@contextlib.contextmanager
def share(directory, seconds_ahead, is_full=False):
    """The writers are on the server, so only the age protects their files."""
    if os.geteuid() or not os.access('/dev/fuse', os.W_OK):
        raise InputMissing('cannot mount a share: that needs root and FUSE')
    served, folder = _make_directories(directory, 'served', 'incoming')
    options = [str(seconds_ahead), 'full'] if is_full else [str(seconds_ahead)]
    server = subprocess.Popen([_share_program(directory.parent), served, folder, *options])
    try:
        eventually(lambda: os.path.ismount(folder), 'the share is not mounted')
        yield Source(served, folder, ('--min-age', '1h'), ('--min-age', '1h'), is_share=True)
    finally:
        # It unmounts when it is terminated.
        server.terminate()
        server.wait()


def _share_program(directory):
    if not (program := directory / 'skewed_share').exists():
        found = subprocess.run(['pkg-config', '--cflags', '--libs', 'fuse3'], capture_output=True, text=True)
        if found.returncode or not shutil.which('cc'):
            raise CheckSkipped('cannot build the share; run Scripts/prerequisites gcc libfuse3-dev')
        source = pathlib.Path(__file__).with_name('skewed_share.c')
        subprocess.run(['cc', source, '-o', program, *found.stdout.split()], check=True)
    return program
