"""Checks of reads through the gateway, the dataset index and S3."""
