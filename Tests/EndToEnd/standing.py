"""Standing checks, which end every check: each state that it leaves is valid, and no daemon logged an unexpected error.

`Cluster` also requires that its running peers reach the same state before it stops them.
"""
import re
import subprocess

from daemon import expect

ERROR_LINE = re.compile(r'^\S+ (error|critical) |"level":"(error|critical)"')
# Any restart or a busy machine can cause these. After a 503, the check itself judges whether the client had to retry.
UNAVAILABLE = r'status(=|":")503|cannot read the clocks of a majority'

# Errors that many checks provoke.
CORRUPTION = (
    r'is corrupt|are corrupt|a corrupt block|(is|are) missing|cannot read a local block|cannot be read'
    r'|has an intact replica')
DISK_FAULTS = (
    r'disk is offline|cannot reconcile local storage|cannot clear the journal|cannot read a local block'
    r'|cannot be read|(is|are) missing')
FAILED_REQUESTS = r'request failed'
# For checks that make arbitrary system calls fail.
ANY_ERROR = r'.'


def expects_errors(*patterns):
    """The check provokes the errors whose log lines match one of these regular expressions."""
    def decorate(function):
        function.expected_errors = (*getattr(function, 'expected_errors', ()), *patterns)
        return function
    return decorate


def leaves_invalid_state(reason):
    """The check ends with a state that is unreadable, inconsistent or different between peers."""
    def decorate(function):
        function.invalid_state = reason
        return function
    return decorate


def has_valid_state(function):
    return not getattr(function, 'invalid_state', None)


def expect_standing(function, bench):
    """The daemons must have exited."""
    patterns = UNAVAILABLE, *getattr(function, 'expected_errors', ())
    unexpected = {
        line.partition('] ')[2] or line: line for daemon in bench.daemons for line in daemon.log
        if ERROR_LINE.search(line) and not any(re.search(pattern, line) for pattern in patterns)}
    for directory in sorted({daemon.directory for daemon in bench.daemons}) if has_valid_state(function) else ():
        _expect_valid_state(bench.options.daemon, directory)
    expect(not unexpected, 'a daemon logged errors that the check does not expect:\n%s', ''.join(unexpected.values()))


def _expect_valid_state(program, directory):
    """`state check` replays the archive, checks the invariants, and loads the state from its own snapshot."""
    if (directory / 'state.sqlite').exists():
        done = subprocess.run([program, 'state', 'check', '--data', directory], capture_output=True, text=True)
        expect(done.returncode == 0, 'the check leaves an invalid state in %s: %s', directory.name, done.stderr)
