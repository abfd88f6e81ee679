"""Fragment files outside the cluster: their format, `ingestd reassemble`, and a missing ISA-L."""
import itertools
import os
import subprocess

from catalog import mark
from durability.checks_erasure import SETTINGS, fragment_path, shards
from cluster import MIB, Cluster, dataset
from daemon import expect
from disks.servers import server
from fragments import fragment_file
from standing import DISK_FAULTS, expects_errors

NO_LIBRARY = {'INGESTD_ISAL_LIBRARY': 'libabsent.so'}


@mark('ci')
def any_two_stored_fragments_give_the_shard_back(bench):
    output = bench.directory / 'shard.car'
    with Cluster(bench, environment=SETTINGS) as cluster:
        def reassemble(*paths, **variables):
            command = [cluster.peers[0].program, 'reassemble', *paths, '-o', output]
            return subprocess.run(command, capture_output=True, text=True, env=os.environ | variables, check=False)

        def expect_failure(result, text):
            expect(result.returncode == 1 and text in result.stderr, 'expected "%s": %s', text, result)
            expect(not list(bench.directory.glob('shard.car*')), 'a failed run left a file')

        root = cluster.add(dataset('reassemble', 3 * MIB + 1), shard_size=8 * MIB, erasure='2+1')
        shard, = shards(cluster, root)
        paths = [fragment_path(cluster, shard, number) for number in range(3)]
        stored = [path.read_bytes() for path in paths]
        for pair in itertools.combinations(reversed(paths), 2):
            result = reassemble(*pair)
            expect(result.returncode == 0, 'reassembly failed: %s', result)
            expected = [fragment_file(output.read_bytes(), 2, 1, number) for number in range(3)]
            expect(stored == expected, 'the fragments differ from those of the independent implementation')
            output.unlink()
        expect_failure(reassemble(paths[2], bench.directory), '2 distinct intact fragments are required')
        result = reassemble(*paths[1:], **NO_LIBRARY)
        expect(result.returncode == 0 and fragment_file(output.read_bytes(), 2, 1, 0) == stored[0],
               'reassembly without ISA-L failed: %s', result)


@expects_errors(DISK_FAULTS)
@mark('ci')
def a_daemon_without_the_library_writes_the_same_fragments(bench):
    files = dataset('portable', 3 * MIB + 1)
    with server(bench, 4, '--erasure', '2+2', environment=NO_LIBRARY) as daemon:
        expect('erasure codes use portable code' in daemon.ingestd('check-config'), 'the portable code is not named')
        root = daemon.add(files)
        daemon.stop()
        for disk in daemon.disks[:2]:
            disk.unmount()
        daemon.environment.pop('INGESTD_ISAL_LIBRARY')
        expect('erasure codes use ISA-L' in daemon.ingestd('check-config', status=None), 'ISA-L is not named')
        daemon.start().expect_files(root, files)


CHECKS = [any_two_stored_fragments_give_the_shard_back, a_daemon_without_the_library_writes_the_same_fragments]
