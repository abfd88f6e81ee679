"""A program that exits with 0 has stored its files, unless it has discarded them or handled an exception."""
import subprocess
import sys

import fsspec
import pytest

PREAMBLE = '''
import atexit, contextlib, fsspec, io, json, multiprocessing, sys, threading
PATH = sys.argv[1]
NAME = PATH.partition('/')[0]
URL = f'ingestd://{PATH}'
def system(): return fsspec.filesystem('ingestd')
def save(): system().pipe(PATH, b'[1]')
'''

STORED = {
    'exit in a block': "with system().open(PATH, 'wb') as file: file.write(b'[1]'); sys.exit(0)",
    'exit in a wrapper': "with fsspec.open(URL, 'w') as file: file.write('[1]'); sys.exit()",
    'exit in a transaction': 'with system().transaction: save(); sys.exit(0)',
    'generator that is closed at the exit': '''
def write():
    with system().open(PATH, 'w') as file:
        yield file.write('[1]')
writer = write()
next(writer)''',
    'wrapper that is closed at the exit': '''
file = io.TextIOWrapper(system().open(PATH, 'wb', block_size=2), write_through=True)
file.write('[1]')''',
    'exit handler': '''
file = None
atexit.register(lambda: (save(), file.close()))
file = system().open(PATH + '-open', 'wb')''',
    'exit handler that reads': '''
def finish():
    with system().transaction: system().pipe(PATH, system().cat(system().ls(NAME, detail=False)[0]))
atexit.register(finish)
system().pipe(PATH + '-source', b'[1]')''',
    'finalizer that cannot read': '''
class Saver:
    def __del__(self):
        try: self.fs.exists(self.path)
        except RuntimeError: self.fs.pipe(self.path, b'[1]')
saver = Saver()
saver.fs, saver.path = system(), PATH
saver.fs.mkdir(NAME)''',
    'thread that outlives the main one': '''
open('local', 'w').write('[1]')
system()
threading.Thread(target=lambda: (threading.main_thread().join(), system().put('loc*', [PATH]))).start()''',
}

FAILED = {
    'unclosed': "json.dump([1], system().open(PATH, 'w'))",
    'unclosed at the exit': "file = system().open(PATH, 'wb')",
    'closed during an exception': '''
file = system().open(PATH, 'wb')
def read():
    try: return next(iter([]))
    except StopIteration: file.close(); raise
list(iter(read, None))''',
    'refused in a finalizer': "io.TextIOWrapper(system().open(PATH + '/' + 'long' * 2000, 'wb')).write('[1]')",
    'transaction without an end': 'system().start_transaction(); save()',
    'unclosed in a child': '''
child = multiprocessing.get_context('fork').Process(target=lambda: system().open(PATH, 'wb'))
child.start(); child.join(); sys.exit(child.exitcode)''',
}


def run(code, name, directory):
    command = [sys.executable, '-c', PREAMBLE + code, f'{name}/a']
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=300)


@pytest.mark.parametrize('case', STORED)
def test_the_file_is_stored(fs, name, tmp_path, case):
    done = run(STORED[case], name, tmp_path)
    assert (done.returncode, done.stderr) == (0, '')
    assert fs.cat(f'{name}/a') == b'[1]'


@pytest.mark.parametrize('case', FAILED)
def test_the_program_fails(fs, name, tmp_path, case):
    done = run(FAILED[case], name, tmp_path)
    assert done.returncode == 1 and ('was not stored' in done.stderr or 'was not committed' in done.stderr), done.stderr
    assert not fs.exists(name)


def test_an_abandoned_file_is_no_failure(fs, name, tmp_path):
    done = run('''
system().open(PATH, 'w', compression='gzip').discard()
with contextlib.suppress(KeyError), fsspec.open(URL, 'w'): raise KeyError
with contextlib.suppress(SystemExit), system().open(PATH, 'wb'): sys.exit(3)''', name, tmp_path)
    assert (done.returncode, done.stderr) == (0, '') and not fs.exists(name)


@pytest.mark.skipif(fsspec.__version__ == '2025.3.0', reason='it never closes the file, so the program exits with 1')
def test_a_zip_file_system_stores_its_archive(name, tmp_path):
    done = run("archive = fsspec.filesystem('zip', fo=URL, mode='w'); archive.pipe_file('b', b'1'); archive.close()",
               name, tmp_path)
    assert (done.returncode, done.stderr) == (0, '')
    done = run("print(fsspec.filesystem('zip', fo=URL).cat('b'))", name, tmp_path)
    assert done.stdout == "b'1'\n", done.stderr
