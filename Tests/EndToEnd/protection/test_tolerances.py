"""The judge of "Maintenance never weakens data", on placements whose tolerances are known."""

import unittest
from unittest import mock

from protection.surveys import Holding, Survey, Unsteady, find_weakening, keep_retained_layouts
from protection.tolerances import File, Form, Site, best_tolerance, replica, tolerance_of

CODE = Form.of_code('8+4')
SERVERS = [[Site(f'{number}:{disk}', str(number), zone) for disk in range(6)] for number, zone in enumerate('aabc')]
MEMBERS = frozenset(site for disks in SERVERS for site in disks)


def fragments(*counts, form=CODE):
    sites = [site for disks, count in zip(SERVERS, counts) for site in disks[:count]]
    return frozenset(File(site, form, number) for number, site in enumerate(sites))


def survey(files, form=CODE, members=MEMBERS, shard='shard'):
    return Survey(members, {shard: Holding(files, {'root': form})}, {'root': (form, [shard])})


class ToleranceTests(unittest.TestCase):
    def test_uneven_zones(self):
        self.assertEqual(tolerance_of(fragments(3, 3, 3, 3)), (4, 1, 0))
        self.assertEqual(tolerance_of(fragments(2, 2, 4, 4)), (4, 1, 1))
        self.assertEqual(tolerance_of(fragments(6, 0, 3, 3)), (4, 0, 0))
        self.assertEqual(best_tolerance(CODE, MEMBERS), (4, 1, 1))

    def test_too_few_fragments_are_unreadable(self):
        self.assertEqual(tolerance_of(fragments(4, 3)), (-1, -1, -1))

    def test_a_second_copy_of_a_fragment_counts_once(self):
        files = fragments(1, 0, 1, 1, form=Form(2, 3))
        self.assertEqual(tolerance_of(files | {File(SERVERS[1][0], Form(2, 3), 0)}), (1, 1, 1))

    def test_either_form_restores_a_shard(self):
        self.assertEqual(tolerance_of(fragments(6, 6) | {replica(SERVERS[2][0])}), (5, 1, 1))


class WeakeningTests(unittest.TestCase):
    def test_a_lost_zone_is_found(self):
        self.assertIn('shard shard', find_weakening(survey(fragments(4, 0, 4, 4)), survey(fragments(3, 1, 5, 3))))
        self.assertIsNotNone(find_weakening(survey(fragments(4, 0, 4, 4)), survey(fragments(3, 3, 3, 3))))
        self.assertIsNone(find_weakening(survey(fragments(3, 3, 3, 3)), survey(fragments(4, 4, 2, 2))))

    def test_a_surplus_replica_may_go(self):
        files = [replica(disks[0]) for disks in SERVERS]
        before = survey(frozenset(files), Form(1, 2))
        self.assertIsNone(find_weakening(before, survey(frozenset(files[2:]), Form(1, 2))))
        self.assertIsNotNone(find_weakening(before, survey(frozenset(files[:2]), Form(1, 2))))

    def test_fewer_members_may_protect_less(self):
        after = survey(fragments(0, 0, 6, 6), members=frozenset(SERVERS[2] + SERVERS[3]))
        self.assertIsNone(find_weakening(survey(fragments(4, 0, 4, 4)), after))

    def test_a_weaker_replacement_of_a_shard_is_found(self):
        before, after = survey(fragments(4, 0, 4, 4)), survey(fragments(0, 0, 6, 6), shard='compacted')
        self.assertIn('root root', find_weakening(before, after))

    def test_a_destroyed_disk_protected_nothing(self):
        before, after = survey(fragments(4, 0, 4, 4)), survey(fragments(3, 0, 5, 4))
        self.assertIsNone(find_weakening(before, after, destroyed={SERVERS[0][3].disk}))


class RetainedLayoutTests(unittest.TestCase):
    """The root had fragments, and now has another shard that still waits for its conversion."""

    def setUp(self):
        self.before = survey(fragments(4, 0, 4, 4))
        self.after = survey(frozenset([replica(SERVERS[0][0])]), shard='new')

    def judge(self, old_shard_status, current):
        api = mock.Mock(**{'request.return_value.status': old_shard_status})
        with mock.patch('protection.surveys.take_survey', return_value=current):
            keep_retained_layouts(api, self.before, self.after)
        return find_weakening(self.before, self.after)

    def test_a_retained_layout_protects_the_root(self):
        self.assertIsNone(self.judge(200, self.after))

    def test_a_release_before_the_conversion_is_judged(self):
        self.assertIn('root root', self.judge(404, self.after))

    def test_a_conversion_that_ended_meanwhile_needs_another_survey(self):
        with self.assertRaises(Unsteady):
            self.judge(404, survey(fragments(4, 0, 4, 4), shard='new'))


if __name__ == '__main__':
    unittest.main()
