import ClusterCore
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Counts the journals on this peer against their owners' quotas. A journal holds the bytes that
/// do not fill a chunk yet and a record for every chunk, and the state knows neither.
final class JournalQuota: Sendable {
    /// Replaces the default of `UploadJournal.wasteByteLimit`, because waste is not counted.
    static let wasteByteLimit = 64 << 10

    private let peer: CommitEnvironment
    /// By owner. Concurrent uploads update it.
    private let byteCounts = Mutex<[String: [UploadID: Int]]>([:])

    init(_ peer: CommitEnvironment) {
        self.peer = peer
    }

    /// - Throws: `quotaExceeded` unless the session's journal may grow to `byteCount`.
    func admit(_ byteCount: Int, for session: UploadSession) async throws {
        guard let owner = session.ownerWithQuota else { return }
        try await refresh(owner)
        let id = session.id
        let (previous, total) = byteCounts.withLock { counts -> (Int?, Int) in
            let previous = counts[owner, default: [:]].updateValue(byteCount, forKey: id)
            return (previous, counts[owner, default: [:]].values.reduce(0, +))
        }
        do {
            try await session.checkQuota(adding: Charge(overheadByteCount: total))
        } catch {
            byteCounts.withLock { $0[owner]?[id] = previous }
            throw error
        }
    }

    /// Forgets the uploads that have ended, and measures the journals of an earlier process.
    private func refresh(_ owner: String) async throws {
        let known = Set(byteCounts.withLock { $0[owner] ?? [:] }.keys)
        let open = try await peer.driver.read { [local = peer.id] state in
            Set(state.clientUploads { $0.owner == owner && $0.coordinator == local }.map(\.id))
        }
        let measured = try await peer.storage.workers.run { [journals = peer.storage.journals] in
            try open.subtracting(known).map {
                ($0, try FileSystem.loadStatus(journals.path(of: $0))?.byteCount ?? 0)
            }
        }
        byteCounts.withLock { counts in
            for id in known.subtracting(open) { counts[owner]?[id] = nil }
            counts[owner, default: [:]].merge(measured) { current, _ in current }
        }
    }
}
