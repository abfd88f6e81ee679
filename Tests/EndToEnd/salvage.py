"""A dataset that loses shards beyond its redundancy, and what can still be saved of it."""
import json
import re
import shutil

from client import DONE, PARTIAL
from cluster import entries
from daemon import eventually, expect
from forms import add, random_bytes

SHARD_BYTES = 250_000


def delete_files(disks, cids):
    """Deletes the shard files with these CIDs from directories that are disks."""
    paths = [path for disk in disks for path in disk.glob('shards/*') if path.name.partition('.')[0] in cids]
    expect(paths, 'no disk has a file of %s', cids)
    for path in paths:
        path.unlink()


def corrupt_sector(disks, cid, offset):
    for path in (path for disk in disks for path in disk.glob(f'shards/{cid}.*')):
        path.chmod(0o600)
        with path.open('r+b') as file:
            file.seek(offset // 512 * 512)
            file.write(b'\xee' * 512)


class DamagedDataset:
    """It has more than 1,024 blocks, so that a later version shares its layer."""

    def __init__(self, bench, api, name):
        self.name, self._folder = name, bench.directory / f'saved-{name}'
        self.files = {
            f'{number // 8}/{number:02}': random_bytes(f'{name} {number}', 40_000) for number in range(30)}
        self._root = add(api, entries(self.files), name=name, shard_size=SHARD_BYTES, chunker='size-1024').root
        expect(self._root, 'cannot add %s', name)
        self._shards = api.get_json('/shards/' + self._root)['shards']
        self._saved = None

    def lose_shards(self, disks):
        """The first one, and the last one, which has the top directories. The daemons must be stopped.

        A third one keeps all data fragments but the last, and so the files that are in them. A fourth one loses its
        parity and one sector.
        """
        for shard in self._shards[0], self._shards[-1]:
            delete_files(disks, {shard['cid'], *re.findall(r'bafy\w+', json.dumps(shard['peers']))})
        partial = self._shards[2]
        kept = int(partial['erasure'].partition('+')[0]) - 1
        delete_files(disks, {holder['file'] for holder in partial['peers'] if holder['fragment'] >= kept})
        files = {holder['fragment']: holder['file'] for holder in self._shards[3]['peers']}
        delete_files(disks, {file for number, file in files.items() if number > kept})
        corrupt_sector(disks, files[0], 10_000)

    def note_what_can_be_saved(self, client):
        eventually(lambda: client.run('status', self.name, status=(DONE, PARTIAL))[1], 'the loss is not reported')
        self._saved = self._save(client, self.name, PARTIAL)
        expect(0 < len(self._saved) < len(self.files), '%d of %d files can be saved', len(self._saved), len(self.files))

    def expect_no_further_loss(self, client):
        lost = self._saved.keys() - self._save(client, self.name, PARTIAL).keys()
        expect(not lost, '%d of the %d files that could be saved are lost', len(lost), len(self._saved))

    def expect_removal_heals(self, client):
        """Finishes a pending recovery, and leaves only a complete version."""
        client.run('recovery', 'finish', '--force')
        lost = self.files.keys() - self._saved.keys()
        eventually(
            lambda: set(client.run('status', self.name, '--lost', status=PARTIAL)[0].split()) == lost,
            'the lost files are not those that cannot be saved')
        client.run('rm', *[f'{self.name}/{path}' for path in sorted(lost)])
        eventually(
            lambda: not client.run('status', self.name, status=(DONE, PARTIAL))[1],
            'the version without the lost files stays unavailable')
        client.run('dataset', 'rm', '--now', f'{self.name}@1')
        expect(self._save(client, self.name, DONE) == self._saved, 'the healed version has other files')

    def _save(self, client, reference, status):
        shutil.rmtree(self._folder, ignore_errors=True)
        client.run('get', '--keep-going', reference, '-o', self._folder, status=status)
        saved = {path: file.read_bytes() for path in self.files if (file := self._folder / path).is_file()}
        expect(saved.items() <= self.files.items(), 'a saved file has other content')
        return saved
