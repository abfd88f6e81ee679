"""The parts of benchmarks/breadth."""
