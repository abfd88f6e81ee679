import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// Protects uploads in progress and their local replicas from the reconciler.
package struct ReplicaClaims: Sendable {
    private let id: PeerID
    private let driver: any ReplicatedState
    private let store: ShardStore
    private let received: ReceivedShards
    private let live: LiveUploads
    private let workers: WorkerPool
    private let reconciler: Reconciler
    private let log: Logger

    package init(
        id: PeerID, driver: any ReplicatedState, store: ShardStore, received: ReceivedShards,
        live: LiveUploads, workers: WorkerPool, reconciler: Reconciler, log: Logger
    ) {
        self.id = id
        self.driver = driver
        self.store = store
        self.received = received
        self.live = live
        self.workers = workers
        self.reconciler = reconciler
        self.log = log
    }

    /// An upload is about to be opened here; as long as it is under way nobody aborts it.
    package func uploadBegins(_ upload: UploadID) { live.insert(upload, of: id) }

    /// Whether `uploadEnded` has not been said of an upload that has begun, or gone on, here.
    package func isLive(_ upload: UploadID) -> Bool { live.contains(upload) }

    /// Whether any upload is under way here.
    var isTakingUploads: Bool { !live.isEmpty }

    /// An upload is over. If the state still has it open, because its end did not get into the log,
    /// it is aborted as soon as that is possible.
    package func uploadEnded(_ upload: UploadID) {
        live.remove(upload)
        reconciler.wake()
    }

    /// Leaves a claimed copy to be released when its upload has ended by the state.
    package func leave(_ copy: ShardCopyID, of upload: UploadID, number: Int) {
        received.adopt(copy, ReceivedShards.Place(upload: upload, number: number))
        // The upload may have ended meanwhile.
        reconciler.wake()
    }

    /// The generation of the copy of a shard that is here, or the one that a new copy gets.
    package func generation(ofShard shard: CID) async throws -> Int {
        try await driver.read { [id] in $0.generationToStore(ofShard: shard, on: id) }
    }

    /// Call it after installing a file, and before its generation is checked against the state.
    ///
    /// If the file has replaced a corrupt one, the scrubber's report may still be on its way, and would
    /// then apply to this file. Reporting it first gives the new file a later generation.
    func settleDamage(replacedBy copy: ShardCopyID) async throws {
        guard store.takeReplacedDamage(of: copy) else { return }
        try await driver.settle(.markDamaged(id, shard: copy.shard, generation: copy.generation))
    }

    /// Moves the claim on a copy to a later generation of it.
    ///
    /// - Returns: The copy as it is called now.
    package func renewClaim(on copy: ShardCopyID, generation: Int) async throws -> ShardCopyID {
        // A copy that was marked as damaged a moment ago may be the last one, and this upload may fail.
        let isListed = try await driver.read { [id] state in
            state.shard(copy.shard)?.copy(on: id)?.generation == copy.generation
        }
        let renewed = try await workers.run { [store] in
            try store.renew(copy, generation: generation, keepsFormer: isListed)
        }
        do {
            // Where another upload had brought the later copy already, nobody else looks after this one.
            try await releaseClaim(copy)
        } catch {
            log.error(
                "cannot remove a superseded replica; it may remain until the next restart",
                metadata: ["shard": "\(copy.shard)", "error": "\(error)"])
        }
        return renewed
    }

    /// Ends the claim on a copy; its file goes unless the state lists it.
    package func releaseClaim(_ copy: ShardCopyID) async throws {
        try await reconciler.release(copy)
    }

}
