"""Finds the checks: the functions listed in `CHECKS` of each `AREA/checks_*.py`."""
import dataclasses
import importlib
import pathlib
import re
from collections.abc import Callable

# Each tier includes those before it.
TIERS = ('default', 'ci', 'full')
TIMEOUT_SECONDS = {'default': 300, 'ci': 400, 'full': 1800}


@dataclasses.dataclass(frozen=True)
class Check:
    function: Callable
    tier: str = 'default'
    exclusive: bool = False
    timeout: float = TIMEOUT_SECONDS['default']
    has_reduced_form: bool = False
    is_reduced: bool = False
    needs_release_build: bool = False

    @property
    def name(self):
        return self.function.__name__


def mark(tier='default', *, exclusive=False, reduced=False, release_build=False, timeout=None):
    """Sets the tier of a check and its timeout in seconds. A check without a mark is in the default tier.

    exclusive: The check measures time or uses every core, so nothing may run beside it.
    reduced: The ci tier also runs this check of the full tier, with `bench.is_reduced` set. In that form it shares
        the machine with others, uses the test timers, and must not assert an upper bound on time.
    release_build: CI's rotation omits the check, because it needs optimized programs or would take most of the time.
        So does every exclusive check of the full tier, whose bounds on time are for those programs.
    """
    if tier not in TIERS:
        raise ValueError(f'unknown tier {tier!r}; use one of {TIERS}')

    def decorate(function):
        function.check = Check(
            function, tier, exclusive, timeout or TIMEOUT_SECONDS[tier], has_reduced_form=reduced,
            needs_release_build=release_build or exclusive and tier == 'full')
        return function
    return decorate


def discover():
    root = pathlib.Path(__file__).parent
    names = sorted('.'.join(path.relative_to(root).with_suffix('').parts) for path in root.rglob('checks_*.py'))
    functions = [function for name in names for function in importlib.import_module(name).CHECKS]
    return [getattr(function, 'check', Check(function)) for function in functions]


def select(checks, tier, pattern):
    """The checks up to `tier` whose name or module name (`AREA.checks_NAME`) matches `pattern`."""
    if tier == 'ci':
        checks = [_reduce(check) if check.has_reduced_form else check for check in checks]
    return [
        check for check in checks if TIERS.index(check.tier) <= TIERS.index(tier)
        and any(re.search(pattern, text) for text in (check.name, check.function.__module__))]


def _reduce(check):
    timeout = max(TIMEOUT_SECONDS['ci'], min(check.timeout, 3600) / 5)
    return Check(check.function, 'ci', exclusive=False, timeout=timeout, is_reduced=True)
