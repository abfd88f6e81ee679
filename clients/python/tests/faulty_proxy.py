"""A plain HTTP port in front of the daemon that breaks selected requests."""
import asyncio
import contextlib
import dataclasses
import ssl
import threading
import urllib.parse


@dataclasses.dataclass
class Fault:
    """Closes the connection of the next request that begins with `prefix`, once that many bytes have passed."""
    prefix: bytes
    request_bytes: float = float('inf')
    response_bytes: float = float('inf')
    # A header that the request must have.
    containing: bytes = b''


class FaultyProxy:
    def __init__(self, upstream, ca_file):
        self._upstream, self._context = urllib.parse.urlsplit(upstream), ssl.create_default_context(cafile=ca_file)
        self.faults, self.broken, self.sent_bytes = [], [], 0
        self.is_frozen = self.drops_continue = False

    def __enter__(self):
        ready = threading.Event()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._serve(ready)))
        self._thread.start()
        ready.wait()
        return self

    def __exit__(self, *_):
        self._loop.call_soon_threadsafe(self._stop.set)
        self._thread.join()

    async def _serve(self, ready):
        self._loop, self._stop = asyncio.get_running_loop(), asyncio.Event()
        server = await asyncio.start_server(self._relay, '127.0.0.1', 0)
        self.url = f'http://127.0.0.1:{server.sockets[0].getsockname()[1]}'
        ready.set()
        await self._stop.wait()
        server.close()

    async def _relay(self, client, to_client):
        server, to_server = await asyncio.open_connection(
            self._upstream.hostname, self._upstream.port, ssl=self._context)
        fault = Fault(b'')

        async def requests():
            nonlocal fault
            while data := await client.read(1 << 16):
                if self.is_frozen:
                    continue
                if self.faults and data.startswith(self.faults[0].prefix) and self.faults[0].containing in data:
                    fault = self.faults.pop(0)
                fault.request_bytes -= len(data)
                if fault.request_bytes < 0:
                    return self.broken.append(fault)
                self.sent_bytes += len(data)
                to_server.write(data)
                await to_server.drain()

        async def responses():
            while data := await server.read(1 << 16):
                if not data.startswith(b'HTTP/1.1 100'):
                    fault.response_bytes -= len(data)
                elif self.drops_continue:
                    data = data.partition(b'\r\n\r\n')[2]
                if fault.response_bytes < 0:
                    return self.broken.append(fault)
                to_client.write(data)
                await to_client.drain()

        tasks = [asyncio.create_task(requests()), asyncio.create_task(responses())]
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in tasks:
            task.cancel()
        to_client.transport.abort()
        to_server.transport.abort()
        await asyncio.gather(*tasks, return_exceptions=True)
