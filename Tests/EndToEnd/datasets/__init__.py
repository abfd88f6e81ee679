"""Checks of datasets and pins: versions, edits, drafts, owners and removal."""
