"""Checks of daemons with several disks."""
