"""The command line client, run as a program."""
import os
import re
import subprocess
import threading

from daemon import CheckSkipped, end_of, expect
from nginx import behind_recipe

# Exit statuses.
DONE, LOCAL, REFUSED, PARTIAL, VERIFICATION_FAILED, NO_SPACE, CHANGED, INTERRUPTED = 0, 1, 2, 3, 4, 5, 6, 130


class Client:
    def __init__(self, bench, api):
        self.program, self.address = bench.options.cli, api.url
        if os.environ.get('CLIENT_NGINX') and not api.tls:
            self.address = behind_recipe(bench, api)
        # Uploads that are open are remembered there.
        self._state = bench.directory / 'state'
        self._variables = {'XDG_STATE_HOME': str(self._state), 'XDG_CACHE_HOME': str(bench.directory / 'cache')}
        if token := dict(api.headers).get('Authorization', '').removeprefix('Bearer '):
            file = bench.directory / 'token-of-the-client'
            # A command of another thread may be reading it.
            new = file.with_suffix(f'.{threading.get_ident()}')
            new.write_text(token)
            new.replace(file)
            self._variables['INGEST_TOKEN_FILE'] = str(file)
        if authority := getattr(api.tls, 'authority', None):
            self._variables['INGEST_CA_FILE'] = str(authority)
        if not os.access(self.program, os.X_OK):
            raise CheckSkipped('there is no program %s' % self.program)

    def run(self, *arguments, status=DONE, **settings):
        """Standard output and standard error; another exit status than the one wanted, or those, fails the check."""
        return self.start(*arguments, **settings).end(status)

    def start(self, *arguments, address=None, stdin=subprocess.DEVNULL, output=subprocess.PIPE, **variables):
        """The same, while it runs. `output` takes all that it writes; `variables` are of its environment."""
        return Command([str(self.program), *map(str, arguments)], {
            **self.environment, 'INGEST_API': address or self.address, **variables}, stdin, output)

    @property
    def environment(self):
        others = {name: value for name, value in os.environ.items() if not name.startswith('INGEST_')}
        return {**others, 'INGEST_API': self.address, **self._variables}

    def health(self, status=PARTIAL):
        """The report and the notes, without the line breaks that fit them to a terminal."""
        return re.sub(r'\n  +', ' ', ''.join(self.run('health', status=status)))

    def add(self, *arguments):
        return self.run('add', '-Q', *arguments)[0].split()[-1]


class Command:
    """A command that runs."""

    def __init__(self, words, environment, stdin, output):
        self.words = words
        self.process = subprocess.Popen(words, stdin=stdin, stdout=output, stderr=output, env=environment)

    def end(self, status=DONE):
        out, error = (text.decode('utf-8', 'replace') for text in self.process.communicate())
        wanted, found = status if isinstance(status, tuple) else (status,), self.process.returncode
        expect(found in wanted, 'ingest-cli %s ended with %d, not %s: %s', ' '.join(self.words[1:]), found,
               ' or '.join(map(str, wanted)), end_of((error or out).splitlines(keepends=True), 30))
        return out, error
