"""One seed of the property test: a source is deleted only for a good copy, and the newest content wins."""

import contextlib
import ctypes
import itertools
import json
import mmap
import os
import random
import shutil
import signal
import threading
import time

from client import DONE, LOCAL, PARTIAL, REFUSED, VERIFICATION_FAILED, Client
from daemon import expect
from feeds.sources import files_in
from feeds.writers import Writer


def stored_files(bench, client, reference):
    shutil.rmtree(folder := bench.directory / 'stored', ignore_errors=True)
    client.run('get', reference, '-o', folder, status=(DONE, LOCAL, REFUSED, VERIFICATION_FAILED))
    return files_in(folder)


@contextlib.contextmanager
def mapping_without_descriptor(path, size):
    """Yields the address of a shared mapping. Python's own would keep a descriptor open."""
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    libc.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int, ctypes.c_int, ctypes.c_long]
    libc.munmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t]
    with open(path, 'w+b') as file:
        file.truncate(size)
        address = libc.mmap(None, size, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, file.fileno(), 0)
    try:
        yield address
    finally:
        libc.munmap(address, size)


class Trial:
    """Runs `put --remove-source` through one hazard, which must leave the folder empty, and then beside writers."""

    def __init__(self, bench, daemon, source, seed):
        self._bench, self._daemon, self._source, self._seed = bench, daemon, source, seed
        self._random, self._client = random.Random(seed), Client(bench, daemon.api)
        # With --overwrite, a file whose name was reused is in an earlier version.
        self._options = ['--overwrite'] if seed % 3 == 0 else []
        self._name = None

    def run(self):
        hazards = [self._corrupt_the_stored_copy, self._overtake_a_run, self._write_through_a_mapping]
        hazard = self._random.choice(hazards + [self._fill_the_disk] * 3 * self._source.is_small)
        self._name = f'hazard-{self._seed}'
        hazard()
        self._name = f'feed-{self._seed}'
        self._race_with_writers()

    def _start(self, *options, age=None):
        age = self._source.options if age is None else age
        return self._client.start('put', '--remove-source', *age, *options, self._source.folder, self._name)

    def _deliver(self, name, content):
        """Replaces a file in one step, with one that is finished."""
        (staged := self._source.written.parent / 'staged').write_bytes(content)
        self._source.settle(staged)
        staged.replace(self._source.written / name)

    def _expect_moved(self, files, problem, *options):
        notes = self._start(*options).end((DONE, PARTIAL))[1]
        left, stored = files_in(self._source.written), stored_files(self._bench, self._client, self._name)
        lost = [name for name, content in files.items() if content not in (left.get(name), stored.get(name))]
        expect(not lost, '%s: neither the source nor the newest version has %s', problem, lost[:5])
        expect(not left, '%s: %d files stay at the source: %s', problem, len(left), notes[-500:])

    @contextlib.contextmanager
    def _hung_daemon(self):
        self._daemon.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self._daemon.process.send_signal(signal.SIGCONT)

    def _corrupt_the_stored_copy(self):
        # A put of less than 1 MiB never has a base.
        files = {'scan': self._random.randbytes(self._random.choice([100_000, 1_100_000, 1_100_000]))}
        self._deliver('scan', files['scan'])
        earlier = set(self._daemon.shard_paths)
        self._client.run('put', self._source.folder, self._name)
        for path in set(self._daemon.shard_paths) - earlier:
            if (offset := path.read_bytes().find(files['scan'][5000:5064])) >= 0:
                with open(path, 'r+b') as shard:
                    shard.seek(offset)
                    shard.write(bytes(64))
                break
        else:
            expect(False, 'no shard has the file')
        # With another file, the new shard is not the one that is corrupt.
        if self._random.random() < 0.5:
            files['later'] = self._random.randbytes(1000)
            self._deliver('later', files['later'])
        self._expect_moved(files, 'a corrupt copy', *self._options)

    def _overtake_a_run(self):
        if self._random.random() < 0.5:
            self._deliver('model', b'first')
            self._start().end()
        self._deliver('model', self._random.randbytes(200_000))
        runs = [self._start('--overwrite', '--limit-upload', '128KiB')]
        time.sleep(self._random.uniform(0.1, 0.9))
        newest = {'model': self._random.randbytes(self._random.choice([1000, 200_000]))}
        with self._hung_daemon() if self._random.random() < 0.3 else contextlib.nullcontext():
            self._deliver('model', newest['model'])
            runs.append(self._start('--overwrite'))
            time.sleep(self._random.uniform(0, 0.5))
        for run in runs:
            run.end((DONE, PARTIAL))
        self._expect_moved(newest, 'overlapping runs', '--overwrite')

    def _write_through_a_mapping(self):
        with mapping_without_descriptor(path := self._source.written / 'result', 8) as address:
            ctypes.memmove(address, b'head', 4)
            self._start(age=self._source.options_for_mappings).end((DONE, PARTIAL))
            ctypes.memmove(address + 4, b'tail', 4)
        expect(path.exists(), 'a file is deleted while it is mapped for writing')
        self._source.settle(path)
        self._expect_moved({'result': b'headtail'}, 'a mapped file')

    def _fill_the_disk(self):
        for size in 300_000, 1000, 0:
            with contextlib.suppress(OSError):
                for number in itertools.count():
                    (self._source.written / f'scan-{size}-{number}').write_bytes(self._random.randbytes(size))
        self._expect_moved(files_in(self._source.written), 'a full disk')

    def _race_with_writers(self):
        (self._source.written / 'sub').mkdir()
        writers = [Writer(self._source.written, f'{self._seed}-{number}') for number in range(3)]
        threads = [threading.Thread(target=writer.run) for writer in writers]
        records = []
        for thread in threads:
            thread.start()
        try:
            for number in range(3):
                records.append(b'finished %d' % number)
                self._deliver(f'finished-{number}', records[-1])
                self._interrupt([self._start(*self._options), self._start(*self._options)])
        finally:
            for writer, thread in zip(writers, threads, strict=True):
                writer.stop()
                thread.join()
        for writer in writers:
            expect(not writer.error, 'a writer has failed: %s', writer.error)
            records += writer.records
        self._source.settle(*self._source.written.rglob('*'))
        self._start(*self._options).end((DONE, PARTIAL))
        self._expect_nothing_lost(records)

    def _interrupt(self, commands):
        fault = self._random.choice(['none', 'client', 'client', 'removal', 'removal', 'daemon', 'hang'])
        if fault == 'removal':
            while commands[0].process.poll() is None and not self._is_removing():
                time.sleep(0.002)
        time.sleep(self._random.uniform(0, 0.12 if fault == 'removal' else 0.5))
        if fault == 'daemon':
            self._daemon.kill()
            self._daemon.start(f'127.0.0.1:{self._daemon.api.port}')
        elif fault == 'hang':
            with self._hung_daemon():
                time.sleep(self._random.uniform(0, 2.5))
                commands[0].process.kill()
                commands.append(self._start(*self._options))
        elif fault != 'none':
            commands[0].process.kill()
        for command in commands:
            _, error = command.process.communicate()
            expect(command.process.returncode >= 0 or command.process.returncode == -9, 'a crash: %s', error)

    def _is_removing(self):
        return any(name.startswith('.ingest-cli-removing') for name in os.listdir(self._source.written))

    def _expect_nothing_lost(self, records):
        left, stored = files_in(self._source.written), stored_files(self._bench, self._client, self._name)
        contents = [*left.values(), *stored.values()]
        if self._options:
            lines = self._daemon.api.request('GET', f'/catalog/{self._name}/versions').body.splitlines()
            for number in [json.loads(line)['version'] for line in lines][1:]:
                contents += stored_files(self._bench, self._client, f'{self._name}@{number}').values()
        found = {line for content in contents for line in content.splitlines()}
        expect(not (lost := [record for record in records if record not in found]), 'lost: %s', lost[:5])
        expect(
            all(stored.get(path, content) != content for path, content in left.items()),
            'files without a conflict are still at the source: %s',
            sorted(left),
        )
        expect(not self._options or not left, '--overwrite has left %s', sorted(left))
