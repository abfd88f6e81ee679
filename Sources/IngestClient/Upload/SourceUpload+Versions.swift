import FileImport
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import PosixIO

/// Uploads relative to a base.
extension SourceUpload {
    /// How often an upload starts over because its source has changed.
    private static let restartLimit = 5

    /// Uploads the source and reports all entries except the root.
    package func run() async throws -> Outcome {
        input.createClientDirectories()
        try await replaceRefusedUpload()
        var upload = self
        try await context.adoptSavedUpload(identity)
        try upload.lockSavedState()
        defer { leases.stop() }
        let onEntry: EntryLog.Handler = { [report, onEntry = context.onEntry] in
            if report.admit() { try onEntry($0) }
        }
        var isRetry = false
        upload.live = input.live ?? LiveFiles(keepsGoing: false)
        var restartCount = 0
        while true {
            upload.context.onEntry = onEntry
            let failure: any Error
            do {
                let outcome = try await upload.attempt(listsBase: isRetry)
                removeJournal()
                return outcome
            } catch {
                failure = error
            }
            let stranded = failure as? UploadStranded
            let cause = stranded?.cause ?? failure
            let isChanged = cause is FileChanged || cause is SourceChanged
            report.beginWalk(isChanged: isChanged)
            if let error = cause as? ClientError, upload.canReplan(after: error),
                restartCount < Self.restartLimit
            {
                let step =
                    upload.predecessor == nil
                    ? "starting over because the base changed" : "listing the stored blocks again"
                context.notify("\(step): \(error.cause)")
                // A continued upload may have lost one of its inherited shards instead.
                if isRetry, upload.predecessor == nil { upload.context.base = .disabled }
                isRetry = true
                if upload.predecessor != nil { restartCount += 1 }
            } else if isChanged, isPlannable, context.isResumable, restartCount < Self.restartLimit
            {
                let change = cause as? FileChanged
                let what = change.map { "\($0.path) changed" } ?? (cause as? SourceChanged)?.what
                let verb = stranded == nil ? "starting over" : "reading the source again"
                context.notify("\(verb) because the source changed: \(what ?? "")")
                if let change { upload.live.noteChange(change) }
                restartCount += 1
                upload.input.live = upload.live
            } else if stranded != nil, !isChanged, restartCount < Self.restartLimit {
                if stranded?.cause != nil { restartCount += 1 }
                if let error = cause as? ClientError, error.errorCode == .shardUnreadable {
                    context.notify(
                        "disks have failed during the upload; sending their shards again")
                }
            } else {
                let open = stranded?.upload ?? upload.predecessor?.upload
                guard let open, !(cause is UploadInterruption), !(cause is VerificationError),
                    stranded != nil || (cause as? ClientError)?.endsUpload != true
                else { throw cause }
                throw UploadInterruption.stillOpen(upload: open, cause: cause)
            }
            upload.lockedState = nil
            if let open = stranded?.upload ?? upload.predecessor?.upload {
                try await upload.prepareToContinue(open)
            }
        }
    }

    /// Whether the blocks to send must be selected again, because the source or the store changed.
    static func needsNewPlan(after error: any Error) -> Bool {
        error is FileChanged || error is SourceChanged
            || (error as? ClientError)?.errorCode == .baseBlockMissing
    }

    private mutating func lockSavedState() throws {
        guard context.isResumable, input.stream == nil, SavedUploads.exists(identity) else {
            return
        }
        lockedState = try remember()
    }

    /// If the upload has ended instead, the next attempt learns how from the saved state.
    private mutating func prepareToContinue(_ upload: String) async throws {
        try lockSavedState()
        try await findPredecessor(upload, isRerun: false)
    }

    mutating func findPredecessor(_ upload: String, isRerun: Bool) async throws {
        do {
            predecessor = try await context.predecessor(
                upload, listsBlocks: omitsStoredLeaves, isRerun: isRerun)
        } catch {
            throw UploadInterruption.stillOpen(upload: upload, cause: error)
        }
        if let predecessor { leases.keep(predecessor.upload, client) }
    }

    /// Hashes the source against its base without uploading it or changing the cache.
    ///
    /// - Parameter newBlocks: Receives the blocks that would be stored.
    /// - Returns: `nil` if there is no base.
    package func preview(newBlocks: any BlockSink) async throws -> VersionPlan? {
        guard let root = try await context.resolveBase(name: parameters.pin.name),
            let base = try await context.baseBlocks(root)
        else {
            return nil
        }
        return try await makePlan(base, cache: makeCache(), newBlocks: newBlocks)
    }

    /// Other sources are sent whole, and the service discards what the base has.
    var isPlannable: Bool {
        // Directories of the same name are merged, so a path would not identify its source.
        !isArchive && input.archive == nil && input.stream == nil
            && Set(input.trees.map(\.name)).count == input.trees.count
    }

    /// Any other source is sent again, and the service does not store it twice.
    private var omitsStoredLeaves: Bool { isPlannable || isArchive }

    private func canReplan(after error: ClientError) -> Bool {
        guard isPlannable, context.isResumable, context.base != .disabled else { return false }
        // Only a default base may be replaced by another one.
        return error.errorCode == .baseBlockMissing
            || error.errorCode == .pinNotFound && context.base == .newestVersion
    }

    /// Changes `context.onEntry` once the entries have been reported.
    ///
    /// - Parameter listsBase: Downloads the list of the base's blocks. Unlike a lookup, it never
    ///   includes a dead node whose children are gone.
    private mutating func attempt(listsBase: Bool) async throws -> Outcome {
        if predecessor == nil, let saved = try lockedState?.load() {
            leases.keep(saved.upload, client)
            if saved.isGroup == true {
                try await resumeGroup(saved.upload)
            } else {
                try await context.awaitCoordinator(of: saved.upload)
                if isPlannable || saved.predecessor != nil, let outcome = try await resume(saved) {
                    return outcome
                }
            }
        }
        guard let found = try await context.describeBase(name: parameters.pin.name) else {
            return try await sendWithoutBase()
        }
        guard isPlannable else {
            parameters.base = found.root.description
            return try await send()
        }
        let cache = try makeCache()
        let base =
            // The files in the journal are recognized only by leaves that are known to be stored.
            listsBase || predecessor != nil || cache.map(HashJournal.exists) == true
            ? try await context.baseBlocks(found.root)
            : try await context.baseBlocks(found, cache: cache, isSubtree: parameters.target != nil)
        guard let base else { return try await sendWithoutBase() }
        return try await send(plannedAgainst: base, cache: cache)
    }

    /// A form fails if any entry changes. A plan fixes the tree first and then needs only its bytes.
    private mutating func sendWithoutBase() async throws -> Outcome {
        guard isPlannable else { return try await send() }
        let size = predecessor == nil ? try await measureIfStreamed() : nil
        guard size != nil || input.live != nil || predecessor != nil else {
            return try await send()
        }
        let none = BaseBlocks.none(scratch: context.workshop.scratch)
        return try await send(plannedAgainst: none, cache: makeCache(), size: size)
    }

    private mutating func send(
        plannedAgainst base: BaseBlocks, cache: HashCache?, size: SourceSize? = nil
    ) async throws -> Outcome {
        let plan =
            context.isResumable
            ? try await planWhileStreaming(base, cache: cache, size: size)
            : try await makePlan(base, cache: cache)
        context.onEntry = { _ in }
        return try await partial(plan).send()
    }

    /// Continues the upload of an earlier process with the base that it had.
    ///
    /// - Returns: `nil` if that upload is gone or its source has changed.
    private mutating func resume(_ saved: SavedUpload) async throws -> Outcome? {
        guard let lockedState else { return nil }
        var upload = self
        if let earlier = saved.predecessor {
            upload.predecessor = lockedState.loadPredecessor(
                earlier, hasBlocks: omitsStoredLeaves, scratch: context.workshop.scratch)
            if upload.predecessor == nil {
                try lockedState.clear()
                throw UploadStranded(upload: saved.upload)
            }
        }
        if let earlier = saved.base {
            guard let base = lockedState.loadBlocks(of: earlier, scratch: context.workshop.scratch),
                context.base != .disabled || base.isNone
            else {
                context.notify("aborting upload \(saved.upload) and starting over without its base")
                await abort(saved.upload)
                try lockedState.clear()
                return nil
            }
            upload = upload.partial(try await upload.makePlan(base, cache: makeCache()))
            context.onEntry = { _ in }
        }
        if let outcome = try await upload.sendRemainder() { return outcome }
        try lockedState.clear()
        return nil
    }

    /// This upload with the parameters of a CAR that has no base.
    var sendingBlocks: SourceUpload {
        var upload = self
        upload.parameters.format = .car
        upload.parameters.overrides = ImportOptions.Overrides()
        upload.parameters.base = nil
        return upload
    }

    private func partial(_ plan: VersionPlan) -> SourceUpload {
        var upload = sendingBlocks
        upload.plan = plan
        upload.parameters.totals = plan.totals
        upload.parameters.base = plan.base.isNone ? nil : plan.base.root.description
        return upload
    }

    // MARK: Planning

    func makeCache() throws -> HashCache? {
        guard isPlannable else { return nil }
        guard let home = HashCache.defaultHome else {
            context.notify(
                "there is no hash cache, so every version reads every file; set HOME or "
                    + "XDG_CACHE_HOME")
            return nil
        }
        return try makeCache(in: home)
    }

    private func makeCache(in home: String) throws -> HashCache {
        let name = parameters.pin.name
        let dataset = "\(name)\0\(parameters.target?.path.description ?? "")"
        return try HashCache(
            input, parameters.importOptions(), home: home, dataset: name.isEmpty ? nil : dataset)
    }

    private func removeJournal() {
        guard isPlannable, let home = HashCache.defaultHome else { return }
        do {
            try HashJournal.remove(makeCache(in: home))
        } catch {
            context.notify("cannot clean the hash cache: \(error)")
        }
    }

    /// - Parameters:
    ///   - newBlocks: Set for a preview.
    ///   - contentByteCount: The size of the source, if it has been measured.
    func makePlan(
        _ base: BaseBlocks, cache: HashCache?, newBlocks: (any BlockSink)? = nil,
        streams: StreamGroup? = nil, contentByteCount: Int? = nil
    ) async throws -> VersionPlan {
        let meter = ProgressMeter(phase: streams == nil ? "hashing" : "transferring")
        meter.totalByteCount = contentByteCount
        let measuring = streams != nil && contentByteCount == nil ? measure(for: meter) : nil
        defer { measuring?.cancel() }
        let writer = newBlocks == nil ? cache.map(HashCacheWriter.init) : nil
        defer { writer?.close(warn: context.notify) }
        let planner = try VersionPlanner(
            parameters.importOptions(), base: base, log: EntryLog(cache: writer, context.onEntry),
            workshop: context.workshop, streams: streams)
        planner.usesJournal = !context.rehashes
        planner.cache = context.rehashes ? nil : cache.map(HashCacheReader.init)
        // The paths of a put's source are not those of its base, and it reports no file counts.
        if parameters.target == nil, !base.isNone {
            planner.listing = try BaseListing(
                root: base.root, client, scratch: context.workshop.scratch)
            // The counts must not fail an upload.
            planner.baseFileCount = (try? await client.dataset("\(base.root)"))?.files.map {
                Int(clamping: $0)
            }
        }
        base.lookupBudget = max(base.lookupBudget, (planner.baseFileCount ?? 0) / 16)
        planner.lookUp = { [context] in try await context.lookUp($0, in: base) }
        (planner.newBlocks, planner.inherited) = (newBlocks, streams?.stored ?? predecessor?.blocks)
        do {
            let plan = try await context.progress.showing(meter, totalByteCount: contentByteCount) {
                try await planner.plan(input, meter: meter)
            }
            writer?.commit(root: plan.root.cid, warn: context.notify)
            return plan
        } catch  where error is IOError || error is SourceError || error is FileOfUnknownSize {
            // Lists every unreadable entry instead of the first.
            try SourceScan.check([input], report: context.notify)
            throw error
        }
    }
}
