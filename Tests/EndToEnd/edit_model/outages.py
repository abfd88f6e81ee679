"""Steps of the growing lifetime test in which disks or servers really fail. Each leaves the healing to its caller."""

import contextlib

from protection.choices import automatic_form, is_writable


class Outages:
    def __init__(self, sequence, installation, judges):
        self._sequence, self._installation, self._judges = sequence, installation, judges
        self._comparison, self._random = sequence.comparison, sequence.inputs.random

    @property
    def steps(self):
        return [self.disk_outage, self.server_outage, self.read_without_disks]

    def disk_outage(self, dataset):
        if len(disks := self._installation.disks) < 2:
            return None
        self._installation.fail_disk(disk := self._random.choice(disks))
        with self._degraded():
            self._comparison.expect_everything()
            self._write(dataset, disk_count=len(disks) - 1)
        disk.mount()
        return f'work without {disk.path.name}'

    def server_outage(self, dataset):
        if len(servers := self._installation.peers) < 2:
            return None
        (server := self._random.choice(servers)).kill()
        with self._degraded():
            for other in self._comparison.datasets:
                self._read_versions(other)
            if has_quorum := len(servers) > 2 or server is not servers[0]:
                self._installation.running[0].expect_disks('down', server.disks)
                self._write(dataset, disk_count=len(self._installation.disks) - len(server.disks))
                self._comparison.expect_everything()
        return f'{"work" if has_quorum else "read"} without {server.name}'

    def read_without_disks(self, dataset):
        """As many disks fail as the dataset's policy must survive, all of them holders of one of its shards."""
        if not (count := dataset.redundancy.tolerance.disks):
            return None
        shards = self._comparison.service.get('/shards/' + dataset.newest.root)[0]['shards']
        files = self._comparison.disks.shards()[self._random.choice(shards)['cid']]
        holders = [disk for disk in self._installation.disks if disk.path.name in {file.site.disk for file in files}]
        for disk in (failed := self._random.sample(holders, count)):
            self._installation.fail_disk(disk)
        self._read_versions(dataset)
        for disk in failed:
            disk.mount()
        return f'read {dataset.name} without {[disk.path.name for disk in failed]}'

    def _read_versions(self, dataset):
        for number in dataset.live:
            self._comparison.expect_version(dataset, number)

    def _write(self, dataset, disk_count):
        """A policy from a smaller installation may need more disks than are left."""
        writes, inputs = self._sequence.writes, self._sequence.inputs
        if is_writable(automatic_form(self._installation.sites), disk_count):
            self._judges.default_redundancy()
        if is_writable(dataset.redundancy.form, disk_count):
            writes.put(dataset)
            writes.store(dataset, change := inputs.object(content=inputs.new_content()))
            self._comparison.expect_stored({change.path: change.content}, dataset.redundancy)

    @contextlib.contextmanager
    def _degraded(self):
        endpoints = [self._installation.endpoints[server] for server in self._installation.running]
        with self._comparison.service.through(endpoints, is_disrupted=True):
            yield
