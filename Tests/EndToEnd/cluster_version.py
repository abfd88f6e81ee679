"""The cluster version that the build under test activates."""
from cluster import expect_in_time

NEWEST_VERSION = 5


def active_version(daemon):
    return daemon.api.get_json('/health/report')['cluster_version']


def expect_newest_version(daemon):
    def find():
        found = active_version(daemon)
        return None if found == NEWEST_VERSION else f'the cluster version is {found}, expected {NEWEST_VERSION}'
    expect_in_time(find)
