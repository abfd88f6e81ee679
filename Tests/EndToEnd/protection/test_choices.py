"""Tests of the oracles for automatic redundancy. Run with: python3 -m unittest discover Tests/EndToEnd"""

import pathlib
import tempfile
import unittest

from archives import text_of_cid
from daemon import CheckFailed
from fragments import fragment_file, shard_file
from protection.choices import ONE_REPLICA, TWO_REPLICAS, automatic_form, grown_form
from protection.conversions import Conversions
from protection.holdings import CID_IN_HEADER, LOST, Holdings
from protection.tolerances import File, Form, Site, Tolerance, replica

code = Form.of_code


def sites(*disk_counts):
    return frozenset(
        Site(f'{server}-{disk}', str(server), '') for server, count in enumerate(disk_counts) for disk in range(count)
    )


class ChoiceTests(unittest.TestCase):
    def test_the_choices_are_those_of_the_manual(self):
        table = {
            (1,): ONE_REPLICA,
            (2,): TWO_REPLICAS,
            (4,): code('2+2'),
            (12,): code('8+4'),
            (1, 1): TWO_REPLICAS,
            (1, 1, 1): TWO_REPLICAS,
            (12, 12): code('4+4'),
            (4, 4, 4): code('4+2'),
            (12, 12, 12): code('8+4'),
            (1,) * 6: code('4+2'),
        }
        self.assertEqual({counts: automatic_form(sites(*counts)) for counts in table}, table)

    def test_a_policy_grows_only_to_survive_a_first_disk_or_server(self):
        self.assertEqual(grown_form(ONE_REPLICA, sites(4)), code('2+2'))
        self.assertEqual(grown_form(TWO_REPLICAS, sites(4, 4, 4)), TWO_REPLICAS)
        self.assertEqual(grown_form(code('4+2'), sites(6, 3)), code('2+2'))

    def test_a_policy_does_not_trade_a_disk_for_a_server(self):
        self.assertEqual(grown_form(code('4+2'), sites(6, 2)), code('4+2'))


class HoldingsTests(unittest.TestCase):
    def test_fragments_and_replicas_of_a_shard_count_together(self):
        content = bytes(range(256))
        shard, places = shard_file([bytes(1000) + content]), sorted(sites(2, 1, 1))
        cid, root = text_of_cid(shard[CID_IN_HEADER]), pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        holdings = Holdings(lambda: {site: root / site.disk for site in places})

        def store(site, name, data):
            (root / site.disk / 'shards').mkdir(parents=True)
            (root / site.disk / 'shards' / f'{name}.1-0.car').write_bytes(data)

        for number, site in enumerate(places[:3]):
            store(site, f'fragment{number}', fragment_file(shard, 2, 2, number))
        self.assertEqual(holdings.tolerances([content, content[::-1]]), [Tolerance(1, 0, 0), LOST])
        self.assertIn(cid, holdings.find_weak_shard(Tolerance(1, 1, 0)))
        store(places[3], cid, shard)
        self.assertEqual(holdings.tolerances([content]), [Tolerance(2, 1, 0)])
        self.assertIsNone(holdings.find_weak_shard(Tolerance(1, 1, 0)))


class ConversionTests(unittest.TestCase):
    SITE = Site('disk', 'server', '')
    REPLICA, NARROW, WIDE = replica(SITE), File(SITE, code('2+2'), 0), File(SITE, code('4+2'), 0)

    def judge(self, *surveys, excused=()):
        """Each survey has the files of one shard."""
        pending = [{'shard': files} if files else {} for files in surveys]
        conversions = Conversions(lambda: pending.pop(0))
        conversions.excuse(excused)
        while pending:
            conversions.expect_no_return()
        return conversions.count

    def test_a_return_fails(self):
        with self.assertRaisesRegex(CheckFailed, 'back and forth'):
            self.judge({self.NARROW}, {self.WIDE}, {self.NARROW})

    def test_a_temporary_replica_is_no_return(self):
        surveys = {self.REPLICA}, {self.WIDE}, {self.WIDE, self.REPLICA}, {self.REPLICA, self.NARROW}, {self.NARROW}
        self.assertEqual(self.judge(*surveys), 2)

    def test_a_shard_that_is_stored_again_has_no_past(self):
        self.assertEqual(self.judge({self.REPLICA}, {self.WIDE}, set(), {self.REPLICA}), 1)

    def test_a_return_can_be_excused(self):
        self.assertEqual(self.judge({self.REPLICA}, {self.WIDE}, {self.REPLICA}, excused=[TWO_REPLICAS]), 2)
