import AsyncSupport
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage
import Synchronization

/// Keeps this peer's root records equal to the pins in the state.
///
/// It writes nothing before cluster version 2: older programs cannot read sequenced records.
package final class RootRecorder: Sendable {
    private let peer: PeerID
    private let driver: any ReplicatedState
    private let roots: RootRecords
    /// The pin in each record that this process has read or written, or `nil` after a failed
    /// write, whose file may be visible without being durable. The lock is never held across I/O.
    private let recorded = Mutex<[UploadID: SavedPin?]>([:])
    /// Serializes changes to one file, while most changes to different files run concurrently.
    private let stripes = (0..<32).map { _ in AsyncLock() }

    init(peer: PeerID, driver: any ReplicatedState, roots: RootRecords) {
        self.peer = peer
        self.driver = driver
        self.roots = roots
    }

    /// Makes the current pin of a root durable, in one record per shard layout.
    package func record(_ root: CID) async throws {
        var saved: [UploadID] = []
        // A concurrent add can replace a layout before its record is written.
        while true {
            let current = try await uploads(of: root)
            if current == saved { return }
            for upload in current { try await save(upload) }
            saved = current
        }
    }

    /// Rewrites outdated records: those from version 1, those whose pin was changed through another
    /// peer, and those whose last write failed.
    func refresh() async throws {
        let (known, recorded) = (roots.uploads, self.recorded.withLock { $0 })
        let outdated = try await driver.read { state -> Set<UploadID> in
            guard state.clusterVersion >= 2 else { return [] }
            return known.filter { state.savedPin(using: $0) != recorded[$0, default: nil] }
        }
        for upload in outdated { try await save(upload) }
    }

    /// Deletes the records of uploads that are neither open nor used by a pin.
    func removeUnused() async throws {
        let known = roots.uploads
        let unused = try await driver.read { state in
            known.filter { state.upload($0)?.isOpen != true && !state.hasContent(of: $0) }
        }
        var failure: (any Error)?
        for upload in unused {
            do { try await remove(upload) } catch { failure = error }
        }
        if let failure { throw failure }
    }

    private func remove(_ upload: UploadID) async throws {
        // After a merge, this may be the only record of the options that the pin inherited.
        if let root = await roots.loadIfValid(upload)?.commit.root {
            for successor in try await uploads(of: root) where roots.uploads.contains(successor) {
                try await save(successor)
            }
        }
        try await stripe(of: upload).withLock {
            self.recorded.withLock { _ = $0.removeValue(forKey: upload) }
            try await self.roots.remove(upload)
        }
    }

    private func uploads(of root: CID) async throws -> [UploadID] {
        try await driver.read { $0.clusterVersion >= 2 ? $0.contentUploads(of: root) : [] }
    }

    private func save(_ upload: UploadID) async throws {
        try await stripe(of: upload).withLock {
            let file = try await self.driver.read { state in
                try RootRecordFile(upload, in: state, on: self.peer)
            }
            guard let file, let current = file.sequenced else { return }
            if await self.isOutdated(upload, by: current) {
                self.recorded.withLock { $0[upload] = .some(nil) }
                try await self.roots.write(file)
            }
            self.recorded.withLock { $0[upload] = current.pin }
        }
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
