"""Tests of the history test's judge."""
import math
import unittest

from history.linearizability import OK, UNKNOWN, Operation, find_violation


def operation(kind, value, start, end, outcome=OK, **fields):
    return Operation('', 'key', kind, start, value, outcome=outcome, end=end, **fields)


class LinearizabilityTests(unittest.TestCase):
    def test_concurrent_writes_take_either_order(self):
        for last in 'ab':
            history = [operation('write', 'a', 0, 3), operation('write', 'b', 1, 2), operation('read', last, 4, 5)]
            self.assertIsNone(find_violation(history))

    def test_a_write_takes_effect_once(self):
        history = [operation('write', 'a', 0, 9), operation('write', 'b', 3, 4)]
        history += [operation('read', value, start, start + 1) for value, start in (('a', 1), ('b', 5), ('a', 7))]
        self.assertIs(find_violation(history), history[-1])

    def test_an_unknown_write_is_optional_and_bounded_by_its_end(self):
        def history(end, last):
            return [
                operation('write', 'a', 0, end, UNKNOWN), operation('write', 'b', 2, 3), operation('read', last, 4, 5)]
        self.assertIsNone(find_violation(history(math.inf, 'a')))
        self.assertIsNone(find_violation(history(1, 'b')))
        self.assertIsNotNone(find_violation(history(1, 'a')))

    def test_conditions_are_checked(self):
        both = [operation('write', value, 0, 1, expected=None) for value in 'ab']
        self.assertIsNotNone(find_violation(both))
        self.assertIsNone(find_violation([both[0], operation('refused', 'b', 0, 1, expected=None)]))
        self.assertIsNotNone(find_violation([operation('refused', 'b', 0, 1, expected=None)]))
