"""How the processes of one machine report that they have created the draft of their transaction."""

import json
import os
import tempfile

# The name of a dataset, and the ID of the draft in it.
Record = tuple[str, int]


class Journal:
    """A file that exists until the transaction ends. Afterwards, or on another machine, its methods raise `OSError`."""

    def __init__(self, path: str) -> None:
        self.path = path

    @classmethod
    def create(cls) -> 'Journal':
        """An empty one, which only this user can access."""
        descriptor, path = tempfile.mkstemp(prefix='ingestd-transaction-')
        os.close(descriptor)
        return cls(path)

    def append(self, record: Record) -> None:
        """If this returns, `close` will return the record."""
        with open(os.open(self.path, os.O_WRONLY | os.O_APPEND), 'w') as file:
            file.write(f'{json.dumps(record)}\n')
        os.stat(self.path)

    def read(self) -> list[Record]:
        """Omits a record that is being appended."""
        with open(self.path) as file:
            return [tuple(json.loads(line)) for line in file if line.endswith('\n')]

    def close(self) -> list[Record]:
        """Deletes the file, and returns its final records."""
        closed = Journal(f'{self.path}.closed')
        os.rename(self.path, closed.path)
        records = closed.read()
        os.remove(closed.path)
        return records
