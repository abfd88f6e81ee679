"""Checks of the daemon's lifecycle, monitoring, secrets and web UI."""
