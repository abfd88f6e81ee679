"""Checks of clusters: membership, quorum, failover and load."""
