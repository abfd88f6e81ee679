"""A minimal upload client. It uses sendfile(2), which leaves the CPU to the daemon being measured."""

import contextlib
import http.client
import json
import os
import time

BOUNDARY = "sendfile-boundary-5f2a91c47be0"
OPENING = (f'--{BOUNDARY}\r\nContent-Disposition: form-data; name="file"; filename="input"\r\n'
           "Content-Type: application/octet-stream\r\n\r\n").encode()
CLOSING = f"\r\n--{BOUNDARY}--\r\n".encode()


def send_file(address: str, path: str, query: str, resumable: bool) -> tuple[float, str]:
    """Uploads one file as a multipart form. Returns the elapsed seconds and the root CID."""
    target = f"/uploads?format=multipart&{query}" if resumable else f"/add?{query}"
    headers = {
        "Content-Type": f"multipart/form-data; boundary={BOUNDARY}",
        "Content-Length": str(len(OPENING) + os.path.getsize(path) + len(CLOSING)),
    }
    if resumable:
        headers["Upload-Complete"] = "?1"
    start = time.monotonic()
    with open(path, "rb") as file, contextlib.closing(http.client.HTTPConnection(address)) as connection:
        connection.request("POST", target, OPENING, headers)
        # A daemon that rejects the upload closes the connection. Its response has the reason.
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):
            connection.sock.sendfile(file)
            connection.send(CLOSING)
        response = connection.getresponse()
        body = response.read().decode()
    seconds = time.monotonic() - start
    root = json.loads(body.splitlines()[-1]).get("cid") if response.status == 200 else None
    if not root:
        raise SystemExit(f"uploading {path} failed with status {response.status}: {body}")
    return seconds, root
