"""What operators and clients see of disks."""
from catalog import mark
from client import LOCAL, PARTIAL, REFUSED, VERIFICATION_FAILED, Client
from cluster import Cluster, dataset
from daemon import eventually, expect
from disks.servers import Servers, server
from forms import random_bytes
from s3_clients import listening
from s3_requests import S3Client
from standing import DISK_FAULTS, FAILED_REQUESTS, expects_errors

LARGE = 300_000


def source(bench, name, content):
    path = bench.directory / name
    path.write_bytes(content)
    return path


@expects_errors(DISK_FAULTS)
def a_disk_is_drained_and_removed(bench):
    with server(bench, 4, '--erasure', '2+1') as daemon:
        client, files = Client(bench, daemon.api), dataset(1, LARGE)
        root = daemon.add(files)
        disk = next(disk for disk in daemon.disks if disk.shard_paths)
        name = f'server:{disk.path}'
        table, _ = client.run('disks')
        expect(all(str(one.path) in table for one in daemon.disks) and '4 disks' in table, 'the table is %s', table)
        shards, _ = client.run('shards', root)
        expect(name in shards and 'survives 1 disk failure, 0 host' in shards, 'the shards are %s', shards)
        holders = [held for shard in daemon.api.get_json(f'/shards/{root}')['shards'] for held in shard['peers']]
        expect({held['id'] for held in holders} == {daemon.id}, 'the holders are %s', holders)

        _, error = client.run('disks', 'rm', name, status=REFUSED)
        expect(f'disk {name} holds' in error and 'disks drain' in error, 'the error is %s', error)
        client.run('disks', 'rm', '/not/a/disk', status=LOCAL)
        client.run('disks', 'drain', disk.path, '--wait', '2m')
        expect(daemon.listed_disks()[disk.id]['spare'], 'the disk is not spare')
        client.run('disks', 'rm', disk.id[-8:])
        expect(disk.id not in daemon.listed_disks(), 'the disk is still listed')
        expect(disk.id not in client.run('health', 'metrics')[0], 'the disk still has metrics')
        daemon.expect_files(root, files)


@expects_errors(DISK_FAULTS)
def a_missing_disk_is_named(bench):
    with server(bench, 3, '--erasure', '2+1') as daemon:
        client = Client(bench, daemon.api)
        root = daemon.add(dataset(2, LARGE))
        first, second, _ = daemon.disks
        notes = client.health(status=0)
        expect('share a file system' in notes, 'the notes are %s', notes)
        client.run('status', root, '--files', '--without', first.path)
        client.run('status', root, '--files', '--without', first.path, '--without', second.id, status=PARTIAL)
        receipt = source(bench, 'receipt', client.run('receipt', 'get', root)[0].encode())
        verdict, _ = client.run('receipt', 'verify', receipt)
        expect('without any 1 of 3 disks of 1 signing' in verdict, 'the verdict is %s', verdict)
        receipt.write_text(receipt.read_text().replace(first.id, daemon.id))
        client.run('receipt', 'verify', receipt, status=VERIFICATION_FAILED)

        missing = first.id
        first.unmount()
        daemon.expect_disks('failed', [missing])
        report = client.health()
        expect(f'disk {first.path} of server server' in report and 'is missing' in report, 'the report is %s', report)
        expect('failed (missing)' in client.run('disks', 'ls')[0], 'the table does not show the fault')
        series = f'ingestd_disk_failed{{disk="{missing}",path="{first.path}"}} 1'
        expect(series in client.run('health', 'metrics')[0], 'there is no series %s', series)
        expect(missing not in client.run('receipt', 'get', root)[0], 'the receipt lists the missing disk')
        other = second.id
        second.unmount()
        daemon.expect_disks('failed', [other])
        _, refusal = client.run('disks', 'rm', missing, status=REFUSED)
        expect('lose data of 1 root unless' in refusal, 'the refusal is %s', refusal)
        for disk in first, second:
            disk.mount()
        daemon.expect_disks()
        client.run('status', '--wait', '1m')
        client.run('health')


@mark('ci')
def a_write_during_an_outage_is_reported(bench):
    with Servers(bench, peers=3, disks=3, erasure='4+2') as cluster:
        first, _, last = cluster.peers
        client, ids = Client(bench, first.api), set(cluster.ids)
        _, error = client.run('add', '-w', '--name', 'data', source(bench, 'one', random_bytes(1, LARGE)))
        expect('warning' not in error, 'an ordinary upload printed %s', error)
        shard = first.api.get_json('/shards/data')['shards'][0]
        why = first.api.get_json(f'/shards/{shard["cid"]}/why')
        expect(set(why['chosen']) == ids and len(why['verdicts']) == 3, 'the decision is %s', why)
        expect(len(why['chosen_disks']) == 6 and len(why['disk_verdicts']) == 9, 'the decision is %s', why)
        expect(set(first.api.get_json('/pins/data')['peer_map']) == ids, 'the peer map names disks')
        expect(client.run('receipt', 'get', 'data')[0].count('signature') == 3, 'not every peer has signed')
        client.run('status', 'data', '--files', '--without', 'h2')

        lost = [disk.id for disk in last.disks]
        cluster.expect_voters(3)
        last.stop()
        first.expect_disks('down', lost)
        eventually(lambda: first.states()[last.id] == 'down', 'the peer is not down')
        for number, words in enumerate([('add', '--name', 'new'), ('put',), ('put', '--draft', 'd')]):
            path = source(bench, f'file{number}', random_bytes(2 + number, LARGE))
            _, error = client.run(*words, path, *(['data/'] if words[0] == 'put' else []))
            expect(error.count('warning: the data is stored on fewer hosts') == 1, '%s printed %s', words, error)
        codes = {issue['code'] for issue in first.api.get_json('/health/report')['issues']}
        expect(codes == {'peer_down', 'under_replicated', 'misplaced'}, 'the issues are %s', codes)
        expect(first.api.get_json('/datasets/new')['health'] == 'degraded', 'the new dataset is not degraded')
        cluster.start()
        client.run('status', 'new', '--wait', '2m')


@expects_errors(FAILED_REQUESTS)
@mark('ci')
def small_writes_succeed_while_the_code_lacks_a_host(bench):
    cluster = Cluster(bench, 3, environment={'INGESTD_CLUSTER_ERASURE': '2+1'})
    first, _, last = cluster.peers
    variables, s3_api = listening()
    first.environment |= variables
    with cluster:
        client = Client(bench, first.api)
        large, small = source(bench, 'large', random_bytes(1, LARGE)), source(bench, 'small', b'hello')
        client.run('add', '-w', '--name', 'data', large, source(bench, 'old', b'old'))
        last.stop()
        eventually(lambda: first.states()[last.id] == 'down', 'the peer is not down')
        client.run('put', small, 'data/')
        client.run('rm', 'data/old')
        client.run('put', '--draft', 'd', small, 'data/copy')
        client.run('rm', '--draft', 'd', 'data/small')
        client.run('commit', 'data', '--draft', 'd')
        expect(client.run('cat', 'data/copy')[0] == 'hello', 'the file has changed')
        s3 = S3Client(s3_api)
        s3.request('PUT', 'data/object', body=b'hello')
        s3.request('DELETE', 'data/copy')
        client.run('commit', 'data', '--draft', 's3')
        expect(set(keys := s3.objects('data')) == {'large', 'object'}, 'the keys are %s', keys)
        other = source(bench, 'other', random_bytes(2, LARGE))
        _, error = client.run('put', '--retry-for', '1s', other, 'data/', status=REFUSED)
        expect('needs 3 servers' in error, 'the error is %s', error)


CHECKS = [
    a_disk_is_drained_and_removed, a_missing_disk_is_named, a_write_during_an_outage_is_reported,
    small_writes_succeed_while_the_code_lacks_a_host]
