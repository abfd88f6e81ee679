import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage

/// The parts of a peer that delivery and intake use. Create one per peer: copies share the registry
/// of incoming transfers and the budget of outgoing streams.
package struct TransferEnvironment: Sendable {
    let identity: PeerIdentity
    let storageID: StorageID
    let driver: any ReplicatedState
    let storage: LocalStorage
    /// `nil` for a standalone daemon.
    let network: (any PeerNetwork)?
    let claims: ReplicaClaims
    let capacity: CapacityLedger
    let reconciler: Reconciler
    let log: Logger
    let attempts = TransferAttempts()
    let streamLimits = StreamLimits(memory: .current)
    /// Bytes for the batches of rows that uploads encode concurrently, beyond one each.
    let encodingBudget = Quota(MemoryBudget.current.scaled(10 << 20))

    package init(
        identity: PeerIdentity, storageID: StorageID, driver: any ReplicatedState,
        storage: LocalStorage, network: (any PeerNetwork)?, claims: ReplicaClaims,
        capacity: CapacityLedger, reconciler: Reconciler, log: Logger
    ) {
        self.identity = identity
        self.storageID = storageID
        self.driver = driver
        self.storage = storage
        self.network = network
        self.claims = claims
        self.capacity = capacity
        self.reconciler = reconciler
        self.log = log
    }

    var id: PeerID { identity.peer }

    func receipt(for copy: ShardCopyID, of staged: StagedShard) -> Receipt {
        Receipt(
            peer: id, storageID: storageID, generation: copy.generation,
            fileByteCount: staged.fileByteCount)
    }
}
