"""The placement views of a dataset of 300,000 shards on 480 disks.

The disks are real. The shards are those of a small dataset, which a relay repeats.
"""

import contextlib
import http.server
import json
import pathlib
import threading
import urllib.parse

from browser import open_browser
from catalog import mark
from client import Client
from cluster import MIB, dataset
from daemon import eventually, expect
from wire import API

from disks.checks_capacity import expect_words, on_terminal
from disks.servers import Servers

SHARD_COUNT = 300_000


class RepeatedShards(http.server.BaseHTTPRequestHandler):
    """Relays reads to `server.api`, and extends each shard table to `server.shard_count` shards."""

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        if url.path.startswith('/shards/') and url.path.count('/') == 2:
            self.server.on_page()
            status, content_type, body = 200, 'application/json', self.page(url)
        else:
            answer = self.server.api.get(self.path)
            status, content_type, body = answer.status, answer.headers.get('content-type', ''), answer.body
        self.send_response(status)
        self.send_header('Content-Type', content_type)
        self.send_header('Content-Length', str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def page(self, url):
        table, count = self.server.table, self.server.shard_count
        parameters = dict(urllib.parse.parse_qsl(url.query))
        first = int(parameters.get('from', 0))
        numbers = range(first, min(count, first + int(parameters.get('limit', count))))
        shards = [table['shards'][number % len(table['shards'])] | {'number': number} for number in numbers]
        return json.dumps(table | {'shards': shards, 'shard_count': count}).encode()

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def relay(api, root):
    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), RepeatedShards) as server:
        server.api, server.table = api, api.get_json(f'/shards/{root}')
        server.shard_count, server.on_page = SHARD_COUNT, lambda: None
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


class MeasuredClient(Client):
    def start(self, *arguments, **settings):
        self.command = super().start(*arguments, **settings)
        return self.command

    def note_peak(self):
        status = pathlib.Path(f'/proc/{self.command.process.pid}/status').read_text()
        self.peak_bytes = int(status.split('VmHWM:')[1].split()[0]) * 1024


@mark('full', release_build=True)
def the_views_summarize_300000_shards_on_480_disks(bench):
    with Servers(bench, peers=8, disks=60, erasure='4+2') as cluster:
        root = cluster.add(dataset('set', 40 * MIB), name='set', shard_size=MIB + 4096)
        with relay(cluster.peers[0].api, root) as server, open_browser(bench) as page:
            api = API(*server.server_address)
            page.resize(1300, 1000)
            page.open(f'{api.url}/ui/#dataset=set&tab=placement&from={SHARD_COUNT - 100}')
            eventually(lambda: len(page.texts('.shard')) == 100, 'the matrix does not show the last page')
            page.expect_text('#pager', '300,000')
            page.expect_fit('large-placement')
            page.open(f'{api.url}/ui/#page=peers')
            page.expect_text('main', 'p7')
            page.expect_fit('large-servers')

            client, peaks = MeasuredClient(bench, api), []
            server.on_page = client.note_peak
            for server.shard_count, options in (SHARD_COUNT // 30, ['--map']), (SHARD_COUNT, []):
                summary = on_terminal(client, 'shards', 'set', *options)
                expect_words(summary, f'in {server.shard_count:,} shards', 'p7', 'are healthy')
                expect(len(summary) < 2000, 'the summary does not fit on a screen: %s', summary)
                peaks.append(client.peak_bytes // MIB)
            expect(peaks[1] < 128, 'the client grows from %d to %d MiB', *peaks)
            bench.note = f'the client peaks at {peaks[0]} MiB, and at {peaks[1]} MiB with 30 times the shards'


CHECKS = [the_views_summarize_300000_shards_on_480_disks]
