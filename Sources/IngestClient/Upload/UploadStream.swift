import FileImport
import IngestAPI
import Multiformats

/// Sends a CAR to one resumable upload, unit by unit, and repeats what a failure has lost.
///
/// A stream of a group has only leaves, and ends with `seal`. The last upload ends with `commit`.
///
/// `@unchecked Sendable`: one task at a time uses it.
final class UploadStream: @unchecked Sendable {
    private enum Upload {
        /// The first unit opens it.
        case joining(leader: String, AddParameters, key: String)
        case open(id: String)
    }

    private let context: UploadContext
    private let client: ServiceClient
    private let roots: [CID]
    private let canContinue: Bool
    private var upload: Upload
    /// `nil` after a failure, until the service has reported it.
    private var offset: UInt64? = 0
    private var retries: Retries
    private var wait: CoordinatorWait

    /// A stream of a group.
    ///
    /// - Parameter canContinue: Whether its leaves can be read again if it loses its coordinator.
    convenience init(
        _ context: UploadContext, client: ServiceClient, joining leader: String,
        _ parameters: AddParameters, canContinue: Bool
    ) {
        let key = UploadContext.makeIdempotencyKey()
        self.init(
            context, client, .joining(leader: leader, parameters, key: key),
            roots: [.placeholder], canContinue: canContinue)
    }

    /// A stream that an earlier attempt has opened. It can only be sealed.
    convenience init(_ context: UploadContext, sealing id: String) {
        self.init(context, context.client, .open(id: id), roots: [], canContinue: true)
        offset = nil
    }

    /// The last upload, which has just been opened.
    convenience init(_ context: UploadContext, committing id: String, roots: [CID]) {
        self.init(context, context.client, .open(id: id), roots: roots, canContinue: true)
    }

    private init(
        _ context: UploadContext, _ client: ServiceClient, _ upload: Upload, roots: [CID],
        canContinue: Bool
    ) {
        self.context = context
        self.client = client
        self.upload = upload
        self.roots = roots
        self.canContinue = canContinue
        retries = context.retries
        wait = CoordinatorWait(patience: retries.patience, canContinue: canContinue)
    }

    /// Returns once the service has acknowledged the unit.
    ///
    /// - Parameter mayRetire: Asked if the service is too busy to take the unit.
    /// - Returns: `false` if another stream has to send the unit instead.
    /// - Throws: `UploadStranded` if the stream has lost its coordinator.
    func send(_ unit: StreamUnit, _ progress: UnitProgress, mayRetire: () -> Bool) async throws
        -> Bool
    {
        guard let start = offset else {
            preconditionFailure("a failed stream gets no further unit")
        }
        let header = start == 0 ? [TransferBuffer(copying: CARHeader(roots: roots).encoded)] : []
        let pieces = header + unit.pieces
        let end = start + UInt64(pieces.reduce(0) { $0 + $1.byteCount })
        var acknowledged = start
        while acknowledged < end {
            do {
                let id = try await open()
                if offset == nil {
                    offset = try await self.offset(at: client.position(of: id), within: start...end)
                } else {
                    let range = Int(acknowledged - start)..<Int(end - start)
                    try await append(pieces, in: range, to: id, at: acknowledged, progress)
                }
                if let offset, offset > acknowledged { retries.noteProgress() }
                acknowledged = offset ?? acknowledged
            } catch let error as ClientError {
                if error.errorCode == .tooManyUploads, offset == start, mayRetire() { return false }
                if case .open(let id) = upload, offset.take() != nil, error.isPassing,
                    !retries.isWorthwhile(after: error, at: .now)
                {
                    await lookForProgress(of: id, beyond: acknowledged)
                }
                try await pause(after: error)
            }
        }
        progress.noteAcknowledged()
        return true
    }

    /// Ends a stream with the blocks that it has acknowledged.
    func seal() async throws {
        guard case .open(let id) = upload else { return }
        do {
            try await requestSeal(of: id)
        } catch  where [.uploadEnded, .coordinatorLost].contains(FailureKind(error)) {
            // A request whose response was lost may be what has ended the stream.
            let status = try await context.retrying { try await client.uploadIfKnown(id) }
            guard status?.error?.message == UploadStatus.sealedStreamReason else { throw error }
        }
    }

    /// Sends the sections, and has the service commit this root and no other.
    ///
    /// - Returns: Only the root if the response was lost.
    func commit(_ sections: SectionSpool, root: CID, meter: ProgressMeter) async throws
        -> AddedOutput
    {
        for number in 0..<sections.unitCount {
            let unit = try sections.unit(number)
            _ = try await UnitsInFlight.sampling(unit, client) {
                try await send(unit, $0, mayRetire: { false })
            }
        }
        guard case .open(let id) = upload, let end = offset else {
            preconditionFailure("the last unit has been acknowledged")
        }
        let watch = CommitWatch(client: client, upload: id, meter: meter)
        // Unstructured because it exists only with a progress bar.
        let watching = context.progress.isShown ? Task { await watch.show() } : nil
        defer { watching?.cancel() }
        // A commit that has to be repeated counts as a failure.
        var hasAwaitedCommit = false
        while true {
            do {
                return try await complete(id, at: end, root: root)
            } catch let error as ClientError {
                if error.isPassing, error.errorCode != .shardUnreadable,
                    try await watch.awaitEnd(timeout: retries.patience),
                    !exchange(&hasAwaitedCommit, with: true)
                {
                    continue
                }
                try await pause(after: error)
            }
        }
    }

    private func requestSeal(of id: String) async throws {
        while true {
            do {
                let end =
                    if let known = offset.take() { known } else {
                        try await offset(at: client.position(of: id), within: 0 ... .max)
                    }
                return try await client.sealStream(id, at: end)
            } catch let error as ClientError {
                try await pause(after: error)
            }
        }
    }

    private func complete(_ id: String, at end: UInt64, root: CID) async throws -> AddedOutput {
        if offset.take() == nil {
            let position = try await client.position(of: id)
            if case .complete(let stored) = position { return AddedOutput(name: "", cid: stored) }
            _ = try offset(at: position, within: end...end)
        }
        return try await client.complete(id, at: end, root: root)
    }

    private func open() async throws -> String {
        switch upload {
        case .open(let id): return id
        case .joining(let leader, let parameters, let key):
            let id = try await client.openUpload(
                parameters, key: key, joining: leader, isRepeatable: canContinue)
            upload = .open(id: id)
            retries.noteProgress()
            return id
        }
    }

    private func offset(at position: UploadPosition, within expected: ClosedRange<UInt64>) throws
        -> UInt64
    {
        switch position {
        case .open(let offset) where expected.contains(offset): return offset
        case .stranded(let status):
            if wait.isAboutToBegin { retries.resetDelay() }
            throw try wait.check(status)
        case .open, .complete:
            throw ClientError.notUnderstood(
                address: client.address, what: "an upload is not at an offset that was sent")
        }
    }

    /// Sends as much of the range as a proxy allows in one request.
    private func append(
        _ pieces: [TransferBuffer], in range: Range<Int>, to id: String, at start: UInt64,
        _ progress: UnitProgress
    ) async throws {
        let limit = context.sizeLimit.byteCount
        let part = range.prefix(limit.map { Int($0) } ?? range.count)
        let body = Throttle.body(UnitBody(pieces, in: part, progress: progress), context.pace)
        do {
            try await client.append(to: id, at: start, byteCount: UInt64(part.count), body: body)
        } catch ClientError.bodyTooLarge where context.sizeLimit.lower(below: UInt64(part.count)) {
            offset = nil
            return
        }
        offset = start + UInt64(part.count)
        if let limit { context.sizeLimit.reportAccepted(limit) }
    }

    /// On a slow link, the request that has failed may have stored much.
    private func lookForProgress(of id: String, beyond acknowledged: UInt64) async {
        // The first failure is the one to report.
        guard case .open(let offset)? = try? await client.position(of: id), offset > acknowledged
        else { return }
        retries.noteProgress()
    }

    private func pause(after error: ClientError) async throws {
        // Another upload inherits the readable shards, and gets the blocks of the others again.
        guard error.errorCode != .shardUnreadable else { throw error }
        try await retries.wait(after: error)
    }
}
