"""The automatic redundancy for disks of equal size, found by trying placements. It shares no code with the daemon."""

import collections

from protection.tolerances import Form, Tolerance, best_tolerance

ONE_REPLICA, TWO_REPLICAS = Form(1, 1), Form(1, 2)
CODES = [Form.of_code(code) for code in ('8+4', '4+2', '4+4', '2+2')]


def automatic_form(sites):
    """What new data gets on this frozenset of disks."""
    disk_counts = collections.Counter(site.server for site in sites)
    has_servers = len(disk_counts) > 1
    left_in_outage = len(sites) - (max(disk_counts.values()) if has_servers else 1)
    for code in CODES:
        if code.count <= len(sites) and is_writable(code, left_in_outage):
            if not has_servers or protection_of(code, sites).servers:
                return code
    return TWO_REPLICAS if len(sites) > 1 else ONE_REPLICA


def grown_form(form, sites):
    """What a dataset that had `form` gets once the installation has grown to these disks."""
    choice = automatic_form(sites)
    old, new = protection_of(form, sites), protection_of(choice, sites)
    gains = new.disks and not old.disks or new.servers and not old.servers
    return choice if gains and new.covers(old) else form


def is_writable(form, disk_count):
    """Whether a write during an outage has enough disks: one more than a read needs."""
    return disk_count > form.needed


def protection_of(form, sites):
    """What every shard of that form must survive. A second server and a zone are not promised."""
    best = best_tolerance(form, sites)
    return Tolerance(best.disks, min(best.servers, 1), 0)


def form_of(redundancy):
    """Of a redundancy as the API describes it."""
    return Form.of_code(redundancy['erasure']) if 'erasure' in redundancy else Form(1, redundancy['replicas_max'])
