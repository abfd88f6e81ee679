"""Power cuts while small files are only in the journal, while it is replayed, and after its checkpoints."""

import contextlib
import shutil
import signal
import subprocess

from catalog import mark
from daemon import eventually, expect
from durability import journal
from durability.checks_disk import CUT, LOSSES, debug_daemon
from forms import Entry, add, random_bytes
from standing import ANY_ERROR, expects_errors
from wire import WireError

FOLDERS = ('shards', 'roots')


class Rig:
    """A standalone debug daemon whose unsynced changes can be undone, also those of its previous process."""

    def __init__(self, bench, name):
        place = bench.directory / name
        self.data, self._undo, self._log = place / 'data', place / 'undo', place / 'points'
        self._undo.mkdir(parents=True)
        self.daemon = bench.make_daemon(directory=self.data)
        self.daemon.program = str(debug_daemon(bench))
        self.contents = {}

    def arm(self, mode='lost', point='never', lie=''):
        """Returns the daemon, which loses power at `point` once it runs."""
        self._log.write_text('')
        self.daemon.environment = journal.NO_CHECKPOINTS | {
            'INGESTD_DISK_ROOT': str(self.data),
            'INGESTD_DISK_UNDO': str(self._undo),
            'INGESTD_DISK_POINTS': str(self._log),
            'INGESTD_DISK_FAULT': f'{mode}@{point}',
            'INGESTD_DISK_LIES': lie,
        }
        return self.daemon

    @property
    def points(self):
        return self._log.read_text().splitlines()

    @property
    def files(self):
        return journal.ordinary_files(self.data, *FOLDERS)

    def add(self, count):
        for number in range(count):
            content = random_bytes(f'journal {number}', 10_000)
            added = add(self.daemon.api, [Entry('file', content)])
            expect(added.root, 'the upload failed: %s', added)
            self.contents[added.root] = content

    def wait_for_cut(self):
        expect(self.daemon.wait() == -signal.SIGKILL, 'the power did not fail:\n%s', self.daemon.log_text)

    def cut_after_uploads(self, mode, lie=''):
        """Uploads three files, deletes the first, and loses power."""
        self.arm(mode, CUT[1], lie).start()
        self.add(3)
        deleted = next(iter(self.contents))
        self.daemon.unpin(deleted)
        del self.contents[deleted]
        self.daemon.expect_agreement()
        before = self.files
        with contextlib.suppress(WireError):
            self.daemon.api.request('POST', '/uploads')
        self.wait_for_cut()
        expect(self.files != before, 'the power cut has changed no file')
        return before

    def expect_intact(self, files):
        self.daemon.environment = {}
        self.daemon.start()
        expect(self.files == files, 'the files are %s instead of %s', sorted(self.files), sorted(files))
        expect(set(self.daemon.pins()) == set(self.contents), 'the pins are %s', list(self.daemon.pins()))
        for root, content in self.contents.items():
            self.daemon.expect_reads(root, content)
        self.daemon.stop()


@expects_errors(ANY_ERROR)
def small_uploads_survive_a_power_cut_before_their_checkpoint(bench):
    for mode in LOSSES:
        rig = Rig(bench, mode)
        rig.expect_intact(rig.cut_after_uploads(mode))
    rig = Rig(bench, 'lie')
    before = rig.cut_after_uploads('lost', lie='synchronize /journal')
    expect(journal.replayed_files(rig.data, *FOLDERS) != before, 'the sync of the journal makes no difference')


@expects_errors(ANY_ERROR)
@mark('ci')
def a_rebuild_replays_its_own_and_collected_journals(bench):
    rig = Rig(bench, 'crashed')
    rig.cut_after_uploads('lost')
    rescue = bench.make_daemon()
    rescue.start().stop()
    for name in FOLDERS:
        shutil.copytree(rig.data / name, rescue.directory / 'collected/peer' / name)
    shutil.copy(rig.data / 'journal', rescue.directory / 'collected/peer')
    for daemon in rescue, rig.daemon:
        for path in daemon.directory.glob('state.sqlite*'):
            path.unlink()
        done = subprocess.run([daemon.program, 'rebuild', '--data', daemon.directory], capture_output=True, text=True)
        expect(done.returncode == 0 and 'missing' not in done.stdout, 'the rebuild: %s%s', done.stdout, done.stderr)
        daemon.environment = {}
        expect(set(daemon.start().pins()) == set(rig.contents), 'the pins are %s', list(daemon.pins()))
        for root, content in rig.contents.items():
            daemon.expect_reads(root, content)


@expects_errors(ANY_ERROR)
@mark('full', reduced=True)
def a_power_cut_at_any_step_of_a_replay_loses_nothing(bench):
    crashed = Rig(bench, 'crashed')
    files = crashed.cut_after_uploads('lost-bytes')

    def copy(name):
        rig = Rig(bench, name)
        rig.contents = crashed.contents
        shutil.copytree(crashed.data, rig.data)
        return rig

    trial = copy('trial')
    trial.arm().start().kill()
    # From the opening of the journal to the step after its clearing.
    points = trial.points[
        trial.points.index('synchronize /journal 0') : trial.points.index('synchronize /journal 1') + 2
    ]
    cases = [(mode, point) for mode in LOSSES for point in points[:-2]]
    cases = bench.sample(cases, reduced=4) + [(mode, point) for mode in LOSSES for point in points[-2:]]
    for number, (mode, point) in enumerate(cases):
        bench.note = f'{mode}@{point}'
        rig = copy(f'case-{number}')
        rig.arm(mode, point).spawn()
        rig.wait_for_cut()
        rig.expect_intact(files)
    bench.note = f'{len(cases)} power cuts'


@mark('ci')
def a_clean_stop_leaves_durable_ordinary_files(bench):
    def survives(count, lie=''):
        """Whether the files are the same after a stop and a power cut, and the syncs of the stop."""
        rig = Rig(bench, f'{count} {lie}'.replace('/', ' '))
        rig.arm(lie=lie).start()
        rig.add(count)
        rig.daemon.expect_agreement()
        known = len(rig.points)
        rig.daemon.stop()
        expect(not journal.entries(rig.data), 'the journal has entries after a stop')
        syncs = {point.rpartition(' ')[0] for point in rig.points[known:] if point.startswith('synchronize')}
        before = rig.files
        rig.arm(point='create /lock 0').spawn()
        rig.wait_for_cut()
        return rig.files == before, syncs

    # A few files are synced one by one, and more with their file system.
    for count in 1, 5:
        is_same, syncs = survives(count)
        expect(is_same, 'a power cut after a stop has changed the files of %d uploads', count)
        needed = sorted(
            sync for sync in syncs if sync.startswith(('synchronize /shards', 'synchronize /roots', 'synchronize-all'))
        )
        expect(needed, 'the stop has only synced %s', syncs)
        for lie in needed:
            expect(not survives(count, lie)[0], '%s makes no difference', lie)


@expects_errors(ANY_ERROR)
def the_journal_is_cleared_without_a_stop(bench):
    with bench.daemon() as daemon:
        expect(add(daemon.api, [Entry('file', b'content')]).root, 'the upload failed')
        expect((daemon.directory / 'journal').exists(), 'the upload did not use the journal')
        eventually(lambda: not journal.entries(daemon.directory), 'the journal has entries')


CHECKS = [
    small_uploads_survive_a_power_cut_before_their_checkpoint,
    a_rebuild_replays_its_own_and_collected_journals,
    a_power_cut_at_any_step_of_a_replay_loses_nothing,
    a_clean_stop_leaves_durable_ordinary_files,
    the_journal_is_cleared_without_a_stop,
]
