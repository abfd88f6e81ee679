"""The fixture of three servers with default settings from release 0.10.0 on, whose automatic redundancy is 4+2.

It has the datasets of `single_replicas`, and shards with several rows, with another code and with compression.
"""

from daemon import expect
from datasets.checks_edits import put
from forms import random_bytes
from releases import single_replicas
from trees import read_tree


def _rows(name):
    """About 3 MB, which is more than a row of 6+3. The files differ, yet they take little space in the archive."""
    return {f'{name}-{number}': f'{name} {number};'.encode() * 33_000 for number in range(13)}


# {dataset: (its files, its options, the code of its largest shard)}
DATASETS = {
    'rows': (_rows('rows'), {}, '4+2'),
    'wide': (_rows('wide'), {'erasure': '6+3'}, '6+3'),
    # A shard that compresses to less than 64 KiB would be replicated.
    'compressed': ({'text': random_bytes('compressed', 70_000) + b'text\n' * 100_000}, {'compress': True}, '4+2'),
}


def store(daemon):
    """Returns the roots."""
    roots = single_replicas.store(daemon)
    for name, (files, options, _) in DATASETS.items():
        roots[name] = put(daemon.api, files, name=name, target='/', **options).root
    expect_codes(daemon)
    return roots


def expect_codes(daemon):
    for name, (_, options, code) in DATASETS.items():
        shards = daemon.api.get_json(f'/shards/{name}')['shards']
        forms = [(shard.get('erasure'), 'compressed_bytes' in shard) for shard in shards]
        expect((code, 'compress' in options) in forms, '%s has the shards %s', name, shards)


def expect_reads(daemon, roots):
    single_replicas.expect_reads(daemon, roots)
    for name, (files, _, _) in DATASETS.items():
        expect(read_tree(daemon.api, roots[name]) == files, '%s has other files than it had', name)
