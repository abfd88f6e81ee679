"""Runs checks concurrently, each in a process group of its own and under a timeout."""
import contextlib
import dataclasses
import math
import multiprocessing
import multiprocessing.connection
import os
import shutil
import signal
import tempfile
import time
import traceback

from bench import EVIDENCE, Bench
from daemon import CheckFailed, CheckSkipped, Daemon, InputMissing
from standing import expect_standing, has_valid_state
from wire import WireError

PASSED, FAILED, SKIPPED = 'passed', 'FAILED', 'skipped'
# Skipped for lack of optional input; and not finished before the deadline.
NO_INPUT, LEFT_OUT = 'no input', 'left out'
# Time that an interrupted check has to unmount disks and report before it is killed.
CLEANUP_SECONDS = 20
# Checks of the full tier keep the production timers.
TEST_TIMERS = {
    'INGESTD_TIMERS_LIVENESS': '1s', 'INGESTD_TIMERS_REPAIR': '1s', 'INGESTD_TIMERS_REPAIR_RETRY': '5s',
    'INGESTD_TIMERS_HOUSEKEEPING': '1s', 'INGESTD_TIMERS_CAPACITY': '2s', 'INGESTD_TIMERS_HISTORY': '2s',
    # Longer than in production: TLS handshakes are slow in a debug build that shares its cores.
    'INGESTD_TIMERS_CONNECT': '20s',
}


@dataclasses.dataclass
class Result:
    name: str
    outcome: str
    detail: str
    seconds: float
    cpu_seconds: float


def run_checks(checks, options, optional=(), deadline=math.inf):
    """Yields each result as it becomes available. Exclusive checks run one at a time, after the other `checks`.

    The `optional` checks follow in their order, and are left out unless they end by `deadline`, a monotonic time.
    """
    pending = [(check, math.inf) for check in sorted(checks, key=lambda check: check.exclusive)]
    pending += [(check, deadline) for check in optional]
    jobs = []

    def can_start(check):
        is_alone = check.exclusive or any(job.is_exclusive for job in jobs)
        return len(jobs) < (1 if is_alone else options.jobs)
    try:
        while pending or jobs:
            while pending and can_start(pending[0][0]):
                check, end = pending.pop(0)
                if time.monotonic() < end:
                    jobs.append(_Job(check, options, end))
                else:
                    yield Result(check.name, LEFT_OUT, '', 0, 0)
            multiprocessing.connection.wait([job.reports for job in jobs], timeout=0.2)
            for job in list(jobs):
                if result := job.poll():
                    jobs.remove(job)
                    job.close()
                    yield result
    finally:
        for job in jobs:
            job.interrupt()
        for job in jobs:
            job.reports.poll(CLEANUP_SECONDS)
            job.close()


class _Job:
    def __init__(self, check, options, deadline):
        self._name, self._keep = check.name, options.keep
        self.is_exclusive = check.exclusive
        self._deadline = deadline
        self._timeout, self._is_interrupted = options.timeout or check.timeout, False
        self._directory = tempfile.mkdtemp(prefix='ingestd-end-to-end-', dir=options.directory)
        self.reports, writer = multiprocessing.Pipe(duplex=False)
        bench = Bench(options, self._directory, check.is_reduced, has_valid_state(check.function))
        self._process = multiprocessing.get_context('fork').Process(target=_work, args=(check, bench, writer))
        self._start = time.monotonic()
        self._process.start()
        os.setpgid(self._process.pid, self._process.pid)
        writer.close()

    def poll(self):
        """The result, or None while the check is running."""
        seconds = time.monotonic() - self._start
        allowed = min(self._timeout, self._deadline - self._start)
        if self.reports.poll():
            try:
                outcome, detail, cpu_seconds = self.reports.recv()
            except EOFError:
                outcome, detail, cpu_seconds = FAILED, 'the check exited without a result', 0
        elif seconds > allowed + CLEANUP_SECONDS:
            outcome, detail, cpu_seconds = FAILED, 'the check did not stop and was killed', 0
        else:
            if seconds > allowed:
                self.interrupt()
            return None
        if self._is_interrupted and allowed < self._timeout:
            outcome, detail = LEFT_OUT, ''
        elif self._is_interrupted:
            outcome, detail = FAILED, f'timed out after {self._timeout:g} s\n{detail}'
        return Result(self._name, outcome, detail.rstrip(), seconds, cpu_seconds)

    def interrupt(self):
        if not self._is_interrupted:
            self._is_interrupted = True
            self._process.terminate()

    def close(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.join()
        self.reports.close()
        if self._keep or os.path.exists(os.path.join(self._directory, EVIDENCE)):
            print(f'    kept {self._directory}')
        else:
            shutil.rmtree(self._directory, ignore_errors=True)


def _work(check, bench, reports):
    # The parent does the same; neither can tell which of the two runs first.
    os.setpgid(0, 0)
    # Shells start background jobs with SIGINT ignored, and the programs under test would inherit that.
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, signal.default_int_handler)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    Daemon.timers = {} if check.tier == 'full' else TEST_TIMERS
    outcome, detail = _perform(check, bench)
    reports.send((outcome, detail, sum(os.times()[:4])))


def _perform(check, bench):
    try:
        check.function(bench)
        bench.end()
        expect_standing(check.function, bench)
        return PASSED, bench.note
    except InputMissing as reason:
        return NO_INPUT, str(reason)
    except CheckSkipped as reason:
        return SKIPPED, str(reason)
    except (CheckFailed, WireError) as failure:
        return FAILED, f'{failure}\n{bench.logs}'
    except (Exception, KeyboardInterrupt):
        return FAILED, traceback.format_exc() + bench.logs
    finally:
        bench.end()
