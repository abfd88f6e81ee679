"""Repeats the checks that execute the guides with a team's token: restricted to datasets, and with a quota.

A command that such a token may not run must say so in the guide, with a comment that ends in `needs an admin`.
The check of the Python guide always has such a token.
"""
import re

from catalog import mark
from cli.checks_client_edits import the_examples_on_editing_run
from cli.checks_client_versions import the_examples_on_versions_and_downloads_run
from daemon import expect
from datasets.checks_feeds import the_examples_of_the_guide_to_feeds_run
from documentation import checks_guides, checks_readme
from imports.checks_sources import the_import_examples_of_the_guide_run
from manual import examples
from reads import checks_s3
from uploads.checks_one_request import the_examples_of_the_streaming_guide_upload_their_input
from uploads.checks_unpacking import the_examples_for_archives_and_live_directories_work

ADMIN, TEAM = 'the-token-of-the-admin', 'the-token-of-the-team'
# The names that the guides use, in place of the installation page's pattern.
DATASETS = (
    'album archive backups checkpoints copy events evidence lab/* logs my?photos notes photos pictures scope share '
    'survey tables trees weather').split()


def team_scopes():
    [tokens] = examples('docs/operations/three-servers.md', 'Create tokens')
    found = re.search(r'tokens add (\S+) --name lab ', tokens)
    expect(found, 'the installation page creates no token for the team lab')
    return found[1]


class TeamBench:
    """A bench whose daemons have tokens, and whose shells have the team's. A check's own requests are an admin's."""

    def __init__(self, bench):
        self._bench = bench
        self.token_options = ' '.join(f"--dataset '{name}'" for name in DATASETS) + ' --quota 10GiB'
        self.shell_environment = {}

    def __getattr__(self, name):
        return getattr(self._bench, name)

    def daemon(self, *arguments, environment=None):
        sources = (environment or {}).get('INGESTD_IMPORT_SOURCES', 'file:///mnt/share/lab/').split(',')
        options = [f'dataset={name}' for name in DATASETS] + [f'source={source}' for source in sources]
        line = ' '.join([TEAM, team_scopes(), 'owner=lab', *options, 'quota=10GiB'])
        tokens = self._write('tokens', f'{ADMIN} admin\n{line}\n')
        self._write('.curlrc', f'header = "Authorization: Bearer {TEAM}"\n')
        self.shell_environment = {
            'INGEST_TOKEN_FILE': self._write('team.token', TEAM), 'ADMIN_TOKEN_FILE': self._write('admin.token', ADMIN),
            'CURL_HOME': str(self.directory)}
        return self._bench.daemon(
            *arguments, '--token-file', tokens, environment=environment, headers=[('Authorization', 'Bearer ' + ADMIN)])

    def _write(self, name, text):
        (path := self.directory / name).touch(0o600)
        path.write_text(text)
        return str(path)


def for_a_team(check):
    def run(bench):
        check(TeamBench(bench))
    run.__name__ = check.__name__ + '_for_a_team'
    return mark('ci')(run)


CHECKS = [for_a_team(check) for check in (
    checks_readme.the_upload_and_download_examples_run, the_examples_on_editing_run,
    the_examples_on_versions_and_downloads_run, the_examples_for_archives_and_live_directories_work,
    the_examples_of_the_streaming_guide_upload_their_input, the_import_examples_of_the_guide_run,
    checks_guides.the_daily_questions_are_answered, checks_guides.only_the_last_checkpoints_are_kept,
    checks_guides.a_version_is_written_as_a_tape_archive_and_read_back,
    checks_guides.a_version_is_copied_to_another_bucket, checks_s3.the_aws_cli_and_boto3_sync_sign_and_presign,
    checks_s3.pyarrow_pandas_and_zarr_write_and_read_directories, the_examples_of_the_guide_to_feeds_run)]
