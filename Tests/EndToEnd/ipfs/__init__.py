"""Checks of interoperation with Kubo, ipfs-cluster and their APIs."""
