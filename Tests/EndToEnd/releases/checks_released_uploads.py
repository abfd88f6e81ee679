"""Large uploads between the programs of this version and those of the previous release."""

import pathlib

from catalog import mark
from cli.checks_client import expect_same_tree
from cli.checks_client_versions import write_tree
from cli.checks_resume_client import CountingProxy
from client import Client
from cluster import MIB
from cluster_version import expect_newest_version
from daemon import eventually, expect
from releases.checks_release import released_daemon, switch
from uploads.checks_streams import FILE_COUNT, files


def start_released(bench):
    daemon = bench.make_daemon()
    daemon.program = released_daemon()
    return daemon.start()


@mark('full')
def an_add_that_the_release_left_open_resumes_after_the_upgrade(bench):
    daemon, tree = start_released(bench), write_tree(bench.directory / 'tree', files('left open'))
    with CountingProxy(daemon) as proxy:
        client, words = Client(bench, daemon.api), ['add', '-Q', '--name', 'set', '--shard-size', '4MiB', tree]
        client.program = pathlib.Path(daemon.program).with_name('ingest-cli')
        reached, proceed = proxy.stop_at(24 * MIB)
        command = client.start(*words, address=proxy.address)
        expect(reached.wait(60), 'nothing is sent')
        eventually(lambda: daemon.api.get_lines('/uploads')[0]['shards_sealed'] >= 2, 'no shard is sealed')
        proxy.will_fail(16 * MIB)
        command.process.kill()
        command.process.communicate()
        proxy.cut()
        proceed.set()
        switch(daemon, bench.options.daemon)
        expect_newest_version(daemon.start())
        client, before = Client(bench, daemon.api), proxy.sent
        output, notices = client.run(*words, address=proxy.address)
        expect('resuming upload' in notices, 'the client says: %s', notices)
        expect(proxy.sent - before < (FILE_COUNT - 6) * MIB, '%d bytes were sent again', proxy.sent - before)
    expect(output.strip() == client.add('--only-hash', tree), 'the root differs')
    client.run('verify', 'set')


@mark('full')
def the_client_adds_updates_and_removes_through_the_released_daemon(bench):
    daemon, tree, copy = start_released(bench), bench.directory / 'tree', bench.directory / 'copy'
    client = Client(bench, daemon.api)
    for contents in files('first'), files('second'), {'d0/f000': b'third'}:
        root = client.add('--name', 'set', write_tree(tree, contents))
        expect(root == client.add('--only-hash', tree), 'the root differs')
        client.run('get', '--update', 'set', '-o', copy)
        expect_same_tree(tree, copy)
    client.run('pin', 'rm', 'set')
    expect('d0/f000' in client.run('diff', 'set', '--local', copy)[0], 'the newest version was not removed')


CHECKS = [
    an_add_that_the_release_left_open_resumes_after_the_upgrade,
    the_client_adds_updates_and_removes_through_the_released_daemon,
]
