"""The token file and the CA file, which are read as `ingest-cli` reads them, and again after each change."""

import codecs
import functools
import os
import re
import ssl
import stat
from collections.abc import Callable
from typing import Generic, TypeVar

Value = TypeVar('Value')

# Copy and paste adds the last two.
_BLANK = r'[\s\u200b\ufeff]+'


class WatchedFile(Generic[Value]):
    """The parsed content of a file that an operator may replace. A pipe is read only once."""

    def __init__(self, path: str, description: str, parse: Callable[[list[str]], Value]) -> None:
        self._path = path
        self._description = description
        self._parse = parse
        self._loaded: tuple[object, Value] | None = None

    def load(self) -> Value:
        """The current content. It raises if the file is unreadable or invalid."""
        try:
            status = os.stat(self._path)
            stamp = (
                status.st_dev,
                status.st_ino,
                stat.S_ISREG(status.st_mode) and (status.st_size, status.st_ctime_ns),
            )
            if not self._loaded or self._loaded[0] != stamp:
                with open(self._path, 'rb') as file:
                    self._loaded = stamp, self._parse(_lines(file.read()))
        except (OSError, ValueError) as error:
            # Callers would take a FileNotFoundError for a missing path in a dataset.
            reason = isinstance(error, OSError) and error.strerror or error
            raise OSError(f'cannot use the {self._description} {self._path}: {reason}') from None
        return self._loaded[1]

    def current(self) -> Value:
        """Like `load`, but keeps the previous content while the file is being replaced."""
        try:
            return self.load()
        except OSError:
            if not self._loaded:
                raise
            return self._loaded[1]


@functools.cache
def token_file(path: str) -> WatchedFile[str]:
    """All instances share it, because it can be a pipe."""
    return WatchedFile(path, 'token file', _token)


@functools.cache
def ca_file(path: str) -> WatchedFile[ssl.SSLContext]:
    """All instances share it, and thus their connections."""
    return WatchedFile(path, 'CA file', _authorities)


@functools.cache
def system_authorities(file: str | None, directory: str | None) -> ssl.SSLContext:
    """The arguments are OpenSSL's environment variables, which it reads itself."""
    return ssl.create_default_context()


def trimmed(text: str) -> str:
    """Removes the whitespace around a value."""
    return re.sub(f'^{_BLANK}|{_BLANK}$', '', text)


def is_token(text: str) -> bool:
    """Whether a text is one word."""
    return re.fullmatch(r'[^\x00-\x20\x7f]+', text) is not None


def _token(lines: list[str]) -> str:
    """Its errors never quote the file, because that is a secret."""
    lines = [line for line in lines if not line.startswith('#')]
    if not lines:
        raise ValueError('it contains no token')
    if len(lines) > 1 or not is_token(lines[0]):
        raise ValueError('it must contain exactly one token, without scopes or other text')
    return lines[0]


def _authorities(lines: list[str]) -> ssl.SSLContext:
    # Bundles name their authorities in comments, and `cadata` must be ASCII.
    text = ''.join(f'{line}\n' for line in lines if line.isascii())
    if '-----BEGIN' not in text:
        raise ValueError('it contains no PEM certificate')
    return ssl.create_default_context(cadata=text)


def _lines(content: bytes) -> list[str]:
    """The lines that are not blank."""
    is_utf16 = content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    text = content.decode('utf-16') if is_utf16 else content.decode(errors='replace')
    if '\0' in text:
        raise ValueError('it contains a NUL byte; save the file as UTF-8 text')
    return [line for line in map(trimmed, re.split('[\r\n]', text)) if line]
