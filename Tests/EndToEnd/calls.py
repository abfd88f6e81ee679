"""Requests that must succeed, and clients with a token."""
from daemon import CheckFailed
from wire import API, WireError, query


class Refused(CheckFailed):
    """A request returned an error status."""

    def __init__(self, request, response):
        super().__init__(f'{request}: {response}')
        self.status, self.body = response.status, response.body


def successful(request, response):
    """Returns the response, unless it is an error or incomplete. `request` describes it in the exception."""
    if response.cut:
        raise WireError(f'{request}: {response.cut}')
    if response.status >= 300:
        raise Refused(request, response)
    return response


def call(api, method, path, /, *headers, **parameters):
    target = query(path, **parameters)
    return successful(f'{method} {target}', api.request(method, target, headers))


def bearer(token):
    return [('Authorization', f'Bearer {token}')]


def with_token(daemon, token):
    return API(daemon.api.host, daemon.api.port, bearer(token), daemon.api.tls)
