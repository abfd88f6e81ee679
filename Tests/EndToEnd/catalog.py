"""Finds the checks: the functions listed in `CHECKS` of each `checks_*.py`."""
import dataclasses
import importlib
import pathlib
import re
from collections.abc import Callable

import tiers

# Each tier includes those before it.
TIERS = ('default', 'ci', 'full')
TIMEOUT_SECONDS = {'default': 300, 'ci': 400, 'full': 1800}


@dataclasses.dataclass(frozen=True)
class Check:
    function: Callable
    tier: str = 'default'
    exclusive: bool = False
    timeout: float = TIMEOUT_SECONDS['default']
    is_reduced: bool = False

    @property
    def name(self):
        return self.function.__name__


def mark(tier='default', *, exclusive=False, timeout=None):
    """Sets the tier of a check, whether it must run without other checks, and its timeout in seconds."""
    if tier not in TIERS:
        raise ValueError(f'unknown tier {tier!r}; use one of {TIERS}')

    def decorate(function):
        function.check = Check(function, tier, exclusive, timeout or TIMEOUT_SECONDS[tier])
        return function
    return decorate


def discover():
    paths = sorted(pathlib.Path(__file__).parent.glob('checks_*.py'))
    return [_describe(function) for path in paths for function in importlib.import_module(path.stem).CHECKS]


def select(checks, tier, pattern):
    """The checks up to `tier` whose name or module name matches `pattern`."""
    if tier == 'ci':
        checks = [_reduce(check) if check.name in tiers.REDUCED else check for check in checks]
    return [
        check for check in checks if TIERS.index(check.tier) <= TIERS.index(tier)
        and any(re.search(pattern, text) for text in (check.name, check.function.__module__))]


def _reduce(check):
    return Check(check.function, 'ci', exclusive=False, timeout=TIMEOUT_SECONDS['ci'], is_reduced=True)


def _describe(function):
    if hasattr(function, 'check'):
        return function.check
    name, module = function.__name__, function.__module__
    tier = tiers.BY_CHECK.get(name) or tiers.BY_MODULE.get(module, 'default')
    return Check(function, tier, bool({name, module} & tiers.EXCLUSIVE), TIMEOUT_SECONDS[tier])
