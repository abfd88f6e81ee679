"""The options of a file system, which it completes with the environment variables of `ingest-cli`."""

import contextlib
import dataclasses
import math
import os
import re
from collections.abc import Mapping, Sequence
from typing import Any

from yarl import URL

from . import credentials
from .proxies import is_loopback

_VARIABLES = (
    'INGEST_API',
    'INGEST_TOKEN_FILE',
    'INGEST_CA_FILE',
    'INGEST_INSECURE_HTTP',
    'https_proxy',
    'HTTPS_PROXY',
    'no_proxy',
    'NO_PROXY',
    'SSL_CERT_FILE',
    'SSL_CERT_DIR',
)


@dataclasses.dataclass(frozen=True)
class Account:
    """Where requests go, and on whose behalf."""

    addresses: tuple[str, ...]
    token: str | None = dataclasses.field(repr=False)
    token_file: str | None
    ca_file: str | None
    owner: str | None


class Environment:
    """A class attribute with everything besides its arguments that an instance depends on, for fsspec's cache."""

    def __get__(self, instance: object, owner: object) -> list[str | None]:
        values = [os.environ.get(name) for name in _VARIABLES]
        # The paths can be relative.
        with contextlib.suppress(FileNotFoundError):
            values.append(os.getcwd())
        return values


def account_from(
    api: str | list[str] | None, token: str | None, token_file: str | None, ca_file: str | None, owner: str | None
) -> Account:
    """An empty variable counts as unset."""
    if token and token_file:
        raise ValueError('specify either token or token_file')
    if token and not credentials.is_token(token := credentials.trimmed(token)):
        raise ValueError('token must be exactly one token, without scopes or other text')
    token_file = None if token else token_file or os.environ.get('INGEST_TOKEN_FILE')
    ca_file = ca_file or os.environ.get('INGEST_CA_FILE')
    return Account(_addresses(api), token, _absolute(token_file), _absolute(ca_file), owner)


def check_protects_token(account: Account, insecure_http: object) -> None:
    """Refuses an address to which the token would go unencrypted, unless the option or its variable allows that."""
    if insecure_http is None:
        is_allowed = flag('INGEST_INSECURE_HTTP', os.environ.get('INGEST_INSECURE_HTTP'))
    else:
        is_allowed = flag('insecure_http', insecure_http)
    if not is_allowed and (exposed := _insecure_addresses(account)):
        raise ValueError(
            f'the token would go unencrypted to {exposed[0]}; use https://, or on a network that you trust '
            'allow this with insecure_http=True or INGEST_INSECURE_HTTP=true'
        )


def options_for(account: Account, args: Sequence[Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """What a copy of an instance needs besides its arguments to get its account, since the environment may differ.

    A file that this machine lacks is left to its environment.
    """
    api = args[0] if args else options.get('api')
    copy = account_from(api, *map(options.get, ('token', 'token_file', 'ca_file', 'owner')))
    added: dict[str, Any] = {} if copy.addresses == account.addresses else {'api': list(account.addresses)}
    for name in 'token_file', 'ca_file':
        if (path := getattr(account, name)) and path != getattr(copy, name) and os.path.exists(path):
            added[name] = path
    if _insecure_addresses(account):
        added['insecure_http'] = True
    return added


def number(name: str, value: object) -> float:
    """Every value from fsspec's INI files and environment variables is text."""
    with contextlib.suppress(ValueError):
        if isinstance(value, (int, float, str)) and not math.isnan(float(value)):
            return float(value)
    raise ValueError(f'{name} must be a number, not {value!r}')


def flag(name: str, value: object) -> bool:
    """Like `number`."""
    text = str(value or False).lower()
    if text not in ('true', '1', 'false', '0'):
        raise ValueError(f'{name} must be true or false, not {value!r}')
    return text in ('true', '1')


def _insecure_addresses(account: Account) -> list[str]:
    if not account.token and not account.token_file:
        return []
    return [str(url) for url in map(URL, account.addresses) if url.scheme == 'http' and not is_loopback(url.host or '')]


def _addresses(api: str | list[str] | None) -> tuple[str, ...]:
    api = api or os.environ.get('INGEST_API') or 'http://127.0.0.1:9094'
    # A comma that no scheme follows belongs to a path.
    texts = re.split(',(?=[^,]*://)', api) if isinstance(api, str) else api
    return tuple(dict.fromkeys(_address(credentials.trimmed(text)) for text in texts))


def _address(text: str) -> str:
    if re.match('([^/]*//)?[^/]*@', text):
        raise ValueError('an address in api or INGEST_API cannot contain credentials; use token_file')
    with contextlib.suppress(ValueError):
        url = URL(text)
        is_plain = re.fullmatch('(?i)https?://[^/,]+(/.*)?', text) and not re.search('[^!-~]|[?#]|/,', text)
        if is_plain and url.host and url.port is not None:
            return str(url).rstrip('/')
    advice = 'omit /ui/ and what follows it' if '/ui/' in text else 'the format is https://HOST[:PORT][/PREFIX]'
    raise ValueError(f'invalid address {text!r} in api or INGEST_API; {advice}')


def _absolute(path: str | None) -> str | None:
    return os.path.abspath(os.path.expanduser(path)) if path else None
