"""The failures that stored shards survive, judged from the files on the disks. It sends no request to a daemon.

It therefore also sees the shards of drafts, indexes and removed versions. It cannot read compressed shards.
"""

import collections
import contextlib

from archives import text_of_cid
from edit_model.disks import TRAILER, markers_of
from fragments import HEADER
from protection.tolerances import File, Form, Site, Tolerance, replica, strongest, tolerance_of

# Where the header of a shard file has its CID.
CID_IN_HEADER = slice(65, 101)
LOST = Tolerance(-1, -1, -1)


def folders_of(servers):
    """{site: directory} of servers with disks. An unmounted disk keeps its files."""
    return {
        Site(disk.path.name, server.directory.name, ''): disk.unmounted if disk.unmounted.exists() else disk.path
        for server in servers
        for disk in server.disks
    }


class Holdings:
    def __init__(self, folders):
        """`folders` returns {site: directory} of everything that can hold shards now."""
        self._folders = folders
        # {path: (CID of the shard, file)}. Shard files are immutable.
        self._known = {}

    def shards(self):
        """{CID: its files}"""
        return self._survey([])[0]

    def tolerances(self, items):
        """For each of these random byte strings, the failures that its end survives."""
        shards, holders = self._survey([marker for data in items for marker in markers_of(data)])
        return [
            strongest([LOST, *(tolerance_of(shards[cid]) for marker in markers_of(data) for cid in holders[marker])])
            for data in items
        ]

    def find_weak_shard(self, wanted):
        """Describes a shard that survives less, or returns None."""
        for cid, files in self.shards().items():
            if not (found := tolerance_of(files)).covers(wanted):
                places = sorted(f'{file.form.needed} of {file.form.count} on {file.site.disk}' for file in files)
                return f'the shard {cid} has {found} instead of {wanted}, with the files {places}'
        return None

    def _survey(self, markers):
        """({CID: files}, {marker: the CIDs of the shards that contain it})

        Repeats until no file has changed meanwhile, so that a file that moves between disks is not overlooked.
        """
        while True:
            with contextlib.suppress(FileNotFoundError):
                paths = self._paths()
                survey = self._read(paths, markers)
                if paths == self._paths():
                    return survey

    def _paths(self):
        return {path: site for site, folder in self._folders().items() for path in folder.glob('shards/*')}

    def _read(self, paths, markers):
        shards, holders = collections.defaultdict(frozenset), collections.defaultdict(set)
        for path, site in paths.items():
            content = path.read_bytes() if markers or path not in self._known else b''
            if path not in self._known:
                self._known[path] = _identify(path, site, content)
            cid, file = self._known[path]
            shards[cid] |= {file}
            for marker in markers:
                if marker in content:
                    holders[marker].add(cid)
        return dict(shards), holders


def _identify(path, site, content):
    """A replica is named after its shard. The trailer of a fragment has its code, its number and the shard's header."""
    _, is_fragment, trailer = content.rpartition(TRAILER)
    if not is_fragment:
        return path.name.split('.')[0], replica(site)
    _, data_count, parity_count, number = trailer[:4]
    header = trailer[16 : 16 + HEADER]
    return text_of_cid(header[CID_IN_HEADER]), File(site, Form(data_count, data_count + parity_count), number)
