"""A model of a long link, on which the round trip limits the rate of each connection."""

import socket
import threading
import time

from harness.rig import free_port

CONNECTION_BYTES_PER_SECOND = 8e6


def pump(source: socket.socket, sink: socket.socket) -> None:
    due = time.monotonic()
    try:
        while data := source.recv(128 << 10):
            due = max(due, time.monotonic() - 0.05) + len(data) / CONNECTION_BYTES_PER_SECOND
            time.sleep(max(0, due - time.monotonic()))
            sink.sendall(data)
        sink.shutdown(socket.SHUT_WR)
    except OSError:
        sink.close()


def narrow_link(target: int) -> int:
    """Starts a loopback relay that limits each connection, and returns its port."""
    listener = socket.create_server(('127.0.0.1', free_port()))

    def accept() -> None:
        while True:
            near, far = listener.accept()[0], socket.create_connection(('127.0.0.1', target))
            for ends in (near, far), (far, near):
                ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=pump, args=ends, daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return int(listener.getsockname()[1])
