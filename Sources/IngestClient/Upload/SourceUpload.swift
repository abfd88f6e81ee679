import FileImport
import ImportPipeline
import Importer
import IngestAPI
import Multiformats

/// Stores one source as blocks, and commits its root (RFC 0060).
///
/// An attempt has four steps: it reads the *source*, *plans* which blocks are missing, sends the
/// leaves of a large source in *streams*, and *commits* with the remaining blocks. It continues an
/// earlier attempt by asking what that has stored. `UploadStep` decides what follows a failure.
package struct SourceUpload: Sendable {
    /// A shorter CAR is sent again sooner than an upload is opened for it.
    static let resumableByteCount = 16 << 20

    let source: any UploadSource
    /// Those of a CAR without a base.
    let parameters: AddParameters
    /// What makes another upload the same as this one.
    let identity: [String]
    var context: UploadContext
    let current: CurrentUpload
    /// The upload whose sealed shards this attempt takes over.
    var predecessor: Predecessor?
    /// The plan of a source that cannot be read again.
    var keptPlan: VersionPlan?
    var history = AttemptHistory()

    init(
        _ source: any UploadSource, _ parameters: AddParameters, identity: [String],
        in context: UploadContext
    ) {
        var blocks = parameters
        blocks.format = .car
        blocks.overrides = ImportOptions.Overrides()
        self.source = source
        self.parameters = blocks
        self.identity = source.kind == .pipe ? [] : identity
        self.context = context
        current = CurrentUpload(self.identity, in: context)
    }

    var client: ServiceClient { context.client }

    /// Uploads the source and reports all entries except the root.
    package func run() async throws -> Outcome {
        try source.prepare()
        try await replaceRefusedUpload()
        try await context.adoptSavedUpload(identity)
        defer { current.close() }
        var upload = self
        var step: UploadStep?
        while true {
            do {
                if let step { try await upload.prepare(for: step) }
                let outcome = try await upload.attempt()
                source.noteCommit(in: context)
                return outcome
            } catch {
                step = try await upload.handle(error)
            }
        }
    }

    private mutating func attempt() async throws -> Outcome {
        if predecessor == nil, let outcome = try await resumeEarlierUpload() { return outcome }
        let meter = ProgressMeter()
        let base = keptPlan == nil ? try await chooseBase() : nil
        // With stored blocks, the size of the source does not tell how much space is needed.
        let size = base == nil && predecessor == nil ? try await source.measure(in: context) : nil
        if let size { context.warnIfScratchIsShort(blockCount: try source.blockCount(of: size)) }
        meter.totalByteCount = size?.contentByteCount
        return try await context.progress.showing(meter, totalByteCount: size?.contentByteCount) {
            let plan =
                if let keptPlan { keptPlan } else {
                    try await sendLeaves(missingFrom: base, size: size, meter: meter)
                }
            if source.kind == .pipe { keptPlan = plan }
            let response = try await commit(plan, meter: meter)
            return try outcome(of: plan, response, sentByteCount: history.sentByteCount)
        }
    }

    // MARK: Source and plan

    private mutating func chooseBase() async throws -> BaseBlocks? {
        try await source.kind == .pipe ? holdBase() : findBase()
    }

    /// `nil` if the upload proceeds without a base.
    func findBase() async throws -> BaseBlocks? {
        guard let base = try await context.describeBase(name: parameters.pin.name) else {
            return nil
        }
        // Unlike a lookup, the list never includes a dead node whose children are gone.
        if history.hasBaseChanged || predecessor != nil {
            return try await context.baseBlocks(base.root)
        }
        return try await source.blocks(of: base, in: context)
    }

    /// Selects the blocks that neither the base nor the predecessor has.
    ///
    /// - Parameter streams: Without them, the selected blocks are only counted.
    func makeFilter(
        _ base: BaseBlocks?, streams: StreamGroup? = nil,
        meter: ProgressMeter = ProgressMeter(phase: "hashing")
    ) -> BlockFilter {
        let scratch = context.workshop.scratch
        let base = base ?? .none(scratch: scratch)
        let filter = BlockFilter(base: base, streams: streams, meter: meter, scratch: scratch)
        filter.lookUp = { [context] in try await context.lookUp($0, in: base) }
        if predecessor != nil || streams?.leader != nil {
            filter.inherited = streams?.stored ?? predecessor?.blocks
        }
        filter.trustsInheritedNodes = !history.hasBaseChanged
        return filter
    }

    /// Reads the source against its base without uploading it or changing the hash cache.
    ///
    /// - Parameter newBlocks: Receives the blocks that would be stored.
    /// - Returns: `nil` if there is no base.
    package func preview(newBlocks: any BlockSink) async throws -> VersionPlan? {
        guard let root = try await context.describeBase(name: parameters.pin.name)?.root,
            let base = try await context.baseBlocks(root)
        else { return nil }
        let filter = makeFilter(base)
        filter.newBlocks = newBlocks
        return try await planWithoutSending(filter)
    }

    func planWithoutSending(_ filter: BlockFilter) async throws -> VersionPlan {
        try await context.progress.showing(filter.meter, totalByteCount: nil) {
            try await source.plan(through: filter, in: context)
        }
    }

    // MARK: Streams

    /// Reads the source, and stores its new leaves if there are many.
    ///
    /// - Returns: The plan with the remaining blocks. The streams' leader is the predecessor then.
    private mutating func sendLeaves(
        missingFrom base: BaseBlocks?, size: SourceSize?, meter: ProgressMeter
    ) async throws -> VersionPlan {
        let streams = StreamGroup(
            context, parameters,
            stored: predecessor?.blocks ?? .none(scratch: context.workshop.scratch),
            expectedByteCount: size?.totalByteCount, isReadOnce: source.kind == .pipe
        ) { [upload = self] in try await upload.openLeader(size: size) }
        let plan: VersionPlan
        do {
            defer { history.sentByteCount += Int(clamping: streams.sentByteCount) }
            plan = try await read(missingFrom: base, into: streams, meter: meter)
        } catch {
            await streams.stop()
            history.failedStreamCount = streams.streamCount
            throw error
        }
        if let leader = streams.leader {
            let status = try await context.retrying { [client] in try await client.upload(leader) }
            predecessor = Predecessor(
                upload: leader, shardCount: status.shardsSealed, blocks: streams.stored)
        }
        return plan
    }

    /// A file that changes while it is read costs another walk, which reads it from a copy. The
    /// streams stay open, and the journal saves reading the files before it.
    private mutating func read(
        missingFrom base: BaseBlocks?, into streams: StreamGroup, meter: ProgressMeter
    ) async throws -> VersionPlan {
        while true {
            do {
                let filter = makeFilter(base, streams: streams, meter: meter)
                return try await source.plan(through: filter, in: context)
            } catch let change as FileChanged where streams.leader != nil && context.isResumable {
                guard source.noteChange(change) else { throw change }
                context.notify("reading \(change.path) again, because it changed")
                history.mayHaveUnusedShards = true
                meter.byteCount = 0
            }
        }
    }

    /// Opens the upload that the streams join, unless the predecessor can be that upload.
    private func openLeader(size: SourceSize?) async throws -> String {
        let blockCount = try size.map { try source.blockCount(of: $0) }
        try current.lockState()
        let leader =
            if let predecessor, predecessor.isJoinable, predecessor.passesOnTerms {
                predecessor.upload
            } else {
                try await open(parameters, byteCount: size?.totalByteCount, blockCount: blockCount)
            }
        current.adopt(leader, hasOtherWriters: true)
        try current.save()
        return leader
    }

    /// Opens an upload that continues the predecessor, if there is one.
    private func open(_ parameters: AddParameters, byteCount: Int?, blockCount: Int? = nil)
        async throws -> String
    {
        try await context.openUpload(
            parameters, byteCount: byteCount, blockCount: blockCount, continuing: predecessor,
            isSaved: current.state != nil)
    }

    // MARK: Commit

    /// Sends the remaining blocks as a CAR, whose root the service then commits.
    private mutating func commit(_ plan: VersionPlan, meter: ProgressMeter) async throws
        -> AddedOutput
    {
        var parameters = parameters
        parameters.base = plan.base?.description
        if let totals = plan.content.totals { parameters.totals = totals }
        history.sentByteCount += plan.carByteCount
        // A repeated conditional request would conflict with its own version, so it needs an upload,
        // whose result the next process can find.
        let needsUpload = predecessor != nil || parameters.pin.version.expectedVersion != nil
        if needsUpload || plan.carByteCount >= Self.resumableByteCount {
            try current.lockState()
        } else if let response = try await context.commitInOneRequest(plan, parameters) {
            return response
        }
        let id = try await open(parameters, byteCount: plan.carByteCount)
        current.adopt(id, hasOtherWriters: predecessor != nil, renewsLease: false)
        try current.save(root: plan.root.cid)
        let stream = UploadStream(context, committing: id, roots: plan.content.roots)
        var response = try await stream.commit(plan.rest, root: plan.root.cid, meter: meter)
        try await completeLostResponse(&response, of: id, entry: plan.root.cid)
        current.forget()
        return response
    }
}
