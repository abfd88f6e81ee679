"""ingest-cli with the paths, names and terminals that users have."""
import json
import os
import subprocess

from cli.checks_client import run_on_terminal
from client import LOCAL, REFUSED, VERIFICATION_FAILED, Client
from daemon import expect
from forms import random_bytes
from standing import CORRUPTION, expects_errors

# Kubo's CIDs for "hello\n", and for a directory with that file as `a`.
HELLO = 'bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am'
HELLO_AS_A = 'bafybeiccfnh77qpyau5tjz7izybo4jqn5l7mv6c22lbc4r7ldoxshkkihy'


def write(bench, name, content=b'hello\n'):
    path = bench.directory / os.fsdecode(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    return path


def shell(bench, client, script, status=0):
    """Runs a bash script in which $0 is the client."""
    done = subprocess.run(
        ['bash', '-o', 'pipefail', '-c', script, client.program.resolve()], cwd=bench.directory,
        env=client.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    expect(done.returncode == status, '%s exited with %d: %s', script, done.returncode, done.stderr)
    return done


def pipes_given_as_paths_are_read(bench):
    write(bench, 'file')
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for script, roots in (
                ('echo hello | "$0" add -Q /dev/stdin', [HELLO]),
                ('"$0" add -Q --only-hash /dev/stdin <file', [HELLO]),
                ('"$0" add -Q <(echo hello) file <(echo hello)', [HELLO] * 3),
                ('mkfifo a; timeout 60 cp file a >/dev/null 2>&1 & "$0" add -Q -w a', [HELLO_AS_A])):
            found = shell(bench, client, script).stdout.split()
            expect(found == roots, '%s printed %s', script, found)
        for script, message in (
                ('"$0" add -w <(echo hello) file', 'cannot combine the pipe'),
                # The client's own event loops use some of these numbers.
                *((f'"$0" add /dev/fd/{number}', 'Bad file descriptor') for number in range(3, 10)),
                ('echo hello | "$0" add --token-file /dev/stdin -', 'only once')):
            error = shell(bench, client, script, LOCAL).stderr
            expect(message in error, '%s printed %s', script, error)


def paths_need_not_be_utf8(bench):
    source = write(bench, b'd\xe9/caf\xe9')
    write(bench, 'd\ufffd/caf\ufffd', b'a different file')
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        expect(client.add(source) == HELLO, 'the wrong file was added')
        copy = source.with_name(os.fsdecode(b'copi\xe9'))
        client.run('get', f'{client.add(source.parent)}/{source.name}', '-o', copy)
        expect(copy.read_bytes() == b'hello\n', 'the download differs')
        error = client.run('add', '--name', source.name, source, status=LOCAL)[1]
        expect(r"'caf\xe9' is not valid UTF-8" in error, 'unexpected error: %s', error)


def all_unreadable_files_are_listed_before_any_upload(bench):
    write(bench, 'readable')
    write(bench, 'tree/a')
    for name in 'tree/x', 'tree/z':
        write(bench, name).chmod(0)
    # These capabilities let root read any file.
    prefix = 'setpriv --bounding-set=-dac_override,-dac_read_search' if os.geteuid() == 0 else ''
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for paths in 'tree', 'readable tree':
            error = shell(bench, client, f'{prefix} "$0" add {paths}', LOCAL).stderr
            expect('tree/x' in error and 'tree/z' in error, 'not all files are listed: %s', error)
        expect(b'method="POST"' not in daemon.api.get('/metrics').body, 'an upload was started')
        root = shell(bench, client, f'{prefix} "$0" add -Q --ignore "[xz]" tree').stdout.strip()
        expect(root == HELLO_AS_A, 'without the unreadable files the root is %s', root)


def a_pattern_that_repeats_the_source_is_refused(bench):
    tree = bench.directory / 'tree'
    (tree / 'private').mkdir(parents=True)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)

        def messages(command, pattern, status=0):
            return shell(bench, client, f'"$0" {command} --exclude "{pattern}"', status).stderr

        for command in 'add --only-hash tree', 'put tree set/':
            for pattern in 'tree/private', './tree/private', tree / 'private':
                said = messages(command, pattern, LOCAL)
                expect("write '/private'" in said, '%s with %s prints %r', command, pattern, said)
        expect(not daemon.pins(), 'something was stored')
        (tree / 'tree').mkdir()
        for pattern in 'tree/private', '/private', 'tree', '*.log':
            said = messages('add --only-hash tree', pattern)
            expect('skips nothing' not in said, '%s gets %r', pattern, said)


def an_unknown_command_gets_the_nearest_one(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for options in '', f'--api {daemon.api.url} --enc=json':
            said = shell(bench, client, f'"$0" {options} ad photos', status=LOCAL).stderr
            expect("did you mean 'ingest-cli add'" in said, 'after %r, it prints %r', options, said)


def a_shard_size_without_a_unit_and_the_address_of_the_web_ui_get_warnings(bench):
    file = write(bench, 'a')
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for size, count in ('500', 1), ('500MiB', 0), ('104857600', 0):
            said = client.run('add', '--name', 'set', '--shard-size', size, file)[1]
            expect(said.count('for mebibytes, write') == count, '--shard-size %s gets %r', size, said)
        said = client.run('dataset', 'ls', address=f'{daemon.api.url}/ui/', status=REFUSED)[1]
        expect(said.count('which is the web UI; omit that part') == 1, 'it prints %r', said)


def commands_accept_dataset_names(bench):
    tree = write(bench, 'tree/a').parent
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for name in 'photos', 'lab/run 1':
            client.add('--name', name, tree)
            for words, wanted in (
                    (['cat', f'{name}/a', HELLO], 'hello\nhello\n'), (['get', f'{name}/a', '-o', '-'], 'hello\n'),
                    (['ls', name], HELLO), (['verify', name], HELLO_AS_A), (['receipt', 'get', name], HELLO_AS_A)):
                out = client.run(*words)[0]
                expect(wanted in out, '%s printed %s', words, out)
        for argument, message in (name, 'is a directory'), ('unknown/a', "'unknown/a'"):
            error = client.run('cat', argument, status=LOCAL)[1]
            expect(message in error, 'unexpected error: %s', error)


def receipts_survive_editors_but_not_edits(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        text = client.run('receipt', 'get', client.add(write(bench, 'a')))[0]
        for saved in text.replace('\n', ' \r\n  ').encode('utf-16'), ('\n' + text.strip()).encode('utf-8-sig'):
            client.run('receipt', 'verify', write(bench, 'receipt', saved))
        edited = text.replace('content-bytes ', 'content-bytes 1').encode()
        client.run('receipt', 'verify', write(bench, 'receipt', edited), status=VERIFICATION_FAILED)


@expects_errors(CORRUPTION)
def get_exports_a_verified_car(bench):
    write(bench, 'tree/inner/a')
    content = random_bytes('export', 3 << 20)
    tree, output = write(bench, 'tree/large', content).parent, bench.directory / 'out.car'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add('--shard-size', '2.5M', tree)
        for cid in root, daemon.api.get_json(f'/shards/{root}')['shards'][-1]['cid']:
            client.run('get', '--format', 'car', cid, '-o', output)
            expect(output.read_bytes() == daemon.api.get(f'/ipfs/{cid}?format=car').body, 'the CAR of %s differs', cid)
            client.run('get', '--format', 'car', cid, '-o', output, status=LOCAL)
            output.unlink()
        piped = shell(bench, client, f'"$0" get --format car {root}/inner -o - | "$0" add -Q --format car -')
        expect(piped.stdout.strip() == HELLO_AS_A, 'the CAR of a subdirectory has root %s', piped.stdout)
        for path in daemon.shard_paths:
            path.write_bytes(path.read_bytes().replace(content[-32:], bytes(32)))
        client.run('get', '--format', 'car', root, '-o', output, status=LOCAL)
        expect(not output.exists() and not list(bench.directory.glob('.ingest-*')), 'a partial CAR remains')


def control_characters_never_reach_a_terminal(bench):
    text = 'a\x1b[31m\x9bb'
    tree = write(bench, f'tree/{text}', text.encode()).parent
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        root = client.add('--metadata', f'k={text}', tree)
        for words in (['pin', 'ls', root], ['ls', root], ['cat', f'{root}/{text}'], ['add', text], [text],
                      ['add', '-v', '--no-progress', tree], ['ls', '--enc', 'json', root]):
            shown = run_on_terminal(client, *words, columns=200)[0]
            is_escaped = r'\u009b' in shown and '\x1b' not in shown and '\x9b' not in shown
            expect(is_escaped, '%r printed %r', words, shown)
        expect(json.loads(shown)['name'] == text, 'escaping changed the JSON: %r', shown)
        expect(client.run('cat', f'{root}/{text}')[0] == text, 'a pipe did not get the exact bytes')


CHECKS = [
    pipes_given_as_paths_are_read, paths_need_not_be_utf8, all_unreadable_files_are_listed_before_any_upload,
    commands_accept_dataset_names, receipts_survive_editors_but_not_edits, get_exports_a_verified_car,
    control_characters_never_reach_a_terminal,
    a_pattern_that_repeats_the_source_is_refused, an_unknown_command_gets_the_nearest_one,
    a_shard_size_without_a_unit_and_the_address_of_the_web_ui_get_warnings]
