"""The programs under systemd and on the kernel's NFS, in an emulated Debian machine without a network."""

import os
import pathlib
import platform
import re
import shutil

import packages
from catalog import mark
from daemon import InputMissing, expect
from manual import REPOSITORY
from systems.volumes import run

SCRIPT = pathlib.Path(__file__).with_name('guest.sh')
PACKAGES = (
    'systemd-sysv udev dbus kmod linux-image-amd64 nfs-kernel-server netbase curl adduser ca-certificates '
    'libisal2 libsqlite3-0 libssl3 libxxhash0 libzstd1')
SMALL_INITRD = (
    'd=$1/etc/initramfs-tools; mkdir -p $d/conf.d; echo MODULES=list >$d/conf.d/small; '
    'printf "%s\\n" virtio_pci virtio_blk ext4 crc32c_generic >$d/modules')
UNIT = """[Service]
ExecStart=/bin/sh -c 'timeout 1200 bash -x /guest.sh >/dev/ttyS1 2>&1; systemctl poweroff --force --force'
[Install]
WantedBy=multi-user.target
"""
SETTINGS = '[Service]\nEnvironment=INGESTD_STORAGE_HEADROOM=64MiB INGESTD_IMPORT_SOURCES=file:///mnt/a/\n'


def install(bench, root):
    """Installs the package's programs and unit, and runs its script. `Scripts/package` needs an optimized build."""
    run(REPOSITORY / 'Scripts/bundle-runtime', root / 'usr/lib/ingestd', bench.options.daemon, bench.options.cli)
    for program in 'ingestd', 'ingest-cli':
        (root / 'usr/bin' / program).symlink_to(f'../lib/ingestd/{program}')
    units = root / 'etc/systemd/system'
    shutil.copy(REPOSITORY / 'packaging/ingestd.service', units)
    (units / 'ingestd.service.d').mkdir()
    (units / 'ingestd.service.d/guest.conf').write_text(SETTINGS)
    (units / 'guest.service').write_text(UNIT)
    shutil.copy(SCRIPT, root)
    shutil.copy(REPOSITORY / 'packaging/postinst', root)
    run('chroot', root, 'sh', '/postinst', 'configure')
    run(bench.options.daemon, 'init', '--data', root / 'var/lib/ingestd')
    run('chroot', root, 'chown', '-R', 'ingestd:', '/var/lib/ingestd')
    run('chroot', root, 'systemctl', 'enable', 'guest')


@mark('full', release_build=True)
def the_programs_work_under_systemd_and_on_nfs(bench):
    has_tools = shutil.which('mmdebstrap') and shutil.which('qemu-system-x86_64')
    if os.geteuid() or platform.machine() != 'x86_64' or not has_tools:
        raise InputMissing('the guest needs root on x86-64, and the packages mmdebstrap and qemu-system-x86')
    base = packages.CACHE / 'debian-guest'
    root, image, output = (bench.directory / name for name in ('root', 'root.img', 'output'))
    packages.create_once(base, [
        'mmdebstrap', '--variant=apt', '--dpkgopt=force-confold', f'--include={PACKAGES}',
        f'--essential-hook={SMALL_INITRD}', 'bookworm', base])
    run('cp', '-a', base, root)
    install(bench, root)
    run('mkfs.ext4', '-q', '-d', root, image, '3G')
    run('qemu-system-x86_64', '-accel', 'tcg', '-cpu', 'max', '-m', '1G', '-nic', 'none', '-display', 'none',
        '-serial', f'file:{bench.directory / "console"}', '-serial', f'file:{output}',
        '-kernel', max(root.glob('boot/vmlinuz-*')), '-initrd', max(root.glob('boot/initrd.img-*')),
        '-append', 'root=/dev/vda rw console=ttyS0 mitigations=off quiet systemd.journald.forward_to_console=1',
        '-drive', f'file={image},format=raw,if=virtio,cache=unsafe')
    text = output.read_text(errors='replace')
    steps = re.findall(r'(?m)^step (\w+)$', SCRIPT.read_text())
    failed = [name for name in steps if f'ok {name}' not in text.splitlines()]
    expect(not failed, 'these steps failed: %s\n%s', failed, text)


CHECKS = [the_programs_work_under_systemd_and_on_nfs]
