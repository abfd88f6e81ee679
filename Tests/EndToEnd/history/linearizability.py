"""Checks the history of one key against a register, by Wing and Gong's search with Lowe's memoization."""

import collections
import dataclasses
import math

OK, FAILED, UNKNOWN = 'ok', 'failed', 'unknown'
ANY, UNSEEN = object(), object()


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
    etag: str = ''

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
            f'{condition}: {self.outcome} {self.detail}'
        )


def find_violation(history):
    """None if the history is linearizable, and otherwise the first operation that no order can include."""
    required = sorted((op for op in history if op.outcome == OK), key=lambda op: op.end)
    optional = _optional_writes(history)
    # For the required operations that are done and the state, the sets of optional ones that have led there.
    visited = collections.defaultdict(list)
    stack, furthest = [(0, frozenset(), None, -math.inf)], 0
    while stack:
        done, used, state, now = stack.pop()
        if any(other <= used for other in visited[done, state]):
            continue
        visited[done, state].append(used)
        first = (~done & done + 1).bit_length() - 1
        if first == len(required):
            return None
        furthest, due = max(furthest, first), required[first].end
        ready = {
            number: op
            for number, op in enumerate(required[first:], first)
            if op.start <= due and not done >> number & 1
        }
        # An optional write cannot follow an operation that began after its end.
        available = [op for op in optional if op not in used and op.start <= due and op.end >= now]
        expiry = available[0].end if available else math.inf
        # A possible operation that changes nothing loses no order if it goes first.
        reads = [
            number for number, op in ready.items() if op.kind != 'write' and op.start <= expiry and op.apply(state)
        ]
        if not reads:
            for op in _enabling_writes(available, ready.values(), state):
                stack.append((done, used | {op}, op.value, max(now, op.start)))
        for number in reads[:1] or reversed(ready):
            for following in ready[number].apply(state):
                stack.append((done | 1 << number, used, following, max(now, ready[number].start)))
    return required[furthest]


def _optional_writes(history):
    """The writes with an unknown outcome, by their end. Values that no operation has seen become equal."""
    seen = {op.value for op in history if op.kind == 'read' and op.outcome == OK}
    seen |= {op.expected for op in history} | {None}
    writes = [
        op if op.value in seen else dataclasses.replace(op, value=UNSEEN)
        for op in history
        if op.outcome == UNKNOWN and op.kind == 'write'
    ]
    return sorted(writes, key=lambda op: op.end)


def _enabling_writes(available, ready, state):
    """The optional writes that make another operation possible, or that may be too late after the next one.

    Of equal ones, only the first to end is needed.
    """
    latest = max(op.start for op in ready)
    blocked = [op for op in (*ready, *available) if not op.apply(state)]
    distinct = {}
    for op in available:
        if op.apply(state) and (op.end < latest or any(other.apply(op.value) for other in blocked)):
            # One that starts after the end of another excludes that one.
            distinct.setdefault((op.value, op.expected, max(op.start, available[0].end)), op)
    return distinct.values()
