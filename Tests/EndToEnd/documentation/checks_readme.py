"""Runs the examples in the README and the manual. Those with fixed ports run in a network namespace."""
import pathlib
import re
import shlex

from catalog import mark
from daemon import expect
from machines import Namespace
from manual import Shell, commands, examples
from packages import install
from s3_clients import DATA_TOOLS

WAIT_FOR = '''
wait_for() {
    local deadline=$((SECONDS + 120))
    until eval "$1" > wait.log 2>&1; do
        [ $SECONDS -lt $deadline ] || { echo "timed out: $1"; tail ./*.log; return 1; }
        sleep 1
    done
}
'''


def the_first_command_of_the_readme_reads_back_what_it_added(bench):
    shell = Shell(bench)
    shell.write_sample_files()
    command = examples('README.md')[0].splitlines()[0]
    output = shell.run(command.replace('/usr/share/doc', 'dataset'))
    expect(f'identical to {shell.directory.resolve()}/dataset\n' in output, 'unexpected output: %s', output)


def stable_words(text):
    """Without durations and decimals, and in any order, since the allocator chooses among equal disks."""
    return sorted(re.sub(r' in [\d.]+ s\b|\.\d(?= MiB)', '', text).split())


@mark('ci')
def the_readme_tour_prints_the_output_it_shows(bench):
    shell = Shell(bench)
    start, finish = examples('README.md', 'Try it')
    with Namespace().entered():
        try:
            shell.run(start)
            for transcript in examples('README.md', 'Try it', ['console']):
                script = shlex.quote(' && '.join(re.findall(r'(?m)^\$ (.*)', transcript)))
                output = shell.run(f'TERM=dumb script --quiet --return --command {script} /dev/null </dev/null')
                shown = re.sub(r'(?m)^\$ .*', '', transcript)
                expect(stable_words(output) == stable_words(shown),
                       'the README shows:\n%s\nbut the output is:\n%s', transcript, output)
            shell.run(finish)
            shell.run(start + 'ingest-cli verify numbers')
        finally:
            shell.run('[ ! -d cluster/peer0 ] || Scripts/cluster --stop cluster')


@mark('ci')
def the_server_of_the_readme_survives_two_of_its_four_disks(bench):
    shell = Shell(bench)
    shell.write_sample_files()
    init, start = (line.partition('#')[0] for line in examples('README.md', 'Run a server')[0].splitlines())
    steps = [
        WAIT_FOR, "trap 'kill $(jobs -pr); wait' EXIT", init, f'{start} > daemon.log 2>&1 &',
        'wait_for "ingest-cli health"', 'ingest-cli add --name photos dataset', 'ingest-cli dataset show photos',
        'ingest-cli status', 'rm -r disks/d1 disks/d3', 'ingest-cli get photos -o copy', 'diff -r dataset copy']
    with Namespace().entered():
        output = shell.run('\n'.join(steps))
    expect(output.count('erasure code 2+2 (automatic)') >= 2, 'the choice is not shown:\n%s', output)


@mark('full')
def the_local_cluster_can_have_disks(bench):
    shell = Shell(bench)
    with Namespace().entered():
        try:
            shell.run('Scripts/cluster --disks 3 cluster; seq 100000 > numbers; ingest-cli add --name numbers numbers')
            shell.run('Scripts/cluster --stop cluster; if Scripts/cluster --disks 4 cluster; then exit 1; fi')
            shell.run(WAIT_FOR + 'Scripts/cluster cluster; wait_for "ingest-cli health"')
            shell.run(WAIT_FOR + 'kill -9 "$(cat cluster/peer1.pid)"; wait_for "Scripts/cluster cluster"')
            shell.run(WAIT_FOR + 'wait_for "ingest-cli health"')
            shards = shell.run('ingest-cli shards numbers')
            disks = set(re.findall(r'peer(\d)-disks/(d\d)', shards))
            expect(sorted(peer for peer, _ in disks) == list('001122'), 'expected two disks on each peer:\n%s', shards)
        finally:
            shell.run('[ ! -d cluster/peer0 ] || Scripts/cluster --stop cluster')


def the_upload_and_download_examples_run(bench):
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)
        shell.write_sample_files()
        for page, section in (
                ('guides/uploading', 'ingest-cli'), ('ipfs/compatibility', 'POST /add'), ('guides/reading', None),
                ('guides/sharing', 'Receipts'),
                ('guides/pins', 'Find a pin'), ('guides/pins', 'Remove and restore')):
            shell.run(commands(f'docs/{page}.md', section))
        shell.run('diff -r dataset rescued')
        shell.run('diff -r dataset restored; ingest-cli cat archive | cmp - big.tar')


@mark('ci')
def the_tus_example_uploads_its_input(bench):
    python = install('tuspy==1.1.0')  # Depends on requests.
    with bench.daemon() as daemon:
        shell = Shell(bench, daemon)
        shell.write_sample_files()
        program, = examples('docs/guides/streaming.md', 'tus', ['python'])
        shell.run(f'ingest-cli cat {shell.run(program, interpreter=[python]).strip()} | cmp - big.tar')


@mark('full')
def the_manual_sets_up_a_tls_cluster_and_replaces_a_dead_peer(bench):
    shell = Shell(bench)
    shell.write_sample_files()
    [check_cluster] = examples('docs/operations/three-servers.md', 'Check the cluster')
    list_peers, _, drain, remove, verify = (
        step.replace('three', 'peer3') for step in examples('docs/operations/recovery.md', 'Replace a dead server'))
    steps = [
        WAIT_FOR, "trap 'kill $(jobs -pr); wait' EXIT",
        *examples('docs/tutorial.md', 'Start three servers')[:-1],
        'wait_for "ingest-cli health"', check_cluster, 'ingest-cli add --name photos dataset',
        *examples('docs/guides/pins.md', 'Change a pin'),
        *examples('docs/operations/security.md', 'Cluster-wide tokens'),
        'kill -9 $(cat peer3.pid)', 'wait_for "ingest-cli peers | grep -w down"', list_peers,
        'ingestd init --data peer4 --join 127.0.0.1:9196 --secret-file peer1/cluster.secret --tls localhost:9494 '
        '--host peer4',
        'start_peer 4', drain, remove, 'wait_for "ingest-cli health"', verify,
        'ingest-cli shards photos | grep peer4',
        'ingest-cli get photos -o copy --api https://localhost:9494', 'diff -r dataset copy']
    with Namespace().entered():
        shell.run('\n'.join(steps))


@mark('full')
def the_tutorial_leads_from_one_machine_to_a_cluster(bench):
    python = pathlib.Path(install(*DATA_TOOLS))
    steps = [
        f'PATH={python.parent}:$PATH', "trap 'kill $(jobs -pr) || true; wait' EXIT", *examples('docs/tutorial.md')]
    with Namespace().entered():
        output = Shell(bench).run('exec 2>&1\n' + '\n'.join(steps))
    for line in 'version sales@1', '+ february.csv', 'total 100', '3 roots, all complete':
        expect(line in output.splitlines(), 'the tutorial does not print %r:\n%s', line, output)


CHECKS = [
    the_first_command_of_the_readme_reads_back_what_it_added, the_readme_tour_prints_the_output_it_shows,
    the_server_of_the_readme_survives_two_of_its_four_disks,
    the_local_cluster_can_have_disks, the_upload_and_download_examples_run, the_tus_example_uploads_its_input,
    the_manual_sets_up_a_tls_cluster_and_replaces_a_dead_peer, the_tutorial_leads_from_one_machine_to_a_cluster]
