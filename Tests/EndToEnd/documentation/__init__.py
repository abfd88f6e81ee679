"""Checks that the manual and its examples match the programs."""
