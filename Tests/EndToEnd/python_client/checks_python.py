"""The package in clients/python, installed from its wheel, against a daemon with TLS and a team's token."""
import os
import re
import shutil
import ssl
import subprocess
import sys

from catalog import mark
from cluster import Cluster
from daemon import eventually, expect
from disks.servers import server
from manual import REPOSITORY, Shell, examples
from packages import install
from ports import free_port
from standing import DISK_FAULTS, FAILED_REQUESTS, expects_errors

GUIDE = 'docs/guides/python.md'
PACKAGE = REPOSITORY / 'clients/python'
BASIC = ('aiohttp==3.14.5', 'fsspec==2027.1.0', 'pytest==9.2.0')
LIBRARIES = (
    *BASIC, 'h5py==3.16.0', 'joblib==1.6.0', 'pandas==3.1.2', 'pyarrow==27.0.0', 'xarray==2026.9.0', 'zarr==3.1.6')
ENGINES = (*LIBRARIES, 'dask==2027.1.0', 'duckdb==2.0.1', 'polars==2.2.0')
# This release of datasets accepts no newer fsspec.
HUGGING_FACE = (
    'aiohttp==3.14.5', 'datasets==5.2.0', 'fsspec==2026.9.0', 'pandas==3.1.2', 'pyarrow==27.0.0', 'pytest==9.2.0')
MODEL = (*BASIC, 'hypothesis==6.179.0')
OLDEST = ('aiohttp==3.10.0', 'fsspec==2025.3.0', 'pytest==9.2.0')
OWN_TESTS = ('test_reading.py', 'test_writing.py', 'test_transactions.py', 'test_batches.py', 'test_faults.py')
SAFETY_TESTS = ('test_paths.py', 'test_exit.py', 'test_imports.py')
MIB = 1 << 20


def output_of(*command, **options):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, **options)
    expect(done.returncode == 0, '%s exited with %d:\n%s%s', command, done.returncode, done.stdout, done.stderr)
    return done.stdout


def build_wheel(directory):
    return output_of(REPOSITORY / 'Scripts/package-python', directory).strip()


def install_wheel(python, directory):
    """Returns the environment in which that interpreter finds the package."""
    site = directory / 'site'
    output_of(python, '-m', 'pip', 'install', '--no-deps', '--no-index', '--target', site, build_wheel(directory))
    inherited = {name: value for name, value in os.environ.items() if not name.startswith('INGEST')}
    return inherited | {'PYTHONPATH': str(site), 'PYTHONDONTWRITEBYTECODE': '1'}


class Notebook:
    """A daemon, and an interpreter with the wheel and the token of the team `lab`."""

    def __init__(self, bench, requirements, *arguments, settings=None):
        self.directory, data = bench.directory, bench.directory / 'secure'
        self.address = f'127.0.0.1:{free_port()}'
        output_of(bench.options.daemon, 'init', '--data', data, '--tls', 'localhost')
        self.daemon = bench.make_daemon(
            *arguments, directory=data, environment=settings,
            tls=ssl.create_default_context(cafile=data / 'api-ca.crt'),
            headers=[('Authorization', 'Bearer ' + (data / 'admin.token').read_text().strip())])
        self.daemon.start(self.address)
        created = self.daemon.api.request('POST', '/tokens?name=lab&scopes=read,ingest&dataset=lab-*&dataset=sales')
        (self.directory / 'lab.token').write_text(created.json['token'])
        self.python = install(*requirements)
        self.environment = install_wheel(self.python, self.directory) | {
            'INGEST_API': self.daemon.api.url, 'INGEST_CA_FILE': str(data / 'api-ca.crt'),
            'INGEST_TOKEN_FILE': str(self.directory / 'lab.token'), 'ADMIN_TOKEN_FILE': str(data / 'admin.token'),
            'INGEST_CLI': str(bench.options.daemon.with_name('ingest-cli')),
            'HYPOTHESIS_STORAGE_DIRECTORY': str(self.directory / 'hypothesis'), 'HF_HOME': str(self.directory / 'hf')}

    def run(self, code, directory=None):
        """Returns the standard output. A warning fails the check, also one at the interpreter's exit."""
        done = subprocess.run(
            [self.python, '-c', code], env=self.environment, cwd=directory, capture_output=True, text=True)
        expect(done.returncode == 0 and not done.stderr, '%s\nfailed:\n%s%s', code, done.stdout, done.stderr)
        return done.stdout

    def test(self, *files, selection=''):
        """Runs files of the package's tests, stops the daemon, and returns pytest's summary."""
        output = output_of(
            self.python, '-m', 'pytest', '-q', '--tb=short', '-p', 'no:cacheprovider', '-k', selection,
            '--basetemp', self.directory / 'pytest', *files, cwd=PACKAGE / 'tests', env=self.environment)
        self.daemon.stop()
        return output.splitlines()[-1]


@mark('ci', timeout=900)
def the_python_package_passes_its_tests(bench):
    bench.note = Notebook(bench, BASIC).test(*OWN_TESTS)


@mark('ci')
def the_python_package_is_not_silently_wrong(bench):
    bench.note = Notebook(bench, BASIC).test(*SAFETY_TESTS)


@mark('ci')
def the_python_package_and_the_cli_read_their_settings_alike(bench):
    bench.note = Notebook(bench, BASIC).test('test_settings.py')


@mark('full', reduced=True, timeout=3600)
def the_python_package_equals_a_local_directory(bench):
    """The reduced form has fixed examples."""
    notebook, count = Notebook(bench, MODEL), bench.scaled(2000, reduced=40)
    seed = bench.scaled(bench.options.seed, reduced=0)
    notebook.environment |= {'MODEL_EXAMPLES': str(count), 'MODEL_SEED': str(seed)}
    bench.note = f'{count} examples: {notebook.test("test_model.py")}'


@mark('ci', timeout=900)
def the_python_package_works_with_its_oldest_dependencies(bench):
    bench.note = Notebook(bench, OLDEST).test(*OWN_TESTS, *SAFETY_TESTS)


@mark('full', reduced=True)
def the_python_package_passes_the_abstract_suite_of_fsspec(bench):
    selection = bench.scaled('', reduced='not glob_edge_cases')
    bench.note = Notebook(bench, BASIC).test('test_abstract.py', selection=selection)


@mark('ci')
def data_libraries_work_through_the_python_package(bench):
    bench.note = Notebook(bench, LIBRARIES).test('test_libraries.py')


@mark('full')
def query_engines_work_through_the_python_package(bench):
    bench.note = Notebook(bench, ENGINES).test('test_query_engines.py')


@mark('full')
def hugging_face_datasets_work_through_the_python_package(bench):
    bench.note = Notebook(bench, HUGGING_FACE).test('test_hugging_face.py')


@mark('ci')
def the_python_guide_works_as_printed(bench):
    notebook, shell = Notebook(bench, LIBRARIES), Shell(bench)
    shell.write_sample_files()
    code = ''.join(examples(GUIDE, languages=['python']))
    output = notebook.run(code, shell.directory)
    expect(output.splitlines() == re.findall(r'print\(.*\)  # (.*)', code), 'unexpected output:\n%s', output)
    shell.run('diff -r dataset copy')
    notebook.daemon.stop()


@mark('full')
def pip_installs_the_python_package_as_the_guide_says(bench):
    """The repository is a new one, so that the check also covers uncommitted changes and exported sources."""
    clone, pins = bench.directory / 'ingestd', bench.directory / 'constraints.txt'
    shutil.copytree(PACKAGE, clone / 'clients/python')
    identity = '-c', 'user.name=test', '-c', 'user.email=test@localhost'
    for command in ['init'], ['add', '.'], [*identity, 'commit', '-m', 'Add the package']:
        output_of('git', '-C', clone, *command)
    build_wheel(bench.directory)
    pins.write_text('\n'.join(BASIC))
    commands = ''.join(examples(GUIDE, 'Install and connect')).replace('$HOME', str(bench.directory)).splitlines()
    expect(len(commands) == 2, 'the guide has the commands %s', commands)
    with bench.daemon() as daemon:
        for number, command in enumerate(commands):
            output_of(sys.executable, '-m', 'venv', venv := bench.directory / f'venv{number}')
            environment = {name: value for name, value in os.environ.items() if not name.startswith('INGEST')} | {
                'PATH': f'{venv}/bin:{os.environ["PATH"]}', 'PIP_CONSTRAINT': str(pins), 'INGEST_API': daemon.api.url}
            use = f'import fsspec; fsspec.filesystem("ingestd").pipe("set/{number}", b"installed")'
            output_of('bash', '-ec', f"{command}\npython -c '{use}'", cwd=bench.directory, env=environment)
            daemon.expect_reads(f'set/{number}', b'installed')


LARGE_WRITE = '''
import fsspec, hashlib, random, sys
fs, written, block = fsspec.filesystem('ingestd'), hashlib.sha256(), random.randbytes(1 << 20)
with fs.open('lab-large/file', 'wb') as file:
    for number in range(int(sys.argv[1])):
        data = number.to_bytes(8) + block[8:]
        written.update(data)
        file.write(data)
        if number == int(sys.argv[1]) // 2:
            print('halfway', flush=True)
            input()
print(*[line.split()[1] for line in open('/proc/self/status') if line.startswith('VmHWM')])
with fs.open('lab-large/file') as file:
    assert hashlib.file_digest(file, 'sha256').digest() == written.digest()
'''


@mark('full', reduced=True)
def a_large_python_write_has_bounded_memory_and_survives_a_restart(bench):
    notebook, mebibytes = Notebook(bench, BASIC), bench.scaled(2048, reduced=320)
    daemon = notebook.daemon
    writer = bench.resources.enter_context(subprocess.Popen(
        [notebook.python, '-c', LARGE_WRITE, str(mebibytes)], env=notebook.environment,
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
    bench.resources.callback(writer.kill)
    # The writer has just begun to send a part in the background.
    expect((line := writer.stdout.readline()) == 'halfway\n', 'the writer failed: %s', line)
    daemon.kill()
    print(file=writer.stdin, flush=True)
    daemon.start(notebook.address)
    output = writer.communicate()[0]
    expect(writer.returncode == 0, 'the writer failed:\n%s', output)
    bench.note = f'{mebibytes} MiB with a peak of {int(output) >> 10} MiB'
    expect(int(output) << 10 < 200 * MIB, bench.note)
    expect(len(daemon.api.get_lines('/catalog/lab-large/versions')) == 1, 'the write did not make one version')
    daemon.stop()


@mark('ci')
def the_draft_of_a_killed_python_transaction_expires(bench):
    """The write fails if the draft expires between its creation and the write."""
    notebook = Notebook(bench, BASIC, settings={'INGESTD_API_UPLOAD_LEASE': '5s'})
    api = notebook.daemon.api
    expect(api.request('PUT', '/add/kept/a?draft=permanent', body=b'1').status == 200, 'cannot write a draft')
    notebook.run('import fsspec, os; fs = fsspec.filesystem("ingestd"); fs.start_transaction()\n'
                 'fs.pipe("lab-killed/a", b"1"); os._exit(0)')
    eventually(lambda: 'a temporary draft has expired' in ''.join(notebook.daemon.log), 'the draft does not expire')
    expect([draft['name'] for draft in api.get_lines('/drafts')] == ['permanent'], 'other drafts remain')
    notebook.daemon.stop()


@mark('full')
def the_workloads_of_the_python_benchmark_transfer_their_file(bench):
    """It asserts no speed. Each workload compares the size that it has transferred."""
    sys.path.append(str(REPOSITORY / 'benchmarks'))
    from harness import python_client, rig
    with rig.Rig(bench.options.daemon.parent, bench.directory) as servers:
        rows = python_client.compare(servers, MIB, runs=1).rows
    expect(len(rows) == len(python_client.WRITES | python_client.READS), 'the table has the rows %s', rows)


@mark('ci')
@expects_errors(FAILED_REQUESTS)
def a_full_cluster_is_enospc_in_python(bench):
    notebook = Notebook(bench, BASIC, '--capacity', '4MiB')
    output = notebook.run('''
import errno, fsspec, random
fs = fsspec.filesystem('ingestd')
def stream(path, content):
    with fs.open(path, 'wb', block_size=16 << 20) as file:
        file.write(content)
for write, mebibytes in (fs.pipe, 6), (fs.pipe, 20), (stream, 40):
    try:
        write('lab-full/a', random.randbytes(mebibytes << 20))
    except OSError as error:
        print(errno.errorcode[error.errno], fs.exists('lab-full'))
''')
    expect(output == 'ENOSPC False\n' * 3, 'unexpected output:\n%s', output)
    notebook.daemon.expect_empty()
    notebook.daemon.stop()


DISK_FAILURES = '''
import draft_calls, fsspec, itertools, pathlib, sys
def wait_for(event):
    print(event, flush=True)
    input()
fs, datasets = fsspec.filesystem('ingestd', retry_for=1), (f'set{number}' for number in itertools.count())
for call in draft_calls.CALLS:
    outcomes = draft_calls.interrupt_each_request(
        call, fs, datasets, pathlib.Path(sys.argv[1]), lambda: wait_for('fault'), lambda: wait_for('recovery'))
    assert outcomes[-1] and not all(outcomes), (call, outcomes)
'''


@mark('ci')
@expects_errors(DISK_FAULTS, FAILED_REQUESTS)
def a_python_call_stores_readable_files_or_nothing_whenever_its_disks_fail(bench):
    """Before each request in turn, the disks that have the call's files so far fail."""
    python, local = install(*BASIC), bench.directory / 'local'
    local.mkdir()
    with server(bench, 6, '--copies', 1, environment={'INGESTD_TIMERS_DISK_PROBE': '100ms'}) as daemon:
        writer = bench.resources.enter_context(subprocess.Popen(
            [python, '-c', DISK_FAILURES, local], cwd=PACKAGE / 'tests', text=True,
            env=install_wheel(python, bench.directory) | {'INGEST_API': daemon.api.url},
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        bench.resources.callback(writer.kill)
        known, failed, output = set(), {}, ''
        for line in writer.stdout:
            if line == 'fault\n':
                failed = {disk.id: disk for disk in daemon.disks if set(disk.shard_paths) - known}
                for disk in failed.values():
                    disk.unmount()
                daemon.expect_disks('failed', failed)
            elif line == 'recovery\n':
                while failed:
                    failed.popitem()[1].mount()
                daemon.expect_disks()
                known = {path for disk in daemon.disks for path in disk.shard_paths}
            else:
                output += line
                continue
            print(file=writer.stdin, flush=True)
        expect(writer.wait() == 0, 'the writer failed:\n%s', output)


FAILOVER = '''
import fsspec, fsspec.callbacks, random, sys
from ingestd import uploads
uploads._HANDOVER_SECONDS = 1
fs, content = fsspec.filesystem('ingestd'), random.randbytes(12 << 20)
open(sys.argv[1], 'wb').write(content)
class Pausing(fsspec.callbacks.Callback):
    def absolute_update(self, value):
        if not self.value:
            print('sending', flush=True)
            input()
        self.value = value
with fs.transaction:
    fs.pipe('set/before', b'1')
    fs.put_file(sys.argv[1], 'set/large', callback=Pausing())
    assert fs.cat('set/before') == b'1'
assert fs.cat('set/large') == content and len(fs.versions('set')) == 1
'''


@mark('ci')
def a_python_transaction_outlives_its_first_server(bench):
    python = install(*BASIC)
    with Cluster(bench, environment={'INGESTD_CLUSTER_COPIES': '2'}) as cluster:
        first = cluster.peers[0]
        writer = bench.resources.enter_context(subprocess.Popen(
            [python, '-c', FAILOVER, bench.directory / 'large'], text=True,
            env=install_wheel(python, bench.directory) | {'INGEST_API': ','.join(p.api.url for p in cluster.peers)},
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        bench.resources.callback(writer.kill)
        expect((line := writer.stdout.readline()) == 'sending\n', 'the writer failed: %s', line)
        first.kill()
        output = writer.communicate('\n')[0]
        expect(writer.returncode == 0, 'the writer failed:\n%s', output)
        first.start()


CHECKS = [
    the_python_package_passes_its_tests,
    the_python_package_is_not_silently_wrong,
    the_python_package_and_the_cli_read_their_settings_alike,
    the_python_package_equals_a_local_directory,
    the_python_package_works_with_its_oldest_dependencies,
    the_python_package_passes_the_abstract_suite_of_fsspec,
    data_libraries_work_through_the_python_package,
    query_engines_work_through_the_python_package,
    hugging_face_datasets_work_through_the_python_package,
    the_python_guide_works_as_printed,
    pip_installs_the_python_package_as_the_guide_says,
    a_large_python_write_has_bounded_memory_and_survives_a_restart,
    the_draft_of_a_killed_python_transaction_expires,
    the_workloads_of_the_python_benchmark_transfer_their_file,
    a_full_cluster_is_enospc_in_python,
    a_python_call_stores_readable_files_or_nothing_whenever_its_disks_fail,
    a_python_transaction_outlives_its_first_server,
]
