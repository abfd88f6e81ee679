"""Builds the examples of LIBRARIES.md in a package outside the checkout."""
import shutil
import subprocess

from archives import RAW, block_of, text_of_cid
from catalog import mark
from cli.checks_client import expect_same_tree, make_tree
from client import Client
from daemon import expect
from manual import REPOSITORY, examples


def run(*command, **settings):
    done = subprocess.run(command, capture_output=True, text=True, **settings)
    expect(done.returncode == 0, '%s failed:\n%s', command, (done.stdout + done.stderr)[-4000:])
    return done.stdout


def commit_sources(repository):
    """A clone would lack uncommitted changes."""
    for folder in 'Sources', 'Tests', 'benchmarks':
        shutil.copytree(REPOSITORY / folder, repository / folder, symlinks=True,
                        ignore=shutil.ignore_patterns('.build*', 'Corpus', '__pycache__'))
    shutil.copy(REPOSITORY / 'Package.swift', repository)
    for words in ['init', '-b', 'main'], ['add', '.'], ['commit', '--no-gpg-sign', '-m', 'Sources']:
        run('git', '-c', 'user.name=test', '-c', 'user.email=test@example.org', *words, cwd=repository)


@mark('full', release_build=True)
def an_outside_package_hashes_uploads_edits_and_downloads_a_directory(bench):
    repository, package, tree = (bench.directory / name for name in ('ingestd', 'example', 'dataset'))
    commit_sources(repository)
    make_tree(tree)
    manifest, *snippets = examples('LIBRARIES.md', languages=['swift'])
    (package / 'Sources/example').mkdir(parents=True)
    (package / 'Package.swift').write_text(manifest.replace('file:///path/to/ingestd', repository.as_uri()))
    (package / 'Sources/example/main.swift').write_text(
        '\n'.join(snippets).replace('"http://127.0.0.1:9094"', 'CommandLine.arguments[1]'))
    if (REPOSITORY / 'Package.resolved').exists():
        shutil.copy(REPOSITORY / 'Package.resolved', package)
    run('swift', 'build', '--product', 'example', '--disable-index-store', '-debug-info-format', 'none', cwd=package)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add('--only-hash', tree)
        blocks = [
            f'{text_of_cid(block_of(RAW, data)[0])} shard {number}'
            for number, data in enumerate([b'hello\n', b'world\n'])]
        output = run(package / '.build/debug/example', daemon.api.url, cwd=bench.directory, env=client.environment)
        expect(output.splitlines() == [root, root, '2', f'2026 {root}', root, *blocks],
               'the root is %s, but the examples print %s', root, output)
        expect_same_tree(tree, bench.directory / 'restored')
        client.run('get', 'photos', '-o', bench.directory / 'copy')
        expect_same_tree(tree, bench.directory / 'copy')


CHECKS = [an_outside_package_hashes_uploads_edits_and_downloads_a_directory]
