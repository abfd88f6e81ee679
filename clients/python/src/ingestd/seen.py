"""Tells a dataset that has vanished from one that has yet to be created.

The service gives the same response for both. But libraries take a missing file for an empty chunk, so only the second
may raise `FileNotFoundError`.
"""

import errno
import re

from .errors import VersionNotFoundError, problem_of
from .settings import Account

_names: dict[Account, set[str]] = {}


class SeenDatasets:
    """The datasets of which an account has read or written a version in this process."""

    def __init__(self, account: Account) -> None:
        self.names = _names.setdefault(account, set())

    def containing(self, path: str) -> str | None:
        """The longest name with which a path begins."""
        prefixes = [path[: match.start()] for match in re.finditer(r'[/@]|\Z', path)]
        return next((prefix for prefix in reversed(prefixes) if prefix in self.names), None)

    def require_none_vanished(self, path: str, dataset: str, has_version: bool) -> None:
        """Checks the dataset in which the service has located a path."""
        name = self.containing(path)
        if name and (len(name) > len(dataset) or name == dataset and not has_version):
            raise _vanished(name, path)

    def explain(self, path: str, error: VersionNotFoundError) -> OSError:
        """The error for a path that the service cannot resolve."""
        message = problem_of(error).get('message', '')
        if re.match(r'[^/]+@(?!latest(/|\Z))', path) or re.search(r' has no version (\d|with)', message):
            return VersionNotFoundError(errno.ESTALE, message, path)
        if name := self.containing(path):
            return _vanished(name, path)
        return FileNotFoundError(errno.ENOENT, message, path)


def _vanished(name: str, path: str) -> VersionNotFoundError:
    top = f'{name}@latest' if '/' in name or '@' in name else name
    message = (
        f"the dataset '{name}' was removed or renamed, or the token may no longer read it; "
        f'to create it again, call mkdir({top!r})'
    )
    return VersionNotFoundError(errno.ESTALE, message, path)
