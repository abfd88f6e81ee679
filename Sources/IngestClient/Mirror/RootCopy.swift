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
            } catch let stranded as UploadStranded {
                // The blocks are sent again, and those in its sealed shards are not stored twice.
                let previous = try await context.predecessor(stranded.upload, listsBlocks: false)
                guard var saved = try state.load() else { continue }
                let base = saved.base.flatMap {
                    state.loadBlocks(of: $0, scratch: context.workshop.scratch)
                }
                (saved.upload, saved.predecessor) = ("", previous?.upload)
                (saved.seed, saved.fingerprints) = (Self.makeSeed(), fingerprints)
                try state.clear()
                try state.save(saved, base: base)
            } catch let error as ClientError where error.endsUpload {
                let stale: [ErrorCode?] = [
                    .uploadGone, .uploadNotFound, .uploadComplete, .baseBlockMissing, .pinNotFound,
                ]
                restartCount += 1
                guard stale.contains(error.errorCode), restartCount <= 2 else {
                    try await discard(state)
                    throw error
                }
                context.notify("\(root): starting over: \(error.cause)")
                if let saved = try state.load(), saved.predecessor != nil { try await abort(saved) }
                try state.clear()
            } catch let error as MirrorSourceError where error.cause.endsUpload {
                try await discard(state)
                throw error
            } catch {
                guard let id = try state.load()?.upload, !id.isEmpty else { throw error }
                throw UploadInterruption.stillOpen(upload: id, cause: error)
            }
        }
    }

    /// Removes what an earlier process left for a root that needs no copy any more.
    func discardEarlierAttempt() async throws {
        if SavedUploads.exists(identity) { try await discard(SavedUploads(identity)) }
    }

    private func discard(_ state: SavedUploads) async throws {
        try await abort(state.load())
        try state.remove()
    }

    private func abort(_ saved: SavedUpload?) async throws {
        guard let id = saved?.upload, !id.isEmpty else { return }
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
        if saved.upload.isEmpty {
            var parameters = parameters
            parameters.base = base?.root.description
            let key = saved.seed.map { "\($0)" }.joined(separator: "-")
            saved.upload = try await retries.run {
                try await context.client.openUpload(
                    parameters, .car, contentType: nil, byteCount: nil, lease: nil, key: key,
                    continuing: saved.predecessor)
            }
            try state.save(saved, base: nil)
            try state.saveOrigin(of: saved.upload, identity, context.client)
        }
        var wait = CoordinatorWait(patience: retries.patience, canContinue: true)
        let position = try await retries.run {
            let position = try await context.client.position(of: saved.upload)
            if case .stranded(let status) = position { throw try wait.check(status) }
            return position
        }
        guard case .open(let offset) = position else {
            throw ClientError.refused(
                ErrorDocument(.uploadGone, "an earlier copy is no longer current"))
        }
        if offset > 0 { context.notify("resuming upload \(saved.upload) from byte \(offset)") }
        return OpenUpload(
            id: saved.upload, base: base, offset: offset, nodes: comparison?.nodes ?? [:])
    }

    /// The idempotency key is saved before the upload is opened, so a kill leaves no orphan.
    private func prepare(_ state: SavedUploads, comparing comparison: inout BaseComparison?)
        async throws -> (SavedUpload, BaseBlocks?)
    {
        if let saved = try state.load() {
            let base = saved.base.flatMap {
                state.loadBlocks(of: $0, scratch: context.workshop.scratch)
            }
            // The same key with other parameters would be rejected.
            let isSame = saved.fingerprints.first == fingerprints[0]
            // Other options for the storage replace an upload, which may have been refused for its size.
            let isUsable =
                isSame
                || !saved.upload.isEmpty
                    && saved.fingerprints.dropFirst().allSatisfy { $0 == fingerprints[1] }
            if isUsable, saved.base == nil || base != nil { return (saved, base) }
            try await abort(saved)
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
        let saved = SavedUpload(
            upload: "", seed: Self.makeSeed(),
            bodyByteCount: 0, fingerprints: fingerprints,
            base: base.map { .init(root: "\($0.root)", isComplete: $0.isComplete) })
        try state.save(saved, base: base)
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
