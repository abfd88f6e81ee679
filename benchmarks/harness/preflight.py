"""What every benchmark checks before it measures."""

import argparse
import os
import subprocess
from pathlib import Path

from harness import idle
from harness.service import note

UNOPTIMIZED = "this build is not optimized"


def check(options: argparse.Namespace) -> None:
    """Exits if the daemon in `--bin` is unoptimized, and waits for an idle machine."""
    daemon = Path(options.bin) / "ingestd" if hasattr(options, "bin") else None
    # Each benchmark reports a missing program itself.
    if daemon and os.access(daemon, os.X_OK):
        if UNOPTIMIZED in subprocess.run([daemon, "--version"], capture_output=True, text=True).stderr:
            note(f"{daemon} is not optimized, so its figures would mean nothing; use the programs of Scripts/build")
            raise SystemExit(idle.BUSY_EXIT_STATUS)
    idle.wait(options.wait)
