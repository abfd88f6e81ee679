"""Tar and zip archives give the root of their unpacked trees."""
import gzip
import io
import json
import os
import shutil
import subprocess
import sys
import tarfile
import zipfile

from catalog import mark
from cli.checks_resume_client import CountingProxy
from client import LOCAL, PARTIAL, Client
from daemon import CheckSkipped, expect
from datasets.checks_reuse import expect_error
from forms import random_bytes
from ipfs.checks_kubo import Kubo
from manual import Shell, examples
from standing import expects_errors
from uploads.checks_resume import Resumable
from wire import query

MIB = 1 << 20
PROFILE = 'unixfs-v1-2025'
PRESERVE = ('--preserve-mode', '--preserve-mtime')


def shell(directory, script):
    done = subprocess.run(['bash', '-eo', 'pipefail', '-c', script], cwd=directory, capture_output=True, text=True,
                          env={**os.environ, 'LC_ALL': 'C.UTF-8'}, check=False)
    expect(done.returncode == 0, '%s: %s', script, done.stderr)


def require(*programs):
    for program in programs:
        if not shutil.which(program):
            raise CheckSkipped(f'{program} is not installed')


def make_tree(bench):
    tree = bench.directory / 'tree'
    deep = tree / ('d' * 70) / ('é' * 40)
    deep.mkdir(parents=True)
    (tree / 'empty').mkdir(mode=0o750)
    (deep / ('n' * 90)).write_bytes(random_bytes('deep', 1_300_000))
    for name in '.hidden', 'a b', 'a-b':
        (tree / name).write_text(name)
    (tree / 'nothing').touch(mode=0o700)
    (tree / 'link').symlink_to('t' * 90)
    os.link(tree / 'a b', tree / 'hard')
    with open(tree / 'sparse', 'wb') as file:
        for number in range(1, 31):
            file.seek(number * 65536)
            file.write(b'part %d' % number)
        file.truncate(3 * MIB)
    for path in tree, *tree.rglob('*'):
        os.utime(path, (1_700_000_000, 1_700_000_000), follow_symlinks=False)
    return tree


def make_tar(*members):
    """Each member is a name with content, or with a type and a link target."""
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode='w') as archive:
        for name, *rest in members:
            member = tarfile.TarInfo(name)
            if len(rest) == 1:
                member.size = len(rest[0])
            else:
                member.type, member.linkname = rest
            archive.addfile(member, io.BytesIO(rest[0]) if len(rest) == 1 else None)
    return output.getvalue()


def post(daemon, body, **parameters):
    return daemon.api.request('POST', query('/add', format='tar', profile=PROFILE, **parameters), body=body)


def write(bench, name, content):
    path = bench.directory / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    return path


def kubo_root(kubo, tree, *options):
    if PRESERVE[0] in options:
        # Kubo refuses the profile's raw leaves together with a mode or time.
        options += ('--raw-leaves=false',)
    # With --only-hash, Kubo cannot find the directories whose mode or time it sets.
    return kubo.run('add', '--pin=false', '-rQ', '--hidden', *options, str(tree)).strip()


def make_kubo(bench):
    kubo = Kubo(bench)
    kubo.run('config', 'profile', 'apply', PROFILE)
    return kubo


@mark('ci')
def archives_of_other_programs_give_the_root_of_kubo(bench):
    require('bsdtar', 'zip', 'zstd')
    tree, kubo, archive = make_tree(bench), make_kubo(bench), bench.directory / 'archive'
    plain, preserved = kubo_root(kubo, tree), kubo_root(kubo, tree, *PRESERVE)
    python = f'{sys.executable} -c "import shutil; shutil.make_archive(\'../p\', \'gztar\')"; cat ../p.tar.gz'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for command in (
                'tar -cS --format=gnu .', 'tar -cz --format=oldgnu .', 'tar -cS --zstd --format=pax .',
                'tar -cS --format=pax --sparse-version=0.0 .', 'tar -cS --format=pax --sparse-version=0.1 .',
                'tar -c . | split -b 1000000 --filter=gzip', 'bsdtar -czf - .', 'bsdtar --zstd -cf - .',
                'bsdtar --format=ustar -cf - .', python):
            shell(tree, f'({command}) > ../archive')
            found = client.add('--format', 'tar', *PRESERVE, archive), post(daemon, archive.read_bytes()).lines[-1]
            expect((found[0], found[1].get('cid')) == (preserved, plain), '%s gives %s', command, found)
        # A zip has no entry for its root, so only the directory inside it can have a mode and a time.
        for command in ('zip -qry a.zip tree', 'zip -qry0 -fz a.zip tree', 'bsdtar --format=zip -cf - tree > a.zip',
                        # Some builds of Info-ZIP cannot write a symlink to a pipe.
                        'rm tree/link; touch -r tree/empty tree; zip -qr - tree | cat > a.zip'):
            shell(bench.directory, f'rm -f a.zip; {command}')
            found = client.add('--format', 'zip', *PRESERVE, bench.directory / 'a.zip')
            wrapped = kubo_root(kubo, tree, '-w', *PRESERVE)
            expect(found == wrapped, '%s gives %s, not %s', command, found, wrapped)


class Pipe(io.RawIOBase):
    """Makes zipfile write data descriptors."""

    def __init__(self):
        self.content = bytearray()

    def write(self, data):
        self.content += data
        return len(data)


class RawName(zipfile.ZipInfo):
    """A name without the UTF-8 flag."""

    def _encodeFilenameFlags(self):
        return self.filename.encode('utf-8' if self.create_system == 3 else 'cp437'), self.flag_bits


@mark('ci')
def zips_in_the_layouts_of_windows_and_macos_give_the_root_of_kubo(bench):
    files = {'Fotos/größe.txt': b'text' * 1000, '__MACOSX/Fotos/._größe.txt': b'attributes', 'Fotos/leer': b''}
    for name, content in files.items():
        write(bench, f'tree/{name}', content)
    wanted = kubo_root(make_kubo(bench), bench.directory / 'tree')
    with bench.daemon() as daemon:
        for program, system, separator in ('Explorer', 0, '/'), ('PowerShell', 0, '\\'), ('Finder', 3, '/'):
            output = Pipe()
            with zipfile.ZipFile(output, 'w') as archive:
                for name, content in {'Fotos/': b'', **files}.items():
                    entry = RawName(name.replace('/', separator))
                    entry.create_system = system
                    archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
            found = Client(bench, daemon.api).add('--format', 'zip', write(bench, 'a.zip', output.content))
            expect(found == wanted, 'the layout of %s gives %s, not %s', program, found, wanted)


@mark('full')
def a_debian_source_tarball_and_a_wheel_give_the_root_of_kubo(bench):
    shell(bench.directory, f'''
        mkdir -p lists/partial sources; sed s/^deb\\ /deb-src\\ /\\;s/^Types:.*/Types:\\ deb-src/ -s -i \\
            $(cp /etc/apt/sources.list /etc/apt/sources.list.d/* sources 2>/dev/null; echo sources/*)
        apt="apt-get -qq -o Dir::State::Lists=$PWD/lists -o Dir::Cache=$PWD/lists -o Dir::Etc::SourceParts=$PWD/sources"
        $apt update; $apt source --download-only hello
        {sys.executable} -m venv venv; venv/bin/pip download -q --no-deps botocore==1.35.0
        mv hello_*.orig.tar.gz a.tar; mv botocore-*.whl a.zip
        mkdir tar; tar -xf a.tar -C tar; {sys.executable} -m zipfile -e a.zip zip''')
    kubo = make_kubo(bench)
    with bench.daemon() as daemon:
        for kind in 'tar', 'zip':
            found = Client(bench, daemon.api).add('--format', kind, bench.directory / f'a.{kind}')
            expect(found == kubo_root(kubo, bench.directory / kind), 'the %s gives %s', kind, found)


@mark('ci')
def later_members_replace_and_link_to_earlier_ones(bench):
    archive = write(bench, 'a.tar', make_tar(
        ('d/f', b'first'), ('e/g', b'other'), ('hard', tarfile.LNKTYPE, 'd/f'), ('d/f', b'second'),
        ('dev/pipe', tarfile.FIFOTYPE, ''), ('logs/a.log', b'log'), ('e/g', tarfile.DIRTYPE, '')))
    tree = bench.directory / 'tree'
    shell(bench.directory, 'mkdir tree; tar -xf a.tar -C tree; rm tree/dev/pipe')
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for options in [], ['--only-hash'], ['--ignore', '*.log'], ['--resume', 'never']:
            out, error = client.run('add', '-Q', '--format', 'tar', *options, archive, status=PARTIAL)
            expect(out.strip() == client.add(*options, tree) and 'dev/pipe' in error, '%s: %s %s', options, out, error)
        last = post(daemon, archive.read_bytes(), name='http').lines[-1]
        expect((last['cid'], last['skipped']) == (client.add(tree), ['dev/pipe']), 'HTTP responds with %s', last)
        error = client.run('add', '--format', 'tar', '--ignore', 'd', archive, status=LOCAL)[1]
        expect('hard link' in error, 'a link to an ignored file: %s', error)
        client.run('put', '--format', 'tar', archive, 'http/copy', status=PARTIAL)
        expect(client.run('cat', 'http/copy/hard')[0] == 'first', 'put stored something else')


def bad_archives_are_explained_and_store_nothing(bench):
    good = make_tar(('a', random_bytes('bad', 3 * MIB)), ('b', b'b'))
    bomb = tarfile.TarInfo('bomb')
    bomb.pax_headers = {'GNU.sparse.size': str(1 << 50)}
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for content, message, code in (
                (good[:2 * MIB], 'truncated', 'bad-archive'), (gzip.compress(good, 1)[:-3], 'truncated', 'bad-archive'),
                (good + good, 'follows the end', 'bad-archive'), (b'', 'not a tar', 'bad-archive'),
                (make_tar(('../a', b'')), 'leave the root', 'bad-archive'),
                (make_tar(('a', tarfile.LNKTYPE, 'b')), 'hard link', 'bad-archive'),
                (make_tar(('a', tarfile.SYMTYPE, '/etc'), ('a/b', b'')), 'already a symlink', 'path-conflict'),
                (bomb.tobuf() + bytes(1024), 'max-expansion', 'bad-archive')):
            error = client.run('add', '--format', 'tar', write(bench, 'a.tar', content), status=(1, 2))[1]
            expect(message in error, 'expected "%s": %s', message, error)
            expect_error(post(daemon, content), 409 if code == 'path-conflict' else 400, code)
        expect_error(daemon.api.request('POST', '/add?format=zip'), 400, 'bad-parameter')
        expect(not daemon.pins() and not daemon.api.get_lines('/uploads'), 'something was stored')
        daemon.expect_agreement()


@mark('ci')
def a_plain_tar_resumes_after_the_daemon_or_the_client_is_killed(bench):
    content = make_tar(('d/a', random_bytes('a', 5 * MIB)), ('early', tarfile.LNKTYPE, 'd/a'),
                       ('b', random_bytes('b', 30 * MIB)), ('late', tarfile.LNKTYPE, 'd/a'), ('d/a', b'new'))
    archive = write(bench, 'a.tar', content)
    shell(bench.directory, 'mkdir tree; tar -xf a.tar -C tree')
    with bench.daemon() as daemon:
        wanted = Client(bench, daemon.api).add('--only-hash', bench.directory / 'tree')
        upload, offset = Resumable(daemon, format='tar', profile=PROFILE), 0
        for end in 700, 9 * MIB + 1:
            expect(upload.patch(offset, content[offset:end]).status == 204, 'a piece was refused')
            daemon.kill()
            daemon.start()
            offset = end
        response = upload.patch(offset, content[offset:], is_last=True)
        expect(response.json.get('cid') == wanted, 'the resumed upload gives %s', response)
        with CountingProxy(daemon) as proxy:
            client, words = Client(bench, daemon.api), ('add', '-Q', '--format', 'tar', archive)
            reached, proceed = proxy.stop_at(12 * MIB)
            command = client.start(*words, address=proxy.address)
            expect(reached.wait(60), 'nothing is sent')
            command.process.kill()
            command.process.communicate()
            proxy.cut()
            proceed.set()
            out, error = client.run(*words, address=proxy.address)
            expect(out.strip() == wanted and 'resuming upload' in error, 'the rerun gives %s: %s', out, error)


@mark('full', exclusive=True)
def a_huge_member_and_a_million_members_stay_within_the_memory_budget(bench):
    require('zip')
    shell(bench.directory, '''
        mkdir tree; truncate -s 9G tree/huge; echo end >> tree/huge; cd tree
        tar -c huge | gzip -1 > ../huge.tar; zip -q1 ../huge.zip huge''')
    with open(bench.directory / 'many.tar', 'wb') as tar, zipfile.ZipFile(bench.directory / 'many.zip', 'w') as other:
        for number in range(1_000_000):
            member, content = tarfile.TarInfo(f'{number % 1000}/{number}'), b'%d' % number
            member.size = len(content)
            tar.write(member.tobuf(tarfile.USTAR_FORMAT) + content.ljust(512, b'\0'))
            other.writestr(member.name, content)
        tar.write(bytes(1024))
    with bench.daemon(environment={'INGESTD_DATA_MEMORY': '256MiB'}) as daemon:
        client, roots, peaks = Client(bench, daemon.api), {}, []
        # A process inherits the peak of its parent, so a small one must start the client.
        measure = ('import resource, subprocess, sys; subprocess.run(sys.argv[1:], check=True); '
                   'print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)')
        for name in 'huge.tar', 'huge.zip', 'many.tar', 'many.zip':
            roots[name], peak = subprocess.check_output(
                [sys.executable, '-c', measure, client.program, 'add', '-Q', '--max-expansion', '0', '--format',
                 name[-3:], bench.directory / name], env=client.environment, text=True).split()
            peaks.append(int(peak) // 1024)
        huge = client.add('--only-hash', bench.directory / 'tree')
        expect(roots['huge.tar'] == roots['huge.zip'] == huge and roots['many.tar'] == roots['many.zip'], '%s', roots)
        bench.note = f'peaks of {json.dumps(peaks)} MiB in the client and {daemon.peak_memory // MIB} MiB in the daemon'
        expect(max(peaks) < 256 and daemon.peak_memory < (256 + 48) * MIB, bench.note)


@expects_errors('an import has failed')
@mark('ci')
def the_peers_import_an_archive(bench):
    require('zip')
    tree = make_tree(bench)
    (tree / 'large').write_bytes(random_bytes('imported', 9 * MIB))
    os.utime(tree / 'large', (1_700_000_000, 1_700_000_000))
    os.utime(tree, (1_700_000_000, 1_700_000_000))
    shell(bench.directory, 'mkdir s; tar -cSzf s/a.tar tree; zip -qry s/a.zip tree; head -c 99999 s/a.tar > s/cut')
    source = f'file://{bench.directory}/s/'
    with bench.daemon(environment={'INGESTD_IMPORT_SOURCES': source}) as daemon:
        client = Client(bench, daemon.api)
        wanted = client.add('--only-hash', '--hidden', '-w', *PRESERVE, tree)
        for kind in 'tar', 'zip', 'zip':
            root = client.run('import', '-Q', '--format', kind, *PRESERVE, f'{source}a.{kind}', kind)[0].strip()
            expect(root == wanted, 'the %s gives %s, not %s', kind, root, wanted)
        client.run('import', '--format', 'tar', f'{source}a.tar', 'zip/copy')
        expect([client.run('cat', f'zip/{top}/hard')[0] for top in ('tree', 'copy/tree')] == ['a b'] * 2, 'no merge')
        write(bench, 's/empty', make_tar())
        write(bench, 's/fifo', make_tar(('f', b'f'), ('pipe', tarfile.FIFOTYPE, '')))
        error = client.run('import', '--format', 'tar', f'{source}fifo', 'fifo', status=PARTIAL)[1]
        expect('pipe' in error and client.run('cat', 'fifo/f')[0] == 'f', 'a FIFO gives: %s', error)
        before = daemon.pins().keys()
        for name, message in ('cut', 'truncated'), ('', 'name one file'), ('empty', 'nothing to import'):
            error = client.run('import', '--format', 'tar', source + name, 'tar/bad', status=(1, 2))[1]
            expect(message in error and daemon.pins().keys() == before, 'expected "%s": %s', message, error)


@mark('ci')
def the_examples_for_archives_and_live_directories_work(bench):
    require('zip')
    with bench.daemon() as daemon:
        terminal = Shell(bench, daemon)
        terminal.write_sample_files()
        terminal.run('tar -czf logs.tar.gz dataset; tar -cJf logs.tar.xz dataset; zip -qr scans.zip dataset')
        for section in 'Archives', 'Directories that are in use':
            for script in examples('docs/guides/uploading.md', section):
                terminal.run(script)
        for path in 'logs/dataset', 'logs/scans/dataset', 'share':
            expect(terminal.run(f'ingest-cli cat {path}/notes.txt').endswith('\n1000\n'), '%s differs', path)


CHECKS = [
    archives_of_other_programs_give_the_root_of_kubo, zips_in_the_layouts_of_windows_and_macos_give_the_root_of_kubo,
    a_debian_source_tarball_and_a_wheel_give_the_root_of_kubo, later_members_replace_and_link_to_earlier_ones,
    bad_archives_are_explained_and_store_nothing, a_plain_tar_resumes_after_the_daemon_or_the_client_is_killed,
    a_huge_member_and_a_million_members_stay_within_the_memory_budget,
    the_peers_import_an_archive, the_examples_for_archives_and_live_directories_work]
