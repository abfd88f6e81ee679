"""Operations that kill a peer. Each returns a description."""
import time

from cluster import expect_in_time
from edit_model.races import in_background
from wire import WireError


class Faults:
    def __init__(self, cluster, endpoints, comparison, inputs, operations):
        """`endpoints`: {peer: its endpoint}. `operations`: those that a client can repeat safely."""
        self._cluster, self._endpoints, self._comparison = cluster, endpoints, comparison
        self._inputs, self._random, self._operations = inputs, inputs.random, operations

    def outage(self, _):
        """Everything that was acknowledged is readable without any one peer."""
        peer = self._random.choice(self._cluster.peers)
        peer.kill()
        others = [endpoint for other, endpoint in self._endpoints.items() if other is not peer]
        with self._comparison.service.through(others, is_disrupted=True):
            self._comparison.expect_everything()
        start_all(self._cluster)
        return f'read without {peer.directory.name}'

    def crash(self, dataset):
        operation, peer = self._random.choice(self._operations), self._random.choice(self._cluster.peers)
        delay = self._random.random() ** 2 * 0.4
        endpoints = [self._endpoints[peer]] if self._inputs.chance(0.7) else list(self._endpoints.values())

        def restart():
            time.sleep(delay)
            peer.kill()
            peer.spawn()
        with self._comparison.service.through(endpoints, is_disrupted=True), in_background(restart) as restarted:
            description = operation(dataset)
        restarted.result()
        peer.wait_until_listening()
        start_all(self._cluster)
        return f'kill {peer.directory.name} during: {description or "nothing"}'


def start_all(cluster):
    """Returns when every peer runs and reaches the others."""
    def find_absent():
        for peer in cluster.peers:
            try:
                issues = peer.api.get_json('/health/report')['issues']
            except WireError as error:
                return str(error)
            if absent := [issue['message'] for issue in issues if issue['code'].startswith('peer_')]:
                return absent
        return None
    for peer in cluster.peers:
        if not peer.is_meant_to_run:
            peer.spawn()
    for peer in cluster.peers:
        peer.wait_until_listening()
    expect_in_time(find_absent)
    cluster.expect_up()
    cluster.expect_voters(3)
