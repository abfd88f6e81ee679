"""The fixture that every check receives."""
import contextlib
import pathlib
import random

from daemon import Daemon

EVIDENCE = 'logs-of-the-failure'


class Bench:
    """The options, a private directory, a seeded generator, and daemons that are killed after the check."""

    def __init__(self, options, directory, is_reduced=False, has_valid_state=True):
        self.options, self.directory = options, pathlib.Path(directory)
        # Whether the check runs in its reduced form; see catalog.mark.
        self.is_reduced = is_reduced
        # Whether the standing checks of the state apply; see standing.py.
        self.has_valid_state = has_valid_state
        self.random = random.Random(options.seed)
        # Shown beside the outcome.
        self.note = ''
        # Closed after the check.
        self.resources = contextlib.ExitStack()
        # What gives the manual's examples a team's token: variables of a shell, and options of `tokens add`.
        self.shell_environment, self.token_options = {}, ''
        # The browser that `open_browser` starts, if the check depends on one.
        self.browser = None
        self._daemons = []

    def scaled(self, complete, *, reduced):
        """The value for the form in which the check runs."""
        return reduced if self.is_reduced else complete

    def sample(self, cases, *, reduced):
        """All cases, or in the reduced form that many of them, selected by the seed."""
        cases = list(cases)
        return self.random.sample(cases, reduced) if self.is_reduced else cases

    def make_daemon(self, *arguments, **settings):
        """A daemon that is not started yet."""
        directory = settings.pop('directory', self.directory / ('data-%d' % len(self._daemons)))
        daemon = Daemon(self.options.daemon, directory, arguments, **settings)
        self._daemons.append(daemon)
        return daemon

    @contextlib.contextmanager
    def daemon(self, *arguments, **settings):
        """A running daemon that must end well when the check is done with it."""
        daemon = self.make_daemon(*arguments, **settings).start()
        yield daemon
        daemon.stop()

    @property
    def daemons(self):
        return list(self._daemons)

    def keep_evidence(self):
        """Saves the complete logs, and makes the runner keep the directory."""
        (folder := self.directory / EVIDENCE).mkdir(exist_ok=True)
        for daemon in self._daemons:
            (folder / f'{daemon.directory.name}.log').write_text(''.join(daemon.log))

    def end(self):
        self.resources.close()
        for daemon in self._daemons:
            daemon.discard()

    @property
    def logs(self):
        # Who runs comes first: whoever shows only the beginning of this shows the most important.
        words = [daemon.last_words for daemon in self._daemons]
        text = ''.join(first for first, *_ in words) + ''.join(line for lines in words for line in lines)
        return ''.join('    | %s' % line for line in text.splitlines(keepends=True))
