"""Daemons with several disks, standalone and in a cluster. A disk is a directory beside the data directory."""
import contextlib
import json
import os
import subprocess

from cluster import SHARD_BYTES, VotingCluster, VotingPeer, entries, expect_in_time
from daemon import Daemon, expect, is_index
from forms import add

JOURNALED_BYTES = 1 << 20


class Disk:
    def __init__(self, path):
        self.path = path
        self.unmounted = path.with_name(path.name + '.unmounted')

    @property
    def label(self):
        return json.loads((self.path / 'disk.id').read_text())

    @property
    def id(self):
        return self.label['id']

    @property
    def shard_paths(self):
        """Replicas and fragments of data shards."""
        return sorted(path for path in self.path.glob('shards/*') if not is_index(path))

    def shard_stamps(self):
        """{name: (inode, time of the last write)}, which differ once a file has been copied or rewritten.

        The replay of a journal writes its files again in place, so those that it can hold have no time.
        """
        found = {path.name: path.stat() for path in self.shard_paths}
        return {name: (status.st_ino, status.st_mtime_ns if status.st_size > JOURNALED_BYTES else None)
                for name, status in found.items()}

    def unmount(self):
        """Leaves an empty mount point."""
        self.path.rename(self.unmounted)
        self.path.mkdir()

    def mount(self):
        """Fails if anything was written below the mount point."""
        expect(not (names := os.listdir(self.path)), 'the mount point %s has %s', self.path, names)
        self.unmounted.rename(self.path)


class WithDisks:
    """What a daemon with disks adds to `Daemon`."""
    disks = ()

    def new_disk(self, name):
        return Disk(self.directory.with_name(f'{self.directory.name}-{name}'))

    def disk_flags(self):
        return [word for disk in self.disks for word in ('--disk', str(disk.path))]

    def ingestd(self, *words, status=0):
        """Runs `ingestd WORDS --data DIRECTORY` and returns its output. `status=None` requires a failure."""
        environment = {name: value for name, value in os.environ.items() if not name.startswith('INGESTD_')}
        done = subprocess.run(
            [self.program, *map(str, words), '--data', str(self.directory)], stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, env=environment | self.environment, check=False)
        is_right = done.returncode > 0 if status is None else done.returncode == status
        expect(is_right, 'ingestd %s exited with %d: %s', words[0], done.returncode, done.stdout)
        return done.stdout

    def add_disks(self, *disks):
        """Runs `ingestd disks add`, and returns its output."""
        for disk in disks:
            disk.path.mkdir(exist_ok=True)
        output = self.ingestd('disks', 'add', *[disk.path for disk in disks])
        self.disks = [*self.disks, *[disk for disk in disks if disk not in self.disks]]
        return output

    def listed_disks(self):
        """{ID: what GET /disks reports}, for the whole cluster."""
        return {disk['id']: disk for disk in self.api.get_lines('/disks')}

    def expect_disks(self, state='up', disks=None):
        """Waits until the given disks, or all of this daemon's, are listed in that state."""
        ids = [disk if isinstance(disk, str) else disk.id for disk in (self.disks if disks is None else disks)]

        def find():
            listed = self.listed_disks()
            wrong = {one: listed.get(one) for one in ids if listed.get(one, {}).get('state') != state}
            return f'these disks are not {state}: {wrong}' if wrong else None
        expect_in_time(find)


class Server(WithDisks, Daemon):
    """A standalone daemon that `ingestd init --disk` has created, and that is not started yet."""

    def __init__(self, bench, disks, *init_flags, name='server', arguments=(), environment=None, program=None):
        environment = {'INGESTD_STORAGE_HEADROOM': '0', **(environment or {})}
        super().__init__(program or bench.options.daemon, bench.directory / name, arguments, environment)
        bench._daemons.append(self)
        self.disks = [self.new_disk(f'd{number}') for number in range(disks)]
        self.ingestd('init', '--name', name, *init_flags, *self.disk_flags())

    def add(self, files, shard_size=SHARD_BYTES, **parameters):
        added = add(self.api, entries(files), is_chunked=True, shard_size=shard_size, **parameters)
        expect(added.root, 'an upload failed: %s', added)
        return added.root

    def expect_files(self, root, files):
        for name, content in files.items():
            self.expect_reads(f'{root}/{name}', content)


@contextlib.contextmanager
def server(bench, disks, *init_flags, **settings):
    """A running `Server` with all disks up: `with server(bench, 6, '--erasure', '4+2') as daemon`."""
    daemon = Server(bench, disks, *init_flags, **settings).start()
    daemon.expect_disks()
    yield daemon
    if daemon.process.poll() is None:
        daemon.stop()


class ServerPeer(WithDisks, VotingPeer):
    """A cluster member whose `disks` and `init_flags` are passed to `ingestd init`."""
    init_flags = ()
    default_labels = {}
    before_outage = staticmethod(lambda: None)

    def init(self):
        return self.ingestd('init', *self._membership(), *self.init_flags, *self.disk_flags())

    def stop(self):
        self.before_outage()
        super().stop()

    def kill(self):
        self.before_outage()
        super().kill()


class Servers(VotingCluster):
    """Peers p0, p1, ... on hosts h0, h1, ...: `with Servers(bench, peers=3, disks=4, erasure='4+2') as cluster`.

    `expect_agreement` and `expect_empty` do not know disks.
    """

    def __init__(self, bench, peers=3, disks=4, erasure=None, **settings):
        self._disk_count, self._erasure = disks, erasure
        self._had_outage = False
        super().__init__(bench, peers, **settings)

    def make_peer(self, name, *arguments, disks=None, host=None, **settings):
        is_first = not self._made
        peer = super().make_peer(name, *arguments, make=ServerPeer, **settings)
        peer.disks = [peer.new_disk(f'd{number}') for number in range(self._disk_count if disks is None else disks)]
        # The others inherit the code.
        code = ['--erasure', self._erasure] if is_first and self._erasure else []
        peer.init_flags = ['--host', host or 'h' + name.removeprefix('p'), *code]
        peer.before_outage = self._await_voters
        return peer

    def _await_voters(self):
        """A new cluster promotes its voters one at a time, and survives an outage only once it has three."""
        is_first, self._had_outage = not self._had_outage, True
        if is_first and len(self.running) >= 3:
            self.expect_voters(3)

    def __exit__(self, *failure):
        self._had_outage = True
        return super().__exit__(*failure)

    @property
    def disks(self):
        return [disk for peer in self.peers for disk in peer.disks]

    def start(self):
        """Returns when every peer lists all peers and disks as up."""
        super().start()
        # A released daemon has no route for disks.
        for peer in self.peers if self.disks else []:
            peer.expect_disks(disks=self.disks)
        return self
