import FileImport
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import PosixIO

/// Uploads relative to a base.
extension SourceUpload {
    /// Uploads the source and reports all entries except the root.
    package func run() async throws -> Outcome {
        var upload = self
        if context.isResumable, input.stream == nil, SavedUploads.exists(identity) {
            upload.lockedState = try remember()
        }
        var isRetry = false
        while true {
            do {
                return try await upload.attempt()
            } catch let error as ClientError
                where [.baseBlockMissing, .pinNotFound].contains(error.errorCode)
                && isPlannable && context.isResumable && upload.context.base != .disabled
            {
                context.notify("starting over because the base changed: \(error.cause)")
                if isRetry { upload.context.base = .disabled }
                (upload.lockedState, isRetry) = (nil, true)
            }
        }
    }

    /// Hashes the source against its base without uploading it or changing the cache.
    ///
    /// - Parameter newBlocks: Receives the blocks that would be stored.
    /// - Returns: `nil` if there is no base.
    package func preview(newBlocks: any BlockSink) async throws -> VersionPlan? {
        guard let root = try await resolveBase(), let base = try await download(root) else {
            return nil
        }
        return try await makePlan(base, newBlocks: newBlocks)
    }

    /// Other sources are sent whole, and the service discards what the base has.
    private var isPlannable: Bool {
        // Directories of the same name are merged, so a path would not identify its source.
        !isArchive && input.stream == nil && Set(input.trees.map(\.name)).count == input.trees.count
    }

    /// Changes `context.onEntry` once the entries have been reported.
    private mutating func attempt() async throws -> Outcome {
        if let saved = try lockedState?.load(), isPlannable {
            if let outcome = try await resume(saved) { return outcome }
        }
        guard let root = try await resolveBase() else { return try await send() }
        guard isPlannable else {
            parameters.base = root.description
            return try await send()
        }
        guard let base = try await download(root) else { return try await send() }
        let plan = try await makePlan(base)
        context.onEntry = { _ in }
        return try await partial(plan).send()
    }

    /// Continues the upload of an earlier process with the base that it had.
    ///
    /// - Returns: `nil` if that upload is gone or its source has changed.
    private mutating func resume(_ saved: SavedUpload) async throws -> Outcome? {
        guard let lockedState else { return nil }
        var upload = self
        if let earlier = saved.base {
            guard context.base != .disabled,
                let base = lockedState.loadBlocks(of: earlier, scratch: context.workshop.scratch)
            else {
                context.notify("aborting upload \(saved.upload) and starting over without its base")
                await abort(saved.upload)
                try lockedState.clear()
                return nil
            }
            upload = partial(try await makePlan(base))
            context.onEntry = { _ in }
        }
        if let outcome = try await upload.sendRemainder() { return outcome }
        try lockedState.clear()
        return nil
    }

    private func partial(_ plan: VersionPlan) -> SourceUpload {
        var upload = self
        upload.plan = plan
        upload.parameters.totals = plan.totals
        upload.parameters.format = .car
        upload.parameters.overrides = ImportOptions.Overrides()
        upload.parameters.base = plan.base.root.description
        return upload
    }

    // MARK: The base

    private func resolveBase() async throws -> CID? {
        var (name, query) = (parameters.pin.name, [QueryItem]())
        if case .root(let text, let owner) = context.base {
            guard !text.isEmpty else {
                throw SourceError("the base is empty; specify a CID or a dataset name")
            }
            name = text
            if let owner { query = [QueryItem(name: "owner", value: owner)] }
        }
        guard context.base != .disabled, !name.isEmpty else { return nil }
        return try await requestBase {
            let document: BaseDocument = try await client.get("/bases/\(escaped(name))", query)
            return try CID(document.root)
        }
    }

    private func download(_ root: CID) async throws -> BaseBlocks? {
        try await requestBase {
            try await BaseBlocks.download(root, client, scratch: context.workshop.scratch)
        }
    }

    /// - Returns: `nil` if the upload proceeds without a base.
    private func requestBase<Value>(_ request: () async throws -> Value) async throws -> Value? {
        var (retries, rejectionCount) = (context.retries, 0)
        let isExplicit = context.base != .newestVersion
        while true {
            do {
                let value = try await request()
                retries.noteProgress()
                return value
            } catch let error as ClientError {
                if [.pathUnknown, .upgradeRequired].contains(error.errorCode) {
                    let notice = "the service does not support bases yet; uploading everything"
                    if isExplicit { context.notify(notice) }
                    return nil
                }
                // A base that lost data stays unavailable, and a full upload is what repairs it.
                if !error.isOfService { rejectionCount += 1 }
                if context.isResumable, error.isPassing, rejectionCount <= 4 {
                    try await retries.wait(after: error)
                    continue
                }
                guard !isExplicit, !error.isOfService else { throw error }
                // The upload itself reports errors of the address or the token.
                if error.isPassing { context.notify("uploading without a base: \(error.cause)") }
                return nil
            }
        }
    }

    // MARK: Planning

    func makeCache() throws -> HashCache? {
        guard isPlannable, let home = HashCache.defaultHome else { return nil }
        return try HashCache(input, parameters.importOptions(), home: home)
    }

    /// - Parameter newBlocks: Set for a preview.
    private func makePlan(
        _ base: BaseBlocks, newBlocks: (any BlockSink)? = nil
    ) async throws -> VersionPlan {
        let (cache, meter) = (try makeCache(), ProgressMeter())
        let writer = newBlocks == nil ? cache.map(HashCacheWriter.init) : nil
        let planner = try VersionPlanner(
            parameters.importOptions(), base: base, log: EntryLog(cache: writer, context.onEntry),
            workshop: context.workshop)
        planner.cache = context.rehashes ? nil : cache.map(HashCacheReader.init)
        planner.listing = try BaseListing(
            root: base.root, client, scratch: context.workshop.scratch)
        planner.newBlocks = newBlocks
        do {
            let plan = try await context.progress.showing(meter, totalByteCount: nil) {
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
