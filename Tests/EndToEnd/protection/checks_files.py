"""Writes during an outage weaken no file that was acknowledged before it. The lifetime test does this on servers."""

from catalog import mark
from disks.servers import Server
from edit_model.service import Endpoint, Service
from protection.checks_defaults import QUICK_PROBE, fail_disks
from protection.files import FileWatch, Rewrites
from protection.holdings import Holdings, folders_of
from protection.tolerances import Tolerance
from standing import DISK_FAULTS, expects_errors


def rewrite_without_a_disk(bench, *steps):
    """The code is 2+2, and a write during the outage gets three fragments."""
    daemon = Server(bench, 4, environment=QUICK_PROBE)
    service = Service(bench, [Endpoint.configure(daemon)])
    daemon.start().expect_disks()
    watch = FileWatch(Holdings(lambda: folders_of([daemon])), Tolerance(disks=2, servers=0, zones=0))
    rewrites = Rewrites(service, 'data', watch, bench.random)
    rewrites.store()
    fail_disks(daemon, [bench.random.choice(daemon.disks)])
    for step in steps:
        step(rewrites)
    daemon.stop()


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_merge_during_an_outage_weakens_no_object(bench):
    rewrite_without_a_disk(bench, Rewrites.merge_draft)


@expects_errors(DISK_FAULTS)
@mark('ci')
def duplicates_from_an_outage_weaken_no_file(bench):
    rewrite_without_a_disk(bench, Rewrites.add_and_prune_duplicates)


CHECKS = [a_merge_during_an_outage_weakens_no_object, duplicates_from_an_outage_weaken_no_file]
