"""Relays in front of servers that count what a client sends, and pause it so that its server can fail."""

import contextlib
import socket
import threading

from client import Client
from daemon import eventually, expect
from proxies import Proxy

# What a paused upload of 18 MiB or more has certainly sealed in shards of 2 MiB. The rest can wait to be hashed.
SEALED_BYTES = 6 << 20


class _Relay(Proxy):
    def __init__(self, target, count):
        self._count = count
        super().__init__([target])

    def _pass(self, source, sink):
        with contextlib.suppress(OSError):
            is_request = source.getsockname()[1] == self.api.port
            while data := source.recv(1 << 18):
                if is_request:
                    self._count(len(data))
                sink.sendall(data)
        for end in source, sink:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class Relays:
    """One for each server of a `SecureServers`."""

    def __init__(self, cluster):
        self._cluster, self.sent, self._limit, self._changed = cluster, 0, None, threading.Condition()
        self._relays = {server: _Relay(cluster.endpoints[server].api, self._count) for server in cluster.peers}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.pause_at(None)
        for relay in self._relays.values():
            relay.__exit__()

    def _count(self, byte_count):
        with self._changed:
            self._changed.wait_for(lambda: self._limit is None or self.sent < self._limit)
            self.sent += byte_count

    def pause_at(self, byte_count):
        """`None` ends the pause."""
        with self._changed:
            self._limit = byte_count
            self._changed.notify_all()

    def client(self, servers) -> Client:
        client = self._cluster.client()
        client.address = ','.join(f'https://127.0.0.1:{self._relays[server].api.port}' for server in servers)
        return client

    def await_sealed(self, command, byte_count):
        """Returns the coordinator and the status of the client's upload, once that has sealed so many bytes."""

        def find():
            if command.process.poll() is not None:
                expect(False, 'the client has exited early: %s', command.end())
            uploads = self._cluster.running[0].api.get_lines('/uploads')
            sealed = (u for u in uploads if u['state'] == 'open' and u.get('sealed_bytes', 0) >= byte_count)
            return next(sealed, None)

        status = eventually(find, f'no upload has sealed {byte_count} bytes')
        return next(server for server in self._cluster.peers if server.id == status['coordinator']), status
