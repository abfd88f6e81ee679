"""The container image, built and run by buildah in chroot isolation, which needs no container engine."""

import contextlib
import json
import os
import pathlib
import shlex
import shutil
import signal
import ssl
import subprocess

import manual
import packages
from catalog import mark
from daemon import STOP_SECONDS, CheckSkipped, eventually, expect
from machines import LocalAPI, Machine, Switch
from standing import ERROR_LINE

from releases.checks_containers import FILES, NAMES, SECRETS, compose_services, output_of

IMAGE, BASE_IMAGE, SUITE = 'ingestd', 'docker.io/library/debian:bookworm-slim', 'bookworm'
VOLUME = '/var/lib/ingestd'
SAMPLE = '/usr/share/common-licenses/GPL-3'


def debian_base():
    """A minimal Debian from this machine's mirror, in place of the base image."""
    mirrors = output_of('apt-get', 'indextargets', '--format', '$(REPO_URI)', 'Origin: Debian', f'Codename: {SUITE}')
    expect(mirrors, 'apt has no package list of Debian %s; run apt-get update', SUITE)
    directory = packages.CACHE / f'debian-{SUITE}'
    packages.create_once(directory, ['debootstrap', '--variant=minbase', SUITE, directory, mirrors.split()[0]])
    return directory


class Image:
    """The image, with the package of the programs under test, in a storage directory of its own."""

    def __init__(self, bench):
        self.directory = bench.directory
        storage = '--root', self.directory / 'storage', '--runroot', self.directory / 'run', '--storage-driver', 'vfs'
        self.buildah = 'buildah', *storage
        built, programs = self.directory / 'built', bench.options.daemon.parent.resolve()
        output_of('env', f'INGESTD_BIN={programs}', manual.REPOSITORY / 'Scripts/package', built)
        base = self.call('from', 'scratch')
        self.call('add', base, debian_base(), '/')
        self.call('commit', '--rm', base, BASE_IMAGE)
        options = '--isolation', 'chroot', '--pull-never', '--build-context', f'package={built}'
        self.call('build', *options, '-f', FILES / 'Dockerfile', '-t', IMAGE, manual.REPOSITORY)
        self.config = json.loads(self.call('inspect', '--type', 'image', IMAGE))['OCIv1']['config']

    def call(self, *arguments):
        return output_of(*self.buildah, *arguments).strip()


class Container:
    """A container with its own network namespace and a volume, which starts as a copy of the image's directory."""

    def __init__(self, image, machine, name, environment, hosts):
        self.image, self.machine, self.name, self.process = image, machine, name, None
        self.volume, self.log = image.directory / f'volume-{name}', image.directory / f'{name}.log'
        self.id = image.call('from', '--pull-never', IMAGE)
        output_of('cp', '-a', image.call('mount', self.id) + VOLUME, self.volume)
        # Given two mounts for one path, buildah 1.28 selects one at random, so its own mounts are disabled.
        image.call('config', '--volume', VOLUME + '-', self.id)
        self._options = ['--isolation', 'chroot', '--no-hosts']
        self._options += ['-v', f'{self.volume}:{VOLUME}', '-v', f'{hosts}:/etc/hosts']
        self._options += [f'--env={variable}={value}' for variable, value in environment.items()]

    def _command(self, *words):
        return *self.image.buildah, 'run', *self._options, self.id, '--', *words

    def start(self):
        command = self._command(*self.image.config['Entrypoint'], *self.image.config['Cmd'])
        with self.machine.namespace.entered(), open(self.log, 'w') as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def execute(self, *words):
        with self.machine.namespace.entered():
            return output_of(*self._command(*words))

    def wait_until_ready(self):
        def is_ready():
            expect(self.process.poll() is None, '%s exited:\n%s', self.name, self.log.read_text())
            with self.machine.namespace.entered():
                return subprocess.run(self._command('ingest-cli', 'health'), capture_output=True).returncode == 0

        eventually(is_ready, f'ingest-cli health does not succeed in {self.name}; see {self.log}')

    def processes(self):
        """The ID and name of every process below buildah."""
        found, parents = {}, [self.process.pid]
        while parents:
            for children in pathlib.Path(f'/proc/{parents.pop()}/task').glob('*/children'):
                # A thread or process may exit at any time.
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    for pid in map(int, children.read_text().split()):
                        found[pid] = pathlib.Path(f'/proc/{pid}/comm').read_text().strip()
                        parents.append(pid)
        return found

    def stop(self):
        """Signals the entry point, as a container engine does."""
        (pid,) = (pid for pid, name in self.processes().items() if name == self.image.config['Entrypoint'][0])
        os.kill(pid, signal.SIGTERM)
        status = self.process.wait(STOP_SECONDS)
        expect(status == 0, '%s exited with status %d:\n%s', self.name, status, self.log.read_text())

    def discard(self):
        if self.process and self.process.poll() is None:
            for pid in self.processes():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            self.process.wait()

    def add_sample(self):
        return self.execute('ingest-cli', 'add', '-Q', SAMPLE).split()[-1]

    def expect_sample(self, root):
        self.execute('sh', '-ec', f'cd "$(mktemp -d)"; ingest-cli get {root} -o copy; cmp {SAMPLE} copy')

    def expect_published(self, token):
        """A published port forwards a client's connection to localhost to the container's own address."""
        tls = ssl.create_default_context(cafile=self.volume / 'data/api-ca.crt')
        # The connection below is to that address, which is not in the certificate.
        tls.check_hostname = False
        for headers, status in ([], 401), ([('Authorization', f'Bearer {token}')], 200):
            response = LocalAPI(self.machine.namespace, self.machine.address, 9094, headers, tls).get('/id')
            expect(response.status == status, 'expected status %d from %s: %s', status, self.name, response)


@contextlib.contextmanager
def running(image, environments):
    """Healthy containers on one private network, given the variables of each by its name."""
    with contextlib.ExitStack() as stack:
        switch, hosts = stack.enter_context(contextlib.closing(Switch())), image.directory / 'hosts'
        lines, containers = ['127.0.0.1 localhost\n'], []
        for number, (name, environment) in enumerate(environments.items()):
            machine = Machine(number, switch)
            stack.callback(machine.end)
            lines.append(f'{machine.address} {name}\n')
            containers.append(Container(image, machine, name, environment, hosts))
            stack.callback(containers[-1].discard)
        hosts.write_text(''.join(lines))
        hosts.chmod(0o644)
        for container in containers:
            container.start()
        for container in containers:
            container.wait_until_ready()
        yield containers
        for container in containers:
            errors = [line for line in container.log.read_text().splitlines() if ERROR_LINE.search(line)]
            expect(not errors, '%s logged errors: %s', container.name, errors)
        for container in containers:
            container.stop()
            image.call('rm', container.id)


def expect_one_container_of_the_manual(image):
    script = manual.examples('EXPERIMENTAL.md', 'Run one container')[0]
    run, *others = map(shlex.split, script.replace('\\\n', '').splitlines())
    expect(run[:3] == ['docker', 'run', '--detach'] and run[-1] == IMAGE, 'unexpected command: %s', run)
    options = list(zip(run[3:-1:2], run[4:-1:2], strict=True))
    environment = dict(value.split('=', 1) for option, value in options if option == '--env')
    settings = {option: value for option, value in options if option != '--env'}
    expect(set(settings) == {'--name', '--publish', '--volume', '--stop-timeout'}, 'unexpected options: %s', settings)
    expect(settings['--volume'].endswith(':' + VOLUME), 'the volume is %s', settings['--volume'])
    expect(settings['--publish'].endswith(':9094'), 'the port is %s', settings['--publish'])
    expect(others, 'the manual runs no command in the container')
    with running(image, {settings['--name']: environment}) as (container,):
        for words in others:
            expect(words[:3] == ['docker', 'exec', container.name], 'unexpected command: %s', words)
            container.execute(*words[3:])
        container.expect_published((container.volume / 'data/admin.token').read_text().strip())
        root = container.add_sample()
        container.stop()
        container.start()
        container.wait_until_ready()
        container.expect_sample(root)


def expect_three_containers_of_the_compose_file(image):
    services = compose_services()
    with running(image, {name: services[name]['environment'] for name in NAMES}) as containers:

        def voter_count():
            peers = containers[0].execute('ingest-cli', 'peers', '--enc', 'json')
            return sum(bool(json.loads(line).get('voter')) for line in peers.splitlines())

        eventually(lambda: voter_count() == 3, 'the peers do not all vote')
        root = containers[0].add_sample()
        for container in containers:
            container.expect_sample(root)
            container.expect_published(SECRETS['ADMIN_TOKEN'])


@mark('full', release_build=True)
def the_image_runs_as_one_container_and_as_three(bench):
    if os.geteuid() != 0:
        raise CheckSkipped('only root can create the base image and the network')
    if not (shutil.which('buildah') and shutil.which('debootstrap')):
        raise CheckSkipped('buildah or debootstrap is not installed; run Scripts/prerequisites buildah debootstrap')
    image = Image(bench)
    expect(list(image.config['Volumes']) == [VOLUME], 'the volumes are %s', image.config['Volumes'])
    with running(image, {'defaults': {}}) as (container,):
        container.expect_sample(container.add_sample())
        owner = (container.volume / 'data').stat().st_uid
        expect(owner == 10001, 'the daemon runs as user %d', owner)
    expect_one_container_of_the_manual(image)
    expect_three_containers_of_the_compose_file(image)


CHECKS = [the_image_runs_as_one_container_and_as_three]
