import Logging
import Multiformats
import PeerRuntime
import ShardStorage

/// The parts of a peer that writing and committing shards uses.
package struct CommitEnvironment: Sendable {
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

    package var facts: FactRecorder { transfers.reconciler.facts }
}
