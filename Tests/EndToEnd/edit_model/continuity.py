"""Steps of the lifetime test in which the service outlives a coordinator, a secret or a certificate."""

from cluster import MIB, expect_in_time
from daemon import expect
from edit_model.faults import start_all
from trees import read_tree, synchronize
from uploads.relays import SEALED_BYTES, Relays

SIZE = 24 * MIB


class Continuity:
    def __init__(self, sequence, installation, runbooks, hardware, maintenance, recoveries):
        self._sequence, self._installation, self._hardware = sequence, installation, hardware
        self._random, self._rotation = sequence.inputs.random, runbooks.rotation
        self._maintenance, self._recoveries = maintenance, recoveries

    @property
    def steps(self):
        return [
            self.coordinator_returns,
            self.coordinator_loses_its_ssd,
            self.coordinator_is_replaced,
            self.rotate_secret,
            self.rotate_stopped_daemons,
            self.renew_certificate,
        ]

    def coordinator_returns(self, dataset):
        """Before or after the client has continued elsewhere."""

        def restart(_):
            self._hardware.write(dataset)
            start_all(self._installation)

        return self._interrupt_upload(self._random.choice([restart, lambda _: None]))

    def coordinator_loses_its_ssd(self, dataset):
        return self._interrupt_upload(lambda server: self._recoveries.adopt_after_loss(dataset, server))

    def coordinator_is_replaced(self, dataset):
        return self._interrupt_upload(lambda server: self._maintenance.replace_server(dataset, server))

    def _interrupt_upload(self, react):
        """Kills the coordinator of an upload, calls `react` with it, and lets the same client finish."""
        installation, name = self._installation, self._sequence.inputs.new_name('long')
        service = self._sequence.comparison.service
        files = {f'f{number}': self._random.randbytes(MIB) for number in range(SIZE // MIB)}
        source = synchronize(self._sequence.bench.directory / 'long', files)
        self._sequence.comparison.other_names.add(name)
        with Relays(installation) as relays:
            relays.pause_at(SIZE * 3 // 4)
            client = relays.client(self._random.sample(installation.peers, len(installation.peers)))
            command = client.start('add', '-Q', '--name', name, '--shard-size', '2MiB', source)
            server, status = relays.await_sealed(command, SEALED_BYTES)
            server.kill()
            outcome = react(server)
            before = relays.sent
            relays.pause_at(None)
            root = command.end()[0].strip()
            resent = relays.sent - before - (SIZE - status['sealed_bytes'])
            # A coordinator that returns asks for everything after its last checkpoint.
            expect(resent < MIB or server.is_meant_to_run and not outcome, '%d sealed bytes were resent', resent)
        start_all(installation)
        expect(read_tree(installation.peers[0].api, root) == files, '%s has other content', name)
        expect(len(versions := service.get(f'/catalog/{name}/versions')) == 1, 'its versions are %s', versions)
        expect_in_time(lambda: [upload for upload in service.get('/uploads') if upload['name'] == name] or None)
        service.change('DELETE', f'/catalog/{name}', keep_for='none')
        return f'{server.name} dies during an upload; {outcome or "it returns"}'

    def rotate_secret(self, dataset):
        self._rotation.rotate(lambda: self._hardware.write(dataset, 1), kills=self._sequence.inputs.chance(0.3))
        return 'rotate the secret'

    def rotate_stopped_daemons(self, _):
        self._rotation.rotate_stopped()
        return 'rotate the secret on stopped daemons'

    def renew_certificate(self, _):
        self._rotation.renew(server := self._random.choice(self._installation.peers))
        return f'renew the certificate of {server.name}'
