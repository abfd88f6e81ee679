"""Checks of the source of a feed: the files that `put --remove-source` takes, leaves and deletes."""
