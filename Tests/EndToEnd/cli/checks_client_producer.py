"""`--stdin-from-command` stores the output of a command only if that succeeds."""
import pathlib
import signal

from client import INTERRUPTED, LOCAL, Client
from daemon import eventually, expect

FLAG = '--stdin-from-command'


def only_the_output_of_a_successful_command_is_stored(bench):
    (bench.directory / 'f').write_text('packed')
    pack = f'tar -C {bench.directory} -cf - f'
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for words, script in (
                (['put', 'set/f'], 'echo part; exit 3'),
                (['put', 'set/f', '--resume', 'never'], 'echo part; exec >&-; sleep 0.2; kill -9 $$'),
                (['put', 'set', '--format', 'tar'], pack + '; exit 2'),
                (['add', '--name', 'set'], 'head -c 20000000 /dev/urandom; exit 1')):
            error = client.run(*words, FLAG, '--', 'sh', '-c', script, status=LOCAL)[1]
            expect('sh failed' in error and 'nothing was stored' in error, '%s says: %s', words, error)
        expect('cannot start no-such' in client.run('add', FLAG, '--', 'no-such', status=LOCAL)[1], 'wrong message')
        daemon.expect_empty()
        client.run('put', FLAG, 'set/dump', '--', 'echo', '-n', 'complete')
        client.run('put', FLAG, 'set', '--format', 'tar', '--', *pack.split())
        found = [client.run('cat', f'set/{name}')[0] for name in ('dump', 'f')]
        expect(found == ['complete', 'packed'], 'the dataset has %s', found)


def is_running(process):
    try:
        return pathlib.Path(f'/proc/{process}/stat').read_text().rpartition(') ')[2][0] != 'Z'
    except (FileNotFoundError, ProcessLookupError):
        return False


def an_interrupt_stops_the_command_and_its_children(bench):
    with bench.daemon() as daemon:
        script = 'trap "exit 0" TERM; echo part; sleep 1000 & echo $$ $! >&2; wait'
        command = Client(bench, daemon.api).start('put', FLAG, 'set/f', '--', 'sh', '-c', script)
        processes = command.process.stderr.readline().decode().split()
        expect(len(processes) == 2 and all(map(is_running, processes)), 'the command reports %s', processes)
        command.process.send_signal(signal.SIGTERM)
        eventually(lambda: not any(map(is_running, processes)), 'the command keeps running')
        command.end(INTERRUPTED)
        daemon.expect_empty()


CHECKS = [only_the_output_of_a_successful_command_is_stored, an_interrupt_stops_the_command_and_its_children]
