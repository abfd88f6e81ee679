"""Judges a history: each key is a register, each command takes effect at most once, and none takes effect late."""
import collections

from daemon import expect
from history.clients import JOB_KEY, OBJECT_KEYS, VERSIONS
from history.linearizability import FAILED, OK, UNKNOWN, find_violation


def apply_freezes(history, site, freezes):
    """Bounds the calls whose requests went only to a node that was then frozen until their clients had given up."""
    for operation in history:
        if operation.outcome != UNKNOWN:
            continue
        reached = [node for node in site.nodes if node.arrivals(operation.tag)]
        for freeze in freezes:
            if reached != [freeze.node] or operation.returned > freeze.end:
                continue
            if min(freeze.node.arrivals(operation.tag)) > freeze.start:
                operation.outcome, operation.detail = FAILED, operation.detail + ' (its server was frozen)'
            elif site.cluster:
                operation.end = min(operation.end, freeze.end)


def expect_linearizable(history, keys=(*OBJECT_KEYS, JOB_KEY)):
    for key in keys:
        operations = [operation for operation in history if operation.key == key]
        if culprit := find_violation(operations):
            related = [
                str(other) for other in operations if other.start <= culprit.end
                and (other.returned >= culprit.start - 3 or other.value == culprit.value is not None)]
            expect(False, 'the history of %s cannot include\n%s\nafter\n%s', key, culprit, '\n'.join(related[-60:]))


def expect_versions(history, daemon):
    """Each add has made at most one version, and each removal has removed at most one."""
    live = daemon.api.get_lines(f'/catalog/{VERSIONS}/versions')
    removed = daemon.api.get_lines(f'/catalog/{VERSIONS}/versions?removed=true')
    for version in removed:
        expect(daemon.api.request('POST', f'/catalog/{VERSIONS}/versions/{version["version"]}/restore').status == 200,
               'cannot restore %s', version)
    contents = collections.Counter(daemon.read_back(version['pin']['root']).decode() for version in live + removed)
    calls = [operation for operation in history if operation.key == VERSIONS]
    for call in calls:
        allowed = {OK: [1], UNKNOWN: [0, 1], FAILED: [0]}[call.outcome]
        expect(call.kind != 'add' or contents[call.value] in allowed,
               'this add has made %d versions:\n%s', contents[call.value], call)
    removals = [call for call in calls if call.kind == 'remove']
    named = [call.value for call in removals if call.outcome == OK]
    numbers = {version['version'] for version in removed}
    expect(set(named) <= numbers, 'the clients have removed %s, but %s are removed', named, numbers)
    expect(len(numbers - set(named)) <= sum(call.outcome == UNKNOWN for call in removals),
           'the versions %s are removed after these calls:\n%s', numbers, '\n'.join(map(str, removals)))
