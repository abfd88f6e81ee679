import FileImport
import IngestAPI
import Multiformats

/// Copies one root to another service as a resumable upload.
struct RootCopy {
    let root: CID
    let source: ServiceClient
    let parameters: AddParameters
    /// The redundancy, compression and shard size that the user has given.
    let storage: AddParameters
    /// Of the destination.
    let context: UploadContext

    private struct OpenUpload {
        let id: String
        let base: BaseBlocks?
        let offset: UInt64
        /// Blocks that have been read from the source already.
        let nodes: [CID: [UInt8]]
    }

    /// An upload for another version of the same root must not be resumed.
    private var identity: [String] {
        let version = parameters.pin.version.number.map { [parameters.pin.name, "\($0)"] }
        return ["mirror", context.client.addressList, "\(root)"] + (version ?? [])
    }

    /// - Returns: The bytes that this process sent.
    func run() async throws -> Int {
        try await context.adoptSavedUpload(identity)
        let (state, meter) = (try SavedUploads(identity), ProgressMeter())
        var restartCount = 0
        while true {
            do {
                // A lookup can find a dead node whose children are gone, which the list omits.
                try await transfer(open(state, listsBase: restartCount > 0), state, meter)
                try state.remove()
                return meter.transferredByteCount
            } catch {
                try await handle(error, state, restartCount: &restartCount)
            }
        }
    }

    /// Carries out what `UploadStep` decides, and returns if another attempt follows.
    private func handle(_ error: any Error, _ state: SavedUploads, restartCount: inout Int)
        async throws
    {
        let saved = try state.loadMirror()
        let isSourceGone = (error as? MirrorSourceError)?.cause.endsUpload == true
        // A block that fails its verification comes from the source, where repair may restore it.
        let failure: FailureKind =
            isSourceGone
            ? .sourceInvalid
            : error is ClientError || error is UploadStranded ? FailureKind(error) : .interrupted
        // A saved key may have opened an upload whose ID was lost with the response.
        let situation = UploadSituation(
            source: .mirror, upload: saved == nil ? .notOpened : .open, isSaved: true,
            hasDefaultBase: true, mayRetry: restartCount < 2)
        let step = UploadStep.next(after: failure, in: situation)
        if step.aborts { try await abort(saved) }
        switch step {
        case .continueUpload, .continueWithOneStream, .releaseUnusedShards:
            if let saved, let id = saved.upload {
                return try await saveSuccessor(of: id, saved, in: state)
            }
            restartCount += 1
        case .startOver, .abortAndStartOver:
            restartCount += 1
            context.notify(
                "\(root): starting over: \((error as? ClientError)?.cause ?? "\(error)")")
            try state.clear()
        case .leaveOpen:
            throw saved?.upload.map { UploadInterruption.stillOpen(upload: $0, cause: error) }
                ?? error
        case .abortAndFail, .fail:
            try state.remove()
            throw error
        }
    }

    /// The blocks are sent again, and those in the upload's sealed shards are not stored twice.
    private func saveSuccessor(
        of upload: String, _ saved: SavedUpload.Mirror, in state: SavedUploads
    )
        async throws
    {
        let previous = try await context.predecessor(upload, listsBlocks: false)
        let base = saved.base.flatMap {
            state.loadBlocks(of: $0, scratch: context.workshop.scratch)
        }
        let successor = SavedUpload.Mirror(
            seed: Self.makeSeed(), fingerprints: fingerprints, base: saved.base,
            predecessor: previous?.upload)
        try state.clear()
        try state.save(.mirror(successor), base: base)
    }

    /// Removes what an earlier process left for a root that needs no copy any more.
    func discardEarlierAttempt() async throws {
        guard SavedUploads.exists(identity) else { return }
        let state = try SavedUploads(identity)
        try await dropOutdated(state.loadMirror())
        try state.remove()
    }

    private func dropOutdated(_ saved: SavedUpload.Mirror?) async throws {
        let situation = UploadSituation(source: .mirror, upload: .open)
        if UploadStep.next(after: .outdated, in: situation).aborts { try await abort(saved) }
    }

    private func abort(_ saved: SavedUpload.Mirror?) async throws {
        guard let id = saved?.upload else { return }
        do {
            if try await context.client.upload(id).state != .committed {
                try await context.client.abortUpload(id)
            }
        } catch let error as ClientError where error.endsUpload {
            // It has already been aborted or has expired.
        }
    }

    private func open(_ state: SavedUploads, listsBase: Bool) async throws -> OpenUpload {
        var comparison = listsBase ? nil : BaseComparison(from: source, to: context)
        var (saved, base) = try await prepare(state, comparing: &comparison)
        var retries = context.retries
        let id: String
        if let known = saved.upload {
            id = known
        } else {
            var parameters = parameters
            parameters.base = base?.root.description
            let key = saved.seed.map { "\($0)" }.joined(separator: "-")
            id = try await retries.run {
                try await context.client.openUpload(
                    parameters, .car, contentType: nil, byteCount: nil, lease: nil, key: key,
                    continuing: saved.predecessor)
            }
            saved.upload = id
            try state.save(.mirror(saved))
            try state.saveOrigin(of: id, identity, context.client)
        }
        var wait = CoordinatorWait(patience: retries.patience, canContinue: true)
        let position = try await retries.run {
            let position = try await context.client.position(of: id)
            if case .stranded(let status) = position { throw try wait.check(status) }
            return position
        }
        guard case .open(let offset) = position else {
            throw ClientError.refused(
                ErrorDocument(.uploadGone, "an earlier copy is no longer current"))
        }
        if offset > 0 { context.notify("resuming upload \(id) from byte \(offset)") }
        return OpenUpload(
            id: id, base: base, offset: offset, nodes: comparison?.nodes ?? [:])
    }

    /// The idempotency key is saved before the upload is opened, so a kill leaves no orphan.
    private func prepare(_ state: SavedUploads, comparing comparison: inout BaseComparison?)
        async throws -> (SavedUpload.Mirror, BaseBlocks?)
    {
        if let saved = try state.loadMirror() {
            let base = saved.base.flatMap {
                state.loadBlocks(of: $0, scratch: context.workshop.scratch)
            }
            // The same key with other parameters would be rejected.
            let isSame = saved.fingerprints.first == fingerprints[0]
            // Other options for the storage replace an upload, which may have been refused for its size.
            let isUsable =
                isSame
                || saved.upload != nil
                    && saved.fingerprints.dropFirst().allSatisfy { $0 == fingerprints[1] }
            if isUsable, saved.base == nil || base != nil { return (saved, base) }
            try await dropOutdated(saved)
        }
        try state.clear()
        var base: BaseBlocks?
        if let found = try await context.describeBase(name: parameters.pin.name) {
            if found.isComplete, comparison != nil {
                base = try await comparison?.blocks(of: found.root, in: root)
            } else {
                base = try await context.baseBlocks(found.root)
            }
        }
        let saved = SavedUpload.Mirror(
            seed: Self.makeSeed(), fingerprints: fingerprints,
            base: base.map { SavedUpload.Base($0) })
        try state.save(.mirror(saved), base: base)
        return (saved, base)
    }

    private static func makeSeed() -> [UInt64] {
        [.random(in: 0 ... .max), .random(in: 0 ... .max)]
    }

    /// Of all parameters, and of those for the storage.
    private var fingerprints: [UInt64] {
        [parameters, storage].map {
            QueryString.encode($0.queryItems).utf8.reduce(0) { $0 &* 257 &+ UInt64($1) }
        }
    }

    private func transfer(_ upload: OpenUpload, _ state: SavedUploads, _ meter: ProgressMeter)
        async throws
    {
        let body = try MirrorBody(
            root, from: source, base: upload.base, nodes: upload.nodes,
            log: SectionLog(path: state.sectionsPath),
            scratch: context.workshop.scratch)
        var transfer = ResumingTransfer(
            client: context.client, upload: upload.id, body: StreamBody(body, from: upload.offset),
            sizeLimit: context.sizeLimit, pace: context.pace, meter: meter,
            retries: context.retries,
            isWatched: false, canContinue: true)
        var (retries, reached) = (context.retries, 0)
        try await context.progress.showing(meter, totalByteCount: nil) {
            while true {
                do {
                    _ = try await transfer.run()
                    return
                } catch let error as MirrorSourceError where error.cause.errorCode != .internalError
                {
                    if meter.byteCount > reached { retries.noteProgress() }
                    reached = max(reached, meter.byteCount)
                    guard retries.isWorthwhile(after: error.cause, at: .now) else { throw error }
                    try await retries.wait(after: error.cause)
                }
            }
        }
    }
}

extension SavedUploads {
    fileprivate func loadMirror() throws -> SavedUpload.Mirror? {
        if case .mirror(let saved) = try load() { saved } else { nil }
    }
}
