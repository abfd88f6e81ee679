"""Runs the installation page as written, on three servers that are network, mount and host name namespaces."""
import pathlib
import re
import subprocess
import time

from catalog import mark
from daemon import expect
from machines import LEASH, Namespace, Switch
from manual import REPOSITORY, examples
from packages import install
from s3_clients import AWS

PAGE = 'docs/operations/three-servers.md'
NAMES = ('one', 'two', 'three', 'store')
USER_ID = 64_999
# Only the package manager, systemd and ssh are replaced.
PRELUDE = '''
hostname {name}
for path in etc/hosts etc/passwd etc/group mnt run var/lib; do mount --bind {root}/$path /$path; done
mount --bind {daemon} /mnt/programs/ingestd
mount --bind {cli} /mnt/programs/ingest-cli
cd {root}/root
export PATH=/mnt/programs:{tools}:/usr/sbin:/usr/bin:/sbin:/bin HOME=$PWD AWS_EC2_METADATA_DISABLED=true
apt-get() {{ :; }}
systemctl() {{ [ "$*" != 'enable --now ingestd' ] || touch /run/enabled; }}
scp() {{ cp -p "{root}/../${{2/:/}}" "$3"; }}
'''


class Server:
    def __init__(self, bench, name, switch):
        self.name, self._root, self._namespace = name, bench.directory / name, Namespace()
        self.address, self._daemon = switch.plug(self._namespace, NAMES.index(name)), None
        for path in 'etc mnt/programs mnt/share/lab run root var/lib/ingestd'.split():
            (self._root / path).mkdir(parents=True)
        for number in range(1, 13):
            (self._root / f'mnt/d{number}').mkdir()
        for program in 'ingestd', 'ingest-cli':
            (self._root / 'mnt/programs' / program).touch()
        (self._root / 'mnt/share/lab/samples.csv').write_text('sample,value\n' * 500_000)
        (self._root / 'etc/passwd').write_text(
            f'root:x:0:0::/root:/bin/sh\ningestd:x:{USER_ID}:{USER_ID}::/var/lib/ingestd:/usr/sbin/nologin\n')
        (self._root / 'etc/group').write_text(f'root:x:0:\ningestd:x:{USER_ID}:\n')
        self._prelude = PRELUDE.format(
            name=name, root=self._root, daemon=bench.options.daemon.resolve(), cli=bench.options.cli.resolve(),
            tools=pathlib.Path(install(*AWS)).parent)

    def resolve(self, servers):
        """Debian maps a server's own name to a loopback address."""
        lines = [f'{"127.0.1.1" if server is self else server.address} {server.name}\n' for server in servers]
        (self._root / 'etc/hosts').write_text('127.0.0.1 localhost\n' + ''.join(lines))

    def _spawn(self, script, output):
        with self._namespace.entered():
            return subprocess.Popen(
                [*LEASH, 'unshare', '--mount', '--uts', 'bash', '-ec', self._prelude + script], text=True,
                env={'PATH': '/usr/sbin:/usr/bin:/sbin:/bin'}, stdin=subprocess.DEVNULL, stdout=output,
                stderr=subprocess.STDOUT)

    def run(self, script):
        process = self._spawn(script, subprocess.PIPE)
        output = process.communicate()[0]
        expect(process.returncode == 0, '%s\nfailed on %s:\n%s', script, self.name, output)
        return output

    def edit_settings(self, settings):
        path = self._root / 'var/lib/ingestd/ingestd.yaml'
        text = path.read_text()
        for section, lines in re.findall(r'(\S+):\n((?:  .*\n)+)', settings):
            for key, value in re.findall(r'(\S+): (.*)', lines):
                text, count = re.subn(
                    rf'(?ms)(^{section}:$.*?^  )#?{key}:[^\n]*', rf'\g<1>{key}: {value}', text, count=1)
                expect(count, 'the configuration file has no %s.%s', section, key)
        path.write_text(text)

    def start_unit(self):
        expect((self._root / 'run/enabled').exists(), 'the page does not start the unit')
        command = re.search(r'ExecStart=/usr/bin/(.*)', (REPOSITORY / 'packaging/ingestd.service').read_text())[1]
        with open(self._root / 'daemon.log', 'w') as log:
            self._daemon = self._spawn(
                'cd /; export AWS_ENDPOINT_URL_S3=http://127.0.0.1:1; '
                f'exec setpriv --reuid ingestd --regid ingestd --clear-groups --pdeathsig KILL {command}', log)
        self.wait_for('curl -fsk https://localhost:9094/readyz')

    def wait_for(self, script):
        deadline = time.monotonic() + 180
        while (process := self._spawn(script, subprocess.PIPE), output := process.communicate()[0])[0].returncode:
            expect(time.monotonic() < deadline, '%s\nstill fails on %s:\n%s\n%s',
                   script, self.name, output, (self._root / 'daemon.log').read_text())
            time.sleep(1)
        return output

    def start_balancer(self, configuration):
        (path := self._root / 'haproxy.cfg').write_text(configuration)
        with open(self._root / 'daemon.log', 'w') as log:
            self._daemon = self._spawn(f'exec haproxy -db -f {path}', log)
        self.wait_for('curl -fsk https://localhost:9094/readyz')

    def kill(self):
        self._daemon.kill()

    def stop(self):
        if self._daemon:
            self._daemon.terminate()
            self._daemon.wait()


@mark('full')
def the_installation_page_works_as_written(bench):
    packages, mounts, create, join, start = examples(PAGE, 'Set up')
    [settings], [tokens] = examples(PAGE, 'Set up', ['yaml']), examples(PAGE, 'Create tokens')
    operator = ''.join(re.findall(r'(?m)^export .*\n', tokens))
    switch = Switch()
    *servers, balancer = machines = [Server(bench, name, switch) for name in NAMES]
    first = servers[0]
    try:
        for machine in machines:
            machine.resolve(machines)
        for server in servers:
            server.run(packages + mounts + (create if server is first else join.replace(' two', f' {server.name}')))
            server.edit_settings(settings)
            server.run(start)
            server.start_unit()
        first.run(tokens)
        first.wait_for(operator + '[ $(ingest-cli peers | grep -cw yes) = 3 ] && ingest-cli health')
        output = first.run(operator + examples(PAGE, 'Check the cluster')[0])
        expect('nothing is wrong' in output and len(re.findall(r'/mnt/d\d+ .*\bup\b', output)) == 36, '%s', output)
        output = first.run(operator + ''.join(examples(PAGE, 'Import the first dataset')))
        expect('survives 1 server or 4 disks' in output and 'samples.csv' in output, '%s', output)
        first.run(operator + 'ingest-cli verify lab-raw --token-file ml.token')
        for token, reason in ('ml', 'can only read'), ('operator', 'cluster.unique-names'):
            output = first.run(operator + f'! ingest-cli put /etc/hosts lab-raw/ --token-file {token}.token')
            expect(reason in output, '%s', output)
        for server in servers:
            server.wait_for('ls /mnt/backups/ingestd/*/identity.json')
        section = 'One address for S3 clients and browsers'
        balancer.start_balancer(examples(PAGE, section, ['haproxy'])[0])
        first.run(operator + examples(PAGE, section)[0])
        # Its shell stays the client.
        first.kill()
        for _ in servers:
            first.run(operator + examples(PAGE, section)[0])
        first.run(operator + 'ingest-cli commit lab-raw --token-file lab.token'
                  ' && ingest-cli cat lab-raw/copy.csv | cmp - /mnt/share/lab/samples.csv')
    finally:
        for machine in machines:
            machine.stop()
        switch.close()


CHECKS = [the_installation_page_works_as_written]
