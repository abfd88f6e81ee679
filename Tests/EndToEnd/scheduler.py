"""Runs checks concurrently, each in a process group of its own and under a timeout."""
import contextlib
import dataclasses
import multiprocessing
import multiprocessing.connection
import os
import shutil
import signal
import tempfile
import time
import traceback

from bench import EVIDENCE, Bench
from daemon import CheckFailed, CheckSkipped, Daemon
from standing import expect_standing, has_valid_state
from wire import WireError

PASSED, FAILED, SKIPPED = 'passed', 'FAILED', 'skipped'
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


def run_checks(checks, options):
    """Yields each result as it becomes available. Exclusive checks run last, one at a time."""
    yield from _run([check for check in checks if not check.exclusive], options, options.jobs)
    yield from _run([check for check in checks if check.exclusive], options, 1)


def _run(pending, options, job_count):
    jobs = []
    try:
        while pending or jobs:
            while pending and len(jobs) < job_count:
                jobs.append(_Job(pending.pop(0), options))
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
    def __init__(self, check, options):
        self._name, self._keep = check.name, options.keep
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
        if self.reports.poll():
            try:
                outcome, detail, cpu_seconds = self.reports.recv()
            except EOFError:
                outcome, detail, cpu_seconds = FAILED, 'the check exited without a result', 0
        elif seconds > self._timeout + CLEANUP_SECONDS:
            outcome, detail, cpu_seconds = FAILED, 'the check did not stop and was killed', 0
        else:
            if seconds > self._timeout:
                self.interrupt()
            return None
        if self._is_interrupted:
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
    except CheckSkipped as reason:
        return SKIPPED, str(reason)
    except (CheckFailed, WireError) as failure:
        return FAILED, f'{failure}\n{bench.logs}'
    except (Exception, KeyboardInterrupt):
        return FAILED, traceback.format_exc() + bench.logs
    finally:
        bench.end()
