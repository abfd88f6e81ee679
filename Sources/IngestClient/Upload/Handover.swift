import Glibc
import IngestAPI
import Multiformats
import ShardPlanner

/// An upload cannot be resumed, but another one can continue with its sealed shards (RFC 0040).
struct UploadStranded: Error, CustomStringConvertible {
    let upload: String

    var description: String { "upload \(upload) has lost its coordinator" }
}

/// The upload that a new one continues.
///
/// `@unchecked Sendable`: one upload owns it, and uses its table one call at a time.
struct Predecessor: @unchecked Sendable {
    let upload: String
    var shardCount = 0
    /// The blocks in its sealed shards.
    let blocks: BaseBlocks
    /// Whether further streams can join it.
    var isJoinable = false
    /// Otherwise its successor takes only the shards, and is admitted as a new upload.
    var passesOnTerms = true
}

/// Decides how long a client waits for a coordinator, or for the holders of its shards, before it
/// continues without them.
///
/// Continuing reads the source again, so the client first waits for about as long as that would take.
struct CoordinatorWait {
    /// Covers the restart of a daemon.
    private static let shortestWait = Duration.seconds(5)
    private static let assumedBytesPerSecond: UInt64 = 200_000_000

    /// `nil` for a source that cannot be read again.
    private let limit: Duration?
    private var start: (since: WallTime, seen: ContinuousClock.Instant)?
    private var shardsOfflineSince: ContinuousClock.Instant?

    /// - Parameter patience: How long the client retries without progress.
    init(patience: Duration, canContinue: Bool) { limit = canContinue ? patience / 2 : nil }

    /// Whether the next `check` begins a wait that has an end.
    var isAboutToBegin: Bool { limit != nil && start == nil }

    /// - Returns: The transient error to wait after.
    /// - Throws: `UploadStranded` once the wait is over.
    mutating func check(
        _ status: UploadStatus, at now: ContinuousClock.Instant = .now,
        wallSeconds: Int64 = Int64(time(nil))
    ) throws -> ClientError {
        guard status.state == .open, let since = status.waiting?.since else {
            if limit != nil { throw UploadStranded(upload: status.id) }
            let reason = status.error?.message ?? "it has no coordinator"
            throw ClientError.refused(
                ErrorDocument(.uploadGone, "upload \(status.id) was aborted: \(reason)"))
        }
        let seen = start.flatMap { $0.since == since ? $0.seen : nil } ?? now
        start = (since, seen)
        let waited = max(seen.duration(to: now), .seconds(wallSeconds - since.seconds))
        if isOver(after: waited, byteCount: status.sealedBytes ?? 0) {
            throw UploadStranded(upload: status.id)
        }
        return .refused(
            ErrorDocument(.unavailable, "the server that coordinates upload \(status.id) is down"))
    }

    /// - Throws: A transient error, until the wait for these shards is over.
    mutating func checkShards(
        of upload: String, offlineByteCount: UInt64, at now: ContinuousClock.Instant = .now
    ) throws(ClientError) {
        guard offlineByteCount > 0 else { return }
        let since = shardsOfflineSince ?? now
        shardsOfflineSince = since
        if isOver(after: since.duration(to: now), byteCount: offlineByteCount) { return }
        throw .refused(
            ErrorDocument(.unavailable, "servers that hold shards of upload \(upload) are down"))
    }

    private func isOver(after waited: Duration, byteCount: UInt64) -> Bool {
        guard let limit else { return false }
        let cost = Duration.seconds(byteCount / Self.assumedBytesPerSecond)
        return waited >= min(limit, max(Self.shortestWait, cost))
    }
}

extension UploadStatus {
    /// Whether it keeps its shards, although no coordinator works on it.
    var isStranded: Bool { waiting != nil || continuedBy != nil }
}

extension UploadContext {
    /// Finds the upload of an earlier process that used another address of this cluster.
    package func adoptSavedUpload(_ identity: [String]) async throws {
        guard isResumable else { return }
        // Only a request may count as an answer of the service.
        try await SavedUploads.adopt(identity, client) { upload in
            try await retrying { try await client.uploadIfKnown(upload) != nil }
        }
    }

    /// The open upload that has the shards of this one; `nil` if it has been committed or aborted.
    ///
    /// Its streams are sealed first, so that all the blocks that they have acknowledged count.
    ///
    /// - Parameter isRerun: An earlier process has left the upload, not a failure in this one.
    func predecessor(_ upload: String, isRerun: Bool) async throws -> Predecessor? {
        var wait = CoordinatorWait(patience: retries.patience, canContinue: true)
        return try await retrying {
            var status = try await client.newestUpload(after: upload)
            if let open = status, let streams = open.streams {
                try await seal(streams)
                status = try await client.uploadIfKnown(open.id)
            }
            guard let status, status.state == .open || status.waiting != nil else { return nil }
            let blocks: BaseBlocks
            do {
                blocks = try await .sealed(in: status.id, client, scratch: workshop.scratch) {
                    try wait.checkShards(of: status.id, offlineByteCount: $0)
                }
            } catch let error as ClientError where error.hasEndedPredecessor {
                return nil
            }
            let found = Predecessor(
                upload: status.id, shardCount: status.shardsSealed, blocks: blocks,
                isJoinable: status.waiting == nil)
            let sealed = Int(clamping: status.sealedBytes ?? 0)
            let stored =
                sealed == 0
                ? "it has no complete shard, so its data is sent again"
                : "\(ByteCountText.text(sealed)) are stored"
            let verb = isRerun && found.isJoinable ? "resuming" : "continuing"
            notify("\(verb) upload \(status.id) through \(client.address); \(stored)")
            return found
        }
    }

    /// A stream without a coordinator stays as it is, and only its sealed shards count.
    private func seal(_ streams: [String]) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for id in streams {
                group.addTask {
                    do {
                        try await UploadStream(self, sealing: id).seal()
                    } catch
                        where error is UploadStranded || (error as? ClientError)?.endsUpload == true
                    {
                        // The list of the stored blocks shows what has to be sent again.
                    } catch  where FailureKind(error) == .noSpace {
                        // This frees its reservation. Its sealed shards stay with the group.
                        try await client.abortUpload(id)
                    }
                }
            }
        }
    }
}

extension ClientError {
    /// Whether an upload could not be continued because it has ended, or has been continued already.
    var hasEndedPredecessor: Bool {
        [.uploadComplete, .uploadGone, .uploadNotFound].contains(errorCode)
    }
}

extension ServiceClient {
    /// The last upload in the chain that continues this one, which may be itself.
    func newestUpload(after id: String) async throws -> UploadStatus? {
        var status = try await uploadIfKnown(id)
        while let next = status?.continuedBy { status = try await uploadIfKnown(next) }
        return status
    }

    /// `nil` if the cluster does not know the upload, or hides it from this token.
    func uploadIfKnown(_ id: String) async throws -> UploadStatus? {
        do {
            return try await upload(id)
        } catch let error as ClientError where error.errorCode == .uploadNotFound {
            return nil
        }
    }
}
