"""An independent reader of the file `journal`, as RFC 0031 describes it. It does not verify checksums."""

import struct

BLOCK = 4096
HEAD = struct.Struct('<6sBBQII')
# In a debug build, these leave the journal and the state unsynced until the daemon stops.
NO_CHECKPOINTS = {'INGESTD_LIMIT_CHECKPOINT_SECONDS': '3600', 'INGESTD_LIMIT_STATE_SYNC_SECONDS': '3600'}


def entries(directory):
    """{name: the latest contents, or None after a removal}"""
    path = directory / 'journal'
    data, offset, epochs, found = path.read_bytes() if path.exists() else b'', 0, set(), {}
    while offset + BLOCK <= len(data):
        magic, _, kind, epoch, name_size, size = HEAD.unpack_from(data, offset)
        epochs.add(epoch)
        if magic != b'ingwal' or len(epochs) > 1:
            break
        start = offset + HEAD.size + name_size
        found[data[offset + HEAD.size : start].decode()] = data[start : start + size] if kind else None
        offset = -(-(start + size + 8) // BLOCK) * BLOCK
    return found


def ordinary_files(directory, *folders):
    """{name: contents}"""
    return {
        f'{folder}/{path.name}': path.read_bytes() for folder in folders for path in directory.glob(f'{folder}/*.car')
    }


def replayed_files(directory, *folders):
    """The ordinary files as a replay would leave them."""
    files = ordinary_files(directory, *folders) | entries(directory)
    return {name: data for name, data in files.items() if data is not None and name.partition('/')[0] in folders}
