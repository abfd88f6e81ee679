"""Orders the checks of a run that has a deadline: a core that always runs, and a rotation for the remaining time."""
import pathlib
import random
import re
import subprocess

import catalog

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
RECENT_COMMITS = 20
# A regression in these guarantees loses data, so it must not wait for the rotation.
ALWAYS_CHECKED = (
    'Durable', 'A source is deleted only for a good copy', 'Once and not late', 'Fault tolerant',
    'Corruption detected', 'Upgradable')
# No other test would notice a regression in these counts.
COST_CHECKS = {'large_transfers_fill_the_lanes_and_read_each_byte_once'}
# The Python package builds on internals of fsspec, which differ between its oldest and its newest release.
PYTHON_CHECKS = {
    'the_python_package_passes_its_tests', 'the_python_package_is_not_silently_wrong',
    'the_python_package_works_with_its_oldest_dependencies'}


def guarantees():
    """{heading: names of its checks} of the lists in GUARANTEES.md."""
    text = pathlib.Path(__file__).with_name('GUARANTEES.md').read_text()
    sections = [section.partition('\n') for section in text.split('\n## ')[1:]]
    return {heading: set(re.findall(r'(?m)^- `(\w+)`', body)) for heading, _, body in sections}


def core(checks):
    """The default tier, and checks of the ci tier that complete the coverage of the guarantees."""
    available = catalog.select(checks, 'ci', '')
    names = {check.name for check in available if check.tier == 'default'} | COST_CHECKS | PYTHON_CHECKS
    for heading, listed in guarantees().items():
        candidates = sorted(listed & {check.name for check in available})
        if heading in ALWAYS_CHECKED:
            names.update(candidates)
        elif not listed & names:
            names.update(candidates[:1])
    return [check for check in available if check.name in names]


def rotation(checks, seed, changed_modules):
    """The other checks that the debug build can run: those of changed modules first, and otherwise shuffled."""
    in_core = {check.name for check in core(checks)}
    forms = {check.name: check for check in checks + catalog.select(checks, 'ci', '')}
    others = [check for check in forms.values() if check.name not in in_core and not check.needs_release_build]
    random.Random(seed).shuffle(others)
    return sorted(others, key=lambda check: check.function.__module__ not in changed_modules)


def recently_changed_modules():
    """The modules that the latest commits changed. A copy of the sources without a history has none."""
    command = ['git', 'log', f'--max-count={RECENT_COMMITS}', '--format=', '--name-only', '--relative=Tests/EndToEnd']
    done = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True, check=False)
    return {path.removesuffix('.py').replace('/', '.') for path in done.stdout.splitlines()}
