"""A proxy that loses responses after the daemon has carried out their requests."""

import contextlib
import socket
import threading

from proxies import Messages, Proxy

# With the method and the target, these tell a new request from a repeated one.
IDENTIFYING_FIELDS = 'idempotency-key', 'upload-offset', 'upload-complete', 'upload-renew'


def any_request(_method, _fields):
    return True


def is_write(method, fields):
    return method == 'PATCH' or 'idempotency-key' in fields


def is_seal(method, fields):
    """Whether a request ends a stream."""
    return method == 'PATCH' and fields.get('upload-complete') == '?1' and 'upload-root' not in fields


class LossyProxy(Proxy):
    """Loses the first response to each distinct request that `selects` accepts, and calls `meanwhile` in its place."""

    def __init__(self, target, selects=any_request, meanwhile=lambda: None):
        self._selects, self._meanwhile, self._lock = selects, meanwhile, threading.Lock()
        self._lost, self._pending = set(), {}
        self.lost_seal_count = 0
        super().__init__([target])

    def _pass(self, source, sink):
        with contextlib.suppress(OSError):
            if source.getsockname()[1] == self.api.port:
                self._pass_requests(source, sink)
            else:
                self._pass_responses(source, sink)
        for end in source, sink:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def _pass_requests(self, client, server):
        def begin(words, fields):
            self._pending[client] = words[0], words[1], fields
            return True

        requests = Messages(begin, lambda _: None)
        while data := client.recv(1 << 18):
            # After a closed connection, the client tries whether the address expects TLS.
            if client not in self._pending and not data[:1].isalpha():
                return
            requests.take(data)
            server.sendall(data)

    def _pass_responses(self, server, client):
        while data := server.recv(1 << 18):
            if data.startswith(b'HTTP/1.1 ') and not data.startswith(b'HTTP/1.1 1') and self._loses(client):
                return
            client.sendall(data)

    def _loses(self, client):
        method, target, fields = self._pending[client]
        request = method, target, *map(fields.get, IDENTIFYING_FIELDS)
        with self._lock:
            if request in self._lost or not self._selects(method, fields):
                return False
            self._lost.add(request)
            self.lost_seal_count += is_seal(method, fields)
            self._meanwhile()
            return True
