"""Data directories as earlier versions have left them: this one goes on with each."""
import pathlib
import tarfile

from uploads.checks_resume import Resumable, one_shot
from daemon import expect
from forms import Entry, random_bytes

# By the day. Whenever what is on disk changes, another one is made first: `make` with a program of before.
FOLDER = pathlib.Path(__file__).parents[1] / 'earlier'
FILES = [Entry('d', kind='directory'), *(Entry('d/%d' % number, random_bytes('earlier %d' % number, 9000)) for number in range(5))]
SENT, CONTENT = 30_000, random_bytes('under way', 50_000)


def make(bench, path):
    """A root in several shards, and an upload under way."""
    with bench.daemon() as daemon:
        one_shot(daemon, FILES, shard_size=20_000)
        upload = Resumable(daemon, filename='f', chunker='size-9000', **{'shard-size': '20000'})
        upload.patch(0, CONTENT[:SENT], is_last=False)
    (daemon.directory / 'upload').write_text(upload.path)
    with tarfile.open(path, 'w:gz') as archive:
        archive.add(daemon.directory, 'data')


def what_earlier_versions_have_stored_is_read_and_gone_on_with(bench):
    archives = sorted(FOLDER.glob('*.tar.gz'))
    expect(archives, 'there are no directories of earlier versions')
    for path in archives:
        directory = bench.directory / path.name
        with tarfile.open(path) as archive:
            archive.extractall(directory)
        for journal in directory.rglob('*.journal'):
            # Its upload would be abandoned by now.
            journal.touch()
        with bench.daemon(directory=directory / 'data') as daemon:
            root, = daemon.pins()
            for entry in FILES[1:]:
                daemon.expect_reads(root + entry.path[1:], entry.content)
            upload = Resumable(daemon, path=(directory / 'data' / 'upload').read_text())
            expect(upload.head()[0] == SENT, '%s: an upload has come to %d', path.name, upload.head()[0])
            answer = upload.patch(SENT, CONTENT[SENT:], is_last=True)
            expect(answer.status == 200, '%s: it does not go on: %s', path.name, answer)
            daemon.expect_reads(answer.headers['upload-root'], CONTENT)
            expect(one_shot(daemon, FILES) == root, '%s: the root is another one now', path.name)
            daemon.expect_agreement()
    bench.note = ', '.join(path.name.removesuffix('.tar.gz') for path in archives)


CHECKS = [what_earlier_versions_have_stored_is_read_and_gone_on_with]
