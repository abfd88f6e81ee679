"""Turns the daemon's error responses into Python's exceptions."""

import errno
import json
from typing import Any


class UnavailableError(ConnectionError):
    """No server could handle a request. If it was a write, it has been applied either completely or not at all."""


class VersionConflictError(OSError):
    """Others have changed the written paths, or the newest version is not that of `if_version`. Nothing was stored."""


class VersionNotFoundError(OSError):
    """A version does not exist, or a dataset no longer does, or the token may not read it.

    It is no `FileNotFoundError`, because libraries take that for an empty chunk or directory.
    """


class LinkError(OSError):
    """A symbolic link does not lead to an entry of its dataset, or a change would have to follow one."""


# Only a path that is absent from a readable version is ENOENT.
_NUMBERS = {
    'not-found': errno.ENOENT,
    'draft-not-found': errno.ESTALE,
    'unauthorized': errno.EACCES,
    'forbidden': errno.EACCES,
    'quota-exceeded': errno.EDQUOT,
    'no-space': errno.ENOSPC,
    'read-only': errno.EROFS,
    'bad-parameter': errno.EINVAL,
    'bad-path': errno.EINVAL,
    'ambiguous-reference': errno.EINVAL,
}
_TRANSIENT_STATUSES = {408, 429, 502, 503, 504}


def from_response(status: int, body: bytes) -> OSError:
    """The exception for an error response, which a proxy may have written."""
    try:
        problem = json.loads(body)
        message, code = problem['message'], problem['type'].removeprefix('urn:ingestd:error:')
    except (ValueError, KeyError, TypeError):
        problem, message, code = {}, f'HTTP status {status}: {body[:200].decode(errors="replace")!r}', ''
    error: OSError
    if code in _NUMBERS:
        error = OSError(_NUMBERS[code], message)
    elif code in ('pin-not-found', 'bad-cid'):
        error = VersionNotFoundError(errno.ESTALE, message)
    elif code == 'path-unknown':
        error = OSError(errno.EIO, f'{message}; check that api or INGEST_API has no path besides the prefix of a proxy')
    elif code == 'version-conflict':
        error = VersionConflictError(message)
    elif code == 'commit-conflict':
        error = VersionConflictError(message)
        error.add_note('The draft is discarded. Repeat the writes, or use `with fs.transaction(overwrite=True):`.')
    elif code == 'type-conflict':
        # Both directions have this code.
        error = OSError(errno.EISDIR if 'needs a file' in message else errno.ENOTDIR, message)
    elif status in _TRANSIENT_STATUSES or code == 'body-cut':
        error = UnavailableError(message)
    else:
        error = OSError(errno.EIO, message)
    vars(error)['problem'] = problem
    return error


def problem_of(error: BaseException) -> dict[str, Any]:
    """The daemon's description of an error. It is empty for a local one."""
    return vars(error).get('problem', {})


def code_of(error: BaseException) -> str:
    """The daemon's code of an error, such as `not-found`."""
    return problem_of(error).get('type', '').removeprefix('urn:ingestd:error:')
