import FileImport
import Importer
import IngestAPI
import Multiformats

/// Adds one source through a service: files and directories, an archive, a CAR file or a stream.
///
/// Each attempt resumes a saved upload or chooses a path. `UploadStep` decides what follows a failure.
package struct SourceUpload: Sendable {
    package struct Outcome: Sendable {
        package var root: ImportedEntry
        package let omissions: [WalkOmissions]
        /// `nil` without a base.
        package var version: VersionSummary?
        /// The further roots of a CAR, which are pinned too.
        package var otherRoots: [CID] = []
        /// `nil` without a name.
        package var dataset: AddedVersion?
        /// Set for an upload with a target.
        package var edit: EditDocument?
        package var compression: CompressedSizes?
        /// The files of the source and their size; unknown for a CAR.
        package var totals = AddParameters().totals
        package var sentByteCount = 0
    }

    /// How the source reaches the service.
    private enum Path {
        /// Hashes first, and sends the missing blocks: many leaves in streams, and the rest as a CAR.
        case planned(against: BaseBlocks, HashCache?, SourceSize?)
        /// One request without retries.
        case singleAttempt(SourceManifest?)
        /// A source of unknown length, which stays in memory until the service has acknowledged it.
        case buffered
        /// One request, which is repeated with an idempotency key.
        case small(SourceManifest)
        /// A body that another process can resume at its offset.
        case resumable(SourceManifest)
    }

    /// A shorter body is sent again sooner than two more requests are made.
    static let resumableByteCount: UInt64 = 16 << 20

    package internal(set) var input: AddInput
    var parameters: AddParameters
    /// Where an open upload of this source may be remembered: what makes it the same.
    let identity: [String]
    var context: UploadContext
    /// Set when only the blocks that a base lacks are sent.
    var plan: VersionPlan?
    /// Set when this upload continues with the sealed shards of another.
    var predecessor: Predecessor?
    /// The files that have changed since the upload began.
    var live: LiveFiles
    var history = AttemptHistory()
    let current: CurrentUpload
    let report = EntryReport()

    package init(
        _ input: AddInput, _ parameters: AddParameters, identity: [String],
        in context: UploadContext
    ) {
        self.input = input
        self.parameters = parameters
        if input.stream != nil { self.parameters.terms.isPiped = true }
        self.identity = identity
        self.context = context
        live = input.live ?? LiveFiles(keepsGoing: false)
        current = CurrentUpload(identity, in: context)
    }

    var client: ServiceClient { context.client }
    var isArchive: Bool { parameters.format == .car }
    /// A repeated request would conflict with its own version, so even a short source is sent as a
    /// resumable upload, whose result the service remembers.
    var isConditional: Bool { parameters.pin.version.expectedVersion != nil }

    /// Other sources are sent whole, and the service discards what the base has.
    var isPlannable: Bool {
        // Directories of the same name are merged, so a path would not identify its source.
        !isArchive && input.archive == nil && input.stream == nil
            && Set(input.trees.map(\.name)).count == input.trees.count
    }

    /// Uploads the source and reports all entries except the root.
    package func run() async throws -> Outcome {
        try input.refuseIfOnlyOutwardLinks()
        input.createClientDirectories()
        try await replaceRefusedUpload()
        try await context.adoptSavedUpload(identity)
        defer { current.close() }
        var upload = self
        var step: UploadStep?
        while true {
            upload.context.onEntry = { [report, onEntry = context.onEntry] in
                if report.admit() { try onEntry($0) }
            }
            do {
                if let step { try await upload.prepare(for: step) }
                let outcome = try await upload.attempt()
                removeJournal()
                return outcome
            } catch {
                step = try await upload.handle(error)
            }
        }
    }

    private mutating func attempt() async throws -> Outcome {
        if predecessor == nil, let outcome = try await resumeSavedUpload() { return outcome }
        return try await send()
    }

    private mutating func send() async throws -> Outcome {
        switch try await choosePath() {
        case .planned(let base, let cache, let size):
            var rest = try await streamLeaves(missingFrom: base, cache: cache, size: size)
            return try await rest.send()
        case .singleAttempt(let manifest): return try await sendOnce(manifest)
        case .buffered: return try await sendBuffered()
        case .small(let manifest): return try await sendSmall(manifest)
        case .resumable(let manifest): return try await sendResumably(manifest)
        }
    }

    private mutating func choosePath() async throws -> Path {
        if !isPlannable, plan == nil { try await leaveComparisonToService() }
        if isPlannable {
            if let (base, cache) = try await findBase() {
                return .planned(against: base, cache, nil)
            }
            let size = predecessor == nil ? try await measureIfStreamed() : nil
            // A form fails if any entry changes. A plan fixes the tree, and then needs only its bytes.
            if size != nil || input.live != nil || predecessor != nil {
                return .planned(
                    against: .none(scratch: context.workshop.scratch), try makeCache(), size)
            }
        }
        let manifest = try makeManifest()
        guard context.isResumable else { return .singleAttempt(manifest) }
        guard let manifest else { return .buffered }
        // The next process must recognize a conditional upload too.
        let needsState = isConditional || predecessor != nil
        return needsState || manifest.bodyByteCount >= Self.resumableByteCount
            ? .resumable(manifest) : .small(manifest)
    }
}
