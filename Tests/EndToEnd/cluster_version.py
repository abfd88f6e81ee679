"""The cluster version that the build under test activates."""
from cluster import expect_in_time

NEWEST_VERSION = 9


def active_version(daemon):
    return daemon.api.get_json('/health/report')['cluster_version']


def expect_newest_version(daemon, newest=NEWEST_VERSION):
    def find():
        found = active_version(daemon)
        return None if found == newest else f'the cluster version is {found}, expected {newest}'
    expect_in_time(find)
