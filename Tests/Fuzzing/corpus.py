#!/usr/bin/env python3
"""The corpus of a fuzz target is Corpus/TARGET.txt: one input per line in Base64, sorted and without duplicates.

  corpus.py unpack TARGET DIRECTORY   write each input to a file, as libFuzzer expects
  corpus.py add TARGET PATH...        add files, or the files in directories, to the corpus
"""
import base64
import hashlib
import pathlib
import sys
from collections.abc import Iterable

FOLDER = pathlib.Path(__file__).resolve().with_name('Corpus')


def read(target: str) -> list[bytes]:
    return [base64.b64decode(line, validate=True) for line in (FOLDER / f'{target}.txt').read_bytes().splitlines()]


def add(target: str, inputs: Iterable[bytes]) -> None:
    path = FOLDER / f'{target}.txt'
    known = read(target) if path.exists() else []
    lines = {base64.b64encode(content) + b'\n' for content in [*known, *inputs] if content}
    path.write_bytes(b''.join(sorted(lines)))


def main() -> None:
    match sys.argv[1:]:
        case ['unpack', target, directory]:
            pathlib.Path(directory).mkdir(parents=True, exist_ok=True)
            for content in read(target):
                pathlib.Path(directory, hashlib.sha1(content).hexdigest()).write_bytes(content)
        case ['add', target, *names] if names:
            paths = map(pathlib.Path, names)
            add(target, [file.read_bytes() for path in paths for file in (path.iterdir() if path.is_dir() else [path])])
        case _:
            sys.exit(__doc__)


if __name__ == '__main__':
    main()
