"""Kubo itself, as a client and as the one who knows the CIDs: `ipfs` of conda-forge, where it is not installed."""
import os
import shutil
import subprocess

from archives import read_carv1
from catalog import mark
from cli.checks_client import make_tree
from daemon import expect
from forms import random_bytes
from packages import conda_program

KUBO = 'kubo=0.40.1'


class Kubo:
    """The program with a repository of its own, which talks to nobody."""

    def __init__(self, bench):
        self._program = shutil.which('ipfs') or str(conda_program(KUBO, 'ipfs'))
        self._environment = {**os.environ, 'IPFS_PATH': str(bench.directory / 'ipfs'), 'HOME': str(bench.directory)}
        self.run('init', '--profile=test')

    def run(self, *words, content=b''):
        done = subprocess.run([self._program, *words], input=content, capture_output=True, env=self._environment)
        expect(done.returncode == 0, 'ipfs %s: %s', ' '.join(words), done.stderr.decode())
        return done.stdout.decode()


@mark('ci')
def the_client_of_kubo_adds_here_with_the_roots_of_kubo(bench):
    kubo, tree = Kubo(bench), bench.directory / 'tree'
    make_tree(tree)
    (tree / 'large').write_bytes(random_bytes('kubo', 3_000_000))
    with bench.daemon() as daemon:
        there = '--api=/ip4/%s/tcp/%d' % (daemon.api.host, daemon.api.port)
        cases = [
            [], ['--cid-version=1'], ['--chunker=rabin', '--raw-leaves=false', '--cid-version=1'], ['--trickle'],
            ['--hash=blake3'], ['--chunker=size-1000', '--max-file-links=20'], ['--mode=0640', '--mtime=1700000000'],
            ['--preserve-mode', '--preserve-mtime'], ['--inline', '--wrap-with-directory']]
        for options in cases:
            words = ['add', '-r', '-Q', '--progress=false', *options, str(tree)]
            wanted = kubo.run('--offline', *words)
            found = kubo.run(there, *words)
            expect(found == wanted, 'with %s the root is %s, not %s', options, found, wanted)
        bench.note = '%d kinds of options' % len(cases)


@mark('ci')
def kubo_imports_what_comes_by_a_path(bench):
    kubo, tree = Kubo(bench), bench.directory / 'tree'
    (tree / 'inner').mkdir(parents=True)
    (tree / 'inner' / 'f').write_bytes(random_bytes('by a path', 900_000))
    wanted = kubo.run('add', '--only-hash', '-r', '-Q', str(tree / 'inner')).strip()
    with bench.daemon() as daemon:
        root = kubo.run('--api=/ip4/%s/tcp/%d' % (daemon.api.host, daemon.api.port), 'add', '-r', '-Q', str(tree)).strip()
        archive = daemon.api.get('/ipfs/%s/inner?format=car' % root).body
        read_carv1(archive)
    told = kubo.run('dag', 'import', '--offline', content=archive)
    expect(wanted in told and 'success' in told, 'Kubo says %s, and the directory is %s', told, wanted)


CHECKS = [the_client_of_kubo_adds_here_with_the_roots_of_kubo, kubo_imports_what_comes_by_a_path]
