"""Changed defaults reach the configuration files that earlier releases have generated."""
import re
import subprocess
import tarfile

from catalog import mark
from cluster import VotingCluster
from cluster_version import RELEASES
from daemon import eventually, expect
from release_fixtures import FOLDER
from releases.checks_release import released_daemon, switch

NEW_DEFAULTS = {'cluster.copies': 'auto', 'cluster.refuse-weaker-placement': 'true', 'cluster.unique-names': 'true'}


def generated_files():
    """(release, bytes) of one `ingestd.yaml` of each release, with a changed `api.max-uploads`."""
    for path in sorted(FOLDER.glob('*-standalone.tar.xz')):
        with tarfile.open(path) as archive:
            member = next(member for member in archive if member.name.endswith('/ingestd.yaml'))
            content = archive.extractfile(member).read()
        # The disks, certificate and tokens of the fixture are absent.
        content = re.sub(rb'(?m)^(  (?:disks|erasure|tls-certificate|tls-key|token-file): ).*$', rb'\1""', content)
        yield path.name.partition('-')[0], content.replace(b'max-uploads: 16', b'max-uploads: 5')


def check_config(program, path):
    """The effective settings, and the warnings."""
    done = subprocess.run(
        [program, 'check-config', '--data', path.parent / 'none', '--config', path],
        capture_output=True, text=True, env={})
    expect(done.returncode == 0, 'check-config refuses %s: %s', path, done.stderr)
    return dict(re.findall(r'(?m)^(\S+): (.*)$', done.stdout)), done.stderr


def differences(peer):
    return [note for note in peer.api.get_json('/health/report?refresh=true')['notes'] if 'differs' in note]


@mark('ci')
def the_configuration_of_every_release_gets_the_new_defaults(bench):
    files = {release: content for release, content in generated_files() if RELEASES[release] < 10}
    expect({'0.1.0', '0.9.0'} <= files.keys(), 'there are files of %s only', list(files))
    for release, original in files.items():
        path = bench.directory / f'{release}.yaml'
        path.write_bytes(original)
        before, warnings = check_config(bench.options.daemon, path)
        expect(NEW_DEFAULTS.items() <= before.items(), 'the file of %s gives %s', release, before)
        expect('cluster.copies has its new default' in warnings, 'check-config warns: %s', warnings)
        expect(path.read_bytes() == original, 'check-config has changed the file of %s', release)

        with bench.daemon('--config', str(path)) as daemon:
            expect('uncomment it' in ''.join(daemon.log), 'the change is not logged:\n%s', daemon.log_text)
        backup = path.with_name(path.name + '.before-0.10')
        expect(backup.read_bytes() == original, 'the backup of %s differs', release)
        live = set(re.findall(r'(?m)^  ([a-z-]+):', path.read_text())) - {'shard-size', 'failure-domain'}
        expect(live == {'max-uploads'}, 'the file of %s sets %s', release, live)
        after = check_config(bench.options.daemon, path)
        expect(after == (before, ''), 'after the rewrite, the file of %s gives %s', release, after)


@mark('ci')
def a_configuration_with_commented_defaults_is_not_rewritten(bench):
    original, path = dict(generated_files())['0.10.0'], bench.directory / 'ingestd.yaml'
    path.write_bytes(original)
    settings, warnings = check_config(bench.options.daemon, path)
    expect(NEW_DEFAULTS.items() <= settings.items() and not warnings, 'the file gives %s: %s', settings, warnings)
    with bench.daemon('--config', str(path)):
        expect(path.read_bytes() == original, 'the daemon has rewritten the file')


@mark('ci')
def an_upgraded_configuration_causes_no_disagreement_and_allows_a_downgrade(bench):
    cluster = VotingCluster(bench, peers=2)
    first, second = cluster.peers
    for peer in cluster.peers:
        peer.program = released_daemon()
    with cluster:
        switch(first, bench.options.daemon, hold_back=True)
        cluster.start()
        notes = differences(first) + differences(second)
        expect(not notes, 'a mixed cluster has the notes %s', notes)

        switch(second, bench.options.daemon, hold_back=True)
        second.environment['INGESTD_CLUSTER_UNIQUE_NAMES'] = 'false'
        cluster.start()
        eventually(
            lambda: [note.split()[0] for note in differences(first)] == ['cluster.unique-names'],
            'health does not name exactly the setting that differs')

        switch(first, released_daemon())
        cluster.start()
        cluster.add({'file': b'after the downgrade'})


CHECKS = [
    the_configuration_of_every_release_gets_the_new_defaults,
    a_configuration_with_commented_defaults_is_not_rewritten,
    an_upgraded_configuration_causes_no_disagreement_and_allows_a_downgrade,
]
