"""curl and rclone, configured for the TLS listeners of an installation."""

import os
import subprocess
from pathlib import Path

from harness import subjects
from harness.s3 import System


def fetch(ca_file: Path, url: str, *arguments: str) -> str:
    """The body of a successful response, or else nothing."""
    command = ["curl", "-sf", "--cacert", str(ca_file), *arguments, url]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return "" if done.returncode else done.stdout or "\n"


def curl(system: System, node: int, key: str, *arguments: str) -> str:
    """A signed request to the S3 listener of one server."""
    return subjects.curl(
        *("--cacert", str(system.ca_file), "--aws-sigv4", "aws:amz:us-east-1:s3"),
        *("-u", f"{system.access_key}:{system.secret}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *arguments),
        f"{_endpoint(system, node)}/{key}",
    )


def rclone(system: System, *arguments: object) -> None:
    """The remote `m:` is the first server of the system."""
    remote = {
        "TYPE": "s3",
        "PROVIDER": "Minio",
        "ENDPOINT": _endpoint(system, 0),
        "ACCESS_KEY_ID": system.access_key,
        "SECRET_ACCESS_KEY": system.secret,
    }
    environment = {f"RCLONE_CONFIG_M_{name}": value for name, value in remote.items()}
    environment |= {"RCLONE_CONFIG": os.devnull, "AWS_CA_BUNDLE": "", "AWS_EC2_METADATA_DISABLED": "true"}
    subjects.run("rclone", "--ca-cert", system.ca_file, *arguments, env=environment)


def _endpoint(system: System, node: int) -> str:
    host, port = system.address(node)
    return f"https://{host}:{port}"
