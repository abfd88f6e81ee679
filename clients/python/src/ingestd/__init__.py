"""An fsspec file system for the datasets of ingestd, with the protocol `ingestd://`."""

from .errors import UnavailableError, VersionConflictError
from .filesystem import IngestdFileSystem, Version
from .transaction import Transaction

__all__ = ['IngestdFileSystem', 'Transaction', 'UnavailableError', 'Version', 'VersionConflictError']
