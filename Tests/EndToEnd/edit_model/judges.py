"""What the lifetime test requires of the installation, beyond the catalog that is compared after every step."""
import shutil
import time

from cluster import expect_in_time
from daemon import expect
from dataset_model import WIDE_CODE
from edit_model.comparison import Comparison
from edit_model.faults import start_all
from edit_model.recoveries import expect_no_loss
from edit_model.service import Service
from forms import Entry, add

# Longer than the timer of repair.
QUIET_SECONDS = 0.6


class Judges:
    def __init__(self, sequence, installation, hardware, access):
        self._sequence, self._installation, self._hardware, self._access = sequence, installation, hardware, access
        self._comparison, self._random = sequence.comparison, sequence.inputs.random

    @property
    def steps(self):
        """Judges that disturb the installation, and therefore run at random like other steps."""
        return [self.claimed_disks_may_fail, self.claimed_servers_may_stop, self.disks_alone_give_the_state]

    def after_healing(self):
        start_all(self._installation)
        self.await_health()
        self.await_idleness()
        self._comparison.expect_everything()
        self._access.expect_modelled(self._installation.endpoints.values())
        self.default_redundancy()

    def await_health(self):
        def find():
            for server in self._installation.peers:
                report = server.api.get_json('/health/report')
                states = [disk['state'] for disk in server.listed_disks().values()]
                if problems := report['issues'] + [note for note in report['notes'] if 'recovery finish' in note]:
                    return f'{server.name} reports {problems}'
                if states != ['up'] * len(self._installation.disks):
                    return f'{server.name} lists disks that are {states}'
            return None
        expect_in_time(find)

    def await_idleness(self):
        """No worker has anything to do, the log stops growing, and all servers have the same state."""
        def position():
            return self._installation.peers[0].api.get_json('/state/digest')['applied_index']

        def has_work(server, worker):
            # The server with the lowest ID compacts, and waits for as long as a draft uses the shards.
            may_wait = (
                worker['name'] == 'compaction' and server.id == min(self._installation.ids)
                and any(dataset.drafts or dataset.upload for dataset in self._comparison.datasets))
            return worker['name'] != 'scrub' and (worker['state'] == 'busy' or worker['backlog'] and not may_wait)

        def find_work():
            busy = [
                (server.name, worker) for server in self._installation.peers
                for worker in server.api.get_lines('/workers') if has_work(server, worker)]
            return f'these workers have work: {busy}' if busy else None

        def find():
            if work := find_work():
                return work
            before = position()
            time.sleep(QUIET_SECONDS)
            return 'the log grows' if position() != before else find_work() or self._installation.digest_disagreement()
        expect_in_time(find)

    def default_redundancy(self):
        """A new dataset gets the cluster's code through every server."""
        for server in self._installation.peers :
            added = add(server.api, [Entry('file', self._random.randbytes(100))], name='probe')
            expect(added.root, 'an upload through %s failed: %s', server.name, added)
            found = server.api.get_json('/catalog/probe')['policy'].get('redundancy')
            expect(found == WIDE_CODE.description, 'the default of %s is %s', server.name, found)
            self._comparison.service.change('DELETE', '/catalog/probe', keep_for='none')

    def claimed_disks_may_fail(self, dataset):
        """The disks are holders of one shard, so that a claim that is too high shows."""
        count = self._claim('disks')
        shards = self._comparison.service.get('/shards/' + dataset.newest.root)[0]['shards']
        holders = {holder['disk']['id'] for holder in self._random.choice(shards)['peers']}
        disks = [disk for disk in self._installation.disks if disk.id in holders]
        expect(len(disks) > count, 'a shard on %d disks is said to survive %d', len(disks), count)
        for disk in (failed := self._random.sample(disks, count)):
            self._installation.fail_disk(disk)
        self._comparison.expect_everything()
        for disk in failed:
            disk.mount()
        return f'read without {[disk.path.name for disk in failed]}'

    def claimed_servers_may_stop(self, _):
        stopped = self._random.sample(self._installation.peers, self._claim('hosts'))
        for server in stopped:
            server.kill()
        with self._hardware.degraded():
            self._comparison.expect_everything()
        return f'read without {[server.name for server in stopped]}'

    def _claim(self, domain):
        self.await_health()
        self.await_idleness()
        claim = self._installation.peers[0].api.get_json('/health/report')['tolerated_failures'][domain]
        expect(claim >= 1, 'every dataset has redundancy, but no failure of %s is tolerated', domain)
        return claim

    def disks_alone_give_the_state(self, _):
        """After a power failure, every state passes its check, and another server recovers from copies of the disks."""
        installation = self._installation
        self.await_health()
        self.await_idleness()
        for server in installation.peers:
            server.kill()
        for server in installation.peers:
            server.ingestd('state', 'check')
        rescue = installation.new_server()
        rescue.disks = [rescue.new_disk(f'copy{number}') for number in range(len(installation.disks))]
        for disk, copy in zip(installation.disks, rescue.disks):
            shutil.copytree(disk.path, copy.path)
        rescue.ingestd(
            'init', '--adopt', '--cluster', '--secret-file', installation.secret_file, *rescue.init_flags,
            *rescue.disk_flags())
        expect_no_loss(rescue.ingestd('recover', '--from-disks'))
        installation.authorize_operator(rescue)
        rescue.expect_disks()
        service = Service(self._sequence.bench, [installation.endpoint(rescue, rescue.api.get_json('/s3/credentials'))])
        recovered = Comparison(service, self._comparison.datasets, self._comparison.disks)
        recovered.other_names = self._comparison.other_names
        recovered.expect_everything()
        rescue.stop()
        for disk in rescue.disks:
            shutil.rmtree(disk.path)
        return 'recover from copies of the disks'
