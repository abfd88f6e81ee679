import Logging
import Multiformats
import PeerRuntime
import ShardStorage

/// The parts of a peer that writing and committing shards uses.
package final class CommitEnvironment: Sendable {
    package let id: PeerID
    package let driver: any ReplicatedState
    package let storage: LocalStorage
    package let claims: ReplicaClaims
    package let versions: VersionGate
    let capacity: CapacityLedger
    package let clock: ClusterClock
    package let recorder: RootRecorder
    let transfers: TransferEnvironment
    let removedDataFactor: Int
    package let log: Logger

    init(
        id: PeerID, driver: any ReplicatedState, storage: LocalStorage, claims: ReplicaClaims,
        versions: VersionGate, capacity: CapacityLedger, clock: ClusterClock,
        recorder: RootRecorder, transfers: TransferEnvironment, removedDataFactor: Int, log: Logger
    ) {
        self.id = id
        self.driver = driver
        self.storage = storage
        self.claims = claims
        self.versions = versions
        self.capacity = capacity
        self.clock = clock
        self.recorder = recorder
        self.transfers = transfers
        self.removedDataFactor = removedDataFactor
        self.log = log
    }

    package var facts: FactRecorder { transfers.reconciler.facts }
}
