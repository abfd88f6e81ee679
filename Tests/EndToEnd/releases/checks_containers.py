"""The container files, and their start-up pattern in network namespaces."""
import json
import os
import pathlib
import shutil
import ssl
import subprocess

import packages
from catalog import mark
from cluster import MIB, dataset
from daemon import eventually, expect
from machines import LEASH, SUBNET, MachinePeer, Machines, run_ip

FILES = pathlib.Path(__file__).resolve().parents[3] / 'packaging' / 'containers'
SECRETS = {'CLUSTER_SECRET': 'c1' * 32, 'ADMIN_TOKEN': 'a2' * 32}
NAMES = 'one', 'two', 'three'


def output_of(*command):
    done = subprocess.run(command, env=os.environ | SECRETS, capture_output=True, text=True, check=False)
    expect(done.returncode == 0, '%s: %s', command[0], done.stdout + done.stderr)
    return done.stdout


def compose_services():
    compose = packages.conda_program('docker-compose=5.5.1', 'docker-compose')
    return json.loads(output_of(compose, '-f', FILES / 'compose.yaml', 'config', '--format', 'json'))['services']


class ContainerPeer(MachinePeer):
    def make_api(self, host, port, *_):
        tls = ssl.create_default_context(cafile=self.directory / 'api-ca.crt')
        return super().make_api(host, port, [('Authorization', 'Bearer ' + SECRETS['ADMIN_TOKEN'])], tls)


class Containers(Machines):
    """Peers with the environment of the Compose file and a private hosts file."""

    def _equip(self, *_):
        services = compose_services()
        self.write_hosts()
        for name, machine in zip(NAMES, self.machines, strict=True):
            environment = services[name]['environment'] | {'INGESTD_STORAGE_HEADROOM': '0'}
            peer = ContainerPeer(machine.namespace, self.bench.options.daemon, self.directory / name, [], environment)
            peer.prefix = (
                *LEASH, 'unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"',
                str(self.directory / 'hosts'))
            machine.peer = self._own(peer)

    def write_hosts(self):
        lines = [f'{machine.address} {name}\n' for name, machine in zip(NAMES, self.machines, strict=True)]
        (self.directory / 'hosts').write_text(''.join(['127.0.0.1 localhost\n', *lines]))

    def _start_members(self, machines):
        """The daemons run etcd themselves."""

    def start_together(self):
        for peer in self.peers:
            if not peer.is_meant_to_run:
                peer.spawn()
        for peer in self.peers:
            peer.wait_until_listening()

    def start(self):
        self.start_together()
        self.expect_up()
        return self

    def renumber(self, machines, offset):
        for machine in machines:
            machine.peer.kill()
            machine.address = SUBNET % (offset + machine.number)
            with machine.namespace.entered():
                run_ip('address', 'flush', 'dev', 'eth0')
                run_ip('address', 'add', machine.address + '/24', 'dev', 'eth0')
        self.write_hosts()

    def expect_three_voters(self):
        def count():
            lines = self.peers[0].api.get('/peers').body.splitlines()
            return sum(bool(json.loads(line).get('voter')) for line in lines)
        eventually(lambda: count() == 3, 'the peers do not all vote')


@mark('full')
def peers_configured_by_environment_survive_new_addresses_and_a_lost_volume(bench):
    with Containers(bench) as cluster:
        cluster.expect_three_voters()
        files = dataset('containers', 3 * MIB)
        root, ids = cluster.add(files), cluster.ids
        for machines, offset in (cluster.machines[:1], 20), (cluster.machines, 40):
            cluster.renumber(machines, offset)
            cluster.start()
            expect(cluster.ids == ids, 'peer IDs changed')
            cluster.expect_reads(root, files)
            cluster.add(dataset(offset, MIB), through=1)

        first = cluster.peers[0]
        cluster.renumber(cluster.machines, 60)
        shutil.rmtree(first.directory)
        first.log.clear()
        first.spawn()
        eventually(lambda: any('waiting for all initial servers' in line for line in first.log), 'it does not wait')
        cluster.start_together()
        cluster.expect_reads(root, files)
        cluster.gives_up_copies = True


@mark('full')
def container_files_are_valid(bench):
    expect(set(compose_services()) == set(NAMES), 'unexpected Compose services')
    python = packages.install('kubernetes-validate==1.37.0', 'dockerfile==3.4.0')
    output_of(python.with_name('kubernetes-validate'), '--strict', FILES / 'kubernetes.yaml')
    program = 'import dockerfile, sys; print(*(line.cmd for line in dockerfile.parse_file(sys.argv[1])))'
    instructions = set(output_of(python, '-c', program, FILES / 'Dockerfile').split())
    known = {'FROM', 'WORKDIR', 'COPY', 'RUN', 'USER', 'ENV', 'VOLUME', 'EXPOSE', 'ENTRYPOINT', 'CMD'}
    expect(instructions == known, 'unexpected Dockerfile instructions: %s', instructions ^ known)


CHECKS = [container_files_are_valid, peers_configured_by_environment_survive_new_addresses_and_a_lost_volume]
