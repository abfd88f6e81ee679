"""Judges the guarantee "Maintenance never weakens data" by comparing successive surveys of a cluster with disks.

A survey has the shards of all pinned roots and drafts. No route lists those of indexes, attributes or removed versions.
"""

import collections
import contextlib
import dataclasses
import pathlib
import threading

from calls import Refused, call
from daemon import CheckFailed, TookTooLong, eventually, expect
from fragments import code_of
from protection.tolerances import File, Form, Site, best_tolerance, replica, strongest, tolerance_of, weakest
from wire import WireError

# A smaller shard has replicas instead of fragments.
SMALLEST_CODED_BYTES = 64 << 10


class Unsteady(CheckFailed):
    """The cluster changed during a survey in a way that makes it inconsistent."""


@dataclasses.dataclass
class Holding:
    # Also those that are offline or corrupt.
    files: frozenset
    # {root or draft: the form that its policy requires of this shard}
    users: dict


@dataclasses.dataclass
class Survey:
    # The disks that are not draining, also those that are offline.
    members: frozenset
    # {CID: holding}
    shards: dict
    # {root: (the form of its policy, CIDs of its shards)}
    roots: dict

    def tolerance(self, cids, without=()):
        """Of the weakest of these shards, without the files on some disks."""
        return weakest(
            tolerance_of(frozenset(file for file in self.shards[cid].files if file.site.disk not in without))
            for cid in cids
        )

    def layout(self, root):
        """{CID: files} of the shards of a root."""
        return {cid: self.shards[cid].files for cid in self.roots[root][1]}

    def describe(self, cids):
        """The distinct placements of these shards, as numbers of files on each server."""
        counts = (collections.Counter(file.site[1:] for file in self.shards[cid].files) for cid in cids)
        texts = {
            ', '.join(f'{count} on {server} (zone {zone})' for (server, zone), count in sorted(placement.items()))
            for placement in counts
        }
        return '; '.join(sorted(texts))


def find_weakening(before, after, destroyed=(), compares_roots=True):
    """Describes a shard or a root that has lost protection which its policy can get, or returns None.

    destroyed: The IDs of disks whose files were no protection in the first place.
    compares_roots: Whether shards that replace others, as in a compaction, must be as strong as those.
    """

    def attainable(old_form, new_form):
        # The policy and the members may have changed on either side of the drop.
        surveys = before, after
        return weakest(best_tolerance(form, one.members) for form in (old_form, new_form) for one in surveys)

    def compare(subject, old_cids, new_cids, wanted):
        old, new = before.tolerance(old_cids, without=destroyed), after.tolerance(new_cids)
        if new.covers(weakest([old, wanted])):
            return None
        return (
            f'{subject} was weakened from {old} to {new}, although its policy can get {wanted}. '
            f'It had {before.describe(old_cids)}, and has {after.describe(new_cids)}'
        )

    for cid in before.shards.keys() & after.shards.keys():
        old, new = before.shards[cid].users, after.shards[cid].users
        demands = [attainable(old[user], new[user]) for user in old.keys() & new.keys()]
        if demands and (found := compare(f'the shard {cid}', [cid], [cid], strongest(demands))):
            return found
    for root in before.roots.keys() & after.roots.keys() if compares_roots else ():
        (old_form, old_cids), (new_form, new_cids) = before.roots[root], after.roots[root]
        if found := compare(f'the root {root}', old_cids, new_cids, attainable(old_form, new_form)):
            return found
    return None


def keep_retained_layouts(api, before, after):
    """A second upload of a root may have another form. The root then keeps its previous layout, which no table
    lists, until the new one is converted. This puts that layout into the later survey."""

    def is_converting(cid, root):
        form, files = after.shards[cid].users[root], after.shards[cid].files
        return sum(file.form.needed == form.needed for file in files) < form.count

    released = {}
    for root in before.roots.keys() & after.roots.keys():
        (_, old_cids), (form, new_cids) = before.roots[root], after.roots[root]
        if old_cids == new_cids or not any(is_converting(cid, root) for cid in new_cids):
            continue
        if all(api.request('GET', f'/shards/{cid}/why').status == 200 for cid in set(old_cids) - set(new_cids)):
            after.roots[root] = form, old_cids
            for cid in old_cids:
                after.shards.setdefault(cid, before.shards[cid])
        else:
            released[root] = after.layout(root)
    # The conversion may have ended since the survey. The log's position cannot tell, because capacity reports move it.
    if released:
        current = take_survey(api)
        if any(root not in current.roots or current.layout(root) != layout for root, layout in released.items()):
            raise Unsteady('a layout was released')


def take_survey(api):
    sites, members = _read_disks(api)
    survey = Survey(members, {}, {})
    for table in api.get_lines('/shards'):
        form = _add_shards(survey, sites, table['root'], table, table.get('erasure'))
        # The table may show another owner's layout next time.
        if table['shards'] and not table.get('other_layouts'):
            survey.roots[table['root']] = form, [shard['cid'] for shard in table['shards']]
    for draft in api.get_lines('/drafts'):
        name = draft['dataset']
        table = call(api, 'GET', '/drafts/shards', name=name, draft=draft['name']).json
        policy = api.get_json(f'/catalog/{name}')['policy']
        _add_shards(survey, sites, (name, draft['name']), table, policy.get('redundancy', {}).get('erasure'))
    if _read_disks(api) != (sites, members):
        raise Unsteady('the members changed')
    return survey


def _read_disks(api):
    """({ID: site}, the sites that are not draining)"""
    disks = api.get_lines('/disks')
    sites = {disk['id']: Site(disk['id'], disk.get('host') or disk['peer'], disk.get('zone', '')) for disk in disks}
    return sites, frozenset(sites[disk['id']] for disk in disks if 'spare' not in disk)


def _add_shards(survey, sites, user, table, code):
    """Returns the form of the user's policy."""
    replicas = Form(1, table['replication_factor_min'])
    form = Form.of_code(code) if code else replicas
    for shard in table['shards']:
        holding = survey.shards.setdefault(shard['cid'], Holding(frozenset(), {}))
        holding.files = _files_of(shard, sites)
        holding.users[user] = replicas if shard['file_bytes'] < SMALLEST_CODED_BYTES else form
    return form


def _files_of(shard, sites):
    def site(holder):
        if holder['disk']['id'] not in sites:
            raise Unsteady('a disk was added')
        return sites[holder['disk']['id']]

    files = {replica(site(holder)) for holder in shard['peers'] if 'fragment' not in holder}
    codings = _split_codings([holder for holder in shard['peers'] if 'fragment' in holder])
    for holders in codings:
        # The table names only one code, but a shard has two while it is converted.
        form = Form.of_code(shard['erasure'] if len(codings) == 1 else _read_code(holders))
        files |= {File(site(holder), form, holder['fragment']) for holder in holders}
    return frozenset(files)


def _split_codings(holders):
    """The fragments of each coding are listed in the order of their numbers."""
    codings, previous = [], None
    for holder in holders:
        if not previous or holder['file'] != previous['file'] and holder['fragment'] <= previous['fragment']:
            codings.append([])
        codings[-1].append(previous := holder)
    return codings


def _read_code(holders):
    for holder in holders:
        for path in pathlib.Path(holder['disk']['path']).glob(f'shards/{holder["file"]}.*'):
            with contextlib.suppress(FileNotFoundError):
                return code_of(path.read_bytes())
    raise Unsteady('a coding was deleted')


class Watch:
    """Surveys a cluster periodically while its context lasts, and fails at the end if any data was weakened."""

    def __init__(self, apis, poll_seconds=0.5):
        """`apis` returns those of the running servers."""
        self._apis, self._poll_seconds = apis, poll_seconds
        self._destroyed, self._compares_roots = frozenset(), True
        self._survey = self._failure = None
        # Why the latest survey that failed did so.
        self._obstacle = None
        # The positions in the log at which the latest survey began and ended.
        self._start = self._end = -1
        self._lock, self._stop, self._thread = threading.Lock(), threading.Event(), None

    def __enter__(self):
        self.expect_kept()
        self._start_polling()
        return self

    def __exit__(self, kind, *_):
        self._stop_polling()
        if kind is None:
            self.expect_kept()
        elif self._failure:
            # It is the likely cause of the other failure.
            raise self._failure

    def expect_kept(self):
        """Takes a survey now, and returns it."""
        try:
            eventually(lambda: self._failure or self._compare(), 'no server can be surveyed')
        except TookTooLong as timeout:
            raise TookTooLong(f'{timeout}: {self._obstacle!r}') from self._obstacle
        if self._failure:
            raise self._failure
        return self._survey

    def excuse_loss(self, *disk_ids):
        """Call it before files on these disks are destroyed or corrupted, or before a failed disk is given up."""
        self._destroyed |= set(disk_ids)

    def excuse_compaction(self):
        """A compaction may weaken data if it frees space on a full cluster."""
        self._compares_roots = False

    def end_excuses(self):
        self.expect_kept()
        self._destroyed, self._compares_roots = frozenset(), True

    @contextlib.contextmanager
    def paused(self):
        """For a recovery, whose state lacks files at first. The next survey is compared with the last one before it."""
        self._stop_polling()
        yield
        self._start = self._end = -1
        self._start_polling()

    def _start_polling(self):
        self._stop.clear()
        self._thread = threading.Thread(target=self._poll)
        self._thread.start()

    def _stop_polling(self):
        self._stop.set()
        self._thread.join()

    def _poll(self):
        try:
            while not self._failure and not self._stop.wait(self._poll_seconds):
                self._compare()
        except Exception as error:
            self._failure = error

    def _compare(self):
        """Returns whether a server could be surveyed."""
        with self._lock:
            for api in self._apis():
                try:
                    self._compare_through(api)
                    return True
                except (WireError, Refused, Unsteady) as error:
                    # Servers are killed, and drafts are committed, at any time.
                    self._obstacle = error
            return False

    def _compare_through(self, api):
        start = _position_of(api)
        if start < self._end:
            raise Unsteady('the server lags behind the previous survey')
        if start == self._start:
            return
        survey = take_survey(api)
        if self._survey:
            keep_retained_layouts(api, self._survey, survey)
        end = _position_of(api)
        if self._survey and (found := find_weakening(self._survey, survey, self._destroyed, self._compares_roots)):
            self._failure = self._failure or CheckFailed(found)
        self._survey, self._start, self._end = survey, start, end


def _position_of(api):
    return int(api.get_json('/state/digest')['applied_index'])


def expect_tolerance(api, root, wanted):
    survey = take_survey(api)
    _, cids = survey.roots[root]
    found = survey.tolerance(cids)
    expect(found == wanted, '%s has %s instead of %s, with %s', root, found, wanted, survey.describe(cids))
