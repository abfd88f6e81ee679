#!/usr/bin/env python3
"""End-to-end checks: start real daemons in temporary directories and use them as clients do.

  run.py                                        the default tier, with the release build
  run.py --tier ci                              also the checks that need root or third-party programs
  run.py --deadline 600                         CI's core, then other checks of any tier until 600 s have passed
  run.py --only 'kill|checks_space' --bin DIR   matching checks of any tier, with other binaries
  run.py --tier ci --only any_two_of_six        the reduced form of a check of the full tier
  run.py --only a_kill --kills 200 --seed 7     more rounds and a fixed seed

Exits with 1 if a check fails or none matches. If CI is set, a skipped check also counts as a failure, unless it
lacks only optional input: the external fixtures or the programs of a release.
"""
import argparse
import collections
import contextlib
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import time

import catalog
import selection
from scheduler import FAILED, LEFT_OUT, NO_INPUT, PASSED, SKIPPED, run_checks

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
BUILD = REPOSITORY / '.build'
SLOWEST_COUNT = 20
# Option: (type, default, default with --tier full, help).
WORKLOADS = {
    'kills': (int, 6, 30, 'rounds of the SIGKILL checks'),
    'ranges': (int, 200, 1000, 'random byte ranges to read'),
    'rounds': (int, 80, 200, 'operations of the concurrent add, remove and read check'),
    'steps': (int, 100, 100, 'steps of the edit model and of the complete form of the lifetime test'),
    'sequences': (int, 100, 100, 'seeds of the attribute model, counted from --seed'),
    'limit-bytes': (int, 1 << 20, None, 'omit import vectors with larger inputs or generated directories'),
    'disk-share': (float, 0.1, 0.1, 'fraction of the fault modes to inject at each disk operation, at least one'),
    'copies-share': (float, 0.01, 0.01, 'fraction of the faults to inject on a peer that receives replicas'),
    'soak': (float, 1, 1, 'minutes of the soak check; raise --timeout with it'),
    'scale': (int, 1, 1, 'size multiplier of the large dataset; 32 gives 6 GiB'),
}


def read_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add, path = parser.add_argument, lambda text: pathlib.Path(text).absolute()
    add('--tier', choices=catalog.TIERS, help='run this tier and the lower ones')
    add('--only', default='', metavar='REGEX', help='select checks by function, module or folder name')
    add('--deadline', type=float, metavar='SECONDS', help="run CI's core, and other checks until this time has passed")
    add('--list', action='store_true', help='list the selected checks with their tiers')
    add('--jobs', type=int, default=len(os.sched_getaffinity(0)) + 1, help='concurrent checks; default: cores + 1')
    add('--timeout', type=float, metavar='SECONDS', help='override the timeout of each check')
    add('--seed', type=int, help='default: derived from the commit')
    add('--bin', type=path, default=BUILD / 'release', help='directory with ingestd and ingest-cli')
    add('--daemon', type=path, help='default: ingestd in --bin')
    add('--cli', type=path, help='default: ingest-cli in --bin')
    add('--debug-daemon', type=path, default=BUILD / 'debug' / 'ingestd', help='ingestd with disk fault injection')
    add('--tree', type=path, help='add and download this directory instead of a generated one')
    add('--directory', type=path, help='parent of the temporary directories; use a disk, not tmpfs')
    add('--pictures', type=path, default=BUILD / 'pictures', help='directory for screenshots of the web UI')
    add('--keep', action='store_true', help='keep the temporary directories')
    for name, (kind, short, _, text) in WORKLOADS.items():
        add('--' + name, type=kind, default=short, help=text)
    if parser.parse_args().tier == 'full':
        parser.set_defaults(**{name.replace('-', '_'): full for name, (_, _, full, _) in WORKLOADS.items()})
    options = parser.parse_args()
    if options.jobs < 1:
        parser.error('--jobs must be at least 1')
    try:
        re.compile(options.only)
    except re.error as error:
        parser.error(f'--only is not a regular expression: {error}')
    if options.deadline is not None and options.tier not in (None, 'ci'):
        parser.error('--deadline belongs to the ci tier')
    options.has_full_workloads = options.tier == 'full'
    options.tier = options.tier or ('full' if options.only else 'default')
    options.daemon = options.daemon or options.bin / 'ingestd'
    options.cli = options.cli or options.bin / 'ingest-cli'
    if options.seed is None:
        options.seed = int(subprocess.check_output([REPOSITORY / 'Scripts' / 'seed']))
    return options


def report(results, core, options, rotation=()):
    """Prints each result as it arrives and then a summary. Returns the exit status."""
    start, found = time.monotonic(), collections.defaultdict(list)
    unfinished = {check.name for check in core}
    for result in results:
        found[result.outcome].append(result)
        if result.outcome != LEFT_OUT:
            print(describe(result), flush=True)
        if options.deadline is not None and unfinished == {result.name}:
            report_core(time.monotonic() - start, options.deadline)
        unfinished.discard(result.name)
    report_times(found[PASSED] + found[FAILED])
    if options.deadline is not None:
        print(f'left out: {len(found[LEFT_OUT])} checks of the rotation did not fit before the deadline')
    for result in found[FAILED]:
        tier = 'ci' if any(check.name == result.name and check.is_reduced for check in [*core, *rotation]) else 'full'
        print(f'To rerun: {rerun_command(result.name, tier, options)}')
    skipped = found[SKIPPED] + found[NO_INPUT]
    print(f'{len(found[PASSED])} passed, {len(found[FAILED])} failed, {len(skipped)} skipped')
    return 1 if found[FAILED] or found[SKIPPED] and os.environ.get('CI') else 0


def describe(result):
    outcome = SKIPPED if result.outcome == NO_INPUT else result.outcome
    times = f'{result.seconds:6.1f} s {result.cpu_seconds:6.1f} s CPU'
    return f'{outcome:7} {times}  {result.name}{result.detail and ": " + result.detail}'


def report_core(seconds, deadline):
    if seconds > deadline:
        print(f'warning: the core ended {seconds - deadline:.0f} s after the deadline, so no other check runs')
    else:
        print(f'the core ended {deadline - seconds:.0f} s before the deadline')


def report_times(results):
    seconds, cpu_seconds = sum(result.seconds for result in results), sum(result.cpu_seconds for result in results)
    print(f'slowest of {len(results)} checks, which took {seconds:.0f} s and {cpu_seconds:.0f} s of CPU together:')
    for result in sorted(results, key=lambda result: -result.seconds)[:SLOWEST_COUNT]:
        print(f'  {result.seconds:6.1f} s {result.cpu_seconds:6.1f} s CPU  {result.name}')
    print()


def rerun_command(name, tier, options):
    # `--tier full` would also select its larger workloads.
    words = ['--tier', tier] if tier == 'ci' or options.has_full_workloads else []
    programs = options.bin.relative_to(REPOSITORY) if options.bin.is_relative_to(REPOSITORY) else options.bin
    words += ['--bin', str(programs), '--seed', str(options.seed), '--only', f'^{name}$']
    return shlex.join(['Tests/EndToEnd/run.py', *words])


def choose(options):
    """The checks that always run, and those that fill the time until the deadline."""
    checks = catalog.discover()
    if options.deadline is None:
        return catalog.select(checks, options.tier, options.only), []
    rotation = selection.rotation(checks, options.seed, selection.recently_changed_modules())
    return catalog.select(selection.core(checks), 'ci', options.only), catalog.select(rotation, 'full', options.only)


def main():
    options = read_options()
    deadline = time.monotonic() + (options.deadline or 0)
    checks, rotation = choose(options)
    if not checks + rotation:
        sys.exit(f'no check up to the {options.tier} tier matches {options.only!r}; see --tier full --list')
    if options.list:
        for check in checks + rotation:
            print(f'{check.tier:8}{check.name}{" (reduced)" * check.is_reduced}{" (rotation)" * (check in rotation)}')
        return 0
    for program in options.daemon, options.cli:
        if not os.access(program, os.X_OK):
            sys.exit(f'{program} not found; run Scripts/build or pass --bin')
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    count = f'{len(checks)} checks' + (f' and up to {len(rotation)} of the rotation' if rotation else '')
    print(f'{count}, {options.jobs} at a time, daemon {options.daemon}, seed {options.seed}', flush=True)
    with contextlib.closing(run_checks(checks, options, rotation, deadline)) as results:
        return report(results, checks, options, rotation)


if __name__ == '__main__':
    sys.exit(main())
