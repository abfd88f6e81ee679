"""Scripts/import-pins keeps the order of versions and accepts what exports contain."""
import json
import pathlib
import subprocess

from client import Client
from daemon import expect
from forms import Entry, add

SCRIPT = pathlib.Path(__file__).resolve().parents[3] / 'Scripts' / 'import-pins'


def imported_pins_are_versions_in_the_order_of_their_timestamps(bench):
    tools, export, name = bench.directory / 'tools', bench.directory / 'pins.json', 'café'
    tools.mkdir()
    with bench.daemon() as source, bench.daemon() as daemon:
        client = Client(bench, daemon.api)
        (tools / 'ingest-cli').symlink_to(client.program.resolve())
        (tools / 'ipfs').write_text(f'#!/bin/sh\nexec curl -sf "{source.api.url}/ipfs/$4?format=car"\n')
        (tools / 'ipfs').chmod(0o755)
        environment = client.environment | {'LC_ALL': 'C', 'PYTHONUTF8': '0', 'PYTHONCOERCECLOCALE': '0'}
        environment['PATH'] = f'{tools}:{environment["PATH"]}'
        times = '2024-01-01T08:00:00+09:00', '2024-01-01T00:00:00.000000001Z', '2024-01-01T00:00:00.000000002Z'
        pins = [{'cid': add(source.api, [Entry('f', time.encode())]).root, 'type': '2', 'name': name, 'timestamp': time,
                 'replication_factor_min': '1', 'replication_factor_max': '1'} for time in times]

        def run(listed):
            export.write_text(json.dumps(listed))
            return subprocess.run([SCRIPT, export], env=environment, capture_output=True, text=True)

        # The second run adds the oldest pin late, as after a failure.
        for wanted in pins[:0:-1], pins[::-1]:
            done = run(wanted)
            expect(done.returncode == 0, 'the import failed: %s', done)
            lines = client.run('versions', name, '--enc', 'json')[0].splitlines()
            versions = [json.loads(line)['root'] for line in lines]
            expect(list(dict.fromkeys(versions)) == [pin['cid'] for pin in wanted], 'wrong order: %s', versions)
        done = run([pins[0] | {'replication_factor_min': 'two'}])
        expect(done.returncode == 1 and 'entry 1: "replication_factor_min"' in done.stderr
               and 'Traceback' not in done.stderr, 'unexpected error: %s', done)


CHECKS = [imported_pins_are_versions_in_the_order_of_their_timestamps]
