"""Reads from daemons with several disks: hung, missing and corrupt ones, by path and by bare CID."""
from catalog import mark
from client import Client
from cluster import copies
from daemon import expect
from disks.servers import Servers, server
from durability.checks_disk import debug_daemon
from forms import random_bytes
from reads.checks_index import NO_REPAIR, PARTIAL, expect_tree, flip, listing, tree, upload
from standing import ANY_ERROR, CORRUPTION, DISK_FAULTS, expects_errors

UNKNOWN = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy'
RAW = {'raw_leaves': 'true', 'cid_version': 1}


def expect_bare_cids(daemon, root, files):
    for name, cid in listing(daemon, root + '/d1').items():
        daemon.expect_reads(cid, files['d1/' + name])


@expects_errors(ANY_ERROR)
@mark('ci')
def reads_do_not_wait_for_a_hung_disk(bench):
    bench.options.daemon = debug_daemon(bench)
    files, faults = tree('hung'), bench.directory / 'faults'
    with server(bench, 3, environment=NO_REPAIR | {'INGESTD_DISK_FAULTS': str(faults)}) as daemon:
        roots = [upload(daemon, files, erasure='2+1'), upload(daemon, files, **RAW, **copies(2))]
        for disk in daemon.disks:
            faults.write_text(f'hung {disk.path}\n')
            try:
                for root in roots:
                    expect_tree(daemon, root, files)
                    expect_bare_cids(daemon, root, files)
                state = daemon.listed_disks()[disk.id]['state']
                expect(state == 'up', 'the reads completed only after the disk was %s', state)
            finally:
                faults.unlink()


@expects_errors(ANY_ERROR)
def a_missing_disk_is_unreachable_and_costs_the_files_that_status_names(bench):
    files = tree('missing')
    with server(bench, 3, environment=NO_REPAIR) as daemon:
        client, victim = Client(bench, daemon.api), daemon.disks[0]
        victim_id = victim.id

        def lose_victim():
            victim.unmount()
            daemon.expect_disks('failed', [victim_id])

        upload(daemon, {'spare': random_bytes('spare', 900_000)}, **copies(2))
        lose_victim()
        answer = daemon.api.get(f'/ipfs/{UNKNOWN}')
        expect(answer.status == 404, 'a disk whose shards are all elsewhere cannot hide a block: %s', answer)
        victim.mount()
        daemon.expect_disks()

        root = upload(daemon, files, **copies(1))
        predicted = client.run('status', root, '--files', '--without', victim_id, status=PARTIAL)[0]
        lose_victim()
        named = client.run('status', root, '--files', status=PARTIAL)[0]
        expect(named == predicted, 'predicted %s, then reported %s', predicted, named)
        answers = {name: daemon.api.get(f'/ipfs/{root}/{name}') for name in files}
        unreadable = {name for name, answer in answers.items() if answer.status != 200 or answer.cut}
        expect(set(named.split()) == unreadable != set(files), 'reported %s, but %s fail', named, unreadable)
        refusals = [answer for answer in answers.values() if answer.status != 200]
        for answer in *refusals, daemon.api.get(f'/ipfs/{UNKNOWN}'):
            expect(answer.status == 503 and f'{daemon.id} (disk {victim_id})' in str(answer.body), '%s', answer)
        victim.mount()
        daemon.expect_disks()
        expect_tree(daemon, root, files)


@expects_errors(CORRUPTION, DISK_FAULTS)
@mark('ci')
def a_peer_serves_and_verifies_each_of_its_disks(bench):
    files, content = tree('peers'), random_bytes('everywhere', 50_000)
    with Servers(bench, peers=2, disks=2, environment=NO_REPAIR | {'INGESTD_STORAGE_SCRUB_RATE': '0'}) as cluster:
        first, second = cluster.peers
        for options in {'erasure': '3+1'}, RAW | copies(1):
            root = upload(first, files, **options)
            for peer in cluster.peers:
                expect_tree(peer, root, files)
                expect_bare_cids(peer, root, files)
            Client(bench, first.api).run('verify', root, '--from', second.id)

        root = upload(first, {'file': content}, chunker='size-65536', **RAW, **copies(4))
        block = f'/ipfs/{listing(first, root)["file"]}?format=raw'
        path, = [path for path in second.disks[1].shard_paths if content in path.read_bytes()]
        flip(path, path.read_bytes().index(content) + 100)
        for peer in cluster.peers:
            answer = peer.api.get(f'{block}&from={second.id}')
            expect(answer.status >= 500, 'the intact disk hid the corrupt one: %s', answer)
            for query in '', f'&from={first.id}':
                expect(peer.api.get(block + query).body == content, 'the block is unreadable with %r', query)


CHECKS = [
    reads_do_not_wait_for_a_hung_disk, a_missing_disk_is_unreachable_and_costs_the_files_that_status_names,
    a_peer_serves_and_verifies_each_of_its_disks,
]
