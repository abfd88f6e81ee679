"""`add` and `put` send large sources in several streams, and keep what those have stored."""

import contextlib
import itertools
import os
import random
import shutil
import signal

from catalog import mark
from cli.checks_client import expect_same_tree
from cli.checks_client_copies import Share
from cli.checks_client_versions import add, write_tree
from cli.checks_resume_client import CountingProxy
from client import INTERRUPTED, LOCAL, PARTIAL, REFUSED, Client
from cluster import MIB, Cluster
from cluster_version import expect_newest_version
from daemon import eventually, expect
from forms import random_bytes
from history.checks_late_writes import frozen

# Enough for two streams.
FILE_COUNT = 34


def files(label, count=FILE_COUNT):
    return {f'd{number % 3}/f{number:03}': random_bytes(f'{label} {number}', MIB + 7) for number in range(count)}


def open_group(api, stream_count):
    """The only listed upload, once it has so many streams."""
    uploads = api.get_lines('/uploads')
    expect(len(uploads) <= 1, 'one add is listed as %s', uploads)
    return uploads[0] if uploads and len(uploads[0].get('streams', [])) >= stream_count else None


@mark('ci')
def streams_spread_over_the_addresses_and_give_one_root(bench):
    tree = write_tree(bench.directory / 'tree', files('spread', 50))
    with Cluster(bench) as cluster:
        api = cluster.peers[0].api
        expect_newest_version(cluster.peers[0])
        client = Client(bench, api)
        client.address = ','.join(peer.api.url for peer in cluster.peers)
        command = client.start('add', '-Q', '--name', 'set', '--limit-upload', '16MiB', tree)
        group = eventually(lambda: open_group(api, 3), 'there are no three streams')
        coordinators = {api.get_json(f'/uploads/{stream}')['coordinator'] for stream in group['streams']}
        expect(len(coordinators) == 3, 'the streams use only %s', coordinators)
        root = command.end()[0].strip()
        expect(root == client.add('--only-hash', tree), 'the root differs')
        client.run('verify', 'set')
        expect(not api.get_lines('/uploads'), 'an upload stays open')
        cluster.expect_agreement()


@mark('ci')
def streams_continue_when_one_of_their_servers_is_lost(bench):
    count = 50
    tree = write_tree(bench.directory / 'tree', files('lost', count))
    with Cluster(bench, arguments=['--grace-period', '2s']) as cluster, contextlib.ExitStack() as stack:
        proxies = [stack.enter_context(CountingProxy(peer)) for peer in cluster.peers]
        lost, api = cluster.peers[0], cluster.peers[1].api
        expect_newest_version(lost)
        client, (reached, proceed) = Client(bench, api), proxies[0].stop_at(7 * MIB)
        command = client.start(
            'add', '--name', 'set', '--shard-size', '2MiB', '--rmin', 2, '--rmax', 2, tree,
            address=','.join(proxy.address for proxy in proxies))
        expect(reached.wait(120), 'no stream uses the first server')
        lost.kill()
        proceed.set()
        output, error = command.end()
        expect('continuing upload' in error, 'no stream was lost: %s', error)
        expect(len(set(lines := output.splitlines())) == len(lines), 'entries were reported twice: %s', output)
        # At most the lost stream, and a block of each other one.
        sent = sum(proxy.sent for proxy in proxies)
        expect(sent < (count + 12) * MIB, '%d bytes were sent', sent)
        expect(client.add('--only-hash', tree) in lines[-1], 'the root differs: %s', lines[-1])
        expect(not api.get_lines('/uploads'), 'an upload stays open')
        client.run('get', 'set', '-o', bench.directory / 'copy')
        expect_same_tree(tree, bench.directory / 'copy')


@mark('ci')
def streams_leave_a_server_that_hangs(bench):
    tree = write_tree(bench.directory / 'tree', files('hung', 50))
    with Cluster(bench) as cluster:
        hung, api = cluster.peers[0], cluster.peers[1].api
        expect_newest_version(hung)
        client = Client(bench, api)
        command = client.start(
            'add', '-Q', '--rmin', 2, '--rmax', 2, '--limit-upload', '8MiB', '--timeout', '1h', tree,
            address=','.join(peer.api.url for peer in cluster.peers))
        eventually(lambda: open_group(api, 3), 'there are no three streams')
        with frozen(hung):
            command.process.wait(240)
        output, error = command.end()
        expect('stopped responding' in error, 'no stream noticed the hang: %s', error)
        expect(output.strip() == client.add('--only-hash', tree), 'the root differs')
        cluster.expect_up()
        client.run('verify', output.strip())


@mark('ci')
def an_add_outlives_the_removal_of_the_file_that_it_reads(bench):
    """Covers a form, a first upload in streams, and versions of both sizes, at random reads."""
    share = Share(bench)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for number, count in enumerate([4, 4, 4, FILE_COUNT, FILE_COUNT]):
            tree = write_tree(share.path / f'tree{count}', files(f'removed {number}', count))
            options = ['--keep-going'] * (number == 2)
            read = str(bench.random.randint(1, count))
            output = client.run('add', '-Q', '--name', tree.name, *options, tree, SHARE_REMOVES=read, **share.variables)
            expect(len(list(tree.glob('*/*'))) == count - 1, 'read %s removed no file', read)
            expect(output[0].strip() == client.add('--only-hash', tree), 'the root differs after read %s', read)


@mark('ci')
def a_file_that_is_replaced_at_any_call_is_stored_in_one_state(bench):
    share = Share(bench)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        for options in [], ['--keep-going'], ['--name', 'set']:
            for call in itertools.count(1):
                old = f'old content {options} {call}'
                tree = write_tree(share.path / 'tree', {'f': old.encode()})
                root = client.run('add', '-Q', *options, tree, SHARE_REPLACES=str(call), **share.variables)[0].strip()
                stored = client.run('cat', f'{root}/f')[0]
                expect(stored in (old, 'new'), 'add %s stored %r after a replacement at call %d', options, stored, call)
                if (tree / 'f').read_text() == old:
                    break
            expect(call > 1, 'the file was never replaced')


@mark('ci')
def an_add_waits_for_stored_shards_whose_server_restarts(bench):
    tree = write_tree(bench.directory / 'tree', files('restart'))
    with Cluster(bench, peers=2) as cluster, CountingProxy(cluster.peers[0]) as proxy:
        first, holder = cluster.peers
        expect_newest_version(first)
        client, (reached, proceed) = Client(bench, first.api), proxy.stop_at(33 * MIB)
        command = client.start(
            'add', '-Q', '--streams', 1, '--shard-size', '3MiB', '--rmin', 1, '--rmax', 1, tree, address=proxy.address)
        expect(reached.wait(120), 'nothing is sent')
        eventually(lambda: open_group(first.api, 1)['shards_sealed'] >= 10, 'the shards are not sealed')
        expect(holder.shard_files(), 'the second server holds no shard')
        holder.stop()
        first.expect_states({first.id: 'up', holder.id: 'down'})
        proceed.set()
        expect(any(b'hold shards' in line for line in command.process.stderr), 'the client did not wait')
        # The wait for so few bytes is shorter than a start on a busy machine.
        command.process.send_signal(signal.SIGSTOP)
        try:
            holder.start()
            cluster.expect_up()
        finally:
            command.process.send_signal(signal.SIGCONT)
        expect(command.end()[0].strip() == client.add('--only-hash', tree), 'the root differs')
        expect(proxy.sent < (FILE_COUNT + 4) * MIB, '%d bytes were sent', proxy.sent)


@mark('ci')
def streams_store_versions_and_puts_with_compression(bench):
    tree = bench.directory / 'tree'
    write_tree(tree, {'large': b''.join(content[:-300_000] + bytes(300_000) for content in files('one').values())})
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        options = ['--name', 'set', '--profile', 'unixfs-v0-2015']
        expect('compress' in client.run('add', *options, '--compress', '--streams', 1, tree)[1], 'no sizes are shown')
        write_tree(tree, files('two'))
        root, summary = add(client, *options, tree)
        expect(root == client.add('--only-hash', *options[2:], tree), 'the second root differs')
        new_bytes = FILE_COUNT * MIB
        expect(new_bytes < summary['stored_bytes'] < summary['sent_bytes'] < 1.01 * new_bytes, '%s', summary)
        client.run('put', write_tree(tree / 'more', files('three')), 'set/more')
        client.run('get', 'set', '-o', bench.directory / 'copy')
        expect_same_tree(tree, bench.directory / 'copy')
        daemon.expect_agreement()


@mark('ci')
def a_busy_daemon_gets_fewer_streams_and_a_working_client_keeps_its_lease(bench):
    settings = {'INGESTD_API_MAX_UPLOADS': '1', 'INGESTD_API_UPLOAD_LEASE': '5s', 'INGESTD_TIMERS_HOUSEKEEPING': '1s'}
    tree = write_tree(bench.directory / 'tree', files('busy'))
    with bench.daemon(environment=settings) as daemon:
        client = Client(bench, daemon.api)
        # The leader receives no data, and the upload outlasts its lease.
        root = client.add('--streams', 4, '--limit-upload', '4MiB', tree)
        expect(root == client.add('--only-hash', tree), 'the root differs')


@mark('ci')
def a_group_of_streams_ends_as_one_upload(bench):
    tree = write_tree(bench.directory / 'tree', files('ending'))
    with bench.daemon() as daemon, CountingProxy(daemon) as proxy:
        client = Client(bench, daemon.api)

        def end_while_paused(action, *options):
            reached, proceed = proxy.stop_at(proxy.sent + 8 * MIB)
            command = client.start('add', '--shard-size', '2MiB', *options, tree, address=proxy.address)
            expect(reached.wait(60), 'nothing is sent')
            action()
            proceed.set()
            command.end(REFUSED)
            expect(not daemon.api.get_lines('/uploads'), 'an upload stays open')
            expect(not list(bench.directory.glob('state/*/uploads/*/upload.json')), 'the client remembers it')

        end_while_paused(lambda: client.run('uploads', 'abort', open_group(daemon.api, 1)['id']))
        eventually(lambda: not daemon.names('shards'), 'its shards stay')
        other = write_tree(bench.directory / 'other', {'f': b'first'})
        end_while_paused(lambda: client.add('--name', 'set', other), '--name', 'set', '--if-version', 0)


@mark('ci')
def an_unreadable_directory_keeps_its_previous_content(bench):
    tree, target = bench.directory / 'tree', write_tree(bench.directory / 'target', {'deep/kept': b'kept'})
    (write_tree(tree, {'a': b'one'}) / 'linked').symlink_to(target)
    with bench.daemon() as daemon:
        client, words = Client(bench, daemon.api), ['add', '--name', 'set', '--dereference-symlinks', tree]
        client.run(*words)
        shutil.rmtree(target)
        (write_tree(tree, {'a': b'two'}) / 'new').symlink_to(target)
        client.run(*words, status=LOCAL)
        error = client.run(*words, '--keep-going', status=PARTIAL)[1]
        expect(f'previous version of {tree}/linked' in error and f'skipped {tree}/new' in error, '%s', error)
        found = [client.run('cat', f'set/{path}')[0] for path in ('a', 'linked/deep/kept')]
        expect(found == ['two', 'kept'], 'the version has %s', found)


def _change(tree, generator):
    """Returns the bytes that have to be sent because of it."""
    path = generator.choice(sorted(path for path in tree.rglob('*') if path.is_file()))
    kind = generator.choice(['write', 'append', 'rename', 'remove'])
    if kind == 'write':
        path.write_bytes(generator.randbytes(MIB))
    elif kind == 'append':
        with open(path, 'ab') as file:
            file.write(b'one more line\n')
    elif kind == 'rename':
        path.parent.rename(f'{path.parent}-renamed')
    else:
        path.unlink()
    return MIB


def _read_bytes(command):
    os.waitid(os.P_PID, command.process.pid, os.WEXITED | os.WNOWAIT)
    with open(f'/proc/{command.process.pid}/io') as file:
        return int(file.readline().split()[1])


@mark('full', reduced=True)
def an_add_keeps_its_progress_through_changes_and_kills(bench):
    count, faults = 64, ['interrupt', 'kill', 'daemon']
    for number in range(1 if bench.is_reduced else 10):
        generator = random.Random(bench.random.random())
        tree = write_tree(bench.directory / f'tree{number}', files(f'progress {number}', count))
        with bench.daemon(directory=bench.directory / f'data{number}') as daemon, CountingProxy(daemon) as proxy:
            client, allowed = Client(bench, daemon.api), (count + 1) * MIB
            words = ['add', '-Q', '--name', 'set', '--shard-size', '2MiB', '--retry-for', '60s', tree]
            generator.shuffle(faults)
            for fault in faults:
                start = proxy.sent
                reached, proceed = proxy.stop_at(start + generator.randrange(4 * MIB, 10 * MIB))
                command = client.start(*words, '--limit-upload', '20MiB', address=proxy.address)
                expect(reached.wait(120), 'nothing is sent')
                allowed += _change(tree, generator) + proxy.will_fail()
                if fault == 'daemon':
                    daemon.kill()
                    # It has acknowledged nothing of the requests in progress, and only one of them was paused.
                    proxy.ledger.fault(proxy.sent - start)
                    allowed += proxy.sent - start
                    daemon.start()
                command.process.send_signal(signal.SIGTERM if fault == 'interrupt' else signal.SIGKILL)
                proxy.cut()
                proceed.set()
                command.end((INTERRUPTED, -signal.SIGKILL))
                # Each stream can end within a block.
                allowed += 4 * MIB
            root = client.run(*words, address=proxy.address)[0].strip()
            expect(root == client.add('--only-hash', tree), 'the root differs after %s', faults)
            expect(proxy.sent <= allowed, '%d bytes were sent after %s, not at most %d', proxy.sent, faults, allowed)
            client.run('verify', 'set', address=proxy.address)
            expect(not daemon.api.get_lines('/uploads'), 'an upload stays open')


@mark('ci')
def a_rerun_reads_only_the_files_that_are_not_stored(bench):
    expect_rerun_reads_the_rest(bench, files('reading', 48))


@mark('ci')
def a_rerun_continues_within_a_large_file(bench):
    expect_rerun_reads_the_rest(bench, {'large': random_bytes('large', 48 * MIB + 7)})


def expect_rerun_reads_the_rest(bench, contents):
    tree = write_tree(bench.directory / 'tree', contents)
    with bench.daemon() as daemon, CountingProxy(daemon) as proxy:
        client, words = Client(bench, daemon.api), ['add', '-Q', '--streams', 1, tree]
        reached, proceed = proxy.stop_at(36 * MIB)
        command = client.start(*words, address=proxy.address)
        expect(reached.wait(60), 'nothing is sent')
        command.process.kill()
        command.process.communicate()
        proxy.cut()
        proceed.set()
        write_tree(tree, {'d0/f000': b'changed'})
        before = proxy.sent
        command = client.start(*words, address=proxy.address)
        read = _read_bytes(command)
        expect(command.end()[0].strip() == client.add('--only-hash', tree), 'the root differs')
        # 32 MiB were acknowledged. The count of reads includes the libraries.
        expect(proxy.sent - before < 18 * MIB and read < 24 * MIB, 'sent %d, read %d', proxy.sent - before, read)


@mark('ci')
def an_add_warns_at_its_start_if_it_will_lack_scratch_space(bench):
    """The file is sparse, and each of its bytes is a block."""
    source = bench.directory / 'sparse'
    with source.open('wb') as file:
        file.truncate(shutil.disk_usage(bench.directory).total // 100 + 64 * MIB)
    with bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        headers = [('Upload-Complete', '?0'), ('Upload-Blocks', 1 << 40)]
        answer = daemon.api.request('POST', '/uploads?format=car', headers=headers)
        expect('data directory' in answer.headers.get('upload-warning', ''), 'no warning in %s', answer.headers)
        command = client.start('add', '--chunker', 'size-1', source)
        warning = command.process.stderr.readline().decode()
        command.process.kill()
        command.process.communicate()
        expect('set TMPDIR' in warning, 'the client does not warn: %s', warning)


CHECKS = [
    an_add_warns_at_its_start_if_it_will_lack_scratch_space,
    streams_spread_over_the_addresses_and_give_one_root,
    streams_continue_when_one_of_their_servers_is_lost,
    streams_leave_a_server_that_hangs,
    a_file_that_is_replaced_at_any_call_is_stored_in_one_state,
    an_add_outlives_the_removal_of_the_file_that_it_reads,
    an_add_waits_for_stored_shards_whose_server_restarts,
    streams_store_versions_and_puts_with_compression,
    a_busy_daemon_gets_fewer_streams_and_a_working_client_keeps_its_lease,
    a_group_of_streams_ends_as_one_upload,
    an_unreadable_directory_keeps_its_previous_content,
    an_add_keeps_its_progress_through_changes_and_kills,
    a_rerun_reads_only_the_files_that_are_not_stored,
    a_rerun_continues_within_a_large_file,
]
