"""Checks of the Python package."""
