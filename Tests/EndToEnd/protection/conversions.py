"""Judges from the files on the disks that no shard is converted back and forth."""

import collections
import threading

from daemon import expect


class Conversions:
    """Surveys the disks periodically while its context lasts. All numbers of replicas count as one form."""

    def __init__(self, survey, poll_seconds=1):
        """`survey` returns {CID: files} of all shards."""
        self._survey, self._poll_seconds = survey, poll_seconds
        # {CID: its form}, and {CID: the forms that it has left}
        self._current, self._former = {}, collections.defaultdict(set)
        self._excused, self._returns = frozenset(), []
        self._lock, self._stop = threading.Lock(), threading.Event()
        self._thread = threading.Thread(target=self._poll)
        self.count = 0

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, kind, *_):
        self._stop.set()
        self._thread.join()
        if kind is None:
            self.expect_no_return()

    def excuse(self, forms):
        """A shard may return to these forms, until a later call omits them."""
        with self._lock:
            for former in self._former.values():
                former -= self._excused
            self._excused = frozenset(map(_as_stored, forms))

    def expect_no_return(self):
        self._observe()
        expect(not self._returns, 'shards were converted back and forth: %s', self._returns)

    def _observe(self):
        """A shard with files of two forms is being converted, and has neither yet."""
        with self._lock:
            shards = self._survey()
            for cid in self._current.keys() - shards.keys():
                del self._current[cid]
                self._former.pop(cid, None)
            for cid, files in shards.items():
                form, *others = {file.form for file in files}
                if not others and form != self._current.setdefault(cid, form):
                    self._note_conversion(cid, form)

    def _note_conversion(self, cid, form):
        if form in self._former[cid] - self._excused:
            self._returns.append(f'{cid} from {self._current[cid]} to {form}')
        self._former[cid].add(self._current[cid])
        self._current[cid] = form
        self.count += 1

    def _poll(self):
        while not self._stop.wait(self._poll_seconds):
            self._observe()


def _as_stored(form):
    return form._replace(count=1) if form.needed == 1 else form
