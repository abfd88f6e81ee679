"""The calls that write through a private draft, and a way to cause a fault before each of their requests."""
import itertools
import random
from unittest import mock

from ingestd import connection, uploads


def pipe_several(fs, folder, files, local):
    fs.pipe({f'{folder}/{path}': content for path, content in files.items()})


def put_recursively(fs, folder, files, local):
    for path, content in files.items():
        (local / path).write_bytes(content)
    fs.put(f'{local}/', f'{folder}/', recursive=True)


def create_exclusively(fs, folder, files, local):
    del files['large']
    fs.pipe_file(f'{folder}/small', files['small'], mode='create')


def edit_in_a_transaction(fs, folder, files, local):
    with fs.transaction:
        fs.pipe(f'{folder}/moved', files['small'])
        fs.mv(f'{folder}/moved', f'{folder}/small')
        with fs.open(f'{folder}/large', 'wb', block_size=1500) as file:
            file.write(files['large'])


CALLS = [pipe_several, put_recursively, create_exclusively, edit_in_a_transaction]


def interrupt_each_request(call, fs, datasets, local, fault, recover=lambda: None):
    """Repeats a call with the fault before its first request, its second one and so on, and finally without it.

    Each call takes the next of `datasets`. After a success, all its files must be readable. After an error, none may
    exist. Returns which calls have succeeded.
    """
    attempt, outcomes = connection.Connection.attempt, []
    for position, dataset in enumerate(datasets):
        requests, folder = itertools.count(), f'{dataset}/{position}'
        files = {'small': random.randbytes(500), 'large': random.randbytes(2000)}

        async def fault_and_attempt(*arguments):
            if next(requests) == position:
                fault()
            return await attempt(*arguments)

        # One file is a single request, and the other one a resumable upload.
        with mock.patch.object(uploads, 'REQUEST_BYTES', 1000), \
                mock.patch.object(connection.Connection, 'attempt', fault_and_attempt):
            try:
                call(fs, folder, files, local)
            except OSError:
                files = {}
        outcomes.append(bool(files))
        stored = {path.removeprefix(f'{folder}/'): fs.cat(path) for path in fs.find(folder)}
        assert stored == files, f'with the fault before request {position}'
        recover()
        if next(requests) <= position:
            return outcomes
