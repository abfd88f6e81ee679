#!/usr/bin/env python3
"""Adds the large import vectors with ingest-cli, in one stream and in eight, and compares the roots with Kubo's.

Usage: stream_vectors.py CLIENT API
"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile

import acclib
import gen_inputs
from import_vectors import COMMON, KUBO, OURS

VECTORS = pathlib.Path(gen_inputs.VECTORS, 'import-published-large.json')
FLAGS = COMMON | KUBO | OURS | {'layout': 'layout'}


def write(node, path):
    if node['type'] == 'file':
        with path.open('wb') as file:
            file.writelines(gen_inputs.pieces(node['data']))
        return
    path.mkdir()
    for name, entry in acclib.entries_of(node):
        write(entry, path / os.fsdecode(name))


def roots(vector, client, api, directory):
    def run(*words):
        environment = {'HOME': directory, 'INGEST_API': api}
        return subprocess.check_output([client, *words], env=environment, text=True).strip()

    write(vector['input'], source := pathlib.Path(directory, 'source'))
    options = {'profile': 'unixfs-v0-2015'} | vector['opts']
    flags = [f'--{FLAGS[name]}' + ('' if value is True else f'={value}') for name, value in options.items()]
    for count in '1', '8':
        yield (root := run('add', '-Q', '--hidden', '--streams', count, *flags, source))
        run('pin', 'rm', '--now', root)


def main(client, api):
    results = []
    for vector in json.loads(VECTORS.read_text())['vectors']:
        with tempfile.TemporaryDirectory() as directory:
            found = list(roots(vector, client, api, directory))
        print(vector['name'], *found)
        results += [root == vector['expect']['cid'] for root in found]
    return acclib.report(results.count(True), results.count(False), 0)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
