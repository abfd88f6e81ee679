"""Scripts/swift-precompiled builds without its headers if the compiler cannot generate or use them, and
replaces stale ones."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[3] / 'Scripts/swift-precompiled'
FALLBACK = 'building without them'


class PrecompiledHeaders(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in 'Scripts', '.build', 'bin':
            (self.root / name).mkdir()
        shutil.copy(SCRIPT, self.root / 'Scripts')

    def program(self, name, script):
        path = self.root / 'bin' / name
        path.write_text(f'#!/bin/sh\n{script}\n')
        path.chmod(0o755)

    def tools(self, *, swift, planned='exit 0'):
        """A compiler that generates the headers, and a build plan whose own compiler runs `planned`."""
        self.program('cc', 'case "$*" in *c++-header*) exit 0;; *) exit 1;; esac')
        self.program('swift', f'echo "$*"\n{swift}')
        self.program('planned', planned)
        words = [str(self.root / 'bin/planned'), '-include-pch', 'standard.pch', '-c', '-o', '/CNIOBoringSSL.build/a.o']
        (self.root / '.build/debug.yaml').write_text(f'    args: {json.dumps(words)}\n')

    def build(self, **overrides):
        """The exit status, whether each call of swift had the headers, and whether the fallback was announced."""
        variables = {'PATH': f'{self.root}/bin:{os.defpath}', 'CC': str(self.root / 'bin/cc'), **overrides}
        command = [sys.executable, self.root / 'Scripts' / SCRIPT.name, 'build', '--product', 'ingestd']
        done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
        calls = done.stdout.splitlines()
        for call in calls:
            self.assertRegex(call, '^build --build-system native .*--product ingestd$')
        return done.returncode, ['-include-pch' in call for call in calls], FALLBACK in done.stderr

    def test_accepted_headers_are_used(self):
        self.tools(swift='exit 0')
        self.assertEqual(self.build(), (0, [True], False))

    def test_the_build_continues_if_no_headers_can_be_generated(self):
        self.tools(swift='exit 0')
        self.program('cc', 'exit 1')
        self.assertEqual(self.build(), (0, [False], True))

    def test_rejected_headers_are_tried_only_once(self):
        self.tools(swift='case "$*" in *-include-pch*) exit 1;; esac', planned='exit 1')
        self.assertEqual(self.build(), (0, [True, False], True))
        self.assertEqual(self.build(), (0, [False], True))

    def test_a_changed_system_header_does_not_fail_the_real_compiler(self):
        compiler = pathlib.Path(shutil.which('swift')).resolve().with_name('clang')
        # Stands in for the file of the kernel headers, which the standard library includes.
        header = self.root / 'include/asm-generic/errno-base.h'
        header.parent.mkdir(parents=True)
        shutil.copy('/usr/include/asm-generic/errno-base.h', header)
        source, precompiled = self.root / 'user.cc', self.root / '.build/precompiled/standard.pch'
        source.write_text('#include <errno.h>\n#include <asm-generic/errno-base.h>\nint code() { return EINTR; }\n')
        flags = '-std=c++17 -O2 -fPIC -fblocks -fsyntax-only'
        self.program('swift', f'echo "$*"\n"{compiler}" {flags} -include-pch "{precompiled}" "{source}"')
        variables = {'CC': str(compiler), 'CPLUS_INCLUDE_PATH': str(self.root / 'include')}

        self.assertEqual(self.build(**variables), (0, [True], False))
        generated = precompiled.stat().st_mtime_ns
        self.assertEqual(self.build(**variables), (0, [True], False))
        self.assertEqual(precompiled.stat().st_mtime_ns, generated, 'valid headers were generated again')
        os.utime(header, (0, 1))
        self.assertEqual(self.build(**variables), (0, [True], False))

    def test_an_error_in_the_sources_is_not_retried(self):
        self.tools(swift='exit 3')
        self.assertEqual(self.build(), (3, [True], False))
