"""The redundancy of stored bytes, measured on the disks, because no listing shows the shards of a draft."""
import collections
import contextlib

from daemon import is_index
from fragments import HEADER

MARKER_BYTES = 16
# A block boundary can split one marker and a cell boundary another.
MARKER_COUNT = 3
TRAILER = b'ingestd-fragment'


def is_traceable(data):
    return len(data) >= MARKER_COUNT * MARKER_BYTES


class Disks:
    def __init__(self, folders):
        """`folders` returns the directories that can hold shards now."""
        self._folders = folders
        # {path: content}. Shard files are immutable.
        self._files = {}

    def tolerated_failures(self, items):
        """For each of these random byte strings, the holders that can fail without losing its end; -1 if it is lost."""
        self._refresh()
        fragments = collections.defaultdict(set)
        for shard, number in filter(None, map(_fragment, self._files.values())):
            fragments[shard].add(number)
        return [max(self._tolerance(marker, fragments) for marker in markers_of(data)) for data in items]

    def replicas(self):
        """{CID: paths} of the files of data shards. A fragment has a CID of its own."""
        files = collections.defaultdict(list)
        for path in sorted(self._paths()):
            if not is_index(path):
                files[path.name.split('.')[0]].append(str(path))
        return files

    def _tolerance(self, marker, fragments):
        holders, coded = set(), []
        for path, content in self._files.items():
            if marker not in content:
                continue
            if fragment := _fragment(content):
                shard, _ = fragment
                coded.append(len(fragments[shard]) - shard[0])
            else:
                holders.add(path.parent)
        return max([len(holders) - 1, *coded])

    def _paths(self):
        return {path for folder in self._folders() for path in folder.glob('shards/*')}

    def _refresh(self):
        """Repeats until no file has changed meanwhile, so that a file that moves between peers is not overlooked."""
        while True:
            paths = self._paths()
            with contextlib.suppress(FileNotFoundError):
                self._files = {path: self._files.get(path) or path.read_bytes() for path in paths}
                if paths == self._paths():
                    return


def markers_of(data):
    end = data[-MARKER_COUNT * MARKER_BYTES:]
    return [end[start:start + MARKER_BYTES] for start in range(0, len(end), MARKER_BYTES)]


def _fragment(content):
    """((K, M, the shard's length and header), number) from the trailer of a fragment file. None for a replica."""
    if (start := content.rfind(TRAILER)) < 0:
        return None
    trailer = content[start + len(TRAILER):]
    _, data_count, parity_count, number = trailer[:4]
    return (data_count, parity_count, trailer[4:16 + HEADER]), number
