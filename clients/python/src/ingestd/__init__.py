"""An fsspec file system for the datasets of ingestd, with the protocol `ingestd://`."""

from .errors import LinkError, UnavailableError, VersionConflictError, VersionNotFoundError
from .filesystem import IngestdFileSystem, Version
from .transaction import Transaction

__all__ = [
    'IngestdFileSystem',
    'LinkError',
    'Transaction',
    'UnavailableError',
    'Version',
    'VersionConflictError',
    'VersionNotFoundError',
]
