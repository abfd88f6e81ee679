"""Random edits, S3 writes, rollbacks, renames, policy changes and kills on a cluster, compared with a model.

The seed determines the operations, but neither their timing nor the placement of shards.
"""
from catalog import mark
from cluster import VotingCluster
from cluster_version import expect_newest_version
from dataset_model import CODED, DEFAULT, THREE_REPLICAS
from datasets.checks_model import SETTINGS
from edit_model.disks import Disks
from edit_model.ending import Ending
from edit_model.faults import start_all
from edit_model.inputs import CompressibleInputs, Inputs
from edit_model.rollbacks import Rollbacks
from edit_model.sequence import Sequence
from edit_model.service import Endpoint

# Every peer has another default, which must only affect the datasets that it creates.
PEER_DEFAULTS = [
    {'INGESTD_CLUSTER_COPIES': '2'}, {'INGESTD_CLUSTER_ERASURE': '2+1'}, {'INGESTD_CLUSTER_COPIES': '1'},
    {'INGESTD_CLUSTER_COPIES': '3'}]


@mark('full')
def random_edits_agree_with_a_model_of_the_datasets(bench):
    _run(bench, compresses=False)


@mark('full')
def random_edits_of_compressed_and_mixed_datasets_agree_with_the_model(bench):
    _run(bench, compresses=True)


def _run(bench, compresses):
    generator = bench.random
    # With the short grace period, a killed peer's shards are repaired elsewhere and become surplus afterwards.
    peer_count, grace = generator.choice([3, 4]), generator.choice(['2s', '5m'])
    cluster = VotingCluster(bench, peers=peer_count, arguments=['--grace-period', grace])
    for peer, defaults in zip(cluster.peers, PEER_DEFAULTS):
        peer.environment |= SETTINGS | defaults | {'INGESTD_PEER_HOST': peer.directory.name}
    for peer in cluster.peers[:2] if compresses else ():
        peer.environment['INGESTD_CLUSTER_COMPRESS'] = 'true'
    inputs = (CompressibleInputs if compresses else Inputs)(generator)
    endpoints = {peer: Endpoint.configure(peer) for peer in cluster.peers}
    run = Sequence(bench, cluster, endpoints, inputs, Disks(lambda: [peer.directory for peer in cluster.peers]))
    ending = Ending(bench, cluster, run.comparison, inputs)
    weights = run.weights | ({run.management.set_compression: 10} if compresses else {})
    weights[Rollbacks(run.comparison, inputs).rollback] = 8
    bench.note = f'{peer_count} peers, grace period {grace}'
    with cluster, run.reporting(bench.note):
        start_all(cluster)
        expect_newest_version(cluster.peers[0])
        # The first two take the default of a peer, and the third has an option.
        datasets = [('alpha', DEFAULT, False), ('beta', CODED, False), ('gamma', THREE_REPLICAS, True)]
        for (name, redundancy, is_option), peer in zip(datasets[:generator.choice([2, 3])], cluster.peers):
            run.create(name, redundancy, endpoints[peer], is_option)
        steps_before_backup = generator.randrange(max(1, bench.options.steps))
        for number in range(bench.options.steps):
            while not run.perform(generator.choices(list(weights), list(weights.values()))[0]):
                pass
            if number == steps_before_backup:
                run.history.append('back up')
                ending.take_backup()
        for stage in ending.stages:
            run.history.append(stage.__name__)
            stage()


CHECKS = [
    random_edits_agree_with_a_model_of_the_datasets, random_edits_of_compressed_and_mixed_datasets_agree_with_the_model]
