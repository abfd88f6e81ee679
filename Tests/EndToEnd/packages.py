"""Pinned third-party tools, installed once into a cache that concurrent checks share."""
import fcntl
import os
import pathlib
import shutil
import subprocess
import sys

from daemon import CheckSkipped, expect

CACHE = pathlib.Path(os.environ.get('XDG_CACHE_HOME') or pathlib.Path.home() / '.cache') / 'ingestd-tests'


def install(*requirements):
    """Returns the interpreter of a virtual environment with these PyPI packages, each given as `name==version`."""
    expect(all('==' in requirement for requirement in requirements), 'pin a version for each of %s', requirements)
    directory = CACHE / '+'.join([sys.implementation.cache_tag, *sorted(requirements)]).replace('==', '-')
    python = directory / 'bin' / 'python'
    create_once(directory, [sys.executable, '-m', 'venv', directory], [python, '-m', 'pip', 'install', *requirements])
    return python


def conda_program(package, program):
    """Returns the path of a program from a conda-forge package, given as `name=version`."""
    if not shutil.which('micromamba'):
        raise CheckSkipped(f'micromamba is required to install {package}')
    directory = CACHE / package.replace('=', '-')
    create_once(directory, ['micromamba', 'create', '-y', '-q', '-p', directory, '-c', 'conda-forge', package])
    return directory / 'bin' / program


def create_once(directory, *commands):
    CACHE.mkdir(parents=True, exist_ok=True)
    marker = directory / '.complete'
    with open(f'{directory}.lock', 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if marker.exists():
            return
        if directory.exists():
            # An earlier installation was interrupted.
            shutil.rmtree(directory)
        for command in commands:
            done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
            expect(done.returncode == 0, '%s: %s', ' '.join(map(str, command)), done.stdout + done.stderr)
        marker.touch()
