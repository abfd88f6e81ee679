"""The parts of benchmarks/reference. benchmarks/serial-stages uses the same installation."""
