"""Test files of other projects, which are not part of this repository (see CONTRIBUTING.md)."""
import os
import pathlib

from daemon import InputMissing

EXTERNAL_FIXTURES = pathlib.Path(
    os.environ.get('INGEST_FIXTURES') or pathlib.Path(__file__).resolve().parents[2].parent / 'shared' / 'fixtures')


def external_fixture(path):
    """The contents of a fixture. Skips the check if the fixtures are not installed."""
    if not EXTERNAL_FIXTURES.is_dir():
        raise InputMissing(f'no external fixtures in {EXTERNAL_FIXTURES}; set INGEST_FIXTURES')
    return (EXTERNAL_FIXTURES / path).read_bytes()
