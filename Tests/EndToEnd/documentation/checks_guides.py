"""Runs the manual's recipes for copies outside ingestd, mounts, checkpoints and personal tokens."""
import json
import os
import shutil

from catalog import mark
from daemon import InputMissing, expect
from manual import Shell, commands
from s3_clients import SecureService, rclone

EXPORTING = 'docs/guides/exporting.md'
TAGGED_VERSION = '''
    echo hidden > dataset/.hidden
    ingest-cli add --hidden --name photos dataset
    ingest-cli dataset tag photos@1 paper
    ingest-cli put a.txt photos/notes.txt
'''


def rclone_remotes(*names):
    """Shell commands that make each name a remote for the S3 listener of a `SecureService`."""
    script = f'rclone() {{ {rclone()} "$@"; }}\n'
    for name in names:
        prefix = f'RCLONE_CONFIG_{name.upper()}'
        script += f'export {prefix}_TYPE=s3 {prefix}_PROVIDER=Other {prefix}_ENV_AUTH=true\n'
        script += f'export {prefix}_ENDPOINT=$AWS_ENDPOINT_URL\n'
    return script


@mark('ci')
def a_version_is_copied_to_another_bucket(bench):
    remotes, service = rclone_remotes('ingestd', 'offsite'), SecureService(bench)
    service.run(TAGGED_VERSION + remotes + commands(EXPORTING, 'To any bucket'))
    service.run(remotes + 'rclone copy offsite:backups/photos/paper restored; diff -r dataset restored')
    service.daemon.stop()


@mark('ci')
def a_version_is_written_as_a_tape_archive_and_read_back(bench):
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)
        shell.write_sample_files()
        shell.run('ln -s notes.txt dataset/link' + TAGGED_VERSION)
        shell.run(commands(EXPORTING, 'To tape').replace('/dev/st0', 'tape'))
        shell.run('diff -r --no-dereference dataset from-tape')


@mark('ci')
def every_version_and_plain_pin_is_exported(bench):
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)
        shell.write_sample_files()
        old = shell.run("ingest-cli add -Q --name 'my photos' dataset; cp -r dataset first").strip()
        new = shell.run("echo more >> dataset/notes.txt; ingest-cli add -Q --name 'my photos' dataset").strip()
        plain = shell.run('ingest-cli add -Q big.tar').strip()
        recipe = commands(EXPORTING, 'Leave with all data')
        shell.run(recipe)
        shell.run(f'rm export/{old}/notes.txt\n{recipe}')
        shell.run(f'diff -r first export/{old}; diff -r dataset export/{new}; cmp big.tar export/{plain}')
        dataset = json.loads(shell.run('cat export/datasets.json'))
        expect((dataset['name'], dataset['latest']['pin']['root']) == ('my photos', new), 'exported %s', dataset)


@mark('full')
def a_version_is_mounted(bench):
    if not (shutil.which('fusermount') and os.access('/dev/fuse', os.W_OK)):
        raise InputMissing('this machine cannot mount with FUSE; run Scripts/prerequisites fuse3')
    remotes, service = rclone_remotes('ingestd'), SecureService(bench)
    service.run(TAGGED_VERSION)
    unmount = "trap '! mountpoint -q mounted || fusermount -uz mounted' EXIT\n"
    output = service.run(remotes + unmount + commands('docs/guides/s3.md', 'Mount a dataset'))
    expect(output == service.run('cat dataset/notes.txt'), 'the mounted file has %r', output)
    service.daemon.stop()


@mark('ci')
def only_the_last_checkpoints_are_kept(bench):
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)
        shell.write_sample_files()
        shell.run(commands('docs/guides/versions.md', 'Keep the last checkpoints'))
        shell.run('cmp previous.pt step200.pt; ingest-cli cat checkpoints/model.pt | cmp - step300.pt')
        # Applies the rules of the policy now, unless the daemon already has.
        shell.run('ingest-cli prune checkpoints')
        versions = shell.run('ingest-cli versions checkpoints --enc json').splitlines()
        messages = [json.loads(line)['message'] for line in versions]
        expect(messages == ['Step 300', 'Step 200'], 'the dataset keeps %s', messages)


@mark('ci')
def the_daily_questions_are_answered(bench):
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)
        shell.write_sample_files()
        shell.run('ingest-cli add --name photos dataset; ingest-cli get photos -o copy; echo changed > copy/notes.txt')
        output = shell.run(commands('docs/guides/every-day.md'))
        expect('nothing is wrong' in output and 'notes.txt' in output, 'unexpected output:\n%s', output)
        shell.run('diff -r dataset copy')


@mark('ci')
def a_personal_token_is_audited_and_revoked_without_its_team(bench):
    service = SecureService(bench)
    as_admin = f'export INGEST_TOKEN_FILE={service.daemon.directory}/admin.token\n'
    service.run(as_admin + commands('docs/operations/security.md', 'Single sign-on'))
    service.run('ingest-cli put --token-file staff-0042.token a.txt notes/')
    audit = service.run(as_admin + 'ingest-cli audit')
    expect(any('staff-0042' in line and 'notes' in line for line in audit.splitlines()), 'the audit has:\n%s', audit)
    service.run(as_admin + """ingest-cli tokens rm "$(ingest-cli tokens ls | awk '/staff-0042/ { print $1 }')" """)
    service.run('if ingest-cli cat --token-file staff-0042.token notes/a.txt; then exit 1; fi')
    service.run('ingest-cli put --if-version 1 b.txt notes/')
    service.daemon.stop()


CHECKS = [
    a_version_is_copied_to_another_bucket, a_version_is_written_as_a_tape_archive_and_read_back,
    every_version_and_plain_pin_is_exported, a_version_is_mounted, only_the_last_checkpoints_are_kept,
    the_daily_questions_are_answered, a_personal_token_is_audited_and_revoked_without_its_team]
