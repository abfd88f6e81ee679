"""Scripts/prerequisites on systems that have other programs than this one. It can install nothing here."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

SCRIPTS = pathlib.Path(__file__).resolve().parents[3] / 'Scripts'
BASIC_PROGRAMS = 'bash cat dirname env git grep id pkg-config realpath sed swift uname'.split()


class Prerequisites(unittest.TestCase):
    def setUp(self):
        """A system without dpkg, apt-get, sudo and etcd."""
        self.bin = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(suffix=' bin')))
        for name in BASIC_PROGRAMS:
            (self.bin / name).symlink_to(shutil.which(name))
        (self.bin / 'python3').symlink_to(sys.executable)

    def program(self, name, script):
        (self.bin / name).unlink(missing_ok=True)
        (self.bin / name).write_text(f'#!/bin/sh\n{script}\n')
        (self.bin / name).chmod(0o755)

    def run_script(self, name, *arguments, status, **variables):
        environment = os.environ | {'PATH': str(self.bin)} | variables
        done = subprocess.run(
            [SCRIPTS / name, *arguments], env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def test_a_build_needs_neither_dpkg_nor_etcd(self):
        self.assertNotIn('missing', self.run_script('prerequisites', '--build', status=0))
        self.assertIn('  etcd\n', self.run_script('prerequisites', '--cluster', status=1))

    def test_a_missing_header_is_named(self):
        self.program('cc', '! grep -q sqlite3.h')
        output = self.run_script('prerequisites', '--build', status=1, CC='cc')
        self.assertIn('missing:\n  the headers of SQLite\nprerequisites: install them', output)

    def test_an_untested_swift_gets_a_warning(self):
        self.program('cc', 'exit 0')
        for version, is_tested in ('6.3.2', True), ('6.4', False), ('6.30', False):
            self.program('swift', f'echo "Swift version {version} (swift-{version}-RELEASE)"')
            output = self.run_script('prerequisites', '--build', status=0, CC='cc')
            self.assertEqual('only Swift 6.3 is tested' in output, not is_tested, output)

    def test_other_systems_are_refused_first(self):
        self.program('uname', 'echo Darwin')
        (self.bin / 'realpath').unlink()
        for name in 'build build-debug build-released cluster package prerequisites quickstart sanitize test'.split():
            output = self.run_script(name, *['address'] * (name == 'sanitize'), status=1)
            self.assertRegex(output, '^ingestd and ingest-cli build and run only on Linux. On macOS')

    @unittest.skipIf(os.path.exists('/etc/systemd/system/etcd.service'), 'this machine has a unit or a mask for etcd')
    def test_the_service_of_etcd_is_masked_before_its_package_is_installed(self):
        self.program('id', 'echo 1000')
        self.program('apt-get', 'exit 1')
        self.program('sudo', 'echo "sudo $*"')
        output = self.run_script('prerequisites', '--cluster', status=1)
        self.assertRegex(output, r'ln -s /dev/null /etc/systemd/system/etcd.service\nsudo .* install .* etcd-server')
