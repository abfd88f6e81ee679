"""Certificates expire, are renewed, and name IPv6 addresses."""

import glob
import os
import subprocess

from calls import bearer
from catalog import mark
from client import LOCAL, PARTIAL, Client
from daemon import CheckSkipped, eventually, expect
from operations.rotation import served_certificate
from ports import free_port
from wire import API, trusting


def shifted_clock(offset):
    if not (libraries := glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')):
        raise CheckSkipped('libfaketime is not installed; run Scripts/prerequisites libfaketime')
    return ['env', f'LD_PRELOAD={libraries[0]}', f'FAKETIME={offset}', 'FAKETIME_DONT_FAKE_MONOTONIC=1', 'env']


def initialize(bench, name, *flags, prefix=(), environment=None):
    """A daemon with TLS that is not started."""
    directory = bench.directory / name
    words = [*prefix, bench.options.daemon, 'init', '--data', directory, *flags]
    done = subprocess.run(words, capture_output=True, text=True, env=os.environ | (environment or {}))
    expect(done.returncode == 0, 'init failed: %s', done.stderr)
    headers = bearer((directory / 'admin.token').read_text().strip())
    tls = trusting(directory / 'api-ca.crt')
    return bench.make_daemon(directory=directory, headers=headers, tls=tls, environment=environment)


def ingestd(daemon, *words):
    done = subprocess.run([daemon.program, *words, '--data', daemon.directory], capture_output=True, text=True)
    expect(done.returncode == 0, '%s: %s', words, done.stderr)
    return done.stdout + done.stderr


@mark('ci')
def the_daemon_renews_its_expired_certificate(bench):
    daemon = initialize(bench, 'data', '--tls', 'localhost', prefix=shifted_clock('-900d')).start()
    expect('nothing is wrong' in Client(bench, daemon.api).run('doctor')[0], 'the certificate was not renewed')
    before = served_certificate(daemon.api)
    expect('new CA' not in ingestd(daemon, 'tls', 'renew', 'store.example.org'), 'the CA has changed')
    after = eventually(lambda: (now := served_certificate(daemon.api)) != before and now, 'no new certificate')
    expect(('DNS', 'store.example.org') in after['subjectAltName'], 'the names are %s', after)
    daemon.stop()


@mark('ci')
def an_expiry_that_needs_the_operator_is_named(bench):
    """As on a standalone daemon of 0.5.0, the key of the CA is gone."""
    expiring, expired = (
        initialize(bench, age, '--tls', 'localhost', prefix=shifted_clock(age)) for age in ('-810d', '-900d')
    )
    for daemon in expiring, expired:
        (daemon.directory / 'api-ca.secret').unlink()
        expect('the certificate in api.tls-certificate expire' in ingestd(daemon, 'check-config'), 'no warning')
        daemon.start()
    client = Client(bench, expiring.api)
    for text in client.health(), client.run('doctor', status=PARTIAL)[0]:
        expect('expires at' in text, 'the expiry is not reported: %s', text)
    client = Client(bench, expired.api)
    expect('expired at' in (text := client.run('peers', status=LOCAL)[1]), 'the client reports %s', text)
    expect('new CA' in ingestd(expired, 'tls', 'renew'), 'renew does not mention the new CA')
    eventually(lambda: client.start('peers').process.wait() == 0, 'the new certificate does not work')
    for daemon in expiring, expired:
        daemon.stop()


@mark('ci')
def a_cluster_runs_on_ipv6(bench):
    daemons, membership = [], ['--cluster']
    for number in range(3):
        port, listeners = free_port(), ('CLUSTER', 'CLUSTER_ETCD_CLIENT', 'CLUSTER_ETCD_PEER', 'S3')
        settings = {f'INGESTD_{name}_LISTEN': f'[::1]:{free_port()}' for name in listeners}
        settings |= {'INGESTD_PEER_HOST': f'h{number}', 'INGESTD_STORAGE_HEADROOM': '0'}
        daemon = initialize(bench, f'p{number}', '--tls', f'[::1]:{port}', *membership, environment=settings)
        daemon.spawn(f'[::1]:{port}')
        api = API('::1', port, daemon.headers, daemon.tls)
        client = Client(bench, api)
        client.address = f'https://[::1]:{port}'
        eventually(lambda client=client: client.start('read-only', 'off').process.wait() == 0, 'no quorum')
        secret = bench.directory / 'p0/cluster.secret'
        membership = ['--join', settings['INGESTD_CLUSTER_LISTEN'], '--secret-file', secret]
        daemons.append(daemon)
    eventually(lambda: client.run('peers')[0].split().count('yes') == 3, 'there are not three voters')
    client.add('--name', 'set', '--rmin', 3, '--rmax', 3, __file__)
    client.run('verify', 'set')
    expect('https://[::1]:' in client.run('s3', 'credentials')[0], 'the S3 endpoint is not an IPv6 URL')
    for daemon in daemons:
        daemon.stop()


CHECKS = [
    the_daemon_renews_its_expired_certificate,
    an_expiry_that_needs_the_operator_is_named,
    a_cluster_runs_on_ipv6,
]
