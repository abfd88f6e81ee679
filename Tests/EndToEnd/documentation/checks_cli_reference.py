"""The generated CLI reference, the man pages and the examples in the help match the programs."""
import json
import pathlib
import re
import subprocess

from daemon import expect

GENERATOR = pathlib.Path(__file__).parents[3] / 'Scripts' / 'cli-reference'


def output_of(*words):
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    expect(done.returncode == 0, '%s', done.stderr)
    return done.stdout


def the_cli_reference_is_current(bench):
    output_of(GENERATOR, '--bin', bench.options.cli.parent, '--check')


def man_pages_describe_commands_and_options(bench):
    output_of(GENERATOR, '--bin', bench.options.cli.parent, '--man', bench.directory)
    for page, text in (('ingest-cli', 'ingest-cli-add(1)'), ('ingest-cli-add', '--dereference-symlinks'),
                       ('ingest-cli-tokens-add', '--quota <quota>'), ('ingestd-init', '--join')):
        source = (bench.directory / f'{page}.1').read_text()
        expect(text.replace('-', r'\-') in source, '%s lacks %s', page, text)


def commands_below(command):
    yield command
    for child in command.get('subcommands', []):
        yield from commands_below(child)


def each_main_command_has_an_example_with_valid_flags(bench):
    missing = []
    for program in bench.options.cli, bench.options.daemon:
        for command in json.loads(output_of(program, '--experimental-dump-help'))['command']['subcommands']:
            name = command['commandName']
            if name in ('help', 'version'):
                continue
            if not re.search(rf'^  .*{program.name} ', command.get('discussion', ''), re.MULTILINE):
                missing.append(f'{program.name} {name}')
            family = list(commands_below(command))
            flags = {flag['name'] for one in family for argument in one['arguments']
                     for flag in argument.get('names', [])}
            text = '\n'.join(one.get('discussion', '') for one in family)
            for example in re.findall(rf'^  .*?{program.name} {name} ([^|&;\n]*)', text, re.MULTILINE):
                unknown = set(re.findall(r'(?<!\S)--?([a-zA-Z][\w-]*)', example)) - flags
                expect(not unknown, 'an example of %s uses the unknown flags %s', name, unknown)
    expect(not missing, 'no example in the help of %s', missing)


CHECKS = [
    the_cli_reference_is_current, man_pages_describe_commands_and_options,
    each_main_command_has_an_example_with_valid_flags]
