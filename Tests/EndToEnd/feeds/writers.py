"""A program that writes into a folder which `put --remove-source` is emptying."""
import contextlib
import os
import random
import threading


class Writer:
    """Appends unique lines under a few names, and never destroys one itself."""

    def __init__(self, folder, name):
        self.records, self.error = [], None
        self._folder, self._name, self._random = folder, name, random.Random(name)
        self._stopped = threading.Event()

    def stop(self):
        self._stopped.set()

    def run(self):
        try:
            while not self._pause(0.15):
                self._random.choice([self._append, self._append, self._hold, self._publish, self._rename])()
        except OSError as error:
            self.error = error

    def _pause(self, longest):
        return self._stopped.wait(self._random.uniform(0, longest))

    def _reused_path(self):
        return self._folder / self._random.choice(['.', 'sub']) / f'{self._name}-log{self._random.randrange(3)}'

    def _new_path(self):
        return self._folder / f'{self._name}-scan{self._random.getrandbits(48)}'

    def _write(self, file):
        record = f'{self._name} {len(self.records)}'.encode()
        file.write(record + b'\n')
        self.records.append(record)

    def _append(self, path=None):
        with open(path or self._reused_path(), 'ab', buffering=0) as file:
            self._write(file)

    def _hold(self):
        with open(self._random.choice([self._reused_path, self._new_path])(), 'ab', buffering=0) as file:
            self._write(file)
            self._pause(0.8)
            self._write(file)

    def _publish(self):
        self._append(temporary := self._new_path())
        self._pause(0.1)
        self._rename(temporary)

    def _rename(self, path=None):
        # The file may already be in the dataset.
        with contextlib.suppress(FileNotFoundError):
            os.rename(path or self._reused_path(), self._new_path())
