import FileImport
import Importer
import IngestAPI
import Multiformats

/// Sends one body, which is the plan's CAR or else the whole source, and commits it.
extension SourceUpload {
    /// The lease of an upload that no rerun could find. Its input may pause for a long time.
    private static let unsavedLease = Duration.seconds(86_400)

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

    func sendOnce(_ manifest: SourceManifest?) async throws -> Outcome {
        try await inOneRequest(makeWork(manifest, isForm: true), isRepeatable: false)
    }

    func sendSmall(_ manifest: SourceManifest) async throws -> Outcome {
        try await sendSmall(makeWork(manifest, isForm: true), manifest)
    }

    /// - Parameter saved: The open upload to resume.
    func sendResumably(_ manifest: SourceManifest, resuming saved: SavedUpload.Body? = nil)
        async throws -> Outcome
    {
        try current.lockState()
        return try await inPieces(
            makeWork(manifest, isForm: !isArchive, seed: saved?.seed), resuming: saved?.upload,
            fingerprints: manifest.fingerprints)
    }

    func makeManifest() throws -> SourceManifest? {
        guard let plan else {
            return try input.makeManifest(MultipartWriter(seed: (0, 0)), report: context.notify)
        }
        return SourceManifest(
            bodyByteCount: plan.bodyByteCount, fingerprints: plan.fingerprints)
    }

    func sendBuffered() async throws -> Outcome {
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

    private func inPieces(_ work: Work, resuming upload: String? = nil, fingerprints: [UInt64] = [])
        async throws -> Outcome
    {
        var retries = context.retries
        do {
            let result = try await context.progress.showing(
                work.meter, totalByteCount: work.body.byteCount.map { Int($0) }
            ) {
                let id =
                    if let upload { upload } else { try await open(work, fingerprints, &retries) }
                retries.noteProgress()
                var transfer = ResumingTransfer(
                    client: client, upload: id, body: work.body, sizeLimit: context.sizeLimit,
                    pace: context.pace, meter: work.meter, retries: retries,
                    isWatched: context.progress.isShown, canContinue: input.stream == nil)
                var (root, answer) = try await transfer.run()
                let lacksEdit = parameters.target != nil && answer.edit?.entry == nil
                let isResponseLost = answer.size == nil && answer.dataset == nil
                if lacksEdit || isResponseLost && !parameters.pin.name.isEmpty {
                    try await recover(&answer, of: id, entry: root.cid)
                }
                current.forget()
                return try stored(root, answer, work)
            }
            try work.log.closeBefore(result.root)
            return result
        } catch {
            await work.body.abandon()
            throw error
        }
    }

    /// Opens the upload of a body, and saves it for a rerun.
    private func open(_ work: Work, _ fingerprints: [UInt64], _ retries: inout Retries) async throws
        -> String
    {
        let format: UploadParameters.Format =
            isArchive ? .car : input.archive == nil ? .multipart : .tar
        let id = try await open(
            format, contentType: format == .multipart ? work.contentType : nil,
            byteCount: work.body.byteCount, key: work.key, &retries)
        current.adopt(id, hasOtherWriters: predecessor != nil, renewsLease: false)
        guard let byteCount = work.body.byteCount else { return id }
        let saved = SavedUpload.Body(
            upload: id, seed: work.seed, byteCount: byteCount, fingerprints: fingerprints,
            base: plan.map { SavedUpload.Base($0.base) },
            predecessor: predecessor?.upload)
        try current.save(.body(saved), base: plan?.base, inherited: predecessor?.blocks)
        return id
    }

    /// - Returns: The upload's ID.
    func open(
        _ format: UploadParameters.Format, contentType: String? = nil, byteCount: UInt64?,
        blockCount: Int? = nil, key: String, _ retries: inout Retries
    ) async throws -> String {
        let lease = current.state == nil ? Self.unsavedLease : nil
        var parameters = parameters
        parameters.terms.areNew = predecessor?.passesOnTerms == false
        let opening = { @Sendable [client, parameters, predecessor, notify = context.notify] in
            try await client.openUpload(
                parameters, format, contentType: contentType, byteCount: byteCount, lease: lease,
                key: key, continuing: predecessor?.upload, blockCount: blockCount,
                warn: { notify("warning: \($0)") })
        }
        // The service reads the index of each inherited shard first.
        let usual = retries.patience
        retries.patience += .milliseconds(20) * (predecessor?.shardCount ?? 0)
        defer { retries.patience = usual }
        return try await retries.run { try await Self.finishing(opening) }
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
        let log = EntryLog(cache: try makeCacheWriter(manifest), context.onEntry)
        // The plan has passed over the rest of the source.
        let planned = plan.map {
            ($0.totals.contentByteCount ?? 0) - Int(clamping: $0.bodyByteCount)
        }
        let meter = ProgressMeter(precedingByteCount: max(0, planned ?? 0))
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
        outcome.sentByteCount = history.streamedByteCount + work.meter.transferredByteCount
        if let plan {
            outcome.totals = plan.totals
        } else if !isArchive {
            outcome.totals.fileCount = work.log.fileCount
            outcome.totals.contentByteCount = Int(clamping: work.log.contentByteCount)
        }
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
}
