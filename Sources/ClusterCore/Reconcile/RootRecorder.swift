import AsyncSupport
import Logging
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage
import Synchronization

/// Keeps this peer's root records equal to the pins in the state.
///
/// It writes nothing before cluster version 2: older programs cannot read sequenced records.
package final class RootRecorder: BackgroundWorker {
    /// Gives the request that changed a pin time to write its record first.
    private static let refreshDelay = Duration.seconds(2)
    /// Records examined in one read of the state.
    private static let sliceCount = 1024

    package let monitor = WorkerMonitor(name: "root-records")
    private let peer: PeerID
    private let driver: any ReplicatedState
    private let roots: RootRecords
    private let log: Logger
    /// The pin in each record that this process has read or written, or `nil` after a failed
    /// write, whose file may be visible without being durable. The lock is never held across I/O.
    private let recorded = Mutex<[UploadID: SavedPin?]>([:])
    private let dirty = Mutex<Set<UploadID>>([])
    /// Serializes changes to one file, while most changes to different files run concurrently.
    private let stripes = (0..<32).map { _ in AsyncLock() }

    init(peer: PeerID, driver: any ReplicatedState, roots: RootRecords, log: Logger) {
        self.peer = peer
        self.driver = driver
        self.roots = roots
        self.log = log
    }

    /// Makes the current pin of a root durable, in one record per shard layout.
    package func record(_ root: CID) async throws {
        var saved: [UploadID] = []
        // A concurrent add can replace a layout before its record is written.
        while true {
            let current = try await uploads(of: root)
            if current == saved { return }
            // New layouts first: a record must not name a layout whose shard list is not saved.
            for upload in current.filter({ !roots.contains($0) }) + current {
                try await save(upload)
            }
            saved = current
        }
    }

    /// Rewrites outdated records: those from version 1, those whose pin was changed through another
    /// peer, and those whose last write failed.
    package func run() async throws {
        while true {
            try await Task.sleep(for: Self.refreshDelay)
            try await monitor.attempt("cannot update root records; retrying", log: log) {
                try await refresh()
            }
        }
    }

    /// Deletes the records of uploads that are neither open nor used by a pin.
    func removeUnused() async throws {
        let known = Array(roots.uploads)
        var unused: [UploadID] = []
        for start in stride(from: 0, to: known.count, by: Self.sliceCount) {
            unused += try await driver.read { state -> [UploadID] in
                known[start...].prefix(Self.sliceCount).filter {
                    ReconcileWorkflow.isRecordUnused($0, in: state)
                }
            }
        }
        try await remove(unused)
    }

    /// Deletes the records of these uploads, where present.
    func remove(_ uploads: [UploadID]) async throws {
        try await uploads.filter { roots.contains($0) }.forEachDespiteFailures {
            try await removeRecord(of: $0)
        }
    }

    /// - Parameter changes: `nil` if anything may have changed.
    func note(_ changes: ChangeSet?) {
        if let changes, !changes.settings {
            updateDirty { $0.formUnion(changes.layouts.filter { roots.contains($0) }) }
        } else {
            // The activation of version 2 outdates every record.
            updateDirty { $0.formUnion(roots.uploads) }
        }
    }

    private func updateDirty(_ change: (inout Set<UploadID>) -> Void) {
        dirty.withLock { uploads in
            change(&uploads)
            monitor.setBacklog(uploads.count)
        }
    }

    func refresh() async throws {
        try await dirty.withLock { Array($0) }.forEachDespiteFailures { upload in
            try Task.checkCancellation()
            monitor.setProgress("checking the record of upload \(upload)")
            updateDirty { _ = $0.remove(upload) }
            try await save(upload)
        }
    }

    private func removeRecord(of upload: UploadID) async throws {
        // After a merge or a compaction, this may be the only record of the pin.
        if let root = await roots.loadIfValid(upload)?.commit.root { try await record(root) }
        try await stripe(of: upload).withLock {
            self.recorded.withLock { _ = $0.removeValue(forKey: upload) }
            try await self.roots.remove(upload)
        }
    }

    private func uploads(of root: CID) async throws -> [UploadID] {
        try await driver.read { $0.clusterVersion >= 2 ? $0.contentUploads(of: root) : [] }
    }

    /// Writes a record if it is outdated. After a failure, the worker retries.
    private func save(_ upload: UploadID) async throws {
        // A cancelled request has still changed the pin.
        await stripe(of: upload).lockIgnoringCancellation()
        defer { stripe(of: upload).unlock() }
        let known: SavedPin? = recorded.withLock { $0[upload, default: nil] }
        let file = try await driver.read { [peer] state -> RootRecordFile? in
            guard state.clusterVersion >= 2, state.savedPin(using: upload) != known else {
                return nil
            }
            return try RootRecordFile(upload, in: state, on: peer)
        }
        guard let file, let current = file.sequenced else { return }
        if await isOutdated(upload, by: current) {
            recorded.withLock { $0[upload] = .some(nil) }
            do {
                try await roots.write(file)
            } catch {
                updateDirty { _ = $0.insert(upload) }
                throw error
            }
            monitor.recordSuccess()
        }
        recorded.withLock { $0[upload] = current.pin }
    }

    private func isOutdated(_ upload: UploadID, by current: SequencedPin) async -> Bool {
        if let known = recorded.withLock({ $0[upload] }) { return known != current.pin }
        guard let stored = await roots.loadIfValid(upload)?.sequenced else { return true }
        // A sequence from the future belongs to a state that has been replaced.
        return stored.pin != current.pin || stored.sequence > current.sequence
    }

    private func stripe(of upload: UploadID) -> AsyncLock {
        stripes[abs(upload.hashValue % stripes.count)]
    }
}
