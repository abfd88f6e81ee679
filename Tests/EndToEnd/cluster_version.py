"""The cluster versions that the build under test and the releases activate."""
from cluster import expect_in_time

NEWEST_VERSION = 11
# On an older state, a daemon only upgrades.
OLDEST_SERVED_VERSION = 9
# The highest cluster version of each release.
RELEASES = {
    '0.1.0': 1, '0.2.0': 2, '0.3.0': 3, '0.4.0': 4, '0.5.0': 5, '0.6.0': 6, '0.7.0': 7, '0.8.0': 8, '0.9.0': 9,
    '0.10.0': 10}
LATEST_RELEASE = [*RELEASES][-1]


def active_version(daemon):
    return daemon.api.get_json('/health/report')['cluster_version']


def expect_newest_version(daemon, newest=NEWEST_VERSION):
    def find():
        found = active_version(daemon)
        return None if found == newest else f'the cluster version is {found}, expected {newest}'
    expect_in_time(find)
