"""A blocking HTTP client that takes little CPU time."""

import hashlib
import hmac
import http.client
import re
import threading
import time
import urllib.parse

KEY, SECRET = "bench", "bench-secret"
# The daemon computes an MD5 for clients that may be rclone or s3cmd.
USER_AGENT = "breadth/1"


class Endpoint:
    """It has one connection per thread. With `signs`, it is an S3 client."""

    def __init__(self, host: str, port: int, signs: bool = False) -> None:
        self.host, self.port, self.signs, self.url = host, port, signs, f"http://{host}:{port}"
        self.local = threading.local()

    def __call__(
        self,
        method: str,
        path: str,
        query: dict[str, str] | None = None,
        body: bytes = b"",
        headers: dict[str, str] | None = None,
    ) -> bytes:
        encoded = urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
        headers = self.signed(method, path, encoded, headers or {}) if self.signs else headers or {}
        if time.monotonic() > getattr(self.local, "used", 0) + 10:  # The server may have closed it.
            self.local.connection = http.client.HTTPConnection(self.host, self.port, timeout=600)
        self.local.connection.request(
            method, f"{path}?{encoded}".rstrip("?"), body, headers | {"user-agent": USER_AGENT}
        )
        self.local.response = response = self.local.connection.getresponse()
        answer, self.local.used = response.read(), time.monotonic()
        if response.status >= 300:
            raise RuntimeError(f"{method} {self.url}{path}: {response.status} {answer[:300]!r}")
        return answer

    def header(self, name: str) -> str:
        """Of this thread's last response."""
        return self.local.response.getheader(name, "")

    def signed(self, method: str, path: str, query: str, headers: dict[str, str]) -> dict[str, str]:
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        own = {"host": f"{self.host}:{self.port}", "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": now}
        headers, scope = dict(sorted((headers | own).items())), f"{now[:8]}/us-east-1/s3/aws4_request"
        canonical = "\n".join(
            [method, path, query, *map(":".join, headers.items()), "", ";".join(headers), "UNSIGNED-PAYLOAD"]
        )
        key = f"AWS4{SECRET}".encode()
        for part in (
            *scope.split("/"),
            f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}",
        ):
            key = hmac.digest(key, part.encode(), "sha256")
        fields = f"Credential={KEY}/{scope},SignedHeaders={';'.join(headers)},Signature={key.hex()}"
        return headers | {"authorization": f"AWS4-HMAC-SHA256 {fields}"}

    def keys(self, bucket: str, **query: str) -> list[str]:
        """The keys and common prefixes of all pages of ListObjectsV2."""
        found: list[str] = []
        while True:
            page = self("GET", f"/{bucket}", query | {"list-type": "2"}).decode()
            found += re.findall(r"(?:<Key>|<CommonPrefixes><Prefix>)([^<]*)", page)
            if not (token := re.search(r"<NextContinuationToken>([^<]+)", page)):
                return found
            query = query | {"continuation-token": token[1]}
