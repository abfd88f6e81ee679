"""The code that the benchmark programs share."""
