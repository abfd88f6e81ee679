import FileImport
import Importer
import IngestAPI
import Multiformats

/// Sends the rest of an open upload, again and again, until its root is committed: the one that is found here, and no
/// other.
struct ResumingTransfer {
    let client: ServiceClient
    let upload: String
    var body: any SourceBody
    let sizeLimit: RequestSizeLimit
    let pace: SendPace?
    let meter: ProgressMeter
    let retries: Retries
    /// Somebody looks at the meter.
    let isWatched: Bool
    /// Whether the source can be read again, so that another upload can continue this one.
    let canContinue: Bool

    private var commit: CommitWatch { CommitWatch(client: client, upload: upload, meter: meter) }

    /// - Returns: The root as it is found here, and what the service says of it.
    /// - Throws: What trying again would not change; and what happened last, when nothing got through for
    ///   too long.
    mutating func run() async throws -> (root: ImportedEntry, answer: AddedOutput) {
        var retries = retries
        // Found once everything has been read.
        var root: ImportedEntry?
        // Where the request before has begun, and whether it was answered with success.
        var former: UInt64?
        var (wasTaken, wasStranded) = (false, false)
        // A commit that has to be repeated counts as a failure.
        var hasAwaitedCommit = false
        var wait = CoordinatorWait(patience: retries.patience, canContinue: canContinue)
        while true {
            var isSending = false
            let limit = sizeLimit.byteCount
            if limit != nil, !(body is StreamBody) { body = StreamBody(body) }
            do {
                switch try await client.position(of: upload) {
                case .complete(let stored):
                    // The answer was lost. What is here may still have to be imported.
                    if root == nil, let end = body.byteCount { try await body.begin(at: end) }
                    if root == nil { root = try await body.finish() }
                    if let root { return (root, AddedOutput(name: "", cid: stored)) }
                case .stranded(let status):
                    if canContinue, !exchange(&wasStranded, with: true) { retries.resetDelay() }
                    throw try wait.check(status)
                case .open(let offset):
                    try check(offset, isBehind: wasTaken ? former : nil)
                    if former.map({ offset > $0 }) ?? true { retries.noteProgress() }
                    (former, wasTaken) = (offset, false)
                    meter.storedByteCount = Int(offset)
                    if root == nil {
                        try await body.begin(at: offset)
                        if offset == body.byteCount { root = try await body.finish() }
                    }
                    if let root {
                        // Unstructured because it exists only with a progress bar.
                        let watching = isWatched ? Task { [commit] in await commit.show() } : nil
                        defer { watching?.cancel() }
                        let answer = try await client.complete(
                            upload, at: offset, root: root.cid)
                        return (root, answer)
                    }
                    isSending = true
                    wasTaken = try await send(from: offset, atMost: limit)
                }
            } catch let error as ClientError where error.errorCode == .shardUnreadable {
                // Its successor inherits the readable shards, and gets the others again.
                throw error
            } catch let error as ClientError {
                wasTaken = false
                if root != nil, error.isPassing,
                    try await commit.awaitEnd(timeout: retries.patience),
                    !exchange(&hasAwaitedCommit, with: true)
                {
                    continue
                }
                // A request that failed after hours may have brought much.
                if isSending, let former, error.isPassing {
                    await lookForProgress(since: former, &retries)
                }
                try await retries.wait(after: error)
            }
        }
    }

    /// - Parameter former: What it must be behind.
    private func check(_ offset: UInt64, isBehind former: UInt64?) throws(ClientError) {
        guard offset <= body.byteCount ?? UInt64(Int.max) else {
            throw .notUnderstood(
                address: client.address, what: "upload offset \(offset) exceeds the upload length")
        }
        guard former.map({ $0 < offset }) ?? true else {
            throw .connectionLost(
                address: client.address, reason: "the upload did not advance beyond byte \(offset)"
            )
        }
    }

    private func lookForProgress(since offset: UInt64, _ retries: inout Retries) async {
        // What goes wrong here as well goes wrong again, when it is tried next.
        guard let position = try? await client.position(of: upload) else { return }
        if case .open(let now) = position, now <= offset { return }
        retries.noteProgress()
    }

    /// - Returns: `false` when a proxy rejected the request and a smaller one should follow.
    private func send(from offset: UInt64, atMost limit: UInt64?) async throws -> Bool {
        var byteCount = body.byteCount.map { $0 - offset }
        if let limit, let buffered = body as? StreamBody {
            byteCount = try await buffered.limitRequest(to: limit)
        }
        // Unstructured because it exists only with a progress bar; it ends with this request.
        let watching = isWatched ? Task { await watch() } : nil
        defer { watching?.cancel() }
        do {
            try await client.append(
                to: upload, at: offset, byteCount: byteCount,
                // A new one each time: it may have a piece left that is not wanted any more.
                body: MeteredBody(Throttle.body(body, pace), at: offset, meter))
        } catch ClientError.bodyTooLarge where sizeLimit.lower(below: byteCount) {
            return false
        }
        if let limit { sizeLimit.reportAccepted(limit) }
        return true
    }

    private func watch() async {
        // Sleeping fails only on cancellation, and a missed update follows a second later.
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            guard let status = try? await client.upload(upload) else { continue }
            if let offset = status.offset { meter.storedByteCount = Int(offset) }
            meter.shardCount = status.shardsSealed
        }
    }
}
