"""Content to upload. Each source can be read again from any offset, so a retry never sends only its remainder."""

import errno
import os
import stat
import uuid
from collections.abc import AsyncIterator, Mapping
from typing import Protocol

from .names import quote

_CHUNK_BYTES = 1 << 20

Chunks = AsyncIterator[bytes | memoryview]


class Source(Protocol):
    """Content with a known size."""

    size: int

    def chunks(self, start: int) -> Chunks:
        """The bytes from `start` to the end."""


class Memory:
    """Bytes, or any other contiguous buffer."""

    def __init__(self, data: bytes | bytearray | memoryview) -> None:
        self._data = bytes_of(data)
        self.size = len(self._data)

    async def chunks(self, start: int) -> Chunks:
        for offset in range(start, self.size, _CHUNK_BYTES):
            yield self._data[offset : offset + _CHUNK_BYTES]


class Symlink(Memory):
    """The target of a symbolic link. Only a form can store it."""


class LocalFile:
    """A regular file. Reading fails if it has changed, because the upload would mix two contents."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._status = os.stat(path)
        self.size = self._status.st_size
        if not stat.S_ISREG(self._status.st_mode):
            raise OSError(errno.EINVAL, "not a regular file; copy a stream into open(path, 'wb')", path)

    async def chunks(self, start: int) -> Chunks:
        with open(self._path, 'rb') as file:
            file.seek(start)
            for offset in range(start, self.size, _CHUNK_BYTES):
                count = min(_CHUNK_BYTES, self.size - offset)
                chunk = file.read(count)
                now = os.fstat(file.fileno())
                if len(chunk) < count or (now.st_size, now.st_mtime_ns) != (self.size, self._status.st_mtime_ns):
                    raise OSError(errno.ESTALE, 'the file changed during its upload; upload it again', self._path)
                yield chunk


class Form:
    """A multipart form of files by their paths, in which `None` is a directory. The top one has no path."""

    def __init__(self, files: Mapping[str, Source | None]) -> None:
        boundary = uuid.uuid4().hex
        self.content_type = f'multipart/form-data; boundary={boundary}'
        self._parts: list[Source] = []
        for path, source in files.items():
            kind = 'x-directory' if source is None else 'symlink' if isinstance(source, Symlink) else 'octet-stream'
            head = (
                f'--{boundary}\r\n'
                f'Content-Disposition: form-data; name="file"; filename="{quote(path or ".")}"\r\n'
                f'Content-Type: application/{kind}\r\n\r\n'
            )
            self._parts += [Memory(head.encode()), source or Memory(b''), Memory(b'\r\n')]
        self._parts.append(Memory(f'--{boundary}--\r\n'.encode()))
        self.size = sum(part.size for part in self._parts)

    async def chunks(self, start: int) -> Chunks:
        for part in self._parts:
            async for chunk in part.chunks(start):
                yield chunk
            start = max(0, start - part.size)


def bytes_of(data: bytes | bytearray | memoryview) -> memoryview:
    """A flat view of a buffer, such as a NumPy array."""
    view = memoryview(data)
    return view.cast('B') if view.c_contiguous and view.nbytes else memoryview(view.tobytes())
