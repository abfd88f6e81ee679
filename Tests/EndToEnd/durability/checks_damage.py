"""Shard files that rot: what the peers find by themselves, and what they make good."""
import base64
import collections
import concurrent.futures
import pathlib
import re
import shutil
import subprocess
import time

from catalog import mark
from client import LOCAL, VERIFICATION_FAILED, Client
from uploads.checks_resume import Resumable
from cluster import MIB, Cluster, copies, dataset, expect_in_time
from daemon import eventually, expect
from forms import Entry, add, random_bytes
from standing import CORRUPTION, expects_errors

# As fast as the disk allows; the usual pace would take a while.
FAST = {'INGESTD_STORAGE_SCRUB_RATE': '100GiB'}

# A disk with a place that cannot be read, in the file whose path ends as the control file says.
UNREADABLE_PLACE = r'''
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int is_bad(int file) {
    char wanted[512], link[64], path[4096];
    int control = open(getenv("UNREADABLE"), O_RDONLY);
    if (control < 0) return 0;
    ssize_t count = read(control, wanted, sizeof wanted);
    close(control);
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, sizeof path);
    return count > 0 && length >= count && !memcmp(path + length - count, wanted, count);
}

ssize_t pread64(int file, void *space, size_t count, off64_t offset) {
    static ssize_t (*next)(int, void *, size_t, off64_t);
    if (!next) next = dlsym(RTLD_NEXT, "pread64");
    if (offset <= 500000 && offset + (off64_t)count > 500000 && is_bad(file)) return errno = EIO, -1;
    return next(file, space, count, offset);
}

ssize_t pread(int file, void *space, size_t count, off_t offset) { return pread64(file, space, count, offset); }
'''


def change(path, offset, content):
    with open(path, 'r+b') as file:
        file.seek(offset)
        file.write(content)


def flip(path, offset):
    change(path, offset, bytes([path.read_bytes()[offset] ^ 1]))


def swap(one, other):
    between = one.with_name('between')
    one.rename(between)
    other.rename(one)
    between.rename(other)


def cut(path, count):
    with open(path, 'r+b') as file:
        file.truncate(path.stat().st_size - count)


def damage_everything(paths, control):
    """Damages one file after the other, each in its own way; {kind: files}."""
    random_place, last_page = 777_777, lambda path: path.stat().st_size // 4096 * 4096
    kinds = {
        'a flipped bit': lambda path: flip(path, random_place),
        'a flipped bit of the header': lambda path: flip(path, 20),
        'a flipped bit of the index': lambda path: flip(path, path.stat().st_size - 3),
        'a page of zeros': lambda path: change(path, 409_600, bytes(4096)),
        'a torn tail': lambda path: change(path, last_page(path), bytes(path.stat().st_size - last_page(path))),
        'a truncated file': lambda path: cut(path, 100_000),
        'a longer file': lambda path: path.open('ab').write(b'more'),
        'an empty file': lambda path: path.write_bytes(b''),
        'a deleted file': pathlib.Path.unlink,
        # The file of another peer may have the same name.
        'a place that cannot be read': lambda path: control.write_text('/'.join(path.parts[-3:])),
    }
    paths, done = iter(paths), {}
    for kind, damage in kinds.items():
        path = next(paths)
        damage(path)
        done[kind] = [path.name]
    one, other = next(paths), next(paths)
    swap(one, other)
    done['two files swapped'] = [one.name, other.name]
    return done


def states(api):
    """{state: count} of all copies of shards."""
    return collections.Counter(
        copy['state'] for table in api.get_lines('/shards') for shard in table['shards'] for copy in shard['peers'])


def scrub(client, status=0):
    """Lets a peer read its shards; what `ingest-cli scrub` says."""
    return client.run('scrub', '--start', '--wait', status=status)[0]


@expects_errors(CORRUPTION)
@mark('full', reduced=True)
def every_kind_of_damage_is_found_and_made_good(bench):
    source, library, control = (bench.directory / name for name in ('unreadable.c', 'unreadable.so', 'unreadable'))
    source.write_text(UNREADABLE_PLACE)
    subprocess.run(['cc', '-shared', '-fPIC', '-o', library, source, '-ldl'], check=True)
    environment = {**FAST, 'LD_PRELOAD': str(library), 'UNREADABLE': str(control)}
    files = dataset('damage', *[MIB] * 24)
    with Cluster(bench, environment=environment) as cluster:
        root = cluster.add(files, shard_size=MIB + 100_000, **copies(2))
        cluster.expect_agreement()
        clients = [Client(bench, peer.api) for peer in cluster.peers]
        for client in clients:
            expect(' 0 corrupt' in scrub(client), 'what is whole is said to be damaged')
        victim = max(cluster.peers, key=lambda peer: len(peer.shard_paths))
        whole = {path.name.split('.')[0]: path.read_bytes() for peer in cluster.peers for path in peer.shard_paths}
        before = states(victim.api)
        done = damage_everything([path for path in victim.shard_paths if path.stat().st_size > MIB], control)
        count = sum(map(len, done.values()))
        found = scrub(clients[cluster.peers.index(victim)], status=VERIFICATION_FAILED)
        # The periodic check for missing files can report the deleted one before the scrub gets to it.
        counts = (count, count - len(done['a deleted file']))
        expect(any(' %d corrupt' % number in found for number in counts), 'of %s it found: %s', done, found)

        def find():
            told = states(victim.api)
            return None if told == before else 'the copies are %s, not %s' % (told, before)
        expect_in_time(find)
        cluster.expect_agreement()
        # The place on the disk is still bad; its file is another one.
        for client in clients:
            expect(' 0 corrupt' in scrub(client), 'not all is made good')
        for peer in cluster.peers:
            for path in peer.shard_paths:
                expect(path.read_bytes() == whole[path.name.split('.')[0]], '%s has other bytes', path)
        cluster.expect_reads(root, files)
        bench.note = '%d files damaged in %d ways' % (count, len(done))


@expects_errors(CORRUPTION)
@mark('full')
def a_damaged_copy_makes_room_for_the_next_one(bench):
    """Both disks are nearly full: there is no room for a third file of the shard."""
    files = dataset('no room', 7 * MIB)
    with Cluster(bench, peers=2, capacities=[12 * MIB] * 2, environment=FAST) as cluster:
        root = cluster.add(files, shard_size=8 * MIB, **copies(2))
        cluster.expect_agreement()
        path = max(cluster.peers[0].shard_paths, key=lambda path: path.stat().st_size)
        flip(path, 500_000)
        scrub(Client(bench, cluster.peers[0].api), status=VERIFICATION_FAILED)
        eventually(lambda: set(states(cluster.peers[1].api)) == {'stored'}, 'the shard gets no other copy')
        cluster.expect_agreement()
        cluster.expect_reads(root, files)


@expects_errors(CORRUPTION)
@mark('full')
def a_file_that_is_gone_hides_no_other_one(bench):
    content = random_bytes('gone', 7 * MIB)
    with bench.daemon() as daemon:
        upload = Resumable(daemon, filename='f', **{'shard-size': str(2 * MIB)})
        expect(upload.patch(0, content[:5 * MIB]).status == 204, 'a piece is not taken')
        first = eventually(lambda: next(iter((daemon.directory / 'shards').iterdir()), None), 'no shard is sealed')
        first.unlink()
        root = upload.patch(5 * MIB, content[5 * MIB:], is_last=True).headers['upload-root']
        rest = daemon.api.get('/ipfs/' + root, ('Range', 'bytes=%d-' % (5 * MIB)))
        expect(rest.status == 206 and rest.body == content[5 * MIB:], 'what is there is not read: %s', rest)
        whole = daemon.api.get('/ipfs/' + root)
        expect(whole.cut or whole.status >= 400, 'a file looks whole that lacks a part: %s', whole)


@expects_errors(CORRUPTION)
@mark('full', reduced=True)
def of_damaged_copies_a_whole_one_is_made(bench):
    """No copy is whole, and each block is in one of them."""
    files = dataset('in pieces', 7 * MIB)
    with Cluster(bench, peers=2, environment=FAST) as cluster:
        root = cluster.add(files, shard_size=8 * MIB, **copies(2))
        cluster.expect_agreement()
        whole = states(cluster.peers[0].api)
        for number, peer in enumerate(cluster.peers, 1):
            flip(max(peer.shard_paths, key=lambda path: path.stat().st_size), number * 2_000_000)
        # At once: a copy may be mended as soon as the other one is known to be damaged.
        with concurrent.futures.ThreadPoolExecutor() as beside:
            list(beside.map(lambda peer: scrub(Client(bench, peer.api), status=VERIFICATION_FAILED), cluster.peers))
        eventually(lambda: states(cluster.peers[0].api) == whole, 'the shard is not made whole')
        cluster.expect_agreement()
        for peer in cluster.peers:
            expect(' 0 corrupt' in scrub(Client(bench, peer.api)), 'a copy is still damaged')
        cluster.expect_reads(root, files)


@expects_errors(CORRUPTION)
def the_last_copy_stays_however_damaged(bench):
    content = dataset('last', 3 * MIB)['file-0']
    with bench.daemon(environment=FAST) as daemon:
        client = Client(bench, daemon.api)
        root = add(daemon.api, [Entry('f', content)]).root
        path, = daemon.shard_paths
        copy = bench.directory / 'copy'
        shutil.copy(path, copy)
        flip(path, 1_000_000)
        scrub(client, status=VERIFICATION_FAILED)
        expect(states(daemon.api) == {'damaged': 1}, 'the copies are %s', states(daemon.api))
        daemon.restart()
        client = Client(bench, daemon.api)
        expect(daemon.shard_paths == [path], 'its file is gone')
        client.run('verify', root, status=VERIFICATION_FAILED)
        # Somebody restores the file.
        shutil.copy(copy, path)
        scrub(client)
        expect(states(daemon.api) == {'stored': 1}, 'the copies are %s', states(daemon.api))
        client.run('verify', root)
        # Or the content comes once more.
        path.unlink()
        scrub(client, status=VERIFICATION_FAILED)
        expect(add(daemon.api, [Entry('f', content)]).root == root, 'another root')
        eventually(lambda: states(daemon.api) == {'stored': 1}, 'the copy is not replaced')
        daemon.expect_agreement()
        client.run('verify', root)


@expects_errors(CORRUPTION)
def a_requested_scrub_rereads_what_the_scheduled_one_has_passed(bench):
    with bench.daemon(environment={'INGESTD_STORAGE_SCRUB_RATE': '2MiB'}) as daemon:
        for name, content in dataset('passed', *[2 * MIB] * 3).items():
            add(daemon.api, [Entry(name, content)])
        # A pass begins at startup.
        daemon.restart()
        eventually(lambda: daemon.api.get_json('/scrub')['whole'] > 0, 'no file is verified')
        # Files are verified in the order of their CIDs, so the pass has left this one behind.
        flip(min(daemon.shard_paths, key=lambda path: base64.b32decode(path.name[1:57].upper())), 1000)
        report = scrub(Client(bench, daemon.api), status=VERIFICATION_FAILED)
        expect('2 replicas intact, 1 corrupt' in report, 'the scrub reports %s', report)


@expects_errors(CORRUPTION)
@mark('full')
def verify_reads_the_copies_of_one_peer(bench):
    with Cluster(bench, peers=2) as cluster:
        client = Client(bench, cluster.peers[0].api)
        root = cluster.add(dataset('copy by copy', 5 * MIB), **copies(2))
        cluster.expect_agreement()
        flip(cluster.peers[1].shard_paths[0], 200_000)
        client.run('verify', root)
        client.run('verify', '--from', 'p0', root)
        client.run('verify', '--from', 'p2', root, status=LOCAL)
        out, _ = client.run('verify', '--from', 'p1', root, status=VERIFICATION_FAILED)
        expect(len(re.findall('^damaged ', out, re.MULTILINE)) == 1, 'not one block is damaged: %s', out)


def everything(api):
    """What is pinned, but for when that was."""
    return [{name: value for name, value in pin.items() if name != 'timestamp'} for pin in api.get_lines('/allocations')]


def forget_state(daemon):
    for path in daemon.directory.glob('state.sqlite*'):
        path.unlink()


def a_lost_state_is_made_again_from_shards_and_records(bench):
    def rebuild(status):
        done = subprocess.run(
            [daemon.program, 'rebuild', '--data', daemon.directory], capture_output=True, text=True)
        expect(done.returncode == status, 'rebuild ended with %d: %s', done.returncode, done.stdout + done.stderr)
        return done.stdout + done.stderr

    with bench.daemon(environment=FAST) as daemon:
        files = dataset('forgotten', 3 * MIB, 3 * MIB, 50_000)
        roots = [
            add(daemon.api, [Entry(name, content)], shard_size=2 * MIB, name='the %s' % name, **{'meta-of': name}).root
            for name, content in files.items()]
        # Its shards are kept by nobody else, and it is stored anew: its copies have another generation.
        daemon.unpin(roots[1])
        daemon.expect_agreement()
        add(daemon.api, [Entry('file-1', files['file-1'])], shard_size=2 * MIB)
        before = everything(daemon.api)
        expect('in use' in rebuild(1), 'it is rebuilt under a running daemon')
        daemon.stop()
        forget_state(daemon)
        daemon.spawn()
        expect(daemon.wait() != 0 and 'ingestd rebuild' in daemon.log_text, 'it does not say what helps: %s', daemon.log_text)
        expect('3 roots' in rebuild(0), 'not all roots are found')
        daemon.start()
        expect(everything(daemon.api) == before, 'the pins are %s, not %s', everything(daemon.api), before)
        daemon.expect_agreement()
        for root, content in zip(roots, files.values()):
            daemon.expect_reads(root, content)
        # Once more, with a shard that is gone.
        daemon.stop()
        path = max(daemon.shard_paths, key=lambda path: path.stat().st_size)
        path.unlink()
        out = rebuild(0)
        expect(path.name.split('.')[0] in out and 'previous state' in out, 'it does not tell all: %s', out)
        daemon.start()
        expect(everything(daemon.api) == before, 'the pins are %s, not %s', everything(daemon.api), before)
        expect(states(daemon.api)['damaged'] == 1, 'the copies are %s', states(daemon.api))
        # And without what is known of a root: its shards must not go.
        daemon.stop()
        next((daemon.directory / 'roots').iterdir()).unlink()
        shards = {path.name for path in daemon.shard_paths + daemon.index_paths}
        expect('no recorded pin' in rebuild(0), 'nobody is told of shards without a root')
        daemon.start()
        aside = {path.name for path in daemon.directory.glob('former-state-*/*.car')}
        left = {path.name for path in daemon.shard_paths + daemon.index_paths}
        expect(aside and aside | left == shards, '%s are set aside and %s left of %s', aside, left, shards)


@mark('ci')
def a_state_that_is_older_than_what_is_stored_removes_nothing(bench):
    """Of a backup, or written out as text, and put back as somebody may do who is in a hurry."""
    files = dataset('older', MIB, MIB)
    with bench.daemon(environment=FAST) as daemon:
        def call(command, *words, status=0):
            done = subprocess.run(
                [daemon.program, *command.split(), *map(str, words), '--data', daemon.directory], capture_output=True, text=True)
            expect(done.returncode == status, '%s ended with %d: %s', command, done.returncode, done.stdout + done.stderr)
            return done.stdout + done.stderr

        old, text = bench.directory / 'old', bench.directory / 'state.ndjson'
        first = add(daemon.api, [Entry('file-0', files['file-0'])]).root
        call('backup', old)
        call('state export', text)
        # Records tell of their time in seconds.
        time.sleep(1.1)
        second = add(daemon.api, [Entry('file-1', files['file-1'])]).root
        daemon.stop()
        expect('older than 1 local roots' in call('state import', text, status=1), 'an older state is taken')
        forget_state(daemon)
        shutil.copy(old / 'state.sqlite', daemon.directory)
        daemon.spawn()
        expect(daemon.wait() != 0 and 'ingestd rebuild' in daemon.log_text, 'it does not say what helps: %s', daemon.log_text)
        call('rebuild')
        daemon.start()
        for root, content in zip((first, second), files.values()):
            daemon.expect_reads(root, content)
        daemon.expect_agreement()
        # A start that was refused leaves a state that knows nobody.
        daemon.stop()
        forget_state(daemon)
        daemon.spawn()
        expect(daemon.wait() != 0, 'it starts without its state')
        call('restore', old)
        daemon.start()
        daemon.expect_reads(second, files['file-1'])


@mark('full')
def a_peer_without_its_state_gets_it_from_the_others(bench):
    files = dataset('amnesia', *[MIB] * 4)
    with Cluster(bench) as cluster:
        root = cluster.add(files, **copies(2))
        cluster.expect_agreement()
        cluster.peers[1].stop()
        forget_state(cluster.peers[1])
        cluster.start()
        cluster.expect_agreement()
        cluster.expect_reads(root, files)


CHECKS = [
    every_kind_of_damage_is_found_and_made_good, a_damaged_copy_makes_room_for_the_next_one,
    verify_reads_the_copies_of_one_peer, of_damaged_copies_a_whole_one_is_made,
    a_file_that_is_gone_hides_no_other_one, a_requested_scrub_rereads_what_the_scheduled_one_has_passed,
    the_last_copy_stays_however_damaged, a_lost_state_is_made_again_from_shards_and_records,
    a_state_that_is_older_than_what_is_stored_removes_nothing,
    a_peer_without_its_state_gets_it_from_the_others]
