"""Checks on real file systems, the kernel's NFS and systemd."""
