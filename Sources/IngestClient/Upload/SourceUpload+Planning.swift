import FileImport
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import PosixIO

/// Finds the blocks that a base lacks.
extension SourceUpload {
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

    /// The whole source is sent, and the service discards what the base has.
    mutating func leaveComparisonToService() async throws {
        parameters.base = try await context.resolveBase(name: parameters.pin.name)?.description
    }

    /// `nil` if the upload proceeds without a base.
    func findBase() async throws -> (blocks: BaseBlocks, cache: HashCache?)? {
        guard let found = try await context.describeBase(name: parameters.pin.name) else {
            return nil
        }
        let cache = try makeCache()
        // Unlike a lookup, the list never includes a dead node whose children are gone. The files in
        // the journal are recognized only by leaves that are known to be stored.
        let blocks =
            history.hasBaseChanged || predecessor != nil || cache.map(HashJournal.exists) == true
            ? try await context.baseBlocks(found.root)
            : try await context.baseBlocks(found, cache: cache, isSubtree: parameters.target != nil)
        return blocks.map { ($0, cache) }
    }

    /// This upload with the parameters of a CAR that has no base.
    var sendingBlocks: SourceUpload {
        var upload = self
        upload.parameters.format = .car
        upload.parameters.overrides = ImportOptions.Overrides()
        upload.parameters.base = nil
        return upload
    }

    /// The upload of a plan's CAR. The plan has reported the entries.
    func partial(_ plan: VersionPlan) -> SourceUpload {
        var upload = sendingBlocks
        upload.plan = plan
        upload.context.onEntry = { _ in }
        upload.parameters.totals = plan.totals
        upload.parameters.base = plan.base.isNone ? nil : plan.base.root.description
        return upload
    }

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

    func removeJournal() {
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
    ///   - needed: Receives the blocks of the predecessor that the source has.
    func makePlan(
        _ base: BaseBlocks, cache: HashCache?, newBlocks: (any BlockSink)? = nil,
        streams: StreamGroup? = nil, contentByteCount: Int? = nil, needed: BaseBlocks? = nil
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
        planner.neededInherited = needed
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
