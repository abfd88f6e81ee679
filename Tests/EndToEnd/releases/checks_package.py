"""The Debian package: what it installs is used by its own user, and upgraded while it is used."""
import os
import pathlib
import shutil
import subprocess

from catalog import mark
from client import Client
from cluster import MIB, dataset
from daemon import CheckFailed, CheckSkipped, eventually, expect

REPOSITORY = pathlib.Path(__file__).parents[3]
PROGRAMS = pathlib.Path('/usr/bin')


def run(*words, **settings):
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, **settings)
    expect(done.returncode == 0, '%s: %s', ' '.join(words), done.stdout + done.stderr)
    return done.stdout


@mark('full', exclusive=True)
def an_upload_outlives_the_upgrade_of_the_package(bench):
    if os.geteuid() != 0:
        raise CheckSkipped('packages are installed by root')
    if subprocess.run(['dpkg-query', '-W', 'ingestd'], capture_output=True).returncode == 0:
        raise CheckSkipped('this machine has the package; it would be replaced')
    built = {**os.environ, 'INGESTD_BIN': str(bench.options.daemon.parent.resolve())}
    former, current = (
        run(str(REPOSITORY / 'Scripts' / 'package'), str(bench.directory), *version, env=built).split()[-1]
        for version in (['0.0.1'], []))
    contents = run('dpkg-deb', '--contents', current).split()
    for program in 'ingestd', 'ingest-cli':
        for path in (f'man/man1/{program}.1.gz', f'bash-completion/completions/{program}',
                     f'zsh/vendor-completions/_{program}', f'fish/vendor_completions.d/{program}.fish'):
            expect('./usr/share/' + path in contents, 'the package lacks %s', path)
    try:
        run('dpkg', '-i', former)
        if shutil.which('systemd-analyze'):
            run('systemd-analyze', 'verify', 'ingestd.service', 'ingestd@disk2.service')
        libraries = run('ldd', str((PROGRAMS / 'ingestd').resolve()))
        expect('=> /usr/lib/ingestd/libswiftCore.so' in libraries, "another Swift's libraries are used: %s", libraries)
        use(bench, lambda: run('dpkg', '-i', current))
    finally:
        run('dpkg', '-P', 'ingestd')


def use(bench, upgrade):
    # Its user has to get to the data below.
    bench.directory.chmod(0o755)
    home = bench.directory / 'var'
    home.mkdir()
    shutil.chown(home, 'ingestd', 'ingestd')
    daemon = bench.make_daemon(directory=home / 'data')
    daemon.program, daemon.prefix = str(PROGRAMS / 'ingestd'), ('setpriv', '--reuid=ingestd', '--regid=ingestd', '--clear-groups')
    daemon.start()
    client = Client(bench, daemon.api)
    client.program = PROGRAMS / 'ingest-cli'
    tree = bench.directory / 'tree'
    tree.mkdir()
    for name, content in dataset('package', *[3 * MIB] * 6).items():
        (tree / name).write_bytes(content)
    # An offset is acknowledged after five seconds, and this takes eighteen.
    adding = client.start('add', '-Q', '--limit-upload', '1MiB', tree)

    def is_under_way():
        if adding.process.poll() is not None:
            raise CheckFailed('it has ended already: %s' % (adding.end(),))
        return any(upload.get('offset') for upload in daemon.api.get_lines('/uploads'))

    eventually(is_under_way, 'no offset is acknowledged')
    upgrade()
    daemon.stop()
    daemon.start(client.address.removeprefix('http://'))
    root = adding.end()[0].split()[-1]
    expect(root == client.run('add', '-Q', '--only-hash', tree)[0].split()[-1], 'the root is %s', root)
    client.run('verify', root)
    own = ('setpriv', '--reuid=ingestd', '--regid=ingestd', '--clear-groups', str(PROGRAMS / 'ingestd'))
    run(*own, 'backup', '--data', str(daemon.directory), str(home / 'backup'))
    daemon.stop()
    # All but the shards and what tells which of them make a root.
    for path in daemon.directory.iterdir():
        if path.name not in ('shards', 'roots'):
            shutil.rmtree(path) if path.is_dir() else path.unlink()
    run(*own, 'restore', '--data', str(daemon.directory), str(home / 'backup'))
    daemon.start(client.address.removeprefix('http://'))
    client.run('verify', root)
    daemon.stop()


CHECKS = [an_upload_outlives_the_upgrade_of_the_package]
