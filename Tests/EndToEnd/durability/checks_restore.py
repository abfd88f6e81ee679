"""What `ingestd restore` and `ingestd rebuild` recover on a standalone peer, and what they report."""
import datetime
import subprocess
import time

from calls import call, with_token
from catalog import mark
from durability.checks_damage import forget_state
from daemon import eventually, expect
from forms import Entry, add
from release_fixtures import expect_usable, populate, require_tokens
from standing import ANY_ERROR, expects_errors
from uploads.checks_space import MIB, fill_disk, small_disk


def run(daemon, *words, status=0):
    done = subprocess.run(
        [daemon.program, *words, '--data', daemon.directory], capture_output=True, text=True, check=False)
    output = done.stdout + done.stderr
    expect(done.returncode == status, '%s exited with %d: %s', words[0], done.returncode, output)
    return output


def expect_report(output, *fragments):
    for fragment in fragments:
        expect(fragment in output, '%r is missing from:\n%s', fragment, output)


def populated_daemon(bench):
    """A running daemon, its manifest and a backup."""
    daemon, backup = bench.make_daemon(), bench.directory / 'backup'
    require_tokens(bench, [daemon])
    manifest = populate([daemon.start()])
    run(daemon, 'backup', f'{backup}/')
    return daemon, manifest, backup


def restore_honours_a_current_backup(bench):
    daemon, manifest, backup = populated_daemon(bench)
    daemon.stop()
    expect('restored state' not in run(daemon, 'restore', backup), 'an existing state was replaced')
    forget_state(daemon)
    output = run(daemon, 'restore', backup)
    expect_usable(bench, [daemon.start()], manifest)
    daemon.stop()
    expect_report(output, '4 roots pinned', 'removed pin ' + manifest['roots']['removed'])
    run(daemon, 'state', 'check')


def restore_lists_the_differences_from_an_older_backup(bench):
    daemon, manifest, backup = populated_daemon(bench)
    roots, (token,) = manifest['roots'], manifest['listings']['/tokens']
    daemon.unpin(roots['unnamed'])
    eventually(lambda: len(daemon.names('roots')) == len(roots) - 1, 'the root record is not deleted')
    call(daemon.api, 'DELETE', '/tokens/' + token['id'])
    call(daemon.api, 'POST', '/pins/' + roots['removed'])
    later = add(daemon.api, [Entry('later', b'later')]).root
    pins = daemon.pins()
    daemon.stop()
    forget_state(daemon)
    (daemon.directory / 'state.sqlite').write_bytes(b'corrupt' * 1000)
    expect_report(
        run(daemon, 'restore', backup), f'deleted pin {roots["unnamed"]}', f'revived pin {roots["removed"]}',
        f'recovered pin {later}: not in the backup', 'lost upload', f'revoked token {token["id"]}')
    expect(daemon.start().pins() == pins, 'the pins are %s, expected %s', daemon.pins(), pins)
    daemon.stop()
    expect_report(
        run(bench.make_daemon(), 'restore', backup), 'shards missing', f'recovered token {token["id"]} "uploader"',
        'even if it was revoked')
    expect_report(run(daemon, 'restore', backup / 'missing', status=1), 'ingestd backup')
    (backup / 'state.sqlite').write_bytes(b'corrupt' * 1000)
    forget_state(daemon)
    expect_report(run(daemon, 'restore', backup, status=1), str(backup), 'ingestd rebuild')
    expect(not list(daemon.directory.glob('state.sqlite*')), 'a failed restore left a state behind')


def rebuild_keeps_acknowledged_changes_and_discards_an_elapsed_expiry(bench):
    daemon, manifest, _ = populated_daemon(bench)
    roots, (token,) = manifest['roots'], manifest['listings']['/tokens']
    for content, options in ((b'A', {'name': 'weekly'}), (b'B', {'name': 'weekly'}), (b'A', {'name': 'weekly'})):
        newest = add(daemon.api, [Entry('f', content)], **options).root
    call(daemon.api, 'PUT', '/catalog/weekly/tags/paper', version=2)
    call(daemon.api, 'POST', '/catalog/weekly', keep_last=3)
    weekly = daemon.api.get_json('/catalog/weekly')
    call(daemon.api, 'POST', '/pins/' + roots['named'], update=True, name='renamed')
    pins = daemon.pins()
    expiring = roots['unnamed']
    expiry = call(daemon.api, 'POST', '/pins/' + expiring, update=True, expire_in='3s').json['expire_at']
    daemon.kill()
    eventually(lambda: time.time() > datetime.datetime.fromisoformat(expiry).timestamp(), 'the expiry does not elapse')
    expect_report(
        run(daemon, 'rebuild'), f'revived pin {expiring}', f'removed pin {roots["removed"]}',
        f'recovered pin {roots["named"]} "renamed@1"', 'recovered owner', f'lost token {token["id"]}')
    expect(daemon.start().pins() == pins, 'the pins are %s, expected %s', daemon.pins(), pins)
    expect(daemon.api.get_json('/allocations/weekly')['cid'] == newest, 'the order of versions changed')
    found = daemon.api.get_json('/catalog/weekly')
    for dataset in found, weekly:
        dataset['latest']['pin'].pop('verified_at', None)
    expect(found == weekly, 'the dataset is %s, expected %s', found, weekly)
    successor = call(daemon.api, 'POST', '/tokens', name='uploader', scopes='ingest').json['token']
    names = [entry['name'] for entry in with_token(daemon, successor).get_lines('/catalog')]
    expect(names == ['owned'], 'a new token with the previous name has the datasets %s', names)
    daemon.stop()
    run(daemon, 'state', 'check')


@expects_errors(ANY_ERROR)
@mark('ci')
def a_rebuild_that_runs_out_of_space_keeps_the_state(bench):
    """Raises the free space in steps, until the rebuild begins."""
    # An ext4 of this size has blocks of 1 KiB, so small files still fit after SQLite could not write a page.
    with small_disk(bench, 440 * MIB) as disk:
        daemon = bench.make_daemon('--headroom', '1MiB', directory=disk / 'data').start()
        for number in range(3):
            expect(add(daemon.api, [Entry('f', b'%d' % number)], name=f'kept-{number}').root, 'an add failed')
        pins = daemon.pins()
        daemon.stop()
        filler, state = disk / 'filler', daemon.directory / 'state.sqlite'
        saved = state.read_bytes()
        for free in range(32 << 10, 8 * MIB, 512 << 10):
            for path in [filler, *daemon.directory.glob('state.sqlite.new*')]:
                path.unlink(missing_ok=True)
            fill_disk(filler, free)
            done = subprocess.run(
                [daemon.program, 'rebuild', '--data', daemon.directory], capture_output=True, text=True)
            if done.returncode == 0:
                break
            expect('Nothing was changed' in done.stderr, 'the refusal is unclear: %s', done.stderr)
            expect(state.read_bytes() == saved, 'a failed rebuild changed the state: %s', done.stderr)
        expect(done.returncode == 0 and free > 32 << 10, 'with %d bytes free: %s', free, done.stdout + done.stderr)
        filler.unlink()
        found = daemon.start().pins()
        daemon.stop()
        expect(found == pins, 'the pins are %s, expected %s', found, pins)
        left = list(daemon.directory.glob('state.sqlite.new*'))
        expect(not left, 'the rebuild left %s', left)


CHECKS = [
    a_rebuild_that_runs_out_of_space_keeps_the_state,
    restore_honours_a_current_backup, restore_lists_the_differences_from_an_older_backup,
    rebuild_keeps_acknowledged_changes_and_discards_an_elapsed_expiry]
