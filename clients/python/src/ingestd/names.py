"""Paths as text. Bytes that are not UTF-8 are lone surrogates, as in `os.fsdecode`."""

import errno
import urllib.parse
from collections.abc import Iterator


def join(parent: str, path: str) -> str:
    """Either can be empty."""
    return f'{parent}/{path}' if parent and path else parent or path


def basename(path: str) -> str:
    """The last name of a path."""
    return path.rpartition('/')[2]


def ancestors(path: str) -> Iterator[str]:
    """The directories that contain a path, innermost first. The last one is empty."""
    while path:
        path = path.rpartition('/')[0]
        yield path


def is_within(path: str, top: str) -> bool:
    """Whether `path` is `top` or below it."""
    return not top or f'{path}/'.startswith(f'{top.rstrip("/")}/')


def quote(path: str, safe: str = '/') -> str:
    """Percent-encodes the exact bytes of a path."""
    return urllib.parse.quote(path, safe, errors='surrogateescape')


def unquote(text: str) -> str:
    """The inverse of `quote`."""
    return urllib.parse.unquote(text, errors='surrogateescape')


def is_utf8(path: str) -> bool:
    """The service takes other paths in a URL's path and in a form, but not as a parameter."""
    return path.isascii() or not any('\ud800' <= character <= '\udfff' for character in path)


def require_utf8(path: str) -> str:
    """For a path that becomes a parameter."""
    if not is_utf8(path):
        message = 'this call needs a UTF-8 path; apply it to a parent directory, or copy the file to another name'
        raise OSError(errno.EILSEQ, message, path)
    return path


def split_utf8(path: str) -> tuple[str, str]:
    """The leading names that are UTF-8, which include that of the dataset, and the rest."""
    if is_utf8(path):
        return path, ''
    head = next(parent for parent in ancestors(path) if is_utf8(parent))
    if not head:
        raise OSError(errno.EILSEQ, 'the name of a dataset must be UTF-8', path)
    return head, path[len(head) + 1 :]
