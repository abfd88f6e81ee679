"""Selects a forward proxy by the rules of `ingest-cli`."""

import base64
import contextlib
import dataclasses
import ipaddress
import os
import re
from urllib.parse import unquote, urlsplit

from .credentials import trimmed


@dataclasses.dataclass(frozen=True)
class Proxy:
    """An HTTP proxy that tunnels TLS connections. `url` has no credentials, so that errors can show it."""

    url: str
    headers: dict[str, str] = dataclasses.field(repr=False)


def proxy_for(address: str) -> Proxy | None:
    """The proxy that `HTTPS_PROXY` and `NO_PROXY` select. Lowercase names win."""
    service, text = urlsplit(address), _variable('https_proxy')
    host = service.hostname or ''
    if service.scheme != 'https' or not text:
        return None
    if any(_matches(entry, host, service.port or 443) for entry in re.findall(r'[^,\s]+', _variable('no_proxy'))):
        return None
    proxy = _parse(trimmed(text))
    # A proxy on another machine cannot reach this machine's loopback interface.
    if is_loopback(host) and not (proxy and is_loopback(urlsplit(proxy.url).hostname or '')):
        return None
    if not proxy:
        raise ValueError('HTTPS_PROXY must have the format http://[USER:PASSWORD@]HOST:PORT')
    return proxy


def is_loopback(host: str) -> bool:
    """Whether a host name or address always means this machine."""
    address = _ip_address(host)
    return address.is_loopback if address else host == 'localhost'


def _variable(name: str) -> str:
    return os.environ.get(name) or os.environ.get(name.upper()) or ''


def _parse(text: str) -> Proxy | None:
    match = re.fullmatch('(?i)(?:http://)?(?:([^/]*)@)?([^/@]+)/?', text)
    if not match or not _host_and_port(match[2]):
        return None
    headers = {}
    if match[1] is not None:
        user, _, password = map(unquote, match[1].partition(':'))
        headers['Proxy-Authorization'] = f'Basic {base64.b64encode(f"{user}:{password}".encode()).decode()}'
    return Proxy(f'http://{match[2]}', headers)


def _matches(entry: str, host: str, port: int) -> bool:
    """`entry` is `*`, a CIDR range, or an address or domain with an optional port."""
    if entry == '*':
        return True
    address = _ip_address(host)
    with contextlib.suppress(ValueError):
        network = ipaddress.ip_network(entry, strict=False)
        return address is not None and address in network
    pattern = _host_and_port(entry.lstrip('*.'))
    if not pattern or pattern[1] not in (None, port):
        return False
    return address == _ip_address(pattern[0]) if address else f'.{host}'.endswith(f'.{pattern[0]}')


def _host_and_port(text: str) -> tuple[str, int | None] | None:
    with contextlib.suppress(ValueError):
        parts = urlsplit(f'//{text}')
        if parts.hostname and parts.netloc == text:
            return parts.hostname, parts.port
    return None


def _ip_address(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    with contextlib.suppress(ValueError):
        return ipaddress.ip_address(host)
    return None
