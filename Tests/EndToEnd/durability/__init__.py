"""Checks of disk faults, corruption, erasure coding, repair and recovery."""
