"""Reads the project's Markdown pages and runs their examples."""
import os
import pathlib
import re
import subprocess
import textwrap

from daemon import expect

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
CODE_BLOCK = re.compile(r'^ *```(\w*)\n(.*?)^ *```$', re.DOTALL | re.MULTILINE)


def files(*patterns):
    paths = []
    for pattern in patterns:
        matches = sorted(path for path in REPOSITORY.glob(pattern) if path.is_file())
        expect(matches, 'no file matches %s', pattern)
        paths += matches
    return paths


def pages():
    return files('*.md', 'docs/**/*.md', 'rfcs/*.md', 'benchmarks/*.md', 'Tests/*.md')


def _blocks(page, section, languages):
    text = (REPOSITORY / page).read_text()
    if section:
        heading = re.search(rf'(?m)^(##+) {re.escape(section)}$', text)
        expect(heading, '%s has no section %s', page, section)
        text = re.split(rf'(?m)^#{{2,{len(heading[1])}}} ', text[heading.end():])[0]
    blocks = [(language, textwrap.dedent(code)) for language, code in CODE_BLOCK.findall(text) if language in languages]
    expect(blocks, '%s has no examples (section: %s)', page, section)
    return blocks


def examples(page, section=None, languages=('sh',)):
    """The code blocks of a page, or of one of its sections with any subsections."""
    return [code for _, code in _blocks(page, section, languages)]


def commands(page, section=None):
    """One script of the shell examples and the commands in the transcripts, in the order of the page."""
    return ''.join(
        code if language == 'sh' else ''.join(re.findall(r'(?m)^\$ (.*\n)', code))
        for language, code in _blocks(page, section, ('sh', 'console')))


class Shell:
    """Runs commands in a directory that looks like a checkout with the programs under test already built."""

    def __init__(self, bench, daemon=None):
        self.directory = bench.directory / 'checkout'
        programs = self.directory / '.build/release'
        programs.mkdir(parents=True)
        (programs / 'ingestd').symlink_to(bench.options.daemon.resolve())
        (programs / 'ingest-cli').symlink_to(bench.options.cli.resolve())
        (self.directory / 'Scripts').symlink_to(REPOSITORY / 'Scripts')
        self._environment = {
            **{name: value for name, value in os.environ.items() if not name.startswith('INGEST')},
            'PATH': f'{programs}:{os.environ["PATH"]}', 'INGESTD_BIN': str(programs),
            'TMPDIR': str(bench.directory), 'XDG_STATE_HOME': str(bench.directory),
            'XDG_CACHE_HOME': str(bench.directory / 'cache'), 'LC_ALL': 'C.UTF-8', **bench.shell_environment}
        if daemon:
            self._environment['INGEST_API'] = daemon.api.url

    def run(self, script, interpreter=('bash', '-e')):
        """Returns the standard output. Fails the check if a command fails."""
        if api := self._environment.get('INGEST_API'):
            script = script.replace('http://127.0.0.1:9094', api)
        if 'ADMIN_TOKEN_FILE' in self._environment:
            script = re.sub(r'(?m)^(?=.*#.*needs an admin$)', 'INGEST_TOKEN_FILE=$ADMIN_TOKEN_FILE ', script)
        result = subprocess.run(
            [*interpreter, '-c', script], cwd=self.directory, env=self._environment, capture_output=True, text=True)
        expect(result.returncode == 0, '%s\nexited with status %d:\n%s%s',
               script, result.returncode, result.stdout, result.stderr)
        return result.stdout

    def write_sample_files(self):
        """Creates the inputs that the examples refer to."""
        self.run('''
            mkdir -p dataset/2025
            seq 1000 > dataset/notes.txt
            seq 400000 > 'dataset/2025/50% + more.txt'
            tar -cf big.tar dataset
            for step in 100 200 300; do seq $step > step$step.pt; done
            echo a > a.txt
            echo b > b.txt''')
