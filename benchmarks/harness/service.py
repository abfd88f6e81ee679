"""Helpers for the options, messages and headings of a benchmark."""

import argparse
import os
import re
import subprocess
import sys

GIB = 1 << 30


def positive_integer(text):
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"expected a positive integer, got {text!r}")
    return int(text)


def note(text):
    print(text, file=sys.stderr, flush=True)


def describe_machine(directory):
    """One line: processor, cores, memory, kernel, file system."""
    with open("/proc/cpuinfo") as file:
        processor = file.read()
    model = re.search(r"model name\s*:\s*(.*)", processor)
    sha = "with" if re.search(r"\b(sha_ni|sha2)\b", processor) else "without"
    with open("/proc/meminfo") as file:
        memory = int(re.search(r"MemTotal:\s+(\d+)", file.read())[1]) / (1 << 20)
    system = output("findmnt", "-no", "FSTYPE", "-T", directory).split()[-1]
    return (f"{model[1] if model else 'unknown processor'} {sha} SHA extensions, {os.cpu_count()} cores, "
            f"{memory:.0f} GiB, Linux {os.uname().release}, {system}")


def describe_commit():
    here = os.path.dirname(os.path.abspath(__file__))
    try:
        commit = output("git", "-C", here, "rev-parse", "--short", "HEAD").strip()
        changes = output("git", "-C", here, "status", "--porcelain", "--untracked-files=no")
    except (OSError, SystemExit):  # git is missing, or this is not a checkout.
        return "unknown"
    return commit + (" with changes" if changes.strip() else "")


def output(*command, **options):
    """What a command prints; one that fails ends the run with its message."""
    result = subprocess.run(command, capture_output=True, text=True, **options)
    if result.returncode != 0:
        raise SystemExit(f"{' '.join(command)}: exit {result.returncode}\n"
                         + result.stdout[-500:] + result.stderr[-2000:])
    return result.stdout
