"""`--stdin-from-command` stores the output of a command only if that succeeds."""
import pathlib
import signal
import subprocess
import sys

from client import INTERRUPTED, LOCAL, Client, Command
from daemon import eventually, expect

FLAG = '--stdin-from-command'
# Each descendant reports its process ID: a child of a second thread, one that ignores SIGTERM, and an orphan.
ELUSIVE_FAMILY = '''
import subprocess, threading
report = 'echo $$ >&2; exec sleep 1000'
for script in report, f'trap "" TERM; {report}', f"setsid sh -c '{report}' &":
    threading.Thread(target=subprocess.run, args=[['sh', '-c', script]]).start()
'''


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
        client.run('put', FLAG, '--fail-if-empty', 'set/dump', '--', 'true', status=LOCAL)
        client.run('put', FLAG, 'set/dump', '--', 'true')
        daemon.expect_reads('set/dump', b'')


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


def an_interrupt_stops_every_descendant_and_no_other_child(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        words = [str(client.program), 'put', FLAG, 'set/f', '--', sys.executable, '-c', ELUSIVE_FAMILY]
        # The client inherits this child, which lasts until the check closes its input.
        shell = 'exec 3<&0; cat <&3 >/dev/null 2>&1 & echo $! >&2; exec "$@"'
        command = Command(['sh', '-c', shell, '-', *words], client.environment, subprocess.PIPE, subprocess.PIPE)
        unrelated, *descendants = (int(command.process.stderr.readline()) for _ in range(4))
        command.process.send_signal(signal.SIGTERM)
        command.process.wait()
        expect(not (left := list(filter(is_running, descendants))), 'these descendants still run: %s', left)
        expect(is_running(unrelated), 'the client stopped a process that the command had not started')
        command.end(INTERRUPTED)


def the_command_has_the_environment_and_limits_of_the_caller(bench):
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        environment = {**client.environment, 'NOT_UTF8': '\udcff'}
        caller, report = ['prlimit', '--nofile=100:'], ['cat', '/proc/self/limits', '/proc/self/environ']
        put = [str(client.program), 'put', FLAG, 'set/f', '--']
        Command([*caller, *put, *report], environment, subprocess.DEVNULL, subprocess.PIPE).end()
        daemon.expect_reads('set/f', subprocess.check_output([*caller, *report], env=environment))


CHECKS = [
    only_the_output_of_a_successful_command_is_stored,
    an_interrupt_stops_the_command_and_its_children,
    an_interrupt_stops_every_descendant_and_no_other_child,
    the_command_has_the_environment_and_limits_of_the_caller,
]
