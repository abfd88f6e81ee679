"""TCP relays that delay, drop and cut traffic, and note which operation passed through them."""
import collections
import contextlib
import itertools
import random
import re
import socket
import threading
import time

from ports import free_port

TAG = re.compile(rb'history-\d+-tag')


class Link:
    """Relays one port of the loopback interface to another."""

    def __init__(self, target):
        self.port, self._target = free_port(), target
        # Functions of the bytes that return the seconds to hold them, or None to drop them and cut the connection.
        self.on_request = self.on_response = self.passes
        # For each tag, the times at which a request with it arrived.
        self.arrivals = collections.defaultdict(list)
        self._stranded = None
        self._listener = socket.create_server(('127.0.0.1', self.port))
        threading.Thread(target=self._accept, daemon=True).start()

    @staticmethod
    def passes(_):
        return 0

    def heal(self):
        self.on_request = self.on_response = self.passes

    @contextlib.contextmanager
    def stranding_requests(self):
        """Cuts the senders of some open connections after their next bytes, which the server gets only afterwards.

        It sees no end of those connections until then, as behind a network that fails.
        """
        self._stranded = stranded = []
        try:
            yield
        finally:
            self._stranded = None
            for far, data in stranded:
                with contextlib.suppress(OSError):
                    far.sendall(data)
            time.sleep(2)
            for far, _ in stranded:
                far.close()

    def _accept(self):
        while True:
            threading.Thread(target=self._serve, args=[self._listener.accept()[0]], daemon=True).start()

    def _serve(self, near):
        # The client notices a server that is down by the end of its connection.
        with near, contextlib.suppress(OSError), socket.create_connection(('127.0.0.1', self._target)) as far:
            for end in near, far:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            responses = threading.Thread(target=self._relay_responses, args=[far, near], daemon=True)
            responses.start()
            self._relay_requests(near, far)
            responses.join()

    def _relay_requests(self, near, far):
        with contextlib.suppress(OSError):
            for count in itertools.count():
                if not (data := near.recv(1 << 16)) or (delay := self._inspect_request(data)) is None:
                    break
                # The first messages of a connection are its TLS handshake.
                if (stranded := self._stranded) is not None and count > 4 and random.random() < 0.15:
                    time.sleep(0.05)
                    stranded.append((far.dup(), data + _pending_bytes(near)))
                    _shut_down([near])
                    return
                time.sleep(delay)
                far.sendall(data)
        _shut_down([near, far])

    def _inspect_request(self, data):
        delay = self.on_request(data)
        for tag in set(TAG.findall(data)):
            self.arrivals[tag.decode()].append(time.monotonic())
        return delay

    def _relay_responses(self, far, near):
        with contextlib.suppress(OSError):
            while (data := far.recv(1 << 16)) and (delay := self.on_response(data)) is not None:
                time.sleep(delay)
                near.sendall(data)
        _shut_down([near, far])


def _pending_bytes(connection):
    try:
        return connection.recv(1 << 20, socket.MSG_DONTWAIT)
    except BlockingIOError:
        return b''


def _shut_down(sockets):
    for end in sockets:
        # It may be closed already.
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)
