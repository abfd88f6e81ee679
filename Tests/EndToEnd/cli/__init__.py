"""Checks of ingest-cli."""
