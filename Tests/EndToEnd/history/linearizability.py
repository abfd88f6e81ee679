"""Checks the history of one key against a register, by Wing and Gong's search with Lowe's memoization."""
import dataclasses
import math

OK, FAILED, UNKNOWN = 'ok', 'failed', 'unknown'
ANY = object()


@dataclasses.dataclass(eq=False)
class Operation:
    """One call of a client, including its retries. The value None is an absent key.

    kind: 'read' returns `value`. 'write' stores it if the key has `expected`, and 'refused' finds that it has not.
    end: The latest time at which it may take effect.
    """

    tag: str
    key: str
    kind: str
    start: float
    value: object = None
    expected: object = ANY
    outcome: str = UNKNOWN
    end: float = math.inf
    returned: float = math.inf
    detail: str = ''

    def apply(self, state):
        """[the next state], or [] if this result is impossible in `state`."""
        matches = self.expected is ANY or self.expected == state
        if self.kind == 'read':
            return [state] if state == self.value else []
        if self.kind == 'refused':
            return [] if matches else [state]
        return [self.value] if matches else []

    def __str__(self):
        condition = '' if self.expected is ANY else f' if {self.expected}'
        return (
            f'{self.start:8.2f} {self.returned:8.2f} (until {self.end:.2f}) {self.tag} {self.kind} {self.value}'
            f'{condition}: {self.outcome} {self.detail}')


def find_violation(history):
    """None if the history is linearizable, and otherwise the first operation that no order can include."""
    seen_values = {op.value for op in history if op.kind == 'read' and op.outcome == OK}
    seen_values |= {op.expected for op in history if op.kind == 'write'}
    has_refusals = any(op.kind == 'refused' for op in history)
    operations = sorted(
        (op for op in history if op.outcome == OK or op.outcome == UNKNOWN and op.kind == 'write'
         and (has_refusals or op.value in seen_values)), key=lambda op: op.start)
    required = [op for op in operations if op.outcome == OK]
    first = (frozenset(), None)
    stack, visited, furthest = [first], {first}, None
    while stack:
        done, state = stack.pop()
        waiting = [op for op in required if op not in done]
        if not waiting:
            return None
        due = min(waiting, key=lambda op: op.end)
        furthest = due if furthest is None or due.end > furthest.end else furthest
        # An operation with an unknown outcome is optional, but cannot follow one that began after its end.
        now = max((op.start for op in done), default=-math.inf)
        candidates = [op for op in operations if op not in done and op.start <= due.end and op.end >= now]
        # A possible operation that changes nothing loses no order if it goes first.
        reads = [op for op in candidates if op.kind != 'write' and op.apply(state)]
        for op in reads[:1] or sorted(candidates, key=lambda op: op.outcome == OK):
            for following in op.apply(state):
                if (step := (done | {op}, following)) not in visited:
                    visited.add(step)
                    stack.append(step)
    return furthest
