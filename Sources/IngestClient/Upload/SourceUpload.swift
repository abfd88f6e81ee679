import FileImport
import Importer
import IngestAPI
import Multiformats
import PosixIO
import Unpacking

/// Adds one source through a service: files and directories, a CAR file, or standard input.
///
/// What is long goes as an upload that is gone on with after any failure; by another process, too, where
/// it can be read again. What is short goes as one request.
package struct SourceUpload: Sendable {
    /// Shorter forms are sent again as a whole sooner than two more requests are made.
    private static let resumableByteCount: UInt64 = 16 << 20
    /// What cannot be read again nobody goes on with when this process is killed. The input may be silent for a while.
    static let streamLease = Duration.seconds(86_400)

    package internal(set) var input: AddInput
    var parameters: AddParameters
    /// Where an open upload of this source may be remembered: what makes it the same.
    let identity: [String]
    var context: UploadContext
    /// Set when only the blocks that a base lacks are sent.
    var plan: VersionPlan?
    /// The resume state, if an earlier process left one.
    var lockedState: SavedUploads?
    /// Set when this upload continues with the sealed shards of another.
    var predecessor: Predecessor?
    /// The files that have changed since the upload began.
    var live = LiveFiles(keepsGoing: false)
    let report = EntryReport()
    let leases = LeaseKeeper()

    package init(
        _ input: AddInput, _ parameters: AddParameters, identity: [String],
        in context: UploadContext
    ) {
        self.input = input
        self.parameters = parameters
        self.identity = identity
        self.context = context
    }

    var client: ServiceClient { context.client }
    var isArchive: Bool { parameters.format == .car }
    /// A repeated request would conflict with its own version, so even a short source is sent as a
    /// resumable upload, whose result the service remembers.
    private var isConditional: Bool { parameters.pin.version.expectedVersion != nil }

    package struct Outcome: Sendable {
        package var root: ImportedEntry
        package let omissions: [WalkOmissions]
        /// `nil` without a base.
        package var version: VersionSummary?
        /// The further roots of a CAR, which are pinned too.
        package var otherRoots: [CID] = []
        /// `nil` without a name, and before cluster version 3.
        package var dataset: AddedVersion?
        /// Set for an upload with a target.
        package var edit: EditDocument?
        package var compression: CompressedSizes?
    }

    /// What one upload is made with.
    private struct Work {
        /// Of the form.
        let seed: [UInt64]
        let contentType: String
        var body: any SourceBody
        let meter: ProgressMeter
        let log: EntryLog

        /// Makes the service recognize a repeated request.
        var key: String { "\(seed[0])-\(seed[1])" }
    }

    /// Sends `plan`, or else the whole source.
    func send() async throws -> Outcome {
        let manifest = try makeManifest()
        guard context.isResumable else {
            return try await inOneRequest(
                try makeWork(manifest, isForm: true), isRepeatable: false)
        }
        guard let manifest else { return try await stream() }
        // The next process must recognize a conditional upload too, unless it can by its batch.
        let needsState = isConditional && parameters.pin.version.batch == nil
        guard needsState || predecessor != nil || manifest.bodyByteCount >= Self.resumableByteCount
        else {
            forget(lockedState)
            return try await sendSmall(try makeWork(manifest, isForm: true), manifest)
        }
        let memory = try lockedState ?? remember()
        let known = predecessor == nil ? try await known(memory, manifest) : nil
        return try await inPieces(
            try makeWork(manifest, isForm: !isArchive, seed: known?.seed), known?.upload,
            memory, fingerprints: manifest.fingerprints)
    }

    /// Resumes the upload in `lockedState`; `nil` if that is not possible.
    func sendRemainder() async throws -> Outcome? {
        guard let manifest = try makeManifest(), let known = try await known(lockedState, manifest)
        else { return nil }
        return try await inPieces(
            try makeWork(manifest, isForm: !isArchive, seed: known.seed), known.upload, lockedState)
    }

    private func makeManifest() throws -> SourceManifest? {
        guard let plan else {
            return try input.makeManifest(MultipartWriter(seed: (0, 0)), report: context.notify)
        }
        return SourceManifest(
            bodyByteCount: plan.bodyByteCount, fingerprints: plan.fingerprints)
    }

    /// What cannot be read again is kept in memory until the service has it.
    private func stream() async throws -> Outcome {
        var work = try makeWork(nil, isForm: !isArchive)
        let body = StreamBody(work.body)
        work.body = body
        if isArchive { return try await inPieces(work) }
        do {
            try await context.progress.showing(work.meter, totalByteCount: nil) {
                try await body.readAhead(Self.resumableByteCount)
            }
        } catch {
            await body.abandon()
            throw error
        }
        guard let byteCount = body.byteCount else { return try await inPieces(work) }
        var upload = self
        if parameters.target != nil, byteCount < PutSource.comparedByteCount {
            upload.parameters.base = nil
        }
        return try await upload.sendSmall(work, nil)
    }

    /// Sends one request, or a resumable upload if that request is too large for a proxy.
    private func sendSmall(_ work: Work, _ manifest: SourceManifest?) async throws -> Outcome {
        let byteCount = work.body.byteCount ?? 0
        if !isConditional, byteCount <= context.sizeLimit.byteCount ?? UInt64.max {
            do {
                return try await inOneRequest(work, isRepeatable: true)
            } catch ClientError.bodyTooLarge {
                // If the limit cannot go lower, the resumable upload reports the same error.
                _ = context.sizeLimit.lower(below: byteCount)
            }
        }
        return try await inPieces(isArchive ? makeWork(manifest, isForm: false) : work)
    }

    /// - Parameters:
    ///   - upload: The upload to go on with, if it is open.
    ///   - memory: Where it is remembered for the next process.
    private func inPieces(
        _ work: Work, _ upload: String? = nil, _ memory: SavedUploads? = nil,
        fingerprints: [UInt64] = []
    ) async throws -> Outcome {
        let (body, meter, byteCount) = (work.body, work.meter, work.body.byteCount)
        var (upload, memory) = (upload, memory)
        var retries = context.retries
        do {
            let result = try await context.progress.showing(
                meter, totalByteCount: byteCount.map { Int($0) }
            ) {
                let id: String
                if let upload {
                    id = upload
                } else {
                    id = try await open(
                        work, lease: memory == nil ? Self.streamLease : nil, &retries)
                    upload = id
                    if let byteCount, let saved = memory {
                        do {
                            try saved.save(
                                SavedUpload(
                                    upload: id, seed: work.seed, bodyByteCount: byteCount,
                                    fingerprints: fingerprints, batch: parameters.pin.version.batch,
                                    predecessor: predecessor?.upload),
                                base: plan?.base, inherited: predecessor?.blocks)
                            try saved.saveOrigin(of: id, identity, client)
                        } catch let error as IOError {
                            warnOfForgetting(error)
                            memory = nil
                        }
                    }
                }
                retries.noteProgress()
                var transfer = ResumingTransfer(
                    client: client, upload: id, body: body, sizeLimit: context.sizeLimit,
                    pace: context.pace,
                    meter: meter,
                    retries: retries, isWatched: context.progress.isShown,
                    canContinue: input.stream == nil)
                let (root, received) = try await transfer.run()
                var answer = received
                let lacksEdit = parameters.target != nil && answer.edit?.entry == nil
                if lacksEdit || isConditional && answer.dataset == nil {
                    try await recover(&answer, of: id, entry: root.cid)
                }
                forget(memory)
                let stored = try stored(root, answer, work)
                // There is nothing to go on with, whatever becomes of the output.
                upload = nil
                return stored
            }
            try work.log.closeBefore(result.root)
            return result
        } catch {
            await body.abandon()
            if let upload { throw await outcome(of: error, upload, memory) }
            // The saved state still leads to the predecessor.
            if predecessor == nil { forget(memory) }
            if let predecessor, (error as? ClientError)?.rulesOutRetry == true {
                await abort(predecessor.upload)
                forget(memory)
            }
            throw error
        }
    }

    /// - Returns: The upload's ID.
    private func open(_ work: Work, lease: Duration?, _ retries: inout Retries) async throws
        -> String
    {
        let format: UploadParameters.Format =
            isArchive ? .car : input.archive == nil ? .multipart : .tar
        return try await open(
            format, contentType: format == .multipart ? work.contentType : nil,
            byteCount: work.body.byteCount, lease: lease, key: work.key, &retries)
    }

    func open(
        _ format: UploadParameters.Format, contentType: String? = nil, byteCount: UInt64?,
        lease: Duration?, key: String, _ retries: inout Retries
    ) async throws -> String {
        let opening = { @Sendable [client, parameters, predecessor] in
            try await client.openUpload(
                parameters, format, contentType: contentType, byteCount: byteCount, lease: lease,
                key: key, continuing: predecessor?.upload)
        }
        // The service reads the index of each inherited shard first.
        let usual = retries.patience
        retries.patience += .milliseconds(20) * (predecessor?.shardCount ?? 0)
        defer { retries.patience = usual }
        do {
            return try await retries.run { try await Self.finishing(opening) }
        } catch let error as ClientError where error.hasEndedPredecessor {
            guard let predecessor else { throw error }
            throw UploadStranded(upload: predecessor.upload, cause: error)
        }
    }

    /// Lets a request come to its end although this task is cancelled, unless that takes long: nobody would know of an
    /// upload that is open then.
    private static func finishing<Result: Sendable>(
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let task = Task { try await body() }
        return try await withTaskCancellationHandler {
            try await task.value
        } onCancel: {
            Task {
                try await Task.sleep(for: .seconds(3))
                task.cancel()
            }
        }
    }

    /// - Parameter isRepeatable: The request is made again after a failure that passes.
    private func inOneRequest(_ work: Work, isRepeatable: Bool) async throws -> Outcome {
        var retries = context.retries
        let body = work.body
        do {
            let result = try await context.progress.showing(
                work.meter, totalByteCount: body.byteCount.map { Int($0) }
            ) {
                // An attempt whose response is lost may have been committed.
                let key = isRepeatable ? work.key : nil
                let send = {
                    try await client.add(
                        parameters, contentType: work.contentType, byteCount: body.byteCount,
                        key: key,
                        body: MeteredBody(Throttle.body(body, context.pace), at: 0, work.meter))
                }
                var answer =
                    if isRepeatable {
                        try await retries.run {
                            try await body.begin(at: 0)
                            return try await send()
                        }
                    } else {
                        try await send()
                    }
                let root = try await body.finish()
                // The response to a repeated put does not describe its entry again.
                if key != nil, answer.edit?.entry == nil { answer.edit?.entry = "\(root.cid)" }
                return try stored(root, answer, work)
            }
            try work.log.closeBefore(result.root)
            return result
        } catch {
            // The caller sends the same body again in smaller requests.
            if isRepeatable, case ClientError.bodyTooLarge = error { throw error }
            await body.abandon()
            guard error is CancellationError else { throw error }
            throw UploadInterruption.outcomeUnknown
        }
    }

    /// - Parameters:
    ///   - manifest: Of what can be read again.
    ///   - isForm: An archive is sent alone otherwise.
    private func makeWork(
        _ manifest: SourceManifest?, isForm: Bool, seed: [UInt64]? = nil
    ) throws -> Work {
        let seed = seed ?? [.random(in: 0...UInt64.max), .random(in: 0...UInt64.max)]
        let writer = MultipartWriter(seed: (high: seed[0], low: seed[1]))
        let (meter, log) = (
            ProgressMeter(), EntryLog(cache: try makeCacheWriter(manifest), context.onEntry)
        )
        let body: any SourceBody
        if let plan {
            body = try RecipeBody(input, plan, form: isForm ? writer : nil)
        } else if isArchive, input.trees.count > 1 || predecessor != nil {
            let content = try ArchivePart.joined(
                input.trees.map(\.argument), omitting: predecessor?.blocks?.contains,
                scratch: context.workshop.scratch)
            body = try RecipeBody(content, form: isForm ? writer : nil)
        } else if isArchive {
            body = try ArchiveBody(
                input, manifest, form: isForm ? writer : nil)
        } else {
            body = try UploadBody(
                byteCount: manifest?.bodyByteCount,
                pipeline: try context.workshop.makePipeline(
                    try parameters.importOptions(), sink: log), cache: log.cache
            ) { [input] in
                guard let archive = input.archive else {
                    return try FormReader(input, writer, manifest)
                }
                return try TarPieceReader(input, archive, manifest)
            }
        }
        let contentType = input.archive == nil ? writer.contentType : "application/x-tar"
        return Work(
            seed: seed, contentType: contentType, body: body, meter: meter, log: log)
    }

    /// Small sources are not worth a cache entry.
    private func makeCacheWriter(_ manifest: SourceManifest?) throws -> HashCacheWriter? {
        guard let manifest else { return nil }
        let isNamedTree = !parameters.pin.name.isEmpty && manifest.fingerprints.count > 1
        guard isNamedTree || manifest.bodyByteCount >= Self.resumableByteCount else { return nil }
        return try makeCache().map(HashCacheWriter.init)
    }

    /// - Throws: When the service has stored another root than was found here.
    private func stored(_ root: ImportedEntry, _ answer: AddedOutput, _ work: Work) throws
        -> Outcome
    {
        let text = (parameters.target == nil ? answer.cid : answer.edit?.entry) ?? "(none)"
        // A text that is no CID is a different root, whatever else is wrong with it.
        guard let found = try? CID(text), found.asV1 == root.cid.asV1 else {
            if parameters.target != nil {
                throw VerificationError.differentEntry(ours: root.cid, service: text)
            }
            throw VerificationError.differentRoot(ours: root.cid, service: text)
        }
        work.log.cache?.commit(root: root.cid, warn: context.notify)
        var outcome = Outcome(root: root, omissions: work.body.omissions, version: plan?.summary)
        if plan?.base.isNone == true { outcome.version = nil }
        outcome.dataset = answer.dataset
        outcome.edit = answer.edit
        outcome.compression = answer.compression
        if let warning = answer.warning { context.notify("warning: \(warning)") }
        guard plan == nil else { return outcome }
        outcome.otherRoots = try (answer.otherRoots ?? []).map { try CID($0) }
        if isArchive { outcome.root.cumulativeByteCount = answer.size ?? 0 }
        if let base = parameters.base, let stored = answer.storedBytes,
            let reused = answer.reusedBytes
        {
            outcome.version = VersionSummary(
                base: try CID(base), files: nil, sentByteCount: UInt64(work.meter.byteCount),
                storedByteCount: stored, reusedByteCount: reused)
        }
        return outcome
    }

    // MARK: - Uploads of processes before this one

    func remember() throws -> SavedUploads? {
        do {
            return try SavedUploads(identity)
        } catch let error as IOError {
            warnOfForgetting(error)
            return nil
        }
    }

    func warnOfForgetting(_ error: IOError) {
        context.notify("cannot save the resume state, so a rerun would start over: \(error)")
    }

    func forget(_ memory: SavedUploads?) {
        do {
            try memory?.remove()
        } catch {
            // What matters has been said, or is about to be.
            context.notify("cannot remove the resume state: \(error)")
        }
    }

    /// The upload that is to be gone on with, if there is one.
    private func known(
        _ memory: SavedUploads?, _ manifest: SourceManifest
    ) async throws -> SavedUpload? {
        guard let memory, let saved = try memory.load(), saved.seed.count == 2 else { return nil }
        let old = SourceManifest(
            bodyByteCount: saved.bodyByteCount, fingerprints: saved.fingerprints)
        let change: String? =
            if plan == nil {
                try input.firstChange(since: old, now: manifest)?.what
            } else {
                old.fingerprints == manifest.fingerprints ? nil : "its new blocks differ"
            }
        if let change {
            if await keepsShardsAfterChange(), try await context.isOpen(saved.upload) {
                context.notify("the source changed: \(change)")
                throw UploadStranded(upload: saved.upload)
            }
            context.notify(
                "aborting upload \(saved.upload) and starting over because the source changed: "
                    + change)
            await abort(saved.upload)
            return nil
        }
        do {
            var retries = context.retries
            switch try await retries.run({ try await client.position(of: saved.upload) }) {
            case .complete(let root):
                guard try await retries.run({ try await isStored(root, by: saved.upload) }) else {
                    context.notify(
                        "starting over because the result of upload \(saved.upload) has been "
                            + "removed or replaced")
                    return nil
                }
                context.notify("upload \(saved.upload) is complete")
            case .stranded: break
            case .open(let offset):
                context.notify(
                    "resuming upload \(saved.upload) from byte \(offset) of "
                        + "\(saved.bodyByteCount)")
            }
            return saved
        } catch ClientError.refused(let document)
            where document.status == 404 || document.status == 410
        {
            context.notify(
                "starting over because the previous upload no longer exists: \(document.message)"
            )
            return nil
        }
    }

    /// Whether another upload continues with the sealed shards when the source has changed.
    private func keepsShardsAfterChange() async -> Bool {
        if predecessor != nil { return true }
        guard isPlannable else { return false }
        // While the service cannot be asked, keeping the upload loses nothing.
        return (try? await context.supportsStreams()) ?? true
    }

    /// What to tell of a failure, and what becomes of the upload.
    private func outcome(
        of error: any Error, _ upload: String, _ memory: SavedUploads?
    ) async -> any Error {
        let isChanged = error is FileChanged || error is SourceChanged
        if predecessor != nil && Self.needsNewPlan(after: error) {
            return UploadStranded(upload: upload, cause: error)
        }
        if isChanged, await keepsShardsAfterChange() {
            return UploadStranded(upload: upload, cause: error)
        }
        let isOver: Bool
        switch error {
        case is UploadStranded: return error
        case is SourceChanged, is FileChanged, is FileOfUnknownSize, is CARError, is UnpackError,
            ImportError.pathConflict, ImportError.hardLinkWithoutFile:
            await abort(upload)
            isOver = true
        case is VerificationError: isOver = true
        case let error as ClientError: isOver = error.endsUpload
        default: isOver = false
        }
        if isOver {
            forget(memory)
            return error
        }
        return await leaveOpen(upload, after: error, memory)
    }

    /// Keeps an upload for a rerun, if that could find it.
    func leaveOpen(_ upload: String, after error: any Error, _ memory: SavedUploads?) async
        -> any Error
    {
        guard memory != nil else {
            await abort(upload)
            return error
        }
        if [.quotaExceeded, .noSpace].contains((error as? ClientError)?.errorCode) {
            noteRefusal(of: upload)
        }
        return UploadInterruption.stillOpen(upload: upload, cause: error)
    }

    /// Nobody can send its rest any more. A service that cannot be told gives it up by itself, later.
    func abort(_ upload: String) async {
        // Not cancelled with what is cancelled here.
        await Task { [client] in try? await client.abortUpload(upload) }.value
    }
}
