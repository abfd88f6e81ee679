"""A forward proxy that tunnels every CONNECT to the daemon."""
import contextlib
import os
import select
import socket
import socketserver
import threading
import urllib.parse


class Tunnel(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self):
        super().__init__(('127.0.0.1', 0), _Handler)
        self.address = f'127.0.0.1:{self.server_address[1]}'
        self.upstream = urllib.parse.urlsplit(os.environ['INGEST_API'])
        # The Proxy-Authorization of each CONNECT, or ''.
        self.authorizations = []
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class _Handler(socketserver.StreamRequestHandler):
    def handle(self):
        fields = [line.decode().partition(':') for line in iter(lambda: self.rfile.readline().strip(), b'')]
        headers = {name.lower(): value.strip() for name, _, value in fields}
        self.server.authorizations.append(headers.get('proxy-authorization', ''))
        self.wfile.write(b'HTTP/1.1 200 OK\r\n\r\n')
        upstream = self.server.upstream
        with socket.create_connection((upstream.hostname, upstream.port)) as daemon, contextlib.suppress(OSError):
            other = {daemon: self.connection, self.connection: daemon}
            while data := (source := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                other[source].sendall(data)
