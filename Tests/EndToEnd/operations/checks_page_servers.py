"""Servers, disks and repair in the web UI, in a browser."""
from browser import open_browser
from catalog import mark
from cluster import MIB, Cluster
from disks.servers import server
from forms import random_bytes
from operations.checks_page import expect_matrix, expect_value, matrix
from standing import DISK_FAULTS, expects_errors


@expects_errors(DISK_FAULTS)
@mark('ci')
def the_page_shows_a_failed_disk_and_its_repair(bench):
    with server(bench, 3, '--erasure', '2+1') as daemon, open_browser(bench) as page:
        root = daemon.add({'file': random_bytes(3, 3 * MIB)}, shard_size=2 * MIB)
        shards = daemon.api.get_json('/shards/' + root)['shards']
        page.open(f'{daemon.api.url}/ui/#root={root}&tab=placement')
        # The server's row counts its files, and each disk's row names its fragment.
        expect_value(lambda: matrix(page), {
            shard['cid']: {'server': str(len(shard['peers']))} | {
                held['disk']['path'].rpartition('/')[2]: str(held.get('fragment', '')) for held in shard['peers']}
            for shard in shards})

        missing, other, _ = daemon.disks
        missing_id = missing.id
        missing.unmount()
        daemon.expect_disks('failed', [missing_id])
        page.expect_text('#dataset-page', 'server or disk offline', '1 failed disk')
        page.click('.labels button')
        expect_value(lambda: page.texts('.labels span'), ['Shard', 'server'])
        page.expect_text('.legend', 'number of files on the server', 'server or disk offline')
        page.click('.shard')
        page.expect_text('#answer', f'server:{other.path}', 'no failure')
        page.press('body', 'ESCAPE')

        page.click('[data-key="peers"]')
        page.expect_text('#totals', '3 · 1 failed', 'no failure')
        page.expect_text('#server-repair', 'Under-replicated', 'has written nothing')
        page.expect_text('#peers .disk.failed', missing.path.name)
        page.click(f'#peers [data-key="disk {other.id}"]')
        page.expect_text('#loss', f'Without server:{other.path}', '1 pin unavailable')
        page.click('#peers .tank a')
        page.expect_text('#peer', str(missing.path), 'failed', 'missing')
        page.expect_fit('failed-disk')

        missing.mount()
        page.click('[data-key="activity"]')
        page.expect_text('#repair', 'Nothing needs repair')
        page.expect_no_complaints()


@mark('full')
def the_peers_of_a_host_are_one_server(bench):
    with Cluster(bench, peers=0) as cluster, open_browser(bench) as page:
        hosts = {'p0': 'one', 'p1': 'two', 'p2': 'two'}
        cluster.peers += [cluster.make_peer(name, '--host-tag', host) for name, host in hosts.items()]
        api = cluster.start().peers[0].api
        root = cluster.add({'file': random_bytes(1, MIB)}, name='d', replication_min=2, replication_max=2)
        page.open(api.url + '/ui/#dataset=d&tab=placement')
        expect_value(lambda: page.texts('.labels span'), ['Shard', 'p0', 'two', 'p1', 'p2'])
        shards = api.get_json('/shards/' + root)['shards']
        expect_matrix(page, [shard | {'peers': [*shard['peers'], {'name': 'two', 'fragment': 1}]} for shard in shards])
        page.click('#placement [data-server="two"] input')
        page.expect_text('#loss', 'Without p1, p2', '1 degraded')
        page.click('#loss button')
        for peer in cluster.peers[1:]:
            peer.kill()
        page.click('[data-key="peers"]')
        page.expect_text('#totals', '2 · 1 down', '3 · 2 down')
        page.expect_fit('server-down')


CHECKS = [the_page_shows_a_failed_disk_and_its_repair, the_peers_of_a_host_are_one_server]
