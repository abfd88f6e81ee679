"""Checks of packages, containers and upgrades from earlier releases."""
